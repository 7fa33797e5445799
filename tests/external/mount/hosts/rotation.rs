//! Hosts follow a new password and a new CA without restarting their application.

use std::{fs, process::Command};

use rq_tests::{Process, binaries, free_addresses, wait_until};

use super::{IDLE, Kind, for_both, insert, sh, starts};

pub(crate) fn the_runbooks_rotations_stop_nothing() {
    for_both(|kind| {
        let files = tempfile::tempdir().unwrap();
        let path = |name: &str| files.path().join(name).display().to_string();
        let (http, raft) = free_addresses();
        let url = format!("https://{http}");
        let run = |script: &str| {
            let settings = format!(
                "export HOME=$PWD RQ_HOST={url} RQ_CA=ca.pem RQ_USER=host RQ_PASSWORD_FILE=password"
            );
            sh(
                files.path(),
                &format!(
                    "{settings}; rqctl() {{ '{}' \"$@\"; }}; {script}",
                    binaries::rqctl().display()
                ),
            )
        };
        let set_password = |password: &str| {
            fs::write(path("password"), password).unwrap();
            let users =
                format!(r#"[{{"username": "host", "password": "{password}", "perms": ["all"]}}]"#);
            fs::write(path("users.json"), users).unwrap();
        };
        let wait_for_node =
            || wait_until("the node accepts the files", || run("sleep 0.2; rqctl status").is_ok());
        let start_node = || {
            let mut command = Command::new(binaries::rqd());
            command
                .args(["-http-addr", &http, "-raft-addr", &raft, "-auth=users.json"])
                .current_dir(&files);
            command.args(["-http-cert=node.pem", "-http-key=node.key", "data"]);
            Process::start_command(command)
        };
        run("rqctl tls create-ca; rqctl tls issue 127.0.0.1 --name node").unwrap();
        set_password("first-password");
        let node = start_node();
        wait_for_node();
        if kind == Kind::Directory {
            run("rqctl app create shop --size 1MB").unwrap();
        }
        let flags = [
            "--lease=15s",
            "--user=host",
            "--password-file",
            &path("password"),
            "--ca",
            &path("ca.pem"),
        ];
        let mut host = kind.host(std::slice::from_ref(&url), &flags, IDLE);
        host.launch().wait_for("Mounted");
        assert_eq!(insert(&host), 1);

        set_password("the-second-password");
        wait_for_node();
        assert_eq!(insert(&host), 2);

        let runbook = rq_tests::manual::read("man/runbooks/certificates.md");
        let steps = runbook
            .split_once("## Change to a new CA")
            .unwrap()
            .1
            .lines()
            .filter_map(|it| it.strip_prefix("$ "));
        steps
            .take_while(|step| !step.starts_with("sleep"))
            .for_each(|step| drop(run(&step.replace("prod", ".")).unwrap()));
        // Only new connections verify the new certificate.
        drop(node);
        let _node = start_node();
        wait_for_node();
        assert_eq!((insert(&host), starts(&host)), (3, 1));
    });
}
