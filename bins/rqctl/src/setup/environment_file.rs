//! Parses a file of environment variables by the rules of systemd's `EnvironmentFile=`.

use std::{collections::BTreeMap, iter::Peekable, str::Chars};

/// The variables that the file sets. Like systemd, this ignores lines that assign no valid name.
pub(crate) fn parse(text: &str) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::new();
    let mut input = text.chars().peekable();
    while input.peek().is_some() {
        let mut key = String::new();
        while let Some(c) = input.next_if(|c| !"=\n".contains(*c)) {
            key.push(c);
        }
        let name = key.trim();
        if name.starts_with(['#', ';']) {
            input.find(|c| *c == '\n');
        } else if input.next() == Some('=') {
            let value = read_value(&mut input);
            if !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                variables.insert(name.to_owned(), value);
            }
        }
    }
    variables
}

/// Reads a value and the end of its last line.
fn read_value(input: &mut Peekable<Chars<'_>>) -> String {
    let mut value = String::new();

    // Quotes are special only before the first unquoted character.
    loop {
        while input.next_if(|c| " \t\r".contains(*c)).is_some() {}
        let Some(quote) = input.next_if(|c| "'\"".contains(*c)) else { break };
        while let Some(c) = input.next().filter(|c| *c != quote) {
            if c != '\\' || quote == '\'' {
                value.push(c);
            } else if input.next_if_eq(&'\n').is_none() {
                value.push(input.next_if(|c| "\"\\`$".contains(*c)).unwrap_or('\\'));
            }
        }
    }

    // The rest of the line counts without its trailing whitespace.
    let mut length = value.len();
    while let Some(c) = input.next().filter(|c| *c != '\n') {
        if c == '\\' {
            value.extend(input.next().filter(|escaped| *escaped != '\n'));
        } else {
            value.push(c);
        }
        if !c.is_ascii_whitespace() {
            length = value.len();
        }
    }
    value.truncate(length);
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_systemd_reads_them() {
        for (text, expected) in [
            (" A = b c \r\n", "b c"),
            ("A=old\n# A='x\n; y\nnothing\nexport A=z\nA=a/b+c=", "a/b+c="),
            ("A='$b \\ \"c\"\nd '", "$b \\ \"c\"\nd "),
            ("A=\"a\\\"\\$\\n\\\nb\" 'c'", "a\"$\\nbc"),
            ("A=a\\\nb\\  ", "ab "),
            ("A=it's # all", "it's # all"),
            ("A=\n", ""),
        ] {
            assert_eq!(parse(text), [("A".to_owned(), expected.to_owned())].into(), "{text:?}");
        }
    }
}
