//! The compression formats of backups and loads, for the server and the tools.

use std::io::{self, Cursor, Read, Write};

use flate2::{
    read::MultiGzDecoder,
    write::{GzDecoder, GzEncoder},
};
use serde::{Deserialize, Serialize};
use zstd::stream::{raw::Decoder as ZstdDecoder, zio::Writer as ZstdWriter};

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
            // `pzstd` begins with a skippable frame.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::Zstd,
            _ => Self::None,
        }
    }

    /// The format that the suffix of a file name implies.
    pub fn of_name(name: &str) -> Self {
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

/// Returns a reader of the uncompressed data, in whichever format the first bytes of `input` show.
///
/// # Errors
/// The first bytes cannot be read, or the decompressor cannot be allocated.
pub fn decompress(mut input: impl Read + Send + 'static) -> io::Result<Box<dyn Read + Send>> {
    let mut head = Vec::new();
    input.by_ref().take(Compression::MAGIC_BYTES as u64).read_to_end(&mut head)?;
    Compression::detect(&head).reader(Cursor::new(head).chain(input))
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
            let reader = decompress(Cursor::new(compressed)).unwrap();
            assert_eq!(io::read_to_string(reader).unwrap().as_bytes(), data);
        }
    }

    #[test]
    fn zstd_may_begin_with_a_skippable_frame() {
        let skippable = vec![0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0];
        let file = Compression::Zstd.compress(skippable, |out| out.write_all(b"data")).unwrap();
        assert_eq!(io::read_to_string(decompress(Cursor::new(file)).unwrap()).unwrap(), "data");
    }

    #[test]
    fn truncated_data_is_an_error() {
        for format in [Compression::Gzip, Compression::Zstd] {
            let mut compressed = format.compress(Vec::new(), |out| out.write_all(b"data")).unwrap();
            compressed.pop();
            let mut decompressor = Decompressor::new(format, Vec::new()).unwrap();
            assert!(decompressor.write(&compressed).and_then(|()| decompressor.finish()).is_err());
            assert!(io::read_to_string(format.reader(Cursor::new(compressed)).unwrap()).is_err());
        }
    }
}
