//! Writes a value as an SQL expression that reproduces it bit for bit, in our engine and in the `sqlite3` program.

use std::io::{self, Write};

use data_encoding::{HEXLOWER_PERMISSIVE, HEXUPPER};

use crate::ValueRef;
pub use crate::frozen::quoting::quote_text;

/// How many bytes are hex-encoded at a time.
const HEX_CHUNK_BYTES: usize = 4096;

/// Numbers closer to zero than this are written as an exact product. Older SQLite versions parse them as an adjacent
/// number, however many digits are given.
const SMALLEST_EXACT_LITERAL: f64 = 1e-290;

/// The factor that numbers below [`SMALLEST_EXACT_LITERAL`] are scaled by: 2²⁰⁰.
const SCALE: f64 = (1_u128 << 100) as f64 * (1_u128 << 100) as f64;

/// The placeholder for a carriage return in a text value. A value that contains the placeholder itself is written as a
/// blob.
const CARRIAGE_RETURN_PLACEHOLDER: &str = r"\r";

/// Writes a value as it appears in a `VALUES` list.
///
/// # Errors
/// Writing to `out` fails.
pub fn write(value: ValueRef<'_>, out: &mut impl Write) -> io::Result<()> {
    match value {
        ValueRef::Null => out.write_all(b"NULL"),
        ValueRef::Integer(integer) => write!(out, "{integer}"),
        // SQL has no literal for infinity, so write a number that overflows.
        ValueRef::Real(f64::INFINITY) => out.write_all(b"9e999"),
        ValueRef::Real(f64::NEG_INFINITY) => out.write_all(b"-9e999"),
        ValueRef::Real(real) => write_real(real, out),
        ValueRef::Text(text) => write_text(text, out),
        ValueRef::Blob(blob) => write_blob(blob, out),
    }
}

/// Returns what [`write()`] writes.
pub fn exact(value: ValueRef<'_>) -> String {
    let mut bytes = Vec::new();
    write(value, &mut bytes).expect("writing to a Vec cannot fail");
    String::from_utf8(bytes).expect("invalid text is written in hexadecimal")
}

/// Like [`exact`], for output that people read too: a real has the fewest digits that identify
/// its value, and hexadecimal digits are lowercase.
pub fn readable(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Real(real) if real.is_finite() => format!("{real:?}"),
        ValueRef::Blob(_) => exact(value).to_ascii_lowercase(),
        ValueRef::Text(bytes) if bytes.contains(&0) || str::from_utf8(bytes).is_err() => {
            format!("CAST({} AS TEXT)", readable(ValueRef::Blob(bytes)))
        }
        _ => exact(value),
    }
}

/// Decodes the digits of a BLOB literal, in either case; `None` unless they are pairs of hexadecimal digits.
pub fn decode_hex(digits: impl AsRef<[u8]>) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(digits.as_ref()).ok()
}

/// Writes 17 significant digits, without trailing zeros. Fewer would be enough for this version, but older ones (seen
/// with SQLite 3.40) parse about one in several thousand shorter numbers as an adjacent value.
fn write_real(real: f64, out: &mut impl Write) -> io::Result<()> {
    if real != 0.0 && real.abs() < SMALLEST_EXACT_LITERAL {
        write_real(real * SCALE, out)?;
        out.write_all(b"*")?;
        return write_real(SCALE.recip(), out);
    }
    let scientific = format!("{real:.16e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let digits = digits.trim_end_matches('0');
    let Ok(exponent @ -5..=15_i8) = exponent.parse() else {
        return write!(out, "{}e{exponent}", digits.trim_end_matches('.'));
    };

    // Moving the decimal point is much faster than computing the digits again.
    let (sign, digits) = digits.split_at(usize::from(real.is_sign_negative()));
    let (first, others) = digits.split_once('.').unwrap_or((digits, ""));
    let shift = usize::from(exponent.unsigned_abs());
    if exponent < 0 {
        return write!(out, "{sign}0.{first:0>shift$}{others}");
    }
    // Write at least one digit after the decimal point, or the value would be read as an integer.
    let (whole, places) = others.split_at(shift.min(others.len()));
    write!(out, "{sign}{first}{whole:0<shift$}.{places:0<1}")
}

/// Writes a text value. An SQL string cannot contain a NUL or invalid UTF-8. It can contain a carriage return, but the
/// `sqlite3` program drops those at the ends of lines.
fn write_text(bytes: &[u8], out: &mut impl Write) -> io::Result<()> {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(['\0', '\r']) => write_quoted(text, out),
        Ok(text) if !text.contains('\0') && !text.contains(CARRIAGE_RETURN_PLACEHOLDER) => {
            out.write_all(b"replace('")?;
            for (number, chunk) in text.split('\r').enumerate() {
                if number > 0 {
                    out.write_all(CARRIAGE_RETURN_PLACEHOLDER.as_bytes())?;
                }
                write_escaped(chunk, out)?;
            }
            write!(out, "','{CARRIAGE_RETURN_PLACEHOLDER}',char(13))")
        }
        _ => {
            out.write_all(b"CAST(")?;
            write_blob(bytes, out)?;
            out.write_all(b" AS TEXT)")
        }
    }
}

