//! Reads JSON configuration files by the rules of Go's `encoding/json`, so that files written for rqlite mean the same
//! here:
//!
//! - `null` is the same as leaving the key or array element out.
//! - Keys match fields regardless of case.
//! - If a key occurs more than once, the last occurrence wins.
//!
//! Unlike in Go, an unknown key is an error, unless it [is a comment](is_comment_key): see [`Parsed::strict`].
//!
//! An error names the key and the accepted values. It does not quote a mistyped value, which may be a secret. The caller
//! adds the name of the file.
//!
//! These rules apply to structs that derive `Deserialize`. `#[serde(flatten)]` and `#[serde(untagged)]` bypass them.

mod deserializer;
mod node;

use std::{cell::RefCell, fmt};

use serde::de::{self, DeserializeOwned};

use self::{deserializer::NodeDeserializer, node::Node};

/// A syntactically valid JSON document.
pub struct Document(Node);

/// A value read from a [`Document`], and the keys that its type has no field for.
#[derive(Debug)]
pub struct Parsed<T> {
    /// The value.
    pub value: T,
    /// The keys that match no field, and are not comments.
    pub unknown_keys: Vec<UnknownKey>,
}

/// A key that matches no field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownKey {
    /// The path of the enclosing object, such as `sub` or `[2]`; empty at the top level.
    parent: String,
    /// The key as it is written in the document.
    name: String,
    accepted: &'static [&'static str],
}

/// Why a document cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JsonError {
    /// The path of the offending value; empty for the document as a whole.
    path: String,
    problem: Problem,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Problem {
    Syntax(String),
    /// Completes the sentence "… must be".
    Expected(String),
    MissingKey(&'static str),
    UnknownKeys(Vec<UnknownKey>),
    Invalid(String),
}

impl Document {
    /// Parses JSON text.
    ///
    /// # Errors
    /// The text is not JSON.
    pub fn parse(text: &str) -> Result<Self, JsonError> {
        Self::parse_with_note(text, "")
    }

    /// Parses JSON text after replacing references to environment variables, as [`expand`](crate::expand()) does.
    ///
    /// # Errors
    /// The expanded text is not JSON.
    pub fn parse_expanded(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, JsonError> {
        let expanded = crate::expand(text, variable);
        let note = if expanded == text { "" } else { " (after expanding environment variables)" };
        Self::parse_with_note(&expanded, note)
    }

    fn parse_with_note(text: &str, note: &str) -> Result<Self, JsonError> {
        // Syntax errors of serde_json give a position and never quote the input.
        let syntax = |error| JsonError::new(Problem::Syntax(format!("{error}{note}")));
        serde_json::from_str(text).map(Self).map_err(syntax)
    }

    /// Converts the document to `T`.
    ///
    /// # Errors
    /// A required key is missing, or a value has the wrong type or is out of range.
    pub fn read<T: DeserializeOwned>(&self) -> Result<Parsed<T>, JsonError> {
        let unknown_keys = RefCell::default();
        let value = T::deserialize(NodeDeserializer::root(&self.0, &unknown_keys))?;
        Ok(Parsed { value, unknown_keys: unknown_keys.into_inner() })
    }
}

impl<T> Parsed<T> {
    /// Removes these paths from the unknown keys. For keys that are valid in the file but have no effect.
    #[must_use]
    pub fn allowing(mut self, paths: &[&str]) -> Self {
        self.unknown_keys.retain(|key| {
            let path = key.path();
            !paths.iter().any(|allowed| allowed.eq_ignore_ascii_case(&path))
        });
        self
    }

    /// Returns the value.
    ///
    /// # Errors
    /// There are unknown keys. The error names all of them.
    pub fn strict(self) -> Result<T, JsonError> {
        if self.unknown_keys.is_empty() {
            return Ok(self.value);
        }
        Err(JsonError::new(Problem::UnknownKeys(self.unknown_keys)))
    }
}

/// Whether a key is one of the usual substitutes for a comment, which JSON lacks: it begins with `_`, `#` or `//`, is
/// `$schema`, or has a word such as `comment` or `note`.
pub fn is_comment_key(key: &str) -> bool {
    const PREFIXES: [&str; 4] = ["_", "#", "//", "$schema"];
    const WORDS: [&str; 5] = ["comment", "comments", "description", "note", "notes"];

    let key = key.to_ascii_lowercase();
    let mut words = key.split(|character: char| !character.is_ascii_alphabetic());
    PREFIXES.iter().any(|prefix| key.starts_with(prefix)) || words.any(|word| WORDS.contains(&word))
}

impl UnknownKey {
    /// The full path of the key, such as `sub.bukcet`.
    pub fn path(&self) -> String {
        key_path(&self.parent, &self.name)
    }

    /// Whether the key is below the top level of the document.
    pub fn is_nested(&self) -> bool {
        !self.parent.is_empty()
    }
}

impl fmt::Display for UnknownKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, accepted) = (self.path(), self.accepted.join(", "));
        write!(f, "unknown key {path:?}; the accepted keys are {accepted}")
    }
}

fn key_path(parent: &str, key: &str) -> String {
    if parent.is_empty() { key.to_owned() } else { format!("{parent}.{key}") }
}

impl JsonError {
    fn new(problem: Problem) -> Self {
        Self { path: String::new(), problem }
    }

    /// Sets the path, unless a more deeply nested value has already set it.
    fn at(mut self, path: &str) -> Self {
        if self.path.is_empty() {
            path.clone_into(&mut self.path);
        }
        self
    }
}

impl fmt::Display for JsonError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match &self.problem {
            Problem::Syntax(reason) => write!(f, "invalid JSON: {reason}"),
            Problem::MissingKey(key) => write!(f, "{:?} is missing", key_path(path, key)),
            Problem::UnknownKeys(keys) => {
                let keys: Vec<_> = keys.iter().map(ToString::to_string).collect();
                write!(f, "{}. To keep a key as a comment, begin it with _", keys.join("; "))
            }
            Problem::Expected(what) if path.is_empty() => {
                write!(f, "the top-level value must be {what}")
            }
            Problem::Expected(what) => write!(f, "{path:?} must be {what}"),
            Problem::Invalid(reason) if path.is_empty() => f.write_str(reason),
            Problem::Invalid(reason) => write!(f, "{path:?}: {reason}"),
        }
    }
}

impl std::error::Error for JsonError {}

/// Serde's default messages would quote the value.
impl de::Error for JsonError {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        Self::new(Problem::Invalid(reason.to_string()))
    }

    fn invalid_type(_: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::new(Problem::Expected(expected.to_string()))
    }

    fn invalid_value(_: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::new(Problem::Expected(expected.to_string()))
    }

    fn missing_field(key: &'static str) -> Self {
        Self::new(Problem::MissingKey(key))
    }
}

#[cfg(test)]
mod tests;
