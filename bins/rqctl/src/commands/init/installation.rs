//! Writes the files of a host directory that belong outside `/etc/rq`, and the command that installs the whole directory.

use std::{fs, path::Path};

use rq_admin::command_line;
use rq_admin::unit_file;
use rq_terminal::{
    failure::{Exit, Failure},
    profile::Profiles,
    settings::Settings,
};

use super::{config::ExistingHost, service::Service};
use crate::setup::files;

/// The subdirectory with root's profile and its password.
pub(super) const PROFILE: &str = "profile";
/// The file with the password of that profile.
const PASSWORD: &str = "app-host.password";
/// The drop-in that lets the service write outside its usual data directory.
const DROP_IN: &str = "writable-paths.conf";

/// Writes root's profile into a host directory. `root` has the passwords.
pub(super) fn write_profile(
    directory: &Path,
    root: &Path,
    service: &Service<'_>,
    (name, mut settings): (String, Settings),
) -> Result<(), Failure> {
    let directory = directory.join(PROFILE);
    fs::create_dir(&directory).map_err(|error| files::failed("create", &directory, &error))?;
    settings.password_file = Some(Path::new(&service.profile_directory()).join(PASSWORD));
    let profiles = Profiles { current: Some(name.clone()), profiles: [(name, settings)].into() };
    let text = toml::to_string(&profiles).expect("the paths of this profile are text");
    files::create(&directory.join("config.toml"), &text, files::SECRET)?;
    files::copy(&root.join(PASSWORD), &directory.join(PASSWORD))
}

/// Writes the drop-in into a host directory, if its configuration needs one.
pub(super) fn write_drop_in(directory: &Path) -> Result<(), Failure> {
    let paths = ExistingHost::read(directory)?.writable_paths();
    if paths.is_empty() {
        return Ok(());
    }
    if let Some(path) = paths.iter().find(|path| path.contains(char::is_control)) {
        return Err(Failure::new(
            Exit::Usage,
            format!("{path:?} has a control character; choose another path"),
        ));
    }
    let list = paths.iter().map(|path| unit_file::listed_path(path)).collect::<Vec<_>>().join(" ");
    let mut text = format!("[Unit]\nAfter=remote-fs.target\n\n[Service]\nReadWritePaths={list}\n");
    for (hidden, setting) in
        [(["/home", "/root"], "ProtectHome=read-only\n"), (["/tmp", "/var/tmp"], "PrivateTmp=no\n")]
    {
        if paths.iter().any(|path| hidden.iter().any(|parent| Path::new(path).starts_with(parent)))
        {
            text.push_str(setting);
        }
    }
    files::create(&directory.join(DROP_IN), &text, files::PUBLIC)
}

/// The shell command that installs a host directory from its copy `rq-init`, and starts the node.
pub(super) fn command(directory: &Path) -> Result<String, Failure> {
    let host = ExistingHost::read(directory)?;
    let (service, mut steps) = (host.service(), Vec::new());
    let unit = service.unit();
    if directory.join(PROFILE).exists() {
        steps.extend([
            format!(
                "sudo install -m 600 -D -t {} rq-init/{PROFILE}/*",
                service.profile_directory()
            ),
            format!("rm -r rq-init/{PROFILE}"),
        ]);
    }
    if directory.join(DROP_IN).exists() {
        steps.extend([
            format!("sudo install -d -o rq -g rq -m 750 {}", command_line(&host.writable_paths())),
            format!(
                "sudo install -m 644 -D -t /etc/systemd/system/{unit}.service.d rq-init/{DROP_IN}"
            ),
            format!("rm rq-init/{DROP_IN}"),
        ]);
    }
    // `systemctl enable` also reloads the unit files.
    steps.extend([
        service.install_command("rq-init/*"),
        "rm -r rq-init".to_owned(),
        format!("sudo systemctl enable --now {unit}"),
    ]);
    Ok(steps.join(" && "))
}
