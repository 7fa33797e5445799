//! The names of the API's own headers, in lower case.

/// The version of the API that the server speaks.
pub const VERSION: &str = "x-rqlite-version";
/// Repeats the header `Server`, which many proxies replace.
pub const SERVER: &str = "x-rq-server";
/// The node that ran the request.
pub const SERVED_BY: &str = "x-rqlite-served-by";
/// The [code](crate::error::Code) of a failure, and whether the request had an effect.
pub const ERROR: &str = "x-rq-error";
/// If the last string of a request has several statements, and one has failed: the byte offset after those that succeeded.
pub const FAILED_AT: &str = "x-rq-failed-at";
/// Details of a failure that its body does not include.
pub const DETAIL: &str = "x-rq-detail";
/// The value of [`DETAIL`] with status 405, if only grants give the caller access to the endpoint.
pub const RESTRICTED: &str = "restricted by grants";
/// A warning about a database that was loaded, percent-encoded. It may be repeated.
pub const WARNING: &str = "x-rq-warning";
/// The level at which a read was served.
pub const LEVEL: &str = "x-rq-level";
/// The last log entry in a backup.
pub const INDEX: &str = "x-rq-index";
/// Has the value 1 if a backup is from a node that reports damage.
pub const DAMAGED: &str = "x-rq-damaged";
/// The IDs of the writes that a request has committed, separated by commas.
pub const WRITE: &str = "x-rq-write";
/// The ID of the cluster that a backup or a list of members is from, or for which a relayed request is meant.
pub const CLUSTER: &str = "x-rq-cluster";
/// The trailer in which rqlite reports that a backup has failed after its first byte.
pub const STREAM_ERROR: &str = "x-stream-error";
/// The SHA-256 of a backup; a trailer if it is not known before.
pub const SHA256: &str = "x-rq-sha256";
/// With the value 1 in a request, strings are never interpreted as BLOBs, and each failed result has an error code.
pub const STRICT: &str = "x-rq-strict";
/// With the value 1 in a query, the results have no size limit, and the query runs no faster than the client reads.
pub const EXPORT: &str = "x-rq-export";
/// The percent-encoded ID of the node that served a request below [`RELAY`](crate::paths::RELAY).
pub const NODE: &str = "x-rq-node";
/// Has the value 1 if the node has tried to relay the request to another member, and has failed.
pub const RELAY_FAILED: &str = "x-rq-relay-failed";
/// Has the value 1 in the response of `/readyz` if the node was removed from its cluster.
pub const REMOVED: &str = "x-rq-removed";
/// In the refusal of a request for another [`CLUSTER`]: that cluster's ID, if the node's cluster was recovered from it.
pub const RECOVERED_FROM: &str = "x-rq-recovered-from";
/// A random number by which a client can cancel its own running write.
pub const CANCEL_KEY: &str = "x-rq-cancel-key";
