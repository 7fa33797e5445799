//! A restore continues only after the current data is kept.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    path::{Path, PathBuf},
    thread,
};

use rq_tests::{Node, wait_until};

use crate::desk::Desk;

/// Starts a relay to the node, and returns its address. The relay creates the file `pause` at each request that keeps the
/// current data, and forwards the request when that file is gone.
fn start_relay(node: &Node, pause: PathBuf) -> String {
    let (listener, target) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), node.http_addr().to_owned());
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (server, pause) = (TcpStream::connect(&target).unwrap(), pause.clone());
            thread::spawn(move || {
                thread::scope(|scope| {
                    scope.spawn(|| io::copy(&mut &server, &mut &client));
                    drop(forward_requests(&client, &server, &pause));
                    drop(server.shutdown(Shutdown::Both));
                });
            });
        }
    });
    address
}

fn forward_requests(
    mut client: &TcpStream,
    mut server: &TcpStream,
    pause: &Path,
) -> io::Result<()> {
    let mut buffer = [0; 8192];
    while let length @ 1.. = client.read(&mut buffer)? {
        let bytes = &buffer[..length];
        if bytes.starts_with(b"GET /db/backup") || bytes.starts_with(b"POST /db/execute?archived") {
            fs::write(pause, "")?;
            wait_until("the test ends the pause", || !pause.exists());
        }
        server.write_all(bytes)?;
    }
    Ok(())
}

/// A script that runs `rqctl` through the relay, and runs `action` while the current data is being kept.
fn paused(relay: &str, command: &str, action: &str) -> String {
    format!(
        "rqctl --host {relay} {command} & until test -e pause; do kill -0 $!; sleep 0.05; done; {action}"
    )
}

#[test]
fn a_signal_while_the_current_data_is_kept_ends_the_restore() {
    for has_archive in [false, true] {
        let mut desk = Desk::new();
        let archive = if has_archive { desk.name("archive") } else { String::new() };
        let node = Node::builder().flags(["-node-id", "1", "-archive", &archive]).start();
        desk.connect(&node);
        desk.ok("rqsh -c 'CREATE TABLE t (a)'; rqctl backup create old.db; rqsh -c 'INSERT INTO t VALUES (1)'");
        let relay = start_relay(&node, desk.path("pause"));
        for (command, signal, code) in [
            ("restore run", "TERM", 143),
            ("restore run --table t", "TERM", 143),
            ("restore run --table t", "INT", 130),
        ] {
            let command = format!("{command} old.db --confirm 1");
            let script = paused(&relay, &command, &format!("kill -{signal} $!; wait $!"));
            desk.expect(&script, code, "nothing was changed");
            desk.ok("rm pause");
            assert_eq!(node.value("SELECT count(*) FROM t"), 1);
        }
    }
}

#[test]
fn an_application_is_restored_only_with_a_way_back_and_despite_a_hangup() {
    let mut desk = Desk::new();
    let users = r#"[{"username": "*", "perms": ["ready", "status", "app"]}, {"username": "admin", "password": "p", "perms": ["all"]}]"#;
    fs::write(desk.path("users.json"), users).unwrap();
    let flags = ["-auth", &desk.name("users.json"), "-limit-log-bytes", "32MiB"];
    let node = Node::builder().flags(flags).start();
    desk.connect(&node);
    let admin = "export RQ_USER=admin RQ_PASSWORD=p";
    desk.ok(&format!("{admin}; rqctl app create x; rqctl backup create old.db"));
    let identity = || {
        desk.ok(&format!("{admin}; rqsh -c 'SELECT id FROM directory WHERE state = \"active\"'"))
    };
    let (before, restore) = (identity(), "app restore x --from old.db --confirm x");

    desk.expect(&format!("rqctl {restore}"), 4, "use the administrator's profile");
    desk.expect(
        &format!("{admin}; XDG_STATE_HOME=old.db rqctl {restore}"),
        2,
        "nothing was restored",
    );
    assert_eq!(identity(), before);
    assert!(!desk.run("rqctl app list").1.contains("restoring"));

    let relay = start_relay(&node, desk.path("pause"));
    let script = paused(&relay, restore, "kill -HUP $!; rm pause; wait $!");
    desk.expect(&format!("{admin}; {script}"), 0, "To undo: ");
    assert_ne!(identity(), before);
}