fn write_quoted(text: &str, out: &mut impl Write) -> io::Result<()> {
    out.write_all(b"'")?;
    write_escaped(text, out)?;
    out.write_all(b"'")
}

/// Writes a string with its quotes doubled.
fn write_escaped(text: &str, out: &mut impl Write) -> io::Result<()> {
    for chunk in text.split_inclusive('\'') {
        out.write_all(chunk.as_bytes())?;
        if chunk.ends_with('\'') {
            out.write_all(b"'")?;
        }
    }
    Ok(())
}

fn write_blob(bytes: &[u8], out: &mut impl Write) -> io::Result<()> {
    out.write_all(b"X'")?;
    for chunk in bytes.chunks(HEX_CHUNK_BYTES) {
        out.write_all(HEXUPPER.encode(chunk).as_bytes())?;
    }
    out.write_all(b"'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_hexadecimal_digits_are_decoded() {
        assert_eq!(decode_hex("00fFa1"), Some(vec![0, 255, 0xa1]));
        assert_eq!(decode_hex(""), Some(Vec::new()));
        for digits in ["0", "+1", "0g", "00 1", "é"] {
            assert_eq!(decode_hex(digits), None, "{digits}");
        }
    }

    #[test]
    fn values_are_written_as_exact_literals() {
        for (value, sql) in [
            (ValueRef::Null, "NULL"),
            (ValueRef::Integer(i64::MIN), "-9223372036854775808"),
            (ValueRef::Real(0.1), "0.10000000000000001"),
            (ValueRef::Real(-12.25), "-12.25"),
            (ValueRef::Real(5.0), "5.0"),
            (ValueRef::Real(1200.0), "1200.0"),
            (ValueRef::Real(-0.003_906_25), "-0.00390625"),
            (ValueRef::Real(1e-5), "0.000010000000000000001"),
            (ValueRef::Real(-0.0), "-0.0"),
            (ValueRef::Real(9_007_199_254_740_993.0), "9007199254740992.0"),
            (ValueRef::Real(1e16), "1e16"),
            (ValueRef::Real(1.5e-9), "1.5e-9"),
            (ValueRef::Real(5e-324), "7.9393288266368765e-264*6.2230152778611417e-61"),
            (ValueRef::Real(f64::NEG_INFINITY), "-9e999"),
            (ValueRef::Text(b""), "''"),
            (ValueRef::Text("'é'\n''".as_bytes()), "'''é''\n'''''"),
            (
                ValueRef::Text(b"a\r\n'b'\r"),
                r"replace('a\r
''b''\r','\r',char(13))",
            ),
            (ValueRef::Text(b"\\r\r"), "CAST(X'5C720D' AS TEXT)"),
            (ValueRef::Text(b"a\0b"), "CAST(X'610062' AS TEXT)"),
            (ValueRef::Text(b"\xff"), "CAST(X'FF' AS TEXT)"),
            (ValueRef::Blob(b""), "X''"),
            (ValueRef::Blob(b"\x00\xaf"), "X'00AF'"),
        ] {
            assert_eq!(exact(value), sql);
        }
        let long = vec![0x5a; HEX_CHUNK_BYTES + 1];
        assert_eq!(exact(ValueRef::Blob(&long)), format!("X'{}'", "5A".repeat(long.len())));
    }
}
