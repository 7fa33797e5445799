//! Detects and decodes encodings other than UTF-8.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::{Decoder, DecoderResult, UTF_8, UTF_16BE, UTF_16LE};

/// An encoding.
pub type Encoding = &'static encoding_rs::Encoding;

/// Number of bytes read or decoded at a time.
const CHUNK_BYTES: usize = 128 << 10;

/// Looks up an encoding by its WHATWG label.
///
/// # Errors
/// The encoding is unknown.
pub fn encoding(name: &str) -> Result<Encoding, String> {
    let found = encoding_rs::Encoding::for_label(name.as_bytes());
    found.filter(|encoding| *encoding != encoding_rs::REPLACEMENT).ok_or_else(|| {
        "there is no such encoding; usual ones are utf-8, utf-16le, windows-1252 (Western Europe), windows-1250 (Central \
         Europe), windows-1251 (Cyrillic), shift_jis, gbk, big5, euc-kr"
            .to_owned()
    })
}

/// Detects the encoding from the beginning of a file, and says whether it has a byte-order mark.
pub(crate) fn detect(head: &[u8]) -> Result<(Encoding, bool), &'static str> {
    if head.starts_with(b"\xff\xfe\0\0") || head.starts_with(b"\0\0\xfe\xff") {
        return Err("this is UTF-32, which is not supported; save it as UTF-8");
    }
    if let Some((encoding, _)) = encoding_rs::Encoding::for_bom(head) {
        return Ok((encoding, true));
    }
    // No byte-order mark: UTF-8 text has no NULs, while ASCII in UTF-16 has one in every other byte.
    let nuls = |first: usize| head.iter().skip(first).step_by(2).filter(|byte| **byte == 0).count();
    match (nuls(0), nuls(1)) {
        (0, 0) => Ok((UTF_8, false)),
        (0, odd) if odd * 4 > head.len() => Ok((UTF_16LE, false)),
        (even, 0) if even * 4 > head.len() => Ok((UTF_16BE, false)),
        _ if has_only_stray_nuls(head) => Ok((UTF_8, false)),
        _ => Err("this is not a text file: it contains NUL bytes"),
    }
}

/// Whether the NULs are characters within values. A binary file has one in its first line, and UTF-16 has one next to
/// every line end.
fn has_only_stray_nuls(head: &[u8]) -> bool {
    let mut lines = head.split(|byte| matches!(byte, b'\n' | b'\r'));
    lines.next().is_some_and(|first| !first.contains(&0))
        && lines.any(|line| !line.starts_with(&[0]))
}

/// Opens a file in this encoding as UTF-8.
pub(crate) fn decoded(
    source: impl Read + Send + 'static,
    encoding: Encoding,
) -> Box<dyn BufRead + Send> {
    if encoding == UTF_8 {
        Box::new(BufReader::with_capacity(CHUNK_BYTES, source))
    } else {
        Box::new(BufReader::with_capacity(CHUNK_BYTES, Decoded::new(source, encoding)))
    }
}

/// A reader that converts a file to UTF-8.
pub(crate) struct Decoded<R> {
    source: R,
    decoder: Decoder,
    chunk: Vec<u8>,
    text: String,
    /// Number of decoded bytes already returned.
    given: usize,
    is_ended: bool,
    is_broken: bool,
}

impl<R: Read> Decoded<R> {
    pub(crate) fn new(source: R, encoding: Encoding) -> Self {
        Self {
            source,
            decoder: encoding.new_decoder_with_bom_removal(),
            chunk: vec![0; CHUNK_BYTES],
            text: String::new(),
            given: 0,
            is_ended: false,
            is_broken: false,
        }
    }

    /// Decodes the next chunk. Delivers the text before an invalid character first, and the error afterwards.
    fn decode(&mut self) -> io::Result<()> {
        if self.is_broken {
            let message = format!(
                "this is not valid {}: choose the encoding with --encoding",
                self.decoder.encoding().name()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let length = self.source.read(&mut self.chunk)?;
        self.is_ended = length == 0;
        self.text.clear();
        self.given = 0;
        let room = self.decoder.max_utf8_buffer_length_without_replacement(length);
        self.text.reserve(room.unwrap_or_default());
        let (result, _) = self.decoder.decode_to_string_without_replacement(
            &self.chunk[..length],
            &mut self.text,
            self.is_ended,
        );
        self.is_broken = result != DecoderResult::InputEmpty;
        Ok(())
    }
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.given == self.text.len() {
            if self.is_ended && !self.is_broken {
                return Ok(0);
            }
            self.decode()?;
        }
        let length = buffer.len().min(self.text.len() - self.given);
        buffer[..length].copy_from_slice(&self.text.as_bytes()[self.given..self.given + length]);
        self.given += length;
        Ok(length)
    }
}
