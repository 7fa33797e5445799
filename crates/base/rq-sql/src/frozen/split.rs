//! Splits SQL into statements, as a whole ([`statements`]) or as it arrives ([`Splitter`]).
//!
//! A statement ends at a `;` outside of strings, quoted identifiers and comments; one that begins `CREATE TRIGGER`
//! (also with TEMP or TEMPORARY, also after EXPLAIN) ends at the `;` of `; END ;`, so that the statements of its body
//! stay in it. That is the rule of SQLite's own completeness check. A broken CREATE TRIGGER without END therefore
//! includes everything after it.
//!
//! One automaton, fed byte by byte, serves both uses: cost is linear in the text, whatever the sizes of chunks,
//! statements and tokens, and the statements do not depend on where chunks end. It must not change the text:
//! concatenating the statements reproduces it.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use super::token::{is_space, is_space_start, is_word_byte};

/// A part of a text that holds at most one statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment<'a> {
    /// The text, with the white space and comments before the statement, and its final `;`.
    pub text: &'a str,
    /// Where it starts, in bytes from the beginning of all text.
    pub start: usize,
    /// Whether there is no statement in it: only white space, comments, perhaps a `;`.
    pub is_empty: bool,
    /// Whether it ends in the `;` that completes it. Only the last statement of a script may lack it.
    pub is_complete: bool,
}

/// Iterates over the statements of a script.
#[derive(Clone, Debug)]
pub struct Statements<'a> {
    text: &'a str,
    position: usize,
}

/// Splits a whole script into statements.
pub fn statements(text: &str) -> Statements<'_> {
    Statements { text, position: 0 }
}

/// Whether a text holds more than one statement.
pub fn has_several(text: &str) -> bool {
    // Most texts show this without being split.
    let text = text.trim_end_matches([';', ' ', '\n']);
    text.contains(';') && statements(text).filter(|segment| !segment.is_empty).nth(1).is_some()
}

impl<'a> Iterator for Statements<'a> {
    type Item = Segment<'a>;

    fn next(&mut self) -> Option<Segment<'a>> {
        let start = self.position;
        let rest = self.text.get(start..).filter(|rest| !rest.is_empty())?;
        let mut automaton = Automaton::new();
        let end = automaton.run(rest.as_bytes());
        if end.is_none() {
            automaton.finish();
        }
        let text = &rest[..end.unwrap_or(rest.len())];
        self.position += text.len();
        Some(Segment { text, start, is_empty: !automaton.significant, is_complete: end.is_some() })
    }
}

/// Splits a script into statements while it arrives in chunks.
///
/// - Holds the text of the one statement that is still open, and nothing before it. Its size is
///   not limited here: see [`Splitter::pending_bytes`].
/// - After each [`Splitter::push`], call [`Splitter::next_segment`] until it gives `None`; after the
///   last, [`Splitter::finish`] once.
#[derive(Clone, Debug)]
pub struct Splitter {
    buffer: String,
    /// Bytes at the start of `buffer` that were handed out already.
    consumed: usize,
    /// Bytes of `buffer` the automaton has seen.
    scanned: usize,
    /// Bytes of the text before `buffer`.
    discarded: usize,
    automaton: Automaton,
}

impl Default for Splitter {
    fn default() -> Self {
        Self::new()
    }
}

impl Splitter {
    /// A splitter that has seen nothing yet.
    pub fn new() -> Self {
        Self {
            buffer: String::new(),
            consumed: 0,
            scanned: 0,
            discarded: 0,
            automaton: Automaton::new(),
        }
    }

    /// Appends the next chunk of the script.
    pub fn push(&mut self, chunk: &str) {
        if self.consumed > 0 {
            self.buffer.drain(..self.consumed);
            self.discarded += self.consumed;
            self.scanned -= self.consumed;
            self.consumed = 0;
        }
        self.buffer.push_str(chunk);
    }

