//! Decodes request bodies within their limits.
//!
//! Lists stay undecoded at first, and are then read one element at a time. So a request beyond a limit is rejected
//! before it takes more memory than one within it, and an error can name the path to its cause.

use std::{borrow::Cow, fmt, marker::PhantomData};

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use rq_api::statement::NESTING_MAX;
use rq_node::SessionSql;
use rq_sql::Value;
use serde::{
    Deserialize, Deserializer as _,
    de::{self, MapAccess, SeqAccess, Visitor},
};
use serde_json::value::RawValue;

use crate::{
    Form, Limits, Rejection,
    baton::Baton,
    request::{BatchStep, Condition, Sql, Stmt, StreamRequest, Work},
};

/// The base64 codec for BLOBs. Writes no padding, because the Go client reads a padded BLOB as NULL. Reads both forms.
pub(crate) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How deeply conditions may be nested.
const CONDITION_DEPTH_MAX: usize = 32;
/// The length at which a message is cut, because it may quote the request.
const MESSAGE_CHARACTERS: usize = 300;

/// A part of the body that is still undecoded; `None` if it is absent or null.
type Raw<'a> = Option<&'a RawValue>;

#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct BodyJson<'a> {
    baton: Option<String>,
    #[serde(borrow)]
    requests: Raw<'a>,
    #[serde(borrow)]
    batch: Option<BatchJson<'a>>,
    #[serde(borrow)]
    statements: Raw<'a>,
    #[serde(borrow)]
    stmt: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "a request")]
struct RequestJson<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    stmt: Option<StmtJson<'a>>,
    #[serde(borrow)]
    batch: Option<BatchJson<'a>>,
    sql: Option<String>,
    sql_id: Option<i32>,
}

#[derive(Deserialize)]
#[serde(expecting = "a batch")]
struct BatchJson<'a> {
    #[serde(borrow)]
    steps: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(expecting = "a step")]
struct StepJson<'a> {
    #[serde(borrow)]
    stmt: StmtJson<'a>,
    #[serde(borrow)]
    condition: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "a statement")]
struct StmtJson<'a> {
    sql: Option<String>,
    sql_id: Option<i32>,
    #[serde(borrow)]
    args: Raw<'a>,
    #[serde(borrow)]
    named_args: Raw<'a>,
    want_rows: Option<bool>,
}

#[derive(Deserialize)]
#[serde(expecting = "a named argument")]
struct NamedJson<'a> {
    name: String,
    #[serde(borrow)]
    value: ValueJson<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "a value with a type")]
struct ValueJson<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    value: Raw<'a>,
    base64: Option<String>,
}

#[derive(Deserialize)]
#[serde(expecting = "a condition")]
struct ConditionJson<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    step: Option<usize>,
    #[serde(borrow)]
    cond: Raw<'a>,
    #[serde(borrow)]
    conds: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "a string, or an object with `q`")]
struct LegacyJson<'a> {
    q: String,
    #[serde(borrow)]
    params: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "null, a number, a string, or an object with `base64`")]
struct BlobJson {
    base64: String,
}

/// Decodes a body and its baton without running anything.
///
/// # Errors
/// The request is malformed, or exceeds a limit.
pub fn check_request(form: Form, body: &[u8], limits: &Limits) -> Result<(), Rejection> {
    decode(form, body, limits).map(drop)
}

/// Decodes a body.
pub(crate) fn decode(
    form: Form,
    body: &[u8],
    limits: &Limits,
) -> Result<(Option<Baton>, Work), Rejection> {
    decode_exactly(form, body, limits).or_else(|rejection| {
        match replace_unpaired_surrogates(body) {
            Cow::Borrowed(_) => Err(rejection),
            Cow::Owned(body) => decode_exactly(form, &body, limits),
        }
    })
}

/// Replaces the escape of each unpaired surrogate by that of U+FFFD. JavaScript sends one for a text that was cut inside
/// an emoji, and a local database stores U+FFFD for it.
fn replace_unpaired_surrogates(json: &[u8]) -> Cow<'_, [u8]> {
    const REPLACEMENT: &[u8; 6] = br"\ufffd";
    let code_unit = |at: usize| {
        let digits = json.get(at..at + REPLACEMENT.len())?.strip_prefix(br"\u")?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    let mut result = Cow::Borrowed(json);
    let mut at = 0;
    while let Some(byte) = json.get(at) {
        let end = at + REPLACEMENT.len();
        at = match code_unit(at) {
            Some(0xd800..0xdc00) if matches!(code_unit(end), Some(0xdc00..0xe000)) => {
                end + REPLACEMENT.len()
            }
            Some(0xd800..0xe000) => {
                result.to_mut()[at..end].copy_from_slice(REPLACEMENT);
                end
            }
            _ if *byte == b'\\' => at + 2,
            _ => at + 1,
        };
    }
    result
}

