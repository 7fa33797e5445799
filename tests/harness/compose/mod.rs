//! Two servers with Docker, a third voter with a registry, and the Compose project `wiki` in `/srv/wiki`.
//!
//! The images are made of this machine's Debian packages. Commands have the permissions that `init --apps` gives to root.

mod client;

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use tempfile::TempDir;

pub use self::client::WritingClient;
use crate::lan::{self, DockerRelease, Machine, copy_with_libraries};

/// The image of the project's own services.
pub const IMAGE: &str = "192.0.2.3:5000/wiki";
/// The project's floating address.
pub const ADDRESS: &str = "192.0.2.50";
const CREDENTIALS: &str = "RQ_USER=app-host RQ_PASSWORD=password";
const USERS: &str = r#"[
    {"username": "*", "perms": ["join"]},
    {"username": "app-host", "password": "password", "perms": ["app", "status", "backup"]},
    {"username": "no-backup", "password": "password", "perms": ["app", "status"]},
    {"username": "only-host", "password": "password", "perms": ["app:wiki", "status", "backup"]}
]"#;
const IMPORT: &str = r#"docker import --change 'ENTRYPOINT ["/www/cgi-bin/wiki"]' --change 'ENV PATH=/usr/bin:/usr/sbin:/pg:/bin'"#;
/// Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(180);

/// See the module documentation. Machines are numbered from 0, so `m1` has the number 0.
pub struct ComposeLab {
    /// The two servers, and the third voter.
    pub machines: [Machine; 3],
    archive: TempDir,
    lease: Duration,
}

impl ComposeLab {
    /// Starts the cluster and the engines, publishes version 1, and writes the project on the first server.
    pub fn start(lease: Duration) -> Self {
        Self::start_on(DockerRelease::Installed, lease)
    }

