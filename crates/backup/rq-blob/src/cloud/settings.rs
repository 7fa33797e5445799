//! The explicit settings of an object store, and the URLs that carry them.

use std::{collections::BTreeMap, env, fmt};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::OpenError;

/// The characters that are escaped in the value of a parameter.
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b':').remove(b'/');

/// A type of object store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    /// Amazon S3, or an S3-compatible store.
    S3,
    /// Google Cloud Storage.
    Gcs,
    /// Azure Blob Storage.
    Azure,
    /// A server that is reached with `ssh`.
    Sftp,
    /// A WebDAV server, over HTTP.
    WebDav,
    /// A WebDAV server, over HTTPS.
    WebDavTls,
}

impl Provider {
    /// Whether the store has plain files, without user metadata or conditional writes.
    pub fn is_file_server(self) -> bool {
        matches!(self, Self::Sftp | Self::WebDav | Self::WebDavTls)
    }

    /// Splits a cloud URL into its provider and the text after `://`.
    pub fn of_url(url: &str) -> Option<(Self, &str)> {
        let (scheme, rest) = url.split_once("://")?;
        let mut all = [Self::S3, Self::Gcs, Self::Azure, Self::Sftp, Self::WebDav, Self::WebDavTls]
            .into_iter();
        Some((all.find(|provider| provider.scheme() == scheme)?, rest))
    }

    pub(crate) fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Gcs => "gs",
            Self::Azure => "az",
            Self::Sftp => "sftp",
            Self::WebDav => "webdav",
            Self::WebDavTls => "webdavs",
        }
    }

    /// The settings that a URL may contain.
    fn parameters(self) -> &'static [&'static str] {
        match self {
            Self::S3 => &[
                "endpoint",
                "region",
                "force-path-style",
                "ca-file",
                "profile",
                "server-side-encryption",
                "sse-kms-key-id",
                "storage-class",
            ],
            Self::Gcs => &["endpoint", "ca-file", "credentials-path", "kms-key-name"],
            Self::Azure => &["endpoint", "ca-file", "account"],
            Self::Sftp => &["key-path", "ssh-config"],
            Self::WebDav | Self::WebDavTls => &["ca-file", "username"],
        }
    }

    /// The settings that it may not contain, because URLs appear in logs and in `/status`.
    fn secrets(self) -> &'static [&'static str] {
        match self {
            Self::S3 => &["access-key-id", "secret-access-key"],
            Self::Gcs | Self::Sftp => &[],
            Self::WebDav | Self::WebDavTls => &["password"],
            Self::Azure => &["access-key"],
        }
    }
}

/// A string that `Debug` does not show.
#[derive(Clone, Default, Deserialize)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

/// How to reach a bucket. What is empty comes from the environment, or else from the provider's own files.
#[derive(Clone, Debug, Default)]
pub struct StoreSettings {
    /// The base URL, if it is not the provider's. A host alone means HTTPS.
    pub endpoint: String,
    /// A PEM file of CA certificates to trust in addition to the system's.
    pub ca_file: String,
    /// S3: the region of the bucket.
    pub region: String,
    /// S3: whether the bucket is named in the path of a request, instead of its host.
    pub force_path_style: Option<bool>,
    /// S3: the profile in `~/.aws`.
    pub profile: String,
    /// S3: the type of server-side encryption, such as `aws:kms`.
    pub server_side_encryption: String,
    /// S3: the KMS key for server-side encryption.
    pub sse_kms_key_id: String,
    /// S3: the storage class of backups and of the files of an archive.
    pub storage_class: String,
    /// S3: the access key. It is ignored without its secret, as in rqlite.
    pub access_key_id: Secret,
    /// S3: the secret of the access key.
    pub secret_access_key: Secret,
    /// Google: the key file of a service account.
    pub credentials_path: String,
    /// Google: the Cloud KMS key that encrypts new objects, instead of the default key of the bucket.
    pub kms_key_name: String,
    /// Azure: the storage account.
    pub account: String,
    /// Azure: the account's key.
    pub access_key: Secret,
    /// SFTP: the file of the private key.
    pub key_path: String,
    /// SFTP: the configuration file that `ssh` reads instead of the user's.
    pub ssh_config: String,
    /// WebDAV: the user, unless the URL names one.
    pub username: String,
    /// WebDAV: the user's password.
    pub password: Secret,
}

