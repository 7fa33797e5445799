//! Encodes and decodes the part of libSQL's remote protocol (Hrana) that a transaction needs.

use std::time::Duration;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, STANDARD_NO_PAD},
};
use rq_api::statement::EncodeError;
use rq_sql::{
    Column, Statement, Value,
    token::{TokenKind, tokens},
};
use serde::Deserialize;
use serde_json::{Value as Json, json, value::RawValue};

use super::error::TransactionError;

/// SQLite's limit on the number of parameters in a statement.
const VARIABLES_MAX: usize = 32_766;

/// The result of a statement that succeeded.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Executed {
    /// Its columns; empty if it returns no rows.
    pub columns: Vec<Column>,
    /// Its rows, each with one value per column.
    pub rows: Vec<Vec<Value>>,
    /// The rows that it inserted, changed or deleted.
    pub rows_affected: u64,
    /// The rowid of the row that it inserted last.
    pub last_insert_id: Option<i64>,
    /// How long SQLite took.
    pub elapsed: Duration,
}

/// The response to a [`pipeline`].
pub(super) struct Reply {
    /// The token with which the session continues; `None` if it has ended.
    pub(super) baton: Option<String>,
    /// The results of the statements up to the first error.
    pub(super) executed: Vec<Executed>,
    /// That error, as a [`TransactionError::Statement`].
    pub(super) error: Option<TransactionError>,
    /// Whether a transaction is open and not aborted.
    pub(super) is_open: bool,
}

/// Encodes a request that runs statements up to the first error, reports the state of the transaction, and perhaps
/// `closes` the session.
///
/// # Errors
/// A parameter is missing or cannot be encoded.
pub(super) fn pipeline(
    baton: Option<&str>,
    statements: &[Statement],
    closes: bool,
) -> Result<String, TransactionError> {
    let succeeded = |step: Option<usize>| step.map(|step| json!({ "type": "ok", "step": step }));
    let mut steps = Vec::with_capacity(statements.len() + 1);
    for (index, statement) in statements.iter().enumerate() {
        let args = arguments(statement)?.into_iter().map(encode).collect::<Result<Vec<_>, _>>();
        let args = args.map_err(|error| TransactionError::misuse(error.to_string()))?;
        let stmt = json!({ "sql": statement.sql, "args": args });
        steps.push(json!({ "stmt": stmt, "condition": succeeded(index.checked_sub(1)) }));
    }
    // An aborted transaction counts as open until ROLLBACK, but all its statements fail. This one takes no lock.
    let failed =
        succeeded(steps.len().checked_sub(1)).map(|ok| json!({ "type": "not", "cond": ok }));
    steps.push(json!({ "stmt": { "sql": "PRAGMA foreign_keys" }, "condition": failed }));
    let mut requests = vec![
        json!({ "type": "batch", "batch": { "steps": steps } }),
        json!({ "type": "get_autocommit" }),
    ];
    requests.extend(closes.then(|| json!({ "type": "close" })));
    Ok(json!({ "baton": baton, "requests": requests }).to_string())
}

/// The values of a statement by position, because the protocol cannot mix named and positional ones.
fn arguments(statement: &Statement) -> Result<Vec<&Value>, TransactionError> {
    let given = &statement.parameters;
    let name_at = |index: usize| given[index].name.as_deref().filter(|name| !name.is_empty());
    if (0..given.len()).all(|index| name_at(index).is_none()) {
        return Ok(given.iter().map(|parameter| &parameter.value).collect());
    }
    // The text of the parameter at each position, as SQLite numbers them.
    let mut variables = Vec::new();
    for token in tokens(&statement.sql).filter(|token| token.kind == TokenKind::Variable) {
        match token.text.strip_prefix('?').map(str::parse::<usize>) {
            Some(Ok(number)) => {
                variables.resize(variables.len().max(number.min(VARIABLES_MAX)), "?");
            }
            Some(Err(_)) => variables.push("?"),
            None if variables.contains(&token.text) => {}
            None => variables.push(token.text),
        }
    }
    let value = |(position, variable): (usize, &str)| {
        let named = (0..given.len()).find(|index| name_at(*index) == Some(&variable[1..]));
        let positional =
            (position < given.len() && name_at(position).is_none()).then_some(position);
        named.or(positional).map(|index| &given[index].value).ok_or_else(|| {
            TransactionError::misuse(format!(
                "parameter {} ({variable}) has no value",
                position + 1
            ))
        })
    };
    variables.into_iter().enumerate().map(value).collect()
}

fn encode(value: &Value) -> Result<Json, EncodeError> {
    Ok(match value {
        Value::Null => json!({ "type": "null" }),
        Value::Integer(integer) => json!({ "type": "integer", "value": integer.to_string() }),
        Value::Real(real) if real.is_finite() => json!({ "type": "float", "value": real }),
        Value::Real(_) => return Err(EncodeError::NotFinite),
        Value::Text(text) => {
            let text = std::str::from_utf8(text).map_err(|_| EncodeError::InvalidUtf8)?;
            json!({ "type": "text", "value": text })
        }
        Value::Blob(blob) => json!({ "type": "blob", "base64": STANDARD.encode(blob) }),
    })
}

/// Extracts the message from the body of an error response.
pub(super) fn message_of(body: &str) -> Option<String> {
    let mut values = serde_json::Deserializer::from_str(body).into_iter::<WireError>();
    Some(values.next()?.ok()?.message)
}

#[derive(Deserialize)]
struct WirePipeline {
    baton: Option<String>,
    results: Vec<WireResult>,
}

