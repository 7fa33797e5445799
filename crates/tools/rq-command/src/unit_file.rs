//! Quotes text for systemd's unit files, so that it arrives unchanged.

use std::{ffi::OsStr, fmt::Write as _};

/// One word of a command line or of `Environment=`. Both resolve C escapes, and specifiers such as `%i`. A command line
/// must also begin with a colon, which turns off the expansion of variables.
pub fn word(text: impl AsRef<OsStr>) -> String {
    let mut quoted = String::from('"');
    for byte in text.as_ref().as_encoded_bytes() {
        match byte {
            b'%' => quoted.push_str("%%"),
            b'"' | b'\\' => quoted.extend(['\\', char::from(*byte)]),
            b' '..=b'~' => quoted.push(char::from(*byte)),
            _ => write!(quoted, "\\x{byte:02x}").expect("writing to a string cannot fail"),
        }
    }
    quoted + "\""
}

/// One path of a list such as `ReadWritePaths=`, which knows no C escapes. The path must have no control character.
pub fn listed_path(path: &str) -> String {
    format!("\"{}\"", path.replace('\\', r"\\").replace('"', "\\\"").replace('%', "%%"))
}
