//! Every validation error, their order, and the defaults.

use rq_discovery::Mode;
use rq_security::{PairFiles, ServerCertificates};

use super::*;
use crate::goflag;

/// Validates these arguments, followed by a data directory.
fn check(args: &[&str]) -> Result<Config, ConfigError> {
    check_all(&[args, &["data"]].concat())
}

fn check_all(args: &[&str]) -> Result<Config, ConfigError> {
    let cli = goflag::parse(args.iter().map(OsString::from))
        .unwrap_or_else(|stop| panic!("{args:?}: {stop:?}"));
    Config::check(&cli)
}

fn config(args: &[&str]) -> Config {
    check(args).unwrap_or_else(|problem| panic!("{args:?}: {problem}"))
}

/// Returns the error for these arguments, followed by a data directory.
fn problem(args: &[&str]) -> String {
    match check(args) {
        Ok(_) => panic!("{args:?} was accepted"),
        Err(problem) => problem.to_string(),
    }
}

#[test]
fn without_flags_everything_has_its_default() {
    let config = config(&[]);
    assert_eq!(config.data_directory, std::env::current_dir().unwrap().join("data"));
    assert_eq!(config.node_id, None);
    assert_eq!(config.http.bind.as_str(), "localhost:4001");
    assert_eq!(config.http.advertised.as_str(), "localhost:4001");
    assert_eq!(config.raft_bind.as_str(), "localhost:4002");
    assert_eq!(config.raft_advertised.as_str(), "localhost:4002");
    assert_eq!(config.api_url(), "http://localhost:4001");
    assert!(config.http.tls.is_none() && config.credentials.is_none());
    assert_eq!(config.sqlite.read_connections_max, Some(256));
    assert_eq!(config.sqlite.vacuum_interval, None);
    assert_eq!(config.sqlite.optimize_interval, Some(Duration::from_secs(86_400)));
    assert_eq!((config.raft.snapshot_entries, config.raft.trailing_entries), (8192, 10_240));
    assert_eq!(config.raft.snapshot_wal_bytes, Some(4_194_304));
    assert_eq!(config.raft.snapshot_interval, Duration::from_secs(10));
    assert_eq!(config.raft.apply_timeout, Some(Duration::from_secs(10)));
    assert!(config.cluster.step_down_at_shutdown && !config.cluster.leave_at_shutdown);
    assert_eq!(config.cluster.forming, Forming::Alone);
    assert_eq!(config.cluster.join_as, JoinAs::default());
    assert!(!config.cluster.replica && config.internode.tls.is_none());
    assert_eq!(config.internode.connect_timeout, Duration::from_secs(30));
    assert_eq!(config.raft.timing.heartbeat_timeout, Duration::from_secs(1));
    assert_eq!(config.raft.timing.leader_lease_timeout, Duration::from_millis(500));
    let queue = QueueConfig {
        capacity: 1024,
        batch_size: 128,
        timeout: Some(Duration::from_millis(50)),
        transaction: false,
    };
    assert_eq!(config.queue, queue);
    assert_eq!(config.limits.header_bytes, 1 << 20);
    // A machine with little memory gets lower limits.
    assert!(config.limits.body_bytes.is_some_and(|bytes| bytes <= 1 << 30));
    assert_eq!(config.limits.query_time, Some(Duration::from_secs(300)));
    let log = LogConfig {
        format: LogFormat::Text,
        level: LogLevel::Info,
        raft_level: LogLevel::Warn,
        slow: rq_node::SlowLog::default(),
    };
    assert_eq!(config.log, log);
    assert!(config.warnings.is_empty());
}

#[test]
fn the_data_directory_is_one_argument() {
    let problem = |args: &[&str]| check_all(args).unwrap_err().to_string();
    assert_eq!(problem(&["-fk"]), "fatal: data directory path is required");
    assert_eq!(problem(&["  "]), "fatal: data directory path is required");
    assert_eq!(problem(&[""]), "fatal: data directory path is required");
    assert_eq!(
        problem(&["dir", "-fk", "x"]),
        "arguments after data directory (dir) are not accepted ([-fk x])"
    );
    let directory = |word: &str| check_all(&[word]).unwrap().data_directory;
    assert_eq!(directory(" /data "), PathBuf::from("/data"));
    assert!(directory("~/x").ends_with("~/x"), "only the shell expands ~");
}

