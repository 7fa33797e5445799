//! `app deploy`: edits, new volumes, built images, interruptions, and a copy beside production.

use rq_tests::{
    compose::{ADDRESS, ComposeLab, IMAGE, WritingClient},
    lan::DockerRelease,
    wait_until,
};
use rustix::process::Signal;

use super::{CREATE, LEASE, VERSION, assert_nothing_lost, undo_in};

const DEPLOY: &str = "rqctl app deploy wiki";
const ADDITIONS: &str = "{services: {tool: {build: tool, command: idle, network_mode: none, volumes: [added:/added]}}, volumes: {added: }}";

pub(super) fn deployments_change_all_or_nothing(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE);
    lab.run(0, &format!("{CREATE} --yes"));
    lab.start_hosts();
    let client = WritingClient::start(ADDRESS);

    // Neither a failed deployment nor a takeover applies a half-finished edit.
    lab.run(0, "echo 'services: [' >wiki/compose.override.yaml; echo PASSWORD=changed >>wiki/.env");
    lab.wait(2, "rqctl status", "edits that are not deployed");
    lab.fail(0, DEPLOY, "Compose rejects the project");
    lab.run(2, "rqctl app handover wiki");
    lab.expect(1, "docker exec wiki-web env; rm wiki/compose.override.yaml", &["hunter"]);
    lab.fail(1, &format!("RQ_USER=no-backup {DEPLOY}"), "permission backup");
    lab.fail(1, &format!("RQ_USER=only-host {DEPLOY}"), "permission app");
    let output =
        lab.expect(1, &format!("{DEPLOY} --dry-run"), &["service web: changed environment"]);
    assert!(!output.contains("hunter"), "{output}");
    assert_eq!(lab.machines[1].log("host").matches("Mounted").count(), 1);

    add_a_built_service(&lab);
    assert_nothing_lost(&client);

    // The host loses power just after the new image has migrated the data.
    lab.publish(2);
    lab.start_rqctl(1, "deploy", "app deploy wiki --pull");
    lab.wait(
        1,
        "echo version $(tail -n 1 /var/lib/rq-compose/wiki/volumes/data/migrations)",
        "version 2",
    );
    lab.machines[1].power_off();
    lab.wait_for_active(0);
    assert_eq!(lab.run(0, VERSION), "2");

    // The command is killed while the project stops.
    lab.publish(4);
    lab.fail(0, &format!("{DEPLOY} --pull"), "--without-standby");
    let stops =
        |lab: &ComposeLab| lab.machines[0].log("host").matches("stopping the command").count();
    let before = stops(&lab);
    lab.start_rqctl(0, "deploy", "app deploy wiki --pull --without-standby");
    wait_until("the project stops", || stops(&lab) > before);
    lab.machines[0].signal("deploy", Signal::KILL);
    lab.wait_for_active(0);
    assert_eq!(lab.run(0, VERSION), "2");
    assert_nothing_lost(&client);

    run_a_copy(&mut lab);
    assert_nothing_lost(&client);
}

fn add_a_built_service(lab: &ComposeLab) {
    lab.run(1, &format!(
        "docker run --rm --network none -v wiki_added:/added --entrypoint cp {IMAGE} -a /seed /added
         cd wiki; mkdir tool; printf 'FROM {IMAGE}\nENV TOOL=1\n' >tool/Dockerfile; echo '{ADDITIONS}' >compose.override.yaml"
    ));
    let output = lab.fail(1, &format!("{DEPLOY} --build"), "not done without --yes");
    assert!(output.contains("wiki_added") && output.contains("service tool: added"), "{output}");
    let output = lab.wait(1, &format!("{DEPLOY} --yes --timeout 5s"), "docker save");
    let tag = output.split_whitespace().find(|word| word.starts_with("rq.invalid/")).unwrap();
    lab.run(1, &format!("docker save {tag} >{}", lab.machines[0].path("tool.tar").display()));
    lab.run(0, "docker load <tool.tar");
    lab.run(1, "mkdir /var/lib/rq-compose/wiki/volumes/added; touch /var/lib/rq-compose/wiki/volumes/added/own");
    let output =
        lab.expect(1, &format!("cd wiki; {DEPLOY} --yes"), &["healthy on m2", "cd /srv/wiki"]);
    lab.run(1, "ls /var/lib/rq-compose/wiki/volumes/added.replaced-*/own");
    assert!(undo_in(&output).starts_with("rqctl app restore wiki"));
    lab.expect(
        1,
        "docker exec wiki-web env; docker exec wiki-tool-1 stat -c owner=%u /added/seed/file",
        &["PASSWORD=changed", "owner=70"],
    );
}

/// The copy cannot publish production's ports, which the operator corrects with a deployment.
fn run_a_copy(lab: &mut ComposeLab) {
    lab.run(0, "rqctl backup create backup.db; rqctl app restore wiki --from backup.db --as copy");
    lab.start_rqctl(0, "copy", "app run copy /srv/copy --compose --lease 20s");
    lab.wait(2, "rqctl status", "port is already allocated");
    lab.run(0, "sed -i /ports:/d copy/compose.yaml; rqctl app deploy copy --without-standby");
    lab.run(0, "cd copy; docker compose exec web sh -c 'rm /data/notes.db /uploads/*'");
}
