//! Removes the flags that concern only the prompt and the report of `app enable`. In the unit, a change of such a flag
//! would restart the application.

use std::ffi::OsString;

/// The flags with a value that the service does not get. It does not get `--yes` either.
const WITH_VALUE: [&str; 3] = ["--output", "--fields", "--confirm"];

/// Filters a valid command line. Before `--`, clap accepts no value that looks like a flag.
pub(super) fn remove(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut words = words.into_iter();
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        let text = word.to_str().unwrap_or_default();
        let flag = text.split_once('=').map_or(text, |(flag, _)| flag);
        match text.strip_prefix('-') {
            Some("-") => kept.extend([word].into_iter().chain(&mut words)),
            _ if flag == "--yes" => {}
            _ if WITH_VALUE.contains(&text) => drop(words.next()),
            _ if WITH_VALUE.contains(&flag) => {}
            Some(letters) if letters.starts_with(char::is_alphabetic) => {
                // Short flags can be combined, as in `-qyojson`: switches, and then at most one flag with a value.
                let last = letters.trim_start_matches(['n', 'q', 'v', 'y']);
                let mut others = letters[..letters.len() - last.len()].replace('y', "");
                if last == "o" {
                    words.next();
                } else if !last.starts_with('o') {
                    others.push_str(last);
                }
                if !others.is_empty() {
                    kept.push(format!("-{others}").into());
                }
            }
            _ => kept.push(word),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_is_removed_except_from_the_command() {
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        for (given, expected) in [
            ("--yes wiki --output json --fields=role --lease 9s", "wiki --lease 9s"),
            ("-y -o json wiki -o=json", "wiki"),
            ("-vyojson -yo name -yuyoda -", "-v -uyoda -"),
            ("wiki -y -- server --yes -o json", "wiki -- server --yes -o json"),
        ] {
            assert_eq!(remove(words(given)), words(expected), "{given}");
        }
    }
}
