//! The volumes of a project are outside its folder, and the project does not start without them.

use rq_tests::{
    compose::{ADDRESS, ComposeLab, WritingClient},
    lan::DockerRelease,
};

use super::{CREATE, LEASE, assert_nothing_lost};

const DATA: &str = "/var/lib/rq-compose/wiki";

pub(super) fn the_folder_cannot_reach_the_volumes(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE);
    lab.write(0, "wiki/compose.override.yaml", "services: {web: {volumes: ['.:/code']}}");
    lab.run(0, &format!("cp -a wiki source; {CREATE} --yes"));
    lab.start_host(0);
    lab.wait_for_active(0);
    let client = WritingClient::start(ADDRESS);
    assert_nothing_lost(&client);

    ruin_the_folder(&lab);
    assert_nothing_lost(&client);
    lab.run(2, "rqctl app export wiki --to exported; cd exported/.rq; test -s volumes/data/notes.db; test ! -e folder");

    lab.run(0, &format!("rqctl app stop wiki; rqctl app exec wiki /srv/wiki -- sh -ec 'test ! -e /srv/wiki/.rq/volumes; rm -r {DATA}/volumes/data'"));
    lab.run(0, "rqctl app start wiki");
    lab.wait(2, "rqctl status", "wiki_data is missing, so the project is not started; restore it with rqctl app restore wiki");
    assert_eq!(lab.run(0, "docker ps --quiet"), "");
}

fn ruin_the_folder(lab: &ComposeLab) {
    let script = "chown -R 33 /code; find /code -name notes.db -o -name uploads; find /data /uploads -user 33 2>/dev/null; ls /code/.rq";
    assert_eq!(lab.run(0, &format!("docker exec wiki-web sh -c '{script}'")), "override.yaml");
    lab.run(0, &format!("rm wiki/compose.yaml; find wiki -mindepth 1 -delete; test -s {DATA}/volumes/data/notes.db"));
    assert_eq!(lab.run(0, &format!("ls -A wiki; find {DATA} -name folder")), "");
    lab.run(0, "cp source/.env wiki; cp source/* wiki");
    lab.wait(0, "cd wiki; docker compose config", &format!("device: {DATA}/volumes/data"));
}
