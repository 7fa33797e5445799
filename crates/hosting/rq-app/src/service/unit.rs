//! The systemd unit that `app enable` writes, and the calls of `systemctl` for it.

use std::{
    env,
    ffi::OsString,
    fs,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use rq_command::{files, unit_file::word};
use rq_terminal::failure::{Exit, Failure};

/// Begins every unit that `app enable` has written.
const MARKER: &str =
    "# Written by rqctl app enable. Repeat that command to change it, or use systemctl edit.\n";

/// The variables that decide which programs and which cluster `app run` finds. None of them holds a password.
const INHERITED: [&str; 14] = [
    "PATH",
    "HOME",
    "XDG_CONFIG_HOME",
    "XDG_CONFIG_DIRS",
    "DOCKER_CONFIG",
    "DOCKER_CONTEXT",
    "DOCKER_HOST",
    "RQ_HOST",
    "RQ_USER",
    "RQ_PASSWORD_FILE",
    "RQ_CA",
    "RQ_CERT",
    "RQ_KEY",
    "RQ_SERVER_NAME",
];

/// How long systemd waits beyond `--stop-timeout`, for the stop command and the last flush.
const STOP_MARGIN: Duration = Duration::from_secs(120);

/// The service of one application on this machine. Its file takes precedence over the packaged template of that name.
pub(super) struct Unit {
    pub(super) name: String,
    pub(super) path: PathBuf,
}

/// What differs between the units of applications.
pub(super) struct UnitSettings<'a> {
    /// The arguments of `rqctl`.
    pub(super) arguments: &'a [OsString],
    pub(super) cache: &'a Path,
    pub(super) profile: Option<&'a str>,
    pub(super) stop_timeout: Duration,
}

impl Unit {
    /// Fails unless this process can manage services.
    pub(super) fn of(application: &str) -> Result<Self, Failure> {
        if !Path::new("/run/systemd/system").exists() {
            let message = "this machine does not run systemd; let its service manager start rqctl app run instead";
            return Err(Failure::new(Exit::Incompatible, message));
        }
        if !rustix::process::geteuid().is_root() {
            return Err(Failure::new(Exit::Refused, "only root can change services; use sudo"));
        }
        let name = format!("rq-app@{application}.service");
        Ok(Self { path: Path::new("/etc/systemd/system").join(&name), name })
    }

    /// The unit's file, if `app enable` has written it.
    pub(super) fn generated_text(&self) -> Option<String> {
        fs::read_to_string(&self.path).ok().filter(|text| text.starts_with(MARKER))
    }

    /// Writes or removes the unit's file, and makes systemd read it.
    pub(super) fn install(&self, text: Option<&str>) -> Result<(), Failure> {
        match text {
            Some(text) if self.path.exists() => files::replace(&self.path, text)?,
            Some(text) => files::create(&self.path, text, files::PUBLIC)?,
            None => fs::remove_file(&self.path)
                .map_err(|error| files::failed("remove", &self.path, &error))?,
        }
        run("systemctl", &["daemon-reload"]).map(drop)
    }

    /// Runs a command of `systemctl` on this unit.
    pub(super) fn control(&self, command: &str) -> Result<(), Failure> {
        run("systemctl", &[command, &self.name]).map(drop)
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.control("is-enabled").is_ok()
    }

    /// The ID of the service's main process, while there is one.
    pub(super) fn process(&self) -> Option<String> {
        run("systemctl", &["show", "--value", "--property=MainPID", &self.name])
            .ok()
            .filter(|id| id != "0")
    }

    /// The last lines that the service has logged since a time.
    pub(super) fn log_since(&self, time: jiff::Timestamp) -> String {
        let since = format!("--since=@{}", time.as_second());
        run("journalctl", &["--quiet", "--output=cat", "--lines=15", &since, "--unit", &self.name])
            .unwrap_or_default()
    }
}

impl UnitSettings<'_> {
    /// The text of a unit that runs this program with the working directory and connection settings of this process.
    pub(super) fn text(&self) -> Result<String, Failure> {
        let program = word(
            env::current_exe()
                .map_err(|error| files::failed("locate", "rqctl".as_ref(), &error))?,
        );
        let directory =
            env::current_dir().ok().and_then(|path| path.into_os_string().into_string().ok());
        let directory =
            directory.filter(|path| !path.contains(char::is_control)).ok_or_else(|| {
                Failure::new(
                    Exit::Usage,
                    "a service cannot start in the current directory; change to another one",
                )
            })?;
        // systemd would run such a command, but could no longer report on the service.
        if let Some(argument) = self.arguments.iter().find(|argument| argument.to_str().is_none()) {
            let message = format!(
                "systemd needs arguments in UTF-8; put {} into a script",
                argument.display()
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let variables = INHERITED.into_iter().filter_map(|name| Some((name, env::var(name).ok()?)));
        let variables =
            variables.chain(self.profile.map(|profile| ("RQ_PROFILE", profile.to_owned())));
        let environment: Vec<_> =
            variables.map(|(name, value)| word(format!("{name}={value}"))).collect();
        let arguments: Vec<_> = self.arguments.iter().map(word).collect();
        // The hyphen lets the service start after the working directory was deleted.
        // The slash keeps a space or a backslash at the end of the directory's name.
        Ok(format!(
            "{MARKER}
[Unit]
Description=%i in a directory replicated by rq
Documentation=man:rq-apps(7)
Wants=network-online.target
After=network-online.target rqd.service rqd@apps.service rq-nodes.target docker.service
StartLimitIntervalSec=0

[Service]
Type=exec
WorkingDirectory=-{directory}/
Environment={environment}
ExecStart=:{program} {arguments}
ExecStopPost=:{program} --finish-stop {cache}
User=root
KillMode=mixed
SuccessExitStatus=143
TimeoutStopSec={timeout}
Restart=always
RestartSec=2
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
",
            directory = directory.trim_end_matches('/').replace('%', "%%"),
            environment = environment.join(" "),
            arguments = arguments.join(" "),
            cache = word(self.cache),
            timeout = self.stop_timeout.saturating_add(STOP_MARGIN).as_secs(),
        ))
    }
}

/// Runs a program, and returns its output.
fn run(program: &str, arguments: &[&str]) -> Result<String, Failure> {
    // Ctrl-C must not reach `systemctl`. systemd would continue a job that we then take for failed.
    let output = Command::new(program).args(arguments).process_group(0).output();
    let output = output.map_err(|error| files::failed("run", program.as_ref(), &error))?;
    if !output.status.success() {
        let reason = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::new(
            Exit::Failed,
            format!("{program} {}: {}", arguments.join(" "), reason.trim()),
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
