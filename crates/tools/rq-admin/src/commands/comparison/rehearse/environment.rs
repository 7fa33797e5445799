//! Redirects the variables that could lead a migration tool to the real cluster.
//!
//! A variable must be set, and not empty, or loaders of `.env` files would fill it from the file.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
};

/// The variables in which tools conventionally look for their database. They are always set,
/// because a tool may read them from a file that is not found here.
const USUAL_VARIABLES: [&str; 12] = [
    "DATABASE_URL",
    "DATABASE_AUTH_TOKEN",
    "DB_URL",
    "GOOSE_DBSTRING",
    "LIBSQL_URL",
    "LIBSQL_AUTH_TOKEN",
    "RQLITE_URL",
    "SQLALCHEMY_DATABASE_URI",
    "TURSO_URL",
    "TURSO_CONNECTION_URL",
    "TURSO_DATABASE_URL",
    "TURSO_AUTH_TOKEN",
];

/// The prefixes of further variables that are redirected if they are defined.
const DATABASE_PREFIXES: [&str; 5] =
    ["DATABASE_URL", "DATABASE_AUTH_TOKEN", "LIBSQL_", "RQLITE_", "TURSO_"];

/// A larger file is not taken for configuration.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// How to connect to the copy.
pub(super) struct CopyAddress<'a> {
    /// `HOST:PORT`.
    pub(super) host: &'a str,
    pub(super) user: &'a str,
    pub(super) password: &'a str,
}

impl CopyAddress<'_> {
    pub(super) fn token(&self) -> String {
        format!("{}:{}", self.user, self.password)
    }

    /// The value of a variable for the copy, in the form of the old value.
    fn value_of(&self, name: &str, old: &str) -> String {
        let (host, port) = self.host.rsplit_once(':').unwrap_or_default();
        match name.rsplit('_').next().unwrap_or_default() {
            _ if old.contains("://") => self.url_like(old),
            "TOKEN" => self.token(),
            "USER" | "USERNAME" => self.user.to_owned(),
            "PASSWORD" => self.password.to_owned(),
            "PORT" => port.to_owned(),
            "HOST" if !old.contains(':') => host.to_owned(),
            "URL" | "URI" | "DBSTRING" => format!("http://{}", self.host),
            _ if old.contains(':') => self.host.to_owned(),
            _ => String::new(),
        }
    }

    /// Keeps a URL's driver, its path, and the place of its credentials. The copy has no TLS.
    fn url_like(&self, old: &str) -> String {
        let (scheme, rest) = old.split_once("://").unwrap_or_default();
        let is_driver = scheme.starts_with("sqlite+libsql") || scheme.contains("rqlite");
        let scheme = if is_driver { scheme } else { "http" };
        // Other members may follow in a list, or in the query.
        let location = rest.split(['?', ',', ' ']).next().unwrap_or_default();
        let (credentials, location) = match location.rsplit_once('@') {
            Some((_, location)) => (self.token() + "@", location),
            None => (String::new(), location),
        };
        let path = location.find('/').map_or("", |start| &location[start..]);
        let mut url = format!("{scheme}://{credentials}{}{path}", self.host);
        if rest.contains("authToken=") {
            url += &format!("?authToken={}", self.token());
        }
        url
    }
}

/// Finds the address of the cluster that a text names. `addresses` have the form `HOST:PORT`.
pub(super) fn find_address<'a>(text: &str, addresses: &'a [String]) -> Option<&'a String> {
    let text = canonical(text);
    let contains = |part: &str| {
        let continues = |next: char| next.is_ascii_alphanumeric() || ".-:".contains(next);
        text.match_indices(part)
            .any(|(start, _)| !text[start + part.len()..].starts_with(continues))
    };
    addresses.iter().find(|address| {
        let address = canonical(address);
        // A URL omits the default port of its scheme.
        let host = address.strip_suffix(":443").or(address.strip_suffix(":80"));
        text.contains(&address)
            || host
                .is_some_and(|host| contains(&format!("//{host}")) || contains(&format!("@{host}")))
    })
}

fn canonical(text: &str) -> String {
    let aliases = ["localhost", "[::1]", "0.0.0.0"];
    aliases.iter().fold(text.to_lowercase(), |text, alias| text.replace(alias, "127.0.0.1"))
}

/// The variables to set for a command line, so that none leads to `addresses`.
pub(super) fn redirections(
    words: &[String],
    addresses: &[String],
    copy: &CopyAddress<'_>,
) -> BTreeMap<String, String> {
    let mut variables = Vec::new();
    for (name, value) in env::vars_os() {
        variables.push((name.to_string_lossy().into_owned(), value.to_string_lossy().into_owned()));
    }
    for text in dotenv_files(words).iter().filter_map(|path| read_configuration(path)) {
        variables.extend(text.split(['\n', '\r']).filter_map(parse_assignment));
    }
    redirect(variables, addresses, copy)
}

