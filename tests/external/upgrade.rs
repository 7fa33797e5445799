//! Data written by any earlier release opens completely. The previous release can be upgraded
//! without downtime (`rolling`), and can take over again (`downgrades`).
//!
//! The stored nodes have their addresses in their membership. Each test therefore runs in a network namespace of its
//! own, where those ports are always free.

mod archives;
mod downgrades;
mod replays;
mod rolling;

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, Process, binaries, cluster::Cluster, wait_until};
use serde_json::Value;

use self::{
    archives::{
        a_pending_claim_keeps_its_write, a_rebuild_respects_the_heartbeats_of_the_previous_release,
        an_overtaken_claim_needs_a_release, an_owner_keeps_its_archive_through_an_upgrade_and_back,
    },
    downgrades::{
        a_compatible_cluster_is_downgraded, a_compatible_node_is_downgraded,
        a_compatible_node_stops_after_a_missed_switch,
    },
    replays::{
        a_new_node_joins, a_single_node_replays_its_log,
        entries_of_another_sqlite_wait_for_every_member,
        local_times_and_wrong_results_are_replayed, two_members_write_before_the_third_starts,
    },
    rolling::{
        a_downgraded_member_delays_the_new_rules, an_incomplete_upgrade_is_finished_first,
        errors_cross_between_the_releases, mixed_versions_interoperate,
        one_command_upgrades_the_cluster, rolling_upgrade_under_load,
        the_previous_release_refuses_the_new_rules,
    },
};
use crate::{
    Suite,
    clients::tool,
    isolation::{in_new_network, isolated},
    releases::{
        FORMAT_1, FORMAT_2, FORMAT_3, FORMAT_4, FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8, FORMAT_9,
        FORMAT_10, FORMAT_11, RELEASE_0_10, RELEASE_0_11, Release, previous_rqd,
    },
};

/// Returns 1 under apply rules 1, which keep the applied index in a table, and 0 under later rules.
const USES_RULES_1: &str = "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_rq_state'";

/// The apply rules of this version.
const NEWEST_RULES: u64 = 12;

/// The suites that run some tests on the data of one release.
macro_rules! suites_of {
    ($format:literal, $release:ident, $need:ident: $($test:ident),+ $(,)?) => {
        vec![$({
            const NAME: &str = concat!("upgrade::", $format, "::", stringify!($test));
            Suite { name: NAME, need: $need, run: || isolated(NAME, || $test(&$release)) }
        }),+]
    };
}

/// The suites that every release has, and those of the further data that this one has stored.
macro_rules! stored {
    ($format:literal, $release:ident: $($test:ident),* $(,)?) => {
        suites_of!($format, $release, need_tools:
            a_single_node_opens, a_single_node_replays_its_log, a_stopped_cluster_opens,
            two_members_write_before_the_third_starts, a_new_node_joins, $($test),*)
    };
}