fn decode_exactly(
    form: Form,
    body: &[u8],
    limits: &Limits,
) -> Result<(Option<Baton>, Work), Rejection> {
    let malformed = |problem: String| {
        let problem: String = problem.chars().take(MESSAGE_CHARACTERS).collect();
        Rejection::new(400, "INVALID_REQUEST", format!("invalid request: {problem}"))
    };
    if is_nested_too_deeply(body) {
        return Err(malformed(format!("the body is nested more than {NESTING_MAX} levels deep")));
    }
    let body: BodyJson<'_> =
        serde_json::from_slice(body).map_err(|error| malformed(error.to_string()))?;
    let work = Decoder { limits, statements: 0, parameters: 0 }.work(form, &body);
    let baton = body.baton.filter(|_| matches!(form, Form::Pipeline | Form::Cursor));
    let work = work.map_err(malformed)?;
    Ok((baton.as_deref().map(Baton::decode).transpose()?, work))
}

/// Whether a body exceeds [`NESTING_MAX`]. The parser has no limit for the values that it skips or leaves undecoded.
fn is_nested_too_deeply(body: &[u8]) -> bool {
    if body.len() <= NESTING_MAX {
        return false;
    }

    let mut depth = 0_usize;
    let mut is_quoted = false;
    let mut bytes = body.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' if is_quoted => {
                bytes.next();
            }
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'[' | b'{' if depth == NESTING_MAX => return true,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    false
}

/// Decodes a request body, and counts the decoded items.
struct Decoder<'a> {
    limits: &'a Limits,
    statements: usize,
    parameters: usize,
}

