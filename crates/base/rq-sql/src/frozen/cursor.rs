//! Reads the tokens of a definition from left to right.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use super::token::{Token, TokenKind, tokens};

pub(crate) fn significant_tokens(sql: &str) -> Vec<Token<'_>> {
    tokens(sql).filter(Token::is_significant).collect()
}

/// The unread tokens of a definition, or of a part of one.
#[derive(Clone, Copy)]
pub(crate) struct Cursor<'a> {
    pub(crate) sql: &'a str,
    pub(crate) tokens: &'a [Token<'a>],
}

impl<'a> Cursor<'a> {
    pub(crate) fn is_empty(&self) -> bool {
        self.tokens.is_empty()
    }

    /// The text from the first token to the last.
    pub(crate) fn text(&self) -> &'a str {
        match (self.tokens.first(), self.tokens.last()) {
            (Some(first), Some(last)) => &self.sql[first.start..last.start + last.text.len()],
            _ => "",
        }
    }

    /// The tokens that were read since the cursor was at `start`.
    pub(crate) fn since(&self, start: Self) -> Self {
        Self { tokens: &start.tokens[..start.tokens.len() - self.tokens.len()], ..start }
    }

    /// Reads a phrase of keywords or punctuation, such as `NOT NULL`, if that phrase is next.
    pub(crate) fn accept(&mut self, phrase: &str) -> bool {
        let mut ahead = *self;
        let matches = phrase
            .split(' ')
            .all(|word| ahead.token().is_some_and(|token| token.text.eq_ignore_ascii_case(word)));
        if matches {
            *self = ahead;
        }
        matches
    }

    pub(crate) fn accept_any(&mut self, phrases: &[&'static str]) -> Option<&'static str> {
        phrases.iter().copied().find(|phrase| self.accept(phrase))
    }

    pub(crate) fn expect(&mut self, phrase: &str) -> Option<()> {
        self.accept(phrase).then_some(())
    }

    pub(crate) fn is_at_any(&self, phrases: &[&'static str]) -> bool {
        let mut ahead = *self;
        ahead.accept_any(phrases).is_some()
    }

    pub(crate) fn token(&mut self) -> Option<Token<'a>> {
        self.tokens.split_off_first().copied()
    }

    pub(crate) fn name(&mut self) -> Option<String> {
        Some(self.token()?.name()?.into_owned())
    }

    /// Reads `[IF NOT EXISTS] [schema.]name`.
    pub(crate) fn object_name(&mut self) -> Option<String> {
        self.accept("IF NOT EXISTS");
        let name = self.name()?;
        if self.accept(".") { self.name() } else { Some(name) }
    }

    /// Reads a pair of parentheses if one is next, and returns the tokens between them.
    pub(crate) fn group(&mut self) -> Option<Self> {
        let mut ahead = *self;
        ahead.expect("(")?;
        let start = ahead;
        let mut depth = 0_usize;
        loop {
            let contents = ahead.since(start);
            match ahead.token()?.kind {
                TokenKind::OpenParenthesis => depth += 1,
                TokenKind::CloseParenthesis if depth > 0 => depth -= 1,
                TokenKind::CloseParenthesis => {
                    *self = ahead;
                    return Some(contents);
                }
                _ => {}
            }
        }
    }

    /// Skips one token, or a pair of parentheses with its contents.
    pub(crate) fn skip(&mut self) {
        if self.group().is_none() {
            self.token();
        }
    }

    /// Splits a list at the commas that are outside parentheses.
    pub(crate) fn items(mut self) -> Vec<Self> {
        let mut items = Vec::new();
        while !self.is_empty() {
            let start = self;
            while !self.is_empty() && !self.is_at_any(&[","]) {
                self.skip();
            }
            items.push(self.since(start));
            self.token();
        }
        items
    }

    /// The column that a term of a key or index names; `None` if the term is an expression.
    pub(crate) fn indexed_column(mut self) -> Option<String> {
        while self.accept("(") {}
        let name = self.name()?;
        while !self.is_empty() {
            if self.accept("COLLATE") {
                self.name()?;
            } else {
                self.accept_any(&[")", "ASC", "DESC", "AUTOINCREMENT"])?;
            }
        }
        Some(name)
    }
}
