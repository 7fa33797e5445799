//! `node roll`: restarts the members one at a time, for as long as the cluster gets no worse.

use std::{collections::BTreeSet, sync::OnceLock, time::Duration};

use rq_api::{duration::GoDuration, membership::MemberAction, params::Params};
use rq_client::Client;
use rq_command::{
    Context,
    survey::{ClusterRequests as _, survey},
};
use rq_health::{Cluster, Member};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    progress::WaitIndicator,
    report::{Format, Report},
    terminal::{self, Danger},
};
use rq_text::{command_line, counted};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    drain::{self, DrainRequest, Drained, Hold},
    membership::{POLL_INTERVAL, lack},
    rating::{Attempt, RatedCluster, until_current},
    roll_baseline::Baseline,
    roll_command,
    roll_findings::{self, Finding},
};
use crate::cli::{NodeState, Roll};

/// How much longer a hold lasts than the drain and the restart may take.
const HOLD_MARGIN: Duration = Duration::from_secs(60);
/// After this time, the log says what a restarted node still lacks.
const QUIET_WAIT: Duration = Duration::from_secs(30);
/// How long settings may differ while the members learn of a restart.
const SETTINGS_GRACE: Duration = Duration::from_secs(5);
/// The exit code with which `ssh` reports a lost connection. The remote command may still run.
const SSH_FAILURE: i32 = 255;

/// A member to restart, and the command that restarts it.
struct RollStep {
    id: String,
    command: Vec<String>,
}

/// A roll in progress.
struct Rollout<'a> {
    context: &'a Context,
    client: &'a Client,
    args: &'a Roll,
    within: Duration,
    baseline: Baseline,
    /// The nodes that have not restarted yet, beginning with the current one.
    pending: Vec<RollStep>,
    /// The report on each node that has restarted.
    restarted: Vec<Value>,
    /// The read replicas that were unreachable, and so are not restarted.
    skipped: Vec<String>,
    /// The values of `--accept` for the changed settings that have stopped the roll.
    changed_settings: OnceLock<BTreeSet<&'static str>>,
}

/// `node roll`.
pub(super) async fn run(
    context: &Context,
    client: &Client,
    args: &Roll,
    within: Duration,
) -> Result<(), Failure> {
    let baseline = args.baseline.as_deref().map(Baseline::parse).transpose()?;
    let rated = RatedCluster::survey(client).await?;
    rated.require_leader()?;
    let mut pending = plan(&rated.cluster, args)?;
    require_permissions(client).await?;
    let skipped = skip_replicas(&mut pending, &rated.cluster, args.only.first());
    if pending.windows(2).any(|pair| pair[0].command == pair[1].command) {
        terminal::warn("several nodes get the same command; use {id} or {host} to tell them apart");
    }
    let nodes = counted(pending.len(), "node");
    let change = format!("This restarts {nodes}, one at a time: {}", ids(&pending).join(", "));
    let commands: Vec<_> = pending.iter().map(|step| command_line(&step.command)).collect();
    if !context.agree_connected(&change, Some(&Danger::Moderate), &commands).await? {
        return Ok(());
    }
    interruption::ignore_hangups();
    interruption::set_remainder("no node was restarted");
    let baseline = match baseline {
        Some(baseline) => baseline,
        None => Box::pin(Baseline::collect(client, &rated.cluster)).await,
    };
    let mut rollout = Rollout {
        context,
        client,
        args,
        within,
        baseline,
        pending,
        restarted: Vec::new(),
        skipped,
        changed_settings: OnceLock::new(),
    };
    interruption::set_remainder("the current node may still restart");
    let result = unless_stopped(Box::pin(rollout.restart_all())).await;
    let names = rollout
        .restarted
        .iter()
        .filter_map(|node| node["id"].as_str())
        .map(str::to_owned)
        .collect();
    let mut data = json!({
        "restarted": rollout.restarted,
        "remaining": ids(&rollout.pending),
        "skipped": rollout.skipped,
    });
    let result = result.map_err(|failure| {
        let command = rollout.continuation();
        data["continue"] = json!(command);
        let advice = if rollout.changed_settings.get().is_some() {
            "If it is not, correct the node's settings, and remove that flag below. Then"
        } else {
            "Correct the cause, and"
        };
        let message = format!(
            "the roll stopped after {} of {nodes}: {}\n{advice} continue with: {command}",
            rollout.restarted.len(),
            failure.message
        );
        Failure::new(failure.exit, message)
    });
    if context.global.output != Format::Table {
        return result.and(context.print_change(&Report { data, names, text: String::new() }));
    }
    result.map(|()| context.say(&rollout.summary()))
}

