//! Collects what kinds of values a column of a file has, and infers its SQL type.

use std::net::Ipv4Addr;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_client::Value;
use rq_rows::{
    exact,
    number::{self, Mark, Reading},
};

use crate::lists::Commas;

/// The longest integer that a new table stores as a number. Longer ones are usually card or account numbers.
const DIGITS_MAX: usize = 18;

/// The number of digits that a REAL always keeps.
const REAL_DIGITS: usize = 15;

/// How many characters of a value are kept for messages.
const SAMPLE_CHARACTERS: usize = 40;

/// The values of one kind in a column: their number, and the first of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) count: usize,
    pub(crate) line: usize,
    /// The first value, shortened if it is long.
    pub(crate) text: String,
}

impl Tally {
    pub(crate) fn add(&mut self, text: &str, line: usize) {
        if self.count == 0 {
            self.line = line;
            self.text = text.chars().take(SAMPLE_CHARACTERS).collect();
            self.text.extend((self.text.len() < text.len()).then_some('…'));
        }
        self.count += 1;
    }

    /// The tally, unless it is empty.
    pub(crate) fn any(&self) -> Option<&Self> {
        (self.count > 0).then_some(self)
    }
}

/// The decimal places of a column's numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Decimals {
    first: Option<usize>,
    varies: bool,
    /// Numbers like 1.10. A single zero, as in 2.0, only marks a real number.
    with_zeros: Tally,
}

impl Decimals {
    /// Records `text`, which is `number` in SQL notation.
    fn note(&mut self, number: &str, text: &str, line: usize) {
        let Some((_, places)) = number.split_once('.') else { return };
        if number::has_exponent(places) {
            return;
        }
        self.varies |= *self.first.get_or_insert(places.len()) != places.len();
        if places.len() > 1 && places.ends_with('0') {
            self.with_zeros.add(text, line);
        }
    }

    /// The trailing zeros that may have a meaning, as in version numbers. With fixed places, as in prices, they do not.
    pub(crate) fn significant_zeros(&self) -> Option<&Tally> {
        self.with_zeros.any().filter(|_| self.varies)
    }
}

/// The kinds of values found in a column of the file. Arrays of two are indexed by [`Mark`].
#[derive(Clone, Debug, Default)]
pub(crate) struct ColumnStats {
    /// The number of values other than NULL and blanks.
    pub(crate) values: usize,
    pub(crate) numbers: usize,
    pub(crate) blobs: usize,
    /// Empty strings, unless the file is typed.
    pub(crate) empty: Tally,
    /// Strings that are not numbers.
    pub(crate) strings: Tally,
    /// The number of strings that are numbers with a currency or percent sign, up to the first that is not.
    pub(crate) amounts: usize,
    /// Numbers that would change if stored as numbers, like 007 and +49.
    pub(crate) codes: Tally,
    /// Numbers with leading zeros.
    pub(crate) padded: Tally,
    pub(crate) decimals: [Decimals; 2],
    /// Numbers like 12E3, which are codes unless the column has other real numbers.
    pub(crate) bare_exponents: Tally,
    /// The number of values that parse both as numbers and as IP addresses, like 192.168.100.200, up to the first that
    /// does not.
    addresses: usize,
    pub(crate) integers: usize,
    /// Integers that a REAL may round.
    pub(crate) long_integers: Tally,
    /// Numbers that a REAL rounds, and those of them that an INTEGER cannot hold either.
    pub(crate) rounded: Tally,
    pub(crate) oversized: Tally,
    /// Whether a value is a real number.
    has_real: [bool; 2],
    /// Numbers that parse only with one decimal separator, and whose value depends on it.
    pub(crate) only: [Tally; 2],
    pub(crate) either: Tally,
    /// Numbers that are not written as in SQL.
    pub(crate) localized: [Tally; 2],
    pub(crate) commas: Commas,
    /// Whether the values with commas are lists. It depends on the other columns.
    pub(crate) has_lists: bool,
    /// The numbers of strings that start with a space, that are base64 with and without padding, and that are arrays of
    /// bytes.
    pub(crate) spaced: usize,
    pub(crate) base64: [usize; 2],
    pub(crate) byte_arrays: usize,
    /// Strings that look like escaped formulas.
    pub(crate) escaped: Tally,
    /// PostgreSQL's `t` and `f`.
    pub(crate) truth_letters: Tally,
    /// Strings in PostgreSQL's notation for bytes.
    pub(crate) postgres_bytes: Tally,
}