#[derive(Deserialize)]
struct WireResult {
    response: Option<WireResponse>,
    error: Option<WireError>,
}

#[derive(Deserialize)]
struct WireResponse {
    result: Option<WireBatch>,
    is_autocommit: Option<bool>,
}

#[derive(Deserialize)]
struct WireBatch {
    step_results: Vec<Option<WireRows>>,
    step_errors: Vec<Option<WireError>>,
}

#[derive(Deserialize)]
struct WireRows {
    cols: Vec<WireColumn>,
    rows: Vec<Vec<WireValue>>,
    affected_row_count: u64,
    last_insert_rowid: Option<String>,
    query_duration_ms: Option<f64>,
}

#[derive(Deserialize)]
struct WireColumn {
    name: Option<String>,
    decltype: Option<String>,
}

#[derive(Deserialize)]
struct WireValue {
    #[serde(rename = "type")]
    kind: WireType,
    /// Raw, because a JSON parser rejects the number that means infinity.
    value: Option<Box<RawValue>>,
    base64: Option<String>,
    /// The bytes of a text that is not UTF-8.
    text_base64: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum WireType {
    Null,
    Integer,
    Float,
    Text,
    Blob,
}

#[derive(Deserialize)]
struct WireError {
    message: String,
    code: Option<String>,
    extended_code: Option<String>,
}

impl Reply {
    /// Decodes the response to a [`pipeline`] of `count` statements. Returns `None` if it is not one.
    pub(super) fn decode(body: &[u8], count: usize) -> Option<Self> {
        let WirePipeline { baton, results } = serde_json::from_slice(body).ok()?;
        let mut results = results.into_iter();
        let (batch, state) = (results.next()?, results.next()?);
        if let Some(error) = batch.error {
            return Some(Self {
                baton,
                executed: Vec::new(),
                error: Some(error.into()),
                is_open: false,
            });
        }
        let WireBatch { step_results, mut step_errors } = batch.response?.result?;
        let is_aborted = step_errors.get(count)?.is_some();
        let succeeded = step_results.into_iter().take(count).map_while(|rows| rows);
        let executed = succeeded.map(WireRows::decode).collect::<Option<Vec<_>>>()?;
        let error = if executed.len() < count {
            Some(step_errors[executed.len()].take()?.into())
        } else {
            None
        };
        let is_autocommit = state.response.and_then(|response| response.is_autocommit);
        Some(Self { baton, executed, error, is_open: !is_aborted && is_autocommit == Some(false) })
    }
}

impl WireRows {
    fn decode(self) -> Option<Executed> {
        let column = |WireColumn { name, decltype }| Column {
            name: name.unwrap_or_default(),
            declared_type: decltype,
            table: None,
        };
        let width = self.cols.len();
        let row = |row: Vec<WireValue>| {
            (row.len() == width).then_some(row)?.into_iter().map(WireValue::decode).collect()
        };
        let seconds = self.query_duration_ms.unwrap_or_default() / 1e3;
        Some(Executed {
            columns: self.cols.into_iter().map(column).collect(),
            rows: self.rows.into_iter().map(row).collect::<Option<_>>()?,
            rows_affected: self.affected_row_count,
            last_insert_id: self.last_insert_rowid.and_then(|id| id.parse().ok()),
            elapsed: Duration::try_from_secs_f64(seconds).unwrap_or_default(),
        })
    }
}

impl WireValue {
    fn decode(self) -> Option<Value> {
        let raw = self.value.as_deref().map(RawValue::get);
        Some(match self.kind {
            WireType::Null => Value::Null,
            WireType::Integer => Value::Integer(raw?.trim_matches('"').parse().ok()?),
            WireType::Float => Value::Real(raw.map_or(Ok(f64::INFINITY), str::parse).ok()?),
            WireType::Text => Value::Text(match self.text_base64 {
                Some(bytes) => STANDARD_NO_PAD.decode(bytes).ok()?,
                None => serde_json::from_str::<String>(raw?).ok()?.into_bytes(),
            }),
            WireType::Blob => {
                Value::Blob(STANDARD_NO_PAD.decode(self.base64?.trim_end_matches('=')).ok()?)
            }
        })
    }
}

impl From<WireError> for TransactionError {
    fn from(WireError { message, code, extended_code }: WireError) -> Self {
        let message = message.strip_prefix("SQLite error: ").unwrap_or(&message).to_owned();
        Self::Statement { code: extended_code.or(code).unwrap_or_default(), message }
    }
}

#[cfg(test)]
mod tests {
    use rq_sql::Parameter;

    use super::*;

    #[test]
    fn named_and_positional_parameters_are_sent_by_position() {
        let parameter = |name: &str, number| Parameter {
            name: Some(name.to_owned()),
            value: Value::Integer(number),
        };
        let parameters = vec![parameter("b", 1), parameter("", 2), parameter("a", 3)];
        let values = |sql: &str| {
            let statement = Statement { sql: sql.to_owned(), parameters: parameters.clone() };
            let values = arguments(&statement).map_err(|error| error.to_string())?;
            Ok::<_, String>(values.into_iter().cloned().collect::<Vec<_>>())
        };
        let expected = [3, 2, 1, 3].map(Value::Integer).to_vec();
        assert_eq!(values("SELECT :a, ?, :b, :a, @a, ?2, ':c'"), Ok(expected));
        assert_eq!(values("SELECT :c"), Err("parameter 1 (:c) has no value".to_owned()));
    }
}
