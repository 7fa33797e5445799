//! Phrases that the messages of all programs share.

use std::{borrow::Cow, fmt::Display};

/// Formats a count with a noun whose plural ends in "s": `1 row`, `2 rows`.
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// Joins arguments into a command line, with shell quoting.
pub fn command_line<W: AsRef<str>>(words: &[W]) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@%+".contains(c);
    let quoted = words.iter().map(|word| match word.as_ref() {
        word if !word.is_empty() && word.chars().all(is_plain) => word.to_owned(),
        word => in_single_quotes(word),
    });
    quoted.collect::<Vec<_>>().join(" ")
}

/// Quotes a word so that `sh` and fish read the same text.
fn in_single_quotes(word: &str) -> String {
    let mut quoted = String::from("'");
    let mut characters = word.chars().peekable();
    while let Some(character) = characters.next() {
        match (character, characters.peek()) {
            ('\'', _) => quoted.push_str(r"'\''"),
            // In fish, a backslash escapes these characters even within single quotes.
            ('\\', Some('\\' | '\'') | None) => quoted.push_str(r"'\\'"),
            _ => quoted.push(character),
        }
    }
    quoted + "'"
}

/// Says what is probably unintended about a password that was read from a file. A server would only call it wrong.
pub fn password_flaw(password: &str) -> Option<&'static str> {
    match password {
        "" => Some("the password is empty"),
        _ if password.trim() != password => {
            Some("the password begins or ends with whitespace, which is part of it")
        }
        _ => None,
    }
}

/// Leaves out the middle of a message that quotes a long piece of the input. The cause and the advice are at its ends.
pub fn shortened(message: &str) -> Cow<'_, str> {
    const MESSAGE_BYTES_MAX: usize = 2000;
    const KEPT_BYTES: usize = 300;

    if message.len() <= MESSAGE_BYTES_MAX {
        return Cow::Borrowed(message);
    }
    let start = message.floor_char_boundary(KEPT_BYTES);
    let end = message.ceil_char_boundary(message.len() - KEPT_BYTES);
    Cow::Owned(format!("{}… ({} more bytes) …{}", &message[..start], end - start, &message[end..]))
}
