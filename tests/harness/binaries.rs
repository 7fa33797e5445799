//! Builds the programs with Cargo and locates them.
//!
//! `CARGO_BIN_EXE_*` is set only for the package that owns a program. `.ci/run` builds the programs once and names them
//! in variables, as a test does for its child processes. Only without those variables does this module run Cargo.
//!
//! - `RQ_TEST_RQD`, `RQ_TEST_RQCTL`, `RQ_TEST_RQSH`, `RQ_TEST_XTASK`: the paths of existing programs.
//! - `RQ_TEST_RQD_N1`, `RQ_TEST_RQD_N2`, …: another `rqd` for that member of each cluster.
//! - `RQ_TEST_PROFILE`: the Cargo profile to build `rqd` with; default `dev`.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use escargot::CargoBuild;
use serde_json::Value;

/// The root of the workspace.
pub fn workspace_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the tests package is in the workspace")
}

/// The directory of this package, which contains the test data.
pub fn tests_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The path of `rqd`, built with the profile in `RQ_TEST_PROFILE`.
pub fn rqd() -> &'static Path {
    static RQD: LazyLock<PathBuf> = LazyLock::new(|| {
        env::var_os("RQ_TEST_RQD").map_or_else(
            || build("rqd", &env::var("RQ_TEST_PROFILE").unwrap_or_else(|_| "dev".to_owned())),
            PathBuf::from,
        )
    });
    &RQD
}

/// The `rqd` that the environment names for the member with this node ID, such as a build for
/// another processor.
pub(crate) fn rqd_of_member(id: &str) -> Option<PathBuf> {
    env::var_os(format!("RQ_TEST_RQD_{}", id.to_uppercase())).map(PathBuf::from)
}

/// The path of `rqctl`.
pub fn rqctl() -> &'static Path {
    static RQCTL: LazyLock<PathBuf> = LazyLock::new(|| locate("RQ_TEST_RQCTL", "rqctl"));
    &RQCTL
}

/// The path of `rqsh`.
pub fn rqsh() -> &'static Path {
    static RQSH: LazyLock<PathBuf> = LazyLock::new(|| locate("RQ_TEST_RQSH", "rqsh"));
    &RQSH
}

/// The path of `xtask`.
pub fn xtask() -> &'static Path {
    static XTASK: LazyLock<PathBuf> = LazyLock::new(|| locate("RQ_TEST_XTASK", "xtask"));
    &XTASK
}

/// The variables that give a child process the three programs of this process.
pub fn program_variables() -> [(&'static str, &'static Path); 3] {
    [("RQ_TEST_RQD", rqd()), ("RQ_TEST_RQCTL", rqctl()), ("RQ_TEST_RQSH", rqsh())]
}

fn locate(variable: &str, name: &str) -> PathBuf {
    env::var_os(variable).map_or_else(|| build_as_tested(name), PathBuf::from)
}

/// Builds a program of the workspace with the given profile and returns its path.
pub fn build(name: &str, profile: &str) -> PathBuf {
    if profile == "dev" {
        return build_as_tested(name);
    }
    let run = without_package_variables(CargoBuild::new())
        .manifest_path(workspace_root().join("Cargo.toml"))
        .package(name)
        .bin(name)
        .profile(profile)
        .run()
        .unwrap_or_else(|error| panic!("building {name}: {error}"));
    run.path().to_owned()
}

/// Builds a program by building the integration test of the same name, which `cargo test` has usually done already.
/// `cargo build` would resolve other features and compile everything again.
fn build_as_tested(name: &str) -> PathBuf {
    let mut cargo = cargo();
    cargo.args(["test", "--quiet", "--no-run", "--workspace", "--test", name]);
    cargo.arg("--message-format=json-render-diagnostics");
    let output = cargo.output().unwrap_or_else(|error| panic!("building {name}: {error}"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    // Cargo prints one message for each artifact, among them the program that the test needs.
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let program = messages
        .flatten()
        .find(|message| message["target"]["name"] == name && message["target"]["kind"][0] == "bin");
    program.expect("Cargo has built the program")["executable"].as_str().expect("a path").into()
}

/// A Cargo command in the workspace root, without the variables that [`without_package_variables`] removes.
pub fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(workspace_root());
    for name in package_variables() {
        cargo.env_remove(name);
    }
    cargo
}

/// Removes the package variables that a parent Cargo set for this process. Build scripts watch them, so a nested Cargo
/// would otherwise rebuild their crates and all dependents.
pub fn without_package_variables(build: CargoBuild) -> CargoBuild {
    package_variables().fold(build, CargoBuild::env_remove)
}

/// The names of the `CARGO_PKG_*` and `CARGO_MANIFEST_*` variables of this process, and of the one that `.ci/timed` sets.
fn package_variables() -> impl Iterator<Item = OsString> {
    env::vars_os().map(|(name, _)| name).filter(|name| {
        let name = name.to_string_lossy();
        name.starts_with("CARGO_PKG_")
            || name.starts_with("CARGO_MANIFEST_")
            || name == "RUSTC_BOOTSTRAP"
    })
}
