//! Reads SQL scripts as editors save them: in UTF-16 with a byte-order mark, or with carriage returns as line ends.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read};

use encoding_rs::{Encoding, UTF_8};

use crate::text::{Decoded, has_nul_in_first_line};

/// A script as UTF-8 with line feeds.
pub struct Script<'a> {
    source: Box<dyn Read + Send + 'a>,
    is_converted: bool,
    /// The lexical state, if carriage returns end the lines.
    lexer: Option<Lexer>,
}

impl<'a> Script<'a> {
    /// How much of a script is examined, if that much is available at once.
    pub const HEAD_BYTES: usize = 64 << 10;

    /// Detects the form of a script from what one read returns, so that a pipe's first statement is not delayed.
    ///
    /// # Errors
    /// The source cannot be read, or has a NUL in its first line.
    pub fn open(source: impl Read + Send + 'a) -> io::Result<Self> {
        let mut source = BufReader::with_capacity(Self::HEAD_BYTES, source);
        let head = source.fill_buf()?;
        let encoding = Encoding::for_bom(head).map_or(UTF_8, |(encoding, _)| encoding);
        let text = encoding.decode_with_bom_removal(head).0;
        if has_nul_in_first_line(&text) {
            let message = "the first line has a NUL character; save the script as UTF-8";
            return Err(io::Error::new(ErrorKind::InvalidData, message));
        }

        let mut lexer = Lexer::default();
        let mut unquoted = text.bytes().filter(|byte| !lexer.is_quoted_after(*byte));
        // With a line feed, a carriage return may be part of a comment that a dump repeats.
        let has_returns = !unquoted.any(|byte| byte == b'\n') && text.trim_end().contains('\r');
        Ok(Self {
            is_converted: has_returns || encoding != UTF_8,
            lexer: has_returns.then(Lexer::default),
            source: if encoding == UTF_8 {
                Box::new(source)
            } else {
                Box::new(Decoded::new(source, encoding))
            },
        })
    }

    /// Whether the text may differ from the source's bytes.
    pub fn is_converted(&self) -> bool {
        self.is_converted
    }
}

impl Read for Script<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer).map_err(|error| match error.kind() {
            ErrorKind::InvalidData if self.is_converted => {
                io::Error::new(ErrorKind::InvalidData, "invalid text; save the script as UTF-8")
            }
            _ => error,
        })?;
        if let Some(lexer) = &mut self.lexer {
            for byte in &mut buffer[..length] {
                if !lexer.is_quoted_after(*byte) && *byte == b'\r' {
                    *byte = b'\n';
                }
            }
        }
        Ok(length)
    }
}

/// Tracks strings and quoted names, in which a carriage return is data.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Lexer {
    #[default]
    Code,
    /// After a `-` or `/` that may start a comment.
    After(u8),
    /// Before this closing quote.
    Quoted(u8),
    LineComment,
    /// In a block comment, after this byte.
    BlockComment(u8),
}

impl Lexer {
    pub(crate) fn is_quoted_after(&mut self, byte: u8) -> bool {
        *self = match (*self, byte) {
            (Self::Quoted(end), _) if byte == end => Self::Code,
            (Self::LineComment, b'\r' | b'\n') | (Self::BlockComment(b'*'), b'/') => Self::Code,
            (Self::Quoted(_) | Self::LineComment, _) => *self,
            (Self::BlockComment(_), _) => Self::BlockComment(byte),
            (Self::After(b'-'), b'-') => Self::LineComment,
            (Self::After(b'/'), b'*') => Self::BlockComment(0),
            (_, b'-' | b'/') => Self::After(byte),
            (_, b'\'' | b'"' | b'`') => Self::Quoted(byte),
            (_, b'[') => Self::Quoted(b']'),
            _ => Self::Code,
        };
        matches!(self, Self::Quoted(_))
    }
}
