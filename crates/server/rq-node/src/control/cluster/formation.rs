//! Makes a node part of a cluster: it bootstraps a single-node cluster, joins an existing one, or bootstraps one
//! together with other nodes (`bootstrap`). The addresses of the other nodes are fixed, or looked up in a [`Directory`]
//! before each attempt.
//!
//! # A node never changes its cluster
//! During bootstrap, a pristine node (one without a vote, log or membership) may store several cluster IDs in turn. The
//! ID becomes final (`identity`) when the node bootstraps or joins that cluster, or receives a Raft message from it.
//!
//! # New addresses
//! At start, a member announces its address to the other members and to the addresses in its flags, and they use it
//! from then on. So a quorum can form even if all nodes have new addresses. Each member then requests that the leader
//! store its address, and keeps it current (`address`). A mistyped address is replaced when the node restarts with the
//! right one.
//!
//! # Joining
//! All addresses are probed in parallel, so that several unreachable ones cost only one timeout. Those that respond get
//! a join request, one at a time; a follower redirects the request to the leader. The leader's response is final.
//! Joining is idempotent, so the same flags work for every start. A node keeps trying until its membership is committed:
//! the leader replicates to a new member at once, but the next leader may not have that entry.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    future::{BoxFuture, Either, join_all, pending, ready, select},
    stream::FuturesUnordered,
};
use rq_security::Credentials;
use tokio::time::Instant;

use crate::{
    Error,
    control::cluster::Membership,
    replication::{
        raft::handler::earlier_incarnation,
        rpc::{
            client::{CONTACT_TIMEOUT, is_from_a_node, unexpected},
            message::{Joined, Newcomer, RpcRequest, RpcResponse},
        },
    },
};

/// How many redirects to another leader a joining node follows before it gives up on an address.
const REDIRECTS_MAX: usize = 10;
/// How long the leader may take to add a node to the membership.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum time between two bootstrap attempts, plus a random jitter of up to as much.
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(300);

/// How a node becomes part of a cluster.
#[derive(Clone, Debug)]
pub enum Formation {
    /// A new node bootstraps a single-node cluster; an existing member waits for its peers.
    Alone,
    /// Joins through one of these addresses.
    Join {
        /// Internode addresses.
        addresses: Vec<String>,
        /// How many times to try all addresses.
        attempts: u64,
        /// The time between two attempts.
        interval: Duration,
        /// The credentials to join with.
        credentials: Option<Credentials>,
    },
    /// Joins an existing cluster, or bootstraps one together with other nodes.
    Together {
        /// The internode addresses of all nodes.
        addresses: Vec<String>,
        /// The number of nodes needed to bootstrap.
        expect: usize,
        /// The timeout for joining or bootstrapping.
        timeout: Duration,
        /// The credentials to join with.
        credentials: Option<Credentials>,
    },
    /// As [`Self::Together`], with addresses that are looked up before each attempt.
    Discovered {
        /// The source of the addresses.
        directory: Arc<dyn Directory>,
        /// The number of nodes needed to bootstrap. With 0, the node joins a cluster, or bootstraps a single-node
        /// cluster if the directory reports [`Lookup::NoCluster`].
        expect: usize,
        /// The timeout for joining or bootstrapping.
        timeout: Duration,
        /// The credentials to join with.
        credentials: Option<Credentials>,
    },
}

/// An external source of node addresses, such as DNS.
pub trait Directory: fmt::Debug + Send + Sync {
    /// Looks up the current addresses. Called before each attempt, so it must time out within a few seconds.
    fn lookup(&self) -> BoxFuture<'_, Lookup>;
}

/// The result of a [`Directory`] lookup.
#[derive(Clone, Debug)]
pub enum Lookup {
    /// The internode addresses of possible peers; the list may be empty.
    Nodes(Vec<String>),
    /// There is no cluster yet, and this node must bootstrap it alone.
    NoCluster,
}

