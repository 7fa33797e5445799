//! Handles requests from other nodes: checks each, and passes it to Raft or to the responsible component.
//!
//! # Permissions
//! Requests to read data or the status, write data or change the cluster carry the *client's* credentials. This node
//! checks them against its own credentials file, as if the client had connected here. Requests for data must also come
//! from a member of the same cluster. Any node may ask for this node's metadata. Content that takes more memory than its
//! bytes is decoded only after these checks (`rpc::statements`).
//!
//! # Timeouts
//! A request says how long its sender waits. After that time a read is cancelled, and so is a write that was not
//! proposed yet. A write already proposed continues, but this node no longer waits for it.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_history::Origin;
use rq_security::{Access, Credentials, Permission};
use rq_sql::Rights;
use rq_text::peer::PeerFailure;
use rq_transport::{Handler, IdentityProbe, Lane};

use crate::{
    ClientScope, Error, Node, RequestKind,
    api::node::Inner,
    base::compatibility::{PREVIOUS_RULES, incomplete_upgrade},
    base::{
        call_kind::{PROBE, RAFT, SERVICE},
        command::{
            step::{ReplacementStep, StepMessage},
            tag::Tag,
        },
        memory::decoded_bytes,
        observe::metrics::Metrics,
    },
    control::{ControlLayer, cancelling::interrupt, cluster::membership::JoinPermission},
    replication::{
        raft::{Peer, handler::RaftHandler},
        rpc::{
            client::identity_probe,
            long_entry::EntryQuery,
            message::{
                BootstrapProposal, DirectLoadStep, Envelope, LoadStep, Newcomer, Repair, Results,
                RpcRequest, RpcResponse, SetVote, StepDown, TaggedWrite,
            },
            shrink::FileQuery,
            statements::{EncodedRequest, RequestLimits},
        },
        snapshot::Receiver,
    },
    serving::load::LoadCondition,
    serving::{
        ServingLayer,
        read::ROUND_TIMEOUT,
        transaction::protocol::{LeaderCall, Reply},
    },
    state_machine::{apply::unlogged::UnloggedMarker, cdc::excerpt::Wanted},
};

/// How long before its sender's deadline a forwarded write stops waiting to be proposed.
const RESPONSE_MARGIN: Duration = Duration::from_millis(250);

/// Handles requests from other nodes.
pub(crate) struct Service {
    inner: Weak<Inner>,
    raft: Arc<RaftHandler>,
    receiver: Receiver,
}

impl Service {
    pub(crate) fn new(inner: &Arc<Inner>, raft: RaftHandler, receiver: Receiver) -> Self {
        Self { inner: Arc::downgrade(inner), raft: Arc::new(raft), receiver }
    }
}

impl Handler for Service {
    fn identity_probe(&self, address: &str) -> Option<IdentityProbe> {
        let inner = self.inner.upgrade()?;
        let members = inner.replication.consensus.members().into_iter().filter(|member| {
            let stored = &member.peer.raft_addr;
            stored == address || inner.base.identity.address(member.raft_id, stored) == address
        });
        identity_probe(members.map(|member| member.raft_id).collect())
    }

    fn check_previous_release(&self) -> Result<(), PeerFailure> {
        let Some(inner) = self.inner.upgrade() else { return Ok(()) };
        let members = inner.replication.consensus.members();
        match members.iter().find(|member| member.peer.rules < PREVIOUS_RULES) {
            Some(lagging) => Err(incomplete_upgrade(&lagging.peer.name)),
            None => Ok(()),
        }
    }

