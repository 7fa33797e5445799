//! Hooks, image mounts, and images that were built or loaded into containerd's store.

use rq_tests::{
    compose::{ComposeLab, IMAGE},
    lan::DockerRelease,
    wait_until,
};
use rustix::process::Signal;

use super::{CREATE, LEASE};

const LOCAL_IMAGES: &str = "
services:
  built: {build: ., command: idle, network_mode: none}
  loaded: {image: 192.0.2.3:5000/never-pushed, command: idle, network_mode: none}
";
/// The hook hangs once if the file `hang` exists.
const HOOKS: &str = r#"
services:
  web:
    image: 192.0.2.3:5000/wiki
    command: idle
    network_mode: none
    volumes: [".:/folder", {type: image, source: 192.0.2.3:5000/files, target: /files}]
    pre_start:
      - image: 192.0.2.3:5000/tool
        command: [sh, -c, "cat /version /files/version >/folder/versions; ! rm /folder/hang || exec sleep 2d"]
"#;
const DEPLOY: &str = "rqctl app deploy wiki --yes --without-standby";
const RUNNING_HOOKS: &str = "echo hooks=$(pgrep --count --full --exact 'sleep 2d')";

pub(super) fn hooks_and_local_images_are_pinned(docker: DockerRelease) {
    let mut lab = ComposeLab::start_on(docker, LEASE);
    deploy_local_images(&mut lab);

    let publish = |version: u32| {
        format!(
        "for name in tool files; do echo ${{name}}{version} >image/version; tar -cC image bin version | docker import - 192.0.2.3:5000/$name
             docker push 192.0.2.3:5000/$name; done"
    )
    };
    lab.write(0, "hooks.yaml", HOOKS);
    lab.run(
        0,
        &format!("{}; cp hooks.yaml wiki/compose.yaml; {DEPLOY}; {}", publish(1), publish(2)),
    );
    lab.run(1, "docker pull 192.0.2.3:5000/tool");
    lab.start_host(1);
    lab.wait_for_standby(1);
    lab.run(0, "touch wiki/hang");
    lab.start_rqctl(2, "restart", "app restart wiki");
    lab.wait(0, RUNNING_HOOKS, "hooks=1");
    assert_eq!(lab.run(0, "cat wiki/versions; rm wiki/versions"), "tool1\nfiles1");

    lab.machines[0].signal("docker", Signal::STOP);
    lab.machines[0].set_connected(false);
    wait_until("the standby takes over", || lab.machines[1].log("host").contains("Mounted"));
    assert_eq!(lab.run(0, RUNNING_HOOKS), "hooks=0");
    lab.machines[0].signal("docker", Signal::CONT);
    lab.machines[0].set_connected(true);
    lab.wait_for_active(1);
    assert_eq!(lab.run(1, "cat wiki/versions"), "tool1\nfiles1");
    lab.wait(0, "echo [$(docker ps --all --quiet)]", "[]");
}

fn deploy_local_images(lab: &mut ComposeLab) {
    let load = format!("docker tag {IMAGE} 192.0.2.3:5000/never-pushed");
    lab.write(0, "wiki/compose.yaml", LOCAL_IMAGES);
    lab.write(0, "wiki/Dockerfile", "FROM base\nENV BUILT=1\n");
    lab.run(0, &format!("{load}; docker tag {IMAGE} base; cd wiki; docker compose up -d --build; docker compose up -d --build"));
    // The builds can keep a node of a busy machine from responding in time.
    lab.wait(0, &format!("{CREATE} --yes"), "created wiki");
    lab.start_host(0);
    lab.wait_for_active(0);
    lab.expect(0, &format!("{DEPLOY} --pull"), &["counts as a local image", "already runs"]);
    lab.publish(2);
    let output = lab.expect(
        0,
        &format!("{load}; {DEPLOY} --build; docker exec wiki-loaded-1 env"),
        &["VERSION=2"],
    );
    assert!(!output.contains("service built: image"), "{output}");
}