impl StoreSettings {
    /// Whether a setting is a key. Its value may be `${file:PATH}`, which is read again after the store rejects it.
    pub fn is_secret(name: &str) -> bool {
        [Provider::S3, Provider::Azure]
            .iter()
            .any(|provider| find(provider.secrets(), name).is_some())
    }

    /// Replaces each key of the form `${file:PATH}` by the text of that file.
    pub(crate) fn with_secret_files(&self) -> Result<Self, OpenError> {
        let mut settings = self.clone();
        for Secret(value) in [
            &mut settings.access_key_id,
            &mut settings.secret_access_key,
            &mut settings.access_key,
            &mut settings.password,
        ] {
            if let Some(path) =
                value.strip_prefix("${file:").and_then(|rest| rest.strip_suffix('}'))
            {
                let invalid = |reason: String| OpenError::Setting(format!("{path}: {reason}"));
                let text = rq_text::read_file(path).map_err(|error| invalid(error.to_string()))?;
                let key = given(text.trim());
                *value = key.ok_or_else(|| invalid("the file is empty".to_owned()))?.to_owned();
            }
        }
        Ok(settings)
    }

    /// Applies the parameters of a URL, given with their `?`.
    pub(crate) fn apply_query(&mut self, provider: Provider, query: &str) -> Result<(), OpenError> {
        for pair in query.split(['?', '&']).filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            if find(provider.secrets(), name).is_some() {
                return Err(OpenError::Setting(format!(
                    "a URL must not contain {name}; put the keys into the environment or a configuration file"
                )));
            }
            let name =
                find(provider.parameters(), name).ok_or_else(|| unknown(provider, name, &[]))?;
            self.set(name, percent_decode_str(value).decode_utf8_lossy().into_owned())?;
        }
        Ok(())
    }

    fn set(&mut self, name: &str, value: String) -> Result<(), OpenError> {
        let field = match name {
            "force-path-style" => {
                let invalid = |_| OpenError::Setting(format!("{name} must be true or false"));
                self.force_path_style = Some(value.parse().map_err(invalid)?);
                return Ok(());
            }
            "endpoint" => &mut self.endpoint,
            "ca-file" => &mut self.ca_file,
            "region" => &mut self.region,
            "profile" => &mut self.profile,
            "server-side-encryption" => &mut self.server_side_encryption,
            "sse-kms-key-id" => &mut self.sse_kms_key_id,
            "access-key-id" => &mut self.access_key_id.0,
            "secret-access-key" => &mut self.secret_access_key.0,
            "credentials-path" => &mut self.credentials_path,
            "kms-key-name" => &mut self.kms_key_name,
            "account" => &mut self.account,
            "storage-class" => &mut self.storage_class,
            "key-path" => &mut self.key_path,
            "ssh-config" => &mut self.ssh_config,
            "username" => &mut self.username,
            "password" => &mut self.password.0,
            "access-key" => &mut self.access_key.0,
            _ => unreachable!("{name} is in a provider's list"),
        };
        *field = value;
        Ok(())
    }

    /// Parses a JSON object of `url` and settings. Returns the URL with all settings as parameters, except for the
    /// secrets, which are returned beside it.
    pub(crate) fn from_json(text: &str) -> Result<(String, Self), OpenError> {
        let invalid = |problem: &str| OpenError::Setting(problem.to_owned());
        let mut object: Map<String, Value> =
            serde_json::from_str(text).map_err(|_| invalid("it is not a valid JSON object"))?;
        let Some(Value::String(mut url)) = object.shift_remove("url") else {
            return Err(invalid("url is missing"));
        };
        let not_cloud =
            || invalid("url must begin with s3://, gs://, az://, sftp:// or webdavs://");
        let (provider, _) = Provider::of_url(&url).ok_or_else(not_cloud)?;
        let mut secrets = Self::default();
        object.retain(|name, _| !rq_text::json::is_comment_key(name));
        for (name, value) in object {
            let value = match value {
                Value::String(text) => text,
                Value::Bool(switch) => switch.to_string(),
                _ => return Err(invalid(&format!("{name} must be a string"))),
            };
            if let Some(name) = find(provider.secrets(), &name) {
                secrets.set(name, value)?;
                continue;
            }
            let name = find(provider.parameters(), &name)
                .ok_or_else(|| unknown(provider, &name, provider.secrets()))?;
            let separator = if split_query(&url).1.is_empty() { '?' } else { '&' };
            url = format!("{url}{separator}{name}={}", utf8_percent_encode(&value, ESCAPED));
        }
        if secrets.access_key_id.0.is_empty() != secrets.secret_access_key.0.is_empty() {
            return Err(invalid("access_key_id and secret_access_key must be set together"));
        }
        Ok((url, secrets))
    }
}

