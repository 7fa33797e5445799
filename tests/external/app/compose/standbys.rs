//! What a standby rehearses and repairs, with an older Compose than the active host. Projects that share a network.

use rq_tests::{
    compose::{ComposeLab, IMAGE},
    lan::{DockerRelease, old_compose},
};

use super::{CREATE, LEASE};

/// The output of `docker compose config` for these attributes is not valid input, or differs between versions.
const PROJECT: &str = "
services:
  web:
    image: 192.0.2.3:5000/wiki
    command: idle
    devices: ['/dev/zero:/dev/radio']
    secrets: [{source: token, mode: 0400}]
    ulimits: {core: 0}
    mem_limit: 1g
    memswap_limit: -1
    ports: ['${PUBLISHED:-192.0.2.1}:8080:8080']
    volumes: ['./absent:/absent']
    networks: [default, proxy]
networks: {proxy: {external: true}, default: {ipam: {config: [{subnet: 10.77.0.0/24}]}}}
secrets: {token: {environment: PASSWORD}}
";
const STATUS: &str = "rqctl status";
/// Reports a stopped `docker.service` behind an active `docker.socket`.
const SYSTEMCTL: &str = "#!/bin/sh\nprintf 'ActiveState=active\n\nActiveState=inactive\nInactiveEnterTimestampMonotonic=7\n'";

pub(super) fn a_ready_standby_can_take_over(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE * 2);
    lab.write(0, "wiki/compose.yaml", PROJECT);
    lab.run(1, &format!("ln -sf '{}' .docker/cli-plugins", old_compose().display()));
    lab.run(1, "docker network create proxy --subnet 10.88.0.0/24 --label own=m2; docker network create clash --subnet 10.77.0.0/16");
    let plan = lab.expect(
        0,
        &format!("docker network create proxy; {CREATE} --yes"),
        &["published on 192.0.2.1", "rqctl app run wiki"],
    );
    assert!(
        plan.lines().any(|line| line.starts_with(" network") && line.contains("proxy")),
        "{plan}"
    );
    lab.start_host(0);
    lab.wait_for_active(0);
    become_ready(&mut lab);

    lab.write(0, "front/compose.yaml", &format!("services: {{front: {{image: {IMAGE}, command: idle}}}}\nnetworks: {{default: {{name: proxy, external: true}}}}"));
    lab.run(0, "rqctl app create front --from front --compose --yes");
    for number in [0, 1] {
        lab.start_rqctl(number, "front", "app run front /srv/front --compose --lease 20s");
        lab.wait(2, "rqctl app list -o json | jq -c '.applications[] | [.name, .state, (.standbys | length)]'", &format!("[\"front\",\"running\",{number}]"));
    }
    lab.expect(1, "docker system prune --force", &["proxy"]);
    lab.wait(
        1,
        "docker network inspect proxy --format '{{.Labels.own}} {{(index .IPAM.Config 0).Subnet}}'",
        "m2 10.88.0.0/24",
    );

    let cure = "rqctl app handover front --to m2";
    lab.expect(
        0,
        "rmdir wiki/absent; rqctl app handover wiki",
        &["shares a Docker network with front", cure],
    );
    assert_eq!(lab.run(1, "docker exec wiki-web-1 stat -c %a /run/secrets/token"), "400");
    lab.expect(1, "rqctl app deploy wiki", &["already runs"]);
    lab.wait(2, STATUS, cure);
    assert!(!lab.run(2, cure).contains("Docker network"));
    let status = lab.run(2, "rqctl status || true");
    assert!(!status.contains("Docker network") && !status.contains("not deployed"), "{status}");

    lab.write(0, ".programs/systemctl", SYSTEMCTL);
    lab.run(0, "chmod +x .programs/systemctl; mkdir -p /run/systemd/system");
    lab.wait(2, STATUS, "docker.service is stopped");
    lab.expect(0, "rqctl app create empty", &["rqctl app enable empty"]);
    lab.wait(0, STATUS, "rqctl app enable empty");
}

fn become_ready(lab: &mut ComposeLab) {
    lab.machines[1].start("squatter", "busybox httpd -f -p 0.0.0.0:8080");
    lab.start_host(1);
    lab.wait(2, STATUS, "its Docker cannot create the project's containers");
    lab.run(1, "docker network rm clash");
    lab.wait(2, STATUS, "published on 192.0.2.1, which this host does not have");
    lab.run(0, "echo PUBLISHED=192.0.2.50 >>wiki/.env; echo 'services: {web: {post_start: [{command: ls}]}}' >wiki/compose.override.yaml");
    lab.wait(0, "rqctl app deploy wiki --timeout 5s", "on m2, its Compose rejects the deployment");
    lab.run(0, "rm wiki/compose.override.yaml; rqctl app deploy wiki --without-standby");
    lab.wait(2, STATUS, "the port 8080/tcp is in use");
    lab.machines[1].stop("squatter");
    lab.wait_for_standby(1);
}
