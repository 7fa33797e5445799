//! Reads the records in a node's data directory or in a bundle. It takes no lock, and writes nothing.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use rq_blob::codec::Compression;
use rq_recorder::{
    MemberRecords, Reader,
    format::{self, DIRECTORY, SAMPLES, TEXTS},
};
use rq_terminal::failure::{Exit, Failure};
use serde_json::Value;

use crate::commands::monitoring::diag::RECORDS_KEY;

/// The maximum size of an uncompressed bundle.
const BUNDLE_BYTES_MAX: u64 = 1 << 30;

/// The recording of each node that `path` has records of.
pub(super) fn read(
    path: &Path,
    new_reader: &dyn Fn() -> Reader,
) -> Result<Vec<MemberRecords>, Failure> {
    let name = path.display();
    let readers = if path.is_dir() {
        read_directory(path, new_reader())
    } else {
        read_bundle(path, new_reader)
    };
    let readers = readers.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Failure::new(Exit::NotFound, format!("{name} does not exist")),
        io::ErrorKind::PermissionDenied => {
            Failure::new(Exit::Failed, format!("{name}: {error}; run this as the node's user"))
        }
        _ => Failure::new(
            Exit::Invalid,
            format!("{name}: {error}; give a data directory or a bundle"),
        ),
    })?;

    let recordings = readers.into_iter().map(|reader| reader.finish(false));
    let members: Vec<_> = recordings
        .filter(|recording| !recording.node.is_empty())
        .map(|recording| MemberRecords::new(recording.node.clone(), Ok(recording)))
        .collect();
    if members.is_empty() {
        let message = format!(
            "{name} has no readable records; give the data directory or the bundle of a node that \
             ran with the recorder on"
        );
        return Err(Failure::new(Exit::NotFound, message));
    }
    Ok(members)
}

/// Reads a data directory, or a copy of the recorder's own directory.
fn read_directory(path: &Path, mut reader: Reader) -> io::Result<Vec<Reader>> {
    let own = path.join(DIRECTORY);
    let directory = if own.is_dir() { &own } else { path };
    let mut sequences = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            sequences.extend(entry.file_name().to_str().and_then(format::sequence_of));
        }
    }

    // A running node may remove a file at any time, and one that cannot be read is a gap.
    for sequence in sequences {
        let read =
            |extension| match fs::read(directory.join(format::file_name(sequence, extension))) {
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(error),
                content => Ok(content.unwrap_or_default()),
            };
        reader.read(&read(SAMPLES)?, &read(TEXTS)?);
    }

    reader.set_last_start(rq_storage::unrecorded_start_ms(path));
    Ok(vec![reader])
}

/// Reads a file of `diag bundle`, in any of its formats.
fn read_bundle(path: &Path, new_reader: &dyn Fn() -> Reader) -> io::Result<Vec<Reader>> {
    let mut head = Vec::new();
    File::open(path)?.take(8).read_to_end(&mut head)?;
    let mut content = Vec::new();
    let input = Compression::detect(&head).reader(File::open(path)?)?;
    input.take(BUNDLE_BYTES_MAX).read_to_end(&mut content)?;

    let mut nodes: Vec<Value> = Vec::new();
    if content.starts_with(b"{") {
        let mut document: Value = serde_json::from_slice(&content)?;
        let members = document.get_mut("nodes").and_then(Value::as_object_mut);
        nodes.extend(members.into_iter().flat_map(|members| members.values_mut().map(Value::take)));
    } else {
        for entry in tar::Archive::new(&content[..]).entries()? {
            nodes.push(serde_json::from_reader(entry?)?);
        }
    }

    let read = |node: &Value| {
        let mut reader = new_reader();
        let files = node[RECORDS_KEY]["files"].as_array().into_iter().flatten();
        for file in files.filter_map(|file| BASE64_STANDARD.decode(file.as_str()?).ok()) {
            reader.read(&file, &[]);
        }
        reader.end_with_copy();
        reader
    };
    Ok(nodes.iter().map(read).collect())
}
