//! The members of a cluster, and the status that each reports.

use std::time::Duration;

use jiff::Timestamp;
use rq_api::{
    disk::{self, ApplyState, DiskStatus},
    nodes::{Contact, Node},
    status::{Archive, Release, Status},
};
use rq_text::peer::{PeerErrorKind, PeerFailure};

use serde_json::{Value, json};

use crate::{
    Impairment, ImpairmentKind, jobs,
    links::Links,
    store_failures::{
        ARCHIVE_AWAITED, ARCHIVE_INACCESSIBLE, ARCHIVING_FAILS, BACKUP_FAILED, BACKUPS_INACCESSIBLE,
    },
    warnings::ReportedWarning,
};

/// The members of a cluster.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The members, sorted by node ID.
    pub members: Vec<Member>,
}

/// A member of the cluster.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its entry in the cluster's list of nodes.
    pub node: Node,
    /// The codes of its contact error; `None` if the list comes from rqlite.
    pub error_codes: Option<Vec<String>>,
    /// The status it reports, or why that is unavailable.
    pub state: Result<MemberStatus, String>,
}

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
    /// Its whole `/status`, for the settings that are only compared.
    pub document: Value,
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

/// What the leader knows about a member whose own status is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastContact {
    /// The time since the member last responded to the leader.
    pub age: Duration,
    /// How many entries the leader has applied that the member is not known to have.
    pub lag: u64,
}

/// How many voters there are, and how many are reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Votes {
    /// The number of voters.
    pub voters: usize,
    /// The number of reachable voters.
    pub reachable: usize,
}

impl Votes {
    /// The quorum size.
    pub fn needed(self) -> usize {
        self.voters / 2 + 1
    }

    /// Describes how a membership change affects the quorum.
    pub fn change_to(self, after: Self) -> String {
        format!(
            "voters: {} → {}, quorum: {} → {}, reachable: {} → {}",
            self.voters,
            after.voters,
            self.needed(),
            after.needed(),
            self.reachable,
            after.reachable
        )
    }

    /// How many more voters may fail; `None` if the quorum is already lost.
    pub fn spare(self) -> Option<usize> {
        self.reachable.checked_sub(self.needed())
    }
}

