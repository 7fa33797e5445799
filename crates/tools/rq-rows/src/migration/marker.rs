//! Recognizes the comments with which people, and some tools, divide a migration from its reversal.

/// The words that announce the statements of a migration, and those that revert it.
const UP_WORDS: [&str; 3] = ["up", "ups", "upgrade"];
const DOWN_WORDS: [&str; 6] = ["down", "downs", "downgrade", "rollback", "revert", "undo"];

/// The words that can accompany those in a marker.
const MARKER_WORDS: [&str; 9] =
    ["begin", "goose", "migrate", "migration", "script", "section", "sql", "start", "statements"];

/// The marker of the tool tern.
const TERN_MARKER: &str = "---- create above / drop below ----";

/// A comment on a line of its own that begins like `-- Up` or `/* undo */`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Marker {
    pub(super) is_down: bool,
    /// If a description follows the known words: the punctuation before it, such as a colon.
    separator: Option<String>,
    /// Whether it says "down", which ordinary comments seldom begin with.
    says_down: bool,
}

impl Marker {
    pub(super) fn of(line: &[u8]) -> Option<Self> {
        let line = line.trim_ascii_end();
        let is_comment = line.starts_with(b"--")
            || line.starts_with(b"#")
            || line.starts_with(b"/*") && line.ends_with(b"*/");
        // With a semicolon, it is a statement that was commented out.
        if !is_comment || line.contains(&b';') {
            return None;
        }

        let text =
            String::from_utf8_lossy(line).to_ascii_lowercase().replace("roll back", "rollback");
        if text.contains(TERN_MARKER) {
            return Some(Self { is_down: true, separator: None, says_down: true });
        }

        let mut marker: Option<Self> = None;
        let mut rest = text.as_str();
        while let Some(start) = rest.find(char::is_alphanumeric) {
            let (punctuation, words) = rest.split_at(start);
            let word = words.split(|character: char| !character.is_alphanumeric()).next()?;
            rest = &words[word.len()..];

            let is_down = DOWN_WORDS.contains(&word);
            let is_known = is_down || UP_WORDS.contains(&word);
            match &mut marker {
                _ if MARKER_WORDS.contains(&word) => {}
                None if is_known => {
                    marker = Some(Self {
                        is_down,
                        separator: None,
                        says_down: word.starts_with("down"),
                    });
                }
                None => return None,
                Some(marker) if is_known && marker.is_down == is_down => {}
                Some(marker) => {
                    marker.separator = Some(punctuation.trim().to_owned());
                    break;
                }
            }
        }
        marker
    }

    /// Whether the comment has no description.
    pub(super) fn is_plain(&self) -> bool {
        self.separator.is_none()
    }

    /// Whether this Down comment is the counterpart of an Up comment, so that even a description leaves it a marker.
    pub(super) fn answers(&self, up: &Self) -> bool {
        let has_punctuation =
            self.separator.as_ref().is_some_and(|separator| !separator.is_empty());
        if up.is_plain() {
            has_punctuation && self.says_down
        } else {
            self.separator == up.separator && (has_punctuation || self.says_down)
        }
    }
}