pub(super) fn suites() -> Vec<Suite> {
    [
        stored!("format_1", FORMAT_1: entries_of_another_sqlite_wait_for_every_member),
        stored!("format_2", FORMAT_2:
            entries_of_another_sqlite_wait_for_every_member, backups_and_archives_restore),
        stored!("format_3", FORMAT_3:
            entries_of_another_sqlite_wait_for_every_member, backups_and_archives_restore),
        stored!("format_4", FORMAT_4: backups_and_archives_restore),
        stored!("format_5", FORMAT_5: backups_and_archives_restore),
        stored!("format_6", FORMAT_6: backups_and_archives_restore, the_change_stream_continues),
        stored!("format_7", FORMAT_7:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore),
        stored!("format_8", FORMAT_8:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone),
        stored!("format_9", FORMAT_9:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone, stored_maintenance_continues),
        stored!("format_10", FORMAT_10:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone, stored_maintenance_continues,
            a_stored_shrink_continues),
        stored!("format_10_0_10_0", RELEASE_0_10:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone, stored_maintenance_continues,
            a_stored_shrink_continues),
        stored!("format_10_0_11_0", RELEASE_0_11:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone, stored_maintenance_continues,
            a_stored_shrink_continues),
        stored!("format_11", FORMAT_11:
            backups_and_archives_restore, the_change_stream_continues, recorded_writes_are_undone,
            watched_databases_restore, recorded_migrations_are_undone, stored_maintenance_continues,
            a_stored_shrink_continues, a_compatible_node_stops_after_a_missed_switch,
            local_times_and_wrong_results_are_replayed, a_pending_claim_keeps_its_write,
            an_overtaken_claim_needs_a_release),
        suites_of!("previous", FORMAT_11, need_previous_rqd:
            rolling_upgrade_under_load, mixed_versions_interoperate,
            errors_cross_between_the_releases, one_command_upgrades_the_cluster,
            a_downgraded_member_delays_the_new_rules, the_previous_release_refuses_the_new_rules,
            a_compatible_node_is_downgraded, a_compatible_cluster_is_downgraded,
            a_rebuild_respects_the_heartbeats_of_the_previous_release,
            an_owner_keeps_its_archive_through_an_upgrade_and_back),
        suites_of!("previous", RELEASE_0_11, need_previous_rqd: an_incomplete_upgrade_is_finished_first),
    ]
    .concat()
}

fn need_previous_rqd() -> Result<(), String> {
    need_tools()?;
    previous_rqd().map(drop)
}

fn need_tools() -> Result<(), String> {
    tool(Command::new("tar").arg("--version"))?;
    tool(Command::new("xz").arg("--version"))?;
    tool(in_new_network().arg("true"))
}

/// Compares every table and view with the rows that the old release returned, which are in the file `expected`.
fn assert_rows(release: &Release, node: &Node, expected: &Path) {
    let expected: Value = serde_json::from_slice(&fs::read(expected).unwrap()).unwrap();
    let tables = expected.as_object().unwrap();
    assert_eq!(tables.len(), release.tables);
    for (table, rows) in tables {
        let sql = match table.as_str() {
            "texts" | "docs" => format!("SELECT rowid, * FROM {table} ORDER BY 1"),
            _ => format!("SELECT * FROM {table} ORDER BY 1, 2"),
        };
        assert_eq!(&Value::Array(node.rows(&sql)), rows, "{table}");
    }
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
}

