//! Merges the connection settings from flags, environment and profiles.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use clap::{Args, ValueEnum, ValueHint, builder::BoolishValueParser};
use rq_api::duration::GoDuration;
use rq_client::{Credentials, Host, Options, TimeLimits, TlsOptions};
use serde::{Deserialize, Serialize};

use crate::{
    failure::{Exit, Failure},
    keyring,
    level::ReadLevel,
    password_prompt, passwords, previous_passwords,
    status_line::Pause,
    terminal,
};

/// The default host.
const DEFAULT_HOST: &str = "localhost:4001";

/// Whether connections are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tls {
    /// Not encrypted
    Off,
    /// Encrypted; the certificate is verified only if --ca is given
    Require,
    /// Encrypted; the certificate and its host name are verified
    VerifyFull,
}

/// The switch `--fk`.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct ForeignKeysFlag {
    /// Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK;
    /// otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    #[expect(clippy::doc_markdown, reason = "the comment is the help")]
    #[arg(long = "fk", id = "fk", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = BoolishValueParser::new(), hide_possible_values = true, help_heading = "Safety")]
    pub choice: Option<bool>,
}

/// Connection settings, all optional. A profile has the same fields as the flags.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[command(next_help_heading = "Connection")]
pub struct Settings {
    /// Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    #[arg(long = "host", global = true, value_delimiter = ',', value_hint = ValueHint::Hostname)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    #[arg(short, long, global = true, value_hint = ValueHint::Username)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// File whose first line is the password; - for standard input
    #[arg(long, global = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
    /// Command that prints the password
    #[arg(long, global = true, hide_short_help = true, value_name = "COMMAND", value_hint = ValueHint::CommandString, conflicts_with = "password_file")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_command: Option<String>,
    /// TLS mode [default: determined by each host's URL scheme]
    #[arg(long, global = true, hide_short_help = true, value_name = "MODE", value_enum)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,
    /// PEM file of the CA certificates to trust instead of the system's
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// PEM file of the client certificate, for mTLS; requires --key
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert: Option<PathBuf>,
    /// PEM file of the private key for --cert
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    /// Host name to expect in the server's certificate [default: the host connected to]
    #[arg(long, global = true, hide_short_help = true, value_name = "NAME", value_hint = ValueHint::Hostname)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_name: Option<String>,
    /// Do not verify the server's certificate; allows man-in-the-middle attacks
    #[arg(long, global = true, hide_short_help = true)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
    /// The shell's initial read level. Only a profile or a URL can set it.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level: Option<ReadLevel>,
    /// Whether the shell requires confirmation for every destructive statement. Only a profile can set it.
    #[arg(skip)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub production: bool,
    /// Whether the tools enforce foreign keys, from a profile or the environment.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fk: Option<bool>,
    /// The URL of the object store for backups and the archive, with its parameters. Only a profile can set it.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<String>,
    /// The file with the private keys for encrypted backups, from a profile or the environment.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<PathBuf>,
    /// The default recipients of backups: public keys, or files of them. Only a profile can set them.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub encrypt_to: Vec<String>,
    /// The profile that was used.
    #[arg(skip)]
    #[serde(skip)]
    pub profile: Option<String>,
    /// Whether to ignore the password in the keyring, because it is about to be replaced.
    #[arg(skip)]
    #[serde(skip)]
    pub skips_keyring: bool,
}

