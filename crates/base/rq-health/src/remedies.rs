//! Advice for the problems that a reachable member reports about itself.

use crate::{Impairment, ImpairmentKind, store_failures::ARCHIVE_AWAITED};

/// The operating system's text for `EROFS`.
const READ_ONLY: &str = "Read-only file system";

/// The advice for an impairment. Like all advice, it begins in lowercase.
pub(crate) fn for_impairment(impairment: &Impairment) -> String {
    let mut advice =
        impairment.remedy.as_deref().unwrap_or_else(|| for_kind(impairment)).to_owned();
    if let Some(initial) = advice.get_mut(..1) {
        initial.make_ascii_lowercase();
    }
    advice
}

fn for_kind(impairment: &Impairment) -> &'static str {
    match impairment.kind {
        ImpairmentKind::DiskFull | ImpairmentKind::LogWaits => {
            "free disk space on that node: rqctl runbook full-disk"
        }
        ImpairmentKind::LogHangs => Impairment::HUNG_LOG_REMEDY,
        ImpairmentKind::AwaitsCluster => "check the node's -join and -join-as",
        ImpairmentKind::Excluded | ImpairmentKind::Removed => {
            "a restart does not help. Move its data directory aside, and let it join: rqctl runbook lost-node"
        }
        ImpairmentKind::Stopped => "correct that cause, and restart the node",
        ImpairmentKind::ApplyStalled => {
            "correct that cause on the node, which then continues automatically"
        }
        ImpairmentKind::SlowEntry => {
            "wait for the statement, or end it with rqctl query cancel; rqctl query list shows its ID"
        }
        ImpairmentKind::Overloaded => {
            "find the costly statement with rqctl top, and add an index; if there is none, shorten \
             the transactions, or send fewer requests"
        }
        ImpairmentKind::LogGrows => "correct the problem that keeps the node from applying entries",
        ImpairmentKind::Diverged => "wait for the repair, and check the node's disk and memory",
        ImpairmentKind::Damaged => Impairment::DAMAGE_REMEDY,
        ImpairmentKind::PossibleDamage => {
            "if the check finds damage, follow: rqctl runbook damaged-file"
        }
        ImpairmentKind::Upgrading => "finish the upgrade: rqctl runbook upgrade",
        ImpairmentKind::WalHeld => "end that program's read transaction",
        ImpairmentKind::SettingsDiffer => "start all nodes with the same values of these flags",
        ImpairmentKind::RolledBack => {
            "if those writes are needed, restore a point that has them: rqctl runbook roll-back"
        }
        ImpairmentKind::ArchiveDamaged => {
            "take a backup now with rqctl backup create, and check the archive with rqctl archive verify"
        }
        ImpairmentKind::StoreFailing if impairment.message.starts_with(ARCHIVE_AWAITED) => {
            "wait for the takeover; until then, only the nodes have those writes"
        }
        ImpairmentKind::StoreFailing if impairment.message.contains(READ_ONLY) => {
            "make that path writable for the node; under systemd, add it to ReadWritePaths= of the service"
        }
        ImpairmentKind::StoreFailing => {
            "correct that cause, and test the store with rqctl store check; the node retries automatically"
        }
        ImpairmentKind::Unknown => "see its log for details",
    }
}
