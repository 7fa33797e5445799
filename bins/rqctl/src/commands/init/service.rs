//! The systemd service of the packages that runs a cluster's nodes: `rqd`, or an instance of `rqd@`.

use std::path::{Path, PathBuf};

use crate::setup::files;

/// The parent of the data directories of instances.
const INSTANCES: &str = "/var/lib/rq-instances/";

/// The service of a node.
pub(crate) struct Service<'a> {
    /// The name of the instance, if the service is one.
    pub(crate) instance: Option<&'a str>,
}

impl<'a> Service<'a> {
    /// The service that may write to this data directory.
    pub(crate) fn of(data_directory: &'a str) -> Self {
        let is_plain =
            |name: &&str| name.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
        Self {
            instance: data_directory.trim_end_matches('/').strip_prefix(INSTANCES).filter(is_plain),
        }
    }

    /// The service that is configured on this machine for this data directory, if there is one.
    pub(crate) fn installed_for(data_directory: &'a Path) -> Option<Self> {
        let service = Self::of(data_directory.to_str()?);
        let config = PathBuf::from(service.config_directory());
        let settings = files::read_config(&config).unwrap_or_default();
        let configured = settings.get("data-dir").and_then(toml::Value::as_str);
        let own = config.join(configured.unwrap_or(&service.data_directory()));
        (config.join(files::CONFIG).exists() && data_directory == own).then_some(service)
    }

    pub(crate) fn unit(&self) -> String {
        self.instance.map_or("rqd".to_owned(), |name| format!("rqd@{name}"))
    }

    pub(crate) fn data_directory(&self) -> String {
        self.instance.map_or("/var/lib/rq".to_owned(), |name| format!("{INSTANCES}{name}"))
    }

    /// The directory of the service's `rqd.toml`.
    pub(crate) fn config_directory(&self) -> String {
        self.instance.map_or("/etc/rq".to_owned(), |name| format!("/etc/rq/{name}"))
    }

    /// The file with the service's environment variables.
    pub(crate) fn environment_file(&self) -> String {
        format!("/etc/default/{}", self.unit().replace('@', "-"))
    }

    /// The directory of root's profile. The node's user must not be able to change that profile.
    pub(crate) fn profile_directory(&self) -> String {
        format!("/etc/xdg/rq/{}", self.unit())
    }

    /// The command that installs files, given as shell words, beside the service's `rqd.toml`.
    pub(crate) fn install_command(&self, files: &str) -> String {
        let install = "sudo install -o rq -g rq -m 600";
        match self.instance {
            Some(name) => format!("{install} -D -t /etc/rq/{name}/ {files}"),
            None => format!("{install} {files} /etc/rq/"),
        }
    }
}
