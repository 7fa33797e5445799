//! A project of 0.5.0 keeps its volumes in its folder until the operator moves them. Then the folder cannot reach them.

use rq_tests::{
    compose::{ADDRESS, ComposeLab, WritingClient},
    lan::DockerRelease,
};

use super::{CREATE, LEASE, assert_nothing_lost, undo_in};
use crate::releases::FORMAT_6;

const MOVE: &str = "rqctl app deploy wiki --move-volumes";
const DATA: &str = "/var/lib/rq-compose/wiki";

pub(super) fn volumes_leave_the_folder_on_request(docker: DockerRelease) {
    let (mut lab, old) =
        (ComposeLab::start_on(docker, LEASE), FORMAT_6.rqctl().unwrap().display().to_string());
    lab.write(0, "wiki/compose.override.yaml", "services: {web: {volumes: ['.:/code']}}");
    lab.run(0, &format!("cp -a wiki source; {} --yes", CREATE.replacen("rqctl", &old, 1)));
    lab.start_host(0);
    lab.wait_for_active(0);
    lab.start_host_with(1, &old);
    lab.wait_for_standby(1);
    let client = WritingClient::start(ADDRESS);
    lab.wait(2, "rqctl status", MOVE);
    lab.fail(0, MOVE, "the host m2 or the leader runs rq 0.5.0");
    lab.run(
        0,
        "echo EDITED=1 >>wiki/.env; rqctl app deploy wiki; test -s wiki/.rq/volumes/data/notes.db",
    );

    lab.machines[1].stop("host");
    assert_nothing_lost(&client);
    let earlier_notes = client.acknowledged();
    let output = lab.expect(0, &format!("{MOVE} --without-standby"), &["Backup jobs", DATA]);
    lab.expect(0, MOVE, &["already runs", DATA]);
    ruin_the_folder(&lab);
    assert_nothing_lost(&client);

    // A host of 0.5.0 that returns still runs the project on the same data.
    lab.start_host_with(1, &old);
    lab.wait(2, "rqctl status", "the host m2 runs rq 0.5.0");
    lab.wait_for_standby(1);
    lab.run(0, "rqctl app handover wiki; ! grep fuse.rq /proc/mounts");
    assert_nothing_lost(&client);
    lab.fail(1, "rqctl app deploy wiki", "restart its service");
    lab.run(2, "rqctl app export wiki --to exported; cd exported/.rq; test -s volumes/data/notes.db; test ! -e folder");

    lab.run(0, &format!("rqctl app stop wiki; rqctl app exec wiki /srv/wiki -- sh -ec 'test ! -e /srv/wiki/.rq/volumes; rm -r {DATA}/volumes/data'"));
    lab.machines[1].stop("host");
    lab.run(0, "rqctl app start wiki");
    lab.wait(2, "rqctl status", "wiki_data is missing, so the project is not started; restore it with rqctl app restore wiki");
    assert_eq!(lab.run(0, "docker ps --quiet"), "");
    lab.expect(0, &undo_in(&output), &["moves the volumes back to the project's folder"]);
    lab.wait_for_active(0);
    lab.run(0, "test -s wiki/.rq/volumes/data/notes.db");
    WritingClient::assert_stored(ADDRESS, &earlier_notes);
}

fn ruin_the_folder(lab: &ComposeLab) {
    let script = "chown -R 33 /code; find /code -name notes.db -o -name uploads; find /data /uploads -user 33 2>/dev/null; ls /code/.rq";
    assert_eq!(lab.run(0, &format!("docker exec wiki-web sh -c '{script}'")), "override.yaml");
    lab.run(0, &format!("rm wiki/compose.yaml; find wiki -mindepth 1 -delete; test -s {DATA}/volumes/data/notes.db"));
    assert_eq!(lab.run(0, &format!("ls -A wiki; find {DATA} -name folder")), "");
    lab.run(0, "cp source/.env wiki; cp source/* wiki");
    lab.wait(0, "cd wiki; docker compose config", &format!("device: {DATA}/volumes/data"));
}
