//! `backup list` and `backup show`: print the metadata of backups.

use rq_api::status::friendly_bytes;
use rq_command::{Context, Location};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table, table_without},
};

use crate::backup::catalog::{self, BackupFile, Directory};

/// `backup list`.
pub(super) async fn list(context: &Context, place: &Location) -> Result<(), Failure> {
    let copies = catalog::inventory(&Directory::of(place)?).await?.with_warnings();
    if copies.is_empty() {
        match catalog::no_backups(place).await {
            Failure { exit: Exit::NotFound, message } => context.say(&message),
            unreadable => return Err(unreadable),
        }
    }
    let now = catalog::now();
    let row = |copy: &BackupFile| {
        let (form, index, state) = match copy.valid_manifest() {
            Ok(manifest) => {
                let index =
                    manifest.applied_index.map_or_else(|| "?".to_owned(), |it| it.to_string());
                let state = match manifest.tables.len() {
                    0 if manifest.is_partial() => {
                        format!("checked, partial: {}", manifest.excluded)
                    }
                    0 if copy.is_empty => "checked, EMPTY".to_owned(),
                    0 => "checked".to_owned(),
                    _ => format!("checked, only {}", manifest.tables.join(", ")),
                };
                (form(manifest), index, state)
            }
            Err(reason) => ("?".to_owned(), "?".to_owned(), reason),
        };
        let (time, size) = (catalog::whole_seconds(copy.time()), friendly_bytes(copy.bytes));
        vec![
            copy.path.to_string(),
            time,
            catalog::age(copy.time(), now),
            size,
            form,
            index,
            last_test(copy),
            if copy.is_pinned { format!("{state}, pinned") } else { state },
        ]
    };
    let header = ["BACKUP", "TIME", "AGE", "SIZE", "FORMAT", "INDEX", "VERIFIED", "STATE"];
    context.print(&Report {
        data: copies.iter().map(BackupFile::data).collect(),
        names: copies.iter().map(|copy| copy.path.to_string()).collect(),
        text: if copies.is_empty() {
            String::new()
        } else {
            table_without(&["INDEX", "FORMAT", "TIME"], &header, copies.iter().map(row))
        },
    })
}

/// `backup show`.
pub(super) async fn show(context: &Context, path: &Location) -> Result<(), Failure> {
    let copy = BackupFile::find(&catalog::resolve(path).await?).await?;
    let row = |name: &str, value: String| vec![name.to_owned(), value];
    let time = catalog::whole_seconds(copy.time());
    let mut rows = vec![
        row("backup", copy.path.to_string()),
        row("time", format!("{time}, {} ago", catalog::age(copy.time(), catalog::now()))),
        row("size", friendly_bytes(copy.bytes)),
    ];
    match copy.valid_manifest() {
        Ok(manifest) => {
            let index =
                manifest.applied_index.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
            rows.extend([
                row("format", form(manifest)),
                row("applied index", index),
                row("node", manifest.node.clone()),
                row("SHA-256", manifest.sha256.clone()),
                row("verified", last_test(&copy)),
                row("created by", manifest.tool.clone()),
            ]);
            rows.extend(manifest.cluster.clone().map(|cluster| row("cluster", cluster)));
            rows.extend(
                manifest.recipients.iter().map(|key| row("encrypted to", format!("{key:.62}"))),
            );
            if copy.is_empty {
                rows.push(row("state", "EMPTY: the database has no tables".to_owned()));
            }
            if !manifest.excluded.is_empty() {
                rows.push(row("partial", manifest.excluded.to_string()));
            }
            if !manifest.tables.is_empty() {
                rows.push(row("only tables", manifest.tables.join(", ")));
            }
        }
        Err(reason) => {
            rows.push(row("state", format!("{reason}; check it with rqctl backup verify")));
        }
    }
    rows.extend(copy.is_pinned.then(|| row("pinned", "yes".to_owned())));
    context.print(&Report {
        data: copy.data(),
        names: vec![copy.path.to_string()],
        text: table(&[], rows),
    })
}

/// When the backup was verified, or failed a drill.
fn last_test(backup: &BackupFile) -> String {
    let ago = |time| format!("{} ago", catalog::age(time, catalog::now()));
    match backup.drill_failed_at() {
        Some(time) => format!("DRILL FAILED {}", ago(time)),
        None => backup.verified_at().map_or_else(|| "-".to_owned(), ago),
    }
}

/// Describes a backup's format, compression and encryption.
fn form(manifest: &catalog::Manifest) -> String {
    let form = match manifest.form {
        crate::cli::BackupFileFormat::Sqlite => "sqlite",
        crate::cli::BackupFileFormat::Delete => "delete",
        crate::cli::BackupFileFormat::Sql => "sql",
    };
    let form = match manifest.compression {
        catalog::Compression::None => form.to_owned(),
        catalog::Compression::Gzip => format!("{form}, gzip"),
        catalog::Compression::Zstd => format!("{form}, zstd"),
    };
    if manifest.recipients.is_empty() { form } else { format!("{form}, age") }
}
