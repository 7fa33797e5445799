//! Reads the statement of a job from the command line, a file or standard input.

use std::{io::Read as _, path::Path};

use rq_command::{Context, Location};
use rq_recovery::{
    backup::{input::BackupInput, inspector::Kind},
    commands::restore::up_section::without_down_sections,
};
use rq_sql::split::HiddenLineDetector;
use rq_terminal::failure::{Exit, Failure};

use crate::cli::Batch;

/// Every batch carries the statement, so a longer one is of no use.
const STATEMENT_BYTES_MAX: u64 = 16 << 20;

/// The text of the statement.
pub(super) fn statement(context: &Context, args: &Batch) -> Result<String, Failure> {
    let text =
        match (args.file.as_deref().filter(|path| *path != Path::new("-")), args.sql.as_deref()) {
            (Some(path), _) => read(context, path)?,
            (None, Some(name)) if Path::new(name).is_file() => {
                let flag = rq_text::command_line(&["--file", name]);
                return Err(Failure::new(
                    Exit::Usage,
                    format!("{name} is a file; to run it, use {flag}"),
                ));
            }
            (None, Some(sql)) if HiddenLineDetector::default().finds_in(sql.as_bytes()) => {
                return Err(Failure::new(Exit::Invalid, HiddenLineDetector::REFUSAL));
            }
            (None, Some(sql)) if sql != "-" => sql.to_owned(),
            (None, _) if context.is_in_shell() => {
                let message =
                    "the shell reads standard input itself; give the statement, or a file";
                return Err(Failure::new(Exit::Usage, message));
            }
            (None, _) => read(context, Path::new("-"))?,
        };
    Ok(rq_text::line_without_mark(&text).to_owned())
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

/// Reads a file, or standard input for `-`, as `load` reads a script.
fn read(context: &Context, path: &Path) -> Result<String, Failure> {
    let location = if path == Path::new("-") { Location::Stream } else { path.into() };
    let input = BackupInput::examine(&location, None, || context.identities())?;
    let name = input.name.clone();
    let invalid = |reason: &str| Failure::new(Exit::Invalid, format!("{name}: {reason}"));
    if input.kind != Kind::Sql {
        return Err(invalid("this is a SQLite file; name a file with one statement"));
    }

    let mut bytes = Vec::new();
    let (input, notice) = without_down_sections(input)?;
    notice.iter().for_each(|notice| context.say_despite_quiet(notice));
    let mut script = input.reader.take(STATEMENT_BYTES_MAX + 1);
    script.read_to_end(&mut bytes).map_err(|error| invalid(&error.to_string()))?;
    if bytes.len() as u64 > STATEMENT_BYTES_MAX {
        let megabytes = STATEMENT_BYTES_MAX >> 20;
        return Err(invalid(&format!(
            "the statement is longer than {megabytes} MiB; load long lists of values into a table"
        )));
    }
    String::from_utf8(bytes).map_err(|_| invalid("the text is not UTF-8; convert it"))
}