/// Looks up a setting in any spelling: `force-path-style`, `force_path_style`, or Litestream's `forcePathStyle`.
fn find(names: &[&'static str], given: &str) -> Option<&'static str> {
    let letters = |name: &str| name.replace(['-', '_'], "").to_ascii_lowercase();
    names.iter().copied().find(|name| letters(name) == letters(given))
}

fn unknown(provider: Provider, name: &str, more: &[&str]) -> OpenError {
    let (scheme, known) = (provider.scheme(), [provider.parameters(), more].concat().join(", "));
    OpenError::Setting(format!("unknown setting {name:?}; those of {scheme}:// are {known}"))
}

/// Splits a cloud URL into its location and its parameters, which begin with `?`. Other text has no parameters.
pub fn split_query(url: &str) -> (&str, &str) {
    // Without `=`, the question mark is a part of an object's name.
    let start = url.find('?').filter(|start| url[*start..].contains('='));
    url.split_at(start.filter(|_| Provider::of_url(url).is_some()).unwrap_or(url.len()))
}

/// Checks the parameters of a cloud URL, without the credentials of this machine, and makes the paths among them absolute.
/// `None` for other text.
pub fn with_absolute_paths(url: &str) -> Option<Result<String, OpenError>> {
    let ((location, query), (provider, rest)) = (split_query(url), Provider::of_url(url)?);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    if provider.is_file_server()
        && let Err(error) = super::file_server::Address::parse(authority)
    {
        return Some(Err(error));
    }
    let absolute = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        find(&["ca-file", "credentials-path", "key-path", "ssh-config"], name)?;
        let path = std::path::absolute(&*percent_decode_str(value).decode_utf8_lossy()).ok()?;
        Some(format!("{name}={}", utf8_percent_encode(path.to_str()?, ESCAPED)))
    };
    let pairs: Vec<_> = query
        .split(['?', '&'])
        .skip(1)
        .map(|pair| absolute(pair).unwrap_or_else(|| pair.to_owned()))
        .collect();
    let url = format!("{location}{}{}", if pairs.is_empty() { "" } else { "?" }, pairs.join("&"));
    Some(StoreSettings::default().apply_query(provider, query).map(|()| url))
}

/// Whether a path looks like a cloud URL that lacks a slash, as `s3:/bucket` does.
pub fn is_mistyped_url(path: &str) -> bool {
    path.split_once(':').is_some_and(|(scheme, rest)| {
        Provider::of_url(&format!("{}://", scheme.to_ascii_lowercase())).is_some()
            && !rest.starts_with("//")
    })
}

/// Removes the parameters that only make sense on the machine that a URL comes from: its credentials, and a CA file
/// that does not exist here.
pub fn without_foreign_files(url: &str) -> String {
    let (location, query) = split_query(url);
    let is_usable = |pair: &&str| {
        let (name, value) = pair.split_once('=').unwrap_or_default();
        match find(&["profile", "credentials-path", "key-path", "ssh-config", "ca-file"], name) {
            Some("ca-file") => {
                std::fs::File::open(&*percent_decode_str(value).decode_utf8_lossy()).is_ok()
            }
            found => found.is_none() && !name.is_empty(),
        }
    };
    let kept = query.split(['?', '&']).filter(is_usable).collect::<Vec<_>>().join("&");
    format!("{location}{}{kept}", if kept.is_empty() { "" } else { "?" })
}

/// The environment variables that are set and not empty.
#[derive(Clone, Default)]
pub(crate) struct Variables(pub(crate) BTreeMap<String, String>);

impl Variables {
    pub(crate) fn of_process() -> Self {
        let all = env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Self(all.filter(|(_, value)| !value.is_empty()).collect())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The variables with this prefix that are configuration keys of the library.
    pub(crate) fn keys<Key: std::str::FromStr>(&self, prefix: &str) -> Vec<(Key, &str)> {
        let matching = self.0.iter().filter(|(name, _)| name.starts_with(prefix));
        matching
            .filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, &**value)))
            .collect()
    }
}