impl Cluster {
    /// The leader.
    pub fn leader(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.is_leader())
    }

    /// Why the leader rejects writes, if it reports that.
    pub fn refusal(&self) -> Option<&str> {
        self.leader()?.state.as_ref().ok()?.refusal()
    }

    /// Counts the voters, optionally excluding one member.
    pub fn votes(&self, without: Option<&str>) -> Votes {
        let voters = || {
            let others =
                self.members.iter().filter(|member| Some(member.node.id.as_str()) != without);
            others.filter(|member| member.node.is_voter)
        };
        Votes {
            voters: voters().count(),
            reachable: voters().filter(|member| self.is_healthy(member)).count(),
        }
    }

    /// Counts the voters as if `name` and all drained members were stopped: they are unreachable,
    /// but still count towards the quorum.
    pub fn votes_while_stopped(&self, name: &str) -> Votes {
        Votes {
            voters: self.votes(None).voters,
            reachable: self.undrained_votes(Some(name)).reachable,
        }
    }

    /// The voters below `-limit-free-space`, if a majority would need one of them while `name` and
    /// all drained members are stopped. The cluster would then refuse writes.
    pub fn full_voters_needed_without(&self, name: &str) -> Vec<&str> {
        let mut full = Vec::new();
        for member in &self.members {
            let id = member.node.id.as_str();
            let remains = member.node.is_voter && id != name && self.drained_until(id).is_none();
            let is_full =
                member.state.as_ref().is_ok_and(|state| state.disk.apply == ApplyState::BelowLimit);
            if remains && is_full && self.is_healthy(member) {
                full.push(id);
            }
        }
        if self.votes_while_stopped(name).spare() >= Some(full.len()) { Vec::new() } else { full }
    }

    /// Counts the voters that can commit a write now. A node that is not ready still stores entries.
    pub fn votes_for_writes(&self) -> Votes {
        let stores = |member: &&Member| {
            member.state.as_ref().map_or(true, |state| {
                let refuses_snapshots = state.document["catch_up"]["snapshot_error"].is_string();
                state.stores() && !(refuses_snapshots && self.is_lagging(member))
            })
        };
        let voters = self
            .members
            .iter()
            .filter(|member| member.node.is_voter && self.is_reached_by_leader(member));
        Votes { voters: self.votes(None).voters, reachable: voters.filter(stores).count() }
    }

    /// Whether the leader can send entries to a member, even if the queried node cannot reach it.
    fn is_reached_by_leader(&self, member: &Member) -> bool {
        (member.is_reachable() || self.is_behind_broken_link(member)) && !self.is_cut_off(member)
    }

    /// The node IDs of the healthy voters that are not drained, optionally excluding one member.
    pub fn available_voters(&self, without: Option<&str>) -> Vec<&str> {
        let available = self.members.iter().filter(|member| {
            member.node.is_voter
                && Some(member.node.id.as_str()) != without
                && self.is_healthy(member)
                && self.drained_until(&member.node.id).is_none()
        });
        available.map(|member| member.node.id.as_str()).collect()
    }

    /// How many more voters may fail, whichever they are.
    pub fn tolerated_failures(&self) -> usize {
        Links::of(self).tolerated_failures(&self.available_voters(None), self.votes(None).needed())
    }

    /// Whether a voter is reachable and healthy. Readiness and lag are ignored if no leader can send
    /// entries to it.
    pub(crate) fn is_healthy(&self, member: &Member) -> bool {
        let is_served = self.leader().is_some() && !self.is_cut_off(member);
        let is_fit = member.state.as_ref().map_or(true, |state| {
            // A node that cannot apply entries cannot become the leader, and its log fills its disk.
            state.disk.apply.obstacle().is_none()
                && !state.is_blank
                && (state.is_operational || !is_served)
        });
        member.is_reachable() && is_fit && !(is_served && self.is_lagging(member))
    }

    /// Whether a voter still lacks an entry that the leader reports as overdue.
    pub(crate) fn is_lagging(&self, member: &Member) -> bool {
        let leader = self.leader().and_then(|leader| leader.state.as_ref().ok());
        let overdue = leader.and_then(|leader| {
            leader.document["catch_up"]["lagging_voters"][&member.node.id].as_u64()
        });
        member.state.as_ref().is_ok_and(|state| Some(state.applied_index) < overdue)
    }

    /// A member's replication lag in log entries, if both it and the leader reported their applied index.
    pub fn lag(&self, member: &Member) -> Option<u64> {
        let leader = self.leader()?.state.as_ref().ok()?;
        let member = member.state.as_ref().ok()?;
        Some(leader.applied_index.saturating_sub(member.applied_index))
    }

    /// The leader's last contact with a member whose own status is unavailable. `None` if there was
    /// none since the election, or if the leader is rqlite.
    pub fn last_contact(&self, member: &Member) -> Option<LastContact> {
        if member.state.is_ok() {
            return None;
        }
        let leader = self.leader()?.state.as_ref().ok()?;
        let follower = &leader.document["catch_up"]["followers"][&member.node.id];
        Some(LastContact {
            age: Duration::try_from_secs_f64(follower["last_contact"].as_f64()?).ok()?,
            lag: leader.applied_index.saturating_sub(follower["matched_index"].as_u64()?),
        })
    }

    /// The voters without `-auto-backup`, if other voters have it.
    pub fn without_backups(&self) -> Vec<&str> {
        let voters = self.members.iter().filter(|member| member.node.is_voter);
        let states = voters.filter_map(|member| Some((member, member.state.as_ref().ok()?)));
        let (with, without): (Vec<_>, Vec<_>) = states.partition(|(_, state)| state.makes_backups);
        let ids = without.into_iter().map(|(member, _)| member.node.id.as_str());
        if with.is_empty() { Vec::new() } else { ids.collect() }
    }
}