impl Decoder<'_> {
    fn work(&mut self, form: Form, body: &BodyJson<'_>) -> Result<Work, String> {
        match form {
            Form::Pipeline => {
                let requests = required("requests", body.requests)?;
                let requests = list("requests", Some(requests), |_, it| self.request(it))?;
                if requests.iter().rev().skip(1).any(|request| *request == StreamRequest::Close) {
                    return Err("`close` must be the last request".to_owned());
                }
                Ok(Work::Pipeline(requests))
            }
            Form::Cursor => self.steps(required("batch", body.batch.as_ref())?).map(Work::Cursor),
            Form::Execute => self.stmt(parse(required("stmt", body.stmt)?)?).map(Work::Execute),
            Form::Batch => self.steps(required("batch", body.batch.as_ref())?).map(Work::Batch),
            Form::Legacy => {
                let statements = required("statements", body.statements)?;
                list("statements", Some(statements), |_, it| self.legacy(it)).map(Work::Legacy)
            }
        }
    }

    fn count_statement(&mut self) -> Result<(), String> {
        self.statements += 1;
        match self.limits.statements_max {
            max if self.statements > max => {
                Err(format!("more than {max} statements (-limit-statements)"))
            }
            _ => Ok(()),
        }
    }

    fn count_parameter(&mut self) -> Result<(), String> {
        self.parameters += 1;
        match self.limits.parameters_max {
            max if self.parameters > max => {
                Err(format!("more than {max} arguments and conditions"))
            }
            _ => Ok(()),
        }
    }

    fn request(&mut self, json: RequestJson<'_>) -> Result<StreamRequest, String> {
        self.count_statement()?;
        Ok(match &*json.kind {
            "execute" => StreamRequest::Execute(self.stmt(required("stmt", json.stmt)?)?),
            "batch" => StreamRequest::Batch(self.steps(&required("batch", json.batch)?)?),
            "sequence" => StreamRequest::Sequence(sql(json.sql, json.sql_id)?),
            "describe" => StreamRequest::Describe(sql(json.sql, json.sql_id)?),
            "store_sql" => StreamRequest::StoreSql(
                required("sql_id", json.sql_id)?,
                required("sql", json.sql)?,
            ),
            "close_sql" => StreamRequest::CloseSql(required("sql_id", json.sql_id)?),
            "get_autocommit" => StreamRequest::GetAutocommit,
            "close" => StreamRequest::Close,
            other => return Err(format!("unknown type of request {other:?}")),
        })
    }

    fn steps(&mut self, batch: &BatchJson<'_>) -> Result<Vec<BatchStep>, String> {
        list("steps", Some(batch.steps), |index, json: StepJson<'_>| {
            self.count_statement()?;
            let condition = json.condition.map(|raw| self.condition(raw, index, 1)).transpose()?;
            Ok(BatchStep { stmt: self.stmt(json.stmt)?, condition })
        })
    }

    fn stmt(&mut self, json: StmtJson<'_>) -> Result<Stmt, String> {
        Ok(Stmt {
            sql: sql(json.sql, json.sql_id)?,
            args: list("args", json.args, |_, it| self.value(it))?,
            named_args: list("named_args", json.named_args, |_, it: NamedJson<'_>| {
                Ok((it.name, self.value(it.value)?))
            })?,
            want_rows: json.want_rows.unwrap_or(true),
        })
    }

    fn value(&mut self, json: ValueJson<'_>) -> Result<Value, String> {
        self.count_parameter()?;
        match (&*json.kind, json.value) {
            // JSON encoders write NaN as null, and SQLite stores it as NULL.
            ("null", _) | ("float", None) => Ok(Value::Null),
            ("integer", value) => {
                let digits = required("value", value)?.get().trim_matches('"');
                let invalid = |_| "an integer must be a decimal string within 64 bits".to_owned();
                digits.parse().map(Value::Integer).map_err(invalid)
            }
            ("float", Some(value)) => float(value),
            ("text", value) => parse::<String>(required("value", value)?).map(Value::text),
            ("blob", _) => blob(&required("base64", json.base64)?),
            (other, _) => Err(format!("unknown type of value {other:?}")),
        }
    }

    /// Decodes a condition of the step with this `index`.
    fn condition(
        &mut self,
        raw: &RawValue,
        index: usize,
        depth: usize,
    ) -> Result<Condition, String> {
        self.count_parameter()?;
        if depth > CONDITION_DEPTH_MAX {
            return Err(format!("conditions are nested more than {CONDITION_DEPTH_MAX} deep"));
        }
        // Nearly every step of a batch has exactly this condition.
        let step = raw
            .get()
            .strip_prefix(r#"{"type":"ok","step":"#)
            .and_then(|rest| rest.strip_suffix('}')?.parse().ok());
        if let Some(step) = step.filter(|step| *step < index) {
            return Ok(Condition::Ok(step));
        }
        let json: ConditionJson<'_> = parse(raw)?;
        let succeeded = || match required("step", json.step)? {
            step if step < index => Ok(Condition::Ok(step)),
            step => Err(format!("the condition names step {step}, which is not an earlier one")),
        };
        let mut operands = || {
            let conds = required("conds", json.conds)?;
            let mut operands = Vec::new();
            for_each(conds, |_, raw| {
                self.condition(raw, index, depth + 1).map(|operand| operands.push(operand))
            })
            .map(|()| operands)
        };
        Ok(match &*json.kind {
            "ok" => succeeded()?,
            "error" => Condition::Not(Box::new(succeeded()?)),
            "and" => Condition::And(operands()?),
            "or" => Condition::Or(operands()?),
            "not" => {
                let operand = self.condition(required("cond", json.cond)?, index, depth + 1)?;
                Condition::Not(Box::new(operand))
            }
            "is_autocommit" => Condition::IsAutocommit,
            other => return Err(format!("unknown type of condition {other:?}")),
        })
    }

    fn legacy(&mut self, raw: &RawValue) -> Result<Stmt, String> {
        self.count_statement()?;
        if raw.get().starts_with('"') {
            return parse::<String>(raw).map(Stmt::new);
        }
        let json: LegacyJson<'_> = parse(raw)?;
        let mut stmt = Stmt::new(json.q);
        let Some(params) = json.params else { return Ok(stmt) };
        for_each(params, |name, raw| {
            let value = self.plain_value(raw)?;
            match name {
                Some(name) => stmt.named_args.push((name, value)),
                None => stmt.args.push(value),
            }
            Ok(())
        })?;
        Ok(stmt)
    }

    fn plain_value(&mut self, raw: &RawValue) -> Result<Value, String> {
        self.count_parameter()?;
        match raw.get() {
            "null" => Ok(Value::Null),
            "true" => Ok(Value::Integer(1)),
            "false" => Ok(Value::Integer(0)),
            text if text.starts_with('"') => parse::<String>(raw).map(Value::text),
            text if text.starts_with(['{', '[']) => blob(&parse::<BlobJson>(raw)?.base64),
            number => number.parse().map(Value::Integer).or_else(|_| float(raw)),
        }
    }
}

