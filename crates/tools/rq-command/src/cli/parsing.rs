//! The parts of argument parsing that clap does not provide.

use std::ffi::OsString;

use clap::error::ErrorKind;

/// Rewrites `--compress gzip` as `--compress=gzip`. The value is optional and a file name may follow, so clap requires the `=`.
pub fn attach_compress_value(words: &mut Vec<OsString>) {
    if let Some(at) =
        words.iter().take_while(|word| *word != "--").position(|word| word == "--compress")
        && let Some(form @ ("gzip" | "zstd" | "none")) =
            words.get(at + 1).and_then(|word| word.to_str())
    {
        words[at] = format!("--compress={form}").into();
        words.remove(at + 1);
    }
}

/// Puts a space before a statement of `batch` that begins with a comment, which clap would take for
/// a flag. Such a statement has a second line, and no flag's name before its first `=`.
pub fn protect_leading_comment(words: &mut [OsString]) {
    for word in words.iter_mut().skip_while(|word| *word != "batch") {
        let Some(rest) = word.to_str().and_then(|word| word.strip_prefix("--")) else { continue };
        let name = rest.split('=').next().unwrap_or_default();
        let is_flag = name.starts_with(char::is_alphabetic) && !name.contains(char::is_whitespace);
        if rest.contains('\n') && !is_flag {
            *word = format!(" --{rest}").into();
        }
    }
}

/// Turns a request for the help or the version into a usage error if the user meant something else. clap reads `-host` as
/// `-h -o st`, and ignores what follows `-h`, so a script would do nothing and exit with code 0.
pub fn unless_accidental_help(
    error: clap::Error,
    mut command: clap::Command,
    words: &[OsString],
) -> clap::Error {
    if error.use_stderr() {
        return error;
    }
    let is_request = |last: &usize| {
        command.try_get_matches_from_mut(&words[..=*last]).is_err_and(|error| !error.use_stderr())
    };
    let Some(position) = (0..words.len()).find(is_request) else { return error };
    let is_value = |word: &OsString| {
        !word.to_string_lossy().starts_with('-') && !has_subcommand(&command, word)
    };
    let message = match &*words[position].to_string_lossy() {
        "-h" if words.get(position + 1).is_some_and(is_value) => {
            "-h prints the help, and takes no value; to name a host, use --host".to_owned()
        }
        "-help" | "-version" => return error,
        flag if flag.len() > 2 && flag.starts_with('-') && !flag.starts_with("--") => {
            // The value may be a URL with a password.
            let name = flag.split('=').next().unwrap_or(flag);
            format!(
                "unexpected argument '{name}' found; long flags begin with two dashes, as in --host"
            )
        }
        _ => return error,
    };
    command.error(ErrorKind::UnknownArgument, message)
}

/// Whether a subcommand at any depth has this name.
fn has_subcommand(command: &clap::Command, name: &OsString) -> bool {
    command.find_subcommand(name).is_some()
        || command.get_subcommands().any(|child| has_subcommand(child, name))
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
