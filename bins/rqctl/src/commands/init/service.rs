//! The systemd service of the packages that runs a cluster's nodes: `rqd`, or an instance of `rqd@`.

/// The parent of the data directories of instances.
const INSTANCES: &str = "/var/lib/rq-instances/";

/// The service of a node.
pub(super) struct Service<'a> {
    /// The name of the instance, if the service is one.
    pub(super) instance: Option<&'a str>,
}

impl<'a> Service<'a> {
    /// The service that may write to this data directory.
    pub(super) fn of(data_directory: &'a str) -> Self {
        let is_plain =
            |name: &&str| name.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
        Self { instance: data_directory.strip_prefix(INSTANCES).filter(is_plain) }
    }

    pub(super) fn unit(&self) -> String {
        self.instance.map_or("rqd".to_owned(), |name| format!("rqd@{name}"))
    }

    pub(super) fn data_directory(&self) -> String {
        self.instance.map_or("/var/lib/rq".to_owned(), |name| format!("{INSTANCES}{name}"))
    }

    /// The command that installs files, given as shell words, beside the service's `rqd.toml`.
    pub(super) fn install_command(&self, files: &str) -> String {
        let install = "sudo install -o rq -g rq -m 600";
        match self.instance {
            Some(name) => format!("{install} -D -t /etc/rq/{name}/ {files}"),
            None => format!("{install} {files} /etc/rq/"),
        }
    }
}
