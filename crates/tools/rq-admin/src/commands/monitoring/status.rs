//! `status`: shows the state of the cluster, its problems, and what to do about them.

use std::{fmt::Write as _, time::Duration};

use jiff::Timestamp;
use rq_api::status::friendly_bytes;
use rq_client::{Client, Request};
use rq_command::{
    Context,
    survey::{MEMBER_TIMEOUT, member_status, survey_any_release},
};
use rq_health::{
    ArchiveState, Cluster, FreePages, Impairment, ImpairmentKind, Member, MemberStatus, Problem,
    Verdict,
    applications::{self, ApplicationStatus},
    latency,
    mounts::{self, Mount},
    warnings::WarningKind,
};
use rq_recorder::Incident;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table_without},
    terminal,
};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{
    overload,
    report::{last_incident, status_line},
    tls,
};
use crate::cli::Status;

/// The refresh interval of `--watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Free pages are mentioned from this size on. JSON always has them.
const SHOWN_FREE_PAGE_BYTES: u64 = 1_000_000;

/// `status`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Status) -> Result<(), Failure> {
    let client = context.client()?;
    if !args.watch {
        return show(context, &client).await;
    }
    loop {
        // Fetch before clearing, so that the screen is not blank while the members respond.
        let (collected, now) = (collect(&client).await, Timestamp::now());
        terminal::clear()?;
        context.say(&format!(
            "{now:.0}, every {} s; press Ctrl-C to stop\n",
            WATCH_INTERVAL.as_secs()
        ));
        match collected {
            Ok((cluster, verdict)) => context.print(&report(&cluster, &verdict, None))?,
            Err(failure) if failure.exit == Exit::Unauthorized => return Err(failure),
            Err(failure) => context.say(&failure.message),
        }
        sleep(WATCH_INTERVAL).await;
    }
}

/// Collects the state of the cluster, and the verdict on it.
pub(crate) async fn collect(client: &Client) -> Result<(Cluster, Verdict), Failure> {
    let cluster = survey_any_release(client).await?;
    let probed = tls::problems(client, &cluster).await;
    let served = if probed.is_empty() { request_verdict(client, &cluster).await } else { None };
    let mut verdict = served.unwrap_or_else(|| Verdict::of(&cluster, probed));
    overload::name_statements(client, &cluster, &mut verdict).await;
    Ok((cluster, verdict))
}

/// Requests the server's verdict. There is none from rqlite, and it does not apply if this client
/// cannot reach a member that the cluster can.
async fn request_verdict(client: &Client, cluster: &Cluster) -> Option<Verdict> {
    // The server does not know which releases this program supports.
    if cluster.unsupported_members().next().is_some() {
        return None;
    }
    // Over broken links, the server gets the status of fewer members than this client does.
    if !rq_health::links::Links::of(cluster).are_all_good() {
        return None;
    }
    let mut reachable = cluster.members.iter().filter(|member| member.is_reachable());
    // A node may decode a section that this program cannot, which must then be reported.
    let is_judged_by_server =
        |state: &MemberStatus| state.details.settings.is_some() && state.unreadable.is_empty();
    if !reachable.all(|member| member.state.as_ref().is_ok_and(is_judged_by_server)) {
        return None;
    }
    let request = Request::get(format!("{}?members&key=verdict&timeout=2s", rq_api::paths::STATUS));
    let body = async { client.send(request).await?.bytes().await };
    let verdict: Verdict =
        serde_json::from_slice(&timeout(MEMBER_TIMEOUT, body).await.ok()?.ok()?).ok()?;
    // After an election in between, the verdict would contradict the table of members.
    (verdict.leader.as_ref() == cluster.leader().map(|leader| &leader.node.id)).then_some(verdict)
}

/// Prints the status once, then fails if there is no leader, if a cluster secret is waived, or if SQL
/// uses another time zone than that of the voters.
async fn show(context: &Context, client: &Client) -> Result<(), Failure> {
    let (cluster, verdict) = collect(client).await?;
    if cluster.leader().is_none()
        && let Some(failure) = outside_cluster(client).await
    {
        return Err(failure);
    }

    // The past must not delay the status of a cluster that has a problem now.
    let is_rq = cluster.leader_details().is_some_and(|details| details.settings.is_some());
    let incident =
        if is_rq && verdict.problems.is_empty() { last_incident(client).await } else { None };
    context.print(&context.with_profile_reminder(report(&cluster, &verdict, incident.as_ref())))?;
    match verdict.problems.into_iter().next() {
        Some(worst) if cluster.leader().is_none() => Err(Failure::new(Exit::NotReady, worst.what)),
        _ => require_enforced_secret(&cluster).and_then(|()| require_effective_settings(&cluster)),
    }
}

