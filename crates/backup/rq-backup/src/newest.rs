//! Checks whether the newest automatic backup is safe to restore without asking, by the rule of [`NewestBackup`].

use std::path::Path;

use tokio::io::AsyncReadExt as _;

use crate::{
    config::RestoreConfig,
    error::Error,
    order::MANIFEST_SUFFIX,
    succession::{NewestBackup, OtherBackup},
};

/// Separates the configured name from the cluster ID in the name of a preserved backup.
const CLUSTER_SEPARATOR: &str = ".of-";

/// How many bytes from the start of a SQLite file [`has_empty_schema`] needs.
pub const SCHEMA_PROBE_BYTES: usize = 105;

/// Whether a SQLite file that starts with `head` has no tables, indexes, views or triggers.
pub fn has_empty_schema(head: &[u8]) -> bool {
    /// The page type of a table leaf. The root page of the schema table follows the 100-byte file header.
    const TABLE_LEAF: u8 = 13;
    head.starts_with(b"SQLite format 3\0")
        && matches!(head.get(100..SCHEMA_PROBE_BYTES), Some([TABLE_LEAF, _, _, 0, 0]))
}

/// The name under which a cluster's last backup is preserved when another cluster takes over its location.
pub fn preserved_name(path: &str, cluster: &str) -> String {
    let cluster = cluster.replace(|c: char| !c.is_ascii_alphanumeric(), "");
    format!("{path}{CLUSTER_SEPARATOR}{cluster}")
}

/// Splits the name of a preserved backup, `NAME.of-CLUSTER`, into the configured name and the cluster ID.
pub fn split_preserved_name(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once(CLUSTER_SEPARATOR).filter(|(_, cluster)| {
        !cluster.is_empty() && cluster.chars().all(|c| c.is_ascii_alphanumeric())
    })
}

/// Explains why the backup that was downloaded to `database` must not be restored automatically, and names the
/// alternatives. Returns `None` if it is safe.
///
/// # Errors
/// The backups cannot be listed, or the file cannot be read.
pub async fn restore_objection(
    config: &RestoreConfig,
    database: &Path,
) -> Result<Option<String>, Error> {
    let store = &config.store;
    let is_empty = is_empty_database(database).await?;
    let files = store.names().await?;
    let mut preserved = files.clone();
    preserved.retain(|name| split_preserved_name(name).is_some_and(|(of, _)| of == store.path()));
    preserved.sort_unstable();
    // A backup with a manifest was preserved by `rqctl`. Unlike a node, `rqctl` also does so after an
    // automatic restore, so a refusal would stop every later start with an empty disk.
    let has_manifest = |name: &String| files.contains(&format!("{name}{MANIFEST_SUFFIX}"));
    if !is_empty && !preserved.is_empty() && preserved.iter().all(has_manifest) {
        tracing::warn!(
            "auto-restore: the backups of earlier clusters may have data that this one lacks: {}",
            preserved.join(", ")
        );
        preserved.clear();
    }
    let mut names = if config.timestamp { store.stamped().await? } else { Vec::new() };
    let newest = names.pop().unwrap_or_default();
    names.extend_from_slice(&preserved);
    // The other backups are not downloaded, so each may have data.
    let describe = |name| OtherBackup {
        has_earlier_data: true,
        cluster: None,
        is_preserved: preserved.contains(name),
    };
    let others: Vec<_> = names.iter().map(describe).collect();
    let backup = NewestBackup { is_empty, ..NewestBackup::default() };
    let Some(hidden) = backup.hides(&others) else { return Ok(None) };

    let choose = r#"set its name in the -auto-restore file, without "timestamp""#;
    Ok(Some(if others[hidden].is_preserved {
        let preserved = preserved.join(", ");
        format!(
            "the newest backup at {store} is from a different cluster than earlier ones, as after a restart with an empty \
             disk. The last backup of each earlier cluster is preserved: {preserved}. A later cluster that could not copy \
             the backup has such a name too, so compare their times. To restore one, {choose}. To restore the newest \
             backup instead, move the preserved ones elsewhere"
        )
    } else {
        let previous = &names[hidden];
        format!(
            "the newest backup at {store}, {newest}, is an empty database. The backup before it is {previous}. To restore a \
             particular backup, {choose}"
        )
    }))
}

async fn is_empty_database(database: &Path) -> Result<bool, Error> {
    let mut head = Vec::new();
    let file = tokio::fs::File::open(database).await.map_err(Error::file(database))?;
    let read = file.take(SCHEMA_PROBE_BYTES as u64).read_to_end(&mut head).await;
    read.map_err(Error::file(database))?;
    Ok(has_empty_schema(&head))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preserved_names_round_trip() {
        assert_eq!(
            split_preserved_name(&preserved_name("a/db.gz", "5c-ff")),
            Some(("a/db.gz", "5cff"))
        );
        for name in ["db.gz", "db.of-", "end.of-year.sqlite"] {
            assert_eq!(split_preserved_name(name), None, "{name}");
        }
    }
}
