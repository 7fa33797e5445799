//! Request bodies: lists of statements with their parameters, as JSON or as plain text.
//!
//! [`decode()`] accepts exactly what the API documents and reports errors from left to right; [`encode()`] is its
//! inverse.

mod decode;
mod encode;
mod reader;

pub use decode::{DecodeError, DecodeOptions, decode, decode_text};
pub use encode::{EncodeError, encode};
pub use reader::NESTING_MAX;

/// Decodes a string of the form `x'HEX'`, which denotes a BLOB in a parameter. Surrounding white space is ignored.
fn blob_literal(text: &str) -> Option<Vec<u8>> {
    let digits = text.trim().strip_prefix(['x', 'X'])?.strip_prefix('\'')?.strip_suffix('\'')?;
    rq_sql::literal::decode_hex(digits)
}
