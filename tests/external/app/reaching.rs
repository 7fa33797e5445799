//! Failover when the application is the only DNS server, and behind the proxies of the manual.

use std::{fs, process::Command};

use rq_tests::{
    lan::{self, Machine},
    manual, wait_until,
};

use crate::{clients::tool, mount::need_fuse};

pub(super) fn need() -> Result<(), String> {
    need_fuse()?;
    let programs = [["dnsmasq", "--version"], ["haproxy", "-v"], ["caddy", "version"]];
    programs.into_iter().try_for_each(|[program, flag]| tool(Command::new(program).arg(flag)))
}

fn wait_for(machine: &Machine, script: &str) {
    wait_until(script, || machine.run(script).is_ok());
}

/// Starts a node that knows all members, itself included, only by name. Names are in `hosts`, or at the floating address.
fn start_named_node(machine: &mut Machine) {
    fs::write(machine.path("resolv.conf"), "nameserver 192.0.2.53\n").unwrap();
    machine
        .run("mount --bind resolv.conf /etc/resolv.conf; mount --bind hosts /etc/hosts")
        .unwrap();
    let name = machine.name();
    machine.start("node", &format!(
        "rqd -node-id {name} -http-addr {name}.test:4001 -raft-addr {name}.test:4002 -bootstrap-expect 3 \
         -join m1.test:4002,m2.test:4002,m3.test:4002 node"
    ));
}

fn start_dns_host(machine: &mut Machine) {
    machine.start(
        "dns",
        "rqctl --host m1.test,m2.test,m3.test app run dns /srv/dns --address 192.0.2.53 --lease 8s -- dnsmasq --no-daemon \
         --conf-file=/dev/null --no-resolv --no-hosts --local=/test/ --addn-hosts=/srv/dns/hosts --bind-interfaces \
         --listen-address=192.0.2.53",
    );
}

pub(super) fn the_only_dns_server_fails_over_and_survives_a_blackout() {
    const LOOKUP: &str = "getent ahostsv4 m3.test | grep 192.0.2.3";
    let mut machines = lan::boot_three();
    for machine in &mut machines {
        fs::write(
            machine.path("hosts"),
            "192.0.2.1 m1.test\n192.0.2.2 m2.test\n192.0.2.3 m3.test\n",
        )
        .unwrap();
        start_named_node(machine);
    }
    wait_for(&machines[0], "rqctl status | grep '3 of 3 voters'");
    machines[0].run("mkdir dns; cp hosts dns; rqctl app create dns --from /srv/dns --yes").unwrap();
    for (machine, state) in machines.iter_mut().zip(["Mounted", "Standby"]) {
        start_dns_host(machine);
        wait_until(state, || machine.log("dns").contains(state));
    }
    for machine in &machines {
        fs::write(machine.path("hosts"), "").unwrap();
    }
    wait_for(&machines[2], LOOKUP);

    machines[0].power_off();
    wait_for(&machines[2], LOOKUP);
    assert!(machines[1].log("dns").contains("Mounted"));

    machines[1..].iter_mut().for_each(Machine::power_off);
    for machine in &mut machines {
        machine.boot();
        start_named_node(machine);
    }
    machines[..2].iter_mut().for_each(start_dns_host);
    wait_for(&machines[2], LOOKUP);
}

pub(super) fn the_proxies_of_the_manual_follow_the_application() {
    let mut machines = lan::boot_three();
    machines.iter_mut().for_each(Machine::start_node);
    wait_for(&machines[0], "rqctl status | grep '3 of 3 voters'");
    machines[0].run("rqctl app create web --yes").unwrap();
    for (machine, state) in machines.iter_mut().zip(["Mounted", "Standby"]) {
        fs::write(machine.path("name"), machine.name()).unwrap();
        machine
            .start("web", "rqctl app run web /srv/web --lease 8s -- python3 -m http.server 8000");
        wait_until(state, || machine.log("web").contains(state));
    }
    let [first, _, proxy] = &mut machines;
    for (language, port, command) in [
        ("haproxy", ":81", "haproxy -db -f haproxy"),
        ("caddyfile", ":82", "caddy run --adapter caddyfile --config caddyfile"),
    ] {
        let text = manual::block_with("hosting", language, "10.0.1.10").join("\n") + "\n";
        let text = text.replace("10.0.1.10", "192.0.2.1").replace("10.0.2.10", "192.0.2.2");
        fs::write(proxy.path(language), text.replace(":8080", port)).unwrap();
        proxy.start(language, command);
    }
    // Several requests in a row must succeed, so the proxy must have excluded the other host.
    let serves = |name: &str| {
        format!(
            "for port in 81 81 81 82 82 82; do curl -sf -m 2 --noproxy '*' 127.0.0.1:$port/name | grep {name}; done"
        )
    };
    wait_for(proxy, &serves("m1"));
    first.power_off();
    wait_for(proxy, &serves("m2"));
}