    fn handle(&self, lane: Lane, mut request: Bytes) -> BoxFuture<'static, Bytes> {
        if lane == Lane::Bulk {
            return self.receiver.handle(request);
        }
        if request.is_empty() {
            return Box::pin(std::future::ready(Bytes::new()));
        }
        let kind = request.split_to(1)[0];
        match kind {
            RAFT => {
                let raft = Arc::clone(&self.raft);
                Box::pin(async move { raft.handle(request).await })
            }
            PROBE => Box::pin(std::future::ready(Bytes::from_static(&[PROBE]))),
            SERVICE => {
                let inner = self.inner.upgrade();
                Box::pin(async move {
                    let results =
                        inner.as_ref().map(|inner| Arc::clone(&inner.base.memory.results));
                    let mut scope = ClientScope::default();
                    let response = match (inner, Envelope::decode(request)) {
                        (_, Err(reason)) => malformed_request(&reason).into(),
                        (None, Ok(_)) => Error::ShuttingDown.into(),
                        (Some(inner), Ok(mut request)) => {
                            scope = ClientScope::new(request.origin.take());
                            if request.is_admitted {
                                scope.mark_admitted();
                            }
                            let response = scope.run(Node { inner }.handle(request)).await;
                            response.unwrap_or_else(RpcResponse::from)
                        }
                    };
                    let bytes = response.encode_with(scope.writes());
                    match results {
                        Some(results) => results.track(bytes),
                        None => bytes,
                    }
                })
            }
            _ => Box::pin(std::future::ready(Bytes::new())),
        }
    }
}

fn load_step(message: StepMessage) -> Result<ReplacementStep, Error> {
    ReplacementStep::try_from(message).map_err(|reason| malformed_request(&reason))
}

fn malformed_request(reason: &str) -> Error {
    let message = format!("malformed request: {reason}");
    if reason == Envelope::UNKNOWN_OPERATION {
        Error::UnknownCall(message)
    } else {
        Error::internal(message)
    }
}

/// The permissions that an operation requires, and its name in the message "remote … not authorized".
struct RequiredPermissions {
    name: &'static str,
    permissions: &'static [Permission],
}

fn required_permissions(operation: &RpcRequest) -> Option<RequiredPermissions> {
    let (name, permissions): (_, &'static [Permission]) = match operation {
        RpcRequest::Metadata(())
        | RpcRequest::ReadIndex(())
        | RpcRequest::Settle(())
        | RpcRequest::Reach(_)
        | RpcRequest::File(_)
        | RpcRequest::Archived(_) => {
            return None;
        }
        // The database goes to the address of a member, as a snapshot would.
        RpcRequest::Repair(_) => return None,
        // The request names the random number of a load that was permitted, which only members know.
        RpcRequest::DirectLoad(_) => return None,
        // Neither changes data, and only members know the random ID of a transaction.
        RpcRequest::EndTransaction(_) | RpcRequest::Barrier(()) => return None,
        // The announcement only makes some queries run on the leader.
        RpcRequest::LosingStatements(_) => return None,
        // The notice only changes the wording of a report.
        RpcRequest::Notice(_) => return None,
        // The revocation only makes a write fail that its sender no longer waits for.
        RpcRequest::Revoke(_) => return None,
        // SQL runs with the caller's rights, which are determined before it is decoded.
        RpcRequest::Execute(_)
        | RpcRequest::Query(_)
        | RpcRequest::Unified(_)
        | RpcRequest::Tagged(_)
        | RpcRequest::Session(_)
        | RpcRequest::Transaction(_) => return None,
        // The permission depends on whether it joins as a voter.
        RpcRequest::Join(_) => return None,
        RpcRequest::Notify(_) | RpcRequest::Bootstrap(_) => ("notify", &[Permission::Join]),
        // A node that may join receives the whole database anyway.
        RpcRequest::Changes(_) => ("fetch changes", &[Permission::Join]),
        RpcRequest::Status(_) => ("status", &[Permission::Status]),
        RpcRequest::Statements(false) => ("statements", &[Permission::Query, Permission::Status]),
        RpcRequest::Statements(true) => ("reset statements", &[Permission::LeaderOps]),
        RpcRequest::Interrupt(_) => ("cancel", &[Permission::LeaderOps]),
        RpcRequest::Mount(call) if call.only_reads() => ("mount", &[Permission::MountReadOnly]),
        RpcRequest::Mount(_) => ("mount", &[Permission::Mount]),
        // The permission depends on the name and the operation.
        RpcRequest::Directory(_) => return None,
        // The HTTP server checks the credentials in the request.
        RpcRequest::Relay(_) => return None,
        // The permissions depend on the write.
        RpcRequest::HistoryPage(_) | RpcRequest::HistoryChunk(_) | RpcRequest::Undo(_) => {
            return None;
        }
        RpcRequest::ForgetHistory(_) => ("forget history", &[Permission::Load]),
        RpcRequest::Shrink(_) => ("shrink", &[Permission::Execute]),
        RpcRequest::Load(_) => ("load", &[Permission::Load]),
        RpcRequest::Remove(_) => ("remove node", &[Permission::Remove]),
        RpcRequest::StepDown(_) => ("stepdown", &[Permission::LeaderOps]),
        RpcRequest::SetVote(SetVote { votes: true, .. }) => ("promote", &[Permission::Promote]),
        RpcRequest::SetVote(_) => ("demote", &[Permission::Demote]),
    };
    Some(RequiredPermissions { name, permissions })
}

