//! Spells the parts of a table definition in a uniform way.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use std::borrow::Cow;

use super::{
    quoting::quote_identifier,
    token::{Token, is_word_byte, tokens},
    unicode::is_letter,
};

/// The string that a token after `DEFAULT` denotes. SQLite reads a name there as a string.
pub(crate) fn default_as_text<'a>(token: &Token<'a>) -> Option<Cow<'a, str>> {
    let keywords = ["NULL", "TRUE", "FALSE", "CURRENT_TIME", "CURRENT_DATE", "CURRENT_TIMESTAMP"];
    if keywords.iter().any(|keyword| token.is_word(keyword)) { None } else { token.name() }
}

/// Replaces each run of comments and white space with one space.
pub fn single_line(sql: &str) -> String {
    let mut line = String::new();
    for token in tokens(sql) {
        if token.is_significant() {
            line += token.text;
        } else if !line.ends_with(' ') {
            line.push(' ');
        }
    }
    line.trim_matches(' ').to_owned()
}

/// A name for people, in quotes unless the name is one word.
pub(crate) fn display_name(name: &str) -> String {
    let is_word = name.starts_with(|first: char| is_letter(first) || first == '_')
        && name.bytes().all(is_word_byte);
    if is_word { name.to_owned() } else { quote_identifier(name) }
}
