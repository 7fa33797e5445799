//! The adverse conditions, and how a failure under each names its cause.

use std::time::Duration;

use rustix::process::Signal;

/// What is wrong while a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// The command reaches a follower.
    Follower,
    MemberDown,
    /// The directories of the archive and of the backups are unusable.
    StoresDown,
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
    /// The command gets SIGINT halfway. A long write holds it there.
    Interrupt,
    /// The same with SIGTERM.
    Terminate,
    /// The same with SIGHUP.
    Hangup,
}

impl Condition {
    pub(super) const ALL: [Self; 12] = [
        Self::Follower,
        Self::MemberDown,
        Self::StoresDown,
        Self::DisksFull,
        Self::BusyLock,
        Self::StayCompatible,
        Self::LongWrite,
        Self::LongTimeout,
        Self::ShortTimeout,
        Self::Interrupt,
        Self::Terminate,
        Self::Hangup,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::MemberDown => "member-down",
            Self::StoresDown => "stores-down",
            Self::DisksFull => "disks-full",
            Self::BusyLock => "busy-lock",
            Self::StayCompatible => "stay-compatible",
            Self::LongWrite => "long-write",
            Self::LongTimeout => "long-timeout",
            Self::ShortTimeout => "short-timeout",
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
            Self::Interrupt | Self::Terminate => 20,
            // A command may continue after a hangup.
            Self::Hangup => 3,
            _ => return None,
        };
        Some(Duration::from_secs(seconds))
    }

    pub(super) fn timeout_flag(self) -> &'static str {
        match self {
            Self::LongTimeout => "--timeout=10m",
            Self::ShortTimeout => "--timeout=8s",
            _ => "",
        }
    }

    pub(super) fn signal(self) -> Option<Signal> {
        match self {
            Self::Interrupt => Some(Signal::INT),
            Self::Terminate => Some(Signal::TERM),
            Self::Hangup => Some(Signal::HUP),
            _ => None,
        }
    }

    /// Whether any command may fail. Otherwise only those may whose row says so.
    pub(super) fn excuses_failure(self) -> bool {
        matches!(self, Self::LongWrite | Self::ShortTimeout) || self.signal().is_some()
    }

    /// The output of a failure must have one of these phrases.
    pub(super) fn causes(self) -> &'static [&'static str] {
        match self {
            Self::Follower | Self::BusyLock => &[],
            Self::MemberDown => &["n3", "voters are healthy"],
            Self::StoresDown => &["/stores/"],
            Self::DisksFull => &["space", "free on disk"],
            Self::StayCompatible => &["-stay-compatible"],
            _ => &["long write"],
        }
    }
}
