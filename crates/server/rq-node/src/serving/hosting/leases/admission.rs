//! Decides which hosts may compete for an application's lease, keeps its floating addresses, and explains both.

use std::collections::BTreeSet;

use rq_mount_protocol::{
    Briefing,
    directory::{HostPreparation, Preparation},
};

use super::{
    history::ArchiveComparison,
    hosts::{HostRecord, stored_text},
    registry::{Intent, MOUNTED},
    table::LeaseTable,
};

impl LeaseTable {
    /// Draws the consequences of a host's renewal. A host that is ahead has seen writes that the cluster lacks.
    pub(super) fn admit(&mut self, name: &str, id: u64, is_ahead: bool) {
        let refusal = self.refusal(name, id);
        let Some(host) = self.hosts_of(name).records.get_mut(&id) else { return };
        host.refusal = refusal;
        let addresses = host.addresses.clone();
        let (competes, condition) = (host.competes(), host.condition.clone());
        if (competes || is_ahead) && !self.remembers(name) {
            self.application(name).set_intent(Intent::Run);
        }
        if condition.is_maintenance {
            // A backup has no registry, and a grant needs a record.
            self.application(name);
        } else if competes {
            // An operator changes the addresses host by host. The mere loss of a host that disagrees changes nothing.
            let is_agreed = condition.is_new
                && self.competitors(name).all(|other| other.addresses == addresses);
            let stored = &mut self.application(name).addresses;
            if stored.is_empty() || is_agreed {
                *stored = addresses;
            }
        }
    }

    pub(super) fn competitors(&self, name: &str) -> impl Iterator<Item = &HostRecord> {
        self.hosts
            .get(name)
            .into_iter()
            .flat_map(|hosts| hosts.records.values())
            .filter(|host| host.competes())
    }

    /// The addresses that some host of an application may hold.
    fn addresses_in_use(&self, name: &str) -> BTreeSet<&String> {
        let stored = self
            .desired
            .applications
            .get(name)
            .into_iter()
            .flat_map(|application| &application.addresses);
        stored.chain(self.competitors(name).flat_map(|host| &host.addresses)).collect()
    }

    /// Why a host may not compete. The holder is never refused.
    fn refusal(&self, name: &str, id: u64) -> Option<String> {
        let host = self
            .hosts
            .get(name)?
            .records
            .get(&id)
            .filter(|_| self.desired.grant_of(name, id).is_none())?;
        if host.condition.is_maintenance {
            return self.maintenance_refusal(name);
        }

        // Such a host would start a project that has a separate data directory with empty volumes.
        if !host.renewal.unsupported_release.is_empty()
            && host.project().is_some_and(|report| !report.can_separate_data)
        {
            let refusal = "this release of rqctl cannot take over a Compose project; install the nodes' release";
            return Some(refusal.to_owned());
        }

        let own = self
            .desired
            .applications
            .get(name)
            .map_or(&[][..], |application| &application.addresses);
        host.addresses.iter().filter(|address| !own.contains(address)).find_map(|address| {
            let mut others = self.desired.applications.keys().filter(|other| *other != name);
            let owner = others.find(|other| self.addresses_in_use(other).contains(address))?;
            Some(format!(
                "--address {address} belongs to the application {owner}; choose another address"
            ))
        })
    }

    fn maintenance_refusal(&self, name: &str) -> Option<String> {
        let application = self.desired.applications.get(name)?;
        let holder =
            application.grant.and_then(|grant| self.hosts.get(name)?.records.get(&grant.holder));
        if holder.is_some_and(|host| host.condition.is_maintenance && host.is_present()) {
            Some(format!(
                "another rqctl app exec uses {name} on {}; wait until it has finished",
                application.host
            ))
        } else if application.intent() == Intent::Run && self.competitors(name).next().is_some() {
            Some(format!(
                "{name} is running or about to start; stop it first with rqctl app stop {name}"
            ))
        } else {
            None
        }
    }

    /// Why the lease is not granted to a ready host, apart from an operator's stop.
    pub(super) fn obstacle(&self, name: &str) -> Option<String> {
        let application = self.desired.applications.get(name)?;
        let reason = match application.grant {
            Some(grant) => {
                return grant
                    .is_maintenance
                    .then(|| format!("rqctl app exec is running on {}", application.host));
            }
            None if application.is_suspended || self.loads > 0 => {
                "a restore is in progress; see rqctl status"
            }
            None if self.missing_writes(name).is_some() => {
                "the cluster lacks writes; restore them or use --accept-loss, as rqctl status advises"
            }
            None if matches!(self.history.archive, ArchiveComparison::Pending) => {
                "the leader has yet to compare the archive with the cluster"
            }
            None => return self.hosts.get(name)?.delay(),
        };
        Some(reason.to_owned())
    }

