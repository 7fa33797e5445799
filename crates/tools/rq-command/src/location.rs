//! The location of a backup, a directory of backups or an archive, as a command line names it.

use std::{
    ffi::OsString,
    fmt,
    path::{Path, PathBuf},
};

use clap::builder::{
    PathBufValueParser, TryMapValueParser, TypedValueParser as _, ValueParserFactory,
};
use rq_blob::{Provider, split_query};
use rq_terminal::failure::{Exit, Failure};
use serde::{Serialize, Serializer};

/// A stream, a local path or the URL of a store. It need not exist, and displays in the form that commands accept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Location {
    /// Standard input or output, which is named `-`.
    #[default]
    Stream,
    /// A local file or directory.
    Local(PathBuf),
    /// An object or a prefix. The URL keeps its parameters wherever it is passed or printed.
    Url(String),
}

/// Refuses a destination of the form `USER@HOST:PATH`, which would be written on this machine.
pub fn refuse_scp_syntax(name: &str) -> Result<(), Failure> {
    let Some((host, path)) = name.split_once(':') else { return Ok(()) };
    let is_digit = |character: char| character.is_ascii_digit();
    let is_time = host.ends_with(is_digit) && path.starts_with(is_digit);
    if is_time || !host.contains('@') || host.contains('/') {
        return Ok(());
    }
    let message = format!(
        "{name} would be a local name; for another host, use sftp://USER@HOST/PATH, and for this one, ./{name}"
    );
    Err(Failure::new(Exit::Usage, message))
}

impl Location {
    /// Parses an argument.
    ///
    /// # Errors
    /// It is a mistyped URL, or one with an unsupported scheme.
    pub fn parse(argument: PathBuf) -> Result<Self, &'static str> {
        let text = argument.to_str().unwrap_or_default();
        match text.split_once("://") {
            None if rq_blob::is_mistyped_url(text) => {
                Err("a URL has two slashes, as in s3://BUCKET/NAME")
            }
            Some(("ssh" | "scp", _)) => Err(
                "use sftp://USER@HOST/PATH, or a pipe: rqctl backup create - | ssh HOST 'cat > FILE'",
            ),
            Some((scheme, _)) if scheme != "file" && Provider::of_url(text).is_none() => Err(
                "expected a path, or a URL that starts with s3://, gs://, az://, sftp://, webdav:// or webdavs://",
            ),
            _ => Ok(Self::of(argument)),
        }
    }

    /// Like [`Self::parse`], for a location that a node or a profile supplies. Anything but `-` and a URL is a path.
    pub fn of(location: impl Into<PathBuf>) -> Self {
        let path = location.into();
        let text = path.to_str().unwrap_or_default();
        if text == "-" {
            Self::Stream
        } else if Provider::of_url(text).is_some() {
            Self::Url(text.to_owned())
        } else if let Some(rest) = text.strip_prefix("file://") {
            Self::Local(rest.strip_prefix("localhost").unwrap_or(rest).into())
        } else {
            Self::Local(path)
        }
    }

    /// The path of a local file or directory.
    pub fn local(&self) -> Option<&Path> {
        if let Self::Local(path) = self { Some(path) } else { None }
    }

    /// Whether this is standard input or output.
    pub fn is_stream(&self) -> bool {
        *self == Self::Stream
    }

    /// The name of an input in messages.
    pub fn input_name(&self) -> String {
        if self.is_stream() { "standard input".to_owned() } else { self.to_string() }
    }

    /// The path, or the URL without its parameters.
    pub fn bare(&self) -> String {
        if let Self::Url(url) = self { split_query(url).0.to_owned() } else { self.to_string() }
    }

    /// The last component. It is empty if the location ends with `/`, or if that component is not UTF-8.
    pub fn file_name(&self) -> &str {
        let text = match self {
            Self::Stream => "-",
            Self::Local(path) => {
                let last = path.as_os_str().as_encoded_bytes().rsplit(|byte| *byte == b'/').next();
                last.and_then(|name| str::from_utf8(name).ok()).unwrap_or_default()
            }
            Self::Url(url) => split_query(url).0,
        };
        text.rsplit('/').next().unwrap_or_default()
    }

    /// The file name without a compression suffix.
    pub fn uncompressed_name(&self) -> PathBuf {
        let name = PathBuf::from(self.file_name());
        let is_compressed =
            name.extension().is_some_and(|ending| ending == "gz" || ending == "zst");
        if is_compressed { name.with_extension("") } else { name }
    }

    /// The directory or prefix that contains a file, with a final `/`.
    pub fn parent(&self) -> Self {
        match self {
            Self::Stream => Self::Stream,
            Self::Local(path) => {
                let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
                Self::Local(parent.unwrap_or(Path::new(".")).join(""))
            }
            Self::Url(url) => {
                let (object, query) = split_query(url);
                let name_start = object.len() - self.file_name().len();
                Self::Url(format!("{}{query}", &object[..name_start]))
            }
        }
    }

    /// The file with this name in a directory or prefix.
    pub fn join(&self, name: &str) -> Self {
        match self {
            Self::Stream => Self::Stream,
            Self::Local(path) => Self::Local(path.join(name)),
            Self::Url(url) => {
                let (prefix, query) = split_query(url);
                Self::Url(format!("{}/{name}{query}", prefix.trim_end_matches('/')))
            }
        }
    }
}

impl From<&Path> for Location {
    fn from(path: &Path) -> Self {
        Self::Local(path.to_owned())
    }
}

impl From<Location> for OsString {
    fn from(location: Location) -> Self {
        match location {
            Location::Local(path) => path.into(),
            other => other.to_string().into(),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stream => f.pad("-"),
            Self::Local(path) => path.display().fmt(f),
            Self::Url(url) => f.pad(url),
        }
    }
}

impl Serialize for Location {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl ValueParserFactory for Location {
    type Parser = TryMapValueParser<PathBufValueParser, fn(PathBuf) -> Result<Self, &'static str>>;

    fn value_parser() -> Self::Parser {
        PathBufValueParser::new().try_map(Self::parse)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_argument_is_a_stream_a_path_or_a_url() {
        let parse = |text: &str| Location::parse(text.into());
        assert_eq!(parse("-"), Ok(Location::Stream));
        assert_eq!(parse("./-"), Ok(Location::Local("./-".into())));
        assert_eq!(parse("file://localhost/a"), Ok(Location::Local("/a".into())));
        assert_eq!(parse("gs://b/a"), Ok(Location::Url("gs://b/a".to_owned())));
        for mistyped in ["s3:/b/a", "scp://host/a", "https://host/a"] {
            assert!(parse(mistyped).is_err(), "{mistyped}");
        }
    }

    #[test]
    fn only_a_url_has_parameters_and_its_neighbors_keep_them() {
        for (text, name, parent, neighbor) in [
            ("a.db", "a.db", "./", "./b"),
            ("/a?x=1", "a?x=1", "/", "/b"),
            ("s3://k/d/a", "a", "s3://k/d/", "s3://k/d/b"),
            ("s3://k/a?ca-file=/c", "a", "s3://k/?ca-file=/c", "s3://k/b?ca-file=/c"),
        ] {
            let location = Location::of(text);
            assert_eq!(location.file_name(), name);
            assert_eq!(location.parent().to_string(), parent);
            assert_eq!(location.parent().join("b").to_string(), neighbor);
        }
    }
}
