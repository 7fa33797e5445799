//! The adverse conditions, and the codes of a failure under each.

use std::time::Duration;

use rustix::process::Signal;

const UNREACHABLE: i32 = 5;
const NOT_READY: i32 = 6;
pub(super) const OUTCOME_UNKNOWN: i32 = 7;
const TIMED_OUT: i32 = 124;

/// What is wrong while a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// The command reaches a follower.
    Follower,
    MemberDown,
    /// The directories of the archive and of the backups are unusable.
    StoresDown,
    /// The bucket of the archive and of the backups accepts requests, and never responds.
    StoreHangs,
    /// The disks are below `-limit-free-space`.
    DisksFull,
    /// The application holds the write lock for 150 ms at a time.
    BusyLock,
    /// The nodes stay compatible with the last release.
    StayCompatible,
    /// A write runs for longer than the default timeouts.
    LongWrite,
    /// The same, and the user has given a timeout that outlasts the write.
    LongTimeout,
    /// The same, and the user has given a timeout that ends first.
    ShortTimeout,
    /// The leader is killed halfway through the command, which reaches a follower.
    Failover,
    /// The command gets SIGINT halfway.
    Interrupt,
    /// The same with SIGTERM.
    Terminate,
    /// The same with SIGHUP.
    Hangup,
}

impl Condition {
    pub(super) const ALL: [Self; 14] = [
        Self::Follower,
        Self::MemberDown,
        Self::StoresDown,
        Self::StoreHangs,
        Self::DisksFull,
        Self::BusyLock,
        Self::StayCompatible,
        Self::LongWrite,
        Self::LongTimeout,
        Self::ShortTimeout,
        Self::Failover,
        Self::Interrupt,
        Self::Terminate,
        Self::Hangup,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::MemberDown => "member-down",
            Self::StoresDown => "stores-down",
            Self::StoreHangs => "store-hangs",
            Self::DisksFull => "disks-full",
            Self::BusyLock => "busy-lock",
            Self::StayCompatible => "stay-compatible",
            Self::LongWrite => "long-write",
            Self::LongTimeout => "long-timeout",
            Self::ShortTimeout => "short-timeout",
            Self::Failover => "failover",
            Self::Interrupt => "sigint",
            Self::Terminate => "sigterm",
            Self::Hangup => "sighup",
        }
    }

    pub(super) fn from_name(name: &str) -> Self {
        let found = Self::ALL.into_iter().find(|condition| condition.name() == name);
        found.unwrap_or_else(|| panic!("unknown condition {name}"))
    }

    /// For how long a write blocks the last command of a group, unless all have ended before.
    pub(super) fn hold_time(self) -> Option<Duration> {
        let seconds = match self {
            // The nodes' default timeout is 30 seconds.
            Self::LongWrite | Self::LongTimeout => 33,
            // Only a command that ignores the user's timeout is still running then.
            Self::ShortTimeout => 28,
            _ => return None,
        };
        Some(Duration::from_secs(seconds))
    }

    /// The user's timeout. `may_fail` says whether the row expects the condition to affect it.
    pub(super) fn timeout_flag(self, may_fail: bool) -> &'static str {
        match self {
            Self::LongTimeout => "--timeout=10m",
            Self::ShortTimeout => "--timeout=8s",
            Self::StoreHangs if may_fail => "--timeout=8s",
            _ => "",
        }
    }

    /// Whether the condition strikes while a relay holds the command.
    pub(super) fn strikes_halfway(self) -> bool {
        self == Self::Failover || self.signal().is_some()
    }

    pub(super) fn signal(self) -> Option<Signal> {
        match self {
            Self::Interrupt => Some(Signal::INT),
            Self::Terminate => Some(Signal::TERM),
            Self::Hangup => Some(Signal::HUP),
            _ => None,
        }
    }

    /// The exit codes with which any command may fail. A row may allow further ones.
    pub(super) fn exit_codes(self) -> &'static [i32] {
        match self {
            Self::ShortTimeout => &[NOT_READY, OUTCOME_UNKNOWN, TIMED_OUT],
            Self::Failover => &[UNREACHABLE, NOT_READY, OUTCOME_UNKNOWN],
            Self::Interrupt => &[130, OUTCOME_UNKNOWN],
            Self::Terminate => &[143, OUTCOME_UNKNOWN],
            Self::Hangup => &[129, OUTCOME_UNKNOWN],
            _ => &[],
        }
    }

    /// If the nodes have sent errors to a command that fails, one must have one of these codes.
    /// `None` means that the nodes are not the cause.
    pub(super) fn error_codes(self) -> Option<&'static [&'static str]> {
        match self {
            Self::DisksFull => Some(&["disk_full", "budget_exceeded"]),
            Self::LongWrite | Self::LongTimeout => Some(&["timeout_before_proposal"]),
            Self::MemberDown => Some(&["membership", "forward_failed"]),
            Self::StayCompatible => Some(&["not_implemented"]),
            _ => None,
        }
    }
}
