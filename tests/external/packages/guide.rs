//! The guide to applications, typed on three machines with systemd.

use std::process::Command;

use rq_tests::manual;
use tempfile::TempDir;

use super::{ARCHITECTURE, SystemContainer, output};

const NAMES: [&str; 3] = ["web1", "web2", "small"];
/// The most commands that it may take until a client survives a failover.
const COMMANDS_MAX: usize = 12;
const FETCH: &str = "curl --silent --fail --max-time 2 --noproxy '*' http://192.0.2.50:8000/hello";

/// Follows the guide with the Debian package in `place`, and then does the daily work on that cluster.
pub(super) fn follow(place: &TempDir) {
    let machines = boot_on_one_network(place, NAMES);
    let [web1, web2, small] = &machines;
    web1.run("mkdir /srv/files && echo hello > /srv/files/hello");
    let mut count = 0;
    let mut type_on = |machine: &SystemContainer, text: &str| {
        let lines = manual::block_with("apps", "sh", text);
        count += lines.len();
        let script = lines.join("\n").replace("s3://my-bucket/apps", "'/mnt/the archive'");
        let script = script.replace("./rq_", "/mnt/rq_").replace("amd64", ARCHITECTURE);
        run(
            machine,
            &script.replace("10.0.0.", "192.0.2.").replace("app create", "app create --yes"),
        )
    };
    for machine in &machines {
        type_on(machine, "apt install");
    }
    let printed = type_on(small, "rqctl init");
    let copies: Vec<_> =
        printed.lines().filter_map(|line| line.split_once(" && ssh -t ")).collect();
    for (machine, (_, remote)) in machines.iter().zip(&copies) {
        let (name, script) = remote.split_once(' ').unwrap();
        run(small, &format!("cp -rp apps/{name} /mnt/rq-init"));
        run(machine, &format!("mv /mnt/rq-init . && sh -c {script}"));
    }
    web1.wait_for("HOME=/root rqctl health");
    type_on(web1, "app create files");
    assert!(type_on(web1, "app enable files").contains("files is active on this host"));
    assert!(type_on(web2, "app enable files").contains("standing by; files is active on web1"));
    small.wait_for(FETCH);
    type_on(web1, "app handover files");
    assert!(count + copies.len() <= COMMANDS_MAX, "{count} commands, and {copies:?}");
    small.wait_for(FETCH);
    web2.run("ip link set lan down");
    small.wait_for(FETCH);
    web2.run("ip link set lan up");
    web1.wait_for("HOME=/root rqctl app list | grep 'web1 *web2'");

    // The sandboxed nodes write the archive, and root can read it without further settings.
    web1.wait_for("cd /root && HOME=/root rqctl app export files --at '0s ago' --to copy && test -f copy/hello");
    assert!(disable_after_handover(web1).contains("active on web2"));
    run(web1, "! systemctl is-enabled rq-app@files && ! systemctl is-active rq-app@files");
    change_settings(web2);
    recover_quorum(&machines);
}

/// Runs a script as root does after logging in, and returns all its output.
fn run(machine: &SystemContainer, script: &str) -> String {
    machine.run(&format!("set -e; exec 2>&1; unset TMPDIR; export HOME=/root; cd; {script}"))
}

/// Runs `app disable`, and returns its output. A host that has just reconnected can briefly vanish
/// from the standbys, as during an election. The command then changes nothing, and is repeated.
fn disable_after_handover(host: &SystemContainer) -> String {
    let mut printed = String::new();
    rq_tests::wait_until("app disable finds the standby", || {
        printed = run(host, "rqctl app disable files || test $? = 11");
        !printed.contains("There is no standby")
    });
    printed
}

/// Boots three machines with these host names, at 192.0.2.1 to 192.0.2.3.
pub(super) fn boot_on_one_network(place: &TempDir, names: [&str; 3]) -> [SystemContainer; 3] {
    let machines = names.map(|_| SystemContainer::boot(place));
    let [first, second, third] = names;
    let switch = &machines[2];
    switch.run("ip link add switch up type bridge");
    for ((machine, name), number) in machines.iter().zip(names).zip(1..) {
        let cable = format!(
            "ip link add {name} up master switch type veth peer lan netns {}",
            machine.first().unwrap()
        );
        output(Command::new("nsenter").args([
            "--net",
            "--target",
            &switch.first().unwrap(),
            "sh",
            "-c",
            &cable,
        ]));
        run(
            machine,
            &format!(
                r#"hostname {name}; ip address add 192.0.2.{number}/24 dev lan; ip link set lan up
            printf '127.0.0.1 localhost\n192.0.2.1 {first}\n192.0.2.2 {second}\n192.0.2.3 {third}\n' > /etc/hosts
            printf '#!/bin/sh\nexec "$@"\n' > /usr/bin/sudo; chmod 755 /usr/bin/sudo"#
            ),
        );
    }
    // The bridge must not answer for the address of its own machine.
    switch.run("ip link set switch arp off");
    machines
}

/// Repeats `app enable` on the only host.
fn change_settings(host: &SystemContainer) {
    let words =
        r#"'two words' '$HOME' '${X}' '%i 100%' '' ';' 'a"b\n' "it's é" "$(printf 'x\ny')""#;
    let enable = format!(
        r#"mkdir -p 'a 5% dir'; cd 'a 5% dir'
        rqctl app enable files /srv/files -- sh -c 'printf "[%s]" "$@" > got; exec sleep 1000' sh {words}"#
    );
    let has_arguments = format!("printf '[%s]' {words} | cmp - '/root/a 5% dir/got'");
    run(host, &enable);
    host.wait_for(&has_arguments);
    let process = || host.run("systemctl show --property=MainPID rq-app@files");
    let before = process();
    run(host, &enable.replace("app enable", "app enable --yes --output json"));
    run(host, "! rqctl app enable files /srv/files -- no-such-program");
    let not_utf8 = r"! rqctl app enable files /srv/files -- echo $(printf '\377')";
    assert!(run(host, not_utf8).contains("UTF-8"));
    assert!(run(host, "! rqctl app disable files").contains("no standby"));
    assert_eq!(process(), before, "the service was restarted");

    let failure = run(host, "rm a*dir/got; ! rqctl app enable files /srv/files -- false");
    assert!(failure.contains("previous settings"), "{failure}");
    host.wait_for(&has_arguments);
}

/// Follows the commands that `recover run` prints.
fn recover_quorum(machines: &[SystemContainer; 3]) {
    for machine in machines {
        machine.run("systemctl stop rqd");
    }
    let [survivor, others @ ..] = machines;
    let printed = run(survivor, "rqctl recover run --data-dir /var/lib/rq --confirm web1");
    let commands: Vec<_> =
        printed.lines().filter(|line| line.starts_with("   sudo systemctl")).collect();
    let [start, join] = commands[..] else { panic!("{printed}") };
    run(survivor, start);
    for other in others {
        run(other, join);
    }
    survivor.wait_for("HOME=/root rqctl status | grep '3 of 3 voters'");
}
