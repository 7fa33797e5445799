//! Recovery from a lost quorum. The operator writes a file `raft/peers.json` that lists the nodes that continue without
//! the others. A node checks for the file at start, before Raft runs.
//!
//! # Steps
//! 1. The file is read (`peers_file`), and its node IDs are looked up in the last membership that this node knows.
//! 2. The other nodes are queried for their last entry (`survey`). A node whose log is behind that of another listed
//!    node refuses to recover.
//! 3. The metadata files are backed up to `raft/before-recovery-<index>/`, and a plan is stored (`plan`).
//! 4. An entry with the new membership is *appended* to the log, the vote is raised to its term, the node gets the new
//!    cluster ID, and the file is renamed to `peers.info`.
//!
//! Then Raft starts as usual: the voters of the new membership elect a leader and commit the entries in its log.
//! Recovery itself applies nothing and removes nothing from the log.
//!
//! # Invariants
//! - Nothing changes until the plan is durable. From then on each start continues it until it is done, and each step is
//!   done once. If the operator changes or removes the file in between, the plan is undone.
//! - The new cluster ID is derived from the old one, the file and the last entry ([`plan::Plan::new`]). So a former
//!   member that was not recovered, or was recovered with a different log, has a different cluster ID. It and the
//!   recovered members reject each other's requests (`raft::handler`). It can rejoin with an empty data directory.
//! - Members that were not recovered still belong to the old cluster, and learn of the new one only from the response
//!   of a recovered node. A minority of the old voters can do nothing on its own. But if a *majority* of them restarts
//!   with its old data, it elects a leader, and two clusters accept writes (split brain). The operator, who has
//!   declared these nodes permanently lost, must prevent that.
//! - Raft never runs while a plan exists.

mod peers_file;
mod plan;
mod survey;
mod void;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rq_sqlite::EntryId;
use rq_storage::{Files, Log, Position, UntouchedFiles, read_small, replace_small};

pub use self::plan::{RecoveryBase, recovery_bases};
use self::{
    peers_file::PeersFile,
    plan::Plan,
    survey::{MetadataHandler, Survey},
};
pub(crate) use self::{plan::TERM_LEAP, void::void_entries};
use crate::{
    OpenError,
    base::{
        environment::Environment,
        identity::{LocalIdentity, Paths},
        options::Options,
    },
    replication::{
        raft::{
            self, Peer,
            log::{membership_in, membership_record},
            membership::{ListedMember, encode_list, list},
        },
        rpc::{client::Client, message::Metadata},
    },
    state_machine::apply::durability::Durability,
};

/// The name of the file in which the operator lists the members to recover with.
const PEERS_FILE: &str = "peers.json";
/// The name of the peers file after a completed recovery.
const PEERS_FILE_DONE: &str = "peers.info";
/// The name of the file that stores the plan of an unfinished recovery.
const PLAN: &str = "recovery.plan";
/// The timeout for storing the entry or the vote. If it expires, the start fails, and the next start resumes the
/// recovery.
const STORE_TIMEOUT: Duration = Duration::from_secs(30);
/// How many bytes of the log are read at once.
const READ_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// The largest file that is copied.
const COPY_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The parts of a starting node that recovery needs. Raft is not running yet.
pub(crate) struct RecoveryContext<'a> {
    pub(crate) options: &'a Options,
    pub(crate) environment: &'a Environment,
    pub(crate) paths: &'a Paths,
    pub(crate) cluster: &'a Arc<LocalIdentity>,
    pub(crate) log: &'a Log,
    pub(crate) durability: &'a Durability,
    /// The last entry applied to the database.
    pub(crate) applied: Option<EntryId>,
    /// The membership in the database, and the entry it came from.
    pub(crate) membership: Option<&'a (EntryId, Vec<u8>)>,
}

/// Formats an error with its chain of causes.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}

/// Validates the peers file of a data directory, if it has one. Changes nothing.
///
/// # Errors
/// The file is invalid.
pub fn check_peers_file(directory: &Path) -> Result<(), OpenError> {
    let path = directory.join("raft").join(PEERS_FILE);
    if path.exists() {
        PeersFile::read(&UntouchedFiles, &path)?;
    }
    Ok(())
}

