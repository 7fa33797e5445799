//! Checks that a backup is complete while it is streamed.

use std::io::{self, Write};

use rq_backup::SQLITE_MAGIC;
pub(crate) use rq_blob::codec::Digest;
use rq_blob::codec::{Decompressor, Hasher};
use rq_terminal::failure::{Exit, Failure};

use crate::backup::{
    catalog::{Compression, is_empty_database},
    scratch_file::ScratchFile,
};

/// The length of the header of a SQLite file.
pub(crate) const HEADER_BYTES: usize = 100;

/// How many trailing bytes are kept, to check the end of a dump.
const TAIL_BYTES: usize = 64;

/// The format of a backup's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A SQLite file.
    Sqlite,
    /// A SQL script or dump.
    Sql,
}

/// Checksums and validates a backup as it is streamed.
pub(crate) struct Inspector {
    hasher: Hasher,
    compression: Compression,
    content: Decompressor<Content>,
}

/// What an [`Inspector`] found in a complete backup.
pub(crate) struct Inspected {
    /// Its length and checksum.
    pub(crate) checksum: Digest,
    /// Whether the database has no tables.
    pub(crate) is_empty: bool,
    /// The uncompressed content, if it was requested.
    pub(crate) scratch: Option<ScratchFile>,
}

impl Inspector {
    /// Creates an inspector. `spare` receives the uncompressed content.
    ///
    /// # Errors
    /// The decompressor cannot be allocated.
    pub(crate) fn new(
        compression: Compression,
        scratch: Option<ScratchFile>,
    ) -> Result<Self, Failure> {
        let content = Content { scratch, ..Content::default() };
        let content = Decompressor::new(compression, content)
            .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
        Ok(Self { hasher: Hasher::default(), compression, content })
    }

    /// Processes the next chunk.
    ///
    /// # Errors
    /// The chunk is not in the expected compression format.
    pub(crate) fn pass(&mut self, chunk: &[u8]) -> Result<(), Failure> {
        if self.hasher.bytes() == 0
            && (self.compression, Compression::detect(chunk))
                == (Compression::Zstd, Compression::Gzip)
        {
            let message = "this server supports only gzip compression: use --compress=gzip";
            return Err(Failure::new(Exit::Incompatible, message));
        }
        self.hasher.update(chunk);
        self.content
            .write(chunk)
            .map_err(|error| damaged(&format!("it cannot be decompressed: {error}")))
    }

    /// Checks the complete backup.
    ///
    /// # Errors
    /// It is incomplete, or not in the expected format.
    pub(crate) fn finish(self, kind: Kind) -> Result<Inspected, Failure> {
        let content = self
            .content
            .finish()
            .map_err(|error| damaged(&format!("the compressed data is truncated: {error}")))?;
        content.check(kind).map_err(|reason| damaged(&reason))?;
        Ok(Inspected {
            checksum: self.hasher.finish(),
            is_empty: is_empty_database(&content.head),
            scratch: content.scratch,
        })
    }
}

fn damaged(reason: &str) -> Failure {
    Failure::new(Exit::Invalid, format!("the backup is damaged, do not use it: {reason}"))
}

/// A sink that keeps the first bytes, the last bytes and the length of the content.
#[derive(Default)]
struct Content {
    head: Vec<u8>,
    tail: Vec<u8>,
    length: u64,
    scratch: Option<ScratchFile>,
}

impl Content {
    fn check(&self, kind: Kind) -> Result<(), String> {
        match kind {
            Kind::Sqlite => check_header(&self.head, Some(self.length)),
            Kind::Sql if self.tail.trim_ascii_end().ends_with(b"COMMIT;") => Ok(()),
            Kind::Sql => Err("its last line is not COMMIT;".to_owned()),
        }
    }
}

