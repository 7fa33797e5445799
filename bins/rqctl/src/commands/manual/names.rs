//! Replaces the names of the production setup in a runbook by those of the profile's cluster.

use std::{env, path::Path};

use rq_terminal::settings::Settings;
use rq_text::command_line;

use crate::{
    commands::init::{
        config::{self, ExistingHost},
        service::Service,
    },
    setup::{files, host::NewHost},
};

/// The heading of the last section of a runbook, which applies only to the practice setup.
const PRACTICE: &str = "\n## Practice\n";

/// The names of one cluster of the packages.
pub(super) struct ClusterNames {
    /// The paragraph that says which cluster a runbook is for.
    introduction: String,
    /// Words of the runbooks, and what replaces them. The first that matches applies.
    replacements: Vec<(String, String)>,
}

impl ClusterNames {
    /// Reads the host directories beside the CA file. `None` if they do not show which service runs
    /// the nodes.
    pub(super) fn find(settings: &Settings) -> Option<Self> {
        let authority = settings.ca.as_deref()?;
        let hosts = files::host_directories_of(authority);
        let hosts: Vec<_> = hosts.iter().filter_map(|host| ExistingHost::read(host).ok()).collect();
        // A read replica does not know the archive.
        let first = hosts.iter().min_by_key(|host| host.is_replica())?;
        let service = first.service();
        let data = service.data_directory();
        if hosts.iter().any(|host| Path::new(host.data_directory()) != Path::new(&data)) {
            return None;
        }

        // A CA file in a host directory does not show where the cluster's directory is.
        let parent = files::parent(authority);
        let directory =
            if first.directory == parent { service.instance?.to_owned() } else { shown(parent) };
        let name = settings.profile.as_deref().or(service.instance)?;
        let profile = command_line(&[name]);
        let unit = service.unit();

        // The runbooks append to the URL, and put it into a script of `sed`.
        let archive = config::archive_of(&first.directory).unwrap_or_default();
        let archive = rq_blob::split_query(&archive).0.trim_end_matches('/');
        let is_plain = command_line(&[archive]) == archive && !archive.contains(',');
        let archive =
            if is_plain { archive.to_owned() } else { format!("s3://my-bucket/{profile}") };

        let port = NewHost::at(&first.advertised[0])?.port();
        let mut replacements = vec![
            ("s3://my-bucket/prod-repaired".to_owned(), format!("{archive}-repaired")),
            ("s3://my-bucket/prod".to_owned(), archive),
            ("--confirm prod".to_owned(), format!("--confirm {profile}")),
            ("--profile prod".to_owned(), format!("--profile {profile}")),
            ("prod".to_owned(), command_line(&[directory])),
            ("db1:4001".to_owned(), format!("db1:{port}")),
            ("db3:4001".to_owned(), format!("db3:{port}")),
        ];
        replacements.extend(service_replacements(&service));
        let introduction = format!(
            "These commands are for the cluster of the profile `{name}`, whose nodes run as `{unit}`.\n\
             Host names are examples. First select that profile:\n\n```console\n$ export RQ_PROFILE={profile}\n```"
        );
        Some(Self { introduction, replacements })
    }

    /// The runbook for this cluster, without its practice. `None` if the cluster has the default
    /// names.
    pub(super) fn adapt(&self, runbook: &str) -> Option<String> {
        if self.replacements.iter().all(|(from, to)| from == to) {
            return None;
        }
        let steps = runbook.split(PRACTICE).next().unwrap_or_default();
        let mut paragraphs: Vec<_> =
            steps.split("\n\n").map(|paragraph| self.replace_words(paragraph)).collect();
        paragraphs.insert(1, self.introduction.clone());
        Some(paragraphs.join("\n\n"))
    }

    /// Replaces whole words in one pass, so that no replacement is replaced again.
    fn replace_words(&self, text: &str) -> String {
        let is_in_word = |c: char| c.is_alphanumeric() || "-_@".contains(c);
        let mut result = String::new();
        let mut position = 0;
        while let Some(next) = text[position..].chars().next() {
            let (before, rest) = text.split_at(position);
            let replacement = self.replacements.iter().find(|(from, _)| {
                rest.strip_prefix(from).is_some_and(|after| !after.starts_with(is_in_word))
            });
            match replacement {
                Some((from, to)) if !before.ends_with(is_in_word) => {
                    result.push_str(to);
                    position += from.len();
                }
                _ => {
                    result.push(next);
                    position += next.len_utf8();
                }
            }
        }
        result
    }
}

/// Whether a runbook names the unit or a path of the default service.
pub(super) fn names_default_service(runbook: &str) -> bool {
    let default = Service { instance: None };
    service_replacements(&default).iter().any(|(name, _)| runbook.contains(name))
}

/// The unit and the paths of the default service, each with that of `service`.
fn service_replacements(service: &Service<'_>) -> Vec<(String, String)> {
    let default = Service { instance: None };
    let mut replacements = vec![
        (default.data_directory(), service.data_directory()),
        (default.config_directory(), service.config_directory()),
        (default.environment_file(), service.environment_file()),
    ];
    // The program and its `rqd.toml` have the same name for all instances.
    for verb in ["start", "stop", "restart", "--now", "-u"] {
        replacements.push((format!("{verb} rqd"), format!("{verb} {}", service.unit())));
    }
    if let Some(name) = service.instance {
        let trusted = format!("/etc/rq-proxy/{name}-ca.pem");
        replacements.push(("/etc/rq-proxy/ca.pem".to_owned(), trusted));
    }
    replacements
}

/// A directory as a command names it: by its name alone if it is in the working directory.
fn shown(directory: &Path) -> String {
    let current = env::current_dir().unwrap_or_default();
    let relative = directory.strip_prefix(current).unwrap_or(directory).display().to_string();
    if relative.is_empty() || relative.starts_with('-') {
        return directory.display().to_string();
    }
    relative
}
