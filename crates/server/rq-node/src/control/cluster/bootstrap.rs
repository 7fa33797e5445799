//! Bootstraps a cluster together with other nodes (`-bootstrap-expect`).
//!
//! # Protocol
//! Nodes announce themselves to each other repeatedly. Once the expected number of candidates is known, the one with
//! the smallest node ID becomes the *founder*: it sends each of the others a proposal with a new cluster ID. A pristine
//! node (one without a vote, log or membership) accepts one founder at a time ([`AGREEMENT_TTL`]), stores the cluster
//! ID durably, and from then on accepts Raft messages only from that cluster. The cluster is created only when all have
//! accepted. If two groups overlap, at most one gets a majority, because the nodes in both have accepted only one
//! proposal.
//!
//! A founder uses the same cluster ID in every round. Otherwise a delayed proposal from an earlier round could move a
//! node out of the cluster created since, and that cluster could never reach it again.
//!
//! # Rules
//! - A candidate that has stopped announcing itself expires (`candidates`), and is no longer waited for.
//! - A proposal names the recipient's node ID and Raft ID. So a node that has disappeared never becomes a voter, even
//!   if another node has taken over its address.
//! - A node that knows of a member with data accepts no proposal (`survivors`).
//! - All candidates must support the oldest apply rules, and have distinct node IDs and addresses.
//! - Proposals are sent one at a time, in the order of node IDs. If they were sent in parallel, two founders could
//!   livelock, each holding some of the nodes that both need. The first rejection ends the round.

use std::{collections::BTreeMap, time::Duration};

use rq_security::Credentials;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Error,
    base::compatibility::PREVIOUS_RULES,
    control::cluster::{
        Membership,
        membership::{check_rules, validate_newcomer},
    },
    replication::{
        raft::Peer,
        rpc::{
            client::CONTACT_TIMEOUT,
            message::{BootstrapProposal, Newcomer, RpcRequest},
        },
    },
};

/// How long an accepted proposal excludes other founders if the cluster is not created. The founder abandons its round
/// after half this time.
const AGREEMENT_TTL: Duration = Duration::from_secs(15);
/// The longest cluster id accepted, in bytes.
const CLUSTER_BYTES_MAX: usize = 64;

impl Membership {
    /// Handles the announcement of a bootstrap candidate.
    ///
    /// # Errors
    /// The candidate is invalid, or conflicts with another.
    pub(crate) fn register_candidate(&self, newcomer: Newcomer) -> Result<(), Error> {
        let mut bootstrap = lock(&self.candidates.state);
        if bootstrap.expect == 0 || newcomer.replica || newcomer.cluster.is_some() {
            return Ok(());
        }
        let registration = validate_newcomer(&newcomer)
            .and_then(|()| check_rules(&newcomer, PREVIOUS_RULES))
            .and_then(|()| self.check_different(&newcomer));
        let (name, address) = (newcomer.name.clone(), newcomer.raft_addr.clone());
        let registration = registration.and_then(|()| {
            bootstrap.register_candidate(newcomer, Instant::now()).map_err(Error::Membership)
        });
        if let Err(error) = &registration {
            self.base.log_limit.warn(
                "cluster-bootstrap",
                &format!(
                    "cannot bootstrap a cluster with node {name:.64} at {address:.64}: {error}"
                ),
            );
        }
        registration
    }

    /// Registers this pristine node as a candidate if it is configured to bootstrap; returns whether it is.
    pub(crate) fn register_self(&self, own: Newcomer) -> bool {
        let mut bootstrap = lock(&self.candidates.state);
        let bootstraps = bootstrap.expect > 0 && !own.replica;
        if bootstraps {
            bootstrap.newcomers.insert(own.name.clone(), (own, Instant::now()));
        }
        bootstraps
    }

    /// Checks that another node's ID and address differ from this node's.
    fn check_different(&self, other: &Newcomer) -> Result<(), Error> {
        if other.raft_id == self.base.identity.raft_id {
            return Ok(());
        }
        if other.name == self.base.identity.name {
            return Err(Error::Membership(format!(
                "node {} is already at {}; node IDs must be unique",
                self.base.identity.name, self.base.options.raft_addr
            )));
        }
        if other.raft_addr == self.base.options.raft_addr {
            return Err(Error::Membership(format!(
                "node {} is already at {}; node addresses must be unique",
                self.base.identity.name, self.base.options.raft_addr
            )));
        }
        Ok(())
    }

