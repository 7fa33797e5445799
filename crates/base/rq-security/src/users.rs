//! The users of the credentials file, and permission checks against them.
//!
//! The file is a JSON array of objects with `username`, `password` and `perms`, read by [`rq_text::json`]. A missing key
//! is empty; nothing is inherited from the previous entry.
//! A file is refused if it has an unknown key, two entries with the same name, or a password that is probably not the intended one.
//!
//! Permission checks reload a changed file, at most once a second. An invalid file leaves the old users in place and is
//! reported once.

mod login;

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::Read as _,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock, PoisonError, RwLock},
    time::Duration,
};

use aws_lc_rs::digest::{SHA256, digest};
use rq_sql::grants::TableGrants;
use rq_text::json::{Document, JsonError, Parsed};
use serde::{Deserialize, Serialize};

use self::login::Login;
use crate::{
    credentials::Credentials,
    error::Error,
    hash_queue::PendingHash,
    password::{HASH_PREFIX, Secret, Verifier},
    permission::{Access, Grants},
    watch::{CHECK_INTERVAL, Refresh, Watch},
};

/// The maximum size of a credentials file.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The user whose permissions every caller has, with or without credentials.
const EVERYBODY: &str = "*";

/// The prefixes of password hashes other than Argon2id.
const UNSUPPORTED_HASHES: [&str; 10] =
    ["$2a$", "$2b$", "$2y$", "$argon2i$", "$argon2d$", "$scrypt$", "$apr1$", "$5$", "$6$", "$y$"];

/// The result of a permission check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessDecision {
    /// The operation is allowed.
    Allow,
    /// For [`Access::Sql`]: the caller may run the statements that these grants allow.
    Restrict(Arc<TableGrants>),
    /// The operation is denied, because the credentials are missing or wrong.
    Deny,
    /// The operation is denied for this reason, which is not the password. The text is ASCII.
    Forbid(String),
    /// Too many passwords are waiting for verification. The caller may retry shortly.
    Busy,
}

/// The grants of the users file, for a review of the cluster.
#[derive(Clone, Debug, Default, Serialize)]
pub struct GrantReport {
    /// Each grant, with one of the users who have it.
    pub grants: BTreeMap<String, String>,
    /// The grants of each user that has any.
    pub by_user: BTreeMap<String, Vec<String>>,
    /// The users with a permission that bypasses their grants, and that permission.
    pub bypassed: BTreeMap<String, &'static str>,
}

/// Authenticates callers and checks their permissions.
///
/// - Without a credentials file, everything is allowed.
/// - A decision never depends on time or on earlier failures, only on the file and the caller.
/// - All methods may be called from many threads at once.
pub struct Users {
    source: Option<UsersFile>,
}

struct UsersFile {
    path: PathBuf,
    watch: Watch,
    verifier: Verifier,
    table: RwLock<Arc<UserTable>>,
}

#[derive(Default)]
struct UserTable {
    everybody: Grants,
    /// The costliest hash in the file, if any. Unknown names, and wrong passwords that cost less, are verified against
    /// it, so that they take as long.
    decoy: Option<Secret>,
    users: HashMap<String, User>,
    /// The users whose password is empty.
    without_password: Vec<String>,
    /// See [`Users::digest`].
    digest: String,
    /// Whether any password is stored as plain text.
    has_plain_passwords: bool,
    report: GrantReport,
}

struct User {
    secret: Secret,
    permissions: Grants,
    /// The same together with those of everybody. They are combined at the first request, because doing so for all
    /// users would take their number times the grants of everybody.
    combined: OnceLock<Grants>,
}

/// How the credentials file stores a user's password.
pub enum StoredPassword {
    /// The password itself.
    Plain(Credentials),
    /// A hash; the password cannot be recovered.
    Hashed,
    /// There is no file, or no such user.
    NoUser,
}

impl Users {
    /// Creates the checker for a node without a credentials file. It allows everything.
    pub fn unrestricted() -> Self {
        Self { source: None }
    }

    /// Loads a credentials file. Fails if it cannot be read, is malformed, or holds an invalid hash or an unsafe password.
    pub fn open(path: impl Into<PathBuf>) -> Result<Self, Error> {
        Self::open_watched(path.into(), CHECK_INTERVAL)
    }

    fn open_watched(path: PathBuf, interval: Duration) -> Result<Self, Error> {
        let verifier =
            Verifier::new().map_err(|reason| Error::BadUsers { path: path.clone(), reason })?;
        let watch = Watch::new(vec![path.clone()], interval);
        let table = RwLock::new(Arc::new(load(&path, &verifier)?));
        Ok(Self { source: Some(UsersFile { path, watch, verifier, table }) })
    }