/// A fixed list of addresses.
impl Directory for Vec<String> {
    fn lookup(&self) -> BoxFuture<'_, Lookup> {
        Box::pin(ready(Lookup::Nodes(self.clone())))
    }
}

impl Formation {
    fn credentials(&self) -> Option<&Credentials> {
        match self {
            Self::Alone => None,
            Self::Join { credentials, .. }
            | Self::Together { credentials, .. }
            | Self::Discovered { credentials, .. } => credentials.as_ref(),
        }
    }
}

impl Membership {
    /// See [`crate::Node::form`].
    pub(crate) async fn form(&self, formation: &Formation) -> Result<(), String> {
        // Raft reports its members only once it runs; until then every node looks pristine.
        self.replication.consensus.is_initialized().await.map_err(|error| error.to_string())?;
        self.remember_credentials(formation.credentials());
        if let Some(at_ms) = self.base.identity.removed_ms() {
            // The join flags are the same at every start, so they do not mean that a removed node should join again.
            self.state.progress.record_removed(at_ms);
            return Ok(());
        }
        self.is_joining.store(!matches!(formation, Formation::Alone), Ordering::Relaxed);
        let result = self.enter_cluster(formation).await;
        self.is_joining.store(false, Ordering::Relaxed);
        result
    }

    async fn enter_cluster(&self, formation: &Formation) -> Result<(), String> {
        match formation {
            Formation::Alone => {
                if !self.replication.consensus.is_alone() {
                    self.announce(&[], None).await;
                }
                self.start_without_join().await.map_err(|error| error.to_string())
            }
            Formation::Join { addresses, attempts, interval, credentials } => {
                self.refuse_join_of_single_node()?;
                let was_member = self.is_member();
                let mut is_refused = false;
                for attempt in 1..=*attempts {
                    match self.join_and_log(addresses, credentials.as_ref()).await {
                        Ok(()) => return Ok(()),
                        Err(JoinFailure { refused }) => is_refused = refused,
                    }
                    if self.state.health.is_stopping() {
                        return Err("stopped while joining".to_owned());
                    }
                    if let Some(reason) = self.state.health.stop_reason() {
                        return Err(reason);
                    }
                    // An existing member does not need the join to succeed; it has announced its address.
                    if self.is_member() && self.has_joined().await {
                        return Ok(());
                    }
                    if attempt < *attempts {
                        tracing::info!(
                            component = "cluster-join",
                            "failed to join cluster at {addresses:?}, sleeping {interval:?} before retry"
                        );
                        tokio::time::sleep(*interval).await;
                    }
                }
                // A member that is rejected and has no leader may belong to an abandoned cluster.
                if was_member && is_refused && self.finds_leader_after_restart().await {
                    return Ok(());
                }
                let own = self.base.identity.raft_id;
                let commit =
                    self.replication.consensus.wait_for_committed_member(own, Instant::now());
                if self.is_member() && !is_refused && (was_member || commit.await) {
                    tracing::warn!(
                        component = "cluster-join",
                        "could not join through {addresses:?}, but this node is already a member and continues as one"
                    );
                    return Ok(());
                }
                tracing::error!(
                    component = "cluster-join",
                    "failed to join cluster at {addresses:?}, after {attempts} attempt(s)"
                );
                Err(format!("failed to join cluster: gave up after {attempts} attempt(s)"))
            }
            Formation::Together { addresses, expect, timeout, credentials } => {
                let expect = self.at_least_a_majority(addresses, *expect);
                let bootstrap = self.join_or_bootstrap(addresses, expect, credentials.as_ref());
                self.with_timeout(*timeout, bootstrap).await
            }
            Formation::Discovered { directory, expect, timeout, credentials } => {
                let bootstrap = self.join_or_bootstrap(&**directory, *expect, credentials.as_ref());
                self.with_timeout(*timeout, bootstrap).await
            }
        }
    }
}