/// A name may have several definitions, of which the first that needs redirecting gives the form.
fn redirect(
    mut variables: Vec<(String, String)>,
    addresses: &[String],
    copy: &CopyAddress<'_>,
) -> BTreeMap<String, String> {
    variables.extend(USUAL_VARIABLES.map(|name| (name.to_owned(), String::new())));
    // An address may be split into variables such as `DB_HOST` and `DB_PORT`.
    let mut parts = Vec::new();
    for (name, port) in &variables {
        if let Some(prefix) = name.strip_suffix("_PORT")
            && addresses.iter().any(|address| address.ends_with(&format!(":{port}")))
        {
            parts.extend(
                ["HOST", "PORT", "USER", "PASSWORD"].map(|part| format!("{prefix}_{part}")),
            );
        }
    }
    let mut redirected = BTreeMap::new();
    for (name, value) in &variables {
        if USUAL_VARIABLES.contains(&name.as_str())
            || DATABASE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
            || parts.contains(name)
            || find_address(value, addresses).is_some()
        {
            redirected.entry(name.clone()).or_insert_with(|| copy.value_of(name, value));
        }
    }
    redirected
}

/// The `.env` files that the arguments name, and those in the working directory, above it, and
/// one level below it.
fn dotenv_files(words: &[String]) -> Vec<PathBuf> {
    let entries = |directory: &Path| {
        let mut paths: Vec<_> = fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
            .collect();
        paths.sort();
        paths
    };
    let current = env::current_dir().unwrap_or_default();
    let mut files: Vec<_> =
        words.iter().flat_map(|word| word.split(['=', ' '])).map(PathBuf::from).collect();
    files.extend(current.ancestors().flat_map(entries));
    files.extend(entries(&current).iter().flat_map(|directory| entries(directory)));
    files.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.contains(".env") || name == ".flaskenv" || name == ".dev.vars"
    });
    files
}

/// Reads a small regular file. Opening a named pipe would block.
pub(super) fn read_configuration(path: &Path) -> Option<String> {
    let metadata = path.metadata().ok()?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        return None;
    }
    Some(rq_text::decode_lossy(&fs::read(path).ok()?).into_owned())
}

/// Parses a line leniently, because the loaders of `.env` files differ in their syntax.
fn parse_assignment(line: &str) -> Option<(String, String)> {
    let (name, value) = line.trim_start().trim_start_matches("export ").split_once(['=', ':'])?;
    let name = name.trim().trim_matches('\'');
    let value = value.split(" #").next()?.trim().trim_matches(['"', '\'', '`']);
    let is_name = !name.is_empty()
        && name.chars().all(|letter| letter.is_alphanumeric() || "_.-".contains(letter));
    is_name.then(|| (name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_that_name_the_cluster_get_the_copy_in_the_same_form() {
        let addresses = ["127.0.0.1:4001", "db.example:443"].map(str::to_owned);
        let copy = CopyAddress { host: "copy:1", user: "u", password: "p" };
        for (file, name, expected) in [
            ("", "DATABASE_URL", Some("http://copy:1")),
            ("", "TURSO_AUTH_TOKEN", Some("u:p")),
            (
                "export A = 'http://LOCALHOST:4001/foreign-keys/off/' # x\r\n",
                "A",
                Some("http://copy:1/foreign-keys/off/"),
            ),
            (
                "A: \"libsql://db.example?authToken=secret\"",
                "A",
                Some("http://copy:1?authToken=u:p"),
            ),
            (
                "A=rqlite+pyrqlite://app:se/cret@[::1]:4001/",
                "A",
                Some("rqlite+pyrqlite://u:p@copy:1/"),
            ),
            ("A=http://other/,http://localhost:4001", "A", Some("http://copy:1/")),
            ("A=file:dev.db\nA=localhost:4001", "A", Some("copy:1")),
            ("DB_HOST=db1\nDB_PORT=4001", "DB_HOST", Some("copy")),
            ("DB_HOST=db1\nDB_PORT=4001", "DB_PORT", Some("1")),
            ("A=https://db.example.org\nA=redis://localhost:6379\n#A=localhost:4001", "A", None),
        ] {
            let redirected =
                redirect(file.lines().filter_map(parse_assignment).collect(), &addresses, &copy);
            assert_eq!(redirected.get(name).map(String::as_str), expected, "{file}");
        }
    }
}
