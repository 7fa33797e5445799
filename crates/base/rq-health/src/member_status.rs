//! Reads the `/status` of one member.

use jiff::Timestamp;
use rq_api::{
    disk::DiskStatus,
    status::{Release, Status},
};
use serde::Deserialize as _;
use serde_json::Value;

use crate::{
    Impairment, ImpairmentKind,
    details::{self, Details},
    jobs,
    store_failures::{
        ARCHIVE_AWAITED, ARCHIVE_INACCESSIBLE, ARCHIVING_FAILS, BACKUP_FAILED, BACKUPS_INACCESSIBLE,
    },
    warnings::ReportedWarning,
};

/// The status that a member reports.
#[derive(Clone, Debug, Default)]
pub struct MemberStatus {
    /// Program and version.
    pub version: String,
    /// The release of rq; `None` for rqlite.
    pub release: Option<Release>,
    /// The uptime, as a Go duration.
    pub uptime: String,
    /// The current Raft term.
    pub term: u64,
    /// Whether it reports that it would be ready if all links worked.
    pub is_operational: bool,
    /// The index of the last log entry applied to its database.
    pub applied_index: u64,
    /// Whether its data directory is new: it has no log, and cannot vote until a leader admits it again.
    pub is_blank: bool,
    /// The size of its database.
    pub database_bytes: u64,
    /// The free space on its data disk, if reported.
    pub free_bytes: Option<u64>,
    /// Whether it can apply writes, and what takes the space of its disk.
    pub disk: DiskStatus,
    /// Its leadership priority.
    pub leader_priority: u64,
    /// When it made the last automatic backup, if it makes any.
    pub backup_at: Option<Timestamp>,
    /// When it last verified an automatic backup.
    pub verified_at: Option<Timestamp>,
    /// When its internode certificate expires, if it has one.
    pub internode_expiry: Option<Timestamp>,
    /// The round-trip times and clock skews that it has measured.
    pub latency: Option<rq_api::latency::Report>,
    /// Whether it makes automatic backups while it is the leader.
    pub makes_backups: bool,
    /// The archive that it writes while it is the leader.
    pub archive: Option<ArchiveState>,
    /// With `-follow-archive`: the URL of the archive, and the restore point being served.
    pub follows: Option<(String, u64)>,
    /// The problems it reports.
    pub impairments: Vec<Impairment>,
    /// Configuration warnings for the operator.
    pub warnings: Vec<ReportedWarning>,
    /// The parts of its `/status` that cannot be decoded. Each is among the impairments too.
    pub unreadable: Vec<String>,
    /// The keys of its `/status` that the client's API knows.
    pub document: Status,
    /// The other keys that programs act on.
    pub details: Details,
}

/// The archive status that a member reports.
#[derive(Clone, Debug, serde::Serialize)]
pub struct ArchiveState {
    /// The archive's URL.
    pub url: String,
    /// Since when changes have been waiting to be archived.
    pub behind_since: Option<Timestamp>,
    /// Whether the last attempt to archive failed. The node's impairments have the reason.
    #[serde(skip)]
    pub is_failing: bool,
    /// The time of the last restore point that passed a restore test.
    pub proved: Option<Timestamp>,
    /// The txid of that restore point, which retention keeps.
    pub proved_txid: Option<u64>,
    /// The time of a later restore point, if a lack of disk space allowed only its checksums to be verified.
    pub checksums_verified: Option<Timestamp>,
}

impl MemberStatus {
    fn has(&self, kind: ImpairmentKind) -> bool {
        self.impairments.iter().any(|impairment| impairment.kind == kind)
    }

    /// Whether it can append entries to its log.
    pub(crate) fn stores(&self) -> bool {
        !self.has(ImpairmentKind::LogWaits) && !self.has(ImpairmentKind::LogHangs)
    }

    /// Why it rejects writes as the leader, if it does.
    pub fn refusal(&self) -> Option<&str> {
        Some(&self.impairments.iter().find(|impairment| impairment.refuses_writes())?.message)
    }