    /// Bootstraps the cluster if the expected number of candidates is present and this node is the founder.
    pub(crate) async fn bootstrap_if_ready(
        &self,
        credentials: Option<&Credentials>,
    ) -> Result<(), Error> {
        let Some(founders) = lock(&self.candidates.state).founders(Instant::now()) else {
            return Ok(());
        };
        if founders.first().is_none_or(|first| first.raft_id != self.base.identity.raft_id)
            || self.replication.consensus.is_initialized().await?
        {
            return Ok(());
        }
        let began = Instant::now();
        let cluster = {
            let mut bootstrap = lock(&self.candidates.state);
            bootstrap.cluster.get_or_insert_with(|| self.new_cluster_id()).clone()
        };
        for other in &founders {
            if let Err(error) = self.propose_bootstrap(other, &cluster, credentials).await {
                // The candidate will announce itself again if it is still running.
                if other.raft_id != self.base.identity.raft_id {
                    lock(&self.candidates.state).newcomers.remove(&other.name);
                }
                return Err(error);
            }
        }
        let refuse = |reason: &str| Err(Error::Membership(reason.to_owned()));
        if began.elapsed() > AGREEMENT_TTL / 2 {
            return refuse(
                "the bootstrap round timed out, so some nodes may have accepted another proposal",
            );
        }
        if !self.base.identity.settle_if_matches(&cluster) {
            return refuse("this node has accepted another bootstrap proposal in the meantime");
        }
        let members = founders.into_iter().map(|founder| {
            let Newcomer { name, raft_id, raft_addr, api_url, rules, sqlite, .. } = founder;
            (raft_id, Peer { name, raft_addr, api_url, replica: false, rules, sqlite, drain: None })
        });
        let members: BTreeMap<u64, Peer> = members.collect();
        tracing::info!(
            component = "cluster-bootstrap",
            "expected number of nodes ({}) reached, bootstrapping cluster {cluster}",
            members.len()
        );
        self.replication.consensus.bootstrap(members).await
    }

    async fn propose_bootstrap(
        &self,
        other: &Newcomer,
        cluster: &str,
        credentials: Option<&Credentials>,
    ) -> Result<(), Error> {
        let founder = self.newcomer().await?;
        let Newcomer { name, raft_id, raft_addr, .. } = other;
        if *raft_id == self.base.identity.raft_id {
            return self.accept_bootstrap(founder, cluster, (name, *raft_id)).await;
        }
        let (cluster, name) = (cluster.to_owned(), name.clone());
        let request =
            RpcRequest::Bootstrap(BootstrapProposal { founder, cluster, name, raft_id: *raft_id });
        let response = self
            .replication
            .client
            .call(raft_addr, request, credentials.cloned(), CONTACT_TIMEOUT)
            .await;
        response.map(drop)
    }

    /// Accepts a bootstrap proposal. This node must be the one `meant` (node ID and Raft ID), be pristine, and not have
    /// accepted another founder's proposal.
    ///
    /// # Errors
    /// The reason for rejecting the proposal.
    pub(crate) async fn accept_bootstrap(
        &self,
        founder: Newcomer,
        cluster: &str,
        meant: (&str, u64),
    ) -> Result<(), Error> {
        let agreed = self.check_and_accept(founder, cluster, meant).await;
        if let Err(error) = &agreed {
            self.base
                .log_limit
                .warn("cluster-bootstrap", &format!("rejected a bootstrap proposal: {error}"));
        }
        agreed
    }

    async fn check_and_accept(
        &self,
        founder: Newcomer,
        cluster: &str,
        (name, raft_id): (&str, u64),
    ) -> Result<(), Error> {
        let refuse = |reason: String| Err(Error::Membership(reason));
        if name != self.base.identity.name || raft_id != self.base.identity.raft_id {
            return refuse(format!(
                "the proposal is for node {name:.64} with Raft ID {raft_id:016x}, but this is node {} with Raft ID \
                 {:016x}",
                self.base.identity.name, self.base.identity.raft_id
            ));
        }
        if cluster.is_empty() || cluster.len() > CLUSTER_BYTES_MAX {
            return refuse("the request has no valid cluster ID".to_owned());
        }
        validate_newcomer(&founder)?;
        check_rules(&founder, PREVIOUS_RULES)?;
        self.check_different(&founder)?;
        if let Some(objection) = self.listen_for_survivors().await {
            return refuse(objection);
        }
        if self.replication.consensus.is_initialized().await? {
            return refuse(format!(
                "node {} is already a member of a cluster",
                self.base.identity.name
            ));
        }
        let mut bootstrap = lock(&self.candidates.state);
        if bootstrap.expect == 0 {
            return refuse(format!(
                "node {} was not started with -bootstrap-expect",
                self.base.identity.name
            ));
        }
        if let Some((name, until)) = &bootstrap.accepted_founder
            && *name != founder.name
            && Instant::now() < *until
        {
            return refuse(format!(
                "node {} has already accepted the bootstrap proposal of node {name}",
                self.base.identity.name
            ));
        }
        self.base.identity.adopt(cluster, true).map_err(Error::Membership)?;
        bootstrap.accepted_founder = Some((founder.name, Instant::now() + AGREEMENT_TTL));
        Ok(())
    }
}
