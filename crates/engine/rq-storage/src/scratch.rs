//! The names of a node's temporary files. Only these are removed from `scratch/`, because an
//! operator may have a directory of that name too.

/// The prefixes of the names that end in random characters.
const RANDOM_PREFIXES: [&str; 4] = ["rq-archive-", "rq-backup-", "rq-proof-", "rq-restore-"];
const FIXED_NAMES: [&str; 4] =
    ["incoming.sqlite", "incoming.checksums", "former.sqlite", "replaced.sqlite"];
/// The suffixes of the files that SQLite creates beside a database.
const COMPANIONS: [&str; 3] = ["-wal", "-shm", "-journal"];

/// Whether a node gives this name to a temporary file or directory.
pub(crate) fn is_temporary(name: &str) -> bool {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let name = COMPANIONS.iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
    if let Some(rest) = name.strip_prefix("copy-") {
        return rest.strip_suffix(".sqlite").or(rest.strip_suffix(".sql")).is_some_and(is_number);
    }
    if let Some(numbers) = name.strip_prefix("temporary-") {
        return numbers.split('-').map(is_number).eq([true; 3]);
    }
    FIXED_NAMES.contains(&name) || RANDOM_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
