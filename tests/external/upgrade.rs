//! Data written by earlier releases opens completely, and their clusters can be upgraded without downtime.
//!
//! The stored nodes have their addresses in their membership. Each test therefore runs in a network namespace of its
//! own, where those ports are always free.

mod downgrades;

use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Node, Process, Request, binaries,
    cluster::{Caller, Cluster, NaiveLoad, Stream, StreamError},
    wait_until,
};
use serde_json::Value;

use self::downgrades::{
    a_cluster_is_downgraded_without_the_flag, a_compatible_cluster_is_downgraded,
    a_compatible_node_is_downgraded, a_compatible_node_stops_after_a_missed_switch,
};
use crate::{
    Suite,
    clients::tool,
    isolation::{in_new_network, isolated},
    releases::{
        FORMAT_1, FORMAT_2, FORMAT_3, FORMAT_4, FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8, FORMAT_9,
        FORMAT_10, RELEASE_0_10, Release,
    },
};

/// Returns 1 under apply rules 1, which keep the applied index in a table, and 0 under later rules.
const USES_RULES_1: &str = "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_rq_state'";

/// The apply rules of this version.
const NEWEST_RULES: u64 = 10;

/// The pause between the restarts of a rolling upgrade.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

macro_rules! suite {
    ($format:literal, $release:ident, $test:ident, $need:expr) => {{
        const NAME: &str = concat!("upgrade::", $format, "::", stringify!($test));
        Suite { name: NAME, need: $need, run: || isolated(NAME, || $test(&$release)) }
    }};
}

pub(super) fn suites() -> Vec<Suite> {
    let need_rqd = || need_tools().and_then(|()| FORMAT_7.rqd().map(drop));
    let mut suites = suites_before_history();
    suites.extend([
        suite!("format_7", FORMAT_7, a_single_node_opens, need_tools),
        suite!("format_7", FORMAT_7, a_stopped_cluster_opens, need_tools),
        suite!("format_7", FORMAT_7, backups_and_archives_restore, need_tools),
        suite!("format_7", FORMAT_7, the_change_stream_continues, need_tools),
        suite!("format_7", FORMAT_7, recorded_writes_are_undone, need_tools),
        suite!("format_7", FORMAT_7, watched_databases_restore, need_tools),
        suite!("format_7", FORMAT_7, mixed_versions_interoperate, need_rqd),
        suite!("format_7", FORMAT_7, forgetting_waits_for_the_last_member, need_rqd),
        suite!(
            "format_7",
            FORMAT_7,
            the_old_release_refuses_a_database_with_transactions,
            need_rqd
        ),
        suite!("format_7", FORMAT_7, one_command_upgrades_the_cluster, need_rqd),
        suite!("format_7", FORMAT_7, rolling_upgrade_under_load, need_rqd),
    ]);
    suites.extend(suites_with_downgrades());
    suites.extend(suites_with_todays_rules());
    suites.extend(suites_of_last_release());
    suites
}