    /// The report that its database is damaged, if it has one.
    pub fn damage(&self) -> Option<&str> {
        let is_damage = |impairment: &&Impairment| impairment.kind == ImpairmentKind::Damaged;
        Some(&self.impairments.iter().find(is_damage)?.message)
    }

    /// Why writes are blocked while it is the leader, if they are.
    pub fn blocked_reason(&self) -> Option<&str> {
        Some(&self.impairments.iter().find(|impairment| impairment.blocks_writes)?.message)
    }

    /// The size of the free pages in its database, if it could read that.
    pub fn free_page_bytes(&self) -> Option<u64> {
        let pages = self.details.pages()?;
        Some(pages.freelist_count.saturating_mul(pages.page_size))
    }

    /// The ID of its cluster, once it has one.
    pub fn cluster_id(&self) -> Option<&str> {
        self.document.store.as_ref()?.cluster_id.as_deref()
    }

    /// Whether it reports that it is the leader.
    pub fn is_leader(&self) -> bool {
        self.document.store.as_ref().is_some_and(|store| store.raft.state == "Leader")
    }

    /// Converts a `/status` document. Fields that rqlite does not report keep their defaults.
    pub fn read(json: &Value) -> Self {
        let document = Status::deserialize(json).unwrap_or_default();
        let (details, mut unreadable) = Details::read(json);
        unreadable.extend(details::lost_values(json, &document));

        // rqlite has other types under some of the same keys.
        if document.build.rq.is_empty() && !document.build.version.is_empty() {
            unreadable.clear();
        }

        let mut impairments = own_impairments(&document, &details);
        impairments.extend(service_errors(&document, &details));
        impairments.extend(jobs::stalls(&document, &details));
        impairments.extend(unreadable.iter().map(|part| Impairment::unreadable_status(part)));

        let store = document.store.clone().unwrap_or_default();
        let store_details = details.store.as_ref();
        let backups = document.auto_backups.as_ref();
        let backup_at = backups.and_then(|backups| backups.last_upload_time.parse().ok());
        Self {
            version: document.build.name(),
            release: Release::parse(&document.build.rq),
            uptime: document.node.uptime.clone(),
            term: store.raft.term,
            is_operational: store.operational.or(store.ready).unwrap_or(true),
            applied_index: store.raft.applied_index,
            is_blank: (store.open == true || store.open.is_object())
                && store.cluster_id.is_none()
                && (store.raft.term, store.raft.applied_index) == (0, 0),
            database_bytes: store.sqlite3.db_size,
            free_bytes: store.dir_free,
            disk: store_details.map(|store| store.disk.clone()).unwrap_or_default(),
            leader_priority: store_details.and_then(|store| store.leader_priority).unwrap_or(0),
            backup_at: backup_at.filter(|at| *at > Timestamp::UNIX_EPOCH),
            verified_at: backups
                .and_then(|backups| backups.last_verified_time.as_ref()?.parse().ok()),
            internode_expiry: document.mux.as_ref().and_then(|mux| mux.tls.as_ref()?.expires),
            latency: details.mux.as_ref().and_then(|mux| mux.latency.clone()),
            makes_backups: backups.is_some(),
            archive: archive_state(&document, &details),
            follows: document.followed_archive.as_ref().map(|it| (it.url.clone(), it.txid)),
            impairments,
            warnings: warnings(&document, &details),
            unreadable,
            document,
            details,
        }
    }
}

/// The impairments that the node lists. Without their details, the messages remain.
fn own_impairments(status: &Status, details: &Details) -> Vec<Impairment> {
    if let Some(list) = details.store.as_ref().and_then(|store| store.impairment_details.as_ref()) {
        return list.clone();
    }
    let messages = status.store.iter().flat_map(|store| &store.impairments);
    messages
        .map(|message| Impairment { message: message.clone(), ..Impairment::default() })
        .collect()
}