/// Counts a request by its type.
fn count(metrics: &Metrics, operation: &RpcRequest) {
    let counter = match operation {
        RpcRequest::Archived(_)
        | RpcRequest::Changes(_)
        | RpcRequest::Repair(_)
        | RpcRequest::Transaction(_)
        | RpcRequest::Session(_)
        | RpcRequest::EndTransaction(_)
        | RpcRequest::LosingStatements(_)
        | RpcRequest::Notice(_)
        | RpcRequest::Barrier(())
        | RpcRequest::Settle(())
        | RpcRequest::Revoke(_)
        | RpcRequest::Status(_)
        | RpcRequest::Statements(_)
        | RpcRequest::Relay(_)
        | RpcRequest::Mount(_)
        | RpcRequest::Directory(_)
        | RpcRequest::HistoryPage(_)
        | RpcRequest::HistoryChunk(_)
        | RpcRequest::Undo(_)
        | RpcRequest::ForgetHistory(_)
        | RpcRequest::Reach(_)
        | RpcRequest::Interrupt(_)
        | RpcRequest::Shrink(_)
        | RpcRequest::File(_)
        | RpcRequest::DirectLoad(_) => return,
        RpcRequest::Metadata(()) => &metrics.metadata_rpcs,
        RpcRequest::Execute(_) | RpcRequest::Tagged(TaggedWrite { unified: false, .. }) => {
            &metrics.execute_rpcs
        }
        RpcRequest::Query(_) => &metrics.query_rpcs,
        RpcRequest::Unified(_) | RpcRequest::Tagged(_) => &metrics.unified_rpcs,
        RpcRequest::ReadIndex(()) => &metrics.read_index_rpcs,
        RpcRequest::Join(_) => &metrics.join_rpcs,
        RpcRequest::Notify(_) | RpcRequest::Bootstrap(_) => &metrics.notify_rpcs,
        RpcRequest::Load(_) => &metrics.load_rpcs,
        RpcRequest::Remove(_) | RpcRequest::SetVote(_) => &metrics.remove_rpcs,
        RpcRequest::StepDown(_) => &metrics.step_down_rpcs,
    };
    counter.add(1);
}

impl Node {
    /// Handles a request from another node.
    async fn handle(&self, envelope: Envelope) -> Result<RpcResponse, Error> {
        let Envelope { cluster, credentials, time_left, operation, .. } = envelope;
        let inner = self.open_inner()?;
        count(&inner.base.metrics, &operation);
        let is_for_members = match &operation {
            RpcRequest::Metadata(())
            | RpcRequest::Join(_)
            | RpcRequest::Notify(_)
            | RpcRequest::Bootstrap(_) => false,
            // A member that has restarted with an empty disk belongs to no cluster, and its status shows that.
            RpcRequest::Status(_) | RpcRequest::Relay(_) => inner.base.identity.id().is_some(),
            _ => true,
        };
        if is_for_members {
            inner.check_cluster(cluster.as_deref())?;
        }
        if let RpcRequest::DirectLoad(DirectLoadStep { to, .. })
        | RpcRequest::Reach(EntryQuery { to, .. })
        | RpcRequest::File(FileQuery { to, .. })
        | RpcRequest::Interrupt(EntryQuery { to, .. }) = operation
            && to != inner.base.identity.raft_id
        {
            return Err(malformed_request("it is for another node"));
        }
        if operation != RpcRequest::Metadata(()) {
            inner.base.options.check_own_database()?;
        }
        if let Some(need) = required_permissions(&operation) {
            for permission in need.permissions {
                inner.permit(credentials.as_ref(), *permission, need.name).await?;
            }
        }
        let Some(time) = time_left.filter(|_| operation.accesses_data()) else {
            return self.run_operation(operation, credentials, None).await;
        };
        let has_effect = operation.has_effect();
        match tokio::time::timeout(time, self.run_operation(operation, credentials, Some(time)))
            .await
        {
            Ok(response) => response,
            // The request may have been proposed just in time.
            Err(_) if has_effect => {
                Err(Error::OutcomeUnknown("the client's timeout has expired".to_owned()))
            }
            Err(_) => Err(Error::DeadlineExceeded),
        }
    }