    /// The mistakes in the configuration of an application's hosts, each with its remedy.
    pub(super) fn misconfigurations(&self, name: &str) -> BTreeSet<(String, String)> {
        let mut found = BTreeSet::new();
        let Some(application) = self.desired.applications.get(name) else { return found };
        let list = |addresses: &[String]| {
            if addresses.is_empty() { "no address".to_owned() } else { addresses.join(", ") }
        };
        for (index, host) in self.competitors(name).enumerate() {
            let host_name = stored_text(&host.renewal.host);
            if host.addresses != application.addresses {
                let (own, stored) = (list(&host.addresses), list(&application.addresses));
                found.insert((
                    format!("the host {host_name} has {own} instead of {stored}"),
                    "restart the hosts with the same --address".to_owned(),
                ));
            }
            // The list of mounts already names an exclusive mount.
            if name != MOUNTED && !host.renewal.unsupported_release.is_empty() {
                let release = stored_text(&host.renewal.unsupported_release);
                found.insert((
                    format!(
                        "the host {host_name} runs rq {release}, which the nodes do not support"
                    ),
                    format!(
                        "install the nodes' release of rqctl on {host_name}, and restart the host"
                    ),
                ));
            }
            // Two hosts on one machine have different mount points.
            let is_namesake = |other: &HostRecord| {
                other.renewal.host == host.renewal.host
                    && other.renewal.path == host.renewal.path
                    && other.overlaps(host)
            };
            if self.competitors(name).take(index).any(is_namesake) {
                found.insert((
                    format!("two hosts are named {host_name}, so --to cannot tell them apart"),
                    "give each machine its own host name".to_owned(),
                ));
            }
        }
        found
    }

    /// What the hosts of a Compose project have reported about the candidate with this revision.
    pub(crate) fn preparation(&self, name: &str, revision: u64) -> Preparation {
        let records = self.hosts.get(name).into_iter().flat_map(|hosts| &hosts.records);
        let hosts = records.filter(|(_, host)| host.competes()).map(|(id, host)| {
            let report =
                host.condition.project.as_ref().filter(|report| report.candidate == revision);
            HostPreparation {
                host: stored_text(&host.renewal.host),
                is_active: self.desired.grant_of(name, *id).is_some(),
                fault: report.map(|report| stored_text(&report.candidate_fault)),
                can_separate_data: host.project().is_some_and(|report| report.can_separate_data),
            }
        });
        Preparation { hosts: hosts.collect() }
    }

    /// What a host must know about its application. `members` are the URLs of the nodes.
    pub(crate) fn briefing(
        &self,
        name: &str,
        id: u64,
        members: &[String],
    ) -> Option<Box<Briefing>> {
        let host = self.hosts.get(name)?.records.get(&id)?;
        let application = self.desired.applications.get(name).cloned().unwrap_or_default();
        let is_of_node = |address: &&String| {
            let forms = [format!("//{address}:"), format!("//[{address}]:")];
            members.iter().any(|url| forms.iter().any(|form| url.contains(form)))
        };
        // A host with addresses becomes ready only after its first briefing.
        let of_node = host.addresses.iter().filter(|_| !host.renewal.is_ready).find(is_of_node);
        let of_node = of_node.map(|address| {
            format!("--address {address} is the address of a node; choose a free address")
        });
        let is_stopped = application.intent() == Intent::Stop && !host.condition.is_maintenance;
        let stopped = is_stopped.then(|| {
            format!("an operator has stopped the application until rqctl app start {name}")
                .trim_end()
                .to_owned()
        });
        Some(Box::new(Briefing {
            refusal: host.refusal.clone().or(of_node),
            obstacle: self
                .obstacle(name)
                .or(stopped)
                .filter(|_| self.desired.grant_of(name, id).is_none()),
            warnings: self
                .misconfigurations(name)
                .iter()
                .map(|(what, remedy)| format!("{what}; {remedy}"))
                .collect(),
            addresses: self.addresses_in_use(name).into_iter().cloned().collect(),
            previous_host: application.previous_host,
            last_end: application.last_end,
        }))
    }
}

#[cfg(test)]
mod tests {
    use rq_mount_protocol::{Condition, Renewal, directory::ProjectReport};

    use super::{super::registry::Grant, *};

    /// Renews as an unsupported host of the project `wiki`, and returns the refusal, if any.
    fn renew(table: &mut LeaseTable, id: u64, can_separate_data: bool) -> Option<String> {
        let project = Some(ProjectReport { can_separate_data, ..ProjectReport::default() });
        let renewal = Renewal {
            host: format!("m{id}"),
            is_ready: true,
            exclusive_ms: 5000,
            condition: Some(Box::new(Condition { project, ..Condition::default() })),
            unsupported_release: "0.5".to_owned(),
            ..Renewal::default()
        };
        table.renew("wiki", id, &renewal).unwrap();
        table.briefing("wiki", id, &[]).unwrap().refusal
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_that_would_misplace_the_volumes_keeps_its_grant_but_gets_no_other() {
        let mut table = LeaseTable::new(1);
        table.application("wiki").grant =
            Some(Grant { holder: 1, epoch: 1, lease_ms: 5000, ..Grant::default() });

        assert_eq!(renew(&mut table, 1, false), None);
        assert!(renew(&mut table, 2, false).unwrap().contains("cannot take over"));
        assert_eq!(renew(&mut table, 3, true), None);
        let competitors = table.competitors("wiki").map(|host| host.renewal.host.as_str());
        assert_eq!(Vec::from_iter(competitors), ["m1", "m3"]);
    }
}