impl Member {
    /// Whether it is the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.node.contact, Contact::Reached { is_leader: true, .. })
    }

    /// Whether the rest of the cluster can reach it.
    pub fn is_reachable(&self) -> bool {
        matches!(self.node.contact, Contact::Reached { .. })
    }

    /// Its role, as it appears in JSON output.
    pub fn role(&self) -> &'static str {
        match (&self.node.contact, self.node.is_voter) {
            (Contact::Reached { is_leader: true, .. }, _) => "leader",
            (Contact::Reached { .. }, true) => "follower",
            (Contact::Reached { .. }, false) => "replica",
            (Contact::Failed { .. }, _) => "silent",
        }
    }

    /// Its role, as it appears in tables and messages.
    pub fn role_label(&self) -> &'static str {
        if self.is_reachable() { self.role() } else { "unreachable" }
    }

    /// The URL of its HTTP API; empty if it is unreachable.
    pub fn api_url(&self) -> &str {
        match &self.node.contact {
            Contact::Reached { api_url, .. } => api_url,
            Contact::Failed { .. } => "",
        }
    }

    /// Whether it belongs to another cluster, after a recovery or a fresh start on its own.
    pub fn is_in_other_cluster(&self) -> bool {
        self.has_contact_error(PeerErrorKind::OtherCluster)
    }

    /// Whether the cluster cannot reach the member because of this kind of error.
    pub(crate) fn has_contact_error(&self, kind: PeerErrorKind) -> bool {
        let Contact::Failed { error } = &self.node.contact else { return false };
        PeerFailure::received(error.clone(), self.error_codes.as_deref()).is(kind)
    }

    /// Its details as JSON.
    pub fn data(&self, cluster: &Cluster) -> Value {
        let mut data = json!({
            "id": self.node.id,
            "role": self.role(),
            "voter": self.node.is_voter,
            "reachable": self.is_reachable(),
            "drained_until": cluster.drained_until(&self.node.id),
            "api_addr": self.api_url(),
            "raft_addr": self.node.address,
            "error": match &self.node.contact {
                Contact::Reached { .. } => None,
                Contact::Failed { error } => Some(error),
            },
        });
        if let Ok(state) = &self.state {
            data["version"] = json!(state.version);
            data["uptime"] = json!(state.uptime);
            data["term"] = json!(state.term);
            data["applied_index"] = json!(state.applied_index);
            data["behind"] = json!(cluster.lag(self));
            data["database_bytes"] = json!(state.database_bytes);
            data["free_page_bytes"] = json!(state.free_page_bytes());
            data["free_bytes"] = json!(state.free_bytes);
            data["last_backup_at"] = json!(state.backup_at.map(|at| at.to_string()));
            data["last_verified_at"] = json!(state.verified_at.map(|at| at.to_string()));
            data["troubles"] =
                state.impairments.iter().map(|impairment| impairment.message.as_str()).collect();
            data["warnings"] = state.warnings.iter().map(|warning| json!(warning.text)).collect();
        }
        if let Some(contact) = cluster.last_contact(self) {
            data["last_contact"] = json!(contact.age.as_secs_f64());
            data["behind"] = json!(contact.lag);
        }
        data
    }
}

impl MemberStatus {
    fn has(&self, kind: ImpairmentKind) -> bool {
        self.impairments.iter().any(|impairment| impairment.kind == kind)
    }

    /// Whether it can append entries to its log.
    fn stores(&self) -> bool {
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
        let statistics = &self.document["store"]["sqlite3"]["mem_stats"];
        let page_size = statistics["page_size"].as_u64().filter(|size| *size > 0)?;
        Some(statistics["freelist_count"].as_u64()?.saturating_mul(page_size))
    }