    /// The next complete statement, if the input so far has one.
    pub fn next_segment(&mut self) -> Option<Segment<'_>> {
        let Some(length) = self.automaton.run(&self.buffer.as_bytes()[self.scanned..]) else {
            self.scanned = self.buffer.len();
            return None;
        };
        let from = self.consumed;
        self.scanned += length;
        self.consumed = self.scanned;
        let is_empty = !self.automaton.significant;
        self.automaton = Automaton::new();
        Some(Segment {
            text: &self.buffer[from..self.consumed],
            start: self.discarded + from,
            is_empty,
            is_complete: true,
        })
    }

    /// Ends the input, and returns what follows the last complete statement, if anything. Resets the splitter, except
    /// that positions continue. All complete statements must have been taken before.
    pub fn finish(&mut self) -> Option<Segment<'_>> {
        debug_assert_eq!(self.scanned, self.buffer.len(), "take the complete statements first");
        self.automaton.finish();
        let is_empty = !self.automaton.significant;
        self.automaton = Automaton::new();
        let from = self.consumed;
        self.consumed = self.buffer.len();
        self.scanned = self.consumed;
        (from < self.consumed).then(|| Segment {
            text: &self.buffer[from..],
            start: self.discarded + from,
            is_empty,
            is_complete: false,
        })
    }

    /// The size of the incomplete statement, for callers that limit statement size.
    pub fn pending_bytes(&self) -> usize {
        self.buffer.len() - self.consumed
    }

    /// The text of the incomplete statement.
    pub fn pending(&self) -> &str {
        &self.buffer[self.consumed..]
    }

    /// Whether the incomplete statement holds only white space and complete comments, so that the input could end here
    /// without loss.
    pub fn is_idle(&self) -> bool {
        let mut automaton = self.automaton.clone();
        let open = matches!(automaton.lexical, Lexical::BlockOpen | Lexical::Block { .. });
        automaton.finish();
        !automaton.significant && !open
    }
}

/// Finds a `--` comment that continues past a carriage return, while a script arrives in chunks.
///
/// An editor shows the rest as another line, but SQLite ignores it up to the next line feed. That
/// is accepted within a CREATE statement, because a dump repeats such comments from the schema.
#[derive(Clone, Debug)]
pub struct HiddenLineDetector {
    automaton: Automaton,
    /// Whether the current comment has had a carriage return.
    is_after_return: bool,
}

impl Default for HiddenLineDetector {
    fn default() -> Self {
        Self { automaton: Automaton::new(), is_after_return: false }
    }
}

impl HiddenLineDetector {
    /// Why a script with such a comment is refused, and the remedy.
    pub const REFUSAL: &str = "a comment ends with a carriage return alone, so SQLite would ignore \
                               the text after it; end the comment with a line feed";

    /// Whether the lines read so far end within a statement.
    pub fn is_in_statement(&self) -> bool {
        self.automaton.significant
    }

    /// Reads the next chunk, and returns whether a comment hides text in it.
    pub fn finds_in(&mut self, chunk: &[u8]) -> bool {
        let (mut position, mut examined) = (0, 0);
        loop {
            if self.automaton.lexical != Lexical::Line {
                position = self.automaton.skip(chunk, position, &mut examined);
            }
            let Some(&byte) = chunk.get(position) else { return false };
            position += 1;

            if self.automaton.lexical != Lexical::Line || self.automaton.is_create {
                self.is_after_return = false;
            } else if byte == b'\r' {
                self.is_after_return = true;
            } else if self.is_after_return && !is_space(byte) {
                return true;
            }

            if self.automaton.step(byte) {
                self.automaton = Automaton::new();
            }
        }
    }
}

/// The automaton's position within a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lexical {
    /// Between two tokens.
    Between,
    /// In white space.
    Space,
    /// In a word of which the automaton keeps the first bytes.
    Word,
    /// After this many bytes of what may be a byte order mark.
    Mark(u8),
    /// In a string or quoted identifier that ends at this byte. A doubled quote looks like an end
    /// and a new beginning, which comes to the same.
    Quoted(u8),
    /// After a `-` that may begin a comment.
    Dash,
    /// After a `/` that may begin a comment.
    Slash,
    /// In a comment to the end of the line.
    Line,
    /// Right after `/*`, which is not a comment if the text ends here.
    BlockOpen,
    /// In a block comment; the last byte was a star or not.
    Block { star: bool },
    /// After a `.` that may begin a number.
    Dot,
    /// After a leading `0`.
    Zero,
    /// In the digits before a decimal point.
    Digits,
    /// In the digits after a decimal point.
    Fraction,
    /// After the `e` of a number.
    Exponent,
    /// After `e+` or `e-`, which belongs to the number only if a digit follows.
    ExponentSign { minus: bool },
    /// In identifier characters that directly follow a number.
    Tail,
    /// In the digits of a bind variable that begins with `?`.
    Numbered,
    /// In a bind variable: whether it has a name yet, and whether a `:` is pending that belongs to
    /// it only if another follows.
    Variable { named: bool, colon: bool },
    /// In the parentheses of a bind variable.
    VariableParenthesis,
}

