//! Compose projects on machines with real Docker engines.

mod creation;
mod deployment;
mod fencing;
mod images;
mod services;
mod standbys;
mod volumes;

use std::{
    net::UdpSocket,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    compose::{ADDRESS, ComposeLab, WritingClient},
    lan::{DockerRelease, old_compose},
    manual, wait_until,
};

use crate::Suite;

const CREATE: &str = "rqctl app create wiki --from /srv/wiki --compose";
const VERSION: &str = "docker exec wiki-web sh -c 'test ! -e /data/downgraded && echo $VERSION'";
/// A busy machine must not cause a failover that the test does not expect.
const LEASE: Duration = Duration::from_secs(12);

pub(super) fn need() -> Result<(), String> {
    crate::skipping::need_docker().and_then(|()| crate::mount::need_fuse())
}

fn need_current() -> Result<(), String> {
    crate::skipping::need_current_docker()?;
    need()?;
    [DockerRelease::current_prefix().join("sbin/dockerd"), old_compose()].iter().try_for_each(
        |program| crate::clients::tool(std::process::Command::new(program).arg("--version")),
    )
}

/// Defines the suite that runs a test in its own namespaces, on the installed or the current Docker.
macro_rules! suite {
    (installed, $module:ident::$test:ident, $need:expr) => {
        suite!("", Installed, $module::$test, $need)
    };
    (current, $module:ident::$test:ident) => {
        suite!("current_docker::", Current, $module::$test, need_current)
    };
    ($prefix:literal, $docker:ident, $module:ident::$test:ident, $need:expr) => {{
        const NAME: &str = concat!("app::compose::", $prefix, stringify!($test));
        let run =
            || crate::isolation::on_own_machine(NAME, || $module::$test(DockerRelease::$docker));
        Suite { name: NAME, need: $need, run }
    }};
}

/// The tests of this module.
pub(super) fn suites() -> Vec<Suite> {
    vec![
        suite!(installed, self::a_project_survives_its_machine_and_a_bad_upgrade, need),
        suite!(current, self::a_project_survives_its_machine_and_a_bad_upgrade),
        suite!(installed, fencing::no_container_outlives_the_lease, need),
        suite!(current, fencing::no_container_outlives_the_lease),
        suite!(installed, services::services_behave_as_under_compose, need),
        suite!(current, services::services_behave_as_under_compose),
        suite!(installed, creation::a_failed_creation_leaves_the_project_as_it_was, need),
        suite!(current, creation::a_failed_creation_leaves_the_project_as_it_was),
        suite!(installed, deployment::deployments_change_all_or_nothing, need),
        suite!(current, deployment::deployments_change_all_or_nothing),
        suite!(installed, volumes::the_folder_cannot_reach_the_volumes, need),
        suite!(current, standbys::a_ready_standby_can_take_over),
        suite!(current, images::hooks_and_local_images_are_pinned),
    ]
}

/// The first command on the manual's page that contains a text.
fn documented(text: &str) -> String {
    let page = manual::read("man/compose.md");
    page.lines()
        .filter_map(|line| line.trim().strip_prefix("sudo "))
        .find(|line| line.contains(text))
        .unwrap()
        .replace("/opt/", "/srv/")
}

fn undo_in(output: &str) -> String {
    format!(
        "{} --confirm wiki",
        output.lines().find_map(|line| line.strip_prefix("To undo: ")).unwrap()
    )
}

/// Waits for a new note, and checks all notes.
#[track_caller]
fn assert_nothing_lost(client: &WritingClient) {
    client.pause_since(Instant::now());
    WritingClient::assert_stored(ADDRESS, &client.acknowledged());
}

/// Sends DNS queries from one port until one is answered.
fn wait_for_udp() {
    let socket = UdpSocket::bind("192.0.2.200:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    wait_until("the UDP port responds", || {
        drop(
            socket
                .send_to(b"\0\x01\x01\0\0\x01\0\0\0\0\0\0\x04wiki\0\0\x01\0\x01", (ADDRESS, 5353)),
        );
        socket.recv_from(&mut [0; 512]).is_ok_and(|(_, source)| source.ip().to_string() == ADDRESS)
    });
}

fn a_project_survives_its_machine_and_a_bad_upgrade(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE);
    lab.add_postgres();
    lab.run(0, "cd wiki; docker compose up -d");
    let early_client = WritingClient::start("192.0.2.1");
    early_client.pause_since(Instant::now());
    lab.publish(3);
    lab.expect(
        0,
        &format!("{} --yes", documented("app create")),
        &[
            "wiki_data",
            "for the WAL",
            "size limit of 3.1 GB",
            "/var/lib/rq-compose/wiki",
            "db:/pgdata",
            "/srv/uploads",
            "cd /srv/wiki",
        ],
    );
    let mut notes = early_client.acknowledged();
    drop(early_client);
    lab.start_hosts();
    WritingClient::assert_stored(ADDRESS, &notes);
    let client = WritingClient::start(ADDRESS);
    assert_nothing_lost(&client);

    lab.run(1, "docker image prune --force");
    lab.machines[0].power_off();
    let udp_client = thread::spawn(wait_for_udp);
    lab.wait_for_active(1);
    udp_client.join().unwrap();
    assert_nothing_lost(&client);
    assert_eq!(lab.run(1, VERSION), "1", "the standby must not follow the tag");
    lab.machines[0].boot();
    lab.start_services(0);
    assert_eq!(lab.run(0, "docker ps --quiet"), "", "a reboot must start no container");
    lab.start_host(0);
    lab.wait_for_standby(0);

    lab.fail(0, &documented("app deploy"), "active on m2");
    let output =
        lab.fail(1, &documented("app deploy"), "the service web keeps exiting with code 3");
    assert!(undo_in(&output).contains("--at tx"), "{output}");
    lab.run(1, "docker image prune --force");
    lab.run(1, &undo_in(&output));
    lab.wait_for_active(1);
    assert_eq!(lab.run(1, VERSION), "1");
    assert_nothing_lost(&client);

    notes.extend(client.acknowledged());
    lab.publish(2);
    lab.run(0, "rqctl app export wiki --to leaving; cd leaving; docker compose up -d");
    WritingClient::assert_stored("192.0.2.1", &notes);
    lab.expect(
        0,
        "docker inspect wiki-web --format '{{.HostConfig.RestartPolicy.Name}} {{.Config.Image}}.'",
        &["always 192.0.2.3:5000/wiki."],
    );
}
