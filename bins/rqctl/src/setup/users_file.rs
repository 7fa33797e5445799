//! Edits a users file, keeping whatever it does not change. As for a node, keys match regardless of case, and of two
//! entries or keys with the same name the last one counts.

use std::path::Path;

use rq_security::{Error, Users};
use rq_terminal::failure::{Exit, Failure};
use serde_json::{Map, Value, json};

use super::files;

/// The usual name of the file.
pub(crate) const USERS: &str = "users.json";
/// The user whose permissions every client has.
pub(crate) const EVERYONE: &str = "*";

/// The entries of a users file.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct UsersFile {
    /// The entries, in the order of the file.
    pub(crate) entries: Vec<UserEntry>,
}

/// One user.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct UserEntry(Map<String, Value>);

impl UsersFile {
    /// Reads a file that a node would accept. A command that `repairs_passwords` may also read one that a node would
    /// refuse only for its passwords.
    pub(crate) fn read(path: &Path, repairs_passwords: bool) -> Result<Self, Failure> {
        let text = files::read(path)?;
        match Users::open(path) {
            Ok(_) => {}
            Err(Error::UnsafePasswords { .. }) if repairs_passwords => {}
            Err(error) => return Err(Failure::new(Exit::Invalid, error.to_string())),
        }
        let entries: Option<Vec<Option<Map<String, Value>>>> = serde_json::from_str(&text)
            .map_err(|error| Failure::new(Exit::Invalid, format!("{}: {error}", path.display())))?;
        Ok(Self { entries: entries.into_iter().flatten().flatten().map(UserEntry).collect() })
    }

    /// The entry that is in effect for a user.
    pub(crate) fn find(&mut self, name: &str) -> Option<&mut UserEntry> {
        self.entries.iter_mut().rfind(|entry| entry.name() == name)
    }

    /// The text of the file, with one user per line.
    pub(crate) fn text(&self) -> String {
        let lines = self.entries.iter().map(|entry| format!("\n  {}", json!(entry.0)));
        format!("[{}\n]\n", lines.collect::<Vec<_>>().join(","))
    }
}

impl UserEntry {
    /// Creates an entry.
    pub(crate) fn new(name: &str, hash: Option<&str>, permissions: &[&str]) -> Self {
        let mut entry = Self(Map::new());
        entry.set("username", json!(name));
        entry.set("perms", json!(permissions));
        if let Some(hash) = hash {
            entry.set_password(hash);
        }
        entry
    }

    /// The user name.
    pub(crate) fn name(&self) -> &str {
        self.get("username").as_str().unwrap_or_default()
    }

    /// How the password is stored: `hashed`, `plain` or `none`.
    pub(crate) fn password_kind(&self) -> &'static str {
        match self.get("password").as_str().unwrap_or_default() {
            "" => "none",
            password if password.starts_with("$argon2id$") => "hashed",
            _ => "plain",
        }
    }

    /// The names of the user's permissions.
    pub(crate) fn permissions(&self) -> Vec<String> {
        let names = self.get("perms").as_array().into_iter().flatten();
        names.filter_map(Value::as_str).map(str::to_owned).collect()
    }

    /// Replaces the password with a hash.
    pub(crate) fn set_password(&mut self, hash: &str) {
        self.set("password", json!(hash));
    }

    /// Replaces the permissions.
    pub(crate) fn set_permissions(&mut self, permissions: &[String]) {
        self.set("perms", json!(permissions));
    }

    fn get(&self, key: &str) -> &Value {
        let is_set =
            |(name, value): &(&String, &Value)| name.eq_ignore_ascii_case(key) && !value.is_null();
        self.0.iter().rfind(is_set).map_or(&Value::Null, |(_, value)| value)
    }

    fn set(&mut self, key: &str, value: Value) {
        self.0.retain(|name, _| name == key || !name.eq_ignore_ascii_case(key));
        self.0.insert(key.to_owned(), value);
    }
}
