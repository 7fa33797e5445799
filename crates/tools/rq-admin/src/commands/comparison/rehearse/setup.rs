//! Reads the settings of the real cluster that affect a migration or its undo.

use std::path::Path;

use rq_api::status::Release;
use rq_client::Client;
use rq_command::{
    Context,
    survey::{MemberRequests as _, member_status, survey},
};
use rq_health::details::{Details, Setup};
use rq_recovery::backup::temporary_node::ClusterConditions;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{lockouts::UserGrants, writes::HistoryMark};
use crate::cli::Rehearse;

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
    /// Whether rq's tools enforce foreign keys, if the flag or the profile says so.
    pub(super) fk: Option<bool>,
    /// The release whose apply rules the cluster has, if that is an earlier one.
    pub(super) compatible_release: Option<Release>,
    pub(super) conditions: ClusterConditions,
    /// The addresses of the cluster, as `HOST:PORT`.
    pub(super) addresses: Vec<String>,
    /// The addresses that the members listen on, which may have other ports than they advertise.
    pub(super) listening_addresses: Vec<String>,
    #[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has mounts"))]
    pub(super) cluster_id: Option<String>,
    pub(super) reach: Reach,
    /// Whether the command runs even if its confinement has gaps.
    pub(super) accepts_gaps: bool,
    /// A client for the cluster, if the cluster is reachable.
    pub(super) client: Option<Client>,
    /// The grants of the users, if the cluster is reachable.
    pub(super) grants: Option<UserGrants>,
    is_rqlite: bool,
    is_history_disabled: bool,
}

impl ClusterSetup {
    pub(super) async fn query(context: &Context, args: &Rehearse) -> Result<Self, Failure> {
        let client = context.client()?;
        let mut setup =
            Self { reach: Reach::of(args), fk: context.foreign_keys(args.fk)?, ..Self::default() };
        // Without a command, only rqsh runs, which connects to the copy.
        setup.accepts_gaps = args.accept_gaps || (args.command.is_empty() && !args.offline);
        setup
            .flags
            .extend(args.extensions_path.iter().map(|paths| format!("-extensions-path={paths}")));
        client.hosts().iter().for_each(|host| setup.add_address(&host.to_string()));
        let cluster = match survey(&client).await {
            Err(failure) if failure.exit == Exit::Unreachable && args.from.is_some() => {
                warn("no cluster is reachable, so the copy has the default limits, and no -fk");
                setup.flags.push(foreign_keys_flag(args, false));
                return Ok(setup);
            }
            cluster => cluster?,
        };
        cluster.members.iter().for_each(|member| setup.add_address(member.api_url()));
        let status = match cluster.leader().and_then(|leader| leader.state.as_ref().ok()) {
            Some(state) => state.clone(),
            None => member_status(&client).await?,
        };
        let enforces_keys =
            status.document.store.as_ref().is_some_and(|store| store.db_conf.fk_constraints);
        setup.flags.push(foreign_keys_flag(args, enforces_keys));

        let voters = cluster.members.iter().filter(|member| member.node.is_voter);
        let voter_states = voters.filter_map(|member| member.state.as_ref().ok());
        let smallest_memory = voter_states.filter_map(|state| memory_of(&state.details)).min();
        setup.adopt_limits(&status.details, smallest_memory);

        let extensions = status.details.extensions.iter();
        let listed: Vec<_> =
            extensions.flat_map(|it| &it.deterministic_functions).map(String::as_str).collect();
        if !listed.is_empty() {
            setup.flags.push(format!("-deterministic-functions={}", listed.join(",")));
        }
        let has_extensions =
            status.document.extensions.as_ref().is_some_and(|it| !it.names.is_empty());
        if args.extensions_path.is_none() && has_extensions {
            warn("the cluster has extensions; give them to the copy with --extensions-path");
        }
        let states = cluster.members.iter().filter_map(|member| member.state.as_ref().ok());
        for state in states.clone() {
            let Details { http, mux, .. } = &state.details;
            setup.listening_addresses.extend(http.as_ref().and_then(|http| http.bind_addr.clone()));
            setup.listening_addresses.extend(mux.as_ref().and_then(|mux| mux.bind_addr.clone()));
        }

        setup.conditions.zone = status.details.local_time.as_ref().map(|it| it.zone.clone());
        setup.cluster_id = status.cluster_id().map(str::to_owned);
        setup.compatible_release =
            compatible_release(states.map(|state| (state.release, &state.details)));
        setup.grants = Some(UserGrants::of(&status.details));
        setup.is_rqlite = cluster.runs_rqlite();
        let leader = cluster.leader().and_then(|leader| leader.client(&client).ok());
        let mark = HistoryMark::take(leader.as_ref().unwrap_or(&client)).await;
        setup.is_history_disabled = mark.is_ok_and(|mark| mark.is_disabled);
        setup.client = Some(client);
        Ok(setup)
    }

