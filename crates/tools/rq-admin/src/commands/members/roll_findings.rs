//! Lists the facts about a cluster that `node roll` must not add to.
//!
//! These are the problems of `status`, and facts that are harmless unless they are new, such as a
//! node's address. `roll_baseline` decides which of them are new.

use futures_util::future::join_all;
use rq_client::{Client, Host};
use rq_command::survey::MEMBER_TIMEOUT;
use rq_health::{
    Check, Cluster, Impairment, ImpairmentKind, Member, Problem, local_time,
    store_failures::{ARCHIVE_INACCESSIBLE, ARCHIVING_FAILS, BACKUP_FAILED, BACKUPS_INACCESSIBLE},
};
use tokio::time::timeout;

use crate::{cli::Roll, commands::monitoring::tls};

/// The words that change with a measured number.
const UNITS: [&str; 10] = ["B", "kB", "MB", "GB", "TB", "PB", "day", "days", "entry", "entries"];

/// The words of the problems about an `-archive` or `-auto-backup` that only some voters have.
const DEPENDS_ON_LEADER: &str = "while one of these nodes is the leader";

/// A fact that makes the cluster worse if it is new.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    /// The value of `--accept` that permits the finding.
    pub(super) kind: &'static str,
    /// The node whose restart alone can change the fact, if there is one.
    pub(super) node: Option<String>,
    /// Stays the same for as long as the fact holds, unlike the message.
    pub(super) identity: String,
    pub(super) message: String,
    /// The identity of a finding that explains this one, if it existed before the roll.
    pub(super) cause: Option<&'static str>,
}

impl Finding {
    fn of_cluster(kind: &'static str, identity: &str, message: String) -> Self {
        Self { kind, node: None, identity: identity.to_owned(), message, cause: None }
    }

    fn of_node(kind: &'static str, id: &str, identity: &str, message: String) -> Self {
        Self {
            kind,
            node: Some(id.to_owned()),
            identity: format!("{id}: {identity}"),
            message,
            cause: None,
        }
    }

    fn caused_by(self, cause: Option<&'static str>) -> Self {
        Self { cause, ..self }
    }

    /// Whether the fact follows from the configuration of the nodes, so that waiting cannot cure it.
    pub(super) fn is_setting(&self) -> bool {
        let is_missing_flag = self.node.is_some() || self.message.contains(DEPENDS_ON_LEADER);
        [Check::Settings.name(), Check::Auth.name()].contains(&self.kind)
            || (self.kind == Check::Backups.name() && is_missing_flag)
    }

    /// The fact that nothing else is known about a node.
    pub(super) fn without_status(id: &str) -> Self {
        Self::of_node(Check::Health.name(), id, "no status", format!("node {id} reports no status"))
    }
}

/// Probes the cluster's addresses, and returns all findings.
pub(super) async fn collect(client: &Client, cluster: &Cluster) -> Vec<Finding> {
    let (advertised, configured, certificates) = tokio::join!(
        join_all(cluster.members.iter().map(|member| advertised_address(client, member))),
        join_all(client.hosts().iter().map(|host| configured_host(client, host))),
        tls::problems(client, cluster),
    );
    let addresses = advertised.into_iter().chain(configured).flatten();
    addresses.chain(from_status(cluster, certificates)).collect()
}

async fn advertised_address(client: &Client, member: &Member) -> Option<Finding> {
    let (id, url) = (&member.node.id, member.api_url());
    Some(match probe(client, url.parse().ok()?).await {
        Ok(()) => Finding::of_node(Roll::ADDRESS, id, url, format!("node {id} has moved to {url}")),
        Err(error) => {
            let message = format!("node {id} does not respond at its advertised address: {error}");
            Finding::of_node(Roll::REACHABILITY, id, "no response", message)
        }
    })
}

async fn configured_host(client: &Client, host: &Host) -> Option<Finding> {
    let error = probe(client, host.clone()).await.err()?;
    let message = format!("the host {host} no longer responds: {error}");
    Some(Finding::of_cluster(Roll::ADDRESS, &host.to_string(), message))
}

/// Sends a request as a new client would: on a new connection, and without a relay.
async fn probe(client: &Client, host: Host) -> Result<(), String> {
    let direct = client.for_member(host.clone()).map_err(|error| error.to_string())?;
    match timeout(MEMBER_TIMEOUT, direct.status()).await {
        Ok(status) => status.map(drop).map_err(|error| error.to_string()),
        Err(_) => Err(format!("{host}: no response within {} s", MEMBER_TIMEOUT.as_secs())),
    }
}

/// The stores that have not accepted a member's process yet.
pub(super) fn unverified_stores(member: &Member) -> Vec<Finding> {
    let (id, mut findings) = (&member.node.id, Vec::new());
    let Ok(state) = &member.state else { return findings };
    let archive = state.details.archive.as_ref().and_then(|it| it.access_verified);
    let backups = state.details.auto_backups.as_ref().and_then(|it| it.access_verified);
    for (is_verified, key, flag, cause) in [
        (archive, "archive", "-archive", ARCHIVING_FAILS),
        (backups, "auto_backups", "-auto-backup", BACKUP_FAILED),
    ] {
        if is_verified == Some(false) {
            let message = format!("node {id} has not reached the store of {flag}");
            findings.push(Finding::of_node(Roll::STORES, id, key, message).caused_by(Some(cause)));
        }
    }
    findings
}

