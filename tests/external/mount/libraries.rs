//! An application that runs on several versions of SQLite, and stops at a chosen system call: `clients/mount_c`.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::Duration,
};

use rq_tests::binaries;
use serde_json::Value;

use crate::clients::{place, source, tool};

/// Only a hang reaches this timeout.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(90);

/// A version of SQLite.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Version {
    /// 3.9.2, which checkpoints through its mapping.
    Oldest,
    /// 3.40.1 on Debian 12.
    System,
    /// 3.51.2, the last whose checkpoint races with a restart of the WAL.
    LastWithRace,
    /// The version of the nodes, built to checkpoint through its mapping if `mmap_size` is set.
    Bundled,
}

impl Version {
    fn library(self) -> PathBuf {
        match self {
            Self::Oldest => installed("sqlite=3.9.2/lib/libsqlite3.so.0"),
            Self::System => "libsqlite3.so.0".into(),
            Self::LastWithRace => installed("libsqlite=3.51.2/lib/libsqlite3.so.0"),
            Self::Bundled => installed("bundled.so"),
        }
    }
}

fn installed(name: &str) -> PathBuf {
    place("mount_c").join(name)
}

/// Installs the libraries and builds the application, unless they are current.
pub(crate) fn need() -> Result<(), String> {
    super::need_fuse()?;
    fs::create_dir_all(installed("")).unwrap();
    let lock = File::create(installed("lock")).unwrap();
    lock.lock().unwrap();
    for package in ["sqlite=3.9.2", "libsqlite=3.51.2"] {
        if installed(package).join("lib/libsqlite3.so.0").exists() {
            continue;
        }
        if std::env::var_os("RQ_TEST_OFFLINE").is_some() {
            return Err(format!("{package} is not installed, and RQ_TEST_OFFLINE is set"));
        }
        let create =
            ["create", "--quiet", "--yes", "--channel", "conda-forge", package, "--prefix"];
        tool(Command::new("micromamba").args(create).arg(installed(package)))?;
    }
    let source = source("mount_c").join("application.c");
    let stamp = fs::read_to_string(&source).unwrap() + rusqlite::version();
    if fs::read_to_string(installed("stamp")).is_ok_and(|it| it == stamp) {
        return Ok(());
    }
    let sqlite = bundled_source().ok_or("cargo metadata does not list libsqlite3-sys")?;
    let library = ["-shared", "-fPIC", "-DSQLITE_MMAP_READWRITE", "-o"];
    tool(
        Command::new("cc")
            .arg(sqlite.join("sqlite3.c"))
            .args(library)
            .arg(Version::Bundled.library()),
    )?;
    let program = ["-Wall", "-Wextra", "-Werror", "-rdynamic", "-ldl", "-o"];
    tool(
        Command::new("cc")
            .arg(source)
            .arg("-I")
            .arg(sqlite)
            .args(program)
            .arg(installed("application")),
    )?;
    fs::write(installed("stamp"), stamp).map_err(|error| error.to_string())
}

fn bundled_source() -> Option<PathBuf> {
    let arguments = ["metadata", "--format-version=1", "--filter-platform=host-tuple"];
    let metadata: Value =
        serde_json::from_slice(&binaries::cargo().args(arguments).output().ok()?.stdout).ok()?;
    let package =
        metadata["packages"].as_array()?.iter().find(|it| it["name"] == "libsqlite3-sys")?;
    Some(Path::new(package["manifest_path"].as_str()?).with_file_name("sqlite3"))
}

/// The response to a line of SQL.
#[derive(Clone, Debug, Default)]
pub(crate) struct Response {
    pub(crate) is_ok: bool,
    pub(crate) is_in_transaction: bool,
    /// The number of system calls since `STOP`.
    pub(crate) calls: usize,
    /// The last value, or the error message.
    pub(crate) text: String,
}

/// What the application does next.
#[derive(Debug)]
pub(crate) enum Progress {
    Done(Response),
    /// The application has stopped before the system call with this name.
    Stopped(String),
    Waiting,
}

/// A running application, which is killed when dropped.
pub(crate) struct Application {
    process: Child,
    lines: Receiver<String>,
}

impl Application {
    pub(crate) fn start(version: Version, database: &Path) -> Self {
        let mut command = Command::new(installed("application"));
        command.arg(version.library()).arg(database).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|it| sender.send(it))
        });
        let mut application = Self { process, lines };
        application.run("PRAGMA busy_timeout = 60000");
        application
    }

    pub(crate) fn send(&mut self, line: &str) {
        self.process.stdin.as_mut().unwrap().write_all(format!("{line}\n").as_bytes()).unwrap();
    }

    pub(crate) fn progress(&self, timeout: Duration) -> Progress {
        let line = match self.lines.recv_timeout(timeout) {
            Err(RecvTimeoutError::Timeout) => return Progress::Waiting,
            result => result.expect("the application does not crash"),
        };
        match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["stopped", name] => Progress::Stopped(name.to_owned()),
            [status, autocommit, calls, text] => Progress::Done(Response {
                is_ok: status == "ok",
                is_in_transaction: autocommit == "0",
                calls: calls.parse().unwrap(),
                text: text.to_owned(),
            }),
            _ => panic!("the application printed {line:?}"),
        }
    }

    /// Waits for a successful response, and returns its value.
    #[track_caller]
    pub(crate) fn value(&self) -> String {
        match self.progress(TIMEOUT) {
            Progress::Done(Response { is_ok: true, text, .. }) => text,
            progress => panic!("{progress:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn run(&mut self, line: &str) -> String {
        self.send(line);
        self.value()
    }

    /// Starts a statement, and waits until it reaches its first system call with this name.
    #[track_caller]
    pub(crate) fn run_until(&mut self, sql: &str, call: &str) {
        self.run(&format!("STOP 1 {call}"));
        self.send(sql);
        let progress = self.progress(TIMEOUT);
        assert!(matches!(progress, Progress::Stopped(_)), "{progress:?}");
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
