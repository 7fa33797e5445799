//! Reads one JSON object as a row: a line of NDJSON, or an element of a list.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
    fmt,
    sync::Arc,
};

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

/// The lists of names that the objects of a file have. Most files have only a few, so each is checked and copied once.
#[derive(Debug, Default)]
pub(crate) struct Shapes {
    /// Each list has a number. Its key is the length and the text of each name.
    known: HashMap<Vec<u8>, (usize, Arc<[String]>)>,
    known_bytes: usize,
    /// The key of the current row.
    key: Vec<u8>,
}

impl Shapes {
    /// The size of the keys beyond which no more lists are kept.
    const KNOWN_BYTES_MAX: usize = 1 << 20;

    /// Returns the list of these names, and its number if it is kept.
    fn find<'a>(
        &mut self,
        names: impl Iterator<Item = &'a str> + Clone,
    ) -> Result<(Option<usize>, Arc<[String]>), String> {
        self.key.clear();
        for name in names.clone() {
            self.key.extend_from_slice(&name.len().to_le_bytes());
            self.key.extend_from_slice(name.as_bytes());
        }
        if let Some((number, list)) = self.known.get(&self.key) {
            return Ok((Some(*number), Arc::clone(list)));
        }

        let mut seen = HashSet::new();
        if let Some(name) = names.clone().find(|name| !seen.insert(*name)) {
            return Err(format!("{name:?} has two values"));
        }
        let list: Arc<[String]> = names.map(str::to_owned).collect();
        if self.known_bytes + self.key.len() > Self::KNOWN_BYTES_MAX {
            return Ok((None, list));
        }

        let number = self.known.len();
        self.known_bytes += self.key.len();
        self.known.insert(self.key.clone(), (number, Arc::clone(&list)));
        Ok((Some(number), list))
    }
}

/// Reads the names and values of a row from its text.
pub(crate) fn parse(row: &mut Row, shapes: &mut Shapes) -> Result<(), String> {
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

    let (shape, names) = shapes.find(pairs.iter().map(|(Name(name), _)| &**name))?;
    let mut values = Vec::with_capacity(pairs.len());
    for (Name(name), raw) in pairs {
        let value = value(raw.get()).map_err(|reason| format!("{name:?}: {reason}"))?;
        if matches!(value, Value::Real(_)) && number::is_rounded(raw.get()) {
            row.rounded.push((values.len(), raw.get().to_owned()));
        }
        values.push(value);
    }
    row.names = Some(names);
    row.shape = shape;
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
