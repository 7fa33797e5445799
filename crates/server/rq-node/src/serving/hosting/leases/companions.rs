//! Keeps Compose projects that share a Docker network on one host, because such a network does not connect two hosts.
//!
//! The *companions* of a project are the projects that shared networks connect with it, directly or through others. They
//! affect only the choice among standbys: no running project is moved automatically.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    hosts::{Affinities, HostRecord, stored_text},
    table::LeaseTable,
};

/// Further networks in one list of a report are ignored.
const NETWORKS_MAX: usize = 64;

/// The networks that the hosts of one project report.
#[derive(Default)]
struct ProjectNetworks<'a> {
    shared: BTreeSet<&'a str>,
    own: BTreeSet<&'a str>,
}

impl ProjectNetworks<'_> {
    fn reaches(&self, other: &Self) -> bool {
        !self.shared.is_disjoint(&other.shared)
            || !self.shared.is_disjoint(&other.own)
            || !self.own.is_disjoint(&other.shared)
    }
}

impl LeaseTable {
    fn networks(&self, name: &str) -> ProjectNetworks<'_> {
        let mut networks = ProjectNetworks::default();
        for report in self.competitors(name).filter_map(HostRecord::project) {
            networks.shared.extend(report.shared_networks.lines().take(NETWORKS_MAX));
            networks.own.extend(report.own_networks.lines().take(NETWORKS_MAX));
        }
        networks
    }

    /// The companions of a project, apart from those that an operator has stopped.
    pub(super) fn companions(&self, name: &str) -> BTreeSet<&str> {
        let (networks, mut companions) = (self.networks(name), BTreeSet::new());
        if networks.shared.is_empty() && networks.own.is_empty() {
            return companions;
        }
        let others = self.hosts.keys().filter(|other| *other != name && self.should_run(other));
        let mut others: Vec<_> =
            others.map(|other| (other.as_str(), self.networks(other))).collect();
        let mut pending = vec![networks];
        while let Some(reached) = pending.pop() {
            for (other, networks) in
                others.extract_if(.., |(_, networks)| reached.reaches(networks))
            {
                companions.insert(other);
                pending.push(networks);
            }
        }
        companions
    }

    /// The name of the host on which an application runs, or to which the application is moving.
    fn destination(&self, name: &str) -> Option<&str> {
        let application = self.desired.applications.get(name)?;
        let lasting = application.grant.filter(|_| application.recall.is_empty());
        let id = application.successor.or(lasting.map(|grant| grant.holder))?;
        let host = self.hosts.get(name)?.records.get(&id).filter(|host| host.competes())?;
        Some(&host.renewal.host)
    }

    fn possible_hosts(&self, name: &str) -> BTreeSet<&str> {
        self.competitors(name)
            .filter(|host| host.is_healthy())
            .map(|host| host.renewal.host.as_str())
            .collect()
    }

    /// How well each host suits the companions of an application.
    pub(super) fn affinities(&self, name: &str) -> Affinities {
        let mut affinities = Affinities::new();
        for companion in self.companions(name) {
            for host in self.possible_hosts(companion) {
                let affinity = affinities.entry(host.to_owned()).or_default();
                affinity.possible += 1;
                affinity.running += usize::from(self.destination(companion) == Some(host));
            }
        }
        affinities
    }

    /// The problem and its remedy, if this project must move to join its companions. All members of a group are sent to
    /// the same host: one that can run them, with the fewest moves, and otherwise the host of the last takeover.
    pub(super) fn split_warning(
        &self,
        name: &str,
        companions: &BTreeSet<&str>,
    ) -> Option<(String, String)> {
        let group = || companions.iter().copied().chain([name]);
        let mut places = BTreeMap::<&str, Vec<&str>>::new();
        for (host, member) in group().filter_map(|member| Some((self.destination(member)?, member)))
        {
            places.entry(host).or_default().push(member);
        }
        let (target, residents) = places.into_iter().max_by_key(|(host, residents)| {
            let possible = group().filter(|member| self.possible_hosts(member).contains(host));
            let grants =
                residents.iter().filter_map(|member| self.desired.applications[*member].grant);
            (possible.count(), residents.len(), grants.map(|grant| grant.epoch).max())
        })?;
        let own = stored_text(self.destination(name).filter(|host| *host != target)?);
        let is_possible = self.possible_hosts(name).contains(target);
        let target = stored_text(target);
        let preparation = if is_possible {
            String::new()
        } else {
            format!("make {target} a standby of {name}, and then ")
        };
        Some((
            format!(
                "it runs on {own}, so its Docker network does not reach {} on {target}",
                residents.join(", ")
            ),
            format!(
                "{preparation}run rqctl app handover {name} --to {}",
                rq_text::command_line(&[&target])
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use rq_mount_protocol::{Condition, Departure, Renewal, directory::ProjectReport};

    use super::{super::registry::Grant, *};

    /// Adds a project that runs on the first of its hosts. Host N has the ID N and the name `mN`.
    fn add(table: &mut LeaseTable, name: &str, [shared, own]: [&str; 2], hosts: &[u64]) {
        for id in hosts {
            let report = ProjectReport {
                shared_networks: shared.to_owned(),
                own_networks: own.to_owned(),
                ..ProjectReport::default()
            };
            let renewal = Renewal {
                host: format!("m{id}"),
                is_ready: true,
                exclusive_ms: 5000,
                condition: Some(Box::new(Condition {
                    project: Some(report),
                    ..Condition::default()
                })),
                ..Renewal::default()
            };
            table.renew(name, *id, &renewal).unwrap();
        }
        let application = table.application(name);
        application.host = format!("m{}", hosts[0]);
        application.grant =
            Some(Grant { holder: hosts[0], epoch: 1, lease_ms: 5000, ..Grant::default() });
    }

    fn remedy(table: &LeaseTable, name: &str) -> Option<String> {
        table.split_warning(name, &table.companions(name)).map(|(_, remedy)| remedy)
    }

    #[tokio::test(start_paused = true)]
    async fn a_split_is_reported_with_one_destination_for_the_whole_group() {
        let mut table = LeaseTable::new(1);
        add(&mut table, "front", ["", "front_default"], &[1, 3]);
        add(&mut table, "wiki", ["front_default\nsql", "app_default"], &[3, 1]);
        add(&mut table, "database", ["sql", ""], &[3, 1]);
        add(&mut table, "unrelated", ["", "app_default"], &[2]);
        assert_eq!(Vec::from_iter(table.companions("front")), ["database", "wiki"]);
        assert_eq!(remedy(&table, "front").unwrap(), "run rqctl app handover front --to m3");
        assert_eq!(
            ["wiki", "database", "unrelated"].map(|name| remedy(&table, name)),
            [None, None, None]
        );
        add(&mut table, "blog", ["sql", ""], &[2]);
        assert!(remedy(&table, "blog").unwrap().starts_with("make m3 a standby of blog"));
    }

    #[tokio::test(start_paused = true)]
    async fn takeovers_and_handovers_prefer_the_host_of_the_companions() {
        for (network, front_hosts, expected) in
            [("other", &[3, 2][..], "m2"), ("proxy", &[3, 2], "m3"), ("proxy", &[1, 3], "m3")]
        {
            for is_handover in [false, true] {
                let mut table = LeaseTable::new(1);
                add(&mut table, "front", [network, ""], front_hosts);
                add(&mut table, "wiki", ["proxy", ""], &[1, 2, 3]);
                if is_handover {
                    table.hand_over("wiki", "").unwrap();
                } else {
                    table.leave("wiki", 1, &Departure::default());
                    table.next_proposal(0);
                }
                assert_eq!(table.destination("wiki"), Some(expected), "{network} {front_hosts:?}");
            }
        }
    }
}