/// `None` for an empty setting.
pub(crate) fn given(setting: &str) -> Option<&str> {
    (!setting.is_empty()).then_some(setting)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str) -> Result<StoreSettings, String> {
        let mut settings = StoreSettings::default();
        let applied = settings.apply_query(Provider::of_url(url).unwrap().0, split_query(url).1);
        applied.map(|()| settings).map_err(|error| error.to_string())
    }

    #[test]
    fn parameters_are_parsed_in_any_spelling() {
        let settings =
            parse("s3://b/p?endpoint=http://h:9&forcePathStyle=true&SSE_KMS_key_id=a%26b").unwrap();
        assert_eq!((&*settings.endpoint, &*settings.sse_kms_key_id), ("http://h:9", "a&b"));
        assert_eq!(settings.force_path_style, Some(true));
        for name in ["s3://b/why?", "/directory?a=b"] {
            assert_eq!(split_query(name), (name, ""));
        }
        for (url, expected) in [
            ("s3://b?regoin=x", "unknown setting \"regoin\"; those of s3:// are endpoint, region"),
            ("gs://b?region=x", "those of gs:// are endpoint, ca-file"),
            ("s3://b?force-path-style=yes", "must be true or false"),
            ("s3://b?secret_access_key=hidden", "a URL must not contain secret_access_key"),
        ] {
            let error = parse(url).unwrap_err();
            assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
        }
    }

    #[test]
    fn a_json_object_becomes_a_url_without_its_secrets() {
        let text = r#"{"region": "a&b", "url": "s3://b/p", "force_path_style": true, "access_key_id": "i", "secret_access_key": "s"}"#;
        let (url, secrets) = StoreSettings::from_json(text).unwrap();
        assert_eq!(url, "s3://b/p?region=a%26b&force-path-style=true");
        assert_eq!((&*secrets.access_key_id.0, &*secrets.secret_access_key.0), ("i", "s"));
        for (text, expected) in [
            (r#"{"region": "x"}"#, "url is missing"),
            (r#"{"url": "/directory"}"#, "must begin with s3://"),
            (r#"{"url": "s3://b", "region": 1}"#, "region must be a string"),
            (r#"{"url": "s3://b", "access_key_id": "i"}"#, "must be set together"),
        ] {
            let error = StoreSettings::from_json(text).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn paths_are_made_absolute() {
        let url = with_absolute_paths("s3://b?region=x&ca-file=ca.pem").unwrap().unwrap();
        assert!(url.starts_with("s3://b?region=x&ca-file=/") && url.ends_with("/ca.pem"), "{url}");
        assert_eq!(with_absolute_paths("s3://b/p").unwrap().unwrap(), "s3://b/p");
    }

    #[test]
    fn the_files_of_another_machine_are_dropped() {
        let url = "s3://b/p?profile=node&region=x&ca-file=/no/such/file";
        assert_eq!(without_foreign_files(url), "s3://b/p?region=x");
        assert_eq!(without_foreign_files("s3://b/p?profile=node"), "s3://b/p");
    }
}