#[test]
fn certificates_need_keys_and_names_need_certificates() {
    for (args, expected) in [
        (
            &["-http-cert=c"][..],
            "fatal: either both -http-cert and -http-key must be set, or neither",
        ),
        (&["-http-key=k"], "fatal: either both -http-cert and -http-key must be set, or neither"),
        (&["-node-cert=c"], "fatal: either both -node-cert and -node-key must be set, or neither"),
        (&["-node-key=k"], "fatal: either both -node-cert and -node-key must be set, or neither"),
        (
            &["-http-verify-common-name=n"],
            "fatal: -http-verify-common-name requires -http-verify-client",
        ),
        (
            &["-node-verify-common-name=n"],
            "fatal: -node-verify-common-name requires -node-verify-client",
        ),
    ] {
        assert_eq!(problem(args), expected, "{args:?}");
    }
}

#[test]
fn addresses_must_be_valid_and_routable() {
    for (args, expected) in [
        (&["-http-addr=localhost:4002"][..], "HTTP and Raft addresses must differ"),
        (
            &["-http-addr=http://localhost:4001"],
            "HTTP options should not include protocol (http:// or https://)",
        ),
        (
            &["-http-addr=HTTPD:4001"],
            "HTTP options should not include protocol (http:// or https://)",
        ),
        (
            &["-http-adv-addr=https://x:1"],
            "HTTP options should not include protocol (http:// or https://)",
        ),
        (&["-http-addr=localhost"], "HTTP bind address not valid"),
        (&["-http-addr=::1:4001"], "HTTP bind address not valid"),
        (&["-http-adv-addr=localhost"], "HTTP advertised HTTP address not valid"),
        (
            &["-http-addr=0.0.0.0:4001"],
            "advertised HTTP address is not routable (0.0.0.0), specify it via -http-addr or \
             -http-adv-addr",
        ),
        (
            &["-http-adv-addr=[::]:4001"],
            "advertised HTTP address is not routable (::), specify it via -http-addr or \
             -http-adv-addr",
        ),
        (&["-raft-addr=localhost"], "raft bind address not valid"),
        (&["-raft-addr=localhost:raft"], "raft bind port not valid"),
        (&["-raft-addr=localhost:"], "raft bind port not valid"),
        (&["-raft-adv-addr=localhost"], "raft advertised address not valid"),
        (&["-raft-adv-addr=localhost:raft"], "raft advertised port is not valid"),
        (
            &["-raft-addr=0.0.0.0:4002"],
            "advertised Raft address is not routable (0.0.0.0), specify it via -raft-addr or \
             -raft-adv-addr",
        ),
        (&["-raft-adv-addr=localhost:4001"], "advertised HTTP and Raft addresses must differ"),
    ] {
        assert_eq!(problem(args), format!("fatal: {expected}"), "{args:?}");
    }
    let config = config(&[
        "-http-addr=0.0.0.0:1",
        "-http-adv-addr=h:1",
        "-raft-addr=[::]:2",
        "-raft-adv-addr=h:2",
    ]);
    assert_eq!(config.api_url(), "http://h:1");
    assert_eq!(config.raft_bind.to_bind(), ["[::]:2"]);
}

#[test]
fn cluster_flags_must_not_contradict_each_other() {
    for (args, expected) in [
        (
            &["-bootstrap-expect=3", "-raft-non-voter"][..],
            "bootstrapping only applicable to voting nodes",
        ),
        (&["-join=a:1,b"], "b is an invalid join address"),
        (&["-join=a:1, b:c:d"], "b:c:d is an invalid join address"),
        (&["-join=localhost:4002"], "node cannot join with itself unless bootstrapping"),
        (
            &["-join=a:1,h:9", "-raft-adv-addr=h:9"],
            "node cannot join with itself unless bootstrapping",
        ),
        (&["-join=a:1", "-auto-restore=f"], "auto-restoring cannot be used when joining a cluster"),
        (
            &["-join=a:1", "-disco-mode=dns"],
            "disco mode cannot be used when also explicitly joining a cluster",
        ),
        (
            &["-disco-mode=consul-kv", "-bootstrap-expect=3"],
            "bootstrapping not applicable when using consul-kv",
        ),
        (
            &["-disco-mode=dns-srv"],
            "bootstrap-expect value required when using dns-srv with a voting node",
        ),
        (
            &["-disco-mode=zookeeper"],
            "disco mode must be one of consul-kv, etcd-kv, dns, or dns-srv",
        ),
        (&["-raft-reap-node-timeout=0h"], "-raft-reap-node-timeout must be greater than 0"),
        (
            &["-raft-reap-read-only-node-timeout=-1s"],
            "-raft-reap-read-only-node-timeout must be greater than 0",
        ),
        (&["-extensions-path=/nonexistent/x"], "extension path does not exist: /nonexistent/x"),
    ] {
        assert_eq!(problem(args), format!("fatal: {expected}"), "{args:?}");
    }
}