/// A join attempt failed at all addresses.
struct JoinFailure {
    /// Whether another node rejected this node, as opposed to being unreachable.
    refused: bool,
}

impl Membership {
    async fn start_without_join(&self) -> Result<(), Error> {
        if self.replication.consensus.is_initialized().await? {
            if self.replication.consensus.members().is_empty() {
                return Err(Error::Membership(
                    "this node has voted in a cluster before, but neither its log nor its database contains a \
                     membership: files are missing from its data directory. Restore the whole directory, or start \
                     with an empty one (with -join, if the other nodes are running)"
                        .to_owned(),
                ));
            }
            return self.replication.consensus.elect_if_alone().await;
        }
        if self.base.options.replica {
            return Err(Error::Membership(
                "cannot create a new non-voting node without joining it to an existing cluster"
                    .to_owned(),
            ));
        }
        self.refuse_beside_survivor().await?;
        tracing::info!(component = "store", "bootstrapping single new node");
        // Always use a new ID: the stored one may belong to a cluster that other nodes are bootstrapping without this
        // one.
        let cluster = self.new_cluster_id();
        self.base.identity.adopt(&cluster, true).map_err(Error::Membership)?;
        self.base.identity.settle(&cluster, true).map_err(Error::Membership)?;
        self.replication
            .consensus
            .bootstrap(BTreeMap::from([(self.base.identity.raft_id, self.own_peer())]))
            .await
    }

    /// Fails if a cluster knows this node, which has then lost its data. Without addresses, the node cannot wait to join.
    async fn refuse_beside_survivor(&self) -> Result<(), Error> {
        let Some(objection) = self.listen_for_survivors().await else { return Ok(()) };
        Err(Error::Membership(match self.state.health.earlier_cluster() {
            Some(cluster) => earlier_incarnation(&self.base.identity.name, &cluster),
            None => format!("this node must be started with -join: {objection}"),
        }))
    }

    /// Applies the timeout for joining or bootstrapping. An existing member waits indefinitely, because its peers may
    /// start later. So does a node that knows of a survivor, because a restart would forget it.
    async fn with_timeout(
        &self,
        timeout: Duration,
        bootstrap: impl Future<Output = Result<(), String>>,
    ) -> Result<(), String> {
        let mut bootstrap = pin!(bootstrap);
        match tokio::time::timeout(timeout, &mut bootstrap).await {
            Ok(result) => result,
            Err(_) if self.is_member() => {
                tracing::warn!(
                    component = "cluster-bootstrap",
                    "no leader after {timeout:?}: this node is already a member and keeps waiting for its peers"
                );
                bootstrap.await
            }
            Err(_) if self.bootstrap_objection().is_some() => bootstrap.await,
            Err(_) => Err("boot timeout".to_owned()),
        }
    }

    /// Whether this node has a leader and a committed membership. Waits briefly for the commit.
    async fn has_joined(&self) -> bool {
        let deadline = Instant::now() + CONTACT_TIMEOUT;
        self.replication.consensus.leader().is_some()
            && self
                .replication
                .consensus
                .wait_for_committed_member(self.base.identity.raft_id, deadline)
                .await
    }

    /// Waits for an election. Restarted members hold none until the lease of their last leader has ended.
    async fn finds_leader_after_restart(&self) -> bool {
        let timeout = self.replication.consensus.timeouts().leader_contact_max * 3;
        tokio::time::timeout(timeout, self.leader_known()).await.is_ok() && self.has_joined().await
    }

    /// Whether this node is a member of a multi-node cluster, according to its own log.
    fn is_member(&self) -> bool {
        let members = self.replication.consensus.members();
        members.len() > 1
            && members.iter().any(|member| member.raft_id == self.base.identity.raft_id)
    }