    /// Gives the copy the limits in the leader's status, as the smallest voter lowers them.
    fn adopt_limits(&mut self, status: &Details, smallest_memory: Option<u64>) {
        let leader_memory = memory_of(status);
        self.conditions.memory_bytes = leader_memory.into_iter().chain(smallest_memory).min();
        let Some(Setup { limits: Some(limits), adaptive_limits, .. }) = &status.setup else {
            warn(
                "the cluster's version does not report its limits, so the copy has the default ones",
            );
            return;
        };

        for (name, value) in limits {
            // Without the flag, the copy derives the limit from the memory, as the leader does.
            if self.conditions.memory_bytes < leader_memory && adaptive_limits.contains(name) {
                continue;
            }
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            self.flags.push(format!("-limit-{name}={value}"));
        }
    }

    /// Why the cluster could not undo a migration, even if the copy can.
    pub(super) fn undo_obstacle(&self) -> Option<String> {
        if self.is_history_disabled {
            return Some("the leader records no history, because -history-keep is 0".to_owned());
        }
        self.is_rqlite.then(|| "rqlite records no history".to_owned())
    }

    fn add_address(&mut self, url: &str) {
        let authority = url.rsplit("://").next().and_then(|rest| rest.split('/').next());
        self.addresses
            .extend(authority.filter(|authority| !authority.is_empty()).map(str::to_owned));
    }
}

/// The copy's `-fk`, which is that of the cluster. But `--fk` can reach a program other than rq's own only this way.
fn foreign_keys_flag(args: &Rehearse, cluster_enforces: bool) -> String {
    let is_own =
        |program: &String| ["rqctl", "rqsh"].iter().any(|name| Path::new(program).ends_with(name));
    let is_other_program = args.command.first().is_some_and(|program| !is_own(program));
    let choice = if is_other_program { args.fk.choice } else { None };
    format!("-fk={}", choice.unwrap_or(cluster_enforces))
}

fn memory_of(status: &Details) -> Option<u64> {
    status.setup.as_ref()?.memory_bytes
}

/// The value of `-stay-compatible` that comes closest to the apply rules of a cluster, which follow
/// its oldest member. Each member is given by its release and its status.
fn compatible_release<'a>(
    members: impl Iterator<Item = (Option<Release>, &'a Details)>,
) -> Option<Release> {
    let releases = members.filter_map(|(release, status)| {
        status.stay_compatible().and_then(Release::parse).or(release)
    });
    let oldest = releases.min()?;
    if oldest < Release::PREVIOUS {
        warn(&format!(
            "a member has -stay-compatible {oldest}, so the cluster may refuse statements that the copy runs"
        ));
    }
    (oldest < Release::CURRENT).then_some(Release::PREVIOUS)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_oldest_member_decides_the_apply_rules() {
        let (current, previous) = (Some(Release::CURRENT), Some(Release::PREVIOUS));
        let plain = Details::default();
        let held_back = |release: Release| {
            Details::read(&json!({ "setup": { "stay-compatible": release.to_string() } })).0
        };
        for (release, status, expected) in [
            (current, &plain, None),
            (previous, &plain, previous),
            (current, &held_back(Release::PREVIOUS), previous),
            (previous, &held_back(Release::new(0, 8)), previous),
            (None, &plain, None),
        ] {
            let members = [(current, &plain), (release, status)];
            assert_eq!(compatible_release(members.into_iter()), expected, "{release:?} {status:?}");
        }
    }

    #[test]
    fn a_smaller_voter_lowers_only_the_adaptive_limits() {
        let status = json!({ "setup": {
            "memory-bytes": 1000,
            "limits": { "body-bytes": 7, "write-memory": 500 },
            "adaptive-limits": ["write-memory"],
        } });
        for (smallest, expected) in
            [(1000, "-limit-body-bytes=7 -limit-write-memory=500"), (200, "-limit-body-bytes=7")]
        {
            let mut setup = ClusterSetup::default();
            setup.adopt_limits(&Details::read(&status).0, Some(smallest));
            assert_eq!(
                (&*setup.flags.join(" "), setup.conditions.memory_bytes),
                (expected, Some(smallest))
            );
        }
    }
}
