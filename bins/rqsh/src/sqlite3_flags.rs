//! Accepts the flags that scripts for `sqlite3` commonly have, which begin with one dash.

use std::ffi::OsString;

/// The output modes in which `sqlite3` prints column names only with `-header`.
const MODES_WITHOUT_HEADER: [&str; 5] = ["csv", "html", "list", "quote", "tabs"];

/// The other output modes that have a flag.
const MODES_WITH_HEADER: [&str; 6] = ["box", "column", "json", "line", "markdown", "table"];

/// The flags whose value may begin with a dash.
const FLAGS_WITH_TEXT: [&str; 4] = ["-c", "--command", "--null", "--separator"];

/// Replaces the flags of `sqlite3` with those of `rqsh`. Of contradicting flags, the last one counts.
pub(crate) fn translate(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut translated: Vec<OsString> = Vec::new();
    let (mut mode, mut has_header) = (None, None);
    for word in words {
        let is_value = translated
            .last()
            .is_none_or(|previous| FLAGS_WITH_TEXT.iter().any(|flag| previous == flag));
        match word.to_str().and_then(|word| word.strip_prefix('-')).filter(|_| !is_value) {
            Some("header" | "headers") => has_header = Some(true),
            Some("noheader") => has_header = Some(false),
            // A script stops at its first error by default.
            Some("bail") => {}
            Some("readonly") => translated.push("--read-only".into()),
            Some("nullvalue") => translated.push("--null".into()),
            Some(name @ ("batch" | "echo" | "separator" | "version")) => {
                translated.push(format!("--{name}").into());
            }
            Some(name)
                if MODES_WITHOUT_HEADER.contains(&name) || MODES_WITH_HEADER.contains(&name) =>
            {
                mode = Some(name.to_owned());
            }
            _ => translated.push(word),
        }
    }
    let has_header = has_header
        .unwrap_or_else(|| mode.as_deref().is_none_or(|mode| MODES_WITH_HEADER.contains(&mode)));
    if !has_header && !translated.iter().any(|word| word == "--no-header") {
        translated.insert(1, "--no-header".into());
    }
    if let Some(mode) = mode {
        translated.insert(1, format!("--output={mode}").into());
    }
    translated
}
