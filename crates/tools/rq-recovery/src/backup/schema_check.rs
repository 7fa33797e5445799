//! Warns about the collations, functions and modules that a database needs and the cluster lacks.

use std::{
    io::{self, Cursor, Read as _},
    os::unix::fs::FileExt as _,
};

use rq_api::params::Params;
use rq_client::{Client, Statement};
use rq_command::blocking::in_thread;
use rq_sqlite::{Missing, missing_in_schema};
use rq_terminal::{
    failure::{Exit, Failure},
    results::{first_column_texts, first_rows},
    status_line::Phase,
    terminal::warn,
};

use super::{input::BackupInput, scratch_file::ScratchFile};

/// A stream is spooled in chunks of this size, which is a multiple of every page size.
const CHUNK_BYTES: u64 = 1 << 20;

/// Prints the warnings for a SQLite file, and returns the source with all its content unread.
///
/// # Errors
/// The source cannot be read.
pub(crate) async fn warn_about_schema(
    client: &Client,
    mut source: BackupInput,
) -> Result<BackupInput, Failure> {
    let _phase = Phase::begin("checking the schema");
    let (missing, source) = in_thread(move |_| {
        let missing = match &source.database {
            // The server reports a damaged file.
            Some(path) => Ok(missing_in_schema(path).unwrap_or_default()),
            None => missing_in_stream(&mut source),
        };
        (missing, source)
    })
    .await?;
    let unreadable =
        |error| Failure::new(Exit::Invalid, format!("{} cannot be read: {error}", source.name));
    for missing in missing.map_err(unreadable)? {
        if !is_available(client, &missing).await {
            warn(&missing.to_string());
        }
    }
    Ok(source)
}

/// Whether an extension of the cluster provides what this program lacks.
async fn is_available(client: &Client, Missing { kind, name, .. }: &Missing) -> bool {
    let query = async |sql: String| {
        first_rows(client.query(&[Statement::new(sql)], &Params::default()).await?)
    };
    // SQLite's list of collations includes those that a schema only mentions.
    if *kind == Missing::COLLATION {
        return query(format!("SELECT 'a' < 'b' COLLATE {}", rq_sql::quote_identifier(name)))
            .await
            .is_ok();
    }
    let names = query(format!("SELECT name FROM pragma_{kind}_list")).await.map(first_column_texts);
    names.is_ok_and(|names| names.iter().any(|it| it.eq_ignore_ascii_case(name)))
}

/// Spools the stream into a temporary file until the schema can be read, which usually takes one chunk.
fn missing_in_stream(source: &mut BackupInput) -> io::Result<Vec<Missing>> {
    let skip = |name: &str| {
        warn(&format!(
            "the schema of {name} was not checked: the temporary directory (TMPDIR) has no space"
        ));
        Vec::new()
    };
    let ScratchFile { file: Ok(file), capacity } = ScratchFile::new() else {
        return Ok(skip(&source.name));
    };
    let mut chunk = Vec::new();
    let mut spooled = 0;
    let missing = loop {
        let count = source.reader.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? as u64;
        if spooled + count > capacity || file.as_file().write_all_at(&chunk, spooled).is_err() {
            break skip(&source.name);
        }
        if spooled == 0 {
            // SQLite rejects a file that is shorter than its header says. The missing pages take no space.
            drop(file.as_file().set_len(stated_length(&chunk).max(count)));
        }
        spooled += count;
        chunk.clear();
        if count < CHUNK_BYTES {
            break missing_in_schema(file.path()).unwrap_or_default();
        }
        if spooled.is_power_of_two()
            && let Ok(missing) = missing_in_schema(file.path())
        {
            break missing;
        }
    };
    let rest = std::mem::replace(&mut source.reader, Box::new(io::empty()));
    source.reader = Box::new(file.into_file().take(spooled).chain(Cursor::new(chunk)).chain(rest));
    Ok(missing)
}

/// The length of a SQLite file according to its header.
fn stated_length(header: &[u8]) -> u64 {
    let Some(&[high, low, .., a, b, c, d]) = header.get(16..32) else { return 0 };
    // A page size of 65536 is stored as 1.
    let page_bytes = u64::from(high) << 8 | u64::from(low) << 16;
    page_bytes * u64::from(u32::from_be_bytes([a, b, c, d]))
}
