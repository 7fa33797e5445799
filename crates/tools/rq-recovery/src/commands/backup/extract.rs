//! Saves some tables of the cluster, as a dump from which `restore run --table` brings them back.

use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use rq_blob::{codec, encryption::Identities};
use rq_client::Client;
use rq_command::{Context, Location, blocking::in_thread, files};
use rq_terminal::{
    failure::{Exit, Failure},
    status_line::Phase,
};

use super::create::{destination, download, finish, params};
use crate::{
    backup::{
        catalog,
        encryptor::undo_recipients,
        inspector::Kind,
        integrity::{scratch, write_database},
        output::BackupOutput,
    },
    cli::{BackupCreate, BackupFileFormat},
};

/// How much of a dump is searched for the heading of an extract.
const HEAD_BYTES: u64 = 1024;

/// The name of the dump in messages.
const NAME: &str = "their dump";

/// Saves `tables` in a local directory, and returns the path of the dump. The dump gets its name
/// only after it has been restored into a temporary database.
///
/// # Errors
/// The node cannot dump the tables, or this program cannot restore them from the dump.
pub(in crate::commands) async fn save_tables(
    context: &Context,
    client: &Client,
    directory: PathBuf,
    tables: Vec<String>,
) -> Result<Location, Failure> {
    let args = BackupCreate {
        destination: Location::Local(directory),
        format: BackupFileFormat::Sql,
        tables: tables.clone(),
        encrypt_to: undo_recipients(context),
        no_check: true,
        is_extract: true,
        ..BackupCreate::default()
    };
    let time = catalog::now();
    let path = destination(&args, time)?;
    let params = params(&args)?;
    let client = context.without_default_timeout(client);
    let mut target = BackupOutput::open(&path, false).await?;
    let manifest = download(context, &args, &params, &client, &mut target, time).await?;
    let Some(dump) = target.file().map(Path::to_owned) else {
        return Err(Failure::new(Exit::Failed, format!("{path} is not a local file")));
    };
    let _phase = Phase::begin("checking the saved tables");
    let temporary = scratch()?;
    let database = temporary.path().join("database");
    let identities =
        if args.encrypt_to.is_empty() { Identities::default() } else { context.identities()? };
    in_thread(move |_| check(&dump, &identities, &database, &tables)).await??;
    finish(target, &path, false, &manifest).await.map(|()| path)
}

/// Reads the dump as a restore of its tables would, into the new file `database`.
fn check(
    dump: &Path,
    identities: &Identities,
    database: &Path,
    tables: &[String],
) -> Result<(), Failure> {
    let invalid = |reason: String| Failure::new(Exit::Invalid, format!("{NAME} {reason}"));
    let unreadable = |error| files::unreadable(NAME, &error);
    let file = File::open(dump).map_err(unreadable)?;
    let (mut rest, _) = codec::decode(file, identities).map_err(unreadable)?;
    let mut head = Vec::new();
    (&mut rest).take(HEAD_BYTES).read_to_end(&mut head).map_err(unreadable)?;
    // A dump without the rowids cannot restore the tables exactly.
    if rq_sqlite::extracted_tables(&head).is_none() {
        return Err(invalid("lacks the rowids".to_owned()));
    }
    write_database(NAME, Kind::Sql, &mut head.as_slice().chain(rest), database)?;
    let counted = rq_sqlite::count_rows_of(database, tables)
        .map_err(|error| invalid(format!("cannot be restored: {error}")))?;
    for table in tables {
        if !counted.iter().any(|(name, rows)| name.eq_ignore_ascii_case(table) && rows.is_some()) {
            return Err(invalid(format!("is not enough to restore {table}")));
        }
    }
    Ok(())
}
