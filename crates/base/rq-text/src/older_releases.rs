//! Recognizes the errors of earlier releases, which sent no code with them.
//!
//! This is where rq matches its own messages as text. Each function names the releases that need it,
//! and its callers use it only if the code is missing. The phrases are copies of what those releases
//! send, so they never change. `rq-health/src/older_nodes.rs` does the same for impairments.

use crate::peer::PeerErrorKind;

/// Whether a leader before 0.10.0 has refused a statement as not authorized.
pub fn is_not_authorized(message: &str) -> bool {
    message.starts_with("not authorized")
}

/// Whether a leader before 0.10.0 has refused a PRAGMA.
pub fn is_disallowed_pragma(message: &str) -> bool {
    message.starts_with("disallowed pragma")
}

/// Whether a leader before 0.10.0 has refused a request that is too large for its disk.
pub fn is_space_limit(message: &str) -> bool {
    message.contains("database or disk is full: the request would write more than ")
}

/// Whether a node before 0.9.0 has logged a write that exceeded `-limit-write-steps`.
pub fn is_step_limit(message: &str) -> bool {
    message.contains("statement stopped: its request needs more than ")
        && message.contains(" steps, the limit of one request's work")
}

/// Whether a node before 0.9.0 has logged a transaction that exceeded `-limit-lock-hold`.
pub fn is_lock_hold_limit(message: &str) -> bool {
    message.contains("(-limit-lock-hold)")
}

/// Whether a node before 0.8.0 does not know a call of another node.
pub fn is_unknown_call(message: &str) -> bool {
    message.ends_with("a request without content") || message.ends_with("empty request")
}

/// Whether a leader before 0.8.0 has refused a load, because the database had changed.
pub fn is_database_changed(message: &str) -> bool {
    message == "the database was changed while the text was run on a copy of it: load it again"
}

/// Whether a leader before 0.8.0 has ended a read transaction at its deadline.
pub fn is_read_transaction_expired(message: &str) -> bool {
    message == "sql: transaction has already been committed or rolled back"
}

/// Whether a node before 0.8.0 has failed to relay a request.
pub fn is_relay_failure(message: &str) -> bool {
    message.starts_with("cannot relay to node")
}

/// Whether a line in `/readyz` of a node before 0.10.0 reports its removal from the cluster.
pub fn is_removal(line: &str) -> bool {
    line.contains("removed from the cluster at ")
}

/// Whether a node is too old for a parameter of the URL or, in serde's words, a field of the body.
pub fn is_unknown_parameter(message: &str) -> bool {
    message.contains("unknown parameter") || message.contains("unknown field")
}

/// Whether a node before 0.8.0, or its leader, has rejected an undo with `fill`.
pub fn is_unknown_fill(message: &str) -> bool {
    message.contains("unknown field `fill`")
        || message.contains("malformed request for the history")
}

/// Whether a host's fault is only that it is pulling an image. The released protocol of hosts, which
/// older leaders relay, has no code for faults.
pub fn is_still_pulling(fault: &str) -> bool {
    fault.starts_with("it is still pulling")
}

/// Whether an `rqd` has refused to start, because it is too old for the value of `-stay-compatible`.
pub fn refuses_stay_compatible(message: &str) -> bool {
    message.contains("stay-compatible")
}

/// Why a leader before 0.10.0 cannot undo the chosen writes; `None` if the message has another subject.
pub fn undo_obstacle(message: &str) -> Option<&str> {
    match message.split_once(" cannot be undone, because ") {
        Some((_, cause)) => Some(cause),
        None => message.contains("cannot be undone").then_some(message),
    }
}

/// Whether the error of a script is from a server that has rolled the whole script back. Only those
/// give a line number, and neither kind of server says more in the result.
pub fn is_script_rolled_back(message: &str) -> bool {
    let place = message.strip_prefix("line ").and_then(|rest| rest.split_once(": "));
    place.is_some_and(|(line, _)| line.parse::<usize>().is_ok())
}

/// Whether a configuration warning of a node before 0.10.0 is about a port without authentication.
pub fn is_open_address_warning(warning: &str) -> bool {
    warning.starts_with("anybody who can reach this address")
}

/// Whether a configuration warning of a node before 0.10.0 is about a certificate, and not about a
/// user who is named so.
pub fn is_certificate_warning(warning: &str) -> bool {
    warning.contains("certificate") && !warning.ends_with("anyone can log in as that user")
}

impl PeerErrorKind {
    /// Whether the `message` of a release before 0.8.0 reports or quotes an error of this kind.
    pub fn is_in(self, message: &str) -> bool {
        let phrases: &[&str] = match self {
            Self::OutdatedData => &["lost entries", "diverged"],
            Self::DiskFull => &["disk is full"],
            Self::RaftStopped => &["Raft is not running on that node"],
            Self::ForeignData => &["holds data of cluster"],
            Self::WrongRaftId => &["is for Raft ID"],
            Self::Version => &["apply rules", "protocol versions"],
            Self::OtherNode => &[" answers as node "],
            Self::OtherCluster => &[" answers as a node of cluster "],
            Self::Successor => &[", which was recovered from this cluster"],
            Self::Predecessor => &[", from which this cluster was recovered"],
            Self::EarlierRefusal => &["; at its last contact with the leader: "],
            Self::Starting => &["still starting"],
            Self::NotOpen => &["not open"],
            Self::Rejected => &["the peer rejected this node"],
            Self::ForeignProtocol => &["serves HTTP", "internode protocol"],
            Self::Secret => &["cluster secret"],
            Self::Dns => &["cannot resolve", "has no address"],
            Self::Overloaded => &["too many"],
            Self::Clock => &["'s clock", "check the clocks", "CertificateExpired"],
            Self::Tls => &["certificate", "TLS"],
            Self::ConnectionRefused => &["refused"],
        };
        phrases.iter().any(|phrase| message.contains(phrase))
    }
}
