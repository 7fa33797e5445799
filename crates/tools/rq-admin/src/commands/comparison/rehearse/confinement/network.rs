//! Limits the TCP ports that a command can connect to. Landlock cannot tell hosts apart.

use std::collections::BTreeSet;

use landlock::{
    AccessNet, CompatLevel, Compatible as _, NetPort, Ruleset, RulesetAttr as _,
    RulesetCreatedAttr as _, RulesetError,
};
use rustix::thread::{CapabilitySet, capabilities};

use super::{outcome::Confinement, programs::program_names};
use crate::commands::comparison::rehearse::setup::{ClusterSetup, Reach};

/// Tools download their packages from these ports.
const WEB_PORTS: [u16; 2] = [80, 443];

/// Programs that gain privileges, which Landlock forbids.
const PRIVILEGED_PROGRAMS: [&str; 6] = ["sudo", "su", "doas", "pkexec", "podman", "snap"];

/// Programs that have a server start the real command, which then inherits no restriction.
const REMOTE_PROGRAMS: [&str; 6] =
    ["docker", "docker-compose", "kubectl", "ssh", "systemd-run", "run0"];

pub(super) fn confine(
    confinement: &mut Confinement,
    setup: &ClusterSetup,
    words: &[String],
    copy_port: u16,
) {
    let names = program_names(words);
    let is_administrator =
        capabilities(None).is_ok_and(|sets| sets.effective.contains(CapabilitySet::SYS_ADMIN));
    if let Some(program) = names.iter().find(|name| REMOTE_PROGRAMS.contains(name)) {
        confinement
            .gaps
            .push(format!("whatever {program} starts can reach the real cluster and its mounts"));
    }
    let mut privileged = names.iter().copied().find(|name| PRIVILEGED_PROGRAMS.contains(name));
    let has_mount =
        words.iter().flat_map(|word| word.split_whitespace()).any(|word| word == "mount");
    if !is_administrator && names.contains(&"rqctl") && has_mount {
        privileged = privileged.or(Some("fusermount3"));
    }
    if let Some(program) = privileged {
        confinement.gaps.push(format!(
            "the command can connect to the real cluster, because Landlock would break {program}"
        ));
        return;
    }
    let is_offline = setup.reach == Reach::CopyOnly;
    let cluster_ports = cluster_ports(setup);
    let is_allowed = |port: &u16| {
        if *port == copy_port {
            return true;
        }
        !is_offline && (WEB_PORTS.contains(port) || !cluster_ports.contains(port))
    };
    if let Err(error) = allow_only((0..=u16::MAX).filter(is_allowed), is_administrator) {
        confinement.gaps.push(format!(
            "the command can connect to the real cluster, because preventing that needs Linux 6.7 \
             or later with Landlock enabled ({error})"
        ));
        return;
    }
    for port in cluster_ports.iter().copied().filter(is_allowed) {
        let reason =
            if port == copy_port { "the copy has too" } else { "stays open for downloads" };
        confinement.online_gaps += usize::from(port != copy_port);
        confinement.gaps.push(format!(
            "the command can connect to the real cluster on port {port}, which {reason}"
        ));
    }
    let ports =
        if is_offline { "any port but the copy's" } else { "the ports of the real cluster" };
    let privileges = if is_administrator { "" } else { ", or to gain privileges as sudo does" };
    confinement.hints.push(format!(
        "the command was not permitted to connect to {ports}{privileges}. The copy is at \
         DATABASE_URL; use --unconfined only for a command that certainly connects there"
    ));
}

fn cluster_ports(setup: &ClusterSetup) -> BTreeSet<u16> {
    let addresses = setup.addresses.iter().chain(&setup.listening_addresses);
    addresses.filter_map(|address| address.rsplit_once(':')?.1.parse().ok()).collect()
}

/// Landlock has no rule that denies a port, so each permitted port gets a rule.
fn allow_only(
    ports: impl Iterator<Item = u16>,
    is_administrator: bool,
) -> Result<(), RulesetError> {
    let mut rules = Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessNet::ConnectTcp)?
        .create()?;
    for port in ports {
        rules = rules.add_rule(NetPort::new(port, AccessNet::ConnectTcp))?;
    }
    rules.no_new_privs(!is_administrator).restrict_self().map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_cluster_on_a_web_port_is_a_gap_unless_the_command_is_offline() {
        for (reach, expected) in [(Reach::AllButCluster, 1), (Reach::CopyOnly, 0)] {
            let confining = std::thread::spawn(move || {
                let mut setup = ClusterSetup::default();
                setup.addresses = ["db:443", "[::1]:4001"].map(str::to_owned).into();
                setup.reach = reach;
                let mut confinement = Confinement::default();
                confine(&mut confinement, &setup, &["tool".to_owned()], 5000);
                confinement.gaps
            });
            let gaps = confining.join().unwrap();
            if gaps.concat().contains("needs Linux 6.7") {
                // A test cannot skip itself. This bypasses the capture, and `.ci/run` reports it.
                let line =
                    b"\ntest confined web ports ... ignored (skipped: no Landlock for TCP)\n";
                return std::io::stdout().write_all(line).unwrap();
            }
            assert_eq!(gaps.len(), expected, "{gaps:?}");
            assert!(gaps.iter().all(|gap| gap.contains("port 443")), "{gaps:?}");
        }
    }
}