/// The stores whose failure a member reports.
pub(super) fn failing_stores(member: &Member) -> Vec<Finding> {
    let impairments = member.state.iter().flat_map(|state| &state.impairments);
    impairments
        .filter(|impairment| impairment.kind == ImpairmentKind::StoreFailing)
        .filter_map(|impairment| of_impairment(&member.node.id, impairment))
        .collect()
}

/// The findings in the status of the members, and in `more` problems.
pub(super) fn from_status(cluster: &Cluster, more: Vec<Problem>) -> Vec<Finding> {
    let mut findings: Vec<_> = cluster.members.iter().flat_map(of_member).collect();
    // `status` merges equal warnings, and releases word their impairments differently, so
    // `of_member` has compared those more precisely.
    let mut rest = cluster.clone();
    for state in rest.members.iter_mut().flat_map(|member| &mut member.state) {
        state.impairments.clear();
        state.warnings.clear();
        // These only explain an impairment, and change with every restart.
        state.disk.users.clear();
    }
    let mut identities = Vec::new();
    for Problem { what, check, severity, .. } in [rq_health::problems(&rest), more].concat() {
        // An upgraded node may report a problem that the schema has had before.
        if matches!(check, Check::Versions | Check::Schema) {
            continue;
        }
        // The voters that this problem names change while a roll gives them a new zone.
        if what.starts_with(local_time::SUBJECT) {
            findings.push(Finding::of_cluster(check.name(), "time zone", what));
            continue;
        }
        // A second problem with the same words is a new one.
        let words = constant_words(&what, cluster);
        let earlier = identities.iter().filter(|other| **other == words).count();
        let identity = format!("{severity:?} {earlier} {words}");
        identities.push(words);
        findings.push(Finding::of_cluster(check.name(), &identity, what));
    }
    findings
}

fn of_member(member: &Member) -> Vec<Finding> {
    let id = &member.node.id;
    let Ok(state) = &member.state else { return vec![Finding::without_status(id)] };
    let mut findings: Vec<_> =
        state.impairments.iter().filter_map(|impairment| of_impairment(id, impairment)).collect();
    for warning in &state.warnings {
        let text = &warning.text;
        findings.push(Finding::of_node(
            warning.check().name(),
            id,
            text,
            format!("node {id}: {text}"),
        ));
    }
    for (is_set, flag) in
        [(state.archive.is_some(), "-archive"), (state.makes_backups, "-auto-backup")]
    {
        if !is_set {
            let message = format!("node {id} no longer has {flag}");
            findings.push(Finding::of_node(Check::Backups.name(), id, flag, message));
        }
    }
    if member.is_leader() && state.document.archive.as_ref().is_some_and(|archive| !archive.writing)
    {
        let message = format!("node {id} is the leader, but does not write the archive");
        let finding = Finding::of_cluster(Roll::STORES, "not archiving", message);
        findings.push(finding.caused_by(Some(ARCHIVING_FAILS)));
    }
    findings
}

fn of_impairment(id: &str, Impairment { kind, message, .. }: &Impairment) -> Option<Finding> {
    let subject = message.split(':').next().unwrap_or_default();
    let (name, message) = (format!("{kind:?}"), format!("node {id}: {message}"));
    Some(match kind {
        ImpairmentKind::Upgrading => return None,
        // These appear on other nodes when leadership moves.
        ImpairmentKind::StoreFailing => {
            // A restarted follower checks its stores, and so finds what the leader already reports.
            let cause = match subject {
                ARCHIVE_INACCESSIBLE => Some(ARCHIVING_FAILS),
                BACKUPS_INACCESSIBLE => Some(BACKUP_FAILED),
                _ => None,
            };
            Finding::of_cluster(Roll::STORES, subject, message).caused_by(cause)
        }
        ImpairmentKind::ArchiveDamaged | ImpairmentKind::RolledBack => {
            Finding::of_cluster(Check::Backups.name(), subject, message)
        }
        ImpairmentKind::SettingsDiffer => {
            Finding::of_cluster(Check::Settings.name(), &name, message)
        }
        _ => Finding::of_node(Check::Health.name(), id, &name, message),
    })
}

/// The subject of a problem, without its details, measurements and node IDs. Those change with time
/// and with the leader.
fn constant_words(problem: &str, cluster: &Cluster) -> String {
    let subject = problem.split(": ").next().unwrap_or_default();
    let words = subject.split([' ', ',']).filter(|word| {
        !word.is_empty()
            && !word.starts_with(|first: char| first.is_ascii_digit())
            && !UNITS.contains(word)
            && cluster.members.iter().all(|member| member.node.id != *word)
    });
    words.collect::<Vec<_>>().join(" ")
}
