//! Notices that an operator has stopped Docker, because systemd would start it again at the next connection to its socket.

use std::{
    cell::Cell,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

/// The paths of the socket of `docker.socket`.
const SOCKETS: [&str; 2] = ["/run/docker.sock", "/var/run/docker.sock"];
/// The calls within this time share one query of systemd.
const RESULT_LIFETIME: Duration = Duration::from_millis(100);

thread_local! {
    /// When systemd last reported that a connection would restart nothing.
    static LAST_CHECK: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Whether a connection to this socket would restart an engine that has been stopped.
pub(crate) fn would_restart_engine(socket: &Path) -> bool {
    if !SOCKETS.map(Path::new).contains(&socket)
        || !Path::new("/run/systemd/system").exists()
        || LAST_CHECK.get().is_some_and(|time| time.elapsed() < RESULT_LIFETIME)
    {
        return false;
    }
    let output = Command::new("systemctl")
        .args(["show", "--property=ActiveState,InactiveEnterTimestampMonotonic"])
        .args(["docker.socket", "docker.service"])
        .current_dir("/")
        .stdin(Stdio::null())
        .output();
    let is_stopped =
        output.is_ok_and(|output| shows_stop(&String::from_utf8_lossy(&output.stdout)));
    LAST_CHECK.set((!is_stopped).then(Instant::now));
    is_stopped
}

/// An engine that has not run since the boot is meant to be started through its socket.
fn shows_stop(properties: &str) -> bool {
    let (socket, service) = properties.split_once("\n\n").unwrap_or_default();
    let has = |unit: &str, property: &str| unit.lines().any(|line| line == property);
    let is_down = has(service, "ActiveState=inactive") || has(service, "ActiveState=failed");
    has(socket, "ActiveState=active")
        && (has(service, "ActiveState=deactivating")
            || is_down && !has(service, "InactiveEnterTimestampMonotonic=0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_engine_that_has_run_counts_as_stopped() {
        for (socket, service, stop_time, expected) in [
            ("active", "active", 7, false),
            ("active", "activating", 7, false),
            ("active", "inactive", 0, false),
            ("inactive", "inactive", 7, false),
            ("active", "deactivating", 0, true),
            ("active", "inactive", 7, true),
            ("active", "failed", 7, true),
        ] {
            let properties = format!(
                "ActiveState={socket}\n\nActiveState={service}\nInactiveEnterTimestampMonotonic={stop_time}\n"
            );
            assert_eq!(shows_stop(&properties), expected, "{properties}");
        }
    }
}