    /// Runs a request that another node has forwarded.
    async fn run_forwarded(
        &self,
        kind: RequestKind,
        bytes: Bytes,
        tag: Option<Tag>,
        credentials: Option<&Credentials>,
        time_left: Option<Duration>,
    ) -> Result<RpcResponse, Error> {
        let inner = self.open_inner()?;
        let (rights, may_load) = inner.forwarded_rights(kind, credentials).await?;

        let limits = &inner.base.options.limits;
        let most =
            RequestLimits { statements: limits.statements_max, parameters: limits.parameters_max };
        // Decoding copies the request.
        drop(inner.base.memory.admit(bytes.len())?);
        let mut request = EncodedRequest { kind, bytes }
            .decode(most, rights, may_load)
            .map_err(|reason| malformed_request(&reason))?;
        let _reservation = inner.base.memory.admit(decoded_bytes(&request.statements))?;
        if request.kind != RequestKind::Query {
            // The sender must hear that a write was not proposed before it gives up.
            let margin = RESPONSE_MARGIN + inner.replication.consensus.round_trips(2);
            let time_left = time_left.map(|time| time - margin.min(time / 2));
            request.timeout = request.timeout.into_iter().chain(time_left).min();
        }
        let (results, served) =
            inner.run_here(request, tag, ROUND_TIMEOUT).await?.collect().await?;
        Ok(RpcResponse::Results(Results::new(results, served.level, served.index)))
    }