/// Why a member is skipped, if it is a read replica whose restart could not be verified.
fn reason_to_skip(member: &Member) -> Option<&String> {
    if member.node.is_voter { None } else { member.state.as_ref().err() }
}

/// Removes the steps of unreachable read replicas, except for the node with which a roll is
/// `continued`, and returns their node IDs.
fn skip_replicas(
    steps: &mut Vec<RollStep>,
    cluster: &Cluster,
    continued: Option<&String>,
) -> Vec<String> {
    let mut skipped = Vec::new();
    for member in &cluster.members {
        let id = &member.node.id;
        if let Some(reason) = reason_to_skip(member)
            && continued != Some(id)
            && let Some(position) = steps.iter().position(|step| step.id == *id)
        {
            terminal::warn(&format!("skipping the read replica {id}: {reason}"));
            skipped.push(steps.remove(position).id);
        }
    }
    skipped
}

/// Checks, before the first restart, that the user may wait for a node and transfer leadership.
async fn require_permissions(client: &Client) -> Result<(), Failure> {
    // In every release, reading `/leader` needs the same permission as a transfer.
    let errors = [client.ready(&Params::default()).await.err(), client.leader().await.err()];
    for mut failure in errors.into_iter().flatten().map(Failure::from) {
        if failure.exit == Exit::Unauthorized {
            failure.message.push_str("\nNothing was restarted. A roll needs the permissions status, ready and leader-ops");
            return Err(failure);
        }
    }
    Ok(())
}

fn ids(steps: &[RollStep]) -> Vec<&str> {
    steps.iter().map(|step| step.id.as_str()).collect()
}