impl ColumnStats {
    /// Records a value. In a typed file, a string is never a number.
    pub(crate) fn note(&mut self, value: &Value, line: usize, is_typed: bool) {
        match value {
            Value::Null => return,
            Value::Integer(integer) => {
                self.numbers += 1;
                if integer.unsigned_abs().checked_ilog10().unwrap_or(0) as usize >= REAL_DIGITS {
                    self.note_digits(&integer.to_string(), line);
                } else {
                    self.integers += 1;
                }
            }
            Value::Real(_) => {
                self.numbers += 1;
                self.has_real = [true; 2];
            }
            Value::Blob(_) => self.blobs += 1,
            Value::Text(text) if is_typed => {
                self.note_encoded(text);
                self.note_string(&String::from_utf8_lossy(text), line);
            }
            // An empty value in a file that quotes everything. It becomes NULL in a numeric column.
            Value::Text(text) if text.is_empty() => return self.empty.add("", line),
            Value::Text(text) if text.trim_ascii().is_empty() => return,
            Value::Text(text) => self.note_text(&String::from_utf8_lossy(text), line),
        }
        self.values += 1;
    }

    /// Records a JSON number that a REAL would round.
    pub(crate) fn note_rounded(&mut self, number: &str, line: usize) {
        self.values += 1;
        self.numbers += 1;
        self.has_real = [true; 2];
        self.note_digits(number, line);
    }

    fn note_string(&mut self, text: &str, line: usize) {
        self.strings.add(text, line);
        if exact::is_escaped(text) {
            self.escaped.add(text, line);
        }
        if matches!(text, "t" | "f" | "T" | "F") {
            self.truth_letters.add(text, line);
        }
        if postgres_bytes(text.as_bytes()).is_some() {
            self.postgres_bytes.add(text, line);
        }
    }

    /// Checks whether a string may be an encoded BLOB, as long as all earlier ones may.
    fn note_encoded(&mut self, text: &[u8]) {
        if self.base64[0] + self.base64[1] == self.strings.count && STANDARD.decode(text).is_ok() {
            self.base64[usize::from(!text.ends_with(b"="))] += 1;
        }
        if self.byte_arrays == self.strings.count && serde_json::from_slice::<Vec<u8>>(text).is_ok()
        {
            self.byte_arrays += 1;
        }
    }

