//! Containers end with the lease, whatever happens to the engine or to `rqctl`.

use rq_tests::{
    compose::{ADDRESS, ComposeLab, IMAGE, WritingClient},
    lan::DockerRelease,
    wait_until,
};
use rustix::process::Signal;

use super::{CREATE, LEASE, assert_nothing_lost};

/// Counts the project's processes that ignore SIGTERM, without asking the engine.
const SURVIVORS: &str = "echo survivors=$(pgrep --count --full --exact 'sleep 2d')";
const STUBBORN: &str = "services: {stubborn: {image: 192.0.2.3:5000/wiki, entrypoint: [sleep, 2d], restart: always, stop_grace_period: 1m, network_mode: none}}";

/// Causes a fault on the active server, which must have no process of the project when the other server mounts.
fn fail_over(lab: &ComposeLab, active: usize, fault: impl FnOnce()) {
    let standby = 1 - active;
    lab.wait_for_standby(standby);
    assert_ne!(lab.run(active, SURVIVORS), "survivors=0");
    let takeovers = || lab.machines[standby].log("host").matches("Mounted").count();
    let before = takeovers();
    fault();
    wait_until("the standby takes over", || takeovers() > before);
    assert_eq!(lab.run(active, SURVIVORS), "survivors=0");
    lab.wait_for_active(standby);
}

pub(super) fn no_container_outlives_the_lease(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE);
    lab.write(0, "wiki/compose.override.yaml", STUBBORN);
    lab.write(
        0,
        "other/compose.yaml",
        &format!("services: {{web: {{image: {IMAGE}, command: idle, network_mode: none}}}}"),
    );
    lab.run(0, &format!("{CREATE} --yes; cd other; docker compose up -d"));
    lab.start_hosts();
    let client = WritingClient::start(ADDRESS);
    assert_nothing_lost(&client);

    // A partition with a hung engine, a paused container and one that a user has added.
    lab.run(0, "cd wiki; docker compose run --detach stubborn; docker pause wiki-stubborn-1");
    fail_over(&lab, 0, || {
        lab.machines[0].signal("docker", Signal::STOP);
        lab.machines[0].set_connected(false);
    });
    lab.machines[0].set_connected(true);
    lab.wait(2, "rqctl status", "m1 is no standby for application wiki: Docker does not respond");
    lab.machines[0].signal("docker", Signal::CONT);
    lab.wait(
        0,
        "echo [$(docker ps --all --format '{{.Names}} {{.State}}')]",
        "[other-web-1 running]",
    );

    // A killed engine leaves its containers and mounts behind.
    fail_over(&lab, 1, || lab.machines[1].signal("docker", Signal::KILL));
    lab.machines[1].start_docker();

    // Only the watchdog is left, and then only the unit's last command.
    fail_over(&lab, 0, || lab.machines[0].signal("host", Signal::KILL));
    lab.start_host(0);
    fail_over(&lab, 1, || {
        lab.machines[1].signal("host", Signal::STOP);
        lab.run(1, "kill -KILL $(pgrep --exact rq-watchdog)");
        lab.machines[1].signal("host", Signal::KILL);
        lab.run(1, "flock /srv/cache/rq-mount.lock true; rqctl --finish-stop /srv/cache");
    });
    assert_nothing_lost(&client);
    lab.expect(0, "docker ps", &["other-web-1"]);

    // Without a standby, the project returns after a restart of the engine.
    lab.run(0, "docker kill wiki-stubborn-1");
    lab.machines[0].stop("docker");
    lab.machines[0].start_docker();
    lab.wait(0, SURVIVORS, "survivors=1");
    assert_nothing_lost(&client);
}
