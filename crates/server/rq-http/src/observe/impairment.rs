//! Describes the node's impairments for `/status` and the metrics.

use rq_api::status::{
    self as shown, EXCLUDED, LOG_WAITS, NOT_APPLIED, SLOW_TRANSACTION, WRITES_REFUSED, WRITES_WAIT,
    friendly_bytes as friendly,
};
use rq_health::ImpairmentKind;
use rq_node::Impairment;

use super::status::removal_warning;

/// The results of [`kind`].
pub(super) const KINDS: &[ImpairmentKind] = &[
    ImpairmentKind::DiskFull,
    ImpairmentKind::LogWaits,
    ImpairmentKind::LogHangs,
    ImpairmentKind::ApplyStalled,
    ImpairmentKind::SlowEntry,
    ImpairmentKind::LogGrows,
    ImpairmentKind::Removed,
    ImpairmentKind::SettingsDiffer,
    ImpairmentKind::Excluded,
    ImpairmentKind::Stopped,
    ImpairmentKind::Diverged,
    ImpairmentKind::WalHeld,
    ImpairmentKind::Damaged,
    ImpairmentKind::PossibleDamage,
    ImpairmentKind::Upgrading,
    ImpairmentKind::AwaitsCluster,
    ImpairmentKind::Overloaded,
];

const DAMAGE_REMEDY: &str = rq_health::Impairment::DAMAGE_REMEDY;
const REPAIR_REMEDY: &str =
    "To give all of them the database of one node: rqctl recover repair --from NODE";

/// The entry of `store.impairment_details`.
pub(super) fn details(impairment: &Impairment) -> rq_health::Impairment {
    let (blocks_writes, remedy) = match impairment {
        Impairment::SlowEntry { .. } | Impairment::LogHangs => (true, None),
        Impairment::SlowTransaction { id, .. } => {
            (true, Some(rq_health::Impairment::slow_transaction_remedy(&format!("{id:016x}"))))
        }
        Impairment::Upgrading { blocks_writes, remedy, .. } => (*blocks_writes, remedy.clone()),
        Impairment::MajorityFull { node, .. } => {
            (false, Some(format!("free disk space on node {node}: rqctl runbook full-disk")))
        }
        Impairment::ApplyStalled { remedy, .. } => (false, remedy.clone()),
        Impairment::Diverged { is_outvoted: false, .. } => (false, Some(REPAIR_REMEDY.to_owned())),
        _ => (false, None),
    };
    rq_health::Impairment {
        kind: kind(impairment),
        message: message(impairment),
        blocks_writes,
        remedy,
    }
}

pub(crate) fn kind(impairment: &Impairment) -> ImpairmentKind {
    match impairment {
        Impairment::DiskFull { .. } | Impairment::MajorityFull { .. } => ImpairmentKind::DiskFull,
        Impairment::LogWaitsForSpace => ImpairmentKind::LogWaits,
        Impairment::LogHangs => ImpairmentKind::LogHangs,
        Impairment::ApplyStalled { .. } => ImpairmentKind::ApplyStalled,
        Impairment::SlowEntry { .. } | Impairment::SlowTransaction { .. } => {
            ImpairmentKind::SlowEntry
        }
        Impairment::Overloaded { .. } => ImpairmentKind::Overloaded,
        Impairment::LogGrows { .. } => ImpairmentKind::LogGrows,
        Impairment::Removed { .. } => ImpairmentKind::Removed,
        Impairment::SettingsDiffer { .. } => ImpairmentKind::SettingsDiffer,
        Impairment::Excluded { .. } => ImpairmentKind::Excluded,
        Impairment::Stopped { .. } => ImpairmentKind::Stopped,
        Impairment::Diverged { .. } => ImpairmentKind::Diverged,
        Impairment::WalHeld { .. } => ImpairmentKind::WalHeld,
        Impairment::Damaged { .. } => ImpairmentKind::Damaged,
        Impairment::PossibleDamage { .. } => ImpairmentKind::PossibleDamage,
        Impairment::Upgrading { .. } => ImpairmentKind::Upgrading,
        Impairment::AwaitsCluster { .. } => ImpairmentKind::AwaitsCluster,
    }
}

/// The entry of `store.impairments`.
#[expect(clippy::too_many_lines, reason = "one arm for each impairment")]
pub(super) fn message(impairment: &Impairment) -> String {
    match impairment {
        Impairment::DiskFull { free, floor } => {
            format!("{WRITES_REFUSED}{} free on disk, {} needed", friendly(*free), friendly(*floor))
        }
        Impairment::MajorityFull { node, free, floor } => format!(
            "{WRITES_REFUSED}a majority needs node {node}, which has {} free on disk, {} needed",
            friendly(*free),
            friendly(*floor)
        ),
        Impairment::LogWaitsForSpace => LOG_WAITS.to_owned(),
        Impairment::LogHangs => {
            "the disk does not complete writes to the Raft log, so the node stores no entries"
                .to_owned()
        }
        Impairment::ApplyStalled { index, reason, .. } => {
            format!("entry {index}{NOT_APPLIED}{reason}")
        }
        Impairment::SlowEntry { index, seconds, statement, client } => {
            let statement = statement.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            let client = client.as_ref().map(|it| format!(" from {it}")).unwrap_or_default();
            format!(
                "entry {index}{client} has been running for {seconds} s{statement}{WRITES_WAIT}"
            )
        }
        Impairment::SlowTransaction { id, seconds, statement, client } => {
            let statement = statement.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            format!(
                "{SLOW_TRANSACTION}{id:016x} from {client} has been running a statement for {seconds} s{statement}{WRITES_WAIT}"
            )
        }
        Impairment::Overloaded { waiting, seconds } => {
            format!(
                "overloaded: {waiting} requests wait for their turn, the oldest for {seconds} s"
            )
        }
        Impairment::LogGrows { bytes, max } => format!(
            "the Raft log is {} (limit: {}) and cannot be purged while no entries are applied: it grows until \
             the disk is full",
            friendly(*bytes),
            friendly(*max)
        ),
        Impairment::AwaitsCluster { sentence } => format!("{}{sentence}", shown::AWAITS_CLUSTER),
        Impairment::Removed { at_ms } => removal_warning(*at_ms),
        Impairment::Diverged { index, is_outvoted: true } => {
            format!(
                "the database differs from that of most voters after entry {index}, and is being repaired"
            )
        }
        Impairment::Diverged { index, is_outvoted: false } => {
            format!(
                "members hold different databases after entry {index}, and none has a majority. {REPAIR_REMEDY}"
            )
        }
        Impairment::Damaged { reason } => {
            format!("the database is damaged: {reason}. {DAMAGE_REMEDY}")
        }
        Impairment::PossibleDamage { index, reason } => format!(
            "entry {index} was skipped ({reason}), so the database may be damaged: run PRAGMA integrity_check. A \
             passed check or a restart clears this report"
        ),
        Impairment::SettingsDiffer { sentence } | Impairment::WalHeld { sentence } => {
            sentence.clone()
        }
        Impairment::Upgrading { sentence, blocks_writes, .. } => {
            let prefix =
                if *blocks_writes { shown::UPGRADE_BLOCKS_WRITES } else { shown::UPGRADING };
            format!("{prefix}{sentence}")
        }
        Impairment::Excluded { reason } => {
            format!("{EXCLUDED}{reason}")
        }
        Impairment::Stopped { reason } => {
            format!("the node has stopped and must be restarted: {reason}")
        }
    }
}