/// Orders the members, and checks all of them before the first is touched.
fn plan(cluster: &Cluster, args: &Roll) -> Result<Vec<RollStep>, Failure> {
    for id in &args.only {
        cluster.member(id)?;
    }
    let is_continued = |member: &Member| args.only.first() == Some(&member.node.id);
    let mut members: Vec<_> = cluster.members.iter().collect();
    members.retain(|member| args.only.is_empty() || args.only.contains(&member.node.id));
    members.sort_by_key(|member| (member.is_leader(), !is_continued(member)));
    let mut steps = Vec::new();
    for member in members {
        let id = member.node.id.clone();
        let command = roll_command::expand(&args.command, &id, &member.node.address)?;
        // Waiting cannot help a cluster that tolerates no failure.
        if cluster.votes(None).voters < 3
            && let Some(reason) = drain::missing_quorum(cluster, &id)
        {
            return Err(Failure::new(
                Exit::Refused,
                format!("a roll needs three voters: {reason}"),
            ));
        }
        if let Err(reason) = &member.state
            && member.node.is_voter
            && !is_continued(member)
            && cluster.drained_until(&id).is_none()
        {
            let message = format!(
                "nothing was restarted: {reason}. Start node {id} first, or leave it out with --only"
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        steps.push(RollStep { id, command });
    }
    Ok(steps)
}

/// When a member's process started, which every release reports.
fn start_time(member: &Member) -> Option<&str> {
    member.details()?.node.as_ref()?.start_time.as_deref()
}

/// The failure of a roll whose last restart has made the cluster worse.
fn worsened(id: &str, findings: &[Finding]) -> Failure {
    let messages: Vec<_> = findings.iter().map(|finding| finding.message.as_str()).collect();
    let kinds: BTreeSet<_> = findings.iter().map(|finding| finding.kind).collect();
    let message = format!(
        "the cluster is worse since node {id} has restarted: {}. If that is intended, add --accept={}",
        messages.join("; "),
        Vec::from_iter(kinds).join(",")
    );
    Failure::new(Exit::Refused, message)
}

impl Rollout<'_> {
    async fn restart_all(&mut self) -> Result<(), Failure> {
        while let Some(step) = self.pending.first() {
            let total = self.restarted.len() + self.pending.len();
            let prefix = format!("[{}/{total}] node {}", self.restarted.len() + 1, step.id);
            let cluster = self.restart(step, &prefix).await?;
            let version =
                cluster.member(&step.id)?.state.as_ref().map_or("", |state| &state.version);
            self.context.say(&format!("{prefix}: restarted and caught up ({version})"));
            self.restarted.push(json!({ "id": step.id, "version": version }));
            self.pending.remove(0);
            self.skipped.extend(skip_replicas(&mut self.pending, &cluster, None));
            // Leadership may have moved.
            self.pending.sort_by_key(|step| cluster.member(&step.id).is_ok_and(Member::is_leader));
        }
        Ok(())
    }

    /// Restarts one node, and returns the state of the cluster afterwards.
    async fn restart(
        &self,
        RollStep { id, command }: &RollStep,
        prefix: &str,
    ) -> Result<Cluster, Failure> {
        self.context.say(&format!("{prefix}: draining"));
        let hold = Hold::ForRoll {
            duration: self.within * 2 + HOLD_MARGIN,
            takes_over: self.args.only.first() == Some(id),
        };
        let request = DrainRequest { name: id, hold, waits: true, within: self.within };
        let drained = drain::drain(self.context, self.client, &request).await?;
        let drained = drained.expect("a dry run ends before the first drain");
        let member = drained.cluster.member(id)?;
        if member.is_reachable() && start_time(member).is_none() {
            let message = format!(
                "node {id} does not report its start time, so its restart could not be verified"
            );
            return Err(Failure::new(Exit::NotReady, message));
        }
        let line = command_line(command);
        self.context.say(&format!("{prefix}: running {line}"));
        let deadline = Instant::now() + self.within;
        let (reason, has_ended) = match timeout_at(deadline, roll_command::execute(command)).await {
            Ok(Ok(status)) if status.success() => {
                return self.await_restart(id, &drained, deadline).await;
            }
            // A reboot closes the connection, so only the node can tell whether the command worked.
            Ok(Ok(status)) if status.code() == Some(SSH_FAILURE) => {
                self.context.say(&format!(
                    "{prefix}: the connection was lost or failed; waiting for the node to restart"
                ));
                match self.await_restart(id, &drained, deadline).await {
                    Err(Failure { exit: Exit::TimedOut, message }) => {
                        (format!("{status}; {message}"), false)
                    }
                    result => return result,
                }
            }
            Ok(Ok(status)) => (status.to_string(), status.code().is_some()),
            Ok(Err(error)) => (error.to_string(), true),
            Err(_) => {
                return Err(self.timed_out(id, &format!("{line} did not exit, and was killed")));
            }
        };
        if has_ended && drained.until.is_some() {
            self.resume_if_untouched(id, &drained).await;
        }
        Err(Failure::new(
            Exit::Failed,
            format!("the command for node {id} failed: {line}: {reason}"),
        ))
    }

    /// Ends the drain of a node that a failed command has left running.
    async fn resume_if_untouched(&self, id: &str, drained: &Drained) {
        let resumed = until_current(self.client, async |rated| {
            let started = start_time(rated.cluster.member(id)?);
            if started.is_none()
                || started != start_time(drained.cluster.member(id)?)
                || rated.cluster.drained_until(id) != drained.until
            {
                return Ok(Attempt::Done(()));
            }
            rated.submit(self.context, self.client, id, MemberAction::Resume).await
        });
        if let Err(failure) = resumed.await {
            terminal::warn(&format!("node {id} remains drained: {}", failure.message));
        }
    }

    /// Waits until all checks have passed without interruption for `--settle`. That period must
    /// begin by the `deadline`.
    async fn await_restart(
        &self,
        id: &str,
        drained: &Drained,
        deadline: Instant,
    ) -> Result<Cluster, Failure> {
        let mut waiting = WaitIndicator::begin(self.context.progress());
        let mut obstacle = Failure::new(Exit::NotReady, "it did not respond in time");
        let (mut healthy_since, mut first_start) = (None, None);
        let mut differing_since = None;
        let mut explain_at = Some(Instant::now() + QUIET_WAIT);
        loop {
            let limit =
                if healthy_since.is_some() { Instant::now() + self.within } else { deadline };
            let checked = timeout_at(limit, Box::pin(self.check_cluster(id, drained))).await;
            match &checked {
                Ok(Ok((_, findings)))
                    if !findings.is_empty() && findings.iter().all(Finding::is_setting) =>
                {
                    if differing_since.get_or_insert_with(Instant::now).elapsed() >= SETTINGS_GRACE
                    {
                        self.changed_settings
                            .get_or_init(|| findings.iter().map(|it| it.kind).collect());
                        return Err(worsened(id, findings));
                    }
                }
                _ => differing_since = None,
            }
            let judge = |(cluster, findings): (Cluster, Vec<Finding>)| {
                if findings.is_empty() { Ok(cluster) } else { Err(worsened(id, &findings)) }
            };
            match checked.map(|result| result.and_then(judge)) {
                Ok(Ok(cluster)) => {
                    let start = start_time(cluster.member(id)?).unwrap_or_default();
                    if first_start.get_or_insert_with(|| start.to_owned()) != start {
                        let message = format!(
                            "node {id} has restarted again, so it may be crashing; see its log"
                        );
                        return Err(Failure::new(Exit::Refused, message));
                    }
                    if healthy_since.get_or_insert_with(Instant::now).elapsed() >= self.args.settle
                    {
                        return Ok(cluster);
                    }
                    let settle = GoDuration::from(self.args.settle);
                    let phase = format!("checking that node {id} stays healthy for {settle}");
                    waiting.show(&phase, "");
                }
                Ok(Err(failure)) if failure.exit == Exit::Unauthorized => return Err(failure),
                Ok(Err(failure)) => {
                    let reason = format!("waiting for node {id}: {}", failure.message);
                    // Waiting for a restart is normal, so logs get the reason only of a relapse, and
                    // of a wait that has become long.
                    let is_overdue = explain_at.take_if(|time| Instant::now() >= *time).is_some();
                    if healthy_since.is_some() || is_overdue {
                        waiting = WaitIndicator::begin(self.context.progress());
                        self.context.say(&reason);
                    }
                    waiting.show("", &reason);
                    healthy_since = None;
                    obstacle = failure;
                }
                Err(_) if obstacle.exit == Exit::Refused => return Err(obstacle),
                Err(_) => return Err(self.timed_out(id, &obstacle.message)),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that the node has restarted, and finds what makes the cluster worse than before the roll.
    async fn check_cluster(
        &self,
        id: &str,
        drained: &Drained,
    ) -> Result<(Cluster, Vec<Finding>), Failure> {
        let is_accepted = |kind: &str| self.args.accept.iter().any(|accepted| accepted == kind);
        let cluster = self.check_restart(id, drained).await?;
        let member = cluster.member(id)?;
        if is_accepted(Roll::ADDRESS) {
            // By the end of the roll, none of the configured hosts may respond.
            self.client.note_members(member.api_url().parse().ok());
        }

        // A read replica that the roll does not touch may come and go.
        let mut judged = cluster.clone();
        judged.members.retain(|other| {
            let is_pending = self.pending.iter().any(|step| step.id == other.node.id);
            let will_be_skipped = is_pending && reason_to_skip(other).is_some();
            !will_be_skipped && !self.skipped.contains(&other.node.id)
        });
        let mut findings = roll_findings::collect(self.client, &judged).await;
        findings.retain(|finding| self.baseline.is_worsened_by(finding));
        let unverified = roll_findings::unverified_stores(member).into_iter();
        findings.extend(unverified.filter(|finding| !self.baseline.explains(finding)));
        let outage = self.store_outage(&cluster, id);
        findings.retain(|finding| outage.is_worsened_by(finding) && !is_accepted(finding.kind));
        Ok((cluster, findings))
    }

    /// The failures of stores that no restart can have caused, because a node that still runs its
    /// old process has them too. Such a node may notice an outage only after the roll has begun.
    fn store_outage(&self, cluster: &Cluster, restarting: &str) -> Baseline {
        let is_untouched = |member: &&Member| {
            let id = member.node.id.as_str();
            // An earlier run may have restarted the nodes that this run leaves out.
            let may_be_restarted = if self.args.baseline.is_some() {
                self.pending.iter().all(|step| step.id != id)
            } else {
                self.restarted.iter().any(|node| node["id"] == id)
            };
            id != restarting && !may_be_restarted
        };
        let untouched = cluster.members.iter().filter(is_untouched);
        Baseline::of(&Vec::from_iter(untouched.flat_map(roll_findings::failing_stores)))
    }

    /// Checks that a new process serves the node's role and has caught up, and that its drain has ended.
    async fn check_restart(&self, id: &str, drained: &Drained) -> Result<Cluster, Failure> {
        let pending = |reason: &str| Err(Failure::new(Exit::NotReady, reason));
        let cluster = survey(self.client).await?;
        let (before, now) = (drained.cluster.member(id)?, cluster.member(id)?);
        if let Err(reason) = &now.state {
            return pending(reason);
        }
        if start_time(now) == start_time(before) {
            return pending("the command has ended, but the node has not restarted");
        }
        let mut states = vec![NodeState::CaughtUp];
        states.extend(before.node.is_voter.then_some(NodeState::Voter));
        if let Some(reason) = lack(self.client, id, &states).await? {
            return pending(&reason);
        }
        if drained.until.is_some() && cluster.drained_until(id) == drained.until {
            return pending("the leader has not seen it restart and catch up");
        }
        Ok(cluster)
    }

    fn timed_out(&self, id: &str, reason: &str) -> Failure {
        let within = GoDuration::from(self.within);
        Failure::new(
            Exit::TimedOut,
            format!("timed out after {within} waiting for node {id}: {reason}"),
        )
    }

    /// The last line of a roll that has completed.
    fn summary(&self) -> String {
        let restarted = format!("{} restarted", counted(self.restarted.len(), "node"));
        if self.skipped.is_empty() {
            return restarted;
        }
        let count = counted(self.skipped.len(), "unreachable read replica");
        format!("{restarted}; {count} skipped: {}", self.skipped.join(", "))
    }

    /// The command line that restarts the remaining nodes.
    fn continuation(&self) -> String {
        let only = format!("--only={}", ids(&self.pending).join(","));
        let within = format!("--within={}", GoDuration::from(self.within));
        let settle = format!("--settle={}", GoDuration::from(self.args.settle));
        let baseline = format!("--baseline={}", self.baseline);
        let mut kinds: Vec<_> = self.args.accept.iter().map(String::as_str).collect();
        kinds.extend(self.changed_settings.get().into_iter().flatten().copied());
        let accept = format!("--accept={}", kinds.join(","));
        let mut words = vec!["node", "roll", &only, &within, &settle, &baseline, "--yes"];
        if !kinds.is_empty() {
            words.push(&accept);
        }
        let roll = self.context.command(&words);
        format!("{roll} -- {}", command_line(&self.args.command))
    }
}