/// Checks the results that the old release has recorded for one of the nodes in `rules`.
fn assert_recorded_results(node: &Node, data: &Path, name: &str) {
    // The node responds with -0 for the wrong REAL, but the file has lost that sign.
    let recorded = fs::read_to_string(data.join("expected.json")).unwrap();
    let recorded = recorded.replace(r#"[0, "real"]"#, r#"[-0, "real"]"#);
    let expected: Value = serde_json::from_str(&recorded).unwrap();
    for (sql, rows) in expected[name].as_object().unwrap() {
        assert_eq!(&Value::Array(node.rows(sql)), rows, "{sql}");
    }
}

/// The flag that continues the archive in `data`, if the release wrote one.
fn archive_flag(data: &Path) -> Option<String> {
    let archive = data.join("archive");
    archive.exists().then(|| format!("-archive={}", archive.display()))
}

/// An `rqctl` that can decrypt this backup or archive.
fn rqctl_for(source: &Path) -> Command {
    let mut rqctl = Command::new(binaries::rqctl());
    let key = source.with_file_name("test.key");
    rqctl.envs(key.exists().then_some(("RQ_IDENTITY", key)));
    rqctl
}

/// Restores a backup or an archive into a new node.
fn restore(source: &Path) -> Node {
    let node = Node::builder().flags(["-node-id=1"]).start();
    let mut rqctl = rqctl_for(source);
    rqctl.args(["--host", node.http_addr(), "restore", "run", "--confirm", "1", "--quiet"]);
    tool(rqctl.arg(source)).unwrap();
    node
}

/// Checks that a new write reaches the archive that the old release started, and that the old rows restore with it.
fn assert_archive_continues(release: &Release, node: &Node, data: &Path) {
    if archive_flag(data).is_none() {
        return;
    }
    let response = node.post("/db/execute?archived=1m", r#"["CREATE TABLE archived (x)"]"#);
    assert_eq!((response.status, response.header("x-rq-error")), (200, None), "{}", node.log());
    let restored = restore(&data.join("archive"));
    assert_eq!(restored.value("SELECT count(*) FROM archived"), 0);
    assert_rows(release, &restored, &data.join("expected.json"));
}

fn backups_and_archives_restore(release: &Release) {
    let directory = release.data();
    for data in ["single", "three"].map(|name| directory.path().join(name)) {
        for (command, source, expected) in
            [("backup", "backups", "expected-backup.json"), ("archive", "archive", "expected.json")]
        {
            let source = data.join(source);
            tool(rqctl_for(&source).args([command, "verify"]).arg(&source)).unwrap();
            assert_rows(release, &restore(&source), &data.join(expected));
        }
    }
}

fn address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

fn a_single_node_opens(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    let expected = data.join("expected.json");
    let mut node = Node::builder()
        .addresses(&address(release.port), &address(release.port + 1))
        .flags(["-node-id=1"])
        .flags(archive_flag(&data))
        .directory(&data.join("node-1"))
        .start();
    assert_eq!(node.get("/db/backup").status, 200, "a backup waits for the new rules");
    assert_rows(release, &node, &expected);
    node.execute(r#"["CREATE TABLE new (x)", "INSERT INTO new VALUES (random())"]"#);
    assert_eq!(node.value(USES_RULES_1), 0);
    node.kill();
    node.restart();
    assert_rows(release, &node, &expected);
    assert_eq!(node.value("SELECT count(*) FROM new"), 1);
    node.execute(r#"["VACUUM"]"#);
    assert_eq!(node.stop(), 0);
    node.restart();
    assert_rows(release, &node, &expected);
    assert_archive_continues(release, &node, &data);
}

fn the_change_stream_continues(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    let node = Node::builder()
        .addresses(&address(release.port), &address(release.port + 1))
        .flags(["-node-id=1", "-record-changes"])
        .directory(&data.join("node-1"))
        .start();
    node.execute(r#"["INSERT INTO history (what) VALUES ('upgraded')"]"#);
    let url = format!("http://{}/db/changes?since=1", node.http_addr());
    let stream = Process::start(Path::new("curl"), &["-sN", "--noproxy", "*", &url]);
    wait_until("the new write is streamed", || stream.stdout().concat().contains("upgraded"));
    let records = |text: &str| -> Vec<Value> {
        text.lines()
            .filter(|line| !line.is_empty())
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    };
    let expected = records(&fs::read_to_string(data.join("expected-changes.ndjson")).unwrap());
    assert_eq!(records(&stream.stdout().join("\n"))[..expected.len()], expected);
}

fn recorded_writes_are_undone(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("history");
    let node = Node::builder()
        .addresses(&address(release.port + 40), &address(release.port + 41))
        .flags(["-node-id=1", "-fk", "-history-keep=36500d"])
        .directory(&data.join("node-1"))
        .start();
    let expected: Value =
        serde_json::from_slice(&fs::read(data.join("expected.json")).unwrap()).unwrap();
    let list = node.get("/db/history").json();
    let ids = list["writes"].as_array().unwrap().iter().map(|write| write["id"].clone());
    assert_eq!(ids.collect::<Value>(), expected["writes"]);
    let mut undo = Command::new(binaries::rqctl());
    undo.args(["undo", "--yes", "--host", node.http_addr()]);
    tool(undo.args(expected["undo"].as_array().unwrap().iter().filter_map(Value::as_str))).unwrap();
    for (sql, rows) in expected["then"].as_object().unwrap() {
        assert_eq!(&Value::Array(node.rows(sql)), rows, "{sql}");
    }
    let backups = data.join("backups");
    tool(rqctl_for(&backups).args(["backup", "verify"]).arg(&backups)).unwrap();
    let listing = rqctl_for(&backups).args(["backup", "list"]).arg(&backups).output().unwrap();
    let listing = String::from_utf8_lossy(&listing.stdout);
    assert!(listing.contains("pinned") && listing.contains("partial"), "{listing}");
}

/// The log also has concurrent commits, an undone migration, a forgotten part of the history and a drain.
fn recorded_migrations_are_undone(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("groups");
    let mut cluster =
        start_with_flags(release.port + 50, &data, binaries::rqd(), &["-history-keep=36500d"]);
    cluster.wait_settled();
    let node = cluster.node(cluster.wait_leader());
    let expected: Value =
        serde_json::from_slice(&fs::read(data.join("expected.json")).unwrap()).unwrap();
    let assert_tables = |state: &str| {
        for (table, rows) in expected[state].as_object().unwrap() {
            let found = node.rows(&format!("SELECT * FROM {table} ORDER BY 1"));
            assert_eq!(&Value::Array(found), rows, "{table} {state}");
        }
    };
    assert_tables("now");
    let list = node.get("/db/history?limit=1000").json();
    let ids = list["writes"].as_array().unwrap().iter().map(|write| write["id"].clone());
    assert_eq!(ids.collect::<Value>(), expected["writes"]);
    let mut undo = Command::new(binaries::rqctl());
    undo.args(["undo", "--yes", "--host", node.http_addr()]);
    tool(undo.args(expected["undo"].as_array().unwrap().iter().filter_map(Value::as_str))).unwrap();
    assert_tables("then");
    cluster.assert_equal_images();
}

/// The log has an `ALTER COLUMN`, a cancelled write, and the beginning of a `batch` job.
fn stored_maintenance_continues(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("maintenance");
    let mut cluster =
        start_with_flags(release.port + 60, &data, binaries::rqd(), &["-history-keep=36500d"]);
    cluster.wait_settled();
    let node = cluster.node(cluster.wait_leader());
    let expected: Value =
        serde_json::from_slice(&fs::read(data.join("expected.json")).unwrap()).unwrap();
    let assert_results = |node: &Node, state: &str| {
        for (sql, rows) in expected[state].as_object().unwrap() {
            assert_eq!(&Value::Array(node.rows(sql)), rows, "{sql} {state}");
        }
    };
    // Runs a command line as the old release has printed it.
    let run = |line: &str| {
        let line = format!("\"$0\" {}", line.strip_prefix("rqctl ").unwrap());
        tool(Command::new("sh").args(["-c", &line]).arg(binaries::rqctl())).unwrap();
    };
    assert_results(node, "now");
    let backups = data.join("backups");
    tool(rqctl_for(&backups).args(["backup", "verify", "--all"]).arg(&backups)).unwrap();
    assert_results(&restore(&backups), "now");

    run(&expected["continue"].as_str().unwrap().replace(" --pause=500ms --for=2s", ""));
    assert_eq!(node.value("SELECT count(*) FROM jobs WHERE n != 1"), 0, "each row is updated once");
    run(&format!("{} --yes", expected["undo"].as_str().unwrap()));
    let altered = expected["altered"].as_str().unwrap();
    run(&format!("rqctl undo {altered} --yes --host {}", node.http_addr()));
    assert_results(node, "then");
    cluster.assert_equal_images();
}

/// The log has a restored table, a finished shrink, and one that was stopped.
fn a_stored_shrink_continues(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("shrunk");
    let mut cluster =
        start_with_flags(release.port + 70, &data, binaries::rqd(), &["-history-keep=36500d"]);
    cluster.wait_settled();
    let node = cluster.node(cluster.wait_leader());
    let expected: Value =
        serde_json::from_slice(&fs::read(data.join("expected.json")).unwrap()).unwrap();
    let assert_results = |node: &Node| {
        for (sql, rows) in expected["now"].as_object().unwrap() {
            assert_eq!(&Value::Array(node.rows(sql)), rows, "{sql}");
        }
    };
    let rqctl = |arguments: &[&str]| {
        let mut command = Command::new(binaries::rqctl());
        tool(command.args(["--yes", "--host", node.http_addr()]).args(arguments)).unwrap();
    };
    assert_results(node);
    assert_results(&restore(&data.join("archive")));

    assert_ne!(node.value("PRAGMA freelist_count"), 0);
    rqctl(&["shrink"]);
    assert_eq!(node.value("PRAGMA freelist_count"), 0);
    assert_results(node);

    rqctl(&["undo", expected["mistake"].as_str().unwrap()]);
    assert_eq!(Value::Array(node.rows("SELECT * FROM prices")), expected["prices"]);
    cluster.assert_equal_images();
}

/// The archive of the watcher restores, and continues from another path.
fn watched_databases_restore(release: &Release) {
    let directory = release.data();
    let watched = directory.path().join("watched");
    let rqctl = |line: &str| {
        tool(Command::new(binaries::rqctl()).args(line.split(' ')).current_dir(&watched)).unwrap();
    };
    let open = |name: &str| rusqlite::Connection::open(watched.join(name)).unwrap();
    let count = |name| -> i64 {
        open(name).query_row("SELECT count(*) FROM t", [], |row| row.get(0)).unwrap()
    };
    rqctl("archive verify archive");
    rqctl("restore run archive --to old/");
    assert_eq!(["old/main.db", "old/tenants/a b.db"].map(count), [2, 2]);
    open("data/main.db").execute_batch("INSERT INTO t VALUES (3)").unwrap();
    rqctl("archive release archive --yes");
    rqctl("archive watch data archive --once");
    rqctl("restore run archive --to new/");
    assert_eq!(["new/main.db", "new/tenants/a b.db"].map(count), [3, 2]);
}

/// Starts the cluster stored in `data` with the given `rqd`.
fn start(release: &Release, data: &Path, program: &Path) -> Cluster {
    start_at(release.port + 10, data, program)
}

/// Like [`start`], for a cluster whose first node has this HTTP port.
pub(crate) fn start_at(first_port: u16, data: &Path, program: &Path) -> Cluster {
    start_with_flags(first_port, data, program, &[])
}

fn start_with_flags(first_port: u16, data: &Path, program: &Path, more: &[&str]) -> Cluster {
    let mut cluster = prepare(3, first_port, data, program);
    for member in 0..3 {
        launch(&mut cluster, member, data, more);
    }
    cluster.wait_all_ready();
    cluster
}

/// The stored cluster of three nodes, and any further nodes with empty directories. None is running.
fn prepare(size: u16, first_port: u16, data: &Path, program: &Path) -> Cluster {
    let ports = (0..size).map(|member| first_port + 2 * member);
    Cluster::builder(size.into())
        .addresses(ports.map(|port| (address(port), address(port + 1))).collect())
        .directories((1..=size).map(|member| data.join(format!("node-{member}"))).collect())
        .program(program.to_owned())
        .prepare()
}

/// Starts one member of a stored cluster, and does not wait for it.
fn launch(cluster: &mut Cluster, member: usize, data: &Path, more: &[&str]) {
    let mut flags = vec![
        format!("-node-id={}", member + 1),
        "-bootstrap-expect=3".to_owned(),
        format!("-join={}", [0, 1, 2].map(|member| cluster.raft_addr(member)).join(",")),
    ];
    flags.extend(more.iter().map(|flag| (*flag).to_owned()));
    flags.extend(archive_flag(data));
    if data.join("test.key").exists() {
        flags.push(format!("-encrypt-to={}", data.join("test.pub").display()));
        flags.push(format!("-identity={}", data.join("test.key").display()));
    }
    cluster.launch_with(member, &flags);
}

fn a_stopped_cluster_opens(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start(release, &data, binaries::rqd());
    cluster.node(0).execute(r#"["CREATE TABLE new (x)"]"#);
    cluster.wait_settled();
    for member in 0..3 {
        assert_rows(release, cluster.node(member), &data.join("expected.json"));
        assert_eq!(cluster.node(member).value(USES_RULES_1), 0);
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}
