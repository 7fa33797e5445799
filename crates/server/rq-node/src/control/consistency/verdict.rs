//! Decides from the checksums of the voters whether this node's database is right.

use std::collections::BTreeMap;

/// Checksums by the index of their check entry.
type Checks = BTreeMap<u64, u64>;

/// The result of comparing this node's checksum with the voters'.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A majority has the same checksum.
    Agreed,
    /// A majority has another checksum, including the voter at this index.
    Outvoted(usize),
    /// No checksum has a majority of at least two. Nothing is repaired then: it could destroy the only good copy.
    Split,
}

/// The newest check entry on which enough voters have reported, and the result of the comparison.
fn verdict(own: &Checks, voters: &[Checks]) -> Option<(u64, Verdict)> {
    own.iter().rev().find_map(|(index, own)| {
        let votes: Vec<_> = voters.iter().map(|voter| voter.get(index)).collect();
        let wins = |vote: &Option<_>| {
            vote.is_some() && votes.iter().filter(|other| *other == vote).count() > votes.len() / 2
        };
        let verdict = match votes.iter().position(wins) {
            Some(winner) if votes[winner] == Some(own) => Verdict::Agreed,
            // The only voter may be the one that is damaged.
            Some(_) if votes.len() == 1 => Verdict::Split,
            Some(winner) => Verdict::Outvoted(winner),
            None if votes.contains(&None) => return None,
            None => Verdict::Split,
        };
        Some((*index, verdict))
    })
}

/// Like [`verdict`], but the voters that report damage cannot help to outvote this node. Such a voter
/// may have sent its wrong pages to another one in a snapshot. For the same reason, no later majority
/// outvotes a node that `is_in_conflict`.
pub(super) fn verdict_despite_damage(
    own: &Checks,
    voters: &[Checks],
    is_damaged: &[bool],
    is_in_conflict: bool,
) -> Option<(u64, Verdict)> {
    let (index, result) = verdict(own, voters)?;
    if !matches!(result, Verdict::Outvoted(_)) {
        return Some((index, result));
    }

    let mut trusted = voters.to_vec();
    for (checks, is_damaged) in trusted.iter_mut().zip(is_damaged) {
        if *is_damaged {
            checks.clear();
        }
    }
    match verdict(own, &trusted) {
        outvoted @ Some((_, Verdict::Outvoted(_))) if !is_in_conflict => outvoted,
        _ => Some((index, Verdict::Split)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_that_needs_a_damaged_voter_repairs_nothing() {
        let own = Checks::from([(20, 2)]);
        let other = Checks::from([(20, 7)]);
        let voters = [own.clone(), other.clone(), other];
        for (is_damaged, expected) in [
            ([false, false, false], Verdict::Outvoted(1)),
            ([true, false, false], Verdict::Outvoted(1)),
            ([false, true, false], Verdict::Split),
        ] {
            let found = verdict_despite_damage(&own, &voters, &is_damaged, false);
            assert_eq!(found, Some((20, expected)), "{is_damaged:?}");
        }

        // Replacing the damaged voter ends its report, but not the conflict.
        let found = verdict_despite_damage(&own, &voters, &[false; 3], true);
        assert_eq!(found, Some((20, Verdict::Split)));
        let found = verdict_despite_damage(&voters[1], &voters, &[false; 3], true);
        assert_eq!(found, Some((20, Verdict::Agreed)));
    }

    #[test]
    fn only_a_majority_of_all_voters_decides() {
        let own = [(10, 1), (20, 2)];
        let (other, third, lagging) = ([(20, 7)], [(20, 8)], [(10, 1)]);
        for (voters, expected) in [
            (vec![&own[..], &own, &other], Some((20, Verdict::Agreed))),
            (vec![&own, &other, &other], Some((20, Verdict::Outvoted(1)))),
            (vec![&other], Some((20, Verdict::Split))),
            (vec![&own, &other], Some((20, Verdict::Split))),
            (vec![&own, &other, &third], Some((20, Verdict::Split))),
            (vec![&own, &other, &lagging], Some((10, Verdict::Agreed))),
            (vec![&own, &other, &other, &[], &[]], None),
        ] {
            let checks: Vec<_> = voters.iter().map(|it| it.iter().copied().collect()).collect();
            assert_eq!(verdict(&own.into(), &checks), expected, "{voters:?}");
        }
    }
}
