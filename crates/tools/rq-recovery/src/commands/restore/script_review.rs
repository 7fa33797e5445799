//! Reads a whole script before `load` or `rehearse` sends it, to decide how its foreign keys are enforced.

use std::io::{self, BufRead as _, BufReader, Read, Seek as _, Write};

use rq_client::Client;
use rq_command::{Context, Location, blocking::in_thread, files::unreadable, foreign_keys};
use rq_rows::migration::Refusal;
use rq_sql::{export::RECOVER_PREAMBLE, foreign_keys::Review, split::Splitter};
use rq_terminal::{
    failure::{Exit, Failure},
    status_line::Phase,
};

use super::up_section::without_down_sections;
use crate::backup::{
    input::{BackupInput, Coverage},
    integrity::scratch_error,
};

/// A longer line is read in parts, and a longer stream is kept in a temporary file.
const BUFFER_BYTES: usize = 1 << 20;

/// Returns the script as it must be sent, and the PRAGMA that was put before it.
///
/// # Errors
/// The script cannot be read, or could cascade although nothing has decided that.
#[crate::boxed(?Send)]
pub async fn review(
    context: &Context,
    client: &Client,
    (script, location): (BackupInput, &Location),
    choice: Option<bool>,
) -> Result<(BackupInput, Option<&'static str>), Failure> {
    // Such a dump begins by turning foreign keys off.
    if script.coverage != Coverage::Unknown {
        return Ok((script, None));
    }
    let (mut review, _) = foreign_keys::begin_review(client, choice).await?;
    let _phase = Phase::begin("reading the script");

    // A file is opened again afterwards. Of any other source, the text that was read is kept.
    let is_file = location.local().is_some_and(std::path::Path::is_file);
    let mut source = BufReader::new(script.reader);
    let reading = in_thread(move |is_wanted| {
        let mut kept = tempfile::spooled_tempfile(BUFFER_BYTES);
        let copy: &mut dyn Write = if is_file { &mut io::sink() } else { &mut kept };
        add_statements(&mut review, &mut source, copy, is_wanted)?;
        kept.rewind()?;
        Ok::<_, io::Error>((review, kept.chain(source)))
    });
    let (review, text) = reading.await?.map_err(|error| read_failure(&script.name, &error))?;
    let pragma = review.pragma().map_err(|undecided| {
        let Failure { exit, message } = foreign_keys::refusal(&undecided);
        Failure::new(exit, format!("{}: {message}. Nothing was changed", script.name))
    })?;

    let (text, length): (Box<dyn Read + Send>, _) = if is_file {
        let reopened = BackupInput::examine(location, None, || context.identities())?;
        let (BackupInput { reader, length, .. }, _) = without_down_sections(reopened)?;
        (reader, length)
    } else {
        (Box::new(text), script.length)
    };

    // The PRAGMA shares the first line, so that errors name the lines of the file.
    let prefix = pragma.map(|pragma| format!("{pragma}; ")).unwrap_or_default();
    let length = length.map(|length| length + prefix.len() as u64);
    let reader = Box::new(io::Cursor::new(prefix).chain(text));
    Ok((BackupInput { reader, length, ..script }, pragma))
}

/// Reads statements until the script ends, or decides for itself.
fn add_statements(
    review: &mut Review,
    source: &mut BufReader<Box<dyn Read + Send>>,
    copy: &mut dyn Write,
    is_wanted: &dyn Fn() -> bool,
) -> io::Result<()> {
    let mut splitter = Splitter::new();
    let mut part = Vec::new();
    while !review.has_own_pragma() && is_wanted() {
        part.clear();
        if source.by_ref().take(BUFFER_BYTES as u64).read_until(b'\n', &mut part)? == 0 {
            splitter.finish().iter().for_each(|statement| review.add(statement.text));
            break;
        }
        copy.write_all(&part)?;
        // The output of `.recover` is a dump, and must keep its first line.
        if splitter.is_idle() && part.starts_with(RECOVER_PREAMBLE.as_bytes()) {
            break;
        }
        splitter.push(&String::from_utf8_lossy(&part));
        while let Some(statement) = splitter.next_segment() {
            review.add(statement.text);
        }
    }
    Ok(())
}

fn read_failure(name: &str, error: &io::Error) -> Failure {
    match error.kind() {
        _ if Refusal::of(error).is_some() => {
            Failure::new(Exit::Invalid, format!("{error}. Nothing was changed"))
        }
        io::ErrorKind::StorageFull => scratch_error(error),
        io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput | io::ErrorKind::UnexpectedEof => {
            Failure::new(Exit::Invalid, format!("{name}: {error}. Nothing was changed"))
        }
        _ => unreadable(name, error),
    }
}