/// Recovers the node if the operator's file asks for it, or finishes an interrupted recovery. Returns whether it did.
///
/// # Errors
/// The file is invalid, recovering this node would be unsafe, or the disk fails. The file is kept.
pub(crate) async fn run(context: &RecoveryContext<'_>) -> Result<bool, OpenError> {
    let file = PeersFile::read(context.files(), &context.raft(PEERS_FILE))?;
    if let Some(plan) = Plan::read(context.files(), &context.raft(PLAN))? {
        let is_requested = match &file {
            Some(file) => file.canonical() == plan.file,
            // Either this recovery has already renamed it, or the operator has removed it to cancel.
            None => PeersFile::read(context.files(), &context.raft(PEERS_FILE_DONE))
                .is_ok_and(|done| done.is_some_and(|done| done.canonical() == plan.file)),
        };
        if is_requested {
            tracing::info!(component = "store", "resuming an interrupted recovery");
            context.execute(&plan).await?;
            return Ok(true);
        }
        tracing::warn!(
            component = "store",
            "rolling back an interrupted recovery: {PEERS_FILE} was changed or removed"
        );
        context.undo(&plan).await?;
    }
    let Some(file) = file else { return Ok(false) };
    let path = context.raft(PEERS_FILE);
    tracing::info!(component = "store", "attempting node recovery using {}", path.display());
    let plan = context.decide(&file).await.map_err(OpenError::Recovery)?;
    context.back_up_files(&plan)?;
    plan.store(context.files(), &context.raft(PLAN))?;
    context.execute(&plan).await?;
    tracing::info!(
        component = "store",
        "node recovered successfully using {}; it now belongs to cluster {}",
        path.display(),
        plan.target
    );
    Ok(true)
}

/// The members of the last membership that a node knows, from its log and from its database.
///
/// # Errors
/// The log cannot be read, or its membership is invalid.
pub(crate) fn last_members(
    log: &Log,
    stored: Option<&(EntryId, Vec<u8>)>,
) -> Result<Option<Vec<ListedMember>>, String> {
    let state = log.state();
    let mut newest = stored.map(|(_, bytes)| bytes.clone());
    let mut next = state.first.max(stored.map_or(0, |(at, _)| at.index + 1));
    while next < state.next {
        let records = log.read_limited(next..state.next, READ_BYTES_MAX);
        let records = records.map_err(|error| error_chain(&error))?;
        let Some(last) = records.last() else { break };
        next = last.index + 1;
        if let Some(bytes) = records.iter().rev().find_map(membership_in) {
            newest = Some(bytes.to_vec());
        }
    }
    newest.map(|bytes| list(&bytes)).transpose()
}

/// The last entry that a node has, in its log or its database. The database may be ahead of the log: an entry is
/// applied once a quorum has it durably, which this node need not be part of.
pub(crate) fn last_entry(log: &Log, applied: Option<EntryId>) -> Option<EntryId> {
    let logged = log.state().last;
    let logged = logged.map(|Position { term, index }| EntryId { term, index });
    logged.into_iter().chain(applied).max_by_key(|last| last.index)
}

