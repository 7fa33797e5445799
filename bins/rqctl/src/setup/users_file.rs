//! Edits a users file, keeping whatever it does not change. As for a node, keys match regardless of case, and of two
//! keys with the same name the last one counts.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use rq_security::{Error, Users};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal,
};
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

    /// Writes the file, and its unmodified copies in the host directories of `rqctl init`. Returns all their paths.
    pub(crate) fn write(&self, file: &Path) -> Result<Vec<PathBuf>, Failure> {
        let mut paths = vec![file.to_owned()];
        if !file.exists() {
            return files::create(file, &self.text(), files::SECRET).map(|()| paths);
        }
        let old = files::read(file)?;
        let hosts = if file.ends_with(USERS) {
            files::host_directories(files::parent(file))
        } else {
            Vec::new()
        };
        for copy in hosts.iter().map(|host| host.join(USERS)) {
            match files::read(&copy) {
                Ok(text) if text == old => paths.push(copy),
                Ok(_) => {
                    terminal::warn(&format!("{} differs, and was not updated", copy.display()));
                }
                Err(failure) if copy.exists() => {
                    terminal::warn(&format!("{}; that copy was not updated", failure.message));
                }
                Err(_) => {}
            }
        }
        paths.iter().try_for_each(|path| files::replace(path, &self.text()))?;
        Ok(paths)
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

    /// Whether this is the user's password.
    pub(crate) fn has_password(&self, password: &str) -> bool {
        let stored = self.get("password").as_str();
        stored.is_some_and(|stored| rq_security::is_stored_password(stored, password))
    }

    /// Whether the user may join the cluster as a voter.
    pub(crate) fn may_join_as_voter(&self) -> bool {
        self.permissions().iter().any(|permission| permission == "join" || permission == "all")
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

/// Excludes other edits of a users file until the result is dropped.
pub(crate) fn lock(file: &Path) -> Result<File, Failure> {
    let directory = files::parent(file);
    let locked = File::open(directory).and_then(|lock| lock.lock().map(|()| lock));
    locked.map_err(|error| files::failed("lock", directory, &error))
}

/// Rewrites each existing `USER.password` next to a users file. Profiles and nodes from `rqctl init` read those files.
pub(crate) fn update_password_files(
    users_files: &[PathBuf],
    user: &str,
    password: &str,
) -> Result<Vec<PathBuf>, Failure> {
    let name = format!("{user}.password");
    let paths = users_files.iter().map(|file| files::join(files::parent(file), &name));
    let paths: Vec<_> = paths.filter(|path| !user.contains('/') && path.is_file()).collect();
    for path in &paths {
        files::replace(path, &format!("{password}\n"))?;
    }
    Ok(paths)
}