#[test]
fn otlp_flags_must_not_contradict_each_other() {
    for (args, expected) in [
        (&["-otlp-endpoint=http://c:1"][..], "-otlp-endpoint must not include a protocol scheme"),
        (&["-otlp-endpoint=c"], "-otlp-endpoint is not a valid address"),
        (&["-otlp-endpoint=c:1", "-otlp-interval=0"], "-otlp-interval must be greater than zero"),
        (
            &["-otlp-endpoint=c:1", "-otlp-cert=c"],
            "either both -otlp-cert and -otlp-key must be set, or neither",
        ),
        (
            &["-otlp-endpoint=c:1", "-otlp-insecure", "-otlp-no-verify"],
            "-otlp-insecure cannot be used with other OTLP TLS options",
        ),
        (&["-otlp-insecure"], "OTLP options require -otlp-endpoint"),
        (&["-otlp-ca-cert=f"], "OTLP options require -otlp-endpoint"),
    ] {
        assert_eq!(problem(args), format!("fatal: {expected}"), "{args:?}");
    }
}

#[test]
fn rafts_timeouts_keep_their_relations() {
    for (args, expected) in [
        (&["-raft-heartbeat-timeout=1ms"][..], "HeartbeatTimeout is too low"),
        (&["-raft-election-timeout=-1s"], "ElectionTimeout is too low"),
        (&["-raft-commit-timeout=1us"], "CommitTimeout is too low"),
        (&["-raft-leader-lease-timeout=4ms"], "LeaderLeaseTimeout is too low"),
        (&["-raft-snap-int=1ms"], "SnapshotInterval is too low"),
        (
            &["-raft-heartbeat-timeout=400ms"],
            "LeaderLeaseTimeout (500ms) cannot be larger than heartbeat timeout (400ms)",
        ),
        (
            &["-raft-heartbeat-timeout=2s"],
            "ElectionTimeout (1s) must be equal or greater than Heartbeat Timeout (2s)",
        ),
    ] {
        let text = format!("failed to open store: creating the raft system failed: {expected}");
        assert_eq!(check(args).unwrap_err(), ConfigError::Logged(text), "{args:?}");
    }
    let config = config(&["-raft-heartbeat-timeout=0", "-raft-snap=0", "-raft-snap-int=0"]);
    assert_eq!(config.raft.timing.heartbeat_timeout, Duration::from_secs(1));
    assert_eq!((config.raft.snapshot_entries, config.raft.trailing_entries), (8192, 10_240));
    assert_eq!(config.raft.snapshot_interval, Duration::from_secs(120));
    assert_eq!(config.raft.snapshot_wal_bytes, None);
}

#[test]
fn the_first_error_in_rqliteds_order_is_reported() {
    // Each row adds a problem that is checked earlier than those of the previous rows.
    let steps: [(&str, &str); 10] = [
        ("-disco-mode=zookeeper", "disco mode must be one of"),
        ("-otlp-insecure", "OTLP options require"),
        ("-bootstrap-expect=3", "bootstrapping only applicable"),
        ("-raft-adv-addr=localhost:4001", "advertised HTTP and Raft addresses must differ"),
        ("-http-adv-addr=x", "HTTP advertised HTTP address not valid"),
        ("-raft-addr=localhost:4001", "HTTP and Raft addresses must differ"),
        ("-http-verify-common-name=n", "-http-verify-common-name requires"),
        ("-http-cert=c", "either both -http-cert"),
        ("-extensions-path=/nonexistent", "extension path does not exist"),
        ("-raft-reap-node-timeout=0", "-raft-reap-node-timeout must be"),
    ];
    let mut args = Vec::new();
    for (word, expected) in steps {
        if word.starts_with("-bootstrap") {
            args.push("-raft-non-voter");
        }
        args.push(word);
        let shown = problem(&args);
        assert!(shown.starts_with(&format!("fatal: {expected}")), "{args:?}: {shown}");
    }
}

