//! Reads the settings of the real cluster that affect a migration or its undo.

use rq_api::status::Release;
use rq_client::Client;
use rq_sqlite::Difference;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use serde_json::json;

use super::writes::HistoryMark;
use crate::{
    Context,
    cli::Rehearse,
    cluster::{MemberRequests as _, survey},
};

/// What the command may connect to.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Reach {
    Everything,
    #[default]
    AllButCluster,
    CopyOnly,
}

impl Reach {
    fn of(args: &Rehearse) -> Self {
        if args.unconfined {
            Self::Everything
        } else if args.offline {
            Self::CopyOnly
        } else {
            Self::AllButCluster
        }
    }
}

/// What the rehearsal needs to know about the real cluster.
#[derive(Default)]
pub(super) struct ClusterSetup {
    /// The flags of `rqd` that decide what a migration does.
    pub(super) flags: Vec<String>,
    /// The leader's memory, which limits the size of an undo. Nodes report it since 0.8.0.
    pub(super) memory_bytes: Option<u64>,
    /// The addresses of the cluster, as `HOST:PORT`.
    pub(super) addresses: Vec<String>,
    /// The addresses that the members listen on, which may have other ports than they advertise.
    pub(super) listening_addresses: Vec<String>,
    #[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has mounts"))]
    pub(super) cluster_id: Option<String>,
    pub(super) reach: Reach,
    /// A client for the cluster, if the cluster is reachable.
    pub(super) client: Option<Client>,
    /// The release of each reachable member, if its version can be parsed.
    releases: Vec<Option<Release>>,
    is_history_disabled: bool,
}

impl ClusterSetup {
    pub(super) async fn query(context: &Context, args: &Rehearse) -> Result<Self, Failure> {
        let client = context.client()?;
        let mut setup = Self { reach: Reach::of(args), ..Self::default() };
        setup
            .flags
            .extend(args.extensions_path.iter().map(|paths| format!("-extensions-path={paths}")));
        client.hosts().iter().for_each(|host| setup.add_address(&host.to_string()));
        let cluster = match survey(&client).await {
            Err(failure) if failure.exit == Exit::Unreachable && args.from.is_some() => {
                warn(
                    "no cluster is reachable, so the copy has the default limits, and enforces foreign keys only with --fk",
                );
                setup.flags.push(format!("-fk={}", args.fk));
                return Ok(setup);
            }
            cluster => cluster?,
        };
        cluster.members.iter().for_each(|member| setup.add_address(member.api_url()));
        let status = match cluster.leader().and_then(|leader| leader.state.as_ref().ok()) {
            Some(state) => state.document.clone(),
            None => json!(client.status().await?),
        };
        setup.flags.push(format!(
            "-fk={}",
            args.fk || status["store"]["db_conf"]["fk_constraints"] == true
        ));
        setup.memory_bytes = status["setup"]["memory-bytes"].as_u64();
        let limits = status["setup"]["limits"].as_object();
        if limits.is_none() {
            warn(
                "the cluster's version does not report its limits, so the copy has the default ones",
            );
        }
        for (name, value) in limits.into_iter().flatten() {
            setup.flags.push(format!(
                "-limit-{name}={}",
                value.as_str().map_or_else(|| value.to_string(), str::to_owned)
            ));
        }
        if args.extensions_path.is_none() && status["extensions"]["names"][0].is_string() {
            warn("the cluster has extensions; give them to the copy with --extensions-path");
        }
        let states = cluster.members.iter().filter_map(|member| member.state.as_ref().ok());
        for state in states.clone() {
            let sections = [&state.document["http"], &state.document["mux"]];
            let addresses = sections.iter().filter_map(|section| section["bind_addr"].as_str());
            setup.listening_addresses.extend(addresses.map(str::to_owned));
        }
        setup.cluster_id = status["store"]["cluster_id"].as_str().map(str::to_owned);
        setup.releases = states.map(|state| state.release).collect();
        let leader = cluster.leader().and_then(|leader| leader.client(&client).ok());
        let mark = HistoryMark::take(leader.as_ref().unwrap_or(&client)).await;
        setup.is_history_disabled = mark.is_ok_and(|mark| mark.is_disabled);
        setup.client = Some(client);
        Ok(setup)
    }

    /// Why the cluster could not undo a migration, even if the copy can.
    pub(super) fn undo_obstacle(&self, difference: &Difference) -> Option<String> {
        if self.is_history_disabled {
            return Some("the leader records no history, because -history-keep is 0".to_owned());
        }
        let minor = if difference.schema.is_empty() { 6 } else { 7 };
        let required = Some(Release::new(0, minor));
        let has_older_member = self.releases.iter().any(|release| *release < required);
        has_older_member.then(|| format!("that needs rq 0.{minor} or later on every member"))
    }

    fn add_address(&mut self, url: &str) {
        let authority = url.rsplit("://").next().and_then(|rest| rest.split('/').next());
        self.addresses
            .extend(authority.filter(|authority| !authority.is_empty()).map(str::to_owned));
    }
}