    /// Describes the grants; `None` if the file has none.
    pub fn grant_report(&self) -> Option<GrantReport> {
        let table = self.source.as_ref()?.current();
        (!table.report.grants.is_empty()).then(|| table.report.clone())
    }

    /// Why the file was rejected when it last changed, if it was.
    pub fn reload_failure(&self) -> Option<String> {
        let source = self.source.as_ref()?;
        source.current();
        source.watch.failure()
    }

    /// The users whose password is empty, except `*`.
    pub fn without_password(&self) -> Vec<String> {
        let Some(source) = &self.source else { return Vec::new() };
        source.table.read().unwrap_or_else(PoisonError::into_inner).without_password.clone()
    }

    /// A digest of the names, permissions and password hashes, for comparing nodes; `None` without a file.
    ///
    /// It does not depend on order or formatting. It omits plain passwords, which could otherwise be guessed from it.
    pub fn digest(&self) -> Option<String> {
        Some(self.source.as_ref()?.current().digest.clone())
    }

    /// Whether the file holds plain passwords that every user of this machine can read.
    pub fn exposes_passwords(&self) -> bool {
        let Some(source) = &self.source else { return false };
        source.current().has_plain_passwords && is_world_readable(&source.path)
    }

    /// Reads a user's password from the file, for a node that presents it to others as its own.
    ///
    /// # Errors
    /// Fails if the file cannot be read or is not a credentials file.
    pub fn stored_password(&self, username: &str) -> Result<StoredPassword, Error> {
        let Some(source) = &self.source else { return Ok(StoredPassword::NoUser) };
        let entries = read_entries(&source.path)?.value;
        let entry = entries.iter().find(|entry| entry.username == username);
        Ok(match entry.map(UserEntry::password) {
            None => StoredPassword::NoUser,
            Some(password) if password.starts_with(HASH_PREFIX) => StoredPassword::Hashed,
            Some(password) => Credentials::new(username, password)
                .map_or(StoredPassword::NoUser, StoredPassword::Plain),
        })
    }

    /// Whether there is a credentials file.
    pub fn is_restricted(&self) -> bool {
        self.source.is_some()
    }

    /// Checks whether the caller has a permission. Waits if that takes a password hash, which takes
    /// tens of milliseconds, and more under many attempts.
    pub async fn authorize(
        &self,
        credentials: Option<&Credentials>,
        access: impl Into<Access>,
    ) -> AccessDecision {
        self.decide(credentials, Some(&access.into())).await
    }

    /// Like [`Self::authorize`], but checks only the password.
    pub async fn authenticate(&self, credentials: &Credentials) -> AccessDecision {
        self.decide(Some(credentials), None).await
    }

    /// Like [`Self::authorize`], but blocks the thread while it waits.
    pub fn check(
        &self,
        credentials: Option<&Credentials>,
        access: impl Into<Access>,
    ) -> AccessDecision {
        let Some(source) = &self.source else { return AccessDecision::Allow };
        let access = access.into();
        let login = Login::new(source, credentials, Some(&access));
        login
            .decide_at_once()
            .unwrap_or_else(|| login.decide_after(login.submit().map(PendingHash::block)))
    }

    /// Like [`Self::authorize`], but returns `None` instead of waiting for a password hash.
    ///
    /// Successful verifications are cached, so this nearly always returns a decision.
    pub fn check_at_once(
        &self,
        credentials: Option<&Credentials>,
        access: impl Into<Access>,
    ) -> Option<AccessDecision> {
        let Some(source) = &self.source else { return Some(AccessDecision::Allow) };
        Login::new(source, credentials, Some(&access.into())).decide_at_once()
    }

    /// The number of requests that wait for a password hash. They hold almost no resources.
    pub fn waiting_requests(&self) -> usize {
        self.source.as_ref().map_or(0, |source| source.verifier.queue.waiting_requests())
    }

    async fn decide(
        &self,
        credentials: Option<&Credentials>,
        access: Option<&Access>,
    ) -> AccessDecision {
        let Some(source) = &self.source else { return AccessDecision::Allow };
        let login = Login::new(source, credentials, access);
        if let Some(decision) = login.decide_at_once() {
            return decision;
        }

        let is_match = match login.submit() {
            // Boxed, to keep the future of every request small.
            Some(pending) => Some(Box::pin(pending.wait()).await),
            None => None,
        };
        login.decide_after(is_match)
    }
}

