//! Compares SQL text apart from its spelling and from renames.

use rq_sql::{
    schema::same_definition,
    token::{Token, TokenKind, tokens},
};

/// Whether two texts mean the same. `is_renamed` says whether an old name has become a new one.
pub(super) fn are_equivalent(
    old: &[Token<'_>],
    new: &[Token<'_>],
    is_renamed: impl Fn(&str, &str) -> bool,
) -> bool {
    if old.len() != new.len() {
        return false;
    }
    let (mut translated, mut expected) = (Vec::new(), Vec::new());
    for (old, new) in old.iter().zip(new) {
        let is_translation = match (old.name(), new.name()) {
            // `ALTER TABLE` rewrites strings in double quotes.
            (Some(old_name), Some(new_name)) if new.kind == TokenKind::String => {
                old.text.starts_with('"') && old_name == new_name
            }
            (Some(old_name), Some(new_name)) => is_renamed(&old_name, &new_name),
            _ => matches!(
                (old.text, new.text),
                ("=" | "==", "=" | "==") | ("<>" | "!=", "<>" | "!=")
            ),
        };
        translated.push(if is_translation { new.text } else { old.text });
        expected.push(new.text);
    }
    same_definition(&translated.join(" "), &expected.join(" "))
}

/// The tokens of a view, trigger or virtual table after its name.
pub(super) fn body_tokens(sql: &str) -> Vec<Token<'_>> {
    let mut body: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let is_virtual = body.get(1).is_some_and(|token| token.is_word("VIRTUAL"));
    body.drain(..body.len().min(if is_virtual { 4 } else { 3 }));
    // SQLite has no other triggers than those for each row.
    if let Some(start) = body.array_windows().position(|[first, second, third]| {
        first.is_word("FOR") && second.is_word("EACH") && third.is_word("ROW")
    }) {
        body.drain(start..start + 3);
    }
    body
}

/// The tokens of an expression over one table, without that table's name before its columns.
pub(super) fn expression_tokens(sql: &str) -> Vec<Token<'_>> {
    let mut essential = Vec::new();
    for token in tokens(sql).filter(Token::is_significant) {
        if token.text == "." {
            essential.pop();
        } else {
            essential.push(token);
        }
    }
    while is_parenthesized(&essential) {
        essential.pop();
        essential.remove(0);
    }
    essential
}

/// Whether the last token closes a parenthesis that the first token opens.
fn is_parenthesized(tokens: &[Token<'_>]) -> bool {
    let mut depth = 0;
    for (position, token) in tokens.iter().enumerate() {
        match token.kind {
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth -= 1,
            _ => {}
        }
        if depth <= 0 {
            return position > 0 && position + 1 == tokens.len();
        }
    }
    false
}
