//! Reads the statement of a job from the command line, a file or standard input.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use rq_terminal::{
    failure::{Exit, Failure},
    terminal::StandardInput,
};

use crate::{Context, cli::Batch};

/// Every batch carries the statement, so a longer one is of no use.
const STATEMENT_BYTES_MAX: u64 = 16 << 20;

/// The text of the statement.
pub(super) fn statement(context: &Context, args: &Batch) -> Result<String, Failure> {
    let text =
        match (args.file.as_deref().filter(|path| *path != Path::new("-")), args.sql.as_deref()) {
            (Some(path), _) => {
                File::open(path).and_then(read).map_err(|error| unreadable(path, &error))?
            }
            (None, Some(name)) if Path::new(name).is_file() => {
                let flag = rq_text::command_line(&["--file", name]);
                return Err(Failure::new(
                    Exit::Usage,
                    format!("{name} is a file; to run it, use {flag}"),
                ));
            }
            (None, Some(sql)) if sql != "-" => sql.to_owned(),
            (None, _) if context.is_in_shell() => {
                let message =
                    "the shell reads standard input itself; give the statement, or a file";
                return Err(Failure::new(Exit::Usage, message));
            }
            (None, _) => read(StandardInput::open())
                .map_err(|error| unreadable(Path::new("standard input"), &error))?,
        };
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// The file from which a later run can read the statement again.
pub(super) fn file(args: &Batch) -> Option<&Path> {
    let is_lasting = |path: &&Path| {
        let is_descriptor =
            ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|start| path.starts_with(start));
        *path != Path::new("-") && path.is_file() && !is_descriptor
    };
    args.file.as_deref().filter(is_lasting)
}

fn read(source: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(STATEMENT_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > STATEMENT_BYTES_MAX {
        let megabytes = STATEMENT_BYTES_MAX >> 20;
        return Err(io::Error::other(format!(
            "the statement is longer than {megabytes} MiB; load long lists of values into a table"
        )));
    }
    String::from_utf8(bytes).map_err(|_| io::Error::other("the text is not UTF-8; convert it"))
}

fn unreadable(path: &Path, error: &io::Error) -> Failure {
    let exit = if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Invalid };
    Failure::new(exit, format!("{}: {error}", path.display()))
}
