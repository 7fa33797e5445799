//! Writes the files of a host directory that belong outside `/etc/rq`, and the command that installs the whole directory.

use std::{fs, path::Path};

use rq_command::unit_file;
use rq_terminal::{
    failure::{Exit, Failure},
    profile::Profiles,
    settings::Settings,
};
use rq_text::command_line;

use super::{config::ExistingHost, service::Service};
use crate::setup::files;

/// The subdirectory with root's profile and its password.
pub(super) const PROFILE: &str = "profile";
/// The file with the password of that profile.
const PASSWORD: &str = "app-host.password";
/// The drop-in that lets the service write outside its usual data directory.
const DROP_IN: &str = "writable-paths.conf";
/// The script that refuses to install a host directory over another cluster.
const CHECK: &str = "check-host.sh";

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

/// Writes the files that [`command`] needs into a host directory.
pub(super) fn write_files(directory: &Path) -> Result<(), Failure> {
    files::create(&directory.join(CHECK), include_str!("check-host.sh"), files::PUBLIC)?;
    write_drop_in(directory)
}

/// Writes the drop-in into a host directory, if its configuration needs one.
fn write_drop_in(directory: &Path) -> Result<(), Failure> {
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
    let service = host.service();
    let unit = service.unit();
    let config = service.config_directory();
    let data = Path::new(&config).join(host.data_directory()).display().to_string();
    let mut steps = vec![
        format!("sudo sh rq-init/{CHECK} {}", command_line(&[&unit, &config, &data])),
        format!("rm rq-init/{CHECK}"),
    ];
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
        format!("sudo systemctl enable --now {unit}"),
    ]);

    // The copy has secrets, and the next `scp` would copy into it.
    Ok(format!("trap \"rm -rf rq-init\" EXIT; {}", steps.join(" && ")))
}
