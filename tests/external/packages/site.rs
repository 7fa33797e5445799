//! The production setup: three machines with systemd, a bucket, a proxy, and an operator's
//! workstation.
//!
//! The workstation and the bucket are processes in the network of `db3`, which is also the host
//! `proxy`.

use std::{
    env, fs,
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::{Command, Stdio},
};

use rq_tests::{
    LONG_ELECTION_TIMEOUT, Process,
    binaries::{rqctl, rqsh},
    manual, wait_until,
};
use tempfile::TempDir;

use super::{SystemContainer, guide::boot_on_one_network};

pub(super) const HOSTS: [&str; 3] = ["db1", "db2", "db3"];

/// The keys of the bucket. Only the services' environment files have them.
const KEYS: [&str; 2] = ["archiver", "not a $ecret"];
/// Keeps all requests within the test's network, also those with which a program without keys asks
/// for a role.
const BUCKET_VARIABLES: &str =
    "AWS_ENDPOINT_URL=http://192.0.2.3:9000 AWS_METADATA_ENDPOINT=http://127.0.0.1:9";

pub(super) struct Site {
    _bucket: Process,
    machines: [SystemContainer; 3],
    /// The operator's home directory.
    home: TempDir,
}

impl Site {
    /// Boots the machines, installs the Debian package in `place`, and starts the bucket.
    pub(super) fn start(place: &TempDir) -> Self {
        let machines = boot_on_one_network(place, HOSTS);
        for machine in &machines {
            machine.run("dpkg --install /mnt/*.deb");
        }
        let home = TempDir::new().unwrap();
        let data = home.path().join("store");
        fs::create_dir_all(data.join("my-bucket")).unwrap();
        let mut minio = Command::new("nsenter");
        minio.args(["--net", "--target", &machines[2].first().unwrap()]);
        minio.args(["minio", "server", "--address", "192.0.2.3:9000"]).arg(data);
        minio.envs([("MINIO_ROOT_USER", KEYS[0]), ("MINIO_ROOT_PASSWORD", KEYS[1])]);
        minio.envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")]);

        let site = Self { _bucket: Process::start_command(minio), machines, home };
        site.write_tools();
        site.wait_for("curl --silent --fail http://192.0.2.3:9000/minio/health/cluster");
        site
    }

    /// Gives the workstation its host names, and an `ssh` and `scp` that enter the machines as
    /// root.
    fn write_tools(&self) {
        let [db1, db2, db3] = self.machines.each_ref().map(|machine| machine.first().unwrap());
        let lookup = format!(
            "case $host in db1) id={db1};; db2) id={db2};; db3 | proxy) id={db3};; *) exit 255;; esac"
        );
        let ssh = format!(
            r#"[ "$1" != -t ] || shift; host=$1; shift; {lookup}
            exec nsenter --target $id --all --root --wd env -i -C /root HOME=/root \
                PATH=/usr/sbin:/usr/bin:/sbin:/bin {BUCKET_VARIABLES} bash -c "$*""#
        );
        let scp = format!(
            r#"target=${{@: -1}}; host=${{target%%:*}}; {lookup}
            exec cp "${{@:1:$#-1}}" "/proc/$id/root/root/${{target#*:}}""#
        );
        fs::create_dir(self.path("bin")).unwrap();
        for (name, script) in [("bin/ssh", ssh), ("bin/scp", scp)] {
            fs::write(self.path(name), format!("#!/bin/bash\n{script}\n")).unwrap();
            fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        let hosts = "192.0.2.1 db1\n192.0.2.2 db2\n192.0.2.3 db3 rq.example.com\n";
        fs::write(self.path("hosts"), hosts).unwrap();
        self.open_terminal();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// A shell on the workstation, without the variables of the terminal.
    pub(super) fn shell(&self, script: &str) -> Command {
        let [rqctl, rqsh] = [rqctl(), rqsh()].map(|program| program.parent().unwrap().display());
        let path =
            format!("{}:{rqctl}:{rqsh}:{}", self.path("bin").display(), env::var("PATH").unwrap());
        let mut shell = Command::new("nsenter");
        shell.args(["--net", "--target", &self.machines[2].first().unwrap()]);
        shell.args(["unshare", "--mount", "bash", "-c"]);
        shell.arg(format!(
            "mount --bind hosts /etc/hosts || exit; export {BUCKET_VARIABLES}; exec 2>&1\n{script}"
        ));
        shell.env_clear().env("PATH", path).env("HOME", self.home.path());
        shell.env("TMPDIR", env::temp_dir()).current_dir(&self.home).stdin(Stdio::null());
        shell
    }

    /// Forgets the exported variables. The operator's usual profile is that of the first cluster.
    pub(super) fn open_terminal(&self) {
        fs::write(self.path("variables"), "[ ! -d prod ] || export RQ_PROFILE=prod").unwrap();
    }

    /// Types a command into the terminal. Returns whether it succeeded, and its output.
    pub(super) fn attempt(&self, command: &str) -> (bool, String) {
        let script = format!(". ./variables; trap 'export -p > ~/variables' EXIT\n{command}");
        let output = self.shell(&script).output().unwrap();
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Types a command that must succeed, and returns its output.
    pub(super) fn run(&self, command: &str) -> String {
        let (has_succeeded, printed) = self.attempt(command);
        println!("$ {command}\n{printed}");
        assert!(has_succeeded, "{command}\n{printed}\n{}", self.logs());
        printed
    }

    pub(super) fn wait_for(&self, command: &str) {
        wait_until(command, || self.attempt(command).0);
    }

    /// The last lines of each node's log.
    fn logs(&self) -> String {
        self.machines.each_ref().map(|host| host.run("journalctl -n 20 -u 'rqd*'")).join("\n")
    }

    /// Runs the commands with which `init` or `tls renew` has advised to copy files to the hosts.
    pub(super) fn copy_files(&self, printed: &str) {
        for line in printed.lines().filter(|line| line.contains(" scp -")) {
            self.run(line);
        }
    }

    /// Puts the bucket's keys into a service's environment file on each host.
    pub(super) fn write_keys(&self, file: &str) {
        let [id, secret] = KEYS;
        let (poll, interval) = rq_tests::SHORT_POLL;
        let text = format!(
            "AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY='{secret}'\nAWS_REGION=us-east-1\n{}\n\
             {poll}={interval}\nRQD_FLAGS=\"{LONG_ELECTION_TIMEOUT}\"",
            BUCKET_VARIABLES.replace(' ', "\n")
        );
        for machine in &self.machines {
            machine.run(&format!("umask 077; cat > {file} <<'END'\n{text}\nEND"));
        }
    }

    /// Starts the packaged `haproxy` with the manual's configuration for both databases.
    pub(super) fn start_proxy(&self) {
        let sections = [("proxies", "frontend"), ("databases", "listen")]
            .map(|(page, text)| manual::block_with(page, "haproxy", text).join("\n") + "\n");
        fs::write(self.path("haproxy.cfg"), sections.concat()).unwrap();
        self.run(
            "set -e; rqctl tls create-ca --dir public; rqctl tls issue rq.example.com --dir public
            ssh proxy mkdir /etc/rq-proxy
            cat public/rq.example.com.{pem,key} | ssh proxy 'cat > /etc/rq-proxy/proxy.pem'
            ssh proxy 'cat > /etc/rq-proxy/ca.pem' < prod/ca.pem
            ssh proxy 'cat > /etc/rq-proxy/blog-ca.pem' < blog/ca.pem
            ssh proxy 'cat > /etc/haproxy/haproxy.cfg && systemctl start haproxy' < haproxy.cfg",
        );
    }
}