impl Settings {
    /// Expands a URL of the form `rq://user@h1,h2/prefix?level=…&tls=…` into the individual settings.
    ///
    /// # Errors
    /// The URL is malformed, or contradicts `--tls`.
    pub fn expand_url(mut self) -> Result<Self, Failure> {
        let url = self.hosts.join(",");
        let Some(rest) = url.strip_prefix("rq://") else { return Ok(self) };
        // Do not quote the URL: it may contain a password.
        let wrong =
            |reason: &str| Failure::new(Exit::Usage, format!("invalid rq:// URL: {reason}"));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        for pair in query.split_terminator('&') {
            match pair.split_once('=') {
                Some(("level", word)) => {
                    let known = "level must be none, weak, linearizable, strong or auto";
                    self.level = self
                        .level
                        .or(Some(ReadLevel::from_str(word, false).map_err(|_| wrong(known))?));
                }
                Some(("tls", word)) => {
                    let known = "tls must be off, require or verify-full";
                    let tls = Tls::from_str(word, false).map_err(|_| wrong(known))?;
                    if *self.tls.get_or_insert(tls) != tls {
                        return Err(wrong("its tls= contradicts --tls"));
                    }
                }
                _ => return Err(wrong("the only query parameters are level= and tls=")),
            }
        }
        let (authority, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (user, hosts) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
        if rest.contains("://")
            || prefix.contains([',', '@'])
            || hosts.split(',').any(str::is_empty)
        {
            return Err(wrong("expected the form rq://user@host1,host2/prefix"));
        }
        self.hosts = hosts.split(',').map(|host| format!("{host}{prefix}")).collect();
        let first = format!("{user}{}", self.hosts[0]);
        match Host::parse(&first)?.1 {
            Some(found) if found.password.is_empty() => self.user = self.user.or(Some(found.user)),
            _ => self.hosts[0] = first,
        }
        Ok(self)
    }

    /// Reads the settings from the `RQ_*` environment variables.
    ///
    /// # Errors
    /// `RQ_FK` is not a boolean.
    pub(crate) fn from_environment() -> Result<Self, Failure> {
        let text = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let path = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let hosts = text("RQ_HOST").unwrap_or_default();
        let fk = match text("RQ_FK").map(|value| value.to_ascii_lowercase()).as_deref() {
            None => None,
            Some("true" | "on" | "yes" | "1") => Some(true),
            Some("false" | "off" | "no" | "0") => Some(false),
            Some(_) => return Err(Failure::new(Exit::Usage, "RQ_FK must be true or false")),
        };
        Ok(Self {
            fk,
            hosts: hosts.split(',').filter(|host| !host.is_empty()).map(str::to_owned).collect(),
            user: text("RQ_USER"),
            password_file: path("RQ_PASSWORD_FILE"),
            password_command: None,
            ca: path("RQ_CA"),
            cert: path("RQ_CERT"),
            key: path("RQ_KEY"),
            server_name: text("RQ_SERVER_NAME"),
            identity: path("RQ_IDENTITY"),
            ..Self::default()
        })
    }

    /// Fills in the missing settings from `others`.
    #[must_use]
    pub fn or(self, others: Self) -> Self {
        // A password belongs to its user, and a certificate to its key.
        let is_other_user =
            self.user.is_some() && others.user.is_some() && self.user != others.user;
        let has_password =
            is_other_user || self.password_file.is_some() || self.password_command.is_some();
        let has_identity = self.cert.is_some() || self.key.is_some();
        let (password_file, password_command) = if has_password {
            (self.password_file, self.password_command)
        } else {
            (others.password_file, others.password_command)
        };
        let (cert, key) =
            if has_identity { (self.cert, self.key) } else { (others.cert, others.key) };
        Self {
            hosts: if self.hosts.is_empty() { others.hosts } else { self.hosts },
            user: self.user.or(others.user),
            password_file,
            password_command,
            tls: self.tls.or(others.tls),
            ca: self.ca.or(others.ca),
            cert,
            key,
            server_name: self.server_name.or(others.server_name),
            insecure: self.insecure || others.insecure,
            level: self.level.or(others.level),
            production: self.production || others.production,
            fk: self.fk.or(others.fk),
            store: self.store.or(others.store),
            identity: self.identity.or(others.identity),
            encrypt_to: if self.encrypt_to.is_empty() {
                others.encrypt_to
            } else {
                self.encrypt_to
            },
            profile: self.profile.or(others.profile),
            skips_keyring: self.skips_keyring,
        }
    }

    /// Returns the equivalent flags, without possible secrets: credentials in URLs, and the password command.
    pub fn flags(&self) -> Vec<String> {
        let hosts = self.hosts.iter().filter_map(|name| match self.address(name).ok()? {
            (_, None) => Some(name.clone()),
            (host, Some(_)) => Some(host.to_string()),
        });
        let hosts = hosts.collect::<Vec<_>>().join(",");
        // The keys of a profile are the names of the flags.
        let keys = serde_json::to_value(self).unwrap_or_default();
        let flags = keys.as_object().into_iter().flatten().map(|(key, value)| {
            match (key.as_str(), value.as_str()) {
                ("hosts", _) => format!("--host={hosts}"),
                ("fk", _) => format!("--{key}={value}"),
                ("password-command", _) => format!("--{key}=COMMAND"),
                (_, Some(value)) => format!("--{key}={value}"),
                (_, None) => format!("--{key}"),
            }
        });
        flags.collect()
    }

    /// The first host to try, as the user wrote it.
    pub fn first_host(&self) -> &str {
        self.hosts.first().map_or(DEFAULT_HOST, String::as_str)
    }

    /// Parses a host, with the scheme that `--tls` requires.
    ///
    /// # Errors
    /// The address is invalid, or its scheme contradicts `--tls`.
    pub fn address(&self, name: &str) -> Result<(Host, Option<Credentials>), Failure> {
        let Some(tls) = self.tls else { return Ok(Host::parse(name)?) };
        let scheme = if tls == Tls::Off { "http" } else { "https" };
        let (host, credentials) = Host::parse_as(name, scheme)?;
        if host.is_https() == (tls == Tls::Off) {
            let message = format!("--tls requires {scheme}://, but the host is {host}");
            return Err(Failure::new(Exit::Usage, message));
        }
        Ok((host, credentials))
    }

    /// The flag that disables certificate verification, unless `--tls=verify-full` overrides it.
    pub fn verification_disabled_by(&self) -> Option<&'static str> {
        match self.tls {
            Some(Tls::VerifyFull) => None,
            Some(Tls::Require) if self.ca.is_none() => Some("--tls=require"),
            _ => self.insecure.then_some("--insecure"),
        }
    }