/// Fails while the adoption of a cluster secret is unfinished, because the Raft port then only seems protected.
fn require_enforced_secret(cluster: &Cluster) -> Result<(), Failure> {
    let states = cluster.members.iter().flat_map(|member| &member.state);
    let mut warnings = states.flat_map(|state| &state.warnings);
    match warnings.find(|warning| warning.kind == WarningKind::SecretWaived) {
        Some(warning) => Err(Failure::new(Exit::Invalid, warning.text.clone())),
        None => Ok(()),
    }
}

/// Fails while statements compute local times that `sqlite3` on some voter would not, or while
/// a users file is not in effect.
fn require_effective_settings(cluster: &Cluster) -> Result<(), Failure> {
    let users = || rq_health::users::rejections(cluster).next();
    match rq_health::local_time::problem(cluster).or_else(users) {
        Some(problem) => {
            Err(Failure::new(Exit::Invalid, format!("{}; {}", problem.what, problem.advice)))
        }
        None => Ok(()),
    }
}

/// Returns an error if the responding node was removed, has excluded itself or waits for its cluster, since it cannot report
/// on the others.
async fn outside_cluster(client: &Client) -> Option<Failure> {
    let impairments = member_status(client).await.ok()?.impairments;
    let host = client.preferred_host();
    let what = impairments.iter().find_map(|Impairment { kind, message, .. }| match kind {
        ImpairmentKind::Removed => Some(format!("the node at {host} was {message}")),
        ImpairmentKind::Excluded | ImpairmentKind::AwaitsCluster => {
            Some(format!("{host}: {message}"))
        }
        _ => None,
    })?;
    let message = format!("{what}. Use --host to query another node");
    Some(Failure::new(Exit::NotReady, message))
}

fn report(
    cluster: &Cluster,
    Verdict { state, detail, problems, .. }: &Verdict,
    incident: Option<&Incident>,
) -> Report {
    let votes = cluster.votes(None);
    let mut text = format!("{state}: {detail}\n\n");
    let mut header = vec!["NODE", "ROLE", "VERSION", "APPLIED", "BEHIND", "DATABASE", "FREE", "UP"];
    if latency::is_reported(cluster) {
        header.extend(["RTT", "SKEW"]);
    }
    if has_priorities(cluster) {
        header.push("PRIORITY");
    }
    header.push("ADDRESS");
    if last_backup(cluster).is_some() {
        header.push("BACKUP");
    }
    let rows = cluster.members.iter().map(|member| row(cluster, member));
    text.push_str(&table_without(
        &["APPLIED", "UP", "SKEW", "VERSION", "FREE", "RTT"],
        &header,
        rows,
    ));
    text.push_str(&last_contact_lines(cluster));
    let applications = applications::list(cluster);
    text.extend(
        (!applications.is_empty()).then(|| format!("\n{}", application_table(&applications))),
    );
    let mounts = mounts::list(cluster);
    text.extend((!mounts.is_empty()).then(|| mount_table(&mounts)));
    let archive = cluster.leader().and_then(|leader| leader.state.as_ref().ok()?.archive.as_ref());
    text.extend(archive.map(|archive| archive_line(archive, archive_activity(cluster))));
    let follows = cluster.leader().and_then(|leader| leader.state.as_ref().ok()?.follows.as_ref());
    text.extend(follows.map(|(url, txid)| {
        format!("\nThis node serves tx{txid} of the archive {url} read-only; the table above shows its own, empty database\n")
    }));
    text.extend(cluster.members.iter().filter_map(|member| {
        let (id, path) = (&member.node.id, terminal::printable(replaced_database(member)?));
        Some(format!("\nNode {id} was repaired. Its former database is {path}; delete that file once you have examined it\n"))
    }));
    text.extend(free_pages_line(cluster));
    text.extend(compatibility_line(cluster));
    text.extend(incident.map(status_line));
    for Problem { what, advice, .. } in problems {
        write!(text, "\n! {what}\n  → {advice}\n").expect("writing to a String cannot fail");
    }
    let members: Vec<_> =
        cluster.members.iter().map(|member| member_data(cluster, member)).collect();
    let problem = |problem: &Problem| json!({ "what": problem.what, "advice": problem.advice });
    Report {
        data: json!({
            "leader": cluster.leader().map(|leader| &leader.node.id),
            "voters": votes.voters,
            "voters_reachable": votes.reachable,
            "voters_needed": votes.needed(),
            "nodes": members,
            "archive": archive,
            "mounts": mounts.iter().map(mount_data).collect::<Vec<_>>(),
            "applications": applications,
            "last_incident": incident.map(|it| json!({ "period": it.period, "summary": it.summary })),
            "problems": problems.iter().map(problem).collect::<Vec<Value>>(),
        }),
        names: cluster.members.iter().map(|member| member.node.id.clone()).collect(),
        text,
    }
}

