//! The value of a flag that is either the path of a JSON file or inline JSON.

use std::{fmt, fs, io, path::PathBuf};

/// Where a JSON configuration comes from. `Display` and `Debug` never show inline text, which may hold secrets.
#[derive(Clone)]
pub enum JsonSource {
    /// The path of a file.
    File(PathBuf),
    /// The text itself.
    Inline(String),
}

impl JsonSource {
    /// Classifies a flag's value; `None` if it is empty.
    pub(super) fn of(value: &str) -> Option<Self> {
        if value.trim_start().starts_with('{') && fs::metadata(value).is_err() {
            return Some(Self::Inline(value.to_owned()));
        }
        (!value.is_empty()).then(|| Self::File(value.into()))
    }

    /// Returns the JSON text, not yet decoded.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        match self {
            Self::File(path) => fs::read(path),
            Self::Inline(text) => Ok(text.clone().into_bytes()),
        }
    }
}

impl fmt::Display for JsonSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(formatter, "{}", path.display()),
            Self::Inline(_) => formatter.write_str("(inline)"),
        }
    }
}

impl fmt::Debug for JsonSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}
