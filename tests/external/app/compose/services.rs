//! Dependencies, restart policies, secrets, the user's habits, and the readiness of a standby.

use rq_tests::{
    compose::{ADDRESS, ComposeLab, WritingClient},
    lan::DockerRelease,
};

use super::{CREATE, LEASE, assert_nothing_lost};

const SERVICES: &str = r#"
x-tool: &tool {image: 192.0.2.3:5000/wiki, network_mode: none, command: idle}
services:
  web:
    secrets: [from_file, from_variable]
    volumes: ["seeded:/seed", "./settings:/settings", "/srv/films:/films:ro"]
    networks: [default, proxy]
    healthcheck: {test: test ! -e /settings/sick, interval: 1s, retries: 1}
  worker:
    <<: *tool
    profiles: [extra]
    environment: [OPTIONAL]
    volumes: ["/var/lib/rq-compose/wiki:/backed-up"]
    restart: always
    deploy: {restart_policy: {condition: on-failure, max_attempts: 1}}
    depends_on: {web: {condition: service_healthy}}
  unused: {image: 192.0.2.3:5000/absent, profiles: [never], container_name: wiki-web}
volumes: {seeded: }
networks: {proxy: {external: true}}
secrets: {from_file: {file: ./secret}, from_variable: {environment: PASSWORD}}
"#;
const STATUS: &str = "rqctl status";
const MIGRATIONS: &str = "cat /var/lib/rq-compose/wiki/volumes/data/migrations";

pub(super) fn services_behave_as_under_compose(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE * 2);
    lab.write(0, "wiki/compose.override.yaml", SERVICES);
    lab.write(0, "wiki/settings/sick", "");
    lab.run(0, &format!("mkdir films; docker network create proxy; echo filed >wiki/secret; echo COMPOSE_PROFILES=extra >>wiki/.env; {CREATE} --yes"));

    // A dependency that becomes healthy late does not leave its dependent stopped.
    lab.start_host(0);
    lab.wait(2, STATUS, "the service web is unhealthy");
    lab.expect(
        0,
        "docker inspect wiki-worker-1 --format '{{.State.Status}}'; rm wiki/settings/sick",
        &["created"],
    );
    lab.wait_for_active(0);
    let contents =
        "docker exec wiki-web sh -c 'cat /run/secrets/*; echo +$PASSWORD; stat -c %u /seed/file'";
    assert_eq!(lab.run(0, contents), "filed\nhunter$2+hunter$2\n70");
    let client = WritingClient::start(ADDRESS);

    lab.start_host(1);
    lab.wait(2, STATUS, "/srv/films is missing");
    lab.run(1, "mkdir films");
    lab.wait(2, STATUS, "run docker network create proxy");
    lab.fail(2, "rqctl app handover wiki", "no standby is ready");
    lab.run(1, "mkdir -p /var/lib/rq-compose/wiki/stray; docker network create proxy");
    lab.wait(2, STATUS, "/var/lib/rq-compose/wiki is not empty");
    lab.run(1, "rm -r /var/lib/rq-compose/wiki");
    lab.wait_for_standby(1);

    lab.run(0, "docker exec wiki-worker-1 test -s /backed-up/volumes/data/notes.db");
    edit_the_variables(&lab);
    crash_containers(&lab, &client);
    follow_habits(&lab, &client);

    // Docker 29 loses a network in the same way when a start fails.
    lab.run(0, "docker network disconnect proxy wiki-web; docker restart wiki-web");
    lab.wait(2, STATUS, "the service web has lost a network");

    // A link must not give a container the host's files.
    lab.machines[1].stop("host");
    lab.run(0, "rmdir wiki/settings; ln -s /srv/films wiki/settings");
    lab.start_rqctl(2, "restart", "app restart wiki");
    lab.wait(2, STATUS, "outside the replicated directory");
    lab.run(0, "rm wiki/settings");
    assert_nothing_lost(&client);

    let shown = lab.run(2, "rqctl status -o json || true; rqctl app list wiki")
        + &lab.machines[0].log("host")
        + &lab.machines[0].log("node");
    assert!(!shown.contains("hunter"), "{shown}");
}

fn edit_the_variables(lab: &ComposeLab) {
    lab.expect(
        0,
        "cp wiki/.env saved.env; echo OPTIONAL=1 >>wiki/.env; rqctl app deploy wiki --dry-run",
        &["service worker: changed environment"],
    );
    // This is the effect of `git clean`. Without rq's lines, Compose would use the outdated original volumes.
    lab.run(0, "mv wiki/compose.override.yaml .; rm wiki/.env");
    lab.wait(0, "cat wiki/.env", ".rq/override.yaml");
    lab.run(0, "mv compose.override.yaml wiki; cp saved.env wiki; mv wiki/saved.env wiki/.env");
}

fn crash_containers(lab: &ComposeLab, client: &WritingClient) {
    let crash = |name: &str| {
        format!(
            "process=$(docker inspect {name} --format '{{{{.State.Pid}}}}'); test $process != 0; kill -KILL $process"
        )
    };
    let worker_start =
        || lab.run(0, "docker inspect wiki-worker-1 --format '{{.State.StartedAt}}'");
    let before = worker_start();
    lab.run(0, &crash("wiki-web"));
    assert_nothing_lost(client);
    assert_eq!((worker_start(), lab.run(0, MIGRATIONS)), (before, "1".to_owned()));

    lab.wait(
        0,
        &format!("({} ) || true; {STATUS}", crash("wiki-worker-1").replace("; ", " && ")),
        "the service worker has exited with code 137",
    );
    assert_eq!(lab.machines[0].log("host").matches("Restarting the service worker").count(), 1);
    lab.run(0, "cd wiki; docker compose stop web");
    lab.wait(2, STATUS, "stopped or removed the service web");
    assert_eq!(lab.run(0, "sleep 4; docker ps --quiet"), "");
}

fn follow_habits(lab: &ComposeLab, client: &WritingClient) {
    lab.expect(
        0,
        "cd wiki; docker compose pull; docker compose down --volumes; docker compose up -d",
        &["nothing-is-upgraded", "use-rqctl-app-deploy"],
    );
    lab.expect(0, "cd wiki; docker compose run --rm --no-deps --volume /srv/dump:/dump --entrypoint ls web /data", &["notes.db"]);
    assert_nothing_lost(client);
    assert!(!lab.machines[0].log("host").contains("was removed"));

    lab.run(0, "cd wiki; docker compose -f compose.yaml up -d || true");
    lab.wait(2, STATUS, "change the project with rqctl app deploy wiki");
    lab.wait_for_active(0);
    assert_nothing_lost(client);
    lab.run(0, "cp -a wiki copied || true; cd copied; docker compose up -d --no-deps web || true");
    lab.wait(2, STATUS, "a second instance on the same data");
    lab.wait_for_active(0);
    assert_eq!(
        lab.run(
            0,
            "docker ps --quiet --filter label=com.docker.compose.project.working_dir=/srv/copied"
        ),
        ""
    );
    lab.run(0, "docker update --restart always wiki-web");
    lab.wait(
        0,
        "docker inspect wiki-web --format '{{.HostConfig.RestartPolicy.Name}} {{.State.Status}}'",
        "no running",
    );
    assert_nothing_lost(client);
}
