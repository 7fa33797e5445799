//! `init --kubernetes`: writes the manifests of a secure cluster, from the templates beside this file.
//!
//! All pods share one host directory, from whose files `kubectl apply -k` builds the Secrets. So `tls renew` and `user`
//! work as they do for machines, and never rewrite a manifest that the operator may have edited.

use std::path::{Path, PathBuf};

use rq_terminal::failure::{Exit, Failure};
use rq_text::command_line;
use serde_json::json;

use super::{
    backups,
    config::{self, KEY_FILES},
    credentials::{VOTER_PASSWORD, write_credentials, write_node_files},
};
use crate::{
    cli::Init,
    setup::{
        authority::{Authority, CA_DAYS},
        files,
        host::namespace_name,
    },
};

/// The name of the host directory.
pub(super) const MANIFESTS: &str = "kubernetes";
const KUSTOMIZATION: &str = "kustomization.yaml";
/// The namespace and the volume claims, which must outlive the other objects.
const STORAGE: &str = "storage.yaml";
/// The environment variables with the credentials of object stores.
const STORE_VARIABLES: &str = "store.env";
/// Where `kubectl port-forward` makes the cluster reachable.
pub(super) const FORWARDED_URL: &str = "https://localhost:4001";

/// The choices that fill in the templates.
pub(super) struct Deployment<'a> {
    args: &'a Init,
    pub(super) namespace: String,
    pub(super) archive: Option<String>,
}

/// Whether a host directory is that of a cluster on Kubernetes.
pub(super) fn has_manifests(directory: &Path) -> bool {
    directory.join(KUSTOMIZATION).is_file()
}

/// The command that creates or updates the cluster.
pub(super) fn apply_command(manifests: &Path) -> String {
    command_line(&["kubectl", "apply", "-k", &manifests.display().to_string()])
}

/// Fails if these host directories belong to a cluster on Kubernetes.
pub(super) fn refuse_more_hosts(directories: &[PathBuf]) -> Result<(), Failure> {
    let Some(manifests) = directories.iter().find(|directory| has_manifests(directory)) else {
        return Ok(());
    };
    let message = format!(
        "this cluster runs on Kubernetes: raise replicas in {}/nodes.yaml, then run {}",
        manifests.display(),
        apply_command(manifests)
    );
    Err(Failure::new(Exit::Usage, message))
}

impl<'a> Deployment<'a> {
    pub(super) fn new(args: &'a Init, archive: Option<String>) -> Result<Self, Failure> {
        let namespace = args.namespace.clone().unwrap_or_else(|| format!("rq-{}", args.name));
        namespace_name(&namespace).map_err(|rule| {
            let message = format!(
                "{namespace} cannot be the namespace: {rule}; choose another --name, or --namespace"
            );
            Failure::new(Exit::Usage, message)
        })?;
        if archive.as_ref().is_some_and(|url| url.starts_with("file:")) {
            return Err(Failure::new(
                Exit::Usage,
                "--archive: write a directory as an absolute path, without file://",
            ));
        }
        Ok(Self { args, namespace, archive })
    }

    /// The archive's path in the pods, if it is on a shared volume.
    fn archive_directory(&self) -> Option<&str> {
        self.archive.as_deref().filter(|location| location.starts_with('/'))
    }

    pub(super) fn write(&self, root: &Path) -> Result<(), Failure> {
        let Self { args, namespace, archive } = self;
        let authority = Authority::create(root, &format!("{}-ca", args.name), CA_DAYS)?;
        write_credentials(root, false)?;
        let names = [
            "rq-http".to_owned(),
            format!("rq-http.{namespace}.svc"),
            format!("rq-http.{namespace}.svc.cluster.local"),
            format!("*.rq.{namespace}.svc"),
            "localhost".to_owned(),
        ];
        let manifests = root.join(MANIFESTS);
        let config = format!(
            "{}\n{}",
            self.render(include_str!("rqd.toml")),
            config::common(archive.as_deref(), args.encrypt)
        );
        write_node_files(&manifests, "rq", &names, &config, &authority, root, VOTER_PASSWORD)?;
        let mut shared = vec!["backup.password"];
        if args.encrypt {
            backups::write_keys(root)?;
            shared.extend(KEY_FILES);
        }
        for name in shared {
            files::copy(&root.join(name), &manifests.join(name))?;
        }
        // The job and the pod for manual work have the same specification.
        let backup_pod = |head: &str, indent: usize| {
            let lines = include_str!("backup-pod.yaml").lines();
            lines.fold(head.to_owned(), |text, line| format!("{text}{:indent$}{line}\n", ""))
        };
        for (name, template) in [
            (KUSTOMIZATION, include_str!("kustomization.yaml")),
            (STORAGE, include_str!("storage.yaml")),
            ("nodes.yaml", include_str!("nodes.yaml")),
            ("backup.sh", include_str!("backup.sh")),
            ("backups.yaml", &backup_pod(include_str!("backups.yaml"), 10)),
            ("backup-shell.yaml", &backup_pod(include_str!("backup-shell.yaml"), 2)),
        ] {
            files::create(&manifests.join(name), &self.render(template), files::PUBLIC)?;
        }
        files::create(&manifests.join(STORE_VARIABLES), include_str!("store.env"), files::SECRET)
    }

    /// Fills in a template. A line that ends in `#if CONDITION` is kept only if that condition holds.
    fn render(&self, template: &str) -> String {
        let holds = |condition| match condition {
            "encrypted" => self.args.encrypt,
            "new-namespace" => self.args.namespace.is_none(),
            "archive-volume" => self.archive_directory().is_some(),
            _ => unreachable!("a template has the unknown condition {condition}"),
        };
        // The namespace and the image have no characters that need escaping, and a JSON string is valid YAML.
        let values = [
            ("<NAMESPACE>", self.namespace.clone()),
            ("<IMAGE>", self.args.image.clone().unwrap_or_default()),
            ("<ARCHIVE>", json!(self.archive_directory()).to_string()),
        ];
        let lines = template.lines().filter_map(|line| match line.split_once(" #if ") {
            Some((line, condition)) => holds(condition).then_some(line),
            None => Some(line),
        });
        let text: String = lines.flat_map(|line| [line, "\n"]).collect();
        values.iter().fold(text, |text, (name, value)| text.replace(name, value))
    }

    pub(super) fn next_steps(&self, manifests: &Path) -> String {
        let (shown, namespace) = (manifests.display(), &self.namespace);
        let archive = match (&self.archive, self.archive_directory()) {
            (None, _) => String::new(),
            (_, Some(_)) => {
                "   The claim rq-archive needs a storage class with ReadWriteMany.\n".to_owned()
            }
            (_, None) => {
                format!("   Put the credentials of the bucket into {shown}/{STORE_VARIABLES}.\n")
            }
        };
        format!(
            "\n1. Check the sizes of the volumes in {shown}/nodes.yaml and {STORAGE}.\n{archive}\
             2. Start the cluster:\n   {}\n   {}\n   kubectl -n {namespace} rollout status statefulset/rq\n\
             3. Forward a port, in a terminal of its own:\n   kubectl -n {namespace} port-forward service/rq-http 4001\n\
             4. Check the cluster:\n   rqctl doctor --profile {}\n",
            command_line(&["kubectl", "apply", "-f", &manifests.join(STORAGE).to_string_lossy()]),
            apply_command(manifests),
            self.args.name
        )
    }
}