    /// Refuses to join if this node is a single-node cluster, because joining would discard its data.
    fn refuse_join_of_single_node(&self) -> Result<(), String> {
        let members = self.replication.consensus.members();
        if let [only] = members.as_slice()
            && only.raft_id == self.base.identity.raft_id
        {
            return Err("node is the only node in a single-node cluster, joining other clusters not supported: it \
                 would lose its data. Remove -join from its flags, or move its data directory aside if that data is no longer \
                 needed"
                .to_owned());
        }
        Ok(())
    }

    /// Tries all addresses once, and logs a line for each that failed.
    async fn join_and_log(
        &self,
        addresses: &[String],
        credentials: Option<&Credentials>,
    ) -> Result<(), JoinFailure> {
        let failures = match self.join_and_announce(addresses, credentials).await {
            Ok(at) => {
                tracing::info!(component = "cluster-join", "successfully joined cluster at {at}");
                return Ok(());
            }
            Err(failures) => failures,
        };
        let refused = failures.iter().any(|(_, error)| matches!(error, Error::Membership(_)));
        for (address, error) in failures {
            let hint = join_as_hint(&error, credentials);
            tracing::warn!(
                component = "cluster-join",
                "failed to join via node at {address}: {}{hint}",
                error_without_address(&address, &error)
            );
        }
        Err(JoinFailure { refused })
    }

    /// Like [`Self::join_and_log`], but does not log addresses that are not reachable yet.
    async fn join_quietly(
        &self,
        addresses: &[String],
        credentials: Option<&Credentials>,
    ) -> Result<(), JoinFailure> {
        let failures = match self.join_and_announce(addresses, credentials).await {
            Ok(at) => {
                tracing::info!(
                    component = "cluster-bootstrap",
                    "succeeded directly joining cluster via node at {at} as {}",
                    if self.base.options.replica { "NON_VOTER" } else { "VOTER" }
                );
                return Ok(());
            }
            Err(failures) => failures,
        };
        // A node that is starting, or that rejects the connection, may have data.
        let refused = failures.iter().any(|(_, error)| is_refusal(error) || is_from_a_node(error));
        for (address, error) in failures {
            if !matches!(error, Error::Unreachable(_) | Error::LeaderNotFound | Error::NotOpen) {
                self.base.log_limit.warn(
                    "cluster-bootstrap",
                    &format!(
                        "joining via node at {address} was refused: {error}{}",
                        join_as_hint(&error, credentials)
                    ),
                );
            }
        }
        Err(JoinFailure { refused })
    }

    /// Joins through any of the addresses, and announces this node to them in parallel. Returns the address of the
    /// leader that accepted it, or the error of each address.
    async fn join_and_announce(
        &self,
        addresses: &[String],
        credentials: Option<&Credentials>,
    ) -> Result<String, Vec<(String, Error)>> {
        let announcing = pin!(self.announce(addresses, credentials));
        let joining = pin!(self.join_through(addresses, credentials));
        match select(joining, announcing).await {
            Either::Left((Ok(at), _)) => Ok(at),
            Either::Left((failed, announcing)) => {
                announcing.await;
                failed
            }
            Either::Right(((), joining)) => joining.await,
        }
    }

    async fn join_through(
        &self,
        addresses: &[String],
        credentials: Option<&Credentials>,
    ) -> Result<String, Vec<(String, Error)>> {
        let probes = addresses.iter().map(|address| async move {
            (address, self.replication.client.metadata(address, CONTACT_TIMEOUT).await)
        });
        let mut probes: FuturesUnordered<_> = probes.collect();
        let mut unreachable = BTreeSet::new();
        let mut failures = Vec::new();
        while let Some((address, probe)) = probes.next().await {
            let joined = match probe {
                Ok(metadata) => {
                    let joined = self.join_at(address, credentials, &mut unreachable).await;
                    // A rejection by a leader is an error in the configuration, for which the timeout applies.
                    if joined.as_ref().is_err_and(|error| !(metadata.leads && is_refusal(error))) {
                        self.record_if_survivor(address, &metadata);
                    }
                    joined
                }
                Err(error) => Err(error),
            };
            match joined {
                Ok(at) => return Ok(at),
                Err(error) => failures.push((address.clone(), error)),
            }
        }
        Err(failures)
    }