/// Decides for the holder of `grants`; `None` if they do not cover the access at all.
fn judge(grants: &Grants, access: &Access) -> Option<AccessDecision> {
    if grants.allow(access) {
        Some(AccessDecision::Allow)
    } else if grants.allow_restricted(access) {
        Some(AccessDecision::Restrict(Arc::clone(&grants.tables)))
    } else {
        None
    }
}

impl UsersFile {
    /// Returns the current users, reloading the file if it has changed.
    fn current(&self) -> Arc<UserTable> {
        let refresh = self.watch.refresh(|| {
            let table = Arc::new(load(&self.path, &self.verifier)?);
            *self.table.write().unwrap_or_else(PoisonError::into_inner) = table;
            Ok::<(), Error>(())
        });
        match refresh {
            Refresh::Unchanged => {}
            Refresh::Loaded => {
                tracing::info!(
                    component = "auth",
                    "credentials reloaded from {}",
                    self.path.display()
                );
            }
            Refresh::Failed(error) => {
                tracing::error!(
                    component = "auth",
                    "failed to reload credentials, the previous ones stay in use: {error}"
                );
            }
        }
        Arc::clone(&self.table.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl UserTable {
    /// Lists the grants, and the permissions that bypass them.
    fn describe_grants(&mut self) {
        for (name, user) in self.users.iter().collect::<BTreeMap<_, _>>() {
            for grant in user.permissions.tables.iter() {
                self.report.grants.entry(grant.to_string()).or_insert_with(|| name.clone());
                self.report.by_user.entry(name.clone()).or_default().push(grant.to_string());
            }
            if let Some(permission) = user.permissions.bypassing_permission(&self.everybody) {
                self.report.bypassed.insert(name.clone(), permission.name());
            }
        }
    }
}

fn load(path: &Path, verifier: &Verifier) -> Result<UserTable, Error> {
    let invalid = |reason: String| Error::BadUsers { path: path.to_owned(), reason };
    let parsed = read_entries(path)?;

    // Unknown keys and unsafe passwords are reported together.
    let mut refusals: Vec<_> = parsed.value.iter().filter_map(UserEntry::refusal).collect();
    let entries = match parsed.strict() {
        Ok(entries) => entries,
        Err(error) => {
            refusals.insert(0, error.to_string());
            return Err(invalid(refusals.join("; ")));
        }
    };

    if let Some(repetition) = find_repeated_name(&entries) {
        refusals.insert(0, repetition);
        return Err(invalid(refusals.join("; ")));
    }

    let mut table = UserTable::default();
    for (index, entry) in entries.iter().enumerate() {
        let UserEntry { username, .. } = entry;
        let permissions = Grants::parse(&entry.perms)
            .map_err(|reason| invalid(format!("user number {}: perms: {reason}", index + 1)))?;
        let secret = verifier.store(entry.password()).map_err(|reason| Error::BadPasswordHash {
            path: path.to_owned(),
            username: username.clone(),
            reason,
        })?;
        entry.warn(path);
        if username == EVERYBODY {
            table.everybody = permissions.with(&Grants::default());
        } else if entry.password().is_empty() {
            table.without_password.push(username.clone());
        }
        table
            .users
            .insert(username.clone(), User { secret, permissions, combined: OnceLock::new() });
    }
    if !refusals.is_empty() {
        return Err(Error::UnsafePasswords { path: path.to_owned(), reason: refusals.join("; ") });
    }

    table.describe_grants();
    let costliest = table.users.values().map(|user| &user.secret).max_by_key(|one| one.cost());
    table.decoy = costliest.and_then(Secret::decoy);
    table.digest = digest_of(&table.users);
    table.has_plain_passwords = entries.iter().map(UserEntry::password).any(is_plain);
    if table.has_plain_passwords && is_world_readable(path) {
        tracing::warn!(
            component = "auth",
            "{} is world-readable and holds plain passwords: restrict it with chmod, or hash them \
             with rqctl user passwd",
            path.display()
        );
    }
    Ok(table)
}

/// Describes the first name that two entries share. An entry without a name is nobody's.
fn find_repeated_name(entries: &[UserEntry]) -> Option<String> {
    let mut numbers = HashMap::new();
    entries.iter().zip(1_usize..).find_map(|(UserEntry { username, .. }, number)| {
        let first = numbers.insert(username, number).filter(|_| !username.is_empty())?;
        Some(format!(
            "entries {first} and {number} are both for user {username:?}: rename or remove one \
             (earlier releases used the last one)"
        ))
    })
}

fn is_plain(password: &str) -> bool {
    !password.is_empty() && !password.starts_with(HASH_PREFIX)
}

fn is_world_readable(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.mode() & 0o004 != 0)
}

/// Nodes of different versions compare the result, so its definition must not change.
fn digest_of(users: &HashMap<String, User>) -> String {
    let mut text = String::new();
    for (name, user) in users.iter().collect::<BTreeMap<_, _>>() {
        let hash = if let Secret::Hash(hash) = &user.secret { hash.as_str() } else { "" };
        let held = user.permissions.names();
        text.push_str(&format!("{name}\0{hash}\0{}\0", held.join(",")));
    }
    let sum = digest(&SHA256, text.as_bytes());
    format!("{:016x}", sum.as_ref()[..8].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
}

/// Reads the entries of a credentials file.
fn read_entries(path: &Path) -> Result<Parsed<Vec<UserEntry>>, Error> {
    let invalid = |reason: String| Error::BadUsers { path: path.to_owned(), reason };
    let invalid_json = |error: JsonError| invalid(error.to_string());
    let bytes = read(path)?;
    let text = rq_text::decode(&bytes).map_err(|error| invalid(error.to_string()))?;
    let document = Document::parse(text).map_err(invalid_json)?;
    document.read().map_err(invalid_json)
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    let unreadable = |error: std::io::Error| Error::Unreadable {
        path: path.to_owned(),
        reason: error.to_string(),
    };
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(Error::TooLarge { path: path.to_owned(), limit_bytes: FILE_BYTES_MAX });
    }
    Ok(bytes)
}

/// One object of the file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct UserEntry {
    username: String,
    password: Option<String>,
    perms: Vec<String>,
}

impl UserEntry {
    fn password(&self) -> &str {
        self.password.as_deref().unwrap_or_default()
    }

