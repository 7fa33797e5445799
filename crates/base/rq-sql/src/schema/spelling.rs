//! Separates what a definition says from how the definition is spelled.

use std::borrow::Cow;

use crate::{
    frozen::{cursor::significant_tokens, spelling::default_as_text},
    token::{Token, TokenKind},
};

/// After these tokens, even a token in single quotes is a name.
const BEFORE_NAME: &[&str] = &[
    "TABLE",
    "INDEX",
    "VIEW",
    "TRIGGER",
    "REFERENCES",
    "CONSTRAINT",
    "COLLATE",
    "INTO",
    "UPDATE",
    "JOIN",
    "ON",
    ".",
];

/// After these tokens, a token in double quotes is often meant as a string.
const BEFORE_VALUE: &[&str] = &["=", "==", "!=", "<>", "||", "IS", "GLOB", "THEN", "ELSE"];

/// A token without its quotes.
enum Atom<'a> {
    /// A name, keyword, number or operator, whose case has no meaning.
    Symbol(Cow<'a, str>),
    Text(Cow<'a, str>),
    /// A value in double quotes, which SQLite reads as a string unless a column has that name.
    NameOrText(Cow<'a, str>),
}

/// What a pair of parentheses contains.
#[derive(Clone, Copy, PartialEq)]
enum ListKind {
    Names,
    Values,
    Other,
}

/// Whether two definitions, or parts of definitions, differ at most in quoting, the case of names
/// and keywords, comments and white space.
pub fn same_definition(left: &str, right: &str) -> bool {
    use Atom::{NameOrText, Symbol, Text};
    if left == right {
        return true;
    }
    let (left, right) = (atoms(left), atoms(right));
    left.len() == right.len()
        && left.iter().zip(&right).all(|pair| match pair {
            (Text(left), Text(right)) | (NameOrText(left), NameOrText(right)) => left == right,
            (Symbol(left) | NameOrText(left), Symbol(right) | NameOrText(right)) => {
                left.eq_ignore_ascii_case(right)
            }
            // `ALTER TABLE` rewrites strings in double quotes throughout the schema.
            (Text(left), NameOrText(right)) | (NameOrText(left), Text(right)) => left == right,
            _ => false,
        })
}

fn atoms(sql: &str) -> Vec<Atom<'_>> {
    let tokens = significant_tokens(sql);
    let mut lists = Vec::new();
    let mut atoms = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        let follows = |distance: usize, words: &[&str]| {
            position >= distance && is_any(&tokens[position - distance], words)
        };
        let list = lists.last().copied().filter(|_| follows(1, &["(", ","]));
        let is_name = follows(1, BEFORE_NAME)
            || list == Some(ListKind::Names)
            || tokens.get(position + 1).is_some_and(|next| next.text == ".");
        let is_value = follows(1, BEFORE_VALUE) || list == Some(ListKind::Values);
        let is_default = follows(1, &["DEFAULT"]) && !follows(2, &["SET"]);
        let text = token.name().unwrap_or(token.text.into());
        atoms.push(if is_name {
            Atom::Symbol(text)
        } else if token.kind == TokenKind::String
            || (is_default && default_as_text(token).is_some())
        {
            Atom::Text(text)
        } else if is_value && token.text.starts_with('"') {
            Atom::NameOrText(text)
        } else {
            Atom::Symbol(text)
        });
        if token.kind == TokenKind::OpenParenthesis {
            let has_names = follows(1, &["KEY", "UNIQUE"])
                || follows(2, &["TABLE", "REFERENCES"])
                || (follows(2, &["ON"]) && follows(4, &["INDEX"]));
            lists.push(if has_names {
                ListKind::Names
            } else if follows(1, &["IN", "VALUES"]) {
                ListKind::Values
            } else {
                ListKind::Other
            });
        } else if token.kind == TokenKind::CloseParenthesis {
            lists.pop();
        }
    }
    atoms
}

fn is_any(token: &Token<'_>, words: &[&str]) -> bool {
    words.iter().any(|word| token.text.eq_ignore_ascii_case(word))
}