    /// Returns the hosts, and the first credentials found in their URLs.
    ///
    /// # Errors
    /// An address is invalid.
    pub fn addresses(&self) -> Result<(Vec<Host>, Option<Credentials>), Failure> {
        let mut hosts = Vec::new();
        let mut credentials = None;
        let names =
            if self.hosts.is_empty() { &[DEFAULT_HOST.to_owned()][..] } else { &self.hosts };
        for name in names {
            let (host, found) = self.address(name)?;
            hosts.push(host);
            credentials = credentials.or(found);
        }
        Ok((hosts, credentials))
    }

    /// Validates the settings, obtains the password, and returns the client's options.
    ///
    /// # Errors
    /// The settings conflict, or the password cannot be obtained.
    pub fn options(&self, limits: TimeLimits) -> Result<Options, Failure> {
        let (hosts, mut credentials) = self.addresses()?;
        if credentials.as_ref().is_some_and(|credentials| !credentials.password.is_empty()) {
            terminal::warn(
                "a password in a host's URL can be seen by other users of this machine; --password-file is safer",
            );
        }
        let without_password =
            credentials.clone().filter(|credentials| credentials.password.is_empty());
        let user = self.user.clone().or(without_password.map(|credentials| credentials.user));
        if let Some(user) = &user {
            credentials =
                Some(Credentials { user: user.clone(), password: self.password(&hosts, user)? });
        } else if self.password_file.is_some() || self.password_command.is_some() {
            return Err(Failure::new(
                Exit::Usage,
                "a password was given without a user; add --user",
            ));
        }
        let identity = match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Some((cert.clone(), key.clone())),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => {
                return Err(Failure::new(Exit::Usage, "--cert and --key must be given together"));
            }
        };
        if let Some(flag) = self.verification_disabled_by() {
            terminal::warn(&format!(
                "{flag}: certificates are not verified, so a man in the middle can read and change everything"
            ));
        }
        let (authority, server_name) = (self.ca.clone(), self.server_name.clone());
        let tls = TlsOptions {
            authority,
            identity,
            server_name,
            insecure: self.verification_disabled_by().is_some(),
        };
        let options = Options { hosts, credentials, tls, limits };
        Ok(match &self.password_file {
            Some(file) => previous_passwords::fall_back(options, file),
            None => options,
        })
    }

    fn password(&self, hosts: &[Host], user: &str) -> Result<String, Failure> {
        if let Some(path) = &self.password_file {
            return read_password(path);
        }
        if let Some(command) = &self.password_command {
            return ask_command(command);
        }
        if let Ok(password) = env::var("RQ_PASSWORD") {
            return Ok(password);
        }
        let kept = || if self.skips_keyring { None } else { keyring::find(hosts, user) };
        match passwords::find(hosts, user)?.or_else(kept) {
            Some(password) => Ok(password),
            None => password_prompt::ask_password(user),
        }
    }
}

