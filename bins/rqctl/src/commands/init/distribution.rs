//! The commands that copy changed files from the host directories to their machines.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use rq_admin::command_line;

use super::{config::ExistingHost, kubernetes};
use crate::setup::{files, host::NewHost};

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
    let host =
        format!("node={address}").parse::<NewHost>().ok().filter(|host| !host.is_loopback())?;
    let names: Vec<_> = paths.iter().filter_map(|path| path.file_name()?.to_str()).collect();
    let names = command_line(&names);
    let target = format!("{}:", address.rsplit_once(':')?.0);
    let sources = paths.iter().filter_map(|path| path.to_str());
    let copy: Vec<_> = ["scp", "-p"].into_iter().chain(sources).chain([target.as_str()]).collect();
    let install = format!("{} && rm {names}", existing.service().install_command(&names));
    Some(format!(
        "\n   {} && {}",
        command_line(&copy),
        command_line(&["ssh", "-t", &host.name, &install])
    ))
}
