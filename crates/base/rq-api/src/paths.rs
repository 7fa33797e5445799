//! The paths of the API, as clients type them. The server decides how they are matched.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Writes; also queued.
pub const EXECUTE: &str = "/db/execute";
/// Writes, each of which runs only if the one before it has succeeded.
pub const CHAIN: &str = "/db/chain";
/// Reads.
pub const QUERY: &str = "/db/query";
/// Reads and writes mixed.
pub const REQUEST: &str = "/db/request";
/// A backup of the database.
pub const BACKUP: &str = "/db/backup";
/// Replaces the database with a file, or runs a SQL script.
pub const LOAD: &str = "/db/load";
/// Stores a file on all members, and replaces the database with it in a later request.
pub const STAGE: &str = "/db/stage";
/// Blocks writes between a backup and a load.
pub const HOLD: &str = "/db/hold";
/// Lists and cancels long-running reads.
pub const RUNNING: &str = "/db/running";
/// Cancels the write whose log index follows.
pub const RUNNING_WRITES: &str = "/db/running/writes";
/// Lists and aborts open transactions.
pub const TRANSACTIONS: &str = "/db/transactions";
/// Statement statistics.
pub const STATEMENTS: &str = "/db/statements";
/// The stream of row changes.
pub const CHANGES: &str = "/db/changes";
/// The history of writes.
pub const HISTORY: &str = "/db/history";
/// Removes old writes from the history of all members.
pub const HISTORY_FORGET: &str = "/db/history/forget";
/// Reverts recorded writes.
pub const UNDO: &str = "/db/undo";
/// Returns free pages to the file system, one step per request.
pub const SHRINK: &str = "/db/shrink";
/// Refreshes the statistics of the query planner.
pub const OPTIMIZE: &str = "/db/optimize";
/// Shows what would be executed for a statement.
pub const SQL: &str = "/db/sql";
/// Starts a single node from a SQLite file.
pub const BOOT: &str = "/boot";
/// Makes the state durable and purges the log.
pub const SNAPSHOT: &str = "/snapshot";
/// Removes old snapshots.
pub const REAP: &str = "/reap";
/// Skips the log entry at which a node has stopped.
pub const SKIP: &str = "/recover/skip";
/// Runs the log entry of another SQLite version at which a node has stopped.
pub const APPLY: &str = "/recover/apply";
/// Replaces a node's database with that of another member.
pub const REPAIR: &str = "/recover/repair";
/// Removes a node from the cluster.
pub const REMOVE: &str = "/remove";
/// Makes a read replica a voter.
pub const PROMOTE: &str = "/promote";
/// Makes a voter a read replica.
pub const DEMOTE: &str = "/demote";
/// Promotes, demotes or removes a member, unless the membership has changed.
pub const MEMBERS_CHANGE: &str = "/members/change";
/// Drains or resumes a member, unless the membership has changed.
pub const MEMBERS_DRAIN: &str = "/members/drain";
/// Everything about this node.
pub const STATUS: &str = "/status";
/// The members of the cluster.
pub const NODES: &str = "/nodes";
/// Shows the leader, and transfers leadership.
pub const LEADER: &str = "/leader";
/// Whether this node is ready to serve.
pub const READYZ: &str = "/readyz";
/// The licences of the program's components.
pub const LICENSES: &str = "/licenses";
/// The web console.
pub const CONSOLE: &str = "/console";
/// Metrics for Prometheus.
pub const METRICS: &str = "/metrics";
/// The counters of the last half hour, in rqlite's format.
pub const METRICS_SAMPLES: &str = "/metrics/samples";
/// The descriptions of those counters.
pub const METRICS_METADATA: &str = "/metrics/metadata";
/// The recorded samples, events and statements of a period.
pub const RECORDER: &str = "/recorder";
/// Counters.
pub const DEBUG_VARS: &str = "/debug/vars";
/// Profiles, which this server does not offer here.
pub const DEBUG_PPROF: &str = "/debug/pprof";
/// Followed by a node ID and another path: runs the request on that member.
pub const RELAY: &str = "/relay/";

/// Percent-encodes a node ID, for a path below [`RELAY`] or for a header.
pub fn encode_node_id(id: &str) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b':');
    utf8_percent_encode(id, ENCODED).to_string()
}
