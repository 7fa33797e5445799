//! Compresses, decodes and hashes backups.

use std::io::{self, BufReader, Cursor, Read, Write};

use aws_lc_rs::digest::{Context, SHA256};
pub use rq_compression::{Compression, Decompressor};

use crate::encryption::{self, Identities};

/// The size of the reads from an encrypted file.
const BUFFER_BYTES: usize = 1 << 20;

/// Returns the content of a backup, decrypted and decompressed as its first bytes require, and whether they did.
///
/// # Errors
/// Those of `input`, or one that wraps an [`encryption::DecryptError`].
pub fn decode(
    input: impl Read + Send + 'static,
    identities: &Identities,
) -> io::Result<(Box<dyn Read + Send>, bool)> {
    let (mut head, mut input) = peek(Box::new(input), encryption::MAGIC_BYTES)?;
    let is_encrypted = encryption::is_encrypted(&head);
    if is_encrypted {
        let plain = identities
            .decrypt(BufReader::with_capacity(BUFFER_BYTES, input))
            .map_err(io::Error::other)?;
        (head, input) = peek(Box::new(plain), Compression::MAGIC_BYTES)?;
    }
    let compression = Compression::detect(&head);
    Ok((compression.reader(input)?, is_encrypted || compression != Compression::None))
}

/// Returns the first `length` bytes, and a reader that still yields the whole stream, beginning with those in one read.
///
/// # Errors
/// Those of `reader`.
pub fn peek(
    mut reader: Box<dyn Read + Send>,
    length: usize,
) -> io::Result<(Vec<u8>, Box<dyn Read + Send>)> {
    let mut head = Vec::with_capacity(length);
    reader.by_ref().take(length as u64).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(reader))))
}

/// The name of a backup without the suffixes of encryption and compression.
pub fn plain_name(name: &str) -> &str {
    let name = name.strip_suffix(encryption::SUFFIX).unwrap_or(name);
    name.strip_suffix(Compression::of_name(name).suffix()).unwrap_or(name)
}

/// The compression that the name of a backup implies, whether or not the backup is encrypted.
pub fn compression_of(name: &str) -> Compression {
    Compression::of_name(name.strip_suffix(encryption::SUFFIX).unwrap_or(name))
}

/// The size and SHA-256 of some data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digest {
    /// The size.
    pub bytes: u64,
    /// The SHA-256 in lowercase hexadecimal, as `sha256sum` prints it.
    pub sha256: String,
}

impl Digest {
    /// Reads `input` to its end.
    ///
    /// # Errors
    /// Those of `input`.
    pub fn of(input: impl Read) -> io::Result<Self> {
        let mut hasher = Hasher::default();
        io::copy(&mut BufReader::with_capacity(1 << 20, input), &mut hasher)?;
        Ok(hasher.finish())
    }
}

/// Computes a [`Digest`] incrementally.
pub struct Hasher {
    bytes: u64,
    context: Context,
}

impl Default for Hasher {
    fn default() -> Self {
        Self { bytes: 0, context: Context::new(&SHA256) }
    }
}

impl Hasher {
    /// Adds the next chunk.
    pub fn update(&mut self, chunk: &[u8]) {
        self.bytes += chunk.len() as u64;
        self.context.update(chunk);
    }

    /// How many bytes were added so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the digest of all chunks.
    pub fn finish(self) -> Digest {
        let hash = self.context.finish();
        Digest { bytes: self.bytes, sha256: data_encoding::HEXLOWER.encode(hash.as_ref()) }
    }
}

impl Write for Hasher {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        self.update(chunk);
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_matches_the_published_test_vector() {
        let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad".to_owned();
        assert_eq!(Digest::of(&b"abc"[..]).unwrap(), Digest { bytes: 3, sha256 });
    }
}