    /// Converts a `/status` document. Fields that rqlite does not report keep their defaults.
    pub fn read(status: Status) -> Self {
        let document = json!(status);
        let own = status.store.iter().flat_map(Impairment::list);
        let impairments: Vec<_> =
            own.chain(service_errors(&status)).chain(jobs::stalls(&document)).collect();
        let (makes_backups, has_archive) =
            (status.auto_backups.is_some(), status.archive.is_some());
        let (store, mux) = (status.store.unwrap_or_default(), status.mux.unwrap_or_default());
        let (backups, archive) =
            (status.auto_backups.unwrap_or_default(), status.archive.unwrap_or_default());
        let disk = store
            .other
            .get(disk::STATUS_KEY)
            .and_then(|disk| serde_json::from_value(disk.clone()).ok());
        let followed = status.followed_archive;
        let is_failing = archive.error.is_some() || is_foreign(&archive);
        Self {
            version: status.build.name(),
            release: Release::parse(&status.build.rq),
            uptime: status.node.uptime,
            term: store.raft.term,
            is_operational: store.operational.or(store.ready).unwrap_or(true),
            applied_index: store.raft.applied_index,
            is_blank: store.open.is_object()
                && store.cluster_id.is_none()
                && (store.raft.term, store.raft.applied_index) == (0, 0),
            database_bytes: store.sqlite3.db_size,
            free_bytes: store.dir_free,
            disk: disk.unwrap_or_default(),
            leader_priority: store
                .other
                .get("leader_priority")
                .and_then(Value::as_u64)
                .unwrap_or(0),
            backup_at: backups
                .last_upload_time
                .parse()
                .ok()
                .filter(|at| *at > Timestamp::UNIX_EPOCH),
            verified_at: backups.last_verified_time.and_then(|at| at.parse().ok()),
            internode_expiry: mux.tls.and_then(|tls| tls.expires),
            latency: mux
                .other
                .get(rq_api::latency::STATUS_KEY)
                .and_then(|report| serde_json::from_value(report.clone()).ok()),
            makes_backups,
            archive: has_archive.then_some(ArchiveState {
                url: archive.url,
                behind_since: archive.behind_since,
                is_failing,
                proved: archive.proof.time,
                proved_txid: archive.proof.time.and(document["archive"]["proof"]["txid"].as_u64()),
                checksums_verified: rq_api::status::read(
                    document["archive"]["proof"]["checksums_only"]["time"].clone(),
                ),
            }),
            follows: followed.map(|followed| (followed.url, followed.txid)),
            impairments,
            warnings: [
                ReportedWarning::read_all(status.http.warnings, &status.http.other),
                ReportedWarning::read_all(mux.warnings, &mux.other),
            ]
            .concat(),
            document,
        }
    }
}

fn is_foreign(archive: &Archive) -> bool {
    archive.other.get("foreign").is_some_and(Value::is_object)
}

fn access_error(store: &serde_json::Map<String, Value>) -> Option<String> {
    store.get("access_error")?.as_str().map(str::to_owned)
}

/// The failures of a node's backups and archives.
fn service_errors(status: &Status) -> Vec<Impairment> {
    use ImpairmentKind::{ArchiveDamaged, RolledBack, StoreFailing};

    let archive = status.archive.clone().unwrap_or_default();
    let is_foreign = is_foreign(&archive);
    let is_recent = |at: &Timestamp| Timestamp::now().duration_since(*at).as_hours() < 24;
    let [emptied, went_back] = [archive.emptied, archive.went_back]
        .map(|at| at.filter(is_recent).map(|at| at.to_string()));
    let backups = status.auto_backups.clone().unwrap_or_default();
    // A leader reports the same cause as the failure of its work.
    let archive_access = access_error(&archive.other).filter(|_| archive.error.is_none());
    let backup_access = access_error(&backups.other).filter(|_| backups.last_error.is_none());
    let pruning = backups.other.get("pruning_error").and_then(Value::as_str).map(str::to_owned);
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
        (StoreFailing, "old automatic backups are not deleted", pruning),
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
