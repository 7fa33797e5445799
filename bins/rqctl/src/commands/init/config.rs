//! Writes and reads the `rqd.toml` of a host directory.

use std::path::{Component, Path, PathBuf};

use rq_admin::commands::members::forming;
use rq_terminal::failure::{Exit, Failure};
use toml::{Table, Value};

use super::{replica, service::Service};
use crate::setup::{files, host::NewHost, users_file::USERS};

/// The settings that are the same on every host. The names are those of the files in a host directory.
const SECURITY: &str = r#"# Authentication. Nodes join as the user "node".
auth = "users.json"
join-as = "node"
join-as-password-file = "node.password"

# HTTPS for clients.
http-cert = "node.pem"
http-key = "node.key"

# mTLS and a shared secret between nodes.
node-cert = "node.pem"
node-key = "node.key"
node-ca-cert = "ca.pem"
node-verify-client = true
cluster-secret-file = "cluster.secret"
"#;

/// The file names of the private and the public key for the archive and backups.
pub(super) const KEY_FILES: [&str; 2] = ["backup.key", "backup.pub"];

/// The keys that identify a host, in the order of [`identity`].
const IDENTITY: [&str; 5] = ["node-id", "http-addr", "raft-addr", "http-adv-addr", "raft-adv-addr"];

/// The settings that a read replica does not get, besides those of the archive. Only a leader or a
/// founder of the cluster uses them, and they hold or name its keys.
const VOTER_SETTINGS: [&str; 6] =
    ["restore-from", "encrypt-to", "identity", "auto-backup", "auto-restore", "cdc-config"];

/// The configuration of a host that an earlier `init` wrote, perhaps edited since.
#[derive(Clone)]
pub(crate) struct ExistingHost {
    /// The advertised HTTP and Raft addresses.
    pub(crate) advertised: [String; 2],
    /// The settings other than its identity and how it joins.
    shared: Table,
    pub(crate) directory: PathBuf,
}

impl ExistingHost {
    /// Reads the configuration in a host directory.
    pub(crate) fn read(directory: &Path) -> Result<Self, Failure> {
        let path = directory.join(files::CONFIG);
        let invalid = |reason: &str| {
            Failure::new(Exit::Invalid, format!("{}: {}", path.display(), reason.trim_end()))
        };
        let parsed = toml::from_str::<Table>(&files::read(&path)?);
        let mut shared = parsed.map_err(|error| invalid(error.message()))?;
        let address = |kind: &str| {
            let keys = [format!("{kind}-adv-addr"), format!("{kind}-addr")];
            let found = keys.iter().find_map(|key| shared.get(key)?.as_str());
            found.map(str::to_owned).ok_or_else(|| invalid(&format!("{} is missing", keys[0])))
        };
        let advertised = [address("http")?, address("raft")?];
        let is_forming = |key: &str| key == "join" || key.starts_with("bootstrap-expect");
        shared.retain(|key, _| !IDENTITY.contains(&key) && !is_forming(key));
        Ok(Self { advertised, shared, directory: directory.to_owned() })
    }

    /// Whether the node is a read replica.
    pub(crate) fn is_replica(&self) -> bool {
        self.shared.get("raft-non-voter").and_then(Value::as_bool) == Some(true)
    }

    /// The same host with the settings of a read replica.
    pub(super) fn to_replica(&self) -> Self {
        let mut host = self.clone();
        host.shared.retain(|key, _| !key.starts_with("archive") && !VOTER_SETTINGS.contains(&key));
        for (key, value) in [
            ("raft-non-voter", Value::from(true)),
            // Only this users file has been checked for plain passwords.
            ("auth", USERS.into()),
            ("join-as", replica::USER.into()),
            ("join-as-password-file", replica::PASSWORD.into()),
        ] {
            host.shared.insert(key.to_owned(), value);
        }
        host
    }