impl Write for Content {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        let missing =
            rq_backup::SCHEMA_PROBE_BYTES.saturating_sub(self.head.len()).min(chunk.len());
        self.head.extend_from_slice(&chunk[..missing]);
        self.tail.extend_from_slice(&chunk[chunk.len().saturating_sub(TAIL_BYTES)..]);
        let surplus = self.tail.len().saturating_sub(TAIL_BYTES);
        self.tail.drain(..surplus);
        self.length += chunk.len() as u64;
        if let Some(scratch) = &mut self.scratch {
            scratch.write(chunk);
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The page size that a complete SQLite header declares, in bytes.
fn page_size(header: &[u8]) -> u64 {
    match u16::from_be_bytes([header[16], header[17]]) {
        1 => 65536,
        bytes => u64::from(bytes),
    }
}

/// Whether a SQLite file of `length` bytes continues after the pages that its header declares.
pub(crate) fn has_trailing_bytes(head: &[u8], length: u64) -> bool {
    head.get(..HEADER_BYTES).is_some_and(|header| {
        let pages = u32::from_be_bytes([header[28], header[29], header[30], header[31]]);
        length > u64::from(pages) * page_size(header)
    })
}

/// Checks the header of a SQLite file against the length of the file, if that is known.
pub(crate) fn check_header(head: &[u8], length: Option<u64>) -> Result<(), String> {
    if !head.starts_with(SQLITE_MAGIC) {
        return Err("it does not have a SQLite header".to_owned());
    }
    let Some(head) = head.get(..HEADER_BYTES) else {
        return Err(format!("it has {} bytes, less than the header of a SQLite file", head.len()));
    };
    let number =
        |at: usize| u32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
    let page_bytes = page_size(head);
    if !page_bytes.is_power_of_two() || page_bytes < 512 {
        return Err(format!("its header has an invalid page size of {page_bytes} bytes"));
    }
    let Some(length) = length else { return Ok(()) };
    // Very old versions of SQLite change a file without updating its page count.
    let (changes, pages, noted_at) = (number(24), u64::from(number(28)), number(92));
    let is_whole = if changes == noted_at && pages > 0 {
        length == pages * page_bytes
    } else {
        length > 0 && length % page_bytes == 0
    };
    if is_whole {
        return Ok(());
    }
    Err(format!("it has {length} bytes, but its header says {pages} × {page_bytes} bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn database(pages: u8) -> Vec<u8> {
        let mut file = vec![0; 512 * usize::from(pages)];
        file[..16].copy_from_slice(SQLITE_MAGIC);
        file[16..18].copy_from_slice(&512_u16.to_be_bytes());
        file[31] = pages;
        file
    }

    fn inspect(chunks: &[&[u8]], compressed: Compression, kind: Kind) -> Result<Digest, Failure> {
        let mut inspector = Inspector::new(compressed, None)?;
        for chunk in chunks {
            inspector.pass(chunk)?;
        }
        Ok(inspector.finish(kind)?.checksum)
    }

    #[test]
    fn complete_backups_are_accepted_in_any_chunk_size() {
        let file = database(3);
        let checksum = inspect(&[&file], Compression::None, Kind::Sqlite).expect("a whole file");
        let bytes: Vec<_> = file.chunks(1).collect();
        assert_eq!(
            inspect(&bytes, Compression::None, Kind::Sqlite).expect("a whole file"),
            checksum
        );
        assert_eq!(checksum.bytes, 1536);
        let checksum = inspect(&[b"BEGIN;\nCOM", b"MIT;\n"], Compression::None, Kind::Sql)
            .expect("a whole text");
        // As `sha256sum` prints it.
        assert_eq!(
            checksum.sha256,
            "cd9cf0971f79cb424a67ff0d93db0b805cb4d461ed4a2c3cf496fdf46ea7b7ae"
        );
        let [gzip, zstd] = [Compression::Gzip, Compression::Zstd]
            .map(|format| format.compress(Vec::new(), |out| out.write_all(&file)).expect("memory"));
        for (form, compressed) in [(Compression::Gzip, &gzip), (Compression::Zstd, &zstd)] {
            inspect(&[compressed], form, Kind::Sqlite).expect("a whole file");
            for cut in [0, 5, compressed.len() / 2, compressed.len() - 1] {
                let failure =
                    inspect(&[&compressed[..cut]], form, Kind::Sqlite).expect_err("cut off");
                assert_eq!(failure.exit, Exit::Invalid, "{form:?} {cut}");
            }
        }
        let failure = inspect(&[&gzip], Compression::Zstd, Kind::Sqlite).expect_err("gzip");
        assert_eq!(failure.exit, Exit::Incompatible);
    }

    #[test]
    fn truncated_and_foreign_content_is_rejected() {
        let file = database(3);
        let mut odd = database(3);
        odd[17] = 1;
        for copy in [&file[..0], &file[..50], &file[..512], &file[..1535], &odd, b"<html></html>"] {
            let failure = inspect(&[copy], Compression::None, Kind::Sqlite).expect_err("damaged");
            assert_eq!(failure.exit, Exit::Invalid, "{}", failure.message);
        }
        inspect(&[b"BEGIN;\nINSERT"], Compression::None, Kind::Sql).expect_err("cut off");
        for compressed in [Compression::Gzip, Compression::Zstd] {
            inspect(&[&file], compressed, Kind::Sqlite).expect_err("not compressed");
        }
    }
}
