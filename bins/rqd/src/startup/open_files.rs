//! Raises the open-file limit, and divides it so that clients cannot take the descriptors that the node itself needs.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::config::Config;

/// Descriptors reserved for the Raft log, the writer, checkpoints, the listeners and the connections to other nodes.
const RESERVED: usize = 96;
/// Descriptors of a read-only connection: the database and its WAL.
const PER_READER: usize = 2;
/// More read-only connections than the runtime has threads to use.
const READERS_UNLIMITED: usize = 1024;
/// The lowest limits with which a node is still usable.
const READERS_MIN: usize = 2;
const CONNECTIONS_MIN: usize = 8;

/// How many read-only database connections and HTTP connections fit within an open-file limit.
#[derive(Debug, PartialEq, Eq)]
struct FileBudget {
    readers: usize,
    connections: usize,
}

impl FileBudget {
    /// Readers get at most a quarter of what is not reserved. A quarter of the remainder stays free for connections that
    /// are being rejected, for temporary files, and for the peers of a large cluster.
    fn new(open_files: usize, readers_wanted: usize) -> Self {
        let available = open_files.saturating_sub(RESERVED);
        let readers = readers_wanted.min((available / 4 / PER_READER).max(READERS_MIN));
        let connections = available.saturating_sub(readers * PER_READER) / 4 * 3;
        Self { readers, connections: connections.max(CONNECTIONS_MIN) }
    }
}

/// The limit to request. macOS reports no hard limit, yet can refuse more than its `OPEN_MAX`.
fn raised(limit: Rlimit) -> Rlimit {
    const OPEN_MAX: u64 = 10_240;
    let current = limit.maximum.unwrap_or(limit.current.unwrap_or(0).max(OPEN_MAX));
    Rlimit { current: Some(current), ..limit }
}

/// Raises the soft limit, then lowers the limits in `config` that do not fit, with a warning.
pub(super) fn fit(config: &mut Config) {
    if let Err(error) = setrlimit(Resource::Nofile, raised(getrlimit(Resource::Nofile))) {
        tracing::debug!("cannot raise the open-file limit: {error}");
    }
    let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
    let Some(limit) = limit else { return };
    let readers = config.sqlite.read_connections_max.unwrap_or(READERS_UNLIMITED);
    let budget = FileBudget::new(limit, readers);
    let mut lowered = Vec::new();
    if config.limits.connections.is_none_or(|wanted| wanted > budget.connections) {
        config.limits.connections = Some(budget.connections);
        lowered.push(format!("-limit-connections to {}", budget.connections));
    }
    if budget.readers < readers {
        config.sqlite.read_connections_max = Some(budget.readers);
        lowered.push(format!("-db-max-ro-conns to {}", budget.readers));
    }
    // Snapshots take their descriptors from the part that stays free.
    let snapshots = FileBudget::new(limit, usize::MAX).readers / 2;
    if snapshots < config.limits.transactions.snapshots {
        config.limits.transactions.snapshots = snapshots;
        lowered.push(format!("-limit-read-snapshots to {snapshots}"));
    }
    if !lowered.is_empty() {
        config.warnings.push(format!(
            "the open-file limit is {limit}, which lowers {}; raise it with ulimit -n or LimitNOFILE",
            lowered.join(", ")
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_requested_limit_is_always_a_number() {
        for (current, maximum, expected) in [
            (Some(1024), Some(524_288), 524_288),
            (Some(256), None, 10_240),
            (Some(65_536), None, 65_536),
            (None, None, 10_240),
        ] {
            assert_eq!(raised(Rlimit { current, maximum }).current, Some(expected));
        }
    }

    #[test]
    fn the_budget_leaves_a_reserve_at_every_limit() {
        for (open_files, readers, connections) in
            [(0, 2, 8), (256, 20, 90), (1024, 116, 522), (4096, 256, 2616), (65_536, 256, 48_696)]
        {
            assert_eq!(FileBudget::new(open_files, 256), FileBudget { readers, connections });
        }
    }
}
