//! Derives what older nodes do not report. Those up to 0.5.0 send only the messages of impairments.
//!
//! The texts here are those of the releases, so they never change, and no new kind is added.

use rq_api::disk::{ApplyState, DiskStatus};

use crate::{Impairment, ImpairmentKind};

/// A part of a message, and its kind. The first match applies, so messages that quote other text come first.
const KINDS: &[(&str, ImpairmentKind)] = &[
    (", and later writes wait for it", ImpairmentKind::SlowEntry),
    ("waiting for the existing cluster: ", ImpairmentKind::AwaitsCluster),
    ("the node takes no part in its cluster any more: ", ImpairmentKind::Excluded),
    ("removed from the cluster at ", ImpairmentKind::Removed),
    ("must be restarted", ImpairmentKind::Stopped),
    (" could not be applied and is tried again: ", ImpairmentKind::ApplyStalled),
    ("upgrade in progress: ", ImpairmentKind::Upgrading),
    ("may be damaged", ImpairmentKind::PossibleDamage),
    ("writes are refused: ", ImpairmentKind::DiskFull),
    ("the log waits for free space on disk", ImpairmentKind::LogWaits),
    ("cannot be purged", ImpairmentKind::LogGrows),
    ("is being repaired", ImpairmentKind::Diverged),
    ("members hold different databases", ImpairmentKind::Diverged),
    ("another program", ImpairmentKind::WalHeld),
    ("WAL", ImpairmentKind::WalHeld),
    ("-fk", ImpairmentKind::SettingsDiffer),
    ("-limit-write", ImpairmentKind::SettingsDiffer),
];

impl Impairment {
    /// Derives the other fields from a message.
    pub(crate) fn of_older_node(message: &str) -> Self {
        let known = KINDS.iter().find(|(part, _)| message.contains(part));
        let kind = known.map_or(ImpairmentKind::Unknown, |(_, kind)| *kind);
        let blocks_writes = kind == ImpairmentKind::SlowEntry
            || message.starts_with("upgrade in progress: writes are ");
        Self { kind, message: message.to_owned(), blocks_writes, remedy: remedy(message) }
    }
}

fn remedy(message: &str) -> Option<String> {
    if let Some(rest) = message.strip_prefix("transaction ") {
        return rest.split(' ').next().map(Impairment::slow_transaction_remedy);
    }
    let (_, remedy) = message.rsplit_once(". To ")?;
    remedy.contains(": rqctl recover ").then(|| format!("To {remedy}"))
}

/// The owner of a foreign archive, which earlier releases report only in an error message.
pub(crate) fn archive_owner(impairment: &Impairment) -> Option<&str> {
    let (_, rest) = impairment.message.split_once("it is the archive of cluster ")?;
    rest.split([':', '.']).next().filter(|_| impairment.kind == ImpairmentKind::StoreFailing)
}

/// Whether a node up to 0.9.0 can apply writes, which it reports only through its impairments.
pub(crate) fn disk_status(impairments: &[Impairment]) -> DiskStatus {
    use ImpairmentKind::{ApplyStalled, DiskFull, Excluded, LogWaits, Stopped};

    let mut disk = DiskStatus::default();
    for Impairment { kind, message, .. } in impairments {
        if matches!(kind, LogWaits | ApplyStalled | Excluded | Stopped) {
            disk.apply = ApplyState::CannotApply { reason: message.clone() };
            break;
        }
        if *kind == DiskFull {
            disk.apply = ApplyState::BelowLimit;
        }
    }
    disk
}
