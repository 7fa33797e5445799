//! Decodes a file to UTF-8 as it is read.

use std::io::{self, BufRead, Read};

use encoding_rs::{Decoder, DecoderResult};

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

/// Whether the first line has a NUL, as in a binary file, or in UTF-16 that is read as UTF-8.
pub(crate) fn has_nul_in_first_line(text: &str) -> bool {
    text.split(['\n', '\r']).next().is_some_and(|line| line.contains('\0'))
}

/// A reader that converts a file to UTF-8 without a byte-order mark. Invalid text is an error.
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
                "this is not valid {}: choose the encoding with --encoding, such as windows-1252",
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

impl<R: Read> BufRead for Decoded<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.given == self.text.len() && (self.is_broken || !self.is_ended) {
            self.decode()?;
        }
        Ok(&self.text.as_bytes()[self.given..])
    }

    fn consume(&mut self, length: usize) {
        self.given += length;
    }
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}
