//! Finds the last restore point at which a condition holds, by testing few of them.
//!
//! A condition such as "this table has rows" is false before the table was filled, then true, and false again after the
//! mistake. So a point at which it holds must be found before bisecting: first at doubling distances from the newest
//! point, then on an ever finer grid.

/// At most this many points are tested in search of one at which the condition holds.
const PROBES_MAX: usize = 128;

/// The result of [`find_last`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found {
    /// The position of a point at which the condition holds, and at the next of which it does not.
    pub position: Option<usize>,
    /// How many points were tested.
    pub tested: usize,
}

/// Searches the positions below `count`. If the condition holds in several periods, finds the end of one of them, and
/// prefers recent ones.
///
/// # Errors
/// Those of `holds`.
pub fn find_last<E>(
    count: usize,
    mut holds: impl FnMut(usize) -> Result<bool, E>,
) -> Result<Found, E> {
    // Distances from the newest point.
    let doubling = std::iter::once(0).chain((0..usize::BITS).map(|power| 1 << power));
    let grid =
        (0..count.max(1).ilog2()).rev().flat_map(|power| (1 << power..count).step_by(2 << power));
    let mut refuted = std::collections::BTreeSet::new();
    for distance in doubling.take_while(|distance| *distance < count).chain(grid) {
        let mut last = count - 1 - distance;
        if refuted.len() == PROBES_MAX {
            break;
        } else if refuted.contains(&last) {
            continue;
        } else if !holds(last)? {
            refuted.insert(last);
            continue;
        }
        let (mut end, mut tested) =
            (refuted.range(last..).next().copied().unwrap_or(count), refuted.len() + 1);
        while end - last > 1 {
            let middle = last.midpoint(end);
            *(if holds(middle)? { &mut last } else { &mut end }) = middle;
            tested += 1;
        }
        return Ok(Found { position: Some(last), tested });
    }
    Ok(Found { position: None, tested: refuted.len() })
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn find(count: usize, period: &Range<usize>) -> Found {
        find_last(count, |position| Ok::<_, ()>(period.contains(&position))).unwrap()
    }

    #[test]
    fn every_period_of_a_small_archive_is_found() {
        for count in 0..40 {
            assert_eq!(find(count, &(0..0)), Found { position: None, tested: count });
            for period in
                (0..count).flat_map(|start| (start + 1..=count).map(move |end| start..end))
            {
                assert_eq!(
                    find(count, &period).position,
                    Some(period.end - 1),
                    "{period:?} of {count}"
                );
            }
        }
    }

    #[test]
    fn a_large_archive_needs_few_tests() {
        for (period, tests) in [(0..61_234, 34), (80_000..86_000, 20), (30_000..32_000, 128 + 17)] {
            let found = find(86_400, &period);
            assert!(found.position == Some(period.end - 1) && found.tested <= tests, "{found:?}");
        }
        assert_eq!(find(86_400, &(0..0)), Found { position: None, tested: PROBES_MAX });
    }
}
