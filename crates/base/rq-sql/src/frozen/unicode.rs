//! Classifies characters independently of the compiler, whose tables grow with each version of Unicode.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use std::fmt::{self, Write as _};

use super::unicode_tables::{ESCAPED, LETTERS};

/// Whether a character has the property `Alphabetic` in Unicode 18.0.
pub fn is_letter(character: char) -> bool {
    contains(&LETTERS, character)
}

/// Shows a name in a message: in double quotes, and with the escapes of a string in Rust.
#[derive(Clone, Copy, Debug)]
pub struct QuotedName<'a>(pub &'a str);

impl fmt::Display for QuotedName<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_char('"')?;
        for character in self.0.chars() {
            match character {
                '\0' => formatter.write_str(r"\0"),
                '\t' => formatter.write_str(r"\t"),
                '\n' => formatter.write_str(r"\n"),
                '\r' => formatter.write_str(r"\r"),
                '"' | '\\' => write!(formatter, r"\{character}"),
                _ if contains(&ESCAPED, character) => {
                    write!(formatter, r"\u{{{:x}}}", u32::from(character))
                }
                _ => formatter.write_char(character),
            }?;
        }
        formatter.write_char('"')
    }
}

/// A character is within a run if an odd number of the boundaries lie at or below it.
fn contains(boundaries: &[u32], character: char) -> bool {
    boundaries.partition_point(|boundary| *boundary <= u32::from(character)) % 2 == 1
}
