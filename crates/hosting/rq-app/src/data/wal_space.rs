//! Estimates the space for the logs of database servers, which grow under load however small the tables are.

use std::collections::BTreeSet;

use super::{
    local::LocalFiles,
    tree::{Contents as _, ranges},
};

/// The default of `max_wal_size`, and of `max_binlog_size`.
const DEFAULT_WAL_BYTES: u64 = 1 << 30;
/// A larger setting means "unlimited" rather than a need for that much space.
const WAL_BYTES_MAX: u64 = 1 << 40;
/// A name in the data directory of each kind of server.
const MARKERS: [&[u8]; 3] = [b"pg_wal", b"ibdata1", b"WiredTiger"];
/// The images of such servers, for a project that has never run.
const IMAGES: [&str; 9] = [
    "postgres",
    "postgresql",
    "postgis",
    "pgvector",
    "timescaledb",
    "mysql",
    "mariadb",
    "mongo",
    "mongodb",
];

/// Twice the nominal size of the logs, which is a soft limit. `services` are the images and commands of a Compose project.
pub(super) fn needed<'a>(
    files: &LocalFiles,
    services: impl Iterator<Item = (&'a str, Vec<&'a str>)>,
) -> u64 {
    let markers = files.tree.entries.iter().filter(|entry| MARKERS.contains(&&entry.name[..]));
    let directories: BTreeSet<_> = markers.map(|entry| entry.parent).collect();
    let by_files: u64 = directories
        .into_iter()
        .map(|directory| configured(files, directory).unwrap_or(DEFAULT_WAL_BYTES))
        .sum();
    let by_services = services.filter_map(|(image, command)| {
        let name = image.rsplit('/').next()?.split([':', '@']).next()?;
        command
            .into_iter()
            .rev()
            .find_map(wal_setting)
            .or(IMAGES.contains(&name).then_some(DEFAULT_WAL_BYTES))
    });
    2 * by_files.max(by_services.sum())
}

fn configured(files: &LocalFiles, directory: u32) -> Option<u64> {
    ["postgresql.auto.conf", "postgresql.conf"].into_iter().find_map(|name| {
        let range = ranges(files.tree.child(directory, name.as_ref())?).next()?;
        String::from_utf8_lossy(&files.read(range).ok()?).lines().rev().find_map(wal_setting)
    })
}

/// Parses a line of `postgresql.conf`, or an argument of the server's command.
fn wal_setting(line: &str) -> Option<u64> {
    let value = line
        .trim_start_matches([' ', '\t', '-'])
        .strip_prefix("max_wal_size")?
        .split('#')
        .next()?;
    let value = value.trim_matches([' ', '\t', '=', '\'']);
    let unit = value.trim_start_matches(|character: char| character.is_ascii_digit());
    let number: u64 = value.strip_suffix(unit)?.parse().ok()?;
    let unit = if unit.is_empty() { "MB" } else { unit.trim() };
    let exponent = ["B", "kB", "MB", "GB", "TB"].iter().position(|known| *known == unit)?;
    Some(number.saturating_mul(1 << (10 * exponent)).min(WAL_BYTES_MAX))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rq_mount_protocol::patterns::Patterns;

    use super::*;

    #[test]
    fn a_server_is_recognized_by_its_files_or_its_image() {
        for (configuration, image, command, gibibytes) in [
            (None, "postgres-exporter", "", 0),
            (None, "registry:5000/postgres:15", "", 2),
            (None, "mine", "postgres -c max_wal_size=3GB", 6),
            (Some("#max_wal_size = 8GB"), "postgres", "", 2),
            (Some("max_wal_size = many"), "mine", "", 2),
            (Some("max_wal_size = 1GB\r\nmax_wal_size = '4 GB' # raised\r\n"), "mine", "", 8),
            (Some("max_wal_size 512"), "mine", "", 1),
            (Some("max_wal_size = 99999999999TB"), "mine", "", 2048),
        ] {
            let directory = tempfile::tempdir().unwrap();
            if let Some(text) = configuration {
                fs::create_dir(directory.path().join("pg_wal")).unwrap();
                fs::write(directory.path().join("postgresql.conf"), text).unwrap();
            }
            let files = LocalFiles::scan(directory.path(), &Patterns::default()).unwrap();
            let services = std::iter::once((image, command.split(' ').collect()));
            assert_eq!(needed(&files, services), gibibytes << 30, "{configuration:?} {image}");
        }
    }
}