#[test]
fn default_limits_scale_with_the_available_memory() {
    let cli = |args: &[&str]| {
        goflag::parse(args.iter().chain(&["data"]).map(OsString::from)).unwrap().own
    };
    let limits = |args, memory| Limits::check(&cli(args), memory).unwrap();
    assert_eq!(limits(&[], None), Limits { memory: None, ..limits(&[], Some(64 << 30)) });
    let small = limits(&[], Some(512 << 20));
    assert_eq!((small.body_bytes, small.all_bodies_bytes), (Some(64 << 20), Some(80 << 20)));
    assert_eq!((small.result_bytes, small.write_backlog_bytes), (Some(16 << 20), Some(4 << 20)));
    assert_eq!((small.write_memory, small.query_memory), (256 << 20, 128 << 20));
    assert_eq!(small.transactions.mount_commit_bytes, 64 << 20);
    assert_eq!(limits(&[], Some(4 << 30)).transactions.mount_commit_bytes, 256 << 20);
    // An explicit value is not scaled down.
    let asked = limits(&["-limit-body-bytes=1GB"], Some(512 << 20));
    assert_eq!(asked.body_bytes, Some(1_000_000_000));
    // Neither is one that equals the default.
    let defaults = [
        "-limit-body-bytes=1GiB",
        "-limit-all-bodies-bytes=2GiB",
        "-limit-result-bytes=256MiB",
        "-limit-all-results-bytes=1GiB",
        "-limit-query-memory=2GiB",
        "-limit-write-memory=1GiB",
        "-limit-write-backlog-bytes=64MiB",
        "-limit-mount-commit=512MiB",
    ];
    let explicit =
        rq_node::ExplicitLimits { request_size: true, write_memory: true, mount_commit: true };
    let Limits { memory, parameters, .. } = small;
    assert_eq!(
        limits(&defaults, memory),
        Limits { memory, explicit, parameters, ..limits(&[], None) }
    );
}

#[test]
fn single_node_flags_are_accepted() {
    let config = config(&[
        "-node-id=n1",
        "-http-cert=c",
        "-http-key=k",
        "-http-ca-cert=ca",
        "-http-verify-client",
        "-http-verify-common-name=cn",
        "-http-allow-origin=*",
        "-auth=users.json",
        "-fk",
        "-db-max-ro-conns=0",
        "-auto-vacuum-int=1h",
        "-auto-optimize-int=0",
        "-raft-log-level=nonsense",
        "-raft-snap=400",
        "-raft-snap-wal-size=0",
        "-raft-apply-timeout=0",
        "-raft-shutdown-stepdown=false",
        "-write-queue-timeout=0",
        "-write-queue-tx",
        "-cluster-connect-timeout=1s",
        "-cpu-profile=p",
        "-log-format=json",
        "-log-level=debug",
        "-limit-query-time=0",
        "-compat-strict-infinity",
    ]);
    assert_eq!(config.node_id.as_deref(), Some("n1"));
    assert_eq!(config.api_url(), "https://localhost:4001");
    let tls = config.http.tls.unwrap();
    assert_eq!((tls.certificate, tls.key), (PathBuf::from("c"), PathBuf::from("k")));
    assert_eq!(
        tls.clients,
        ClientCertificates::Required {
            authority: Some("ca".into()),
            common_name: Some("cn".to_owned())
        }
    );
    assert_eq!(config.credentials, Some("users.json".into()));
    assert!(config.sqlite.foreign_keys);
    assert_eq!(config.sqlite.read_connections_max, None);
    assert_eq!(config.sqlite.vacuum_interval, Some(Duration::from_secs(3600)));
    assert_eq!(config.sqlite.optimize_interval, None);
    assert_eq!((config.raft.snapshot_entries, config.raft.trailing_entries), (400, 500));
    assert_eq!(config.raft.snapshot_wal_bytes, None);
    assert_eq!(config.raft.apply_timeout, None);
    assert!(!config.cluster.step_down_at_shutdown);
    assert_eq!(config.internode.connect_timeout, Duration::from_secs(1));
    assert!(config.queue.timeout.is_none() && config.queue.transaction);
    assert_eq!(config.log.raft_level, LogLevel::Info, "an unknown level means INFO");
    assert_eq!(config.log.level, LogLevel::Debug);
    assert_eq!(config.limits.query_time, None);
    assert!(config.strict_infinity);
    assert_eq!(config.warnings, ["-cpu-profile has no effect: this program writes no profiles"]);
}