    /// The service that runs the node.
    pub(crate) fn service(&self) -> Service<'_> {
        Service::of(self.data_directory())
    }

    /// The data directory, which may be relative to the configuration file.
    pub(crate) fn data_directory(&self) -> &str {
        self.shared.get("data-dir").and_then(Value::as_str).unwrap_or_default()
    }

    /// The directories to which the node writes, but the packaged service may not.
    pub(super) fn writable_paths(&self) -> Vec<String> {
        let allowed = self.service().data_directory();
        let values =
            ["data-dir", "archive"].into_iter().filter_map(|key| self.shared.get(key)?.as_str());
        values
            .map(|value| {
                value
                    .strip_prefix("file://")
                    .map_or(value, |rest| rest.trim_start_matches("localhost"))
            })
            .filter(|path| {
                path.starts_with('/')
                    && !path.contains("${")
                    && !Path::new(path).starts_with(&allowed)
            })
            .map(str::to_owned)
            .collect()
    }

    /// Copies the files and directories that the settings name to a new host directory, unless it has its own.
    pub(super) fn copy_named_files(&self, to: &Path) -> Result<(), Failure> {
        let mut values: Vec<_> = self
            .shared
            .iter()
            .filter(|(key, _)| !["data-dir", "archive"].contains(&key.as_str()))
            .map(|(_, it)| it)
            .collect();
        while let Some(value) = values.pop() {
            values.extend(value.as_array().into_iter().flatten());
            values.extend(value.as_table().into_iter().flat_map(Table::values));
            let names = value
                .as_str()
                .unwrap_or_default()
                .split("${file:")
                .flat_map(|it| it.split([',', '}']));
            for name in names.map(Path::new) {
                let is_inside = name
                    .components()
                    .all(|it| matches!(it, Component::Normal(_) | Component::CurDir));
                if is_inside && self.directory.join(name).exists() && !to.join(name).exists() {
                    files::copy(&self.directory.join(name), &to.join(name))?;
                }
            }
        }
        Ok(())
    }

    /// The configuration of a host that joins through `members`, with the settings of this one.
    pub(super) fn for_added(&self, host: &NewHost, members: &[String]) -> String {
        format!(
            "{}\n# The members through which this node joins.\njoin = {}\n\n{}",
            identity(host),
            Value::from(members.to_vec()),
            self.shared
        )
    }
}

/// The location of the archive in the configuration of a host directory.
pub(crate) fn archive_of(directory: &Path) -> Option<String> {
    let settings = files::read_config(directory)?;
    let archive = settings.get("archive")?;
    archive.get("url").unwrap_or(archive).as_str().map(str::to_owned)
}

/// The configuration of one of the hosts that form a new cluster.
pub(super) fn for_new(
    host: &NewHost,
    all: &[NewHost],
    data_directory: &str,
    archive: Option<&str>,
    encrypts: bool,
) -> String {
    let mut text = format!("{}data-dir = {}\n\n", identity(host), Value::from(data_directory));
    if all.len() > 1 {
        let members: Vec<_> = all.iter().map(|host| host.advertised()[1].clone()).collect();
        text.push_str(&format!(
            "# The cluster forms once all its nodes are up, in any order.\n{}\n\n",
            forming::settings(&members).join("\n")
        ));
    }
    text + &common(archive, encrypts)
}

/// The settings for security and the archive, which do not depend on where the nodes run.
pub(super) fn common(archive: Option<&str>, encrypts: bool) -> String {
    let mut archive = match archive {
        Some(url) => format!(
            "archive = {0}\n# A cluster that has lost all its disks restores itself.\nrestore-from = {0}",
            Value::from(url)
        ),
        None => "#archive = \"s3://BUCKET/PREFIX\"".to_owned(),
    };
    if encrypts {
        let [private, public] = KEY_FILES;
        archive.push_str(&format!("\nencrypt-to = \"{public}\"\nidentity = \"{private}\""));
    }
    format!(
        "{SECURITY}\n# Point-in-time recovery. Credentials come from the environment.\n{archive}\n"
    )
}

fn identity(host: &NewHost) -> String {
    let values = [host.id.clone()].into_iter().chain(host.listen()).chain(host.advertised());
    let lines =
        IDENTITY.iter().zip(values).map(|(key, it)| format!("{key} = {}\n", Value::from(it)));
    format!(
        "# The keys are the flags in `man rqd`. Paths are relative to this file.\n\
         # Test a change with: rqd -config rqd.toml -check\n\n{}",
        lines.collect::<String>()
    )
}