/// The automaton's position within a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Grammar {
    /// Before the first word.
    Start,
    /// In a statement that ends at the next `;`.
    Normal,
    /// After EXPLAIN.
    Explain,
    /// After CREATE, perhaps with TEMP.
    Create,
    /// In the definition of a trigger.
    Trigger,
    /// After a `;` in the definition of a trigger.
    TriggerSemicolon,
    /// After `; END` in the definition of a trigger.
    TriggerEnd,
}

/// The longest word the automaton must recognise, and one byte to tell longer words apart.
const WORD_BYTES: usize = "temporary".len() + 1;

/// The bytes that can end a statement, or begin a token that may contain a `;`.
const IS_SPECIAL: [bool; 256] = {
    let (mut table, mut rest) = ([false; 256], b";'\"`[-/$@:#".as_slice());
    while let [byte, others @ ..] = rest {
        table[*byte as usize] = true;
        rest = others;
    }
    table
};

#[derive(Clone, Debug)]
struct Automaton {
    lexical: Lexical,
    grammar: Grammar,
    /// Whether a token other than `;` was seen.
    significant: bool,
    /// Whether the statement begins with CREATE.
    is_create: bool,
    word: [u8; WORD_BYTES],
    word_length: usize,
}

impl Automaton {
    fn new() -> Self {
        Self {
            lexical: Lexical::Between,
            grammar: Grammar::Start,
            significant: false,
            is_create: false,
            word: [0; WORD_BYTES],
            word_length: 0,
        }
    }

    /// Reads until a statement is complete, and returns the number of bytes consumed; `None` if the input ends first.
    fn run(&mut self, text: &[u8]) -> Option<usize> {
        let (mut position, mut examined) = (0, 0);
        loop {
            position = self.skip(text, position, &mut examined);
            if self.step(*text.get(position)?) {
                return Some(position + 1);
            }
            position += 1;
        }
    }

    /// Returns the position of the next byte that can matter. The automaton needs no steps for those before it.
    ///
    /// `examined` is how far earlier calls have looked ahead. It keeps the cost linear.
    fn skip(&mut self, text: &[u8], position: usize, examined: &mut usize) -> usize {
        let rest = &text[position..];
        let find = |wanted| position + memchr::memchr(wanted, rest).unwrap_or(rest.len());
        match self.lexical {
            Lexical::Quoted(end) => return find(end),
            Lexical::Line => return find(b'\n'),
            Lexical::Block { star: false } => return find(b'*'),
            Lexical::Between | Lexical::Space
                if self.grammar == Grammar::Normal && position >= *examined => {}
            _ => return position,
        }

        // Words, numbers and operators make no difference in an ordinary statement.
        let plain =
            rest.iter().position(|byte| IS_SPECIAL[usize::from(*byte)]).unwrap_or(rest.len());
        *examined = position + plain;
        let length = match rest.get(plain) {
            Some(b';' | b'\'' | b'"' | b'`' | b'[') => plain,
            // The meaning of any other byte depends on the token before it, so that token must be read.
            _ => rest[..plain].iter().rposition(|byte| b" \n,(".contains(byte)).unwrap_or(0),
        };
        if length > 0 {
            self.lexical = Lexical::Between;
        }
        position + length
    }

    /// Takes the end of the text into account.
    fn finish(&mut self) {
        match self.lexical {
            Lexical::Word => self.end_word(),
            Lexical::Dash
            | Lexical::Slash
            | Lexical::BlockOpen
            | Lexical::Dot
            | Lexical::Quoted(_)
            | Lexical::Mark(_) => self.other(),
            // Whatever else is open has been counted when it began, or is a comment.
            Lexical::Between
            | Lexical::Space
            | Lexical::Line
            | Lexical::Block { .. }
            | Lexical::Zero
            | Lexical::Digits
            | Lexical::Fraction
            | Lexical::Exponent
            | Lexical::ExponentSign { .. }
            | Lexical::Tail
            | Lexical::Numbered
            | Lexical::Variable { .. }
            | Lexical::VariableParenthesis => {}
        }
        self.lexical = Lexical::Between;
    }

