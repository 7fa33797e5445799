//! Arguments of the commands that inspect and change the cluster.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum, builder::PossibleValuesParser};
use rq_api::duration::GoDuration;
use rq_health::Check;
use rq_terminal::settings::duration;

/// The arguments of `rqctl health`.
#[derive(Args, Clone, Debug)]
pub struct Health {
    /// Check only that a node responds, even without a leader (liveness)
    #[arg(long, conflicts_with = "sync")]
    pub live: bool,
    /// Also check that the node has caught up with the leader
    #[arg(long)]
    pub sync: bool,
    /// Check every member, not just the first host that responds
    #[arg(long)]
    pub all: bool,
}

/// The arguments of `rqctl status`.
#[derive(Args, Clone, Debug)]
pub struct Status {
    /// Refresh every 2 seconds, until Ctrl-C
    #[arg(short, long)]
    pub watch: bool,
}

/// The arguments of `rqctl node`.
#[derive(Clone, Debug, Subcommand)]
pub enum Node {
    /// List the members of the cluster
    List,
    /// Show the details of a member
    Show {
        /// Node ID
        node: String,
    },
    /// Print the command that starts a new node, and wait until it has joined
    Add {
        /// ID of the new node
        node: String,
        /// Add a read replica, which does not vote
        #[arg(long)]
        replica: bool,
        /// How long to wait for the node [default: --timeout, or 5m]
        #[arg(long, value_name = "TIME", value_parser = duration)]
        within: Option<Duration>,
    },
    /// Make a read replica a voter, regardless of its flags
    Promote {
        /// Node ID
        node: String,
    },
    /// Make a voter a read replica, regardless of its flags
    ///
    /// If the node is the leader, leadership is transferred first. The change is refused if it would leave no quorum.
    Demote {
        /// Node ID
        node: String,
    },
    /// Prepare a node to be stopped: transfer leadership, and check that the others have a quorum
    ///
    /// Without --hold, nothing is recorded, so several nodes can each be told that they may stop.
    Drain {
        /// Node ID
        node: String,
        /// Have the cluster remember the drain, for at most this long
        ///
        /// The node avoids leadership, and counts as down in other drains, demotions and removals, until it has
        /// restarted and caught up, or until rqctl node resume.
        #[arg(long, value_name = "TIME", value_parser = hold)]
        hold: Option<Duration>,
        /// If the quorum needs the node, wait up to --within instead of exiting with code 11
        #[arg(long)]
        wait: bool,
        /// How long to wait [default: --timeout, or 1m]
        #[arg(long, value_name = "TIME", value_parser = duration)]
        within: Option<Duration>,
    },
    /// End a drain that --hold has recorded, without restarting the node
    Resume {
        /// Node ID
        node: String,
    },
    /// Restart or upgrade all members, one at a time (rolling restart)
    ///
    /// For each member, the leader last: drains the node, runs the command, and waits until the node has restarted and
    /// caught up, and the cluster is no worse than before. Stops at the first failure, and prints how to continue.
    Roll(Roll),
    /// Permanently remove (decommission) a member
    ///
    /// If the node is the leader, leadership is transferred first. The change is refused if it would leave no quorum.
    Remove {
        /// Node ID
        node: String,
        /// Remove it even if the remaining voters that are reachable and not drained are not a quorum
        #[arg(long)]
        force: bool,
        /// Succeed if the node is not a member
        #[arg(long)]
        if_exists: bool,
    },
    /// Wait until a member reaches a state; exits with code 124 on timeout
    Wait {
        /// Node ID
        node: String,
        /// State to wait for; with a comma-separated list, all must hold
        #[arg(
            long = "for",
            value_enum,
            default_value = "ready",
            value_delimiter = ',',
            value_name = "STATE"
        )]
        states: Vec<NodeState>,
        /// How long to wait [default: --timeout, or 5m]
        #[arg(long, value_name = "TIME", value_parser = duration)]
        within: Option<Duration>,
    },
}

