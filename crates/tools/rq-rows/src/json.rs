//! Reads one JSON object as a row: a line of NDJSON, or an element of a list.

use std::{borrow::Cow, collections::HashSet, fmt, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_sql::Value;
use serde::{
    Deserialize, Deserializer,
    de::{Error as _, MapAccess, Visitor},
};
use serde_json::value::RawValue;

use crate::{
    Row, exact, number,
    reader::{TOO_MANY_VALUES, USUAL_VALUES, VALUES_MAX},
};

/// An object whose names may occur twice, and whose numbers are as they were written.
struct Object<'a>(Vec<(Name<'a>, &'a RawValue)>);

/// A name, which is copied only if it has escapes.
#[derive(Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for Object<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Pairs;

        impl<'de> Visitor<'de> for Pairs {
            type Value = Object<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object, {\"column\": value, ...}")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut pairs = Vec::with_capacity(USUAL_VALUES);
                while let Some(pair) = map.next_entry()? {
                    if pairs.len() == VALUES_MAX {
                        return Err(A::Error::custom(TOO_MANY_VALUES));
                    }
                    pairs.push(pair);
                }
                Ok(Object(pairs))
            }
        }

        deserializer.deserialize_map(Pairs)
    }
}

/// Reads the names and values of a row from its text. `last_names` are those of the previous row, and get this row's.
pub(crate) fn parse(row: &mut Row, last_names: &mut Arc<[String]>) -> Result<(), String> {
    let line = row.text.as_str();
    let Object(pairs) = serde_json::from_str(line).map_err(|error| {
        let text = error.to_string();
        let rest = line.get(error.column().saturating_sub(1)..).unwrap_or_default();
        let advice = match error.classify() {
            serde_json::error::Category::Eof => "; each row must be on one line: jq -c . FILE",
            _ if line.trim_start().starts_with('[') => "; convert rows that are arrays to objects",
            _ if rest.starts_with("NaN") || rest.starts_with("Inf") => {
                "; JSON has no NaN or Infinity: write null or 9e999"
            }
            _ if rest.starts_with(['/', '#', '`']) => "; JSON has no comments or code fences",
            _ => "",
        };
        // Drop the parser's line number, which is relative to this row.
        let reason = text.rsplit_once(" at line ").map_or(text.as_str(), |(reason, _)| reason);
        format!("character {}: {reason}{advice}", error.column())
    })?;

    // Most rows have the names of the previous one, which are known to be distinct.
    let names = || pairs.iter().map(|(Name(name), _)| &**name);
    if !names().eq(last_names.iter().map(String::as_str)) {
        let mut seen = HashSet::with_capacity(pairs.len());
        if let Some(name) = names().find(|name| !seen.insert(*name)) {
            return Err(format!("{name:?} has two values"));
        }
        *last_names = names().map(str::to_owned).collect();
    }

    let mut values = Vec::with_capacity(pairs.len());
    for (Name(name), raw) in pairs {
        let value = value(raw.get()).map_err(|reason| format!("{name:?}: {reason}"))?;
        if matches!(value, Value::Real(_)) && number::is_rounded(raw.get()) {
            row.rounded.push((values.len(), raw.get().to_owned()));
        }
        values.push(value);
    }
    row.names = Some(Arc::clone(last_names));
    row.values = values;
    Ok(())
}

/// Converts a value. Arrays and objects are kept as text, which SQLite's JSON functions can read.
fn value(raw: &str) -> Result<Value, String> {
    match raw.as_bytes().first() {
        Some(b'"') if !raw.contains('\\') => Ok(Value::text(&raw[1..raw.len() - 1])),
        Some(b'"') => serde_json::from_str(raw)
            .map(|text: String| Value::text(text))
            .map_err(|error| error.to_string()),
        Some(b'n') => Ok(Value::Null),
        Some(b't') => Ok(Value::Integer(1)),
        Some(b'f') => Ok(Value::Integer(0)),
        Some(b'{' | b'[') => Ok(bytes(raw).unwrap_or_else(|| Value::text(raw))),
        _ => exact::number(raw).ok_or_else(|| {
            format!("{raw} is too large for a SQLite number; put it in quotes to store it as text")
        }),
    }
}

/// Decodes a BLOB in Datasette's notation, `{"$base64": true, "encoded": "AP8="}`. With `"text": true`, it is text that is
/// not UTF-8.
fn bytes(raw: &str) -> Option<Value> {
    if !raw.contains("\"$base64\"") {
        return None;
    }
    let object: serde_json::Map<_, _> = serde_json::from_str(raw).ok()?;
    let is_text = object.get("text").is_some_and(|text| *text == true);
    if object.len() != 2 + usize::from(is_text) || *object.get("$base64")? != true {
        return None;
    }
    let bytes = STANDARD.decode(object.get("encoded")?.as_str()?).ok()?;
    Some(if is_text { Value::Text(bytes) } else { Value::Blob(bytes) })
}