    /// Says why the entry would admit others than its author intends. Never quotes the password.
    fn refusal(&self) -> Option<String> {
        let username = &self.username;
        if username.is_empty() || username == EVERYBODY {
            return None;
        }

        let Some(password) = &self.password else {
            return Some(format!(
                "user {username:?} has no \"password\", so anyone could log in as that user: set one \
                 with rqctl user passwd, or write \"password\": \"\" if that is intended"
            ));
        };
        let resemblance = if is_placeholder(password) {
            "a variable, which is not replaced in this file"
        } else if UNSUPPORTED_HASHES.iter().any(|prefix| password.starts_with(prefix)) {
            "a type of hash that is not supported"
        } else {
            return None;
        };
        Some(format!(
            "the password of user {username:?} looks like {resemblance}, so that text itself would \
             be the password: set the password with rqctl user passwd"
        ))
    }

    /// Warns about entries that are valid but probably unintended.
    fn warn(&self, path: &Path) {
        let (file, username) = (path.display(), &self.username);
        if username.is_empty() {
            tracing::warn!(
                component = "auth",
                "{file}: an entry has no \"username\", so nobody can log in with it"
            );
        } else if self.password.as_deref() == Some("") && username != EVERYBODY {
            tracing::warn!(component = "auth", "{file}: user {username:?} has an empty password");
        }
    }
}

/// Whether a password contains `${NAME}`, or consists of `$NAME`, `%NAME%`, `$(…)` or `{{…}}`.
/// Without braces, the name must be in capitals, or contain `_`, `pass` or `pw`.
fn is_placeholder(password: &str) -> bool {
    let starts_name = |first: char| first.is_ascii_alphabetic() || first == '_';
    let has_braced_variable = password
        .split("${")
        .skip(1)
        .any(|rest| rest.starts_with(starts_name) && rest.contains('}'));
    let name = password.strip_prefix('$').or_else(|| password.strip_prefix('%')?.strip_suffix('%'));
    let is_bare_variable = name.is_some_and(|name| {
        let lowercase = name.to_ascii_lowercase();
        name.starts_with(starts_name)
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
            && (!name.bytes().any(|byte| byte.is_ascii_lowercase())
                || ["_", "pass", "pw"].iter().any(|part| lowercase.contains(part)))
    });
    let is_enclosed = |start, end| password.starts_with(start) && password.ends_with(end);
    has_braced_variable || is_bare_variable || is_enclosed("$(", ")") || is_enclosed("{{", "}}")
}

#[cfg(test)]
mod tests;
