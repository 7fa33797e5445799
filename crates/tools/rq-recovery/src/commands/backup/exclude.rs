//! `backup create --exclude-table` and `--exclude-rows`. The whole database is downloaded and reduced here, so that
//! every format and every server supports them.

use std::{
    fs::File,
    io::{self, BufWriter, Read as _, Write as _},
    path::Path,
};

use rq_api::params::{BackupFormat, Params};
use rq_client::Response;
use rq_command::blocking::in_thread;
use rq_sqlite::ExcludeError;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::Progress,
    status_line::Phase,
};

use crate::backup::{
    catalog::{Compression, Exclusions},
    inspector::{Digest, Inspector, Kind},
    integrity::{scratch, scratch_error},
};

const CHUNK_BYTES: u64 = 256 << 10;

/// The bytes of a backup before their encryption.
pub(super) enum BackupContent {
    /// The backup as the server sends it.
    Response(Box<Response>),
    /// A reduced backup, in a temporary file without a name.
    Reduced(File),
}

impl BackupContent {
    pub(super) fn length(&self) -> Option<u64> {
        match self {
            Self::Response(response) => announced_length(response),
            Self::Reduced(file) => Some(file.metadata().ok()?.len()),
        }
    }

    pub(super) async fn chunk(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        match self {
            Self::Response(response) => Ok(response.chunk().await?.map(|chunk| chunk.to_vec())),
            Self::Reduced(file) => {
                let mut chunk = Vec::new();
                file.take(CHUNK_BYTES)
                    .read_to_end(&mut chunk)
                    .map_err(|error| scratch_error(&error))?;
                Ok((!chunk.is_empty()).then_some(chunk))
            }
        }
    }
}

/// The length of a response's body, if the server has announced it.
pub(super) fn announced_length(response: &Response) -> Option<u64> {
    response.headers().get("content-length")?.to_str().ok()?.parse().ok()
}

/// Changes a request so that the server sends what [`reduce`] needs: an uncompressed SQLite file.
pub(super) fn whole_database(params: Params) -> Params {
    let backup_format = if params.backup_format == BackupFormat::Sql {
        BackupFormat::Binary
    } else {
        params.backup_format
    };
    Params { backup_format, vacuum: false, compress: None, ..params }
}

/// Downloads the database, and removes the exclusions. Also returns the checksum of the download.
pub(super) async fn reduce(
    mut response: Response,
    exclusions: Exclusions,
    kept_indexes: Vec<String>,
    kind: Kind,
    compression: Compression,
    mut progress: Progress,
) -> Result<(BackupContent, Digest), Failure> {
    let directory = scratch()?;
    let database = directory.path().join("database");
    let mut file = File::create(&database).map_err(|error| scratch_error(&error))?;
    let mut inspector = Inspector::new(Compression::None, None)?;
    while let Some(chunk) = response.chunk().await? {
        inspector.pass(&chunk)?;
        file.write_all(&chunk).map_err(|error| scratch_error(&error))?;
        progress.add(chunk.len() as u64);
    }
    drop((file, progress));
    let _phase = Phase::begin("removing the excluded data");
    let checksum = inspector.finish(Kind::Sqlite)?.checksum;
    let reducing = in_thread(move |_| {
        let Exclusions { tables, rows } = &exclusions;
        rq_sqlite::exclude(&database, tables, rows, &kept_indexes).map_err(|error| {
            let exit = match error {
                ExcludeError::NoTable { .. } => {
                    return Failure::new(Exit::NotFound, error.to_string());
                }
                ExcludeError::UndecidedIndexes(_) => Exit::Refused,
                ExcludeError::NeedsExtension(_) | ExcludeError::Sqlite(_) => Exit::Failed,
            };
            Failure::new(exit, format!("no backup was made {exclusions}: {error}"))
        })?;
        encode(&database, kind, compression).map_err(|error| scratch_error(&error))
    });
    Ok((BackupContent::Reduced(reducing.await??), checksum))
}

/// Returns a file with the database in the format of the backup.
fn encode(database: &Path, kind: Kind, compression: Compression) -> io::Result<File> {
    if (kind, compression) == (Kind::Sqlite, Compression::None) {
        return File::open(database);
    }
    let path = database.with_file_name("encoded");
    let mut encoded =
        compression.compress(BufWriter::new(File::create(&path)?), |out| match kind {
            Kind::Sqlite => io::copy(&mut File::open(database)?, out).map(drop),
            Kind::Sql => rq_sqlite::dump(database, None, out).map_err(io::Error::other),
        })?;
    encoded.flush()?;
    File::open(path)
}
