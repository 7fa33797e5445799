//! The parts of argument parsing that clap does not provide.

use std::ffi::OsString;

use clap::error::ErrorKind;

/// Rewrites `--compress gzip` as `--compress=gzip`. The value is optional and a file name may follow, so clap requires the `=`.
pub fn attach_compress_value(words: &mut Vec<OsString>) {
    if let Some(at) = words.iter().position(|word| word == "--compress")
        && let Some(form @ ("gzip" | "zstd" | "none")) =
            words.get(at + 1).and_then(|word| word.to_str())
    {
        words[at] = format!("--compress={form}").into();
        words.remove(at + 1);
    }
}

/// Describes a command-line error in one line.
pub fn reason(error: &clap::Error) -> String {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return "a command is missing; --help lists them".to_owned();
    }
    let text = error.to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    first.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ")
}
