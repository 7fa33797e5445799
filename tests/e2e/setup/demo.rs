//! `rqctl demo`: what it starts, and that nothing of it remains.

use std::{fs, net::TcpStream, path::Path};

use rq_tests::{PortBlock, Process};
use rustix::process::Signal;
use serde_json::Value;

use super::workstation::{TIMEOUT, Workstation, eventually};

/// Starts a demo without a shell, and returns it with the addresses that it printed.
fn start(home: &Workstation, flags: &str) -> (Process, Value) {
    let line = format!("exec rqctl demo --no-shell -o ndjson {flags}");
    let mut demo = Process::start_command(home.command(&line));
    eventually("the demo is ready", || {
        assert!(demo.try_wait().is_none(), "{:?}", demo.stderr());
        !demo.stdout().is_empty()
    });
    let addresses = serde_json::from_str(&demo.stdout()[0]).unwrap();
    (demo, addresses)
}

/// The `--port` of a block of test ports.
fn port(ports: &PortBlock) -> String {
    format!("--port {}01", ports.prefix())
}

#[test]
fn the_shell_sees_the_sample_and_a_failover_and_leaves_nothing_behind() {
    let (home, ports) = (Workstation::new(), PortBlock::four_digits());
    let script = ".shell echo fk is $RQ_FK, shell on $RQ_HOST\n\
                  .shell rqctl demo kill leader\n\
                  .shell until rqctl health -q; do sleep 0.1; done\n\
                  DELETE FROM rides WHERE id > 150;\n\
                  .shell rqctl demo start\n\
                  .shell rqctl node wait 1 --for caught-up\n\
                  .shell rqsh --host localhost:PORT --level none -c \"SELECT count(*) || ' rides' FROM rides\"\n";
    fs::write(home.path("script"), script.replace("PORT", &format!("{}01", ports.prefix())))
        .unwrap();
    let said = home.run(&format!("RQ_PROFILE=other rqctl demo {} < script", port(&ports)));
    for expected in
        ["/console/", "fk is true", "node 1 was killed", "node 1 was started", "150 rides"]
    {
        assert!(said.contains(expected), "{expected}: {said}");
    }
    assert!(said.contains(&format!("shell on localhost:{}03,", ports.prefix())), "{said}");
    assert_eq!(home.run("find . ! -type d -o -name 'rq-demo*'"), "./script");
    assert!(TcpStream::connect(format!("localhost:{}03", ports.prefix())).is_err());
}

#[test]
fn killing_the_tool_stops_its_nodes_and_removes_their_files() {
    let (home, ports) = (Workstation::new(), PortBlock::four_digits());
    let (demo, addresses) = start(&home, &port(&ports));
    let (url, nodes) = (addresses["url"].as_str().unwrap(), addresses["nodes"].as_array().unwrap());
    let bound = home
        .run(&format!("rqctl --host {url} api GET /status --jq .http.bind_addr,.mux.bind_addr"));
    assert!(bound.lines().all(|it| it.parse::<std::net::SocketAddr>().unwrap().ip().is_loopback()));
    home.retry(&format!("rqctl --host {url} doctor | grep -F 'need no password (on 1, 2, 3)'"));
    home.retry(&format!("rqctl --host {url} doctor --fail-on critical"));
    home.run(&format!(
        "rqsh {url} -c 'CREATE TABLE orphans (a REFERENCES gone, b REFERENCES RIDERS)'"
    ));
    let finding =
        home.retry(&format!("rqctl --host {url} doctor --fail-on critical | grep 'refers to'"));
    assert_eq!(
        finding,
        r#"warning   schema        table "orphans" refers to the missing table "gone""#
    );
    home.assert_fails(&format!("rqctl --host {url} demo kill 4"), 9, "nodes 1 to 3");
    home.assert_fails(&format!("rqctl demo --no-shell {}", port(&ports)), 1, "--port 0");

    home.run(&format!("kill -STOP {}", nodes[2]["pid"]));
    demo.signal(Signal::KILL);
    // The directory is removed only after every node has exited.
    eventually("the files are gone", || {
        !Path::new(addresses["directory"].as_str().unwrap()).exists()
    });
    for node in nodes {
        assert!(
            TcpStream::connect(node["url"].as_str().unwrap().trim_start_matches("http://"))
                .is_err()
        );
    }
    home.assert_fails(&format!("rqctl --host {url} demo start"), 9, "no demo is running");
}

#[test]
fn killing_the_tool_ends_its_shell() {
    let (home, ports) = (Workstation::new(), PortBlock::four_digits());
    let wait = "touch started; while test -e /proc/$PPID/exe -a -e script; do sleep 0.1; done; touch ended";
    fs::write(home.path("script"), format!(".shell {wait}\n")).unwrap();
    let line = format!("exec rqctl demo --nodes 1 {} < script", port(&ports));
    let demo = Process::start_command(home.command(&line));
    eventually("the shell runs", || home.path("started").exists());
    demo.signal(Signal::KILL);
    eventually("the shell has exited", || home.path("ended").exists());
}

#[test]
fn a_kept_demo_continues_on_other_ports_and_takes_over_no_other_data() {
    let (home, ports) = (Workstation::new(), PortBlock::four_digits());
    let (mut demo, addresses) = start(&home, &format!("--dir kept --empty {}", port(&ports)));
    home.run(&format!("rqsh {} -c 'CREATE TABLE mine (x)'", addresses["url"]));
    home.assert_fails("rqctl demo --dir kept --port 0", 10, "already running");
    demo.signal(Signal::INT);
    assert!(demo.wait(TIMEOUT).success(), "{:?}", demo.stderr());

    home.assert_fails("rqctl demo --dir kept --nodes 1", 2, "has 3 nodes");
    let (_demo, addresses) = start(&home, "--dir kept --port 0");
    let tables =
        format!("rqsh {} --no-header -c 'SELECT name FROM sqlite_schema'", addresses["url"]);
    assert_eq!(home.retry(&tables), "mine");

    home.assert_fails("mkdir node2; rqctl demo --dir . --port 0", 11, "node2 already exists");
    home.assert_fails("rqctl demo --port 0 --rqd /bin/false", 1, "has exited");
}