fn suites_with_downgrades() -> Vec<Suite> {
    let need_rqd_8 = || need_tools().and_then(|()| FORMAT_8.rqd().map(drop));
    let need_rqd_9 = || need_tools().and_then(|()| FORMAT_9.rqd().map(drop));
    vec![
        suite!("format_8", FORMAT_8, a_single_node_opens, need_tools),
        suite!("format_8", FORMAT_8, a_stopped_cluster_opens, need_tools),
        suite!("format_8", FORMAT_8, backups_and_archives_restore, need_tools),
        suite!("format_8", FORMAT_8, the_change_stream_continues, need_tools),
        suite!("format_8", FORMAT_8, recorded_writes_are_undone, need_tools),
        suite!("format_8", FORMAT_8, recorded_migrations_are_undone, need_tools),
        suite!("format_8", FORMAT_8, watched_databases_restore, need_tools),
        suite!("format_8", FORMAT_8, a_compatible_node_is_downgraded, need_rqd_8),
        suite!("format_8", FORMAT_8, a_compatible_node_stops_after_a_missed_switch, need_tools),
        suite!("format_8", FORMAT_8, a_compatible_cluster_is_downgraded, need_rqd_8),
        suite!("format_8", FORMAT_8, alter_column_waits_for_the_last_member, need_rqd_8),
        suite!("format_8", FORMAT_8, mixed_versions_interoperate, need_rqd_8),
        suite!("format_8", FORMAT_8, one_command_upgrades_the_cluster, need_rqd_8),
        suite!("format_8", FORMAT_8, rolling_upgrade_under_load, need_rqd_8),
        suite!("format_9", FORMAT_9, a_single_node_opens, need_tools),
        suite!("format_9", FORMAT_9, a_stopped_cluster_opens, need_tools),
        suite!("format_9", FORMAT_9, backups_and_archives_restore, need_tools),
        suite!("format_9", FORMAT_9, the_change_stream_continues, need_tools),
        suite!("format_9", FORMAT_9, recorded_writes_are_undone, need_tools),
        suite!("format_9", FORMAT_9, recorded_migrations_are_undone, need_tools),
        suite!("format_9", FORMAT_9, stored_maintenance_continues, need_tools),
        suite!("format_9", FORMAT_9, watched_databases_restore, need_tools),
        suite!("format_9", FORMAT_9, a_compatible_node_is_downgraded, need_rqd_9),
        suite!("format_9", FORMAT_9, a_compatible_node_stops_after_a_missed_switch, need_tools),
        suite!("format_9", FORMAT_9, a_compatible_cluster_is_downgraded, need_rqd_9),
        suite!(
            "format_9",
            FORMAT_9,
            the_old_release_refuses_a_database_with_transactions,
            need_rqd_9
        ),
        suite!("format_9", FORMAT_9, mixed_versions_interoperate, need_rqd_9),
        suite!("format_9", FORMAT_9, one_command_upgrades_the_cluster, need_rqd_9),
        suite!("format_9", FORMAT_9, rolling_upgrade_under_load, need_rqd_9),
    ]
}

fn suites_with_todays_rules() -> Vec<Suite> {
    let need_rqd = || need_tools().and_then(|()| FORMAT_10.rqd().map(drop));
    vec![
        suite!("format_10", FORMAT_10, a_single_node_opens, need_tools),
        suite!("format_10", FORMAT_10, a_stopped_cluster_opens, need_tools),
        suite!("format_10", FORMAT_10, backups_and_archives_restore, need_tools),
        suite!("format_10", FORMAT_10, the_change_stream_continues, need_tools),
        suite!("format_10", FORMAT_10, recorded_writes_are_undone, need_tools),
        suite!("format_10", FORMAT_10, recorded_migrations_are_undone, need_tools),
        suite!("format_10", FORMAT_10, stored_maintenance_continues, need_tools),
        suite!("format_10", FORMAT_10, a_stored_shrink_continues, need_tools),
        suite!("format_10", FORMAT_10, watched_databases_restore, need_tools),
        suite!("format_10", FORMAT_10, a_cluster_is_downgraded_without_the_flag, need_rqd),
        suite!("format_10", FORMAT_10, a_compatible_cluster_is_downgraded, need_rqd),
        suite!("format_10", FORMAT_10, mixed_versions_interoperate, need_rqd),
        suite!("format_10", FORMAT_10, errors_cross_between_the_releases, need_rqd),
        suite!("format_10", FORMAT_10, one_command_upgrades_the_cluster, need_rqd),
        suite!("format_10", FORMAT_10, rolling_upgrade_under_load, need_rqd),
    ]
}

fn suites_of_last_release() -> Vec<Suite> {
    let need_rqd = || need_tools().and_then(|()| RELEASE_0_10.rqd().map(drop));
    vec![
        suite!("format_10_0_10_0", RELEASE_0_10, a_single_node_opens, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, a_stopped_cluster_opens, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, backups_and_archives_restore, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, the_change_stream_continues, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, recorded_writes_are_undone, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, recorded_migrations_are_undone, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, stored_maintenance_continues, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, a_stored_shrink_continues, need_tools),
        suite!("format_10_0_10_0", RELEASE_0_10, watched_databases_restore, need_tools),
        suite!(
            "format_10_0_10_0",
            RELEASE_0_10,
            a_cluster_is_downgraded_without_the_flag,
            need_rqd
        ),
        suite!("format_10_0_10_0", RELEASE_0_10, a_compatible_cluster_is_downgraded, need_rqd),
        suite!("format_10_0_10_0", RELEASE_0_10, mixed_versions_interoperate, need_rqd),
        suite!("format_10_0_10_0", RELEASE_0_10, errors_cross_between_the_releases, need_rqd),
        suite!("format_10_0_10_0", RELEASE_0_10, one_command_upgrades_the_cluster, need_rqd),
        suite!("format_10_0_10_0", RELEASE_0_10, rolling_upgrade_under_load, need_rqd),
    ]
}

