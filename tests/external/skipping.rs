//! The only reasons for which a test is skipped although `RQ_TEST_REQUIRE_ALL` is set.
//!
//! The caller states them in advance, so a failed installation never turns into a skipped test.

use std::env;

/// Begins the reasons that this module gives.
const PREFIX: &str = "skipped: ";

/// Skips the test if the npm registry is unavailable.
pub(crate) fn need_npm_registry() -> Result<(), String> {
    need_service("npm", "the npm registry is unreachable")
}

/// Skips the test if Go modules cannot be downloaded.
pub(crate) fn need_go_proxy() -> Result<(), String> {
    need_service("go", "the Go module proxy is unreachable")
}

/// Skips the test if this machine lets only root mount.
pub(crate) fn need_user_mounts() -> Result<(), String> {
    need_service("user-mounts", "fusermount3 is not setuid, so only root can mount")
}

/// Skips the test if this machine has no Docker engine, and checks for Compose.
pub(crate) fn need_docker() -> Result<(), String> {
    need_service("docker", "there is no Docker engine")?;
    crate::clients::tool(std::process::Command::new("dockerd").arg("--version"))?;
    rq_tests::lan::compose_plugin().map(drop).ok_or_else(|| "Compose 2 is not installed".to_owned())
}

/// Skips a test that takes long to install or to run, unless `RQ_TEST_APPS=all` requests such tests.
pub(crate) fn need_all_applications() -> Result<(), String> {
    let is_requested = env::var("RQ_TEST_APPS").is_ok_and(|value| value == "all");
    skip_if(!is_requested, "runs nightly, and with RQ_TEST_APPS=all")
}

/// Skips a test on the second version of Docker, unless `RQ_TEST_DOCKER=all` requests such tests.
pub(crate) fn need_current_docker() -> Result<(), String> {
    let is_requested = env::var("RQ_TEST_DOCKER").is_ok_and(|value| value == "all");
    skip_if(!is_requested, "runs nightly, and with RQ_TEST_DOCKER=all")
}

/// Skips the test unless `RQ_TEST_KUBERNETES` names the directory with the programs of Kubernetes.
pub(crate) fn need_kubernetes() -> Result<(), String> {
    skip_if(env::var_os("RQ_TEST_KUBERNETES").is_none(), "runs only with RQ_TEST_KUBERNETES=DIR")
}

/// Whether a missing prerequisite is one that the caller has stated.
pub(crate) fn is_intended(reason: &str) -> bool {
    reason.starts_with(PREFIX)
}

/// `.ci/run` probes the services, and lists the missing ones in `RQ_TEST_UNAVAILABLE`.
fn need_service(name: &str, reason: &str) -> Result<(), String> {
    let unavailable = env::var("RQ_TEST_UNAVAILABLE").unwrap_or_default();
    skip_if(unavailable.split_whitespace().any(|service| service == name), reason)
}

fn skip_if(condition: bool, reason: &str) -> Result<(), String> {
    if condition { Err(format!("{PREFIX}{reason}")) } else { Ok(()) }
}