    /// Consumes one byte; true if it completes a statement.
    fn step(&mut self, byte: u8) -> bool {
        match self.lexical {
            Lexical::Between => return self.begin(byte),
            Lexical::Space if is_space(byte) => {}
            Lexical::Word if is_word_byte(byte) => self.push_word(byte),
            Lexical::Word => {
                self.end_word();
                return self.begin(byte);
            }
            Lexical::Mark(1) if byte == 0xBB => self.lexical = Lexical::Mark(2),
            Lexical::Mark(2) if byte == 0xBF => self.lexical = Lexical::Between,
            Lexical::Mark(_) => {
                self.other();
                self.lexical = Lexical::Tail;
                return self.step(byte);
            }
            Lexical::Quoted(end) if byte == end => self.lexical = Lexical::Between,
            Lexical::Line if byte == b'\n' => self.lexical = Lexical::Space,
            Lexical::Quoted(_) | Lexical::Line => {}
            Lexical::Dash if byte == b'-' => self.lexical = Lexical::Line,
            Lexical::Slash if byte == b'*' => self.lexical = Lexical::BlockOpen,
            Lexical::Dot if byte.is_ascii_digit() => {
                self.other();
                self.lexical = Lexical::Fraction;
            }
            Lexical::Dash | Lexical::Slash | Lexical::Dot => {
                self.other();
                return self.begin(byte);
            }
            Lexical::Block { star: true } if byte == b'/' => self.lexical = Lexical::Between,
            Lexical::BlockOpen | Lexical::Block { .. } => {
                self.lexical = Lexical::Block { star: byte == b'*' };
            }
            Lexical::Zero
            | Lexical::Digits
            | Lexical::Fraction
            | Lexical::Exponent
            | Lexical::ExponentSign { .. }
            | Lexical::Tail => return self.step_number(byte),
            Lexical::Variable { named, colon } => return self.step_variable(byte, named, colon),
            Lexical::VariableParenthesis if byte == b')' => self.lexical = Lexical::Between,
            Lexical::VariableParenthesis if byte != 0 && !is_space(byte) => {}
            Lexical::Numbered if byte.is_ascii_digit() => {}
            Lexical::Space | Lexical::Numbered | Lexical::VariableParenthesis => {
                return self.begin(byte);
            }
        }
        false
    }

    /// Consumes the first byte of a token; true if it completes a statement.
    fn begin(&mut self, byte: u8) -> bool {
        self.lexical = match byte {
            b';' => {
                self.lexical = Lexical::Between;
                return self.semicolon();
            }
            b'-' => Lexical::Dash,
            b'/' => Lexical::Slash,
            b'.' => Lexical::Dot,
            // May start a byte order mark. If it does not, it counts as a token, in `step` or in `finish`.
            0xEF => Lexical::Mark(1),
            _ if is_space_start(byte) => Lexical::Space,
            b'?' => {
                self.other();
                Lexical::Numbered
            }
            b'$' | b'@' | b':' | b'#' => {
                self.other();
                Lexical::Variable { named: false, colon: false }
            }
            b'\'' | b'"' | b'`' => {
                self.other();
                Lexical::Quoted(byte)
            }
            b'[' => {
                self.other();
                Lexical::Quoted(b']')
            }
            b'0' => {
                self.other();
                Lexical::Zero
            }
            b'1'..=b'9' => {
                self.other();
                Lexical::Digits
            }
            _ if is_word_byte(byte) => {
                self.word_length = 0;
                self.push_word(byte);
                Lexical::Word
            }
            _ => {
                self.other();
                Lexical::Between
            }
        };
        false
    }