    /// Like [`Self::start`], with a choice of Docker.
    pub fn start_on(docker: DockerRelease, lease: Duration) -> Self {
        let mut lab = Self {
            machines: lan::boot_three(),
            archive: TempDir::new().expect("a temporary directory"),
            lease,
        };
        lab.machines.iter_mut().for_each(|machine| machine.docker = docker);
        // A node gives up its bootstrap if the others wait too long for their engines.
        lab.machines[..2].iter_mut().for_each(Machine::start_docker);
        (0..3).for_each(|number| lab.start_node(number));
        lab.write(2, "registry.yaml", "{version: 0.1, log: {level: error}, storage: {filesystem: {rootdirectory: /srv/registry}}, http: {addr: '192.0.2.3:5000'}}");
        lab.machines[2].start("registry", "docker-registry serve registry.yaml");
        let postgres = lab.postgres_programs();
        lab.write(0, "image/www/cgi-bin/wiki", include_str!("wiki.sh"));
        lab.write(0, "image/etc/passwd", "root:x:0:0::/:\npostgres:x:70:70::/:\n");
        copy_with_libraries(
            &lab.machines[0].path("image"),
            &["/bin/busybox", "/usr/bin/sqlite3", "/usr/sbin/dnsmasq", &format!("{postgres}/psql")],
        );
        lab.run(0, &format!("cd image; chmod +x www/cgi-bin/wiki; mkdir -m 1777 tmp; ln -s {postgres} pg
            mkdir seed; echo seed >seed/file; chown -R 70 seed; chroot . /bin/busybox --install -s /bin; tar -cf ../wiki.tar ."));
        lab.wait(0, "curl --silent --noproxy '*' 192.0.2.3:5000/v2/", "{}");
        lab.publish(1);
        lab.write(0, "wiki/compose.yaml", include_str!("compose.yaml"));
        lab.write(0, "wiki/.env", "PASSWORD='hunter$2'\n");
        lab.wait(2, "rqctl status", "3 of 3 voters");
        lab
    }

    fn postgres_programs(&self) -> String {
        self.run(0, "dirname $(ls /usr/lib/postgresql/*/bin/postgres | tail -n 1)")
    }

    /// Adds a database server to the project, in the user's override file.
    pub fn add_postgres(&self) {
        let programs = self.postgres_programs();
        let paths = ["postgres", "initdb", "pg_isready"].map(|name| format!("{programs}/{name}"));
        let modules = ["plpgsql", "dict_snowball"]
            .map(|name| programs.replace("bin", &format!("lib/{name}.so")));
        let paths: Vec<_> = paths.iter().chain(&modules).map(String::as_str).collect();
        copy_with_libraries(&self.machines[0].path("image"), &paths);
        self.run(0, &format!(
            "cp -R --parents /usr/share/postgresql /usr/share/zoneinfo/Etc image; install -d -o 70 -m 700 image/pgdata
             printf '#!/bin/sh\n' >image/bin/locale; chmod +x image/bin/locale
             tar -cC image . | {IMPORT} --change 'ENV PGDATA=/pgdata' --change 'VOLUME /pgdata' --change 'USER 70' - 192.0.2.3:5000/postgres
             docker push 192.0.2.3:5000/postgres; echo USES_POSTGRES=1 >>wiki/.env"
        ));
        self.write(0, "wiki/compose.override.yaml", include_str!("postgres.yaml"));
    }

    /// Moves the tag of [`IMAGE`] to a new version, in the registry and on the first server.
    pub fn publish(&self, version: u32) {
        self.run(
            0,
            &format!(
                "{IMPORT} --change 'ENV VERSION={version}' wiki.tar {IMAGE}; docker push {IMAGE}"
            ),
        );
    }

    /// Starts a machine's node, and a server's engine.
    pub fn start_services(&mut self, number: usize) {
        self.start_node(number);
        if number < 2 {
            self.machines[number].start_docker();
        }
    }

    fn start_node(&mut self, number: usize) {
        self.write(number, "users.json", USERS);
        self.write(number, "cluster.secret", "the secret of this cluster");
        self.machines[number].start_node_with(&format!(
            "-auth users.json -cluster-secret-file cluster.secret -archive {}",
            self.archive.path().display()
        ));
    }

    /// Starts `rqctl` as a service of a machine.
    pub fn start_rqctl(&mut self, number: usize, service: &str, arguments: &str) {
        self.machines[number].start(service, &format!("env {CREDENTIALS} rqctl {arguments}"));
    }

    /// Starts the service `host`.
    pub fn start_host(&mut self, number: usize) {
        let arguments = format!(
            "app run wiki /srv/wiki --compose --address {ADDRESS} --lease {:?} --cache-dir /srv/cache",
            self.lease
        );
        self.start_rqctl(number, "host", &arguments);
    }

    /// Makes the first server active, and the second a standby.
    pub fn start_hosts(&mut self) {
        self.start_host(0);
        self.wait_for_active(0);
        self.start_host(1);
        self.wait_for_standby(1);
    }

    /// Waits until the project is healthy on a server.
    pub fn wait_for_active(&self, number: usize) {
        let script = r#"rqctl app list -o json | jq -r '.applications[] | "\(.name) \(.state) \(.active) \(.cause)"'"#;
        self.wait(2, script, &format!("wiki running m{}", number + 1));
    }

    /// Waits until a server is a ready standby.
    pub fn wait_for_standby(&self, number: usize) {
        self.wait(
            2,
            "rqctl app list -o json | jq -c '.applications[] | [.standbys, .faults]'",
            &format!("[\"m{}\"]", number + 1),
        );
    }

    /// Writes a file below a machine's `/srv`, but not within a mount.
    pub fn write(&self, number: usize, name: &str, contents: &str) {
        let path = self.machines[number].path(name);
        fs::create_dir_all(path.parent().expect("a parent"))
            .and_then(|()| fs::write(path, contents))
            .expect("the file is written");
    }

    fn attempt(&self, number: usize, script: &str) -> Result<String, String> {
        self.machines[number].run(&format!("export {CREDENTIALS}; {script}"))
    }

    /// Runs a script that must succeed, and returns its output.
    #[track_caller]
    pub fn run(&self, number: usize, script: &str) -> String {
        match self.attempt(number, script) {
            Ok(output) => output,
            Err(output) => panic!("{script}\n{output}"),
        }
    }

    /// Runs a script that must succeed, and print all these texts.
    #[track_caller]
    pub fn expect(&self, number: usize, script: &str, texts: &[&str]) -> String {
        let output = self.run(number, script);
        assert!(
            texts.iter().all(|text| output.contains(text)),
            "{script} should print {texts:?}:\n{output}"
        );
        output
    }

    /// Runs a script that must fail, and print this text.
    #[track_caller]
    pub fn fail(&self, number: usize, script: &str, text: &str) -> String {
        match self.attempt(number, script) {
            Err(output) if output.contains(text) => output,
            other => panic!("{script} should fail with {text:?}: {other:?}"),
        }
    }

    /// Repeats a script until it prints a text.
    #[track_caller]
    pub fn wait(&self, number: usize, script: &str, text: &str) -> String {
        let start = Instant::now();
        loop {
            let output = self.attempt(number, script).unwrap_or_else(|output| output);
            if output.split_whitespace().collect::<Vec<_>>().join(" ").contains(text) {
                return output;
            }
            assert!(start.elapsed() < TIMEOUT, "{script} should print {text:?}:\n{output}");
            thread::sleep(Duration::from_millis(500));
        }
    }
}