impl RecoveryContext<'_> {
    fn files(&self) -> &dyn Files {
        &*self.environment.files
    }

    fn raft(&self, name: &str) -> PathBuf {
        self.paths.raft.join(name)
    }

    /// The last entry that this node has.
    fn last(&self) -> Option<EntryId> {
        last_entry(self.log, self.applied)
    }

    /// Checks that this node may be recovered with the file, and makes the plan.
    async fn decide(&self, file: &PeersFile) -> Result<Plan, String> {
        let no_cluster =
            "this node does not belong to a cluster yet: remove the file and let it join one";
        let before = last_members(self.log, self.membership)?.ok_or(no_cluster)?;
        let (last, cluster) =
            (self.last().ok_or(no_cluster)?, self.cluster.id().ok_or(no_cluster)?);
        let after = self.resolve(file, &before)?;
        let membership = encode_list(&after)?;
        let plan = Plan::new(file.canonical(), cluster, last, self.log.vote(), membership);
        self.log_plan(last, &before, &after);
        let survey = Survey {
            own: self.cluster.raft_id,
            cluster: &plan.cluster,
            target: &plan.target,
            last: (last.term, last.index),
            before: &before,
            after: &after,
        };
        let network = &self.environment.network;
        let members = [survey.before, survey.after].concat();
        network.listen(Some(Arc::new(MetadataHandler { metadata: self.metadata(last), members })));
        let client = Client::new(Arc::clone(network), Arc::clone(self.cluster));
        let verdict = survey.execute(&client).await;
        if verdict.is_err() {
            network.listen(None);
        }
        verdict.map(|()| plan)
    }

    /// The members listed in the file, with their known Raft IDs and API URLs.
    fn resolve(
        &self,
        file: &PeersFile,
        before: &[ListedMember],
    ) -> Result<Vec<ListedMember>, String> {
        let (own, own_id) = (&self.cluster.name, self.cluster.raft_id);
        let mut after = Vec::with_capacity(file.peers.len());
        for listed in &file.peers {
            let same_name = before.iter().filter(|member| member.peer.name == listed.id);
            // While a member is being replaced, two may have the same node ID: prefer the voter, then the higher Raft
            // ID.
            let Some(known) = same_name.max_by_key(|member| (member.voter, member.raft_id)) else {
                return Err(format!(
                    "node {} is not a member; the members are {}. Recover with existing members, then join new nodes",
                    listed.id,
                    names(before)
                ));
            };
            let peer = Peer {
                name: listed.id.clone(),
                raft_addr: listed.address.clone(),
                api_url: known.peer.api_url.clone(),
                replica: listed.non_voter,
                rules: known.peer.rules,
                sqlite: known.peer.sqlite,
                drain: None,
            };
            after.push(ListedMember { raft_id: known.raft_id, peer, voter: !listed.non_voter });
        }
        match after.iter().find(|member| member.peer.name == *own) {
            None => Err(format!("this node, {own}, is not in the file")),
            Some(member) if member.raft_id != own_id => Err(format!(
                "node {own} is a member with a different data directory: move this one aside, and let this node join with \
                 an empty data directory"
            )),
            Some(member) => {
                if member.peer.raft_addr != self.options.raft_addr {
                    tracing::warn!(
                        component = "store",
                        "recovery: the file lists this node at {}, but it advertises {}",
                        member.peer.raft_addr,
                        self.options.raft_addr
                    );
                }
                Ok(after)
            }
        }
    }

    fn log_plan(&self, last: EntryId, before: &[ListedMember], after: &[ListedMember]) {
        let applied = self.applied.map_or(0, |applied| applied.index);
        tracing::info!(
            component = "store",
            "recovery: the last entry is {} of term {}, and the applied index is {applied}; all entries are kept, and \
             those after {applied} take effect once the nodes in the file have elected a leader",
            last.index,
            last.term
        );
        tracing::info!(
            component = "store",
            "recovery: the members were {}, and will be {}",
            names(before),
            names(after)
        );
    }

    fn metadata(&self, last: EntryId) -> Metadata {
        Metadata {
            name: self.cluster.name.clone(),
            raft_id: self.cluster.raft_id,
            cluster: self.cluster.id(),
            api_url: self.options.api_url.clone(),
            version: self.options.api_version.clone(),
            commit_index: self.applied.map_or(0, |applied| applied.index),
            last_term: last.term,
            last_index: last.index,
            ..Metadata::default()
        }
    }

    /// Copies the files that recovery replaces. The log is not copied, because it is only appended to.
    fn back_up_files(&self, plan: &Plan) -> Result<(), OpenError> {
        let files = self.files();
        let backup_directory = self.raft(&format!("{}{}", plan::SAVED_PREFIX, plan.base().index));
        let failed = |action: &str, path: &Path, error: &std::io::Error| {
            OpenError::Recovery(format!("cannot {action} {}: {error}", path.display()))
        };
        let exists = files
            .exists(&backup_directory)
            .map_err(|error| failed("look for", &backup_directory, &error))?;
        if !exists {
            files
                .create_directory(&backup_directory)
                .map_err(|error| failed("create", &backup_directory, &error))?;
        }
        plan.store(files, &backup_directory.join(plan::SAVED_PLAN))?;
        let in_raft = ["state", "incarnation", PEERS_FILE].map(|name| self.raft(name));
        for path in in_raft.iter().chain([&self.paths.node_file]) {
            let name = path.file_name().expect("the path ends in a file name");
            if let Some(bytes) = read_small(files, path, COPY_BYTES_MAX)? {
                replace_small(files, &backup_directory.join(name), &bytes)?;
            }
        }
        tracing::info!(
            component = "store",
            "recovery: the previous vote, identity and peers file are saved in {}",
            backup_directory.display()
        );
        Ok(())
    }

    /// Executes the remaining steps of the plan.
    async fn execute(&self, plan: &Plan) -> Result<(), OpenError> {
        self.append(plan).await.map_err(OpenError::Recovery)?;
        let vote = plan.vote(self.cluster.raft_id);
        if self.log.vote() != Some(vote) {
            let saved = self.wait_until_durable(|done| self.log.save_vote(vote, done)).await;
            saved.map_err(OpenError::Recovery)?;
        }
        self.cluster.change(&plan.target).map_err(OpenError::Recovery)?;
        let path = self.raft(PEERS_FILE);
        let failed = |error: std::io::Error| {
            OpenError::Recovery(format!(
                "cannot rename {} to {PEERS_FILE_DONE}: {error}",
                path.display()
            ))
        };
        if self.files().exists(&path).map_err(failed)? {
            self.files().rename(&path, &self.raft(PEERS_FILE_DONE)).map_err(failed)?;
        }
        self.files().sync_directory(&self.paths.raft).map_err(failed)?;
        self.remove_plan()
    }

    /// Removes the plan.
    fn remove_plan(&self) -> Result<(), OpenError> {
        let path = self.raft(PLAN);
        let removed = self.files().remove(&path);
        let durable = removed.and_then(|()| self.files().sync_directory(&self.paths.raft));
        durable.map_err(|error| {
            OpenError::Recovery(format!("cannot remove {}: {error}", path.display()))
        })
    }

    async fn append(&self, plan: &Plan) -> Result<(), String> {
        let (base, entry) = (plan.base(), plan.entry());
        if self.log.state().last == Some(position(entry)) {
            return Ok(());
        }
        if self.last() != Some(base) {
            return Err("the log has changed since the recovery was planned".to_owned());
        }
        if self.log.state().last != Some(position(base)) {
            // Entries missing in the log are in the database, which must be durable before recovery relies on it.
            self.durability.ensure(base).await?;
            self.wait_until_durable(|done| self.log.purge(position(base), done)).await?;
        }
        let record = membership_record(entry, plan.membership.clone());
        self.wait_until_durable(|done| self.log.append(vec![record], done)).await
    }

    async fn undo(&self, plan: &Plan) -> Result<(), OpenError> {
        if self.log.state().last == Some(position(plan.entry())) {
            let base = Some(plan.base().index);
            let removed = self.wait_until_durable(|done| self.log.truncate_after(base, done)).await;
            removed.map_err(OpenError::Recovery)?;
        }
        self.cluster.change(&plan.cluster).map_err(OpenError::Recovery)?;
        self.remove_plan()
    }

    /// Waits until an operation of the log is durable.
    async fn wait_until_durable(
        &self,
        start: impl FnOnce(rq_storage::Completion) -> Result<(), rq_storage::Error>,
    ) -> Result<(), String> {
        match tokio::time::timeout(STORE_TIMEOUT, raft::log::wait(start)).await {
            Ok(stored) => stored.map_err(|error| error_chain(&error)),
            Err(_) => {
                Err("the disk is full or unresponsive; the recovery resumes at the next start"
                    .to_owned())
            }
        }
    }
}

/// Converts an entry id to a log position.
fn position(id: EntryId) -> Position {
    Position { term: id.term, index: id.index }
}

/// Formats members for a log line.
fn names(members: &[ListedMember]) -> String {
    let name = |ListedMember { peer, voter, .. }: &ListedMember| {
        let role = if *voter { "" } else { ", non-voter" };
        format!("{} ({}{role})", peer.name, peer.raft_addr)
    };
    members.iter().map(name).collect::<Vec<_>>().join(", ")
}