fn archive_state(status: &Status, details: &Details) -> Option<ArchiveState> {
    let archive = status.archive.as_ref()?;
    let proof = details.archive.as_ref().map(|archive| archive.proof.clone()).unwrap_or_default();
    Some(ArchiveState {
        url: archive.url.clone(),
        behind_since: archive.behind_since,
        is_failing: archive.error.is_some()
            || details.archive.as_ref().is_none_or(|it| it.foreign.is_some()),
        proved: archive.proof.time,
        proved_txid: archive.proof.time.and(proof.txid),
        checksums_verified: proof.checksums_only.map(|test| test.time),
    })
}

fn warnings(status: &Status, details: &Details) -> Vec<ReportedWarning> {
    let kinds = details.http.as_ref().map_or(&[][..], |http| &http.warning_kinds);
    let mut warnings = ReportedWarning::join(&status.http.warnings, kinds);
    if let Some(mux) = &status.mux {
        let kinds = details.mux.as_ref().map_or(&[][..], |mux| &mux.warning_kinds);
        warnings.extend(ReportedWarning::join(&mux.warnings, kinds));
    }
    warnings
}

/// The failures of a node's backups and archives.
fn service_errors(status: &Status, details: &Details) -> Vec<Impairment> {
    use ImpairmentKind::{ArchiveDamaged, RolledBack, StoreFailing};

    let archive = status.archive.clone().unwrap_or_default();
    let archive_details = details.archive.clone().unwrap_or_default();
    let is_foreign = archive_details.foreign.is_some();
    let is_recent = |at: &Timestamp| Timestamp::now().duration_since(*at).as_hours() < 24;
    let [emptied, went_back] = [archive.emptied, archive.went_back]
        .map(|at| at.filter(is_recent).map(|at| at.to_string()));
    let backups = status.auto_backups.clone().unwrap_or_default();
    let backup_details = details.auto_backups.clone().unwrap_or_default();

    // A leader reports the same cause as the failure of its work.
    let archive_access = if archive.error.is_none() { archive_details.access_error } else { None };
    let backup_access =
        if backups.last_error.is_none() { backup_details.access_error } else { None };

    let is_awaited = archive.error.as_ref().is_some_and(|it| it.contains("takes the archive over"));
    let writing_subject = if is_awaited { ARCHIVE_AWAITED } else { ARCHIVING_FAILS };
    let errors = [
        (StoreFailing, ARCHIVE_INACCESSIBLE, archive_access),
        (StoreFailing, BACKUPS_INACCESSIBLE, backup_access),
        (
            ArchiveDamaged,
            "the archive was emptied, and its earlier restore points are lost",
            emptied,
        ),
        (
            RolledBack,
            "the cluster was rolled back, and earlier restore points contain writes that it lacks",
            went_back,
        ),
        (StoreFailing, BACKUP_FAILED, backups.last_error),
        (StoreFailing, "old automatic backups are not deleted", backup_details.pruning_error),
        // An archive of another cluster is reported with a comparison instead.
        (StoreFailing, writing_subject, archive.error.filter(|_| !is_foreign)),
        (StoreFailing, "archive snapshots are failing", archive.snapshot_error),
        (StoreFailing, "archive pruning is failing", archive.upkeep_error),
        (ArchiveDamaged, "archive files are missing or damaged", archive.lost.into_iter().next()),
        // Every node knows the last restore test; report its error only for the node that writes the archive.
        (
            ArchiveDamaged,
            "the last restore test of the archive failed",
            archive.proof.error.filter(|_| archive.writing),
        ),
        (
            StoreFailing,
            "following the archive is failing",
            status.followed_archive.as_ref().and_then(|it| it.error.clone()),
        ),
    ];
    let impairments = errors.into_iter().filter_map(|(kind, what, error)| {
        Some(Impairment { kind, message: format!("{what}: {}", error?), ..Impairment::default() })
    });
    impairments.collect()
}