/// The arguments of `rqctl node roll`.
#[derive(Args, Clone, Debug)]
pub struct Roll {
    /// Restart only these nodes, to continue a roll; the first one may be down or drained
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    pub only: Vec<String>,
    /// How long to wait for each drain, and for each restart [default: --timeout, or 5m]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub within: Option<Duration>,
    /// How long the cluster must stay healthy after each restart, in addition to --within
    #[arg(long, value_name = "TIME", value_parser = duration_or_zero, default_value = "15s")]
    pub settle: Duration,
    /// Continue despite intended changes of these kinds; a roll that stops names the kind
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = Self::kinds())]
    pub accept: Vec<String>,
    /// Compare with the state before an earlier roll, as printed in the command that continues it
    #[arg(long, value_name = "STATE")]
    pub baseline: Option<String>,
    /// Command that restarts one node, run without a shell; {id} is the node ID, {host} the host of its Raft address
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

impl Roll {
    /// The kind of change in which a node no longer responds at an earlier address.
    pub(crate) const ADDRESS: &str = "address";
    /// The kind of change in which a node does not respond at the address that it advertises.
    pub(crate) const REACHABILITY: &str = "reachability";
    /// The kind of change in which a node cannot use the store of its archive or its backups.
    pub(crate) const STORES: &str = "stores";

    fn kinds() -> PossibleValuesParser {
        // Mixed versions never stop a roll, and only `doctor` checks the schema.
        let checks = Check::NAMES.iter().filter(|name| !["versions", "schema"].contains(name));
        PossibleValuesParser::new(
            [Self::ADDRESS, Self::REACHABILITY, Self::STORES].iter().chain(checks),
        )
    }
}

fn duration_or_zero(text: &str) -> Result<Duration, String> {
    if text.parse::<GoDuration>().is_ok_and(|time| time == GoDuration::default()) {
        return Ok(Duration::ZERO);
    }
    duration(text)
}

fn hold(text: &str) -> Result<Duration, String> {
    let hold = duration(text)?;
    if !(1..=u128::from(rq_api::membership::HOLD_MS_MAX)).contains(&hold.as_millis()) {
        return Err("a recorded drain lasts from 1ms to 7d".to_owned());
    }
    Ok(hold)
}

/// The states that `node wait` can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum NodeState {
    /// Serving requests
    Ready,
    /// Serving requests, and caught up with the leader
    CaughtUp,
    /// A voter
    Voter,
    /// A read replica
    Replica,
    /// No longer a member
    Gone,
}

/// The subcommands of `rqctl leader`.
#[derive(Clone, Debug, Subcommand)]
pub enum Leader {
    /// Show the leader
    Show,
    /// Transfer leadership to a specific node
    Transfer {
        /// Node ID
        node: String,
    },
    /// Transfer leadership to the best candidate
    Stepdown,
}

/// The arguments of `rqctl snapshot`.
#[derive(Clone, Debug, Subcommand)]
pub enum Snapshot {
    /// Take a Raft snapshot on one node now
    Create {
        /// Node ID [default: the first host that responds]
        #[arg(long)]
        node: Option<String>,
    },
    /// Remove the old snapshots of an rqlite node; rq keeps none
    Reap {
        /// Node ID [default: the first host that responds]
        #[arg(long)]
        node: Option<String>,
    },
}

/// The arguments of `rqctl transaction`.
#[derive(Clone, Debug, Subcommand)]
pub enum Transaction {
    /// List the open transactions of all nodes, oldest first
    List,
    /// Roll back an open transaction, and release its write lock
    ///
    /// Its client gets an error at its next statement. A commit that is already in progress still completes.
    Abort {
        /// Transaction ID, from rqctl transaction list
        #[arg(value_parser = transaction_id)]
        id: u64,
    },
}

fn transaction_id(text: &str) -> Result<u64, String> {
    rq_api::bodies::transaction_id(text).ok_or_else(|| "expected 16 hexadecimal digits".to_owned())
}