    #[expect(clippy::too_many_lines, reason = "a table with one arm for each request")]
    async fn run_operation(
        &self,
        operation: RpcRequest,
        credentials: Option<Credentials>,
        time_left: Option<Duration>,
    ) -> Result<RpcResponse, Error> {
        let inner = self.open_inner()?;
        let ServingLayer { writes, reads, loads, hosting, transactions, shrinks, .. } =
            &*inner.serving;
        let ControlLayer { membership, checks, .. } = &*inner.control;

        let run = |kind, bytes, tag| {
            self.run_forwarded(kind, bytes, tag, credentials.as_ref(), time_left)
        };
        match operation {
            RpcRequest::Metadata(()) => Ok(inner.serve_metadata()),
            RpcRequest::Execute(bytes) => run(RequestKind::Execute, bytes, None).await,
            RpcRequest::Query(bytes) => run(RequestKind::Query, bytes, None).await,
            RpcRequest::Unified(bytes) => run(RequestKind::Unified, bytes, None).await,
            RpcRequest::Tagged(TaggedWrite { tag, unified, request }) => {
                let kind = if unified { RequestKind::Unified } else { RequestKind::Execute };
                run(kind, request, Some(tag)).await
            }
            RpcRequest::Revoke(tag) => writes.revoke(tag).await.map(RpcResponse::Index),
            RpcRequest::Transaction(bytes) => inner.serve_transaction(bytes, credentials).await,
            RpcRequest::Session(bytes) => inner.serve_session(bytes, credentials).await,
            RpcRequest::Mount(call) => hosting.serve_mount(call).await.map(RpcResponse::Mount),
            RpcRequest::Directory(call) => inner.serve_directory(call, credentials).await,
            RpcRequest::Relay(call) => inner.serve_relay(call).await,
            RpcRequest::HistoryPage(_) | RpcRequest::HistoryChunk(_) | RpcRequest::Undo(_) => {
                Box::pin(inner.serve_history(operation, credentials)).await
            }
            RpcRequest::ForgetHistory(time) => inner.forget_here(time).await.map(RpcResponse::Done),
            RpcRequest::Shrink(call) => {
                Box::pin(shrinks.run(call, credentials)).await.map(RpcResponse::Shrink)
            }
            RpcRequest::File(query) => {
                Ok(RpcResponse::File(shrinks.file_report(query.truncates).await))
            }
            RpcRequest::Status(id) => inner.serve_status(&id),
            RpcRequest::Statements(resets) => Ok(self.serve_statements(resets)),
            RpcRequest::EndTransaction(id) => {
                transactions.release_here(id).await;
                Ok(RpcResponse::Done(()))
            }
            RpcRequest::Notice(content) => {
                inner.replication.receive_notice(&content);
                Ok(RpcResponse::Done(()))
            }
            RpcRequest::LosingStatements(statements) => {
                transactions.starvation.note_announcement(&statements.hashes);
                Ok(RpcResponse::Done(()))
            }
            RpcRequest::Settle(()) => reads.settle_here().await.map(RpcResponse::Done),
            RpcRequest::Barrier(()) => {
                inner.replication.consensus.barrier().await.map(|_| RpcResponse::Done(()))
            }
            RpcRequest::ReadIndex(()) => {
                inner.state.health.check_has_initial_database()?;
                inner.read_index().await.map(RpcResponse::Index)
            }
            RpcRequest::Reach(query) => Ok(reads.passing.report(query.index).await.into()),
            RpcRequest::Interrupt(query) => Ok(interrupt(reads, query.index).await.into()),
            RpcRequest::Join(newcomer) => {
                let may = inner.permit_join(&newcomer, credentials.as_ref()).await?;
                let user = match &credentials {
                    Some(credentials) => inner.verified_user(credentials).await,
                    None => None,
                };
                let origin = user.map(|user| Origin { user, ..Origin::default() });
                ClientScope::new(origin).run(membership.join(newcomer, may)).await
            }
            RpcRequest::Notify(newcomer) => membership.notified(newcomer).await,
            RpcRequest::Bootstrap(BootstrapProposal { founder, cluster, name, raft_id }) => {
                let accepted = membership.accept_bootstrap(founder, &cluster, (&name, raft_id));
                accepted.await.map(RpcResponse::Done)
            }
            RpcRequest::Load(LoadStep { step, unless_changed, is_restore, client }) => {
                let condition = unless_changed.map(|mark| LoadCondition { mark, is_restore });
                loads.step_for(client, load_step(step)?, condition).await.map(RpcResponse::Index)
            }
            RpcRequest::DirectLoad(DirectLoadStep { step, begun, holders, .. }) => {
                let marker = UnloggedMarker { begun, holders };
                loads.take_direct(load_step(step)?, marker).await.map(RpcResponse::Done)
            }
            RpcRequest::Archived(index) => {
                Ok(RpcResponse::Index(inner.base.archived.wait(index).await))
            }
            RpcRequest::Changes(wanted) => inner.read_changes(wanted).await,
            RpcRequest::Repair(Repair { raft_id, index }) => {
                Box::pin(checks.send_for_repair(raft_id, index)).await.map(RpcResponse::Done)
            }
            RpcRequest::Remove(name) => membership.remove_here(&name).await.map(RpcResponse::Done),
            RpcRequest::StepDown(StepDown { target }) => inner
                .control
                .leadership
                .step_down_here(target.as_deref())
                .await
                .map(RpcResponse::Done),
            RpcRequest::SetVote(SetVote { name, votes }) => {
                inner.set_vote_here(&name, votes).await.map(RpcResponse::Done)
            }
        }
    }
}

impl Inner {
    fn serve_metadata(&self) -> RpcResponse {
        self.base.metrics.metadata_responses.add(1);
        RpcResponse::Metadata(self.metadata())
    }