/// Reads the first line of a file, or of standard input for `-`.
///
/// # Errors
/// The file cannot be read.
pub fn read_password(path: &Path) -> Result<String, Failure> {
    let unreadable = |reason: String| {
        Failure::new(
            Exit::Usage,
            format!("cannot read the password file {}: {reason}", path.display()),
        )
    };
    let bytes = if path == Path::new("-") {
        let _pause = Pause::begin();
        std::io::Read::bytes(std::io::stdin().lock()).collect()
    } else {
        std::fs::read(path)
    };
    let bytes = bytes.map_err(|error| unreadable(error.to_string()))?;
    let text = rq_text::decode(&bytes).map_err(|error| unreadable(error.to_string()))?;
    let password = text.lines().next().unwrap_or_default().trim_end_matches('\r');
    if let Some(flaw) = rq_text::password_flaw(password) {
        terminal::warn(&format!("{}: {flaw}", path.display()));
    }
    Ok(password.to_owned())
}

fn ask_command(command: &str) -> Result<String, Failure> {
    let failed = |reason: String| {
        Failure::new(Exit::Usage, format!("the password command {command:?} {reason}"))
    };
    // Inherit standard error, so that the command can prompt the user.
    let _pause = Pause::begin();
    let output = Command::new("sh")
        .args(["-c", command])
        .stderr(std::process::Stdio::inherit())
        .output()
        .map_err(|error| failed(format!("cannot be run: {error}")))?;
    if !output.status.success() {
        return Err(failed(format!("failed: {}", output.status)));
    }
    let text =
        String::from_utf8(output.stdout).map_err(|_| failed("printed invalid UTF-8".to_owned()))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

/// Parses a positive duration, such as `90s` or `7d`.
///
/// # Errors
/// The text is not a duration.
pub fn duration(text: &str) -> Result<Duration, String> {
    let duration: GoDuration = text.parse().map_err(|_| {
        "expected a duration such as 90s, 5m, 1h30m or 7d; the unit for months is mo".to_owned()
    })?;
    duration.positive().ok_or_else(|| "it must be greater than zero".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_not_inherited_by_another_user() {
        let settings = |user: Option<&str>, file: Option<&str>| Settings {
            user: user.map(str::to_owned),
            password_file: file.map(PathBuf::from),
            ..Settings::default()
        };
        let profile = settings(Some("bob"), Some("bobs"));
        for (flags, user, file) in [
            (settings(None, None), "bob", Some("bobs")),
            (settings(Some("bob"), None), "bob", Some("bobs")),
            (settings(Some("eve"), None), "eve", None),
            (settings(Some("eve"), Some("eves")), "eve", Some("eves")),
            (settings(None, Some("new")), "bob", Some("new")),
        ] {
            assert_eq!(flags.or(profile.clone()), settings(Some(user), file));
        }
        let environment = settings(None, Some("file"));
        assert_eq!(
            settings(Some("eve"), None).or(environment),
            settings(Some("eve"), Some("file"))
        );
    }
}