fn required<T>(name: &str, field: Option<T>) -> Result<T, String> {
    field.ok_or_else(|| format!("missing field `{name}`"))
}

fn sql(text: Option<String>, id: Option<i32>) -> Result<Sql, String> {
    match (text, id) {
        (Some(text), None) => Ok(Sql::Text(SessionSql::new(text))),
        (None, Some(id)) => Ok(Sql::Stored(id)),
        _ => Err("exactly one of `sql` and `sql_id` is needed".to_owned()),
    }
}

/// Reads a number; one that is too large, such as `9e999`, is infinite.
fn float(raw: &RawValue) -> Result<Value, String> {
    raw.get().parse().map(Value::Real).map_err(|_| "a float must be a JSON number".to_owned())
}

fn blob(base64: &str) -> Result<Value, String> {
    BASE64.decode(base64).map(Value::Blob).map_err(|error| format!("invalid base64: {error}"))
}

fn parse<'a, T: Deserialize<'a>>(raw: &'a RawValue) -> Result<T, String> {
    serde_json::from_str(raw.get()).map_err(|error| without_position(&error))
}

/// The message of an error in a part of the body. Its position is relative to that part, and would mislead.
fn without_position(error: &serde_json::Error) -> String {
    let message = error.to_string();
    message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message).to_owned()
}

/// Decodes the list called `name`, passing each element to `convert` with its index. An absent list is empty.
fn list<'a, J: Deserialize<'a>, T>(
    name: &str,
    raw: Raw<'a>,
    mut convert: impl FnMut(usize, J) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    let mut items = Vec::new();
    let Some(raw) = raw else { return Ok(items) };
    if !raw.get().starts_with('[') {
        return Err(format!("`{name}` must be a list"));
    }
    let read = for_each(raw, |_, json| convert(items.len(), json).map(|item| items.push(item)));
    match read {
        Ok(()) => Ok(items),
        Err(problem) => Err(format!("{name}[{}]: {problem}", items.len())),
    }
}

/// Passes each element of a list to `take`, or each member of an object with its name.
fn for_each<'a, J: Deserialize<'a>>(
    raw: &'a RawValue,
    take: impl FnMut(Option<String>, J) -> Result<(), String>,
) -> Result<(), String> {
    let mut json = serde_json::Deserializer::from_str(raw.get());
    json.deserialize_any(Elements(take, PhantomData)).map_err(|error| without_position(&error))
}

struct Elements<F, J>(F, PhantomData<J>);

impl<'a, F, J> Visitor<'a> for Elements<F, J>
where
    F: FnMut(Option<String>, J) -> Result<(), String>,
    J: Deserialize<'a>,
{
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut elements: A) -> Result<(), A::Error> {
        while let Some(element) = elements.next_element()? {
            self.0(None, element).map_err(de::Error::custom)?;
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut members: A) -> Result<(), A::Error> {
        while let Some((name, member)) = members.next_entry()? {
            self.0(Some(name), member).map_err(de::Error::custom)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_brackets_outside_of_strings_count_as_nesting() {
        let nested = |depth: usize| {
            format!(r#"{{"ignored":{}{}}}"#, "[".repeat(depth - 1), "]".repeat(depth - 1))
        };
        assert!(!is_nested_too_deeply(nested(NESTING_MAX).as_bytes()));
        assert!(is_nested_too_deeply(nested(NESTING_MAX + 1).as_bytes()));
        let quoted = format!(r#"{{"sql":"\"{}"}}"#, "[".repeat(2 * NESTING_MAX));
        assert!(!is_nested_too_deeply(quoted.as_bytes()));
        assert!(!is_nested_too_deeply("[]".repeat(2 * NESTING_MAX).as_bytes()));
    }
}
