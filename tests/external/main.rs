//! The external tier, `cargo xtask external`: tests that need root, third-party software or package registries.
//!
//! A test whose prerequisites are missing is reported as *ignored*, with the reason. `RQ_TEST_REQUIRE_ALL=1` makes it
//! fail instead, with the exceptions of [`skipping`]. `RQ_TEST_OFFLINE=1` treats the registries as unavailable.

use std::{env, process::ExitCode, time::Instant};

use libtest_mimic::{Arguments, Completion, Failed, Trial};

#[path = "../support/default_signals.rs"]
mod default_signals;
#[path = "../support/direct_loopback.rs"]
mod direct_loopback;

/// Unmodified client libraries of other languages, a scenario each: `clients/*`.
mod clients;

/// Clients that are generated from `/openapi.json`: `clients/openapi`.
mod generated_clients;
/// Unmodified libSQL clients and ORMs, with the leader killed in a transaction: `clients/libsql_*`.
mod libsql;
/// Migration tools, with a bad migration that is undone.
mod migration_tools;

/// Vector search with the real sqlite-vec: `clients/sqlite_vec`.
mod vectors;

/// The console in a browser: `console/*`.
mod console;

/// Discovery by the real Consul and the real etcd.
mod key_stores;

/// The alert rules, evaluated by Prometheus: `alerts.yml`.
mod alerts;

/// Backups and archives in MinIO.
mod minio;

/// `az://` on Azurite, and `gs://` on `MinIO` behind an adapter.
mod emulated_clouds;

/// Backups and archives on OpenSSH's SFTP server and Apache's WebDAV server.
mod file_servers;

/// Backups and archives on rclone's SFTP and WebDAV servers.
mod rclone;

/// `archive watch` as root, on the volumes of containers.
mod watched_volumes;

mod cron_backups;
mod crowded_disk;

/// A working directory for command lines.
#[path = "../e2e/desk.rs"]
mod desk;

/// Programs that read the file beside their node.
mod local_reads;

/// The `sqlite3` shell with one open connection.
#[path = "../e2e/sqlite_reader.rs"]
#[expect(dead_code, reason = "the other tier uses more of it")]
mod sqlite_reader;

/// The console's exports, loaded back.
mod exports;

/// The shell's output files, where testing them needs root.
mod redirection;

/// The Chinook database, loaded over HTTP and compared with plain SQLite.
mod chinook;

/// Ordinary statements through HTTP and through SQLite directly.
mod sql_equal;

/// A file system that fills up and is freed.
mod full_disk;

/// A cluster on small disks.
mod full_btrfs;
mod full_cluster;
mod full_runbook;

/// A container with little memory.
mod small_memory;

/// Partitions, slow links, full disks, pauses and clock jumps.
mod nemesis;

/// Links that fail in part, and imperfect ones that must raise no alarm.
mod links;

/// Reports on the faults that need root.
mod report;

/// Host names whose addresses change, with slow or no DNS.
mod names;

/// A cluster that adopts a secret for its Raft port.
mod raft_port;

/// A node whose clock is wrong by days.
mod wrong_clock;

/// Applications on mounts, through FUSE.
mod mount;

/// Applications in replicated directories.
mod app;

/// HTTPS, client certificates and certificate reload, tested with curl.
mod https;

/// Every combination of TLS modes on a cluster's two ports.
mod tls_matrix;

/// Network namespaces for tests that others would disturb.
mod isolation;

/// The order of the tests, and those that must not run together.
mod scheduling;

/// Tests that a machine cannot run, or runs only on request.
mod skipping;

/// The data and binaries of earlier releases.
mod releases;

/// Data written by earlier releases, and rolling upgrades from them.
mod upgrade;

/// The commands, flags, metrics and routes, compared with those of the last release.
mod compatibility;

/// Archives that Litestream reads and writes.
mod litestream;

/// Packages and the image, installed and used.
mod packages;

/// Clusters behind one address, on Docker and on Kubernetes: `deployments/*`.
mod deployments;

/// Checks a test's prerequisites. The error says what is missing.
type Need = fn() -> Result<(), String>;

/// A test with its prerequisites.
#[derive(Clone, Copy)]
pub struct Suite {
    /// The name by which the test is reported and filtered.
    pub name: &'static str,
    /// Checks whether the test can run on this machine.
    pub need: Need,
    /// Runs the test, and panics if it fails.
    pub run: fn(),
}

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    let suites = [
        clients::suites(),
        libsql::suites(),
        generated_clients::suites(),
        migration_tools::suites(),
        vectors::suites(),
        console::suites(),
        local_reads::suites(),
        exports::suites(),
        redirection::suites(),
        key_stores::suites(),
        alerts::suites(),
        compatibility::suites(),
        minio::suites(),
        emulated_clouds::suites(),
        file_servers::suites(),
        rclone::suites(),
        cron_backups::suites(),
        watched_volumes::suites(),
        litestream::suites(),
        chinook::suites(),
        sql_equal::suites(),
        full_disk::suites(),
        crowded_disk::suites(),
        full_btrfs::suites(),
        full_cluster::suites(),
        full_runbook::suites(),
        small_memory::suites(),
        https::suites(),
        tls_matrix::suites(),
        deployments::suites(),
        nemesis::suites(),
        links::suites(),
        report::suites(),
        names::suites(),
        raft_port::suites(),
        wrong_clock::suites(),
        mount::suites(),
        mount::rule_suites(),
        app::suites(),
        // These long tests use the CPU while the hosts' tests wait for leases. At the end, they would run alone.
        packages::suites(),
        mount::host_suites(),
        upgrade::suites(),
    ];
    let mut suites = suites.concat();
    scheduling::arrange(&mut suites, &mut arguments);
    let trials = suites.into_iter().map(trial).collect();
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// Prerequisites are checked when the test runs, so listing or filtering tests installs nothing.
fn trial(suite: Suite) -> Trial {
    Trial::ignorable_test(suite.name, move || {
        let _turn = scheduling::wait_for_turn(&suite);
        match (suite.need)() {
            Ok(()) => {
                let start = Instant::now();
                (suite.run)();
                // `.ci/run` collects these lines. With one thread, the test's name is already on the current line.
                println!("\ntime {} <{:.3}s>", suite.name, start.elapsed().as_secs_f64());
                Ok(Completion::Completed)
            }
            Err(reason) if skipping::is_intended(&reason) => Ok(Completion::ignored_with(reason)),
            Err(reason) if env::var_os("RQ_TEST_REQUIRE_ALL").is_some() => {
                Err(Failed::from(format!("RQ_TEST_REQUIRE_ALL is set, but: {reason}")))
            }
            Err(reason) => Ok(Completion::ignored_with(reason)),
        }
    })
}
