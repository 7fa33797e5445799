//! The end-to-end tier, `cargo xtask e2e`: tests that start real nodes, and the executed manual. Tests that need root
//! or third-party software are in `external/`.
//!
//! All suites are in one binary, so that it is linked only once. `RQ_TEST_RQD` and `RQ_TEST_PROFILE` choose the `rqd`
//! to test. `RQ_HTTP_SCRIPT` and `RQ_LIKE_SQLITE` select scripts of [`http`] and cases of [`like_sqlite`] by a part of
//! their path.

#[path = "../support/default_signals.rs"]
mod default_signals;
#[path = "../support/direct_loopback.rs"]
mod direct_loopback;

/// The HTTP contract, as scripts in `http/`.
mod http;

/// Messages whose wording the last release relies on.
mod released_phrases;

/// SQL behaves as in plain SQLite; the cases are in `like_sqlite/`.
mod like_sqlite;

/// The time zone of the date functions.
mod local_time;

/// Responses neither lose data nor hide a failure.
mod true_responses;

/// Backups, loads and boots.
mod data_in_out;

/// Loading large databases and SQL scripts into a running cluster.
mod large_loads;

/// Every state of a source file, at every command that reads one.
mod sources;

/// Returning free pages to the file system.
mod shrink;

/// Every command under every adverse condition.
mod bad_day;

/// A directory in which a test types commands.
mod desk;

/// Following the tools' advice, and undoing a restore.
mod addresses;
mod advice;

/// Creating, exporting, restoring and removing the directories of applications, without mounting them.
mod alter_column;
mod app_data;

/// Restoring single tables.
mod table_restore;

/// How much of a large database a restore reads.
#[cfg(target_os = "linux")]
mod restore_reads;

/// Backups and restore tests that must not be believed.
mod backup_health;

/// Automatic backups.
mod auto_backup;

/// The continuous archive.
mod archive;

/// How an archive passes to a rebuilt cluster, and when it must not.
mod archive_owner;

/// `archive.sqlite` of `-follow-archive`, read by another program.
mod followed_file;

/// How the tools enforce foreign keys.
mod foreign_keys;

/// The `sqlite3` shell with one open connection.
mod sqlite_reader;

/// Nodes whose own files are damaged.
mod damage;

/// How much of a large database an operation reads.
#[cfg(target_os = "linux")]
mod read_volume;

/// Replicas whose database has diverged.
mod divergence;

/// Log entries that fail on every node, or crash it.
mod failing_entries;

/// Slow, truncated, endless and oversized input.
mod bad_input;

/// The memory that large writes need.
mod large_writes;

/// Exports of any size.
mod large_exports;

/// The process: exit codes, flags, streams, signals, the lock of the data directory.
mod passwords;
mod process;

/// Notifications to systemd.
mod supervisor;

/// Repeated SIGKILL under write load; no acknowledged write may be lost or duplicated.
mod kill;

/// Three-node clusters: formation, failures, recovery and consistency.
mod cluster;

/// Membership changes and request forwarding through the HTTP API.
mod members;

/// Scripts that change or restart a cluster, several at once.
mod automation;

/// The checks with which a rolling restart protects the cluster.
mod roll_checks;

/// Settings that would leave a node open, and `rqd -check`.
mod unsafe_settings;

/// The recorder, and `rqctl report`.
mod report;

/// Requests that one node relays to another.
mod relay;

/// The settings, permissions and routes that rqlite has gained since 10.2.
mod newer_rqlite;

/// Mounts and hosts of unsupported releases.
mod unsupported_hosts;

/// Sessions of libSQL's remote protocol on several nodes.
mod grants;
mod hrana;

/// Change data capture.
mod changes;
mod deep_statements;

/// The history of writes, and undoing writes.
mod history;

/// `rqctl batch`.
mod batch;

/// The requests and the writes that imports and migrations need.
mod bulk_work;

/// `rqctl diff`.
mod diff;

/// `rqctl rehearse`.
mod rehearse;

/// `rqctl query` and `rqctl top`.
mod activity;

/// SQLite extensions.
mod extensions;

/// Discovery through DNS, Consul or etcd.
mod discovery;

/// Operational mistakes and failures, and the messages that explain them.
mod surroundings;

/// Empty nodes that bootstrap before a member with data reaches them.
mod survivors;

/// Checks that must not pass on a cluster that is absent or accepts no writes.
mod false_success;

/// `archive watch` of a file that is overwritten or replaced.
mod replaced_file;

/// `archive watch` of a directory, and with a command.
mod watcher;

/// An application runs under `archive watch` as it does alone.
mod watched_application;

/// By default, the tools leave neither data nor passwords in plain text.
mod secrets;

/// `archive watch` on stale and shared volumes.
mod watched_deploys;

/// The heartbeats of the watcher and of a cluster.
mod heartbeats;

/// Partial and pinned backups, and their permissions.
mod backup_options;

/// Which backup the commands choose and keep.
mod backup_choice;

/// What scheduled jobs report.
mod backup_jobs;

/// A random search for wrong prunes and restores.
mod backup_search;

/// The demo, configuration files, and a cluster from `rqctl init`.
mod setup;

/// Cluster operations with `rqctl`.
mod operator;

/// More requests than a cluster can run.
mod overload;

/// The OpenAPI description, compared with real responses.
mod openapi;

/// `rqctl bench` with real nodes.
mod measuring;

/// Role changes and quorum recovery with `rqctl`.
mod rescue;

/// `rqsh` with real nodes.
mod shell;

/// Scripts for `sqlite3` do the same in `rqsh`, or are refused.
mod sqlite3_scripts;

/// A script leaves the same data through every entrance, or fails with nothing lost.
mod script_entrances;

/// The transactions that `rqsh` adds to a script.
mod script_transactions;

/// Consecutive writes of a script share requests, and have the effects of single ones.
mod script_writes;

/// Signals to a command that has no code for them.
mod signals;

/// Importing CSV, TSV and JSON, and loading exports back.
mod imports;

/// Imports store every value with its meaning, or refuse the file.
mod imported_values;

/// Interactive transactions in `rq-client`, `rqsh` and `rqctl`.
mod transaction_tools;

/// The files of migration tools, in `rqsh`, `load` and `rehearse`.
mod migration_files;

/// The free pages of the database.
mod forming;
mod free_pages;

/// The statistics of the query planner.
mod stalls;
mod statistics;

/// `/metrics`, the alert rules and the dashboard.
mod monitoring;

/// Backups in object storage.
mod buckets;

/// Encryption, stores named by URL, and restores in scripts.
mod getting_back;

/// Signals and failures while a restore keeps the current data.
mod undo;

/// Every backup format at every command that restores, and locations that rq cannot read.
mod restore_sources;

/// The exports, flags and dot commands of other programs.
mod other_programs;

/// Failures and skipped work that the tools must report.
mod reporting;

/// Starting a node while its store of backups fails.
mod failing_stores;

/// Manual and scheduled backups with `rqctl`.
mod backups;

/// The commands of `README.md`, the manual and the runbooks, executed.
mod long_writes;
mod manual;
