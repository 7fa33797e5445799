//! `app create --compose`: refusals, failures, interruptions, and what is left of the original.

use std::{thread, time::Duration};

use rq_tests::{
    PausingRelay,
    compose::{ComposeLab, IMAGE},
    lan::DockerRelease,
    wait_until,
};
use rustix::process::Signal;

use super::{CREATE, LEASE};

const STATE: &str =
    "docker inspect wiki-web --format '{{.State.Status}} {{.HostConfig.RestartPolicy.Name}}'";
const EXTRA: &str = "services:
  web: {volumes: ['${FILMS:-/srv/none}:/films']}
  worker: {image: 192.0.2.3:5000/wiki, command: idle, network_mode: none, restart: always, profiles: [extra]}
";

pub(super) fn a_failed_creation_leaves_the_project_as_it_was(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE * 2);
    lab.write(0, "wiki/extra.yaml", EXTRA);
    lab.write(0, "wiki/compose.override.yaml", "services: {web: {command: development}}");
    lab.run(0, "cd wiki; docker compose -f compose.yaml create");
    lab.expect(
        0,
        &format!("{CREATE} --dry-run; cd wiki; docker compose down"),
        &["Compose files: compose.yaml\n"],
    );
    lab.run(0, "cd wiki; FILMS=/srv/films docker compose -p notes -f compose.yaml -f extra.yaml --profile extra up -d");
    lab.run(0, &format!("head -c 2000000 /dev/urandom >uploads/large; docker create --name player -v /srv/films:/films {IMAGE}"));
    let create = format!("{CREATE} --keep-on-host /srv/films");
    let start_time = "docker inspect wiki-web --format '{{.State.StartedAt}}'";
    let started = lab.run(0, start_time);
    lab.fail(0, CREATE, "uses /srv/films, but the Compose files name /srv/none");
    lab.run(0, "echo FILMS=/srv/films >>wiki/.env");
    lab.fail(0, CREATE, "or use --keep-on-host /srv/films");
    lab.fail(
        0,
        &format!("sed -i.old s,/wiki$,/wiki:2, wiki/compose.yaml; {create}"),
        "revert that edit",
    );
    lab.run(0, "mv wiki/compose.yaml.old wiki/compose.yaml");
    lab.fail(0, &create, "not done without --yes");
    lab.fail(0, &format!("DOCKER_HOST=tcp://127.0.0.1:1 {create} --yes"), "remote engine");
    lab.fail(0, &format!("RQ_USER=only-host {create} --yes"), "permission app");
    lab.expect(
        0,
        &format!("{create} --dry-run"),
        &["notes_data", "2.0 MB", "write to /srv/films", "stays on each host (--keep-on-host)"],
    );
    assert_eq!(lab.run(0, start_time), started, "the project was restarted");

    lab.fail(0, &format!("{create} --yes --size 1MB"), "The project is running again");
    assert_eq!(lab.run(0, STATE), "running always");

    resume_after_ctrl_c_during_the_stop(&mut lab, &create);
    resume_despite_repeated_signals(&mut lab, &create);
    repeat_after_kills(&mut lab, &create);

    forget_sudo(&lab);
    lab.fail(0, "rqctl app run wiki plain -- true", "run it with --compose");
    lab.fail(
        0,
        "rqctl app create empty; rqctl app run empty plain --compose",
        "not a Compose project",
    );
    lab.start_host(0);
    lab.wait_for_active(0);
    lab.expect(0, "cd wiki; docker compose ps", &["notes-worker-1"]);
    lab.run(0, "docker exec wiki-web cp /uploads/large /films; cmp films/large uploads/large; test -s .engine/volumes/notes_data/_data/notes.db");
    lab.expect(0, "rqctl app deploy wiki", &["already runs"]);

    // A planned stop is orderly, and leaves nothing that would collide with an export.
    lab.machines[0].stop("host");
    lab.run(0, "rqctl app export wiki --to /srv/wiki; cd wiki; docker compose up -d");
    assert_eq!(lab.run(0, "docker exec wiki-web cat /data/stops").lines().count(), 4);
    assert_eq!(lab.run(0, STATE), "running always");
}

/// Starts the service `create`, and holds its upload while the project is stopped.
fn start_paused_creation(lab: &mut ComposeLab, create: &str) -> PausingRelay {
    // The project has 2 MB, so the command cannot publish it.
    let relay = PausingRelay::start("192.0.2.200", "192.0.2.1:4001", 1_000_000);
    let arguments = create.trim_start_matches("rqctl ");
    lab.start_rqctl(0, "create", &format!("{arguments} --yes --host {}", relay.address()));
    wait_until("the upload is paused", || relay.is_paused());
    lab.wait(0, "echo [$(docker ps --quiet)]", "[]");
    relay
}

fn resume_after_ctrl_c_during_the_stop(lab: &mut ComposeLab, create: &str) {
    // A suspended container takes its whole grace period to stop.
    let main_process = "docker inspect wiki-web --format '{{.State.Pid}}'";
    let suspended = lab.run(0, main_process);
    lab.run(0, &format!("kill -STOP {suspended}"));
    lab.start_rqctl(0, "create", &format!("{} --yes", create.trim_start_matches("rqctl ")));
    let has_pending_signal = format!("grep -c '^ShdPnd:.*[1-9a-f]' /proc/{suspended}/status");
    lab.wait(0, &has_pending_signal, "1");

    let machine = &lab.machines[0];
    machine.signal("create", Signal::INT);
    wait_until("the command ends", || machine.log("create").contains("project is running again"));
    assert_ne!(lab.run(0, main_process), suspended, "the engine is still stopping the container");
    assert_eq!(lab.run(0, STATE), "running always");
}

fn resume_despite_repeated_signals(lab: &mut ComposeLab, create: &str) {
    let _relay = start_paused_creation(lab, create);

    // Other commands end 5 seconds after a repeated signal. Docker takes longer than that here.
    let machine = &lab.machines[0];
    machine.signal("docker", Signal::STOP);
    for _ in 0..3 {
        machine.signal("create", Signal::TERM);
        thread::sleep(Duration::from_secs(1));
    }
    thread::sleep(Duration::from_secs(6));
    machine.signal("docker", Signal::CONT);

    wait_until("the command ends", || machine.log("create").contains("project is running again"));
    assert_eq!(lab.run(0, STATE), "running always");
}

fn repeat_after_kills(lab: &mut ComposeLab, create: &str) {
    let _relay = start_paused_creation(lab, create);
    lab.machines[0].signal("create", Signal::KILL);
    assert_eq!(lab.run(0, STATE), "exited always");
    lab.run(0, &format!("{create} --yes"));
    assert_eq!(lab.run(0, STATE), "exited no");
    // The command was killed before its last step.
    lab.run(
        0,
        &format!(
            "mv wiki.before-rq/compose.yaml.retired wiki.before-rq/compose.yaml; {create} --yes"
        ),
    );
    lab.fail(0, "cd wiki.before-rq; docker compose up -d", "no configuration file");
}

/// Only root can read the profile that `init --apps` installs.
fn forget_sudo(lab: &ComposeLab) {
    let script = "mkdir -p -m 755 /run/xdg/rq/rqd; install -m 600 /dev/null /run/xdg/rq/rqd/config.toml; cd $(dirname $(command -v rqctl))
        setpriv --reuid 65534 env -i HOME=/nonexistent XDG_CONFIG_DIRS=/run/xdg ./rqctl app list";
    lab.fail(0, script, "root has a profile in /run/xdg/rq/rqd/config.toml, so use sudo");
}
