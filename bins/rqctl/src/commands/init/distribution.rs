//! The commands that copy changed files from the host directories to their machines.

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
};

use rq_blob::codec::Digest;
use rq_text::command_line;

use super::{
    config::ExistingHost,
    credentials::{SECRET, VOTER_PASSWORD},
    kubernetes, replica,
};
use crate::setup::{files, host::NewHost};

/// A host has two of these files. Either identifies its cluster, so that the other one can be
/// rotated. `check-host.sh` compares the same files.
const IDENTIFYING_SECRETS: [&str; 3] = [SECRET, VOTER_PASSWORD, replica::PASSWORD];

/// How many digits of a secret's SHA-256 identify a cluster.
const FINGERPRINT_DIGITS: usize = 8;

/// One indented line for each remote host that has some of these files, each after a line break.
pub(crate) fn commands(changed: &[PathBuf]) -> String {
    let mut hosts = BTreeMap::<_, Vec<_>>::new();
    for path in changed {
        hosts.entry(files::parent(path)).or_default().push(path.as_path());
    }
    hosts.into_iter().filter_map(|(directory, paths)| command(directory, &paths)).collect()
}

fn command(directory: &Path, paths: &[&Path]) -> Option<String> {
    if kubernetes::has_manifests(directory) {
        return Some(format!("\n   {}", kubernetes::apply_command(directory)));
    }
    let existing = ExistingHost::read(directory).ok()?;
    let [address, _] = &existing.advertised;
    // A local node runs from its host directory.
    let host = NewHost::at(address).filter(|host| !host.is_loopback())?;

    // The home of the `ssh` user may have files of the same names, such as another cluster's
    // `ca.pem`. So each service has its own directory there.
    let staging = format!("{}-update", existing.service().unit().replace('@', "-"));
    let target = format!("{}:{staging}/", address.rsplit_once(':')?.0);
    let sources = paths.iter().filter_map(|path| path.to_str());
    let copy: Vec<_> = ["scp", "-p"].into_iter().chain(sources).chain([target.as_str()]).collect();

    let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
    let staged: Vec<_> = names.map(|name| format!("{staging}/{name}")).collect();
    let install = format!(
        "trap \"rm -rf {staging}\" EXIT; {}{}",
        ownership_check(&existing).unwrap_or_default(),
        existing.service().install_command(&command_line(&staged))
    );
    Some(format!(
        "\n   {} && {} && {}",
        command_line(&["ssh", &host.name, &format!("mkdir -p -m 700 {staging}")]),
        command_line(&copy),
        remote_command(&host.name, &install)
    ))
}

/// The command that runs a script of `sh` on a host. `ssh` hands its command to the login shell,
/// and fish or tcsh would skip the parts that they do not understand, such as a check.
pub(super) fn remote_command(host: &str, script: &str) -> String {
    command_line(&["ssh", "-t", host, &command_line(&["sh", "-c", script])])
}

/// The start of a shell command, which exits unless the service on the host has one of this
/// cluster's secrets.
fn ownership_check(host: &ExistingHost) -> Option<String> {
    let config = host.service().config_directory();
    let mut secrets = Vec::new();
    let mut fingerprints = Vec::new();
    for name in IDENTIFYING_SECRETS {
        let Ok(file) = File::open(host.directory.join(name)) else { continue };
        let digest = Digest::of(file).ok()?;
        secrets.push(format!("{config}/{name}"));
        fingerprints.push(format!("-e ^{}", &digest.sha256[..FINGERPRINT_DIGITS]));
    }
    if secrets.is_empty() {
        return None;
    }
    Some(format!(
        "sudo true || exit; sudo sha256sum {} | grep -q {} || \
         {{ echo \"not installed: {config} belongs to another cluster. If you have only \
         rotated {SECRET}, update its copies on your workstation\" >&2; exit 1; }}; ",
        secrets.join(" "),
        fingerprints.join(" ")
    ))
}