/// The table of applications, which `app list` shows too.
pub fn application_table(applications: &[ApplicationStatus]) -> String {
    let header =
        ["APPLICATION", "STATE", "ACTIVE", "STANDBYS", "USED", "LIMIT", "TAKEOVER", "ADDRESS"];
    let has_addresses = applications.iter().any(|application| !application.addresses.is_empty());
    let columns = header.len() - usize::from(!has_addresses);
    let rows = applications.iter().cloned().map(|it| {
        let takeover = it.last_takeover_ms.and_then(|time| Timestamp::from_millisecond(time).ok());
        let cells = [
            Some(if it.name.is_empty() { "(mount)".to_owned() } else { it.name }),
            Some(it.state.to_string()),
            it.active,
            Some(it.standbys.join(", ")).filter(|hosts| !hosts.is_empty()),
            it.used_bytes.map(friendly_bytes),
            it.limit_bytes.map(friendly_bytes),
            takeover.map(age),
            Some(it.addresses.join(", ")).filter(|addresses| !addresses.is_empty()),
        ];
        cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()))[..columns].to_vec()
    });
    table_without(&["TAKEOVER"], &header[..columns], rows)
}

fn mount_table(mounts: &[Mount]) -> String {
    let rows = mounts.iter().cloned().map(|Mount { host, path, role, lag, holds_lock, .. }| {
        vec![host, role, lag.to_string(), if holds_lock { "yes" } else { "no" }.to_owned(), path]
    });
    format!("\n{}", table_without(&[], &["MOUNT", "ROLE", "BEHIND", "WRITE LOCK", "PATH"], rows))
}

/// A mount as JSON. Unlike in `/status`, it always has the key `warning`.
fn mount_data(mount: &Mount) -> Value {
    let mut data = json!(mount);
    data["warning"] = json!(mount.warning);
    data
}

/// A member as JSON, with its round-trip time and clock skew in seconds if they were measured.
fn member_data(cluster: &Cluster, member: &Member) -> Value {
    let mut data = member.data(cluster);
    if let Some(latency) = latency::of(cluster, member) {
        data["rtt"] = json!(latency.rtt);
        data["clock_skew"] = json!(latency.clock_skew);
    }
    if let Some(priority) = priority(member).filter(|_| has_priorities(cluster)) {
        data["leader_priority"] = json!(priority);
    }
    if let Some(release) = compatible_release(member) {
        data["stay_compatible"] = json!(release);
    }
    if let Some(path) = replaced_database(member) {
        data["replaced_database"] = json!(path);
    }
    data
}

/// What the leader knows about the members that report no status.
fn last_contact_lines(cluster: &Cluster) -> String {
    if cluster.leader_details().is_none_or(|details| details.catch_up.is_none()) {
        return String::new();
    }

    let line = |member: &Member| {
        let id = &member.node.id;
        let Some(contact) = cluster.last_contact(member) else {
            return format!("\nThe leader has had no contact with node {id} since its election\n");
        };
        let age = seconds_ago(contact.age.as_secs());
        let entries = if contact.lag == 1 { "entry" } else { "entries" };
        format!(
            "\nThe leader's last contact with node {id} was {age}; that node is {} {entries} behind\n",
            contact.lag
        )
    };
    cluster.members.iter().filter(|member| member.state.is_err()).map(line).collect()
}

fn free_pages_line(cluster: &Cluster) -> Option<String> {
    let free = FreePages::of(cluster).filter(|free| free.bytes >= SHOWN_FREE_PAGE_BYTES)?;
    if free.is_worth_shrinking() {
        Some(format!("\n{free}. To return that space to the disk: rqctl shrink\n"))
    } else {
        Some(format!("\n{free}\n"))
    }
}

/// The value of a member's `-stay-compatible`.
fn compatible_release(member: &Member) -> Option<&str> {
    member.details()?.stay_compatible()
}

fn compatibility_line(cluster: &Cluster) -> Option<String> {
    let release = terminal::printable(cluster.members.iter().find_map(compatible_release)?);
    let members = cluster.members.iter().filter(|member| compatible_release(member).is_some());
    let ids: Vec<_> = members.map(|member| member.node.id.as_str()).collect();
    Some(format!(
        "\nA downgrade to {release} remains possible (-stay-compatible on {}). To complete the \
         upgrade, restart without that flag\n",
        ids.join(", ")
    ))
}

/// The path of the database that a member's last repair replaced.
fn replaced_database(member: &Member) -> Option<&str> {
    member.details()?.store.as_ref()?.replaced_database.as_deref()
}

