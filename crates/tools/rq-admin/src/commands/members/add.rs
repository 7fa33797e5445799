//! `node add`: prints the command that starts a new node, and waits for the node to join.

use std::time::Duration;

use rq_api::{params::Params, status::VERIFIES_CLIENTS};
use rq_client::Client;
use rq_command::{
    Context,
    survey::{
        ClusterRequests as _, MemberRequests as _, list_current, list_members, member_status,
        survey,
    },
};
use rq_health::{Cluster, MemberStatus};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    report::Report,
};
use rq_text::command_line;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::membership::POLL_INTERVAL;

/// `node add`.
pub(super) async fn add(
    context: &Context,
    client: &Client,
    name: &str,
    replica: bool,
    within: Duration,
) -> Result<(), Failure> {
    if name.is_empty() {
        return Err(Failure::new(Exit::Usage, "the node ID is empty"));
    }
    let cluster = list_current(client).await?;
    if cluster.leader().is_none() {
        let message = "the cluster has no leader, so no node can join; see rqctl status";
        return Err(Failure::new(Exit::NotReady, message));
    }
    let known = cluster.members.iter().find(|member| member.node.id == name);
    let is_member = known.is_some_and(|member| member.is_reachable());
    if is_member {
        let text = format!("node {name} is already a member");
        context.done(&text, name, json!({ "node": name, "command": null }))?;
    } else {
        let command = command(name, replica, &cluster, member_status(client).await?);
        context.print(&Report {
            data: json!({ "node": name, "command": command }),
            names: vec![name.to_owned()],
            text: format!(
                "Start the new node with an empty data directory. Replace the words in capitals:\n\n  {command}\n\n"
            ),
        })?;
    }
    if context.global.dry_run {
        return context.end_dry_run(!is_member);
    }
    follow(context, client, name, replica, within).await?;
    if replica && list_members(client).await?.member(name)?.node.is_voter {
        let message = format!(
            "node {name} is a voter, not a read replica; to change that, run {}",
            command_line(&["rqctl", "node", "demote", name])
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    let does = if replica { "is a read replica" } else { "votes" };
    context.say(&format!("node {name} has caught up and {does}"));
    if !is_member {
        context.say(&format!("To undo: {}", context.command(&["node", "remove", name])));
    }
    Ok(())
}

/// Builds the command line for a new node. The flags are inferred from one member's `status`, since nodes are usually
/// configured alike.
fn command(name: &str, replica: bool, cluster: &Cluster, state: MemberStatus) -> String {
    let status = state.document;
    let setup = state.details.setup.unwrap_or_default();
    let there = cluster.members.iter().filter(|member| member.is_reachable());
    let join: Vec<_> = there.map(|member| member.node.address.as_str()).collect();
    let (store, mux) = (status.store.unwrap_or_default(), status.mux.unwrap_or_default());
    let node_tls = mux.tls.unwrap_or_default();
    // rq and rqlite cannot be members of the same cluster.
    let is_rqlite = status.build.rq.is_empty() && !status.build.version.is_empty();
    let mut words = vec![if is_rqlite { "rqlited" } else { "rqd" }, "-node-id", name];
    words.extend(["-http-addr", "HOST:4001", "-raft-addr", "HOST:4002"]);
    let join = join.join(",");
    words.extend(["-join", &join]);

    for (is_set, flags) in [
        (replica, &["-raft-non-voter"][..]),
        (status.http.tls.enabled == "true", &["-http-cert", "FILE", "-http-key", "FILE"]),
        (node_tls.enabled == "true", &["-node-cert", "FILE", "-node-key", "FILE"]),
        (
            node_tls.client_auth == VERIFIES_CLIENTS,
            &["-node-ca-cert", "FILE", "-node-verify-client"],
        ),
        (mux.secret, &["-cluster-secret-file", "FILE"]),
        (status.http.auth == "enabled", &["-auth", "FILE", "-join-as", "USER"]),
        (store.db_conf.fk_constraints, &["-fk"]),
        (status.extensions.is_some_and(|it| !it.names.is_empty()), &["-extensions-path", "PATH"]),
        (status.auto_backups.is_some() && !replica, &["-auto-backup", "FILE"]),
        (status.archive.is_some() && !replica, &["-archive", "URL"]),
        (setup.encrypt_to == Some(true) && !replica, &["-encrypt-to", "FILE"]),
        (setup.identity == Some(true) && !replica, &["-identity", "FILE"]),
        (setup.restore_from == Some(true) && !replica, &["-restore-from", "URL"]),
        (status.cdc.is_some() && !replica, &["-cdc-config", "URL"]),
    ] {
        if is_set {
            words.extend(flags);
        }
    }
    words.push("DIRECTORY");
    command_line(&words)
}

/// Waits until the node has joined and caught up, and shows its progress.
async fn follow(
    context: &Context,
    client: &Client,
    name: &str,
    replica: bool,
    within: Duration,
) -> Result<(), Failure> {
    let mut waiting = WaitIndicator::begin(context.progress());
    let end = Instant::now() + within;
    loop {
        let (stage, detail) = match stage(client, name, replica).await {
            Ok(None) => return Ok(()),
            Ok(Some(stage)) => stage,
            Err(failure) if matches!(failure.exit, Exit::Unauthorized | Exit::Usage) => {
                return Err(failure);
            }
            Err(failure) => (failure.message, String::new()),
        };
        if Instant::now() >= end {
            let seconds = within.as_secs_f64();
            let message = format!(
                "timed out after {seconds} s: {stage}{detail}. See the node's log; to keep waiting, run {}",
                command_line(&["rqctl", "node", "add", name])
            );
            return Err(Failure::new(Exit::TimedOut, message));
        }
        waiting.show(&stage, &detail);
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the node's current stage of joining and a detail; `None` once it has finished.
async fn stage(
    client: &Client,
    name: &str,
    replica: bool,
) -> Result<Option<(String, String)>, Failure> {
    let cluster = survey(client).await?;
    let member = cluster.members.iter().find(|member| member.node.id == name);
    let Some(member) = member.filter(|member| member.is_reachable()) else {
        return Ok(Some((format!("waiting for node {name} to join"), String::new())));
    };
    let params = Params { sync: true, ..Params::default() };
    if !member.client(client)?.ready(&params).await?.is_ready {
        let behind = cluster
            .lag(member)
            .map(|lag| format!(", {lag} {} behind", if lag == 1 { "entry" } else { "entries" }));
        let stage = match member.state.as_ref().ok().and_then(|state| state.impairments.first()) {
            Some(impairment) => format!("node {name} has joined, but {}", impairment.message),
            None => format!("node {name} has joined and is catching up"),
        };
        return Ok(Some((stage, behind.unwrap_or_default())));
    }
    if replica || member.node.is_voter {
        return Ok(None);
    }
    let stage = format!("node {name} has caught up and is waiting to become a voter");
    Ok(Some((stage, String::new())))
}

#[cfg(test)]
mod tests {
    use rq_api::nodes::{Contact, Node};
    use rq_health::Member;

    use super::*;

    #[test]
    fn the_command_copies_the_flags_of_existing_nodes() {
        let member = |id: &str, contact: Contact| {
            let node = Node {
                id: id.to_owned(),
                address: format!("{id}:4002"),
                is_voter: true,
                contact,
                warning: String::new(),
            };
            Member { node, error_codes: None, state: Err(String::new()) }
        };
        let reached = || Contact::Reached {
            api_url: String::new(),
            version: String::new(),
            is_leader: false,
            elapsed: Duration::ZERO,
        };
        let silent = Contact::Failed { error: "gone".to_owned() };
        let members = vec![member("a", reached()), member("b", silent), member("c", reached())];
        let cluster = Cluster { members };
        let plain =
            "rqd -node-id 'n 4' -http-addr HOST:4001 -raft-addr HOST:4002 -join a:4002,c:4002";
        let expected = format!("{plain} DIRECTORY");
        assert_eq!(
            command(
                "n 4",
                false,
                &cluster,
                MemberStatus::read(&json!({ "mux": { "tls": "disabled" } }))
            ),
            expected
        );
        let rqlite = MemberStatus::read(&json!({ "build": { "version": "v10.2.7" } }));
        assert!(command("n 4", false, &cluster, rqlite).starts_with("rqlited -node-id"));
        let status = json!({ "http": { "auth": "enabled" }, "mux": { "secret": true } });
        let expected = format!(
            "{plain} -raft-non-voter -cluster-secret-file FILE -auth FILE -join-as USER DIRECTORY"
        );
        assert_eq!(command("n 4", true, &cluster, MemberStatus::read(&status)), expected);
        let status = json!({
            "extensions": { "names": ["vec"] }, "archive": {}, "store": { "db_conf": { "fk_constraints": true } },
        });
        let expected = format!("{plain} -fk -extensions-path PATH -archive URL DIRECTORY");
        assert_eq!(command("n 4", false, &cluster, MemberStatus::read(&status)), expected);
    }
}