    /// Sends a join request to `address` and follows redirects, except to nodes that were `unreachable` in this
    /// attempt. Returns the address of the leader that accepted this node.
    pub(crate) async fn join_at(
        &self,
        address: &str,
        credentials: Option<&Credentials>,
        unreachable: &mut BTreeSet<String>,
    ) -> Result<String, Error> {
        let mut at = address.to_owned();
        for _ in 0..REDIRECTS_MAX {
            let request = RpcRequest::Join(self.newcomer().await?);
            match self
                .replication
                .client
                .call(&at, request, credentials.cloned(), JOIN_TIMEOUT)
                .await
            {
                Ok(RpcResponse::Joined(Joined { cluster, already: _ })) => {
                    let pristine = !self.replication.consensus.is_initialized().await?;
                    self.base.identity.settle(&cluster, pristine).map_err(Error::Membership)?;
                    return Ok(at);
                }
                Ok(RpcResponse::Excluded(reason)) => {
                    self.exclude_itself(&reason);
                    return Err(Error::Membership(reason));
                }
                Ok(other) => return Err(unexpected(&at, &other)),
                Err(Error::NotLeader { leader: Some(leader) }) => {
                    if unreachable.contains(&leader.raft_addr) {
                        let message = format!("the leader at {} is unreachable", leader.raft_addr);
                        return Err(Error::Unreachable(message.into()));
                    }
                    at = leader.raft_addr;
                }
                Err(error) => {
                    if matches!(error, Error::Unreachable(_) | Error::OutcomeUnknown(_)) {
                        unreachable.insert(at);
                    }
                    return Err(error);
                }
            }
        }
        Err(Error::Membership("max redirects exceeded".to_owned()))
    }

    /// How this node describes itself to others.
    pub(crate) async fn newcomer(&self) -> Result<Newcomer, Error> {
        let member = self.replication.consensus.is_initialized().await?;
        Ok(Newcomer {
            name: self.base.identity.name.clone(),
            raft_id: self.base.identity.raft_id,
            raft_addr: self.base.options.raft_addr.clone(),
            api_url: self.base.options.api_url.clone(),
            replica: self.base.options.replica,
            rules: self.rules(),
            sqlite: self.base.environment.sqlite_field(),
            cluster: self.base.identity.id().filter(|_| member),
            process: Some(self.process),
        })
    }

    async fn join_or_bootstrap(
        &self,
        directory: &dyn Directory,
        expect: usize,
        credentials: Option<&Credentials>,
    ) -> Result<(), String> {
        self.candidates.expect(expect);
        loop {
            if self.state.health.is_stopping() {
                return Err("stopped while forming a cluster".to_owned());
            }
            if let Some(reason) = self.state.health.stop_reason() {
                return Err(reason);
            }
            if !self.has_moved() && self.has_joined().await {
                return Ok(());
            }
            let is_led = self.replication.consensus.leader().is_some();
            let lookup = tokio::select! {
                biased;
                lookup = directory.lookup() => lookup,
                // A member that is in contact with its leader needs no addresses.
                () = self.leader_known(), if !is_led => continue,
            };
            let addresses = match lookup {
                Lookup::Nodes(addresses) => addresses,
                Lookup::NoCluster if self.listen_for_survivors().await.is_some() => Vec::new(),
                Lookup::NoCluster => {
                    return self.start_without_join().await.map_err(|error| error.to_string());
                }
            };
            let Err(JoinFailure { refused }) = self.join_quietly(&addresses, credentials).await
            else {
                return Ok(());
            };
            self.candidates.expect(self.founders_needed(&addresses, expect).await);
            self.candidates.set_addresses(addresses);
            if let Some(objection) = self.bootstrap_objection() {
                self.base.log_limit.warn("cluster-bootstrap", &objection);
            } else if refused {
                let reason =
                    "no cluster is created while a listed node is starting or rejects this one";
                self.base.log_limit.log_info("cluster-bootstrap", reason);
            } else if let Some(shortfall) =
                self.candidates.shortfall().filter(|_| !self.is_member())
            {
                self.base.log_limit.log_info("cluster-bootstrap", &shortfall);
            } else if !self.base.options.replica
                && let Err(error) = self.bootstrap_if_ready(credentials).await
            {
                tracing::info!(component = "cluster-bootstrap", "not bootstrapped yet: {error}");
            }
            let random = self.base.environment.random_below(ATTEMPT_INTERVAL);
            let changed = self.leader_known();
            drop(tokio::time::timeout(ATTEMPT_INTERVAL + random, changed).await);
        }
    }