    async fn serve_transaction(
        &self,
        bytes: Bytes,
        credentials: Option<Credentials>,
    ) -> Result<RpcResponse, Error> {
        self.base.authorize(credentials.as_ref(), Access::READ_WRITE, "Request").await?;
        let call = LeaderCall::decode(bytes).map_err(|reason| malformed_request(&reason))?;
        if call.holds_lock {
            self.permit(credentials.as_ref(), Permission::Load, "/lock/hold/").await?;
        }
        let reply = Box::pin(self.serving.transactions.serve(call, credentials.as_ref())).await;
        Reply::encode(reply).map(RpcResponse::Transaction)
    }

    async fn read_index(&self) -> Result<u64, Error> {
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        self.serving.reads.confirmations.join().await
    }

    async fn read_changes(&self, wanted: Wanted) -> Result<RpcResponse, Error> {
        let changes = Arc::clone(&self.state.changes);
        let read = tokio::task::spawn_blocking(move || changes.excerpt(wanted)).await;
        let failed = |error| Error::internal(format!("reading changes: {error}"));
        read.map_err(|_| Error::ShuttingDown)?.map(RpcResponse::Changes).map_err(failed)
    }

    /// Checks that the sender belongs to this cluster, because only members may access data.
    fn check_cluster(&self, theirs: Option<&str>) -> Result<(), Error> {
        match theirs {
            Some(theirs) if self.base.identity.is(theirs) => Ok(()),
            _ => Err(Error::Membership(format!(
                "the requesting node is not in the cluster of {}",
                self.base.identity.name
            ))),
        }
    }

    /// Checks that the caller has a permission.
    ///
    /// # Errors
    /// The caller lacks it, or too many passwords are being verified.
    pub(crate) async fn permit(
        &self,
        credentials: Option<&Credentials>,
        access: impl Into<Access>,
        name: &str,
    ) -> Result<(), Error> {
        self.base.authorize(credentials, access.into(), name).await.map(drop)
    }

    /// The rights for forwarded statements, and whether the caller could send them as a load instead.
    async fn forwarded_rights(
        &self,
        kind: RequestKind,
        credentials: Option<&Credentials>,
    ) -> Result<(Rights, bool), Error> {
        let (access, name) = match kind {
            RequestKind::Execute => (Access::WRITE, "Execute"),
            RequestKind::Query => (Access::READ, "query"),
            RequestKind::Unified => (Access::READ_WRITE, "Request"),
        };
        let rights = self.base.authorize(credentials, access, name).await;
        if kind == RequestKind::Execute
            && rights != Ok(Rights::Unrestricted)
            && self.permit(credentials, Permission::Load, name).await.is_ok()
        {
            return Ok((rights.unwrap_or_else(|_| Rights::none()), true));
        }
        Ok((rights?, false))
    }

    /// Checks that the caller may add this node. For a read replica, either name of the permission is accepted.
    ///
    /// # Errors
    /// The caller may not, or too many passwords are being verified.
    async fn permit_join(
        &self,
        newcomer: &Newcomer,
        credentials: Option<&Credentials>,
    ) -> Result<JoinPermission, Error> {
        let members = self.replication.consensus.members();
        let known = members.iter().find(|member| member.raft_id == newcomer.raft_id);
        let Newcomer { rules, sqlite, .. } = *newcomer;
        if known.is_some_and(|known| {
            (known.peer.rules < rules || (known.peer.rules == rules && known.peer.sqlite != sqlite))
                && newcomer.peer() == Peer { rules, sqlite, drain: None, ..known.peer.clone() }
        }) {
            // An existing member is only announcing newer rules or another SQLite.
            return Ok(JoinPermission::Everybody);
        }
        let all = self.permit(credentials, Permission::Join, "join").await;
        if !newcomer.replica || !matches!(all, Err(Error::Unauthorized(_))) {
            return all.map(|()| JoinPermission::Everybody);
        }
        let mut replicas = self.permit(credentials, Permission::JoinReadOnly, "join").await;
        if matches!(replicas, Err(Error::Unauthorized(_))) {
            replicas = self.permit(credentials, Permission::JoinReadReplica, "join").await;
        }
        replicas.map(|()| JoinPermission::Replicas)
    }
}
