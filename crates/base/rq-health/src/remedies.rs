//! Advice for the problems that a reachable member reports about itself.

use rq_api::status::{AWAITS_CLUSTER, EXCLUDED, NOT_APPLIED, REMOVED, WRITES_WAIT};

/// Words of a report, and the advice for them. The first match applies.
const REMEDIES: &[(&[&str], &str)] = &[
    (&[AWAITS_CLUSTER], "check the node's -join and -join-as"),
    (
        &[EXCLUDED, REMOVED],
        "a restart does not help. Move its data directory aside, and let it join: rqctl runbook replace-disk",
    ),
    (&["must be restarted"], "correct that cause, and restart the node"),
    (&[NOT_APPLIED], "correct that cause on the node, which then continues automatically"),
    (&[WRITES_WAIT], "wait for the statement; -limit-write-steps limits the work of future ones"),
    (&["cannot be purged"], "correct the problem that keeps the node from applying entries"),
    (&["is being repaired"], "wait for the repair, and check the node's disk and memory"),
    (
        &["may be damaged"],
        "if the check finds damage, restore the database: rqctl runbook roll-back",
    ),
    (
        &["was rolled back"],
        "if those writes are needed, restore a point that has them: rqctl runbook roll-back",
    ),
    (
        &["was emptied", "missing or damaged", "restore test"],
        "take a backup now with rqctl backup create, and check the archive with rqctl archive verify",
    ),
    (
        &["Read-only file system"],
        "make that path writable for the node; under systemd, add it to ReadWritePaths= of the service",
    ),
    (
        &["archiv", "backup"],
        "correct that cause, and test the store with rqctl store check; the node retries automatically",
    ),
    (&["another program", "WAL"], "end that program's read transaction"),
    (&["-fk", "-limit-write"], "start all nodes with the same values of these flags"),
];

/// The advice for a report. Only a report of a newer version is unknown here.
pub(crate) fn for_impairment(report: &str) -> &'static str {
    let remedy = REMEDIES.iter().find(|(words, _)| words.iter().any(|word| report.contains(word)));
    remedy.map_or("see its log for details", |(_, advice)| advice)
}
