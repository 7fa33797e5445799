//! The commands of the runbooks `app-upgrade` and `app-down`.

use std::{env, fs, process::Command, thread, time::Duration};

use rq_tests::{Mount, Node, app, binaries, manual, wait_until};

use crate::mount::{hosts, text_of};

/// Installs version `$version` of an application that logs its own version and that of its data.
const INSTALL: &str = r#"
    mkdir -p opt/notes-$version; ln -sfn notes-$version opt/notes; cd opt/notes
    printf '#!/bin/sh\necho "code %s on data $(cat $1/schema)" >&2; exec sleep 1000' $version > serve
    printf '#!/bin/sh\necho %s > $1/schema' $version > migrate
    chmod +x serve migrate"#;

/// The commands of a runbook that contain `text`, with paths in a host's temporary directory.
fn commands(runbook: &str, text: &str) -> String {
    let lines = manual::block_with(&format!("runbooks/{runbook}"), "sh", text);
    // The longer lease suits a loaded machine.
    let script = lines.join("\n").replace("app exec", "app exec --lease=8s");
    script.replace("/srv/notes", "mnt").replace("/opt/", "opt/")
}

fn try_on(host: &Mount, script: &str) -> Result<String, String> {
    let programs = binaries::rqctl().parent().unwrap().display();
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(host.path("")).env_clear();
    shell.env("PATH", format!("{programs}:{}", env::var("PATH").unwrap()));
    shell.env("HOME", host.path("")).env("RQ_HOST", &host.hosts[0]);
    text_of(&shell.output().unwrap())
}

fn wait_until_well(host: &Mount) {
    wait_until("the application runs, and has a standby", || {
        thread::sleep(Duration::from_millis(200));
        try_on(host, &commands("app-down", "status")).is_ok_and(|text| text.contains("All is well"))
    });
}

pub(super) fn an_upgrade_is_undone_and_an_outage_repaired() {
    let node = Node::builder().flags(["-limit-log-bytes=32MiB"]).start();
    let upgrade = |text| commands("app-upgrade", text);
    let install =
        |host: &Mount, version: u8| try_on(host, &format!("version={version}; {INSTALL}")).unwrap();
    let arguments = ["--lease=8s", "--", "sh", "-c", &upgrade("#!/bin/sh")];
    let [mut first, mut second] =
        ["web1", "web2"].map(|name| app::host(&hosts(&node), "notes", &arguments).named(name));
    let create = "mkdir mnt; echo 1 | tee mnt/version mnt/schema mnt/server.lock
        rqctl app create notes --from mnt --size 1MB --yes";
    try_on(&first, create).unwrap();
    for host in [&mut first, &mut second] {
        install(host, 1);
        host.launch().wait_for("Standby");
    }
    wait_until_well(&first);
    let run = |script: &str| try_on(&first, script).unwrap();

    // The second host misses the upgrade, and so must not run the application.
    run(&upgrade("app stop"));
    run(&upgrade("backup create"));
    install(&first, 2);
    for step in ["echo 2", "migrate", "app start"] {
        run(&upgrade(step));
    }
    first.wait_for("code 2 on data 2");
    // The handover fails, unless the second host was chosen first and has already exited.
    drop(try_on(&first, &upgrade("handover")));
    assert_eq!(second.wait(), Some(127));
    assert!(!second.log().contains("code 1 on data 2"), "{}", second.log());

    run(&upgrade("app stop"));
    let undo = upgrade("app restore");
    let (restore, start) = undo.split_once('\n').unwrap();
    run(restore);
    assert!(run(&commands("app-down", "app list")).contains("disabled"));
    let old_runs = || first.log().matches("code 1 on data 1").count();
    let runs_before = old_runs();
    run(start);
    wait_until("the old version runs on the old data", || old_runs() > runs_before);

    run(&commands("app-down", "resize"));
    run(&commands("app-down", "server.lock"));
    wait_until("the application runs after the repair", || old_runs() > runs_before + 1);
    assert!(!fs::exists(first.path("mnt/server.lock")).unwrap());
}
