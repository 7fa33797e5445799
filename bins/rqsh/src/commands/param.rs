//! `.param`: shows and sets bind parameters.
//!
//! sqlite3 evaluates every value as SQL, and so computes 1988 from 2024-06-30. The shell does that only for a value in
//! double quotes, and for one that has a function call or a subquery.

use rq_api::results::Cell;
use rq_client::{Statement, Value};
use rq_sql::{
    sqlite_messages::is_syntax_error,
    token::{Token, TokenKind, tokens},
};
use rq_terminal::{failure::Failure, terminal::print};

use super::arguments::{Arguments, not_applicable};
use crate::{lookup::LOOKUP_TIMEOUT, output::present::cells, parameters, shell::Shell};

/// `.param`.
pub(super) fn param(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let words: Vec<_> = arguments.words.iter().map(String::as_str).collect();
    let plain = |name: &str| {
        let wrong = || arguments.wrong(&format!("{name:?} is not a valid parameter name"));
        parameters::name(name).map(str::to_owned).ok_or_else(wrong)
    };
    match words.as_slice() {
        [] | ["list"] => {
            let mut text = String::new();
            for (name, value) in &shell.session.parameters {
                text.push_str(&format!("{name} = {}\n", parameters::show(value)));
            }
            return print(text.as_bytes());
        }
        ["set", name, ..] if words.len() > 2 => {
            // Take the value from the unparsed text, because its quotes mark it as a string.
            let after = arguments.rest.split_once("set").map_or("", |(_, rest)| rest).trim_start();
            let text = after.split_once(char::is_whitespace).map_or("", |(_, text)| text).trim();
            let name = plain(name)?;
            let value = value(shell, text).map_err(|failure| Failure {
                message: format!("parameter {name}: {}", failure.message),
                ..failure
            })?;
            shell.session.parameters.insert(name, value);
        }
        ["unset", name] => {
            if shell.session.parameters.remove(&plain(name)?).is_none() {
                return Err(not_applicable(&format!("parameter {name} is not set")));
            }
        }
        // In sqlite3 this creates the table of parameters.
        ["init"] => {}
        ["clear"] => shell.session.parameters.clear(),
        _ => return Err(arguments.wrong("invalid arguments")),
    }
    Ok(())
}

/// Reads the value of `.param set`.
fn value(shell: &mut Shell, text: &str) -> Result<Value, Failure> {
    if text.starts_with('"') {
        let unquoted = unquote(text)
            .ok_or_else(|| not_applicable("the value must end with its closing double quote"))?;
        // As in sqlite3, what is no valid expression is a string.
        return Ok(evaluate(shell, &unquoted)?.unwrap_or_else(|_| Value::text(unquoted)));
    }

    let literal = parameters::value(text);
    let words: Vec<_> = tokens(text).filter(Token::is_significant).collect();
    let call = words
        .windows(2)
        .find(|pair| pair[0].kind == TokenKind::Word && pair[1].kind == TokenKind::OpenParenthesis);
    if literal != Value::text(text) || call.is_none() && !has_subquery(text) {
        return Ok(literal);
    }

    // A space before the parenthesis suggests prose, as in Ada (admin).
    let is_prose = call.is_some_and(|pair| pair[0].start + pair[0].text.len() < pair[1].start);
    match evaluate(shell, text)? {
        Ok(value) => Ok(value),
        Err(_) if is_prose => Ok(literal),
        Err(reason) => Err(not_applicable(&format!(
            "{text} cannot be evaluated: {reason}; put it in single quotes if it is a string"
        ))),
    }
}

