//! The charges of rules 1 for compiling a statement, apart from its length. Nodes running the first release refuse
//! statements based on these charges, so all other nodes must too.

use rq_sql::frozen::{
    split::statements,
    token::{Token, TokenKind, tokens},
};

/// Up to this many parameters are not charged.
const FEW_PARAMETERS: usize = 64;
/// How many comparisons of a parameter's name count as a step.
const COMPARISONS_PER_STEP: usize = 8;
/// Statements shorter than this many bytes are not charged for their parts.
const SHORTEST_CHARGED: usize = 2048;
/// Words that connect parts of a statement.
const CONNECTING_WORDS: &[&str] =
    &["AS", "AND", "OR", "WHEN", "THEN", "BETWEEN", "IS", "LIKE", "GLOB", "IN"];
/// How many pairs of parts count as a step.
const PAIRS_PER_STEP: u64 = 2;
/// The steps charged for each pair of window definitions.
const STEPS_PER_WINDOW_PAIR: u64 = 300;

/// The charge for the named parameters of a statement, each of which SQLite compares with all before it.
pub(super) fn parameters(statement: &str, slots: usize) -> u64 {
    if slots <= FEW_PARAMETERS {
        return 0;
    }
    let named = tokens(statement).filter(|it| it.kind == TokenKind::Variable && it.text != "?");
    (named.count().saturating_mul(slots) / COMPARISONS_PER_STEP) as u64
}

/// The charge for the parts of a text's first statement, which SQLite compares in pairs.
pub(super) fn parts(text: &str) -> u64 {
    if text.len() < SHORTEST_CHARGED {
        return 0;
    }
    let statement = statements(text).next().map_or("", |first| first.text);
    let (mut parts, mut windows) = (0_u64, 0_u64);
    let mut before = None;
    for token in tokens(statement).filter(Token::is_significant) {
        match token.kind {
            TokenKind::Word if token.is_word("OVER") => windows += 1,
            TokenKind::Word if CONNECTING_WORDS.iter().any(|word| token.is_word(word)) => {
                parts += 1;
            }
            // The sign of a number in a list is not an operator.
            TokenKind::Operator
                if token.text != "," && token.text != "." && before != Some(",") =>
            {
                parts += 1;
            }
            _ => {}
        }
        before = Some(if token.kind == TokenKind::OpenParenthesis { "," } else { token.text });
    }
    let pairs = |count: u64| count.saturating_mul(count);
    pairs(parts) / PAIRS_PER_STEP + pairs(windows).saturating_mul(STEPS_PER_WINDOW_PAIR)
}
