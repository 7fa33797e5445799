//! Turns a SQL dump into a SQLite file, so that it can replace a database like any other backup.

use std::fs::File;

use rq_blob::encryption::Identities;
use rq_client::Client;
use rq_command::{Context, files::unreadable};
use rq_sql::schema::ObjectKind;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use rq_text::command_line;

use super::{objects::definitions_of_cluster, source::RestoreSource};
use crate::backup::input::{BackupInput, Coverage};

/// Runs a dump on a temporary file, and returns that file under the dump's name.
///
/// # Errors
/// The script does not describe a whole database, or fails.
pub(super) async fn into_database(
    context: &Context,
    client: &Client,
    dump: BackupInput,
) -> Result<BackupInput, Failure> {
    expect_whole(context, &dump)?;
    let (time, position) = (dump.time, dump.position.clone());
    let fetched = RestoreSource::Backup(dump).write_temporary(context).await?;
    let name = fetched.name;
    // Without its manifest, a dump of some tables looks like a dump of all.
    let dumped = rq_sqlite::list_definitions(&fetched.path)
        .map_err(|error| Failure::new(Exit::Invalid, format!("{name}: {error}")))?;
    let mut lacking = definitions_of_cluster(client).await?;
    lacking.retain(|object| {
        object.kind == ObjectKind::Table && dumped.iter().all(|other| other.name != object.name)
    });
    if !lacking.is_empty() {
        let tables: Vec<_> = lacking.into_iter().map(|table| table.name).collect();
        warn(&format!("the restore removes the tables that {name} lacks: {}", tables.join(", ")));
    }
    // The open file stays readable after its directory is removed.
    let file = File::open(&fetched.path).map_err(|error| unreadable(&name, &error))?;
    let database = BackupInput::examine(&fetched.path.as_path().into(), Some(file), || {
        Ok(Identities::default())
    })?;
    Ok(BackupInput { name, time, position, ..database })
}

fn expect_whole(
    context: &Context,
    BackupInput { name, coverage, .. }: &BackupInput,
) -> Result<(), Failure> {
    let message = match coverage {
        Coverage::Database => return Ok(()),
        Coverage::Tables(tables) => {
            let flags: Vec<_> = tables.iter().flat_map(|table| ["--table", table]).collect();
            format!(
                "{name} has only some tables: restore into an empty database, or replace only those tables by adding {}",
                command_line(&flags)
            )
        }
        Coverage::Unknown => format!(
            "{name} is a SQL script, but not a dump, and the database is not empty. To replace the database with the \
             script's result, restore it with --to FILE, and then restore that file. To run it on the current data, use {}",
            context.load_command()
        ),
    };
    Err(Failure::new(Exit::Refused, message))
}