    /// The number of nodes needed to bootstrap: the expected number, but at least a majority of the listed addresses.
    /// With fewer, a split brain would be possible.
    fn at_least_a_majority(&self, addresses: &[String], expect: usize) -> usize {
        let mut named: BTreeSet<&str> = addresses.iter().map(String::as_str).collect();
        named.insert(&self.base.options.raft_addr);
        let majority = named.len() / 2 + 1;
        if expect < majority {
            tracing::warn!(
                component = "cluster-bootstrap",
                "-bootstrap-expect {expect} could split the {} listed nodes into two clusters; waiting for {majority} \
                 nodes instead",
                named.len()
            );
        }
        expect.max(majority)
    }

    /// Like [`Self::at_least_a_majority`], for discovered addresses. These may be stale, belong to read replicas, or be
    /// duplicates, so only reachable bootstrap candidates count.
    async fn founders_needed(&self, addresses: &[String], expect: usize) -> usize {
        if expect == 0 || expect > addresses.len() / 2 {
            return expect;
        }
        let probes = addresses
            .iter()
            .map(|address| self.replication.client.metadata(address, CONTACT_TIMEOUT));
        let others = join_all(probes).await.into_iter().flatten().filter(|other| other.bootstraps);
        let all: BTreeSet<_> =
            others.map(|other| other.raft_id).chain([self.base.identity.raft_id]).collect();
        expect.max(all.len() / 2 + 1)
    }

    /// Waits until a leader is known. Never returns on a node that has stopped.
    pub(crate) async fn leader_known(&self) {
        let mut changes = self.replication.consensus.changes();
        while self.replication.consensus.leader().is_none() {
            if !changes.next().await {
                pending::<()>().await;
            }
        }
    }
}

fn is_refusal(error: &Error) -> bool {
    matches!(error, Error::Membership(_) | Error::Unauthorized(_))
}

/// The text of an error without its address prefix, for a message that already names the address.
fn error_without_address(address: &str, error: &Error) -> String {
    let message = error.to_string();
    let rest = message.strip_prefix(address).and_then(|rest| rest.strip_prefix(": "));
    rest.map_or_else(|| message.clone(), str::to_owned)
}

/// What to append to the error of a join that was not authorized.
fn join_as_hint(error: &Error, credentials: Option<&Credentials>) -> &'static str {
    match (error, credentials) {
        (Error::Unauthorized(_), None) => " (did you forget to set -join-as?)",
        (Error::Unauthorized(_), Some(_)) => {
            " (check the password and the join permission of the -join-as user)"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_prefix_is_stripped_from_an_error() {
        for (message, expected) in [
            ("a:4002: connection refused", "connection refused"),
            ("b:4002: connection refused", "b:4002: connection refused"),
            ("a:40021: connection refused", "a:40021: connection refused"),
            ("the leader, a:4002, does not answer", "the leader, a:4002, does not answer"),
        ] {
            assert_eq!(
                error_without_address("a:4002", &Error::Unreachable(message.into())),
                expected
            );
        }
    }
}
