//! Parses text that comes from outside the program, in request bodies and files.
//!
//! - [`decode`] validates UTF-8 and strips a byte-order mark; [`read_file`] does so for a file.
//! - [`json`] reads configuration files by the rules of Go's `encoding/json`.
//! - [`duration`] parses and prints durations in Go's notation.
//! - [`size`] parses sizes with units.
//! - [`peer`] and [`recover`] define what nodes report about peers and failing entries.
//! - [`expand()`] replaces references to environment variables.
//! - [`without_credentials`] redacts secrets before text is logged or displayed.

mod credentials;
pub mod duration;
mod expand;
pub mod json;
pub mod peer;
pub mod recover;
pub mod size;
mod words;

use std::{borrow::Cow, fmt, fs, io, path::Path};

pub use credentials::{
    REMOVED, argument_without_credentials, arguments_without_credentials, is_secret_key,
    without_credentials, without_url_path,
};
pub use expand::expand;
pub use words::{command_line, counted, password_flaw, shortened};

/// Why input is not valid UTF-8. The message gives the position and the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotUtf8 {
    /// The input begins with a UTF-16 byte-order mark.
    #[error("UTF-16 instead of UTF-8: save or send it as UTF-8")]
    Utf16,
    /// A byte is not part of a character.
    #[error("not UTF-8 at {place}, byte offset {offset}: save or send it as UTF-8")]
    Byte {
        /// The offset of the byte, counting any byte-order mark.
        offset: usize,
        /// The line and column of the byte.
        place: TextPosition,
    },
}

/// A line and column in a text. Both count from 1; columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextPosition {
    line: usize,
    column: usize,
}

impl TextPosition {
    /// The position just after this text.
    pub fn behind(text: &[u8]) -> Self {
        let line = text.split(|&byte| byte == b'\n');
        let last = text.rsplit(|&byte| byte == b'\n').next().unwrap_or_default();
        // Each character has exactly one byte that is not a continuation byte.
        let characters = last.iter().filter(|&&byte| byte & 0xC0 != 0x80);
        Self { line: line.count(), column: characters.count() + 1 }
    }
}

impl fmt::Display for TextPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// Returns the text of a body or file, without its byte-order mark.
///
/// # Errors
/// The bytes are not valid UTF-8.
pub fn decode(bytes: &[u8]) -> Result<&str, NotUtf8> {
    let text = without_mark(bytes);
    std::str::from_utf8(text).map_err(|error| {
        if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
            return NotUtf8::Utf16;
        }
        let before = &text[..error.valid_up_to()];
        let offset = bytes.len() - text.len() + before.len();
        NotUtf8::Byte { offset, place: TextPosition::behind(before) }
    })
}

/// Reads a text file with [`decode`].
///
/// # Errors
/// The file cannot be read, or is not valid UTF-8.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<String> {
    let bytes = fs::read(path)?;
    let text = decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(text.to_owned())
}

/// Decodes another program's file, by its byte-order mark or as UTF-8. Invalid bytes become U+FFFD.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

/// Strips a UTF-8 byte-order mark. The remaining bytes need not be UTF-8.
pub fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes)
}

/// Like [`without_mark`], for a line of a script. Concatenated files have marks after the first line.
pub fn line_without_mark(line: &str) -> &str {
    &line[line.len() - without_mark(line.as_bytes()).len()..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_byte_order_mark_is_skipped() {
        assert_eq!(decode(b"\xef\xbb\xbfa"), Ok("a"));
        assert_eq!(decode(b"\xef\xbb\xbf"), Ok(""));
        assert_eq!(decode("\u{feff}\u{feff}a\u{feff}".as_bytes()), Ok("\u{feff}a\u{feff}"));
    }

    #[test]
    fn a_foreign_file_is_decoded_by_its_byte_order_mark() {
        for bytes in [&b"a=1"[..], b"\xef\xbb\xbfa=1", b"\xff\xfea\0=\x001\0"] {
            assert_eq!(decode_lossy(bytes), "a=1");
        }
        assert_eq!(decode_lossy(b"# \xfc\na=1"), "# \u{fffd}\na=1");
    }

    #[test]
    fn the_error_locates_the_first_invalid_byte() {
        for (bytes, place) in [
            (&b"M\xfcller"[..], "line 1, column 2, byte offset 1"),
            (b"a\r\n\xe2\x82\xacx\n\xff", "line 3, column 1, byte offset 8"),
            (b"\n\xc3\xa9\xe2\x82", "line 2, column 2, byte offset 3"),
            (b"\xef\xbb\xbfa\xff", "line 1, column 2, byte offset 4"),
        ] {
            let message = decode(bytes).expect_err("not UTF-8").to_string();
            assert_eq!(message, format!("not UTF-8 at {place}: save or send it as UTF-8"));
        }
    }

    #[test]
    fn utf_16_is_reported_as_such() {
        assert_eq!(decode(b"\xff\xfea\0"), Err(NotUtf8::Utf16));
        assert_eq!(decode(b"\xfe\xff\0a"), Err(NotUtf8::Utf16));
    }
}
