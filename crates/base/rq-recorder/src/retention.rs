//! Decides which files to remove. It uses only their order and their sizes, so no step of the clock can erase them.

/// The size at which a file is closed, unless the limit is low.
const FILE_BYTES_MAX: u64 = 256 << 10;
/// The least size at which a file is closed. Each file repeats the names of its series.
const FILE_BYTES_MIN: u64 = 32 << 10;
/// A pair of files up to this size on disk is from a short run of the process.
const SHORT_RUN_BYTES: u64 = 24 << 10;
/// How many runs at each end of a series of short runs are kept as long as any other file.
const SHORT_RUNS_KEPT: usize = 5;
/// The unit in which file systems allocate space.
const BLOCK_BYTES: u64 = 4096;

/// The size at which a file is closed. It is small against the limit, because files are removed whole.
pub fn file_bytes(limit: u64) -> usize {
    usize::try_from((limit / 8).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX)).unwrap_or(usize::MAX)
}

/// The space that a file of this length takes.
pub fn allocated_bytes(length: u64) -> u64 {
    length.checked_next_multiple_of(BLOCK_BYTES).unwrap_or(u64::MAX)
}

/// The position of the pair to remove first, given the sizes of all pairs from the oldest on.
///
/// That is the oldest pair, unless a process has crashed in a loop. Such a loop must erase neither
/// its first runs nor what preceded them, so its middle is removed first.
pub fn next_to_remove(sizes: &[u64]) -> Option<usize> {
    let is_loop = |sizes: &[u64]| sizes.iter().all(|bytes| *bytes <= SHORT_RUN_BYTES);
    match sizes.windows(2 * SHORT_RUNS_KEPT + 1).position(is_loop) {
        Some(first) => first.checked_add(SHORT_RUNS_KEPT),
        None => (!sizes.is_empty()).then_some(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_loop_loses_its_middle_before_the_oldest_file_is_removed() {
        let mut files: Vec<_> =
            (0..103).map(|it| (it, if it < 3 { 200_000 } else { 8192 })).collect();
        while files.len() > 12 {
            let sizes: Vec<_> = files.iter().map(|(_, bytes)| *bytes).collect();
            files.remove(next_to_remove(&sizes).unwrap());
        }
        let kept: Vec<_> = files.iter().map(|(sequence, _)| *sequence).collect();
        assert_eq!(kept, [1, 2, 3, 4, 5, 6, 7, 98, 99, 100, 101, 102]);
        assert_eq!(next_to_remove(&[]), None);
    }
}
