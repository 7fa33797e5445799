//! `restore run --to`: restores a backup into a new local file. The checks of that file also serve an archive.

use std::{io, path::Path};

use rq_blob::{AtomicFile, TemporaryName};
use rq_command::{Context, blocking::in_thread};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    progress::{Progress, WithProgress},
};
use serde_json::{Value, json};

use crate::backup::{
    input::BackupInput,
    integrity::{check_integrity, write_database},
};

/// Checks that `to` names a local file that does not exist, or is empty.
pub(crate) fn check_target(to: &Path) -> Result<(), Failure> {
    let name = to.display().to_string();
    if name == "-" || name.contains("://") || name.ends_with('/') || to.is_dir() {
        return Err(Failure::new(
            Exit::Usage,
            format!("--to requires a local file name, not {name}"),
        ));
    }
    // SQLite would apply a leftover WAL or journal to the restored file.
    let names = ["", "-wal", "-journal"].map(|ending| format!("{name}{ending}"));
    match names.iter().find(|name| Path::new(name).exists() && !is_empty(Path::new(name))) {
        Some(taken) => Err(Failure::new(
            Exit::Refused,
            format!("{taken} exists: move it, or choose another file name"),
        )),
        None => Ok(()),
    }
}

/// Whether a file has no bytes, as after an application has only opened a missing database.
pub(crate) fn is_empty(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|it| it.is_file() && it.len() == 0)
}

/// Makes way for the restored file. If that fails, the restore reports that the name is taken.
pub(crate) fn remove_if_empty(path: &Path) {
    if is_empty(path) {
        drop(std::fs::remove_file(path));
    }
}

/// Restores a backup. The file appears only when it is complete and, if `checks` is set, valid.
pub(crate) async fn from_backup(
    context: &Context,
    source: BackupInput,
    to: &Path,
    checks: bool,
) -> Result<(), Failure> {
    check_target(to)?;
    if !context.agree(
        &format!("This writes {} with {}", to.display(), source.described()),
        None,
        &[],
    )? {
        return Ok(());
    }
    context.say(&source.described());
    let BackupInput { reader, kind, length, name, .. } = source;
    let unwritable = |error: io::Error| {
        Failure::new(Exit::Failed, format!("{} cannot be written: {error}", to.display()))
    };
    let file = AtomicFile::create(to, TemporaryName::Upload).map_err(unwritable)?;
    let (temporary, source) = (file.temporary_path().to_owned(), name.clone());
    let mut reader = WithProgress {
        inner: reader,
        progress: Progress::begin("restoring", length, context.progress()),
    };
    interruption::set_remainder("no file was written");
    interruption::require_cleanup();
    in_thread(move |_| write_database(&source, kind, &mut reader, &temporary)).await??;
    if checks {
        check_integrity(file.temporary_path(), context.progress()).await?;
    }
    remove_if_empty(to);
    file.commit_new().map_err(unwritable)?;
    report(context, to, checks, ("source", &json!(name)))
}

/// Reports a restored file. The last argument is the key and value that describe its source in JSON.
pub(crate) fn report(
    context: &Context,
    to: &Path,
    is_checked: bool,
    (key, origin): (&str, &Value),
) -> Result<(), Failure> {
    let name = to.display().to_string();
    let text = format!(
        "{name} was restored{}",
        if is_checked { " and passed the integrity check" } else { "" }
    );
    context.done(&text, &name, json!({ "file": name, key: origin, "restored": true }))
}