#[test]
fn join_and_bootstrap_flags_select_the_formation() {
    let forming = |args: &[&str]| config(args).cluster.forming;
    let joined = |attempts| Forming::Join {
        addresses: vec!["a:1".to_owned(), "b:2".to_owned()],
        attempts,
        interval: Duration::from_millis(100),
    };
    let join = ["-join=a:1,b:2", "-join-interval=100ms"];
    assert_eq!(forming(&join), joined(5));
    assert_eq!(forming(&[&join[..], &["-join-attempts=0x10"]].concat()), joined(16));
    assert_eq!(forming(&[&join[..], &["-join-attempts=-1"]].concat()), joined(0));
    assert_eq!(
        forming(&[
            "-join=localhost:4002,b:2",
            "-bootstrap-expect=3",
            "-bootstrap-expect-timeout=5s"
        ]),
        Forming::Together {
            addresses: vec!["localhost:4002".to_owned(), "b:2".to_owned()],
            expect: 3,
            timeout: Duration::from_secs(5),
        },
        "its own address is among those of founders"
    );
    let discovered = |mode, expect, timeout| Forming::Discovered {
        mode,
        key: "k".to_owned(),
        config: "{}".to_owned(),
        expect,
        timeout,
    };
    let disco = ["-disco-key=k", "-disco-config={}"];
    assert_eq!(
        forming(&[&disco[..], &["-disco-mode=dns-srv", "-bootstrap-expect=3"]].concat()),
        discovered(Mode::DnsSrv, 3, Duration::from_secs(120))
    );
    for (flag, founders) in [("-raft-non-voter=false", 1), ("-raft-non-voter", 0)] {
        let formed = forming(&[&disco[..], &["-disco-mode=etcd-kv", flag]].concat());
        assert_eq!(formed, discovered(Mode::EtcdKv, founders, Duration::MAX), "{flag}");
    }
    let alone = config(&["-bootstrap-expect=3"]);
    assert_eq!(alone.cluster.forming, Forming::Alone);
    let config = config(&[
        "-join=a:1",
        "-raft-non-voter",
        "-join-as=bob",
        "-join-as-password-file=p",
        "-raft-reap-node-timeout=1h",
        "-raft-reap-read-only-node-timeout=2h",
        "-raft-cluster-remove-shutdown",
        "-raft-remove-shutdown",
    ]);
    let cluster = config.cluster;
    assert!(cluster.replica && cluster.leave_at_shutdown && cluster.stop_when_removed);
    assert_eq!(cluster.reap_voters_after, Some(Duration::from_secs(3600)));
    assert_eq!(cluster.reap_replicas_after, Some(Duration::from_secs(7200)));
    let join_as =
        JoinAs { username: Some("bob".to_owned()), password_file: Some(PathBuf::from("p")) };
    assert_eq!(cluster.join_as, join_as);
    let orphan = problem(&["-join-as-password-file=p"]);
    assert_eq!(orphan, "fatal: -join-as-password-file requires -join-as");
}