fn suites_before_history() -> Vec<Suite> {
    let need_rqd_1 = || need_tools().and_then(|()| FORMAT_1.rqd().map(drop));
    let need_rqd_2 = || need_tools().and_then(|()| FORMAT_2.rqd().map(drop));
    let need_rqd_3 = || need_tools().and_then(|()| FORMAT_3.rqd().map(drop));
    let need_rqd_4 = || need_tools().and_then(|()| FORMAT_4.rqd().map(drop));
    let need_rqd_5 = || need_tools().and_then(|()| FORMAT_5.rqd().map(drop));
    let need_rqd_6 = || need_tools().and_then(|()| FORMAT_6.rqd().map(drop));
    vec![
        suite!("format_1", FORMAT_1, a_single_node_opens, need_tools),
        suite!("format_1", FORMAT_1, a_stopped_cluster_opens, need_tools),
        suite!("format_1", FORMAT_1, rolling_upgrade_under_load, need_rqd_1),
        suite!(
            "format_1",
            FORMAT_1,
            pages_stay_equal_although_old_members_drop_versions,
            need_rqd_1
        ),
        suite!("format_1", FORMAT_1, transactions_wait_for_the_last_member, need_rqd_1),
        suite!("format_2", FORMAT_2, a_single_node_opens, need_tools),
        suite!("format_2", FORMAT_2, a_stopped_cluster_opens, need_tools),
        suite!("format_2", FORMAT_2, backups_and_archives_restore, need_tools),
        suite!("format_2", FORMAT_2, rolling_upgrade_under_load, need_rqd_2),
        suite!("format_2", FORMAT_2, mixed_versions_interoperate, need_rqd_2),
        suite!("format_2", FORMAT_2, transactions_wait_for_the_last_member, need_rqd_2),
        suite!(
            "format_2",
            FORMAT_2,
            the_old_release_refuses_a_database_with_transactions,
            need_rqd_2
        ),
        suite!("format_3", FORMAT_3, a_single_node_opens, need_tools),
        suite!("format_3", FORMAT_3, a_stopped_cluster_opens, need_tools),
        suite!("format_3", FORMAT_3, backups_and_archives_restore, need_tools),
        suite!("format_3", FORMAT_3, rolling_upgrade_under_load, need_rqd_3),
        suite!("format_3", FORMAT_3, new_members_keep_the_effects_of_the_old_sqlite, need_rqd_3),
        suite!("format_3", FORMAT_3, a_downgraded_member_delays_the_new_rules, need_rqd_3),
        suite!(
            "format_3",
            FORMAT_3,
            the_old_release_refuses_a_database_with_transactions,
            need_rqd_3
        ),
        suite!("format_4", FORMAT_4, mixed_versions_interoperate, need_rqd_4),
        suite!(
            "format_4",
            FORMAT_4,
            the_old_release_refuses_a_database_with_transactions,
            need_rqd_4
        ),
        suite!("format_4", FORMAT_4, a_single_node_opens, need_tools),
        suite!("format_4", FORMAT_4, a_stopped_cluster_opens, need_tools),
        suite!("format_4", FORMAT_4, backups_and_archives_restore, need_tools),
        suite!("format_4", FORMAT_4, rolling_upgrade_under_load, need_rqd_4),
        suite!("format_5", FORMAT_5, a_single_node_opens, need_tools),
        suite!("format_5", FORMAT_5, a_stopped_cluster_opens, need_tools),
        suite!("format_5", FORMAT_5, backups_and_archives_restore, need_tools),
        suite!("format_5", FORMAT_5, mixed_versions_interoperate, need_rqd_5),
        suite!("format_5", FORMAT_5, rolling_upgrade_under_load, need_rqd_5),
        suite!("format_6", FORMAT_6, a_single_node_opens, need_tools),
        suite!("format_6", FORMAT_6, a_stopped_cluster_opens, need_tools),
        suite!("format_6", FORMAT_6, backups_and_archives_restore, need_tools),
        suite!("format_6", FORMAT_6, the_change_stream_continues, need_tools),
        suite!("format_6", FORMAT_6, mixed_versions_interoperate, need_rqd_6),
        suite!("format_6", FORMAT_6, undo_waits_for_the_last_member, need_rqd_6),
        suite!("format_6", FORMAT_6, rolling_upgrade_under_load, need_rqd_6),
    ]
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
    // Writes use the old rules until the node has stored which rules it supports.
    let began = Instant::now();
    while node.value(USES_RULES_1) != 0 {
        assert!(began.elapsed() < Duration::from_secs(60), "the new rules are not in force");
        node.execute(r#"["UPDATE new SET x = random()"]"#);
    }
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

/// An error of the leader reaches the client of a follower that runs the other release.
fn errors_cross_between_the_releases(release: &Release) {
    let directory = release.data();
    let old = release.rqd().unwrap();
    let flags = ["-limit-write-steps=100000"];
    let mut cluster =
        start_with_flags(release.port + 10, &directory.path().join("three"), &old, &flags);
    cluster.node(0).execute(r#"["CREATE TABLE mixed (x UNIQUE)"]"#);
    let endless = "INSERT INTO mixed WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    let future = r#"{"until": "2999-01-01T00:00:00Z"}"#;

    // The first member stays the leader. So it is old in the first round, and new in the second.
    for member in [1, 0] {
        restart(&mut cluster, member, binaries::rqd(), &flags);
        cluster.wait_settled();
        for node in (0..3).map(|member| cluster.node(member)) {
            for (path, body, status, code) in [
                ("/db/execute", serde_json::json!([endless]).to_string(), 200, "budget_exceeded"),
                (
                    "/db/execute",
                    serde_json::json!(["ATTACH 'a' AS a"]).to_string(),
                    200,
                    "not_authorized_statement",
                ),
                (
                    "/db/execute",
                    serde_json::json!(["INSERT INTO mixed VALUES (1), (1)"]).to_string(),
                    200,
                    "constraint_violation",
                ),
                ("/db/history/forget", future.to_owned(), 400, "invalid_request"),
            ] {
                let response = node.post(path, body);
                let expected = format!("{code}; outcome=not-done");
                assert_eq!(
                    (response.status, response.header("x-rq-error")),
                    (status, Some(&*expected))
                );
            }
        }
    }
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
    let ports = [0, 2, 4].map(|offset| first_port + offset);
    let mut cluster = Cluster::builder(3)
        .addresses(ports.map(|port| (address(port), address(port + 1))).to_vec())
        .directories((1..=3).map(|member| data.join(format!("node-{member}"))).collect())
        .program(program.to_owned())
        .prepare();
    for member in 0..3 {
        let mut flags = vec![
            format!("-node-id={}", member + 1),
            "-bootstrap-expect=3".to_owned(),
            format!("-join={}", ports.map(|port| address(port + 1)).join(",")),
        ];
        flags.extend(more.iter().map(|flag| (*flag).to_owned()));
        flags.extend(archive_flag(data));
        if data.join("test.key").exists() {
            flags.push(format!("-encrypt-to={}", data.join("test.pub").display()));
            flags.push(format!("-identity={}", data.join("test.key").display()));
        }
        cluster.launch_with(member, &flags);
    }
    cluster.wait_all_ready();
    cluster
}

fn a_stopped_cluster_opens(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start(release, &data, binaries::rqd());
    cluster.wait("the new rules are not in force", || {
        cluster.node(0).execute(r#"["CREATE TABLE IF NOT EXISTS new (x)"]"#);
        (cluster.node(0).value(USES_RULES_1) == 0).then_some(())
    });
    cluster.wait_settled();
    for member in 0..3 {
        assert_rows(release, cluster.node(member), &data.join("expected.json"));
        assert_eq!(cluster.node(member).value(USES_RULES_1), 0);
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

fn rolling_upgrade_under_load(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start(release, &data, &release.rqd().unwrap());
    cluster.node(0).execute(NaiveLoad::SCHEMA);
    let load = NaiveLoad::new(cluster.http_addrs(), Duration::from_secs(20));
    let ((), seen) = load.during(|| {
        for member in 0..3 {
            thread::sleep(RESTART_INTERVAL);
            let uses_rules_1 = cluster.node(0).value(USES_RULES_1) == 1;
            assert_eq!(uses_rules_1, release.format == 1, "{member} nodes are upgraded");
            cluster.stop(member);
            cluster.node_mut(member).use_program(binaries::rqd());
            cluster.launch_again(member);
            cluster.wait_ready(member);
        }
        let failure = "all nodes are upgraded, but the old rules are in force";
        cluster.wait(failure, || uses_new_sqlite(&cluster).then_some(()));
    });
    // While the last node with the old SQLite stops, no leader can complete the requests of its clients.
    let failures_max = if release.format < 4 { 12 } else { 0 };
    for (what, failed) in [("reads", &seen.failed_reads), ("writes", &seen.failed_writes)] {
        assert!(failed.len() <= failures_max, "{} {what} failed: {failed:#?}", failed.len());
    }
    let logs = cluster.logs();
    assert!(!logs.contains("differs from that"), "{logs}");
    assert!(release.format < 4 || !logs.contains("installed in"), "nothing is copied: {logs}");
    assert!(seen.writes > 10, "only {} writes succeeded", seen.writes);
    let rows = cluster.node(0).value(NaiveLoad::COUNT).as_u64().unwrap();
    let possible = seen.writes..=seen.writes + seen.failed_writes.len() as u64;
    assert!(possible.contains(&rows), "{rows} rows of {} acknowledged writes", seen.writes);
    // Crash recovery must handle logs that contain both old and new entries.
    for member in 0..3 {
        cluster.node_mut(member).kill();
    }
    for member in 0..3 {
        cluster.launch_again(member);
    }
    cluster.wait_all_ready();
    assert_eq!(cluster.node(0).value(NaiveLoad::COUNT), rows, "rows after all were killed");
    cluster.wait_settled();
    for member in 0..3 {
        assert_rows(release, cluster.node(member), &data.join("expected.json"));
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// Every node serves reads and writes among old and new members, also after a downgrade.
fn mixed_versions_interoperate(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let (old, new) = (release.rqd().unwrap(), binaries::rqd());
    let mut cluster = start(release, &data, &old);
    cluster.node(0).execute(r#"["CREATE TABLE mixed (x)"]"#);
    let mut rows = 0;
    // The first member is the leader, so it can be upgraded only if the SQLite version stays the same.
    let first = if release.format < 4 { 2 } else { 0 };
    for (restarted, program) in [(first, new), (1, new), (first, old.as_path())] {
        restart(&mut cluster, restarted, program, &[]);
        for node in (0..3).map(|member| cluster.node(member)) {
            node.execute(r#"["INSERT INTO mixed VALUES (random() || datetime('subsec'))"]"#);
            rows += 1;
            assert_eq!(node.value("SELECT count(*) FROM mixed"), rows);
            assert_rows(release, node, &data.join("expected.json"));
        }
    }
    // Only the second member is upgraded now.
    let members = cluster.node(1).get("/status?members&key=members").json();
    let errors = members.as_object().unwrap().values().filter_map(|it| it["error"].as_str());
    let unreported = if release.format < 4 { 2 } else { 0 };
    assert_eq!(
        errors.filter(|error| error.contains("an older version")).count(),
        unreported,
        "{members}"
    );
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// `node roll` works without holds, which become available with the last upgraded member.
fn one_command_upgrades_the_cluster(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    let hosts = [0, 1, 2].map(|position| cluster.http_addr(position)).join(",");
    let rqctl = |line: &str| {
        let mut command = Command::new(binaries::rqctl());
        command.args(["--host", &hosts, "--yes"]).args(line.split(' '));
        command
    };
    let hold = || rqctl("node drain 2 --hold 1h").output().unwrap().status.code();
    if release.format < 8 {
        assert_eq!(hold(), Some(12));
    }
    // The stored cluster had a mount, whose lease would otherwise expire during the roll.
    cluster.wait("the lease has expired", || {
        let status = rqctl("status").output().unwrap().stdout;
        String::from_utf8_lossy(&status).contains("runs nowhere").then_some(())
    });
    let mut roll =
        Process::start_command(rqctl("node roll --settle 0 --accept settings -- echo {id}"));
    for turn in 0..3 {
        let id: usize = cluster.wait("the next command", || {
            roll.stderr().iter().filter_map(|line| line.parse().ok()).nth(turn)
        });
        upgrade(&mut cluster, id - 1);
    }
    assert!(roll.wait(Duration::from_secs(120)).success(), "{:?}", roll.stderr());
    assert_eq!(hold(), Some(0));
}

/// The apply rules with which the database in a node's directory was last written.
fn stored_rules(directory: &Path) -> u64 {
    let metadata = fs::read(directory.join("raft/database.json")).unwrap();
    let metadata: Value = serde_json::from_slice(&metadata).unwrap();
    metadata["stretches"].as_array().unwrap().last().unwrap()["rules"].as_u64().unwrap()
}

/// Whether a write sees the SQLite of this version, and so runs under its rules.
fn uses_new_sqlite(cluster: &Cluster) -> bool {
    let write = r#"["CREATE TABLE IF NOT EXISTS versions (v)", "INSERT INTO versions VALUES (sqlite_version()) RETURNING v"]"#;
    cluster
        .node(0)
        .post("/db/request", write)
        .text()
        .contains(&format!("[[\"{}\"]]", rusqlite::version()))
}

/// A majority with the new SQLite neither changes nor overrules what an old leader has acknowledged.
fn new_members_keep_the_effects_of_the_old_sqlite(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    upgrade(&mut cluster, 1);
    upgrade(&mut cluster, 2);
    restart(&mut cluster, 0, &release.rqd().unwrap(), &["-fk", "-check-interval=200ms"]);
    for (command, expected) in
        [("status", "node 1 must not fail"), ("node drain 1 --yes", "without draining")]
    {
        cluster.wait(expected, || {
            let mut rqctl = Command::new(binaries::rqctl());
            let output = rqctl
                .args(["--host", cluster.http_addr(1)])
                .args(command.split(' '))
                .output()
                .unwrap();
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
                .contains(expected)
                .then_some(())
        });
    }
    // SQLite 3.55 finds a violation here, and 3.54 does not.
    cluster.node(0).execute(
        r#"["CREATE TABLE owner (id TEXT PRIMARY KEY); INSERT INTO owner VALUES ('7')",
            "CREATE TABLE owned (id REFERENCES owner); INSERT INTO owned VALUES (7)", "DELETE FROM owner"]"#,
    );
    for sql in include_str!("upgrade.sql").lines().filter(|line| !line.starts_with("--")) {
        cluster.node(1).execute(&Value::from([sql]).to_string());
    }
    let address = cluster.http_addr(0).to_owned();
    let mut caller = Caller::new(vec![address], 0, Duration::from_secs(60));
    let mut stream = Stream::default();
    let too_long = "INSERT INTO u VALUES (zeroblob(1e9), 0, 0)";
    for sql in ["BEGIN", "DELETE FROM u WHERE rowid = 1", too_long, "COMMIT"] {
        assert_eq!(stream.execute(&mut caller, sql).is_err(), sql == too_long, "{sql}");
    }
    assert!(!uses_new_sqlite(&cluster));
    cluster.wait_settled();
    for node in (0..3).map(|member| cluster.node(member)) {
        let owners = node.get("/db/query?level=none&q=SELECT+count(*)+FROM+owner").json();
        assert_eq!(owners["results"][0]["values"][0][0], 0);
        assert!(!node.log().contains("differs"), "{}", node.log());
    }
    cluster.assert_equal_images();
}

fn a_downgraded_member_delays_the_new_rules(release: &Release) {
    let directory = release.data();
    let old = release.rqd().unwrap();
    let mut cluster = start(release, &directory.path().join("three"), &old);
    upgrade_all_and_downgrade_the_second(&mut cluster, &old);
    assert!(!uses_new_sqlite(&cluster));
    upgrade(&mut cluster, 1);
    cluster.wait("the old rules are still in force", || uses_new_sqlite(&cluster).then_some(()));
    cluster.assert_equal_images();
}

/// Runs statements in one session on a member, and returns the first value of the last.
fn run_session(
    cluster: &Cluster,
    member: usize,
    statements: &[&str],
) -> Result<String, StreamError> {
    let address = cluster.http_addr(member).to_owned();
    let mut caller = Caller::new(vec![address], 0, Duration::from_secs(60));
    let mut stream = Stream::default();
    statements.iter().try_fold(String::new(), |_, sql| stream.execute(&mut caller, sql))
}

/// Whether a statement was rejected with the advice to finish the upgrade.
fn needs_upgrade(result: &Result<String, StreamError>) -> bool {
    matches!(result, Err(StreamError::Statement { message, .. }) if message.contains("finish the upgrade"))
}

/// Commits a transaction through a member, as soon as that member knows that all are upgraded.
fn commit_a_row(cluster: &Cluster, member: usize) {
    let transaction = ["BEGIN", "INSERT INTO sessions VALUES (random())", "COMMIT"];
    let result = cluster.wait("all members are upgraded, but transactions are rejected", || {
        Some(run_session(cluster, member, &transaction)).filter(|result| !needs_upgrade(result))
    });
    result.unwrap();
}

/// A write is recorded by the first upgraded member, and can be undone once all are upgraded.
fn undo_waits_for_the_last_member(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    upgrade(&mut cluster, 0);
    cluster.node(1).execute(r#"["CREATE TABLE mistakes AS SELECT 'old' AS state"]"#);
    let mistake = cluster.node(0).post("/db/execute", r#"["DELETE FROM mistakes"]"#);
    let mut undo = Command::new(binaries::rqctl());
    undo.args([
        "undo",
        mistake.header("x-rq-write").unwrap(),
        "--yes",
        "--host",
        cluster.node(0).http_addr(),
    ]);
    for member in [1, 2] {
        assert_eq!(undo.output().unwrap().status.code(), Some(12));
        upgrade(&mut cluster, member);
    }
    wait_until("the write is undone", || undo.output().unwrap().status.success());
    assert_eq!(cluster.node(2).value("SELECT state FROM mistakes"), "old");
    cluster.assert_equal_images();
}

fn forgetting_waits_for_the_last_member(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    cluster.node(0).execute(r#"["CREATE TABLE leaked (x)"]"#);
    let mut forget = Command::new(binaries::rqctl());
    forget.args([
        "history",
        "forget",
        "--until=now",
        "--confirm=history",
        "--host",
        cluster.http_addr(0),
    ]);
    for member in 0..3 {
        assert_eq!(forget.output().unwrap().status.code(), Some(12));
        upgrade(&mut cluster, member);
    }
    wait_until("the history is forgotten", || forget.output().unwrap().status.success());
    assert!(!cluster.node(0).get("/db/history").text().contains("leaked"));
    cluster.assert_equal_images();
}

/// Sessions can only read until the last member is upgraded.
fn transactions_wait_for_the_last_member(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start(release, &data, &release.rqd().unwrap());
    cluster.node(0).execute(r#"["CREATE TABLE sessions (x)"]"#);
    // The first member is the leader.
    for upgraded in [&[1][..], &[1, 2]] {
        upgrade(&mut cluster, upgraded[upgraded.len() - 1]);
        for member in upgraded.iter().copied() {
            for sql in
                ["BEGIN", "BEGIN IMMEDIATE", "SAVEPOINT s", "INSERT INTO sessions VALUES (1)"]
            {
                let result = run_session(&cluster, member, &[sql]);
                assert!(needs_upgrade(&result), "{sql} on member {member}: {result:?}");
            }
            let count = run_session(&cluster, member, &["SELECT count(*) FROM sessions"]);
            assert_eq!(count.as_deref(), Ok("0"), "member {member} of {upgraded:?}");
        }
    }
    upgrade(&mut cluster, 0);
    (0..3).for_each(|member| commit_a_row(&cluster, member));
    cluster.wait_settled();
    assert_eq!(cluster.node(0).value("SELECT count(*) FROM sessions"), 3);
    assert_rows(release, cluster.node(0), &data.join("expected.json"));
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// An upgraded member must not alter a column while another member would report a syntax error.
fn alter_column_waits_for_the_last_member(release: &Release) {
    const ALTER: &str = "ALTER TABLE altered ALTER x TO x TEXT";
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    cluster.node(0).execute(r#"["CREATE TABLE altered AS SELECT 1 AS x"]"#);
    upgrade(&mut cluster, 0);
    upgrade(&mut cluster, 1);
    let refusal = run_session(&cluster, 0, &[ALTER]);
    assert!(format!("{refusal:?}").contains("finish the upgrade"), "{refusal:?}");
    let response = cluster.node(0).post("/db/execute", format!(r#"["{ALTER}"]"#)).text();
    assert!(response.contains("syntax error"), "{response}");

    upgrade(&mut cluster, 2);
    cluster.wait("the old rules still apply", || run_session(&cluster, 0, &[ALTER]).ok());
    assert_eq!(cluster.node(0).value("SELECT x FROM altered"), "1");
    cluster.assert_equal_images();
}

/// The old release cannot apply the entries of sessions, so it must exit without touching the data.
fn the_old_release_refuses_a_database_with_transactions(release: &Release) {
    let (directory, old) = (release.data(), release.rqd().unwrap());
    let mut cluster = start(release, &directory.path().join("three"), binaries::rqd());
    cluster.node(0).execute(r#"["CREATE TABLE sessions (x)"]"#);
    commit_a_row(&cluster, 0);
    cluster.wait("the old rules still apply", || {
        (uses_new_sqlite(&cluster) && stored_rules(&cluster.directory(1)) == NEWEST_RULES)
            .then_some(())
    });
    cluster.wait_settled();
    cluster.stop(1);
    let mut command = Command::new(old);
    command.args(["-http-addr", cluster.http_addr(1), "-raft-addr", cluster.raft_addr(1)]);
    command.args(cluster.node(1).flags()).arg(cluster.directory(1));
    let mut refusing = Process::start_command(command);
    let status = refusing.wait(Duration::from_secs(60));
    let log = refusing.stderr().join("\n");
    assert!(!status.success() && log.contains(&format!("rules {NEWEST_RULES}")), "{status}: {log}");

    // The attempt has not damaged the member.
    cluster.launch_again(1);
    cluster.wait_ready(1);
    assert_eq!(cluster.node(1).value("SELECT count(*) FROM sessions"), 1);
    cluster.assert_equal_images();
}

/// The old release removes each member's supported rules from the membership, including the copy in its database pages.
fn pages_stay_equal_although_old_members_drop_versions(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &release.rqd().unwrap());
    upgrade_all_and_downgrade_the_second(&mut cluster, &release.rqd().unwrap());
    cluster.node(0).execute(r#"["CREATE TABLE sums (x)"]"#);
    assert_eq!(cluster.node(0).value(USES_RULES_1), 1);
    // The switch completes without any client write.
    upgrade(&mut cluster, 1);
    let failure_message = "all are upgraded, and the old rules are in force";
    cluster.wait(failure_message, || (cluster.node(0).value(USES_RULES_1) == 0).then_some(()));
    cluster.wait_settled();
    for member in 0..3 {
        let checks =
            || cluster.node(member).get("/debug/vars").json()["store"]["num_checks"].as_u64();
        let enough = checks().unwrap() + 3;
        cluster.wait("nothing is compared", || (checks() >= Some(enough)).then_some(()));
        let log = cluster.node(member).log();
        assert!(!log.contains("differs") && !log.contains("different databases"), "{log}");
    }
}

/// Every member has announced the new version once, but the second runs the old one again.
fn upgrade_all_and_downgrade_the_second(cluster: &mut Cluster, old: &Path) {
    upgrade(cluster, 1);
    upgrade(cluster, 2);
    restart(cluster, 1, old, &[]);
    relaunch(cluster, 0, binaries::rqd(), &["-check-interval=200ms"]);
    cluster.wait("the old member does not lead", || (cluster.leader()? == 1).then_some(()));
}

/// Starts a member with the given binary. Without `-join`, a node sends no join request at startup.
fn relaunch(cluster: &mut Cluster, member: usize, program: &Path, more: &[&str]) {
    cluster.stop(member);
    let mut flags = cluster.node(member).flags().to_vec();
    let replaced = ["-join", "-bootstrap-expect", "-check-interval", "-stay-compatible"];
    flags.retain(|flag| !replaced.iter().any(|name| flag.starts_with(name)));
    flags.extend(more.iter().map(|flag| (*flag).to_owned()));
    cluster.node_mut(member).reconfigure(None, &flags);
    cluster.node_mut(member).use_program(program);
    cluster.launch_again(member);
    cluster.wait_ready(member);
}

/// Like [`relaunch`], and makes the first member the leader.
fn restart(cluster: &mut Cluster, member: usize, program: &Path, more: &[&str]) {
    relaunch(cluster, member, program, more);
    let transfer = Request::post("/leader?wait=true", r#"{"id":"1"}"#)
        .header("content-type", "application/json");
    cluster.wait("the first node does not lead", || {
        let leader = cluster.leader()?;
        (leader != 0).then(|| cluster.node(leader).request(&transfer));
        (leader == 0).then_some(())
    });
}

fn upgrade(cluster: &mut Cluster, member: usize) {
    restart(cluster, member, binaries::rqd(), &["-check-interval=200ms"]);
}
