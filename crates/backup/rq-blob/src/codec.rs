//! Compresses, decodes and hashes backups.

use std::io::{self, BufReader, Cursor, Read, Write};

use aws_lc_rs::digest::{Context, SHA256};
use flate2::{
    read::MultiGzDecoder,
    write::{GzDecoder, GzEncoder},
};
use serde::{Deserialize, Serialize};
use zstd::stream::{raw::Decoder as ZstdDecoder, zio::Writer as ZstdWriter};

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

/// A compression format. Backup manifests store the lowercase name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Compression {
    /// Uncompressed.
    None,
    /// gzip.
    Gzip,
    /// Zstandard.
    Zstd,
}

impl Compression {
    /// How many bytes [`detect`](Self::detect) needs.
    pub const MAGIC_BYTES: usize = 4;

    /// Detects the format from the first bytes of the data.
    pub fn detect(head: &[u8]) -> Self {
        match head {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self::Zstd,
            _ => Self::None,
        }
    }

    /// The format that the suffix of a file name implies.
    pub fn of_name(name: &str) -> Self {
        let name = name.strip_suffix(encryption::SUFFIX).unwrap_or(name);
        let mut formats = [Self::Gzip, Self::Zstd].into_iter();
        formats.find(|format| name.ends_with(format.suffix())).unwrap_or(Self::None)
    }

    /// The file name suffix, with its dot.
    pub fn suffix(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Gzip => ".gz",
            Self::Zstd => ".zst",
        }
    }

    /// Compresses into `out` everything that `produce` writes. The level favours speed.
    ///
    /// # Errors
    /// Those of `produce` and `out`.
    pub fn compress<W: Write>(
        self,
        mut out: W,
        produce: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<W> {
        match self {
            Self::None => produce(&mut out).map(|()| out),
            Self::Gzip => {
                let mut encoder = GzEncoder::new(out, flate2::Compression::fast());
                produce(&mut encoder).and_then(|()| encoder.finish())
            }
            Self::Zstd => {
                let mut encoder = zstd::Encoder::new(out, 0)?;
                produce(&mut encoder).and_then(|()| encoder.finish())
            }
        }
    }

    /// Returns a reader of the uncompressed data.
    ///
    /// # Errors
    /// The decompressor cannot be allocated.
    pub fn reader(self, input: impl Read + Send + 'static) -> io::Result<Box<dyn Read + Send>> {
        Ok(match self {
            Self::None => Box::new(input),
            Self::Gzip => Box::new(MultiGzDecoder::new(input)),
            Self::Zstd => Box::new(zstd::Decoder::new(input)?),
        })
    }
}

/// Decompresses what is written to it, and writes the result to `W`.
pub struct Decompressor<W: Write>(Decoder<W>);

enum Decoder<W: Write> {
    Plain(W),
    Gzip(Box<GzDecoder<W>>),
    Zstd(Box<ZstdWriter<W, ZstdDecoder<'static>>>),
}

impl<W: Write> Decompressor<W> {
    /// Creates a decompressor for one format.
    ///
    /// # Errors
    /// The decompressor cannot be allocated.
    pub fn new(compression: Compression, out: W) -> io::Result<Self> {
        Ok(Self(match compression {
            Compression::None => Decoder::Plain(out),
            Compression::Gzip => Decoder::Gzip(Box::new(GzDecoder::new(out))),
            Compression::Zstd => Decoder::Zstd(Box::new(ZstdWriter::new(out, ZstdDecoder::new()?))),
        }))
    }

    /// Decompresses the next chunk.
    ///
    /// # Errors
    /// The data is corrupt, or `W` fails.
    pub fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        match &mut self.0 {
            Decoder::Plain(out) => out.write_all(chunk),
            Decoder::Gzip(decoder) => decoder.write_all(chunk),
            Decoder::Zstd(decoder) => decoder.write_all(chunk),
        }
    }

    /// Checks that the compressed stream is complete, and returns `W`.
    ///
    /// # Errors
    /// The data is truncated or corrupt.
    pub fn finish(self) -> io::Result<W> {
        match self.0 {
            Decoder::Plain(out) => Ok(out),
            Decoder::Gzip(decoder) => decoder.finish(),
            Decoder::Zstd(mut decoder) => decoder.finish().map(|()| decoder.into_inner().0),
        }
    }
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
        let hex: Vec<_> = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        Digest { bytes: self.bytes, sha256: hex.concat() }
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
    fn each_format_is_detected_and_round_trips() {
        let data = b"SQLite format 3\0".repeat(1000);
        for format in [Compression::None, Compression::Gzip, Compression::Zstd] {
            let compressed = format.compress(Vec::new(), |out| out.write_all(&data)).unwrap();
            assert_eq!(Compression::detect(&compressed[..Compression::MAGIC_BYTES]), format);
            assert_eq!(Compression::of_name(&format!("db{}", format.suffix())), format);
            let mut decompressor = Decompressor::new(format, Vec::new()).unwrap();
            compressed.chunks(7).for_each(|chunk| decompressor.write(chunk).unwrap());
            assert_eq!(decompressor.finish().unwrap(), data);
            let reader = format.reader(Cursor::new(compressed)).unwrap();
            assert_eq!(Digest::of(reader).unwrap(), Digest::of(&data[..]).unwrap());
        }
    }

    #[test]
    fn truncated_data_is_an_error() {
        for format in [Compression::Gzip, Compression::Zstd] {
            let mut compressed = format.compress(Vec::new(), |out| out.write_all(b"data")).unwrap();
            compressed.pop();
            let mut decompressor = Decompressor::new(format, Vec::new()).unwrap();
            assert!(decompressor.write(&compressed).and_then(|()| decompressor.finish()).is_err());
            assert!(Digest::of(format.reader(Cursor::new(compressed)).unwrap()).is_err());
        }
    }

    #[test]
    fn the_digest_matches_the_published_test_vector() {
        let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad".to_owned();
        assert_eq!(Digest::of(&b"abc"[..]).unwrap(), Digest { bytes: 3, sha256 });
    }
}