/// Evaluates an expression, or returns the reason why it is not one.
///
/// # Errors
/// It is an expression, but its evaluation fails.
fn evaluate(shell: &mut Shell, expression: &str) -> Result<Result<Value, String>, Failure> {
    let words: Vec<_> = tokens(expression).collect();
    if let [only] = words[..]
        && matches!(only.kind, TokenKind::String | TokenKind::Blob)
    {
        return Ok(Ok(parameters::value(expression)));
    }
    if words.iter().any(|word| matches!(word.kind, TokenKind::Semicolon | TokenKind::Illegal)) {
        return Ok(Err("it is not an SQL expression".to_owned()));
    }

    // Compile it first. A subquery may use tables of the open transaction, so only its syntax counts.
    let is_variable = |word: &Token<'_>| word.kind == TokenKind::Variable;
    let unbound = words.iter().map(|word| if is_variable(word) { " NULL " } else { word.text });
    let sql = format!("VALUES ({})", unbound.collect::<String>());
    let reads_tables = has_subquery(expression);
    if let Some((message, _)) =
        shell.refusal(Statement::new(format!("EXPLAIN {sql}")), LOOKUP_TIMEOUT)
        && (!reads_tables || is_syntax_error(&message))
    {
        return Ok(Err(message));
    }
    if words.iter().any(is_variable) {
        return Err(not_applicable(&format!(
            "sqlite3 would use NULL for the parameter in {expression}; put it in single quotes if it is a string"
        )));
    }

    let counter = rq_sql::script::counter(&sql);
    if counter.is_none() || shell.session.transaction.is_some() {
        shell.expect_nothing_lost(&sql)?;
    }
    let rows = if shell.session.transaction.is_some() && (reads_tables || counter.is_some()) {
        shell.continue_on_server()?;
        if counter == Some("last_insert_rowid") {
            let is_unset = Statement::new("SELECT 1 WHERE last_insert_rowid() = 0");
            if !shell.look_up_live(is_unset)?.rows.is_empty() {
                return Err(not_applicable(
                    "last_insert_rowid() would be 0, because no insert of this transaction has set it; \
                     put BEGIN before the insert that does",
                ));
            }
        }
        shell.look_up_live(Statement::new(sql))?.rows.into_iter().map(cells).collect()
    } else if let Some(counter) = counter {
        return Err(not_applicable(&format!(
            "{counter}() would be 0, because it works only within a transaction"
        )));
    } else {
        shell.committed_rows(Statement::new(sql), shell.options.level)?
    };
    Ok(match rows.concat().as_slice() {
        [Cell::Null] => Ok(Value::Null),
        [Cell::Bool(value)] => Ok(Value::Integer((*value).into())),
        [Cell::Integer(integer)] => Ok(Value::Integer(*integer)),
        [Cell::Real(real)] => Ok(Value::Real(*real)),
        [Cell::Text(text)] => Ok(Value::text(text.as_str())),
        [Cell::InvalidText(text)] => Ok(Value::Text(text.clone())),
        [Cell::Blob(blob)] => Ok(Value::Blob(blob.clone())),
        _ => Err("it has several values".to_owned()),
    })
}

fn has_subquery(expression: &str) -> bool {
    let words: Vec<_> = tokens(expression).filter(Token::is_significant).collect();
    words.windows(2).any(|pair| {
        pair[0].kind == TokenKind::OpenParenthesis
            && (pair[1].is_word("select") || pair[1].is_word("with"))
    })
}

/// Removes the double quotes around an argument and resolves its backslash escapes, as sqlite3 does. Returns `None`
/// unless the closing quote ends the text.
fn unquote(text: &str) -> Option<String> {
    let mut bytes = text.strip_prefix('"')?.bytes().peekable();
    let mut unquoted = Vec::new();
    loop {
        let byte = match bytes.next()? {
            b'"' => break,
            b'\\' => match bytes.next()? {
                b'a' => 0x07,
                b'b' => 0x08,
                b't' => b'\t',
                b'n' => b'\n',
                b'v' => 0x0b,
                b'f' => 0x0c,
                b'r' => b'\r',
                first @ b'0'..=b'7' => {
                    let digits =
                        std::iter::from_fn(|| bytes.next_if(|it| (b'0'..=b'7').contains(it)));
                    digits.take(2).fold(first - b'0', |code, digit| code << 3 | (digit - b'0'))
                }
                other => other,
            },
            other => other,
        };
        unquoted.push(byte);
    }
    bytes.next().is_none().then(|| String::from_utf8_lossy(&unquoted).into_owned())
}
