//! The patterns that select the files of a replicated directory that stay on the host.
//!
//! As in `.gitignore`, a pattern without a slash matches a name at any depth, and any other pattern matches a path from
//! the root. `*` and `?` match within a name, and `**` matches any number of subdirectories.

/// The maximum length of a pattern.
const PATTERN_BYTES_MAX: usize = 1024;
/// The files that SQLite keeps beside a database. They are local exactly if the database is.
const COMPANION_SUFFIXES: [&str; 3] = ["-wal", "-journal", "-shm"];

/// Checks that a pattern can match something inside a directory.
///
/// # Errors
/// The message says what is wrong with the pattern.
pub fn check_pattern(pattern: &str) -> Result<(), String> {
    let problem = if pattern.len() > PATTERN_BYTES_MAX || pattern.contains(char::is_control) {
        "is too long, or contains a control character"
    } else if pattern.trim_matches('/').split('/').any(|name| ["", ".", ".."].contains(&name)) {
        "is not a path inside the directory; write a pattern such as cache or data/thumbnails"
    } else if pattern.starts_with('!') || pattern.contains(['[', '{', '\\']) {
        "has unsupported syntax; the only wildcards are *, ? and **"
    } else if pattern.trim_matches('/').chars().all(|it| it == '*') {
        "matches every file, so nothing would be replicated"
    } else if COMPANION_SUFFIXES.iter().any(|suffix| pattern.ends_with(suffix)) {
        "names a file that must stay with its SQLite database; name the database instead"
    } else {
        return Ok(());
    };
    Err(format!("the pattern {pattern:?} {problem}"))
}

/// A set of patterns, each as written and as a sequence of names.
#[derive(Clone, Debug, Default)]
pub struct Patterns(Vec<(String, Vec<String>)>);

impl Patterns {
    /// Prepares patterns that [`check_pattern`] accepts.
    pub fn new(patterns: &[String]) -> Self {
        let split = |pattern: &String| {
            let any_depth = (!pattern.trim_end_matches('/').contains('/')).then_some("**");
            let names = any_depth.into_iter().chain(pattern.trim_matches('/').split('/'));
            (pattern.clone(), names.chain(["**"]).map(str::to_owned).collect())
        };
        Self(patterns.iter().map(split).collect())
    }

    /// Whether there are no patterns.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a pattern matches this path, which is relative to the root, or a subdirectory that contains the path.
    pub fn matches(&self, path: &[u8]) -> bool {
        self.find(path).is_some()
    }

    /// The first pattern for which [`Self::matches`] holds.
    pub fn find(&self, path: &[u8]) -> Option<&str> {
        let database = COMPANION_SUFFIXES.iter().find_map(|it| path.strip_suffix(it.as_bytes()));
        let names: Vec<_> = database.unwrap_or(path).split(|byte| *byte == b'/').collect();
        let matches_name = |pattern: &String, name: &&[u8]| {
            let accepts = |wanted: &u8, byte: &u8| *wanted == b'?' || wanted == byte;
            matches_sequence(pattern.as_bytes(), name, |it| *it == b'*', accepts)
        };
        let found = self
            .0
            .iter()
            .find(|(_, parts)| matches_sequence(parts, &names, |part| part == "**", matches_name));
        found.filter(|_| !path.is_empty()).map(|(text, _)| text.as_str())
    }
}

/// Matches items against a pattern in which a wildcard accepts any number of items. Takes quadratic time at worst.
fn matches_sequence<P, T>(
    pattern: &[P],
    items: &[T],
    is_wildcard: impl Fn(&P) -> bool,
    accepts: impl Fn(&P, &T) -> bool,
) -> bool {
    let (mut position, mut index, mut retry) = (0, 0, None);
    while let Some(item) = items.get(index) {
        match (pattern.get(position), retry) {
            (Some(part), _) if is_wildcard(part) => {
                retry = Some((position, index + 1));
                position += 1;
            }
            (Some(part), _) if accepts(part, item) => (position, index) = (position + 1, index + 1),
            (_, Some(next)) => (position, index) = next,
            (_, None) => return false,
        }
    }
    pattern[position..].iter().all(is_wildcard)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_names_paths_and_companions() {
        for (pattern, local, replicated) in [
            ("cache/", "cache a/cache a/cache/b/c", "caches a/xcache"),
            ("/cache", "cache cache/a", "a/cache"),
            ("*.log", ".log a.log a/b.log.log", "a.log.1 log"),
            ("a/*/tmp", "a/b/tmp a/b/tmp/c", "a/tmp a/b/c/tmp x/a/b/tmp"),
            ("a/**/t?p", "a/tmp a/b/c/tap/d", "a/b a/tp"),
            ("cache.db", "cache.db-wal a/cache.db-journal", "cache.db-x"),
            ("*-*", "a-b a-b-wal", "app.db-wal app.db-journal"),
        ] {
            assert_eq!(check_pattern(pattern), Ok(()));
            let patterns = Patterns::new(&[pattern.to_owned()]);
            assert!(local.split(' ').all(|it| patterns.matches(it.as_bytes())), "{pattern}");
            assert!(!replicated.split(' ').any(|it| patterns.matches(it.as_bytes())), "{pattern}");
        }
    }

    #[test]
    fn useless_and_dangerous_patterns_are_rejected() {
        for pattern in ["", "/", "../a", "./a", "a//b", "*", "/**", "!a", "[ab]", "*-wal", "a\n"] {
            assert!(check_pattern(pattern).is_err(), "{pattern}");
        }
    }
}