    fn note_text(&mut self, whole: &str, line: usize) {
        self.spaced += usize::from(whole.starts_with(' '));
        let text = whole.trim();
        let digits = text.strip_prefix('-').unwrap_or(text);
        let is_padded =
            digits.starts_with('0') && digits[1..].starts_with(|c: char| c.is_ascii_digit());
        if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            self.numbers += 1;
            if is_padded {
                self.padded.add(text, line);
            }
            if is_padded || digits.len() > DIGITS_MAX {
                self.codes.add(text, line);
            }
            return self.note_digits(text, line);
        }
        let Some(reading) = number::read(text) else {
            self.amounts += usize::from(self.amounts == self.strings.count && is_amount(text));
            return self.note_string(whole, line);
        };
        self.numbers += 1;
        self.addresses +=
            usize::from(self.addresses == self.values && text.parse::<Ipv4Addr>().is_ok());
        self.commas.note(text, line);
        if is_padded {
            self.padded.add(text, line);
        }
        let number = reading.with(Mark::Point).or(reading.with(Mark::Comma)).unwrap_or(text);
        let leading = number.trim_start_matches('-').bytes().take_while(u8::is_ascii_digit).count();
        let is_in_range = !number::has_exponent(number) || exact::number(number).is_some();
        if is_padded || text.starts_with('+') || leading > DIGITS_MAX || !is_in_range {
            self.codes.add(text, line);
        }
        self.note_digits(number, line);
        if is_bare_exponent(digits) {
            return self.bare_exponents.add(text, line);
        }
        for mark in [Mark::Point, Mark::Comma] {
            let Some(number) = reading.with(mark) else { continue };
            self.has_real[mark as usize] |= !is_integer(number);
            self.decimals[mark as usize].note(number, text, line);
            if number != text && !digits.starts_with('.') {
                self.localized[mark as usize].add(text, line);
            }
        }
        match reading {
            Reading::Same(_) => {}
            Reading::Only(mark, _) => self.only[mark as usize].add(text, line),
            Reading::Either { .. } => self.either.add(text, line),
        }
    }

    /// Records how much precision a number in SQL notation needs.
    fn note_digits(&mut self, number: &str, line: usize) {
        let unsigned = number.trim_start_matches(['-', '+', '0']);
        let is_integer = is_integer(unsigned);
        self.integers += usize::from(is_integer);
        if is_integer && unsigned.len() <= REAL_DIGITS {
            return;
        }
        let is_rounded = if is_integer {
            self.long_integers.add(number, line);
            !unsigned.parse().is_ok_and(|real: f64| format!("{real:.0}") == unsigned)
        } else {
            number::is_rounded(number)
        };
        if is_rounded {
            self.rounded.add(number, line);
            if number.parse::<i64>().is_err() {
                self.oversized.add(number, line);
            }
        }
    }

    /// Whether every value is an IP address.
    pub(crate) fn has_addresses(&self) -> bool {
        self.addresses > 0 && self.addresses == self.values
    }

    /// Whether the column has values like 12E3, and nothing shows that they are numbers.
    pub(crate) fn has_exponent_codes(&self) -> bool {
        self.bare_exponents.count > 0 && self.has_real == [false; 2]
    }

    /// Whether a value is not a number, or would change if stored as one.
    pub(crate) fn has_text(&self) -> bool {
        self.strings.count + self.codes.count + self.blobs > 0
            || self.has_lists
            || self.has_addresses()
            || self.has_exponent_codes()
    }

    /// The SQL type for this column in a new table; empty if any type would convert some values of a typed file.
    pub(crate) fn type_name(&self, mark: Mark, form: &rq_rows::FileFormat) -> &'static str {
        let has_real = self.has_real[mark as usize];
        if self.blobs > 0 && self.blobs == self.values {
            "BLOB"
        } else if form.is_typed() && self.numbers > 0 && self.numbers < self.values
            || form.is_exact && has_real && self.integers > 0
        {
            ""
        } else if self.has_text()
            || self.only[mark.other() as usize].count > 0
            || self.numbers == 0
            || self.oversized.count > 0
        {
            "TEXT"
        } else if !has_real {
            "INTEGER"
        } else if self.long_integers.count > 0 {
            "NUMERIC"
        } else {
            "REAL"
        }
    }
}

/// Parses the usual words and letters for true and false, in any case.
pub(crate) fn truth(text: &[u8]) -> Option<bool> {
    let is_among =
        |words: [&str; 5]| words.iter().any(|word| text.eq_ignore_ascii_case(word.as_bytes()));
    if is_among(["true", "t", "yes", "y", "on"]) {
        Some(true)
    } else {
        is_among(["false", "f", "no", "n", "off"]).then_some(false)
    }
}

/// Parses bytes as PostgreSQL exports them, such as `\x00ff`.
pub(crate) fn postgres_bytes(text: &[u8]) -> Option<Vec<u8>> {
    rq_sql::literal::decode_hex(text.strip_prefix(b"\\x")?)
}

/// Whether a number in SQL notation has neither a decimal point nor an exponent.
fn is_integer(number: &str) -> bool {
    !number.bytes().any(|byte| matches!(byte, b'.' | b'e' | b'E'))
}

/// Whether an unsigned number has an exponent but neither a point nor a sign. Programs print only large round numbers
/// that way, such as 1e16; hexadecimal codes often look like it.
fn is_bare_exponent(number: &str) -> bool {
    number.split_once(['e', 'E']).is_some_and(|(mantissa, exponent)| {
        let is_printed =
            mantissa.len() == 1 && exponent.parse().is_ok_and(|power: usize| power >= REAL_DIGITS);
        !is_printed && mantissa.bytes().chain(exponent.bytes()).all(|byte| byte.is_ascii_digit())
    })
}

/// Whether a string is a number with a currency or percent sign.
fn is_amount(text: &str) -> bool {
    const SIGNS: [char; 6] = ['$', '€', '£', '¥', '₹', '%'];
    text.contains(SIGNS) && number::read(text.replacen(SIGNS, "", 1).trim()).is_some()
}
