//! The data of all earlier releases, and the binaries of the previous one.
//!
//! The data is in `tests/data/format-N`. A binary is built from the release's commit, which takes
//! minutes and needs the Git history, unless `$RQ_TEST_RELEASES/DIRECTORY/PROGRAM.xz` exists and runs
//! on this machine. Either way the binary is cached in the target directory.

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use rq_tests::binaries::{self, tests_root, workspace_root};
use tempfile::TempDir;

use crate::clients::tool;

/// The commit of the previous release.
const PREVIOUS_COMMIT: &str = "c01c8272c1c1e2392ff56a9e05957a896f8a5f10";

/// A release whose data is stored.
pub(crate) struct Release {
    /// The name of the directory that holds its data.
    pub(crate) directory: &'static str,
    /// The HTTP port of the stored single node. The stored cluster's ports start 10 higher.
    pub(crate) port: u16,
    /// The number of tables and views in the stored database.
    pub(crate) tables: usize,
}

pub(crate) const FORMAT_1: Release = Release { directory: "format-1", port: 4801, tables: 7 };

pub(crate) const FORMAT_2: Release = Release { directory: "format-2", port: 4901, tables: 5 };

pub(crate) const FORMAT_3: Release = Release { directory: "format-3", port: 4901, tables: 6 };

pub(crate) const FORMAT_4: Release = Release { directory: "format-4", port: 4901, tables: 6 };

pub(crate) const FORMAT_5: Release = Release { directory: "format-5", port: 4901, tables: 6 };

pub(crate) const FORMAT_6: Release = Release { directory: "format-6", port: 4901, tables: 6 };

pub(crate) const FORMAT_7: Release = Release { directory: "format-7", port: 4901, tables: 6 };

pub(crate) const FORMAT_8: Release = Release { directory: "format-8", port: 4901, tables: 6 };

pub(crate) const FORMAT_9: Release = Release { directory: "format-9", port: 4901, tables: 6 };

pub(crate) const FORMAT_10: Release = Release { directory: "format-10", port: 4901, tables: 6 };

/// It has the format of 0.9.0.
pub(crate) const RELEASE_0_10: Release = Release { directory: "format-10-0.10.0", ..FORMAT_10 };

/// It has the format of 0.9.0.
pub(crate) const RELEASE_0_11: Release = Release { directory: "format-10-0.11.0", ..FORMAT_10 };

/// The previous release, 0.12.0.
pub(crate) const FORMAT_11: Release = Release { directory: "format-11", ..FORMAT_10 };

/// The path of the previous release's `rqd`.
pub(crate) fn previous_rqd() -> Result<PathBuf, String> {
    previous_program("rqd")
}

/// The path of the previous release's `rqctl`.
pub(crate) fn previous_rqctl() -> Result<PathBuf, String> {
    previous_program("rqctl")
}

impl Release {
    /// Extracts the stored data into a temporary directory.
    pub(crate) fn data(&self) -> TempDir {
        let directory = TempDir::with_prefix("rq-release-").unwrap();
        let archive = tests_root().join(format!("data/{}/data.tar.xz", self.directory));
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-xJf"]).arg(archive).arg("-C").arg(directory.path());
        tool(&mut tar).unwrap();

        // A node on another site waits for four heartbeats of a crashed owner of release 0.12.0, which is 80 s.
        for name in ["single", "rules"] {
            let head = directory.path().join(name).join("archive/rq/head.json");
            if let Ok(text) = fs::read_to_string(&head) {
                let text = text.replace(r#""heartbeat_ms":20000"#, r#""heartbeat_ms":250"#);
                fs::write(head, text).unwrap();
            }
        }
        directory
    }
}

fn previous_program(name: &str) -> Result<PathBuf, String> {
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("releases").join(PREVIOUS_COMMIT);
    fs::create_dir_all(&cache).unwrap();
    // Isolated tests are processes of their own, so a mutex would not exclude them.
    let lock = File::create(cache.join("lock")).unwrap();
    lock.lock().unwrap();
    let (program, partial) = (cache.join(name), cache.join(format!("{name}.partial")));
    if !program.exists() {
        decompress(name, &partial)
            .or_else(|_| build(name, &partial))
            .map_err(|error| format!("cannot build {name} at commit {PREVIOUS_COMMIT}: {error}"))?;
        fs::rename(partial, &program).unwrap();
    }
    Ok(program)
}

fn decompress(name: &str, target: &Path) -> Result<(), String> {
    let directory = env::var_os("RQ_TEST_RELEASES").ok_or("RQ_TEST_RELEASES is not set")?;
    let stored = Path::new(&directory).join(format!("{}/{name}.xz", FORMAT_11.directory));
    let script = r#"xz -dc "$1" > "$2" && chmod +x "$2" && "$2" --version"#;
    let mut shell = Command::new("sh");
    tool(shell.args(["-c", script, "sh"]).arg(workspace_root().join(stored)).arg(target))
}

/// Builds outside the checkout, so that only the release's own Cargo configuration applies.
fn build(name: &str, target: &Path) -> Result<(), String> {
    let source = TempDir::with_prefix("rq-release-").unwrap();
    let archive = source.path().join("source.tar");
    let mut git = Command::new("git");
    git.args(["archive", PREVIOUS_COMMIT, "--output"]).arg(&archive);
    tool(git.current_dir(workspace_root()))?;
    tool(Command::new("tar").arg("-xf").arg(archive).current_dir(source.path()))?;
    println!("building {name} at commit {PREVIOUS_COMMIT}");
    let output = target.with_file_name("target");
    let mut cargo = binaries::cargo();
    cargo.args(["build", "--locked", "--package", name, "--target-dir"]).arg(&output);
    cargo.env("CARGO_INCREMENTAL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false");
    if env::var_os("RQ_TEST_OFFLINE").is_some() {
        cargo.arg("--offline");
    }
    tool(cargo.current_dir(source.path()))?;
    fs::rename(output.join("debug").join(name), target).unwrap();
    fs::remove_dir_all(output).map_err(|error| error.to_string())
}