#[test]
fn tls_among_nodes_is_all_or_nothing() {
    let all = config(&[
        "-node-cert=c",
        "-node-key=k",
        "-node-ca-cert=ca",
        "-node-verify-client",
        "-node-verify-common-name=cn",
        "-node-verify-server-name=sn",
        "-cluster-secret-file=s",
        "-compress-snap-transport",
    ])
    .internode;
    assert!(all.compress);
    assert_eq!(all.secret, Some(PathBuf::from("s")));
    let tls = all.tls.unwrap();
    assert_eq!((tls.server.certificate, tls.server.key), ("c".into(), "k".into()));
    assert_eq!(
        tls.server.clients,
        ClientCertificates::Required {
            authority: Some("ca".into()),
            common_name: Some("cn".to_owned())
        }
    );
    let pair = PairFiles { certificate: "c".into(), key: "k".into() };
    assert_eq!(tls.client.pair, Some(pair), "outgoing connections use the same pair");
    assert_eq!(
        tls.client.servers,
        ServerCertificates::Verified { authority: Some("ca".into()), name: Some("sn".to_owned()) }
    );
    let lax = config(&["-node-cert=c", "-node-key=k", "-node-no-verify"]).internode.tls.unwrap();
    assert_eq!(lax.server.clients, ClientCertificates::NotAsked);
    assert_eq!(lax.client.servers, ServerCertificates::Unverified);
    let alone = check(&["-node-ca-cert=ca"]).unwrap_err();
    assert_eq!(
        alone,
        ConfigError::Logged(
            "failed to create cluster client: -node-ca-cert requires -node-cert and -node-key"
                .to_owned()
        )
    );
    let without = config(&["-node-no-verify"]);
    assert!(without.internode.tls.is_none());
    assert!(without.warnings[0].starts_with("-node-no-verify has no effect"));
}

#[test]
fn without_https_no_client_can_be_verified() {
    let shown = problem(&["-http-verify-client", "-http-ca-cert=ca"]);
    assert!(shown.contains("-http-verify-client requires -http-cert and -http-key"), "{shown}");
}

#[test]
fn out_of_range_numbers_are_rejected() {
    for (args, expected) in [
        (&["-write-queue-capacity=0"][..], "-write-queue-capacity must be greater than 0"),
        (&["-write-queue-batch-size=-1"], "-write-queue-batch-size must be greater than 0"),
        (&["-write-queue-timeout=-1s"], "-write-queue-timeout must not be negative"),
        (&["-raft-apply-timeout=-1s"], "-raft-apply-timeout must not be negative"),
        (&["-auto-vacuum-int=-1s"], "-auto-vacuum-int must not be negative"),
        (&["-cluster-connect-timeout=-1s"], "-cluster-connect-timeout must not be negative"),
        (
            &["-join=a:1", "-bootstrap-expect=3", "-bootstrap-expect-timeout=-1s"],
            "-bootstrap-expect-timeout must not be negative",
        ),
        (&["-join=a:1", "-join-interval=-1s"], "-join-interval must not be negative"),
        (&["-limit-header-bytes=100"], "-limit-header-bytes must be at least 8KiB"),
        (&["-limit-header-bytes=0"], "-limit-header-bytes must be at least 8KiB"),
        (&["-limit-idle-time=-1s"], "-limit-idle-time must not be negative"),
    ] {
        assert_eq!(problem(args), format!("fatal: {expected}"), "{args:?}");
    }
}

#[test]
fn the_last_name_of_the_otlp_interval_wins() {
    for (args, seconds) in [
        (&[][..], 30),
        (&["-otlp-metrics-interval=5s"], 5),
        (&["-otlp-metrics-interval=5s", "-otlp-interval=7s"], 7),
        (&["-otlp-interval=7s", "-otlp-metrics-interval=5s"], 5),
    ] {
        let metrics = config(&[&["-otlp-endpoint=c:1"], args].concat()).metrics.unwrap();
        assert_eq!(metrics.interval, Duration::from_secs(seconds), "{args:?}");
    }
    let zero = problem(&["-otlp-endpoint=c:1", "-otlp-metrics-interval=0"]);
    assert!(zero.contains("-otlp-metrics-interval must be greater than zero"), "{zero}");
}

#[test]
fn the_query_log_has_a_default_threshold_and_refuses_invalid_settings() {
    assert_eq!(config(&["-query-log={}"]).log.slow.values_from, Some(Duration::from_secs(1)));
    for (value, expected) in [
        ("absent.json", "absent.json"),
        (r#"{"min_duration": -1}"#, "min_duration"),
        (r#"{"no_expanded_sq": true}"#, "no_expanded_sq"),
    ] {
        let problem = problem(&["-query-log", value]);
        assert!(problem.contains("-query-log") && problem.contains(expected), "{problem}");
    }
}
