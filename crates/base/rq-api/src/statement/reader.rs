//! Reads JSON values one by one, without looking at what follows them.
//!
//! It never recurses, and allocates only for the strings it returns and one bit per level of nesting.

use rq_text::TextPosition;

/// The deepest nesting of arrays and objects in one value.
pub const NESTING_MAX: usize = 10_000;

/// The text is not JSON. Displays as what was expected, and where.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} at {place}{ending}")]
pub(super) struct Malformed {
    expected: &'static str,
    place: TextPosition,
    /// A suffix of the message if the input ended here.
    ending: &'static str,
}

/// What kind of value begins at a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Start {
    String,
    Number,
    True,
    False,
    Null,
    Array,
    Object,
}

pub(super) struct Reader<'a> {
    text: &'a str,
    bytes: &'a [u8],
    position: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { text, bytes: text.as_bytes(), position: 0 }
    }

    /// Returns an error that says what was expected here.
    pub(super) fn malformed(&self, expected: &'static str) -> Malformed {
        let (before, rest) = self.bytes.split_at(self.position);
        let ending = if rest.is_empty() { ", where the body ends" } else { "" };
        Malformed { expected, place: TextPosition::behind(before), ending }
    }

    /// Peeks at the next byte after white space.
    pub(super) fn peek(&mut self) -> Option<u8> {
        while let Some(&byte) = self.bytes.get(self.position) {
            if !matches!(byte, b' ' | b'\t' | b'\r' | b'\n') {
                return Some(byte);
            }
            self.position += 1;
        }
        None
    }

    /// Consumes the next byte after white space, if it is this one.
    pub(super) fn take(&mut self, wanted: u8) -> bool {
        let found = self.peek() == Some(wanted);
        self.position += usize::from(found);
        found
    }

    /// Consumes the next byte after white space, which must be this one. The error for a closing bracket also mentions
    /// a comma, and that for a quote asks for a name.
    pub(super) fn expect(&mut self, wanted: u8) -> Result<(), Malformed> {
        if self.take(wanted) {
            return Ok(());
        }
        Err(self.malformed(match wanted {
            b']' => "',' or ']'",
            b'}' => "',' or '}'",
            b':' => "':'",
            _ => "a name in double quotes",
        }))
    }

    /// Checks that only white space is left.
    pub(super) fn expect_end(&mut self) -> Result<(), Malformed> {
        match self.peek() {
            Some(_) => Err(self.malformed("nothing after the one list of statements")),
            None => Ok(()),
        }
    }

    /// Peeks at the kind of the next value.
    pub(super) fn start(&mut self) -> Result<Start, Malformed> {
        match self.peek() {
            Some(b'"') => Ok(Start::String),
            Some(b'-' | b'0'..=b'9') => Ok(Start::Number),
            Some(b't') => Ok(Start::True),
            Some(b'f') => Ok(Start::False),
            Some(b'n') => Ok(Start::Null),
            Some(b'[') => Ok(Start::Array),
            Some(b'{') => Ok(Start::Object),
            _ => Err(self.malformed("a value")),
        }
    }

    /// Consumes `true`, `false` or `null`.
    pub(super) fn literal(&mut self, literal: &'static str) -> Result<(), Malformed> {
        if !self.text[self.position..].starts_with(literal) {
            return Err(self.malformed(literal));
        }
        self.position += literal.len();
        Ok(())
    }

    /// Consumes a number, and returns it as written.
    pub(super) fn number(&mut self) -> Result<&'a str, Malformed> {
        let start = self.position;
        self.position += usize::from(self.bytes.get(start) == Some(&b'-'));
        match self.bytes.get(self.position) {
            // After a leading zero, further digits are not part of the number.
            Some(b'0') => self.position += 1,
            _ => self.digits()?,
        }
        if self.bytes.get(self.position) == Some(&b'.') {
            self.position += 1;
            self.digits()?;
        }
        if matches!(self.bytes.get(self.position), Some(b'e' | b'E')) {
            self.position += 1;
            if matches!(self.bytes.get(self.position), Some(b'+' | b'-')) {
                self.position += 1;
            }
            self.digits()?;
        }
        Ok(&self.text[start..self.position])
    }

    fn digits(&mut self) -> Result<(), Malformed> {
        let rest = &self.bytes[self.position..];
        let count = rest.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(rest.len());
        self.position += count;
        if count > 0 { Ok(()) } else { Err(self.malformed("a digit")) }
    }

    /// Consumes a string, which must come next.
    pub(super) fn string(&mut self) -> Result<String, Malformed> {
        self.expect(b'"')?;
        let mut decoded = self.plain().to_owned();
        while self.bytes.get(self.position) != Some(&b'"') {
            decoded.push(self.escape()?);
            decoded.push_str(self.plain());
        }
        self.position += 1;
        Ok(decoded)
    }

    /// Consumes the unescaped characters of a string.
    fn plain(&mut self) -> &'a str {
        let start = self.position;
        let rest = &self.bytes[start..];
        let special = |&byte: &u8| byte < 0x20 || byte == b'"' || byte == b'\\';
        self.position += rest.iter().position(special).unwrap_or(rest.len());
        &self.text[start..self.position]
    }

    /// Consumes the escape sequence that comes next in a string, and returns its character.
    fn escape(&mut self) -> Result<char, Malformed> {
        match self.bytes.get(self.position) {
            Some(b'\\') => {}
            Some(b'\n' | b'\r') => return Err(self.malformed("\\n instead of a line break")),
            Some(_) => {
                return Err(self.malformed("an escape such as \\t instead of a control character"));
            }
            None => return Err(self.malformed("the closing '\"' of a string")),
        }
        let character = match self.bytes.get(self.position + 1) {
            Some(&kind @ (b'"' | b'\\' | b'/')) => char::from(kind),
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => return self.unicode_escape(),
            _ => return Err(self.malformed("\\\\ for a backslash, or an escape such as \\n")),
        };
        self.position += 2;
        Ok(character)
    }

    /// Consumes `\uXXXX`, or two of them that make up a surrogate pair.
    fn unicode_escape(&mut self) -> Result<char, Malformed> {
        let start = self.position;
        let mut code = self.code_unit()?;
        if (0xD800..0xDC00).contains(&code) && self.text[self.position..].starts_with("\\u") {
            let low = self.code_unit()?;
            if (0xDC00..0xE000).contains(&low) {
                code = 0x1_0000 + ((code - 0xD800) << 10) + (low - 0xDC00);
            }
        }
        char::from_u32(code).ok_or_else(|| {
            self.position = start;
            self.malformed("both halves of a surrogate pair such as \\ud83d\\ude00")
        })
    }

    /// Consumes `\uXXXX`, of which the first two characters are known to be there.
    fn code_unit(&mut self) -> Result<u32, Malformed> {
        let digits = self.bytes.get(self.position + 2..self.position + 6);
        let unit = digits.and_then(|digits| {
            let digit = |&byte: &u8| char::from(byte).to_digit(16);
            digits.iter().map(digit).try_fold(0, |unit, digit| Some(unit << 4 | digit?))
        });
        let unit = unit.ok_or_else(|| self.malformed("four hexadecimal digits after \\u"))?;
        self.position += 6;
        Ok(unit)
    }

    /// Skips a string.
    fn skip_string(&mut self) -> Result<(), Malformed> {
        self.expect(b'"')?;
        self.plain();
        while self.bytes.get(self.position) != Some(&b'"') {
            self.escape()?;
            self.plain();
        }
        self.position += 1;
        Ok(())
    }

    /// Skips a value of any kind. `depth` is the current nesting depth.
    pub(super) fn skip_value(&mut self, depth: usize) -> Result<(), Malformed> {
        // One entry per open level: whether it is an object.
        let mut open: Vec<bool> = Vec::new();
        loop {
            match self.start()? {
                Start::String => self.skip_string()?,
                Start::Number => self.number().map(|_| ())?,
                Start::True => self.literal("true")?,
                Start::False => self.literal("false")?,
                Start::Null => self.literal("null")?,
                start @ (Start::Array | Start::Object) => {
                    let is_object = start == Start::Object;
                    if depth + open.len() >= NESTING_MAX {
                        return Err(self.malformed("fewer levels of nesting"));
                    }
                    self.position += 1;
                    if !self.take(if is_object { b'}' } else { b']' }) {
                        open.push(is_object);
                        if is_object {
                            self.skip_key()?;
                        }
                        continue;
                    }
                }
            }
            // A value is complete: close what ends here, or continue with the next value.
            loop {
                let Some(&is_object) = open.last() else { return Ok(()) };
                if self.take(b',') {
                    if is_object {
                        self.skip_key()?;
                    }
                    break;
                }
                self.expect(if is_object { b'}' } else { b']' })?;
                open.pop();
            }
        }
    }

    fn skip_key(&mut self) -> Result<(), Malformed> {
        self.skip_string()?;
        self.expect(b':')
    }
}
