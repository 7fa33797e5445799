//! Finds the statement that overloads a node. `/status` holds no SQL, so that takes another request.

use rq_api::{
    bodies::{StatementCounts, Statements},
    paths,
};
use rq_client::{Client, Request};
use rq_command::survey::{MEMBER_TIMEOUT, MemberRequests as _};
use rq_health::{Cluster, ImpairmentKind, Member, Problem, Verdict};
use tokio::time::timeout;

/// How much of a statement is shown.
const SHOWN_CHARACTERS: usize = 200;
/// The mean time from which a statement that scans no table can be the cause.
const COSTLY_SECONDS: f64 = 0.001;

/// Adds a problem that names the statement, if a node is overloaded and the user may read it.
pub(super) async fn name_statements(client: &Client, cluster: &Cluster, verdict: &mut Verdict) {
    // Costly requests wait on the node that forwards them too, but the leader has run them.
    let overloaded = cluster.members.iter().filter(|member| is_overloaded(member));
    let Some(member) = overloaded.max_by_key(|member| member.is_leader()) else { return };
    let Ok(Some(statements)) = timeout(MEMBER_TIMEOUT, statements_of(member, client)).await else {
        return;
    };

    let waiting =
        statements.statements.into_iter().filter(|counts| counts.waiting > 0 && is_costly(counts));
    if let Some(counts) = waiting.max_by_key(|counts| counts.waiting) {
        let sql = counts.sql.replace(char::is_control, " ");
        let what = format!("the cluster is overloaded by: {sql:.SHOWN_CHARACTERS$}");
        let advice = "give that statement an index, or send it less often";
        verdict.problems.insert(0, Problem::new(what, advice));
    }
}

/// A cheap statement that waits is a victim, for example of transactions that hold the write lock.
fn is_costly(counts: &StatementCounts) -> bool {
    counts.scanned_rows > 0 || counts.total_seconds >= COSTLY_SECONDS * counts.runs as f64
}

fn is_overloaded(member: &Member) -> bool {
    let mut impairments = member.state.iter().flat_map(|state| &state.impairments);
    impairments.any(|impairment| impairment.kind == ImpairmentKind::Overloaded)
}

async fn statements_of(member: &Member, client: &Client) -> Option<Statements> {
    let mut response =
        member.client(client).ok()?.send(Request::get(paths::STATEMENTS)).await.ok()?;
    serde_json::from_slice(&response.bytes().await.ok()?).ok()
}