    fn step_number(&mut self, byte: u8) -> bool {
        let digit = byte.is_ascii_digit();
        self.lexical = match self.lexical {
            Lexical::Zero if matches!(byte, b'x' | b'X') => Lexical::Tail,
            Lexical::Zero | Lexical::Digits if digit || byte == b'_' => Lexical::Digits,
            Lexical::Zero | Lexical::Digits if byte == b'.' => Lexical::Fraction,
            Lexical::Fraction if digit || byte == b'_' => Lexical::Fraction,
            Lexical::Zero | Lexical::Digits | Lexical::Fraction if matches!(byte, b'e' | b'E') => {
                Lexical::Exponent
            }
            Lexical::Exponent if matches!(byte, b'+' | b'-') => {
                Lexical::ExponentSign { minus: byte == b'-' }
            }
            Lexical::ExponentSign { .. } if digit => Lexical::Tail,
            Lexical::ExponentSign { minus: true } => {
                self.lexical = Lexical::Dash;
                return self.step(byte);
            }
            Lexical::ExponentSign { minus: false } => return self.begin(byte),
            _ if is_word_byte(byte) => Lexical::Tail,
            _ => return self.begin(byte),
        };
        false
    }

    fn step_variable(&mut self, byte: u8, named: bool, colon: bool) -> bool {
        self.lexical = match byte {
            b':' if colon => Lexical::Variable { named, colon: false },
            // The pending colon begins a variable of its own.
            _ if colon => {
                self.lexical = Lexical::Variable { named: false, colon: false };
                return self.step_variable(byte, false, false);
            }
            b':' => Lexical::Variable { named, colon: true },
            b'(' if named => Lexical::VariableParenthesis,
            _ if is_word_byte(byte) => Lexical::Variable { named: true, colon: false },
            _ => return self.begin(byte),
        };
        false
    }

    fn push_word(&mut self, byte: u8) {
        if let Some(slot) = self.word.get_mut(self.word_length) {
            *slot = byte;
            self.word_length += 1;
        }
    }

    fn end_word(&mut self) {
        let word = &self.word[..self.word_length];
        let is = |keyword: &str| word.eq_ignore_ascii_case(keyword.as_bytes());
        self.is_create |= self.grammar == Grammar::Start && is("create");
        self.grammar = match self.grammar {
            Grammar::Start if is("explain") => Grammar::Explain,
            Grammar::Start | Grammar::Explain if is("create") => Grammar::Create,
            // EXPLAIN QUERY PLAN: other words may come in between.
            Grammar::Explain
                if !["explain", "temp", "temporary", "trigger", "end"]
                    .iter()
                    .any(|keyword| is(keyword)) =>
            {
                Grammar::Explain
            }
            Grammar::Create if is("temp") || is("temporary") => Grammar::Create,
            Grammar::Create if is("trigger") => Grammar::Trigger,
            Grammar::TriggerSemicolon if is("end") => Grammar::TriggerEnd,
            Grammar::Trigger | Grammar::TriggerSemicolon | Grammar::TriggerEnd => Grammar::Trigger,
            Grammar::Start | Grammar::Normal | Grammar::Explain | Grammar::Create => {
                Grammar::Normal
            }
        };
        self.significant = true;
    }

    /// A token that is neither word nor `;`.
    fn other(&mut self) {
        self.grammar = match self.grammar {
            Grammar::Explain => Grammar::Explain,
            Grammar::Start | Grammar::Normal | Grammar::Create => Grammar::Normal,
            Grammar::Trigger | Grammar::TriggerSemicolon | Grammar::TriggerEnd => Grammar::Trigger,
        };
        self.significant = true;
    }

    fn semicolon(&mut self) -> bool {
        match self.grammar {
            Grammar::Trigger | Grammar::TriggerSemicolon => {
                self.grammar = Grammar::TriggerSemicolon;
                false
            }
            Grammar::Start
            | Grammar::Normal
            | Grammar::Explain
            | Grammar::Create
            | Grammar::TriggerEnd => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipping_bytes_changes_no_answer() {
        let parts =
            ["a", "1e", "1", ".", " ", "(", ")", "-", "/*", "*/", "$a", "?", "'", "\n", ";"];
        for number in 0..parts.len().pow(5) {
            let digits = (0..5).map(|place| number / parts.len().pow(place) % parts.len());
            let text = digits.fold("x, ".to_owned(), |text, digit| text + parts[digit]) + "(;) ;";

            let mut stepping = Automaton::new();
            let expected = text.bytes().position(|byte| stepping.step(byte)).map(|end| end + 1);
            assert_eq!(Automaton::new().run(text.as_bytes()), expected, "{text:?}");
        }
    }
}