/// A member's leadership priority, if it has reported its status.
fn priority(member: &Member) -> Option<u64> {
    Some(member.state.as_ref().ok()?.leader_priority)
}

/// Whether any member has a leadership priority.
fn has_priorities(cluster: &Cluster) -> bool {
    cluster.members.iter().any(|member| priority(member) > Some(0))
}

/// Whether a member has claimed the archive, which takes a response from the store.
fn writes_archive(member: &Member) -> bool {
    member
        .state
        .as_ref()
        .is_ok_and(|state| state.document.archive.as_ref().is_some_and(|it| it.writing))
}

/// What the leader does about an archive that is not failing.
fn archive_activity(cluster: &Cluster) -> &'static str {
    let claim = cluster.leader_details().and_then(|details| details.archive.as_ref()?.claim);
    if cluster.leader().is_some_and(writes_archive) {
        "up to date"
    } else if claim.is_some() {
        "not taken over yet"
    } else {
        "waiting for the store"
    }
}

fn archive_line(archive: &ArchiveState, activity: &str) -> String {
    // Ignore a short lag, which is normal under load.
    let behind =
        archive.behind_since.filter(|since| Timestamp::now().duration_since(*since).as_secs() >= 2);
    let current = if archive.is_failing { "failing" } else { activity };
    let state = behind.map_or(current.to_owned(), |since| format!("fell behind {}", age(since)));
    let mut proved = match (archive.proved, archive.proved_txid) {
        (Some(time), Some(txid)) => format!("verified {} (restore point tx{txid})", age(time)),
        (Some(time), None) => format!("verified {}", age(time)),
        (None, _) => "not verified yet".to_owned(),
    };
    if let Some(time) = archive.checksums_verified {
        proved.push_str(&format!(
            ". The disk has no space for a restore test, so only checksums were compared {}",
            age(time)
        ));
    }
    format!("\nArchive {}: {state}, {proved}\n", terminal::printable(&archive.url))
}

/// When the last automatic backup was made, if any node makes them.
fn last_backup(cluster: &Cluster) -> Option<Timestamp> {
    let states = cluster.members.iter().filter_map(|member| member.state.as_ref().ok());
    states.filter_map(|state| state.backup_at).max()
}

/// Formats the time since `at` in the largest unit that fits.
pub(crate) fn age(at: Timestamp) -> String {
    seconds_ago(Timestamp::now().duration_since(at).as_secs().try_into().unwrap_or(0))
}

fn seconds_ago(seconds: u64) -> String {
    let units = [(86_400, "d"), (3600, "h"), (60, "m")];
    let unit = units.into_iter().find(|(length, _)| seconds >= *length);
    let (length, name) = unit.unwrap_or((1, "s"));
    format!("{}{name} ago", seconds / length)
}

fn row(cluster: &Cluster, member: &Member) -> Vec<String> {
    let drained = if cluster.drained_until(&member.node.id).is_some() { ", drained" } else { "" };
    let mut row = vec![member.node.id.clone(), format!("{}{drained}", member.role_label())];
    match &member.state {
        Ok(state) => row.extend([
            state.version.clone(),
            state.applied_index.to_string(),
            cluster.lag(member).map_or_else(|| "?".to_owned(), |lag| lag.to_string()),
            friendly_bytes(state.database_bytes),
            state.free_bytes.map_or_else(|| "?".to_owned(), friendly_bytes),
            whole_seconds(&state.uptime),
        ]),
        Err(_) => {
            let lag = cluster.last_contact(member).map(|contact| contact.lag.to_string());
            row.extend(["?", "?", lag.as_deref().unwrap_or("?"), "?", "?", "?"].map(str::to_owned));
        }
    }
    if latency::is_reported(cluster) {
        row.extend(latency::cells(latency::of(cluster, member)));
    }
    if has_priorities(cluster) {
        row.push(priority(member).map_or_else(|| "?".to_owned(), |priority| priority.to_string()));
    }
    let address = if member.is_reachable() { member.api_url() } else { &member.node.address };
    row.push(address.to_owned());
    if let Ok(state) = &member.state {
        let verified = state.verified_at.map(|at| format!(", verified {}", age(at)));
        row.extend(state.backup_at.map(|at| age(at) + &verified.unwrap_or_default()));
    }
    row
}

/// Drops the fractional seconds from a duration like `1h2m3.4s`.
fn whole_seconds(time: &str) -> String {
    match time.split_once('.') {
        _ if time.ends_with("ms") || time.ends_with("µs") => "0s".to_owned(),
        Some((seconds, _)) => format!("{seconds}s"),
        None => time.to_owned(),
    }
}
