//! Installs and uses the release artifacts: the packages under a real systemd, and the image's files as a container.
//!
//! The packages contain the debug builds that the other tests use. `RQ_TEST_PROGRAMS` names a directory with other
//! binaries.

mod application;
mod databases;
mod guide;
mod site;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Process,
    binaries::{rqctl, rqd, rqsh, tests_root, workspace_root, xtask},
};
use serde_json::Value;
use tempfile::TempDir;

use crate::{Suite, clients::tool};

/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// This machine's architecture, as `xtask release` names it.
const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "packages::deb",
            need: || need(&["dpkg-deb", "systemctl", "lowdown"]),
            run: deb,
        },
        Suite {
            name: "packages::rpm",
            need: || need(&["rpmbuild", "systemctl", "lowdown"]),
            run: rpm,
        },
        Suite {
            name: "packages::two_databases",
            need: || {
                tool(Command::new("haproxy").arg("-v"))?;
                need(&["dpkg-deb", "systemctl", "lowdown", "minio"])
            },
            run: databases::run,
        },
        Suite { name: "packages::image", need: need_image, run: image },
        Suite { name: "packages::archive", need: || need(&["lowdown"]), run: archive },
    ]
}

fn need(programs: &[&str]) -> Result<(), String> {
    for program in programs {
        let found = Command::new(program).arg("--version").output();
        found.map_err(|error| format!("{program}: {error}"))?;
    }
    fs::metadata("/dev/fuse").map_err(|error| format!("/dev/fuse: {error}"))?;
    let output = Command::new("unshare").args(["--mount", "--pid", "--fork", "true"]).output();
    let output = output.map_err(|error| format!("unshare: {error}"))?;
    if output.status.success() { Ok(()) } else { Err("namespaces need root".to_owned()) }
}

pub(crate) fn need_image() -> Result<(), String> {
    if env::var_os("RQ_TEST_OFFLINE").is_some() {
        return Err("files of Debian are not here, and RQ_TEST_OFFLINE is set".to_owned());
    }
    need(&["apt-get", "dpkg-deb"])
}

/// Builds one package format, and returns the temporary directory and the package's path.
pub(crate) fn release(form: &str, ending: &str) -> (TempDir, PathBuf) {
    let place = TempDir::new().unwrap();
    let programs = env::var_os("RQ_TEST_PROGRAMS").map_or_else(
        || {
            let folder = place.path().join("programs");
            fs::create_dir(&folder).unwrap();
            for program in [rqd(), rqctl(), rqsh()] {
                // Strip the symbols, which make up most of the binary.
                let target = folder.join(program.file_name().unwrap());
                output(Command::new("strip").arg("-o").args([&target, program]));
            }
            folder
        },
        PathBuf::from,
    );
    let directory = place.path().join("packages");
    let mut xtask = Command::new(xtask());
    xtask
        .args(["release", "--processor", ARCHITECTURE, "--form", form, "--programs"])
        .arg(programs);
    // Compressing would take most of the time.
    xtask.env("DPKG_DEB_COMPRESSOR_TYPE", "none").env("GZIP", "-1");
    let printed = output(xtask.arg("--directory").arg(&directory));
    output(Command::new("sha256sum").args(["--check", "SHA256SUMS"]).current_dir(&directory));
    let list = directory.join(concat!("rq-", env!("CARGO_PKG_VERSION"), ".cdx.json"));
    let list: Value = serde_json::from_slice(&fs::read(list).unwrap()).unwrap();
    assert!(list["components"].as_array().unwrap().iter().any(|part| part["name"] == "openraft"));
    let file = printed.lines().find(|line| line.ends_with(ending)).expect("it names the file");
    (place, PathBuf::from(file))
}

/// Unpacks the archive as the manual describes, and runs the demo from it.
fn archive() {
    let (place, file) = release("archive", ".tar.gz");
    let page = rq_tests::manual::read("man/install.md");
    let unpack = page.lines().find(|line| line.contains("tar -xzf")).unwrap();
    let shell = |script: &str| {
        let mut command = crate::isolation::in_new_machine();
        command.args(["sh", "-ec", script]).env("HOME", place.path());
        output(command.current_dir(file.parent().unwrap()))
    };
    shell(&unpack.replace("amd64", ARCHITECTURE));
    for name in [
        "man/man1/rqd.1",
        "man/man7/rq-install.7",
        "zsh/site-functions/_rqsh",
        "doc/rq/copyright",
        "doc/rq/NOTICES",
    ] {
        assert!(place.path().join(".local/share").join(name).is_file(), "{name}");
    }
    let printed = shell(
        r#"printf '%s\n' '.shell rqctl demo kill leader' '.shell until rqctl health -q; do sleep 0.1; done' \
            "DELETE FROM rides WHERE id > 7; SELECT count(*) || ' rides left' FROM rides;" |
            PATH=~/.local/bin:/usr/bin:/bin rqctl demo --port 0"#,
    );
    assert!(printed.contains("7 rides left"), "{printed}");
    shell("grep $(sha256sum *.tar.gz | cut -c 1-64) rq.rb");
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {}\n{printed}{errors}", output.status);
    printed
}

/// A container with its own mount, network and PID namespaces. Its processes are killed when this value is dropped.
struct SystemContainer {
    process: Process,
    /// The control group of a container that runs systemd. Dropped after the processes.
    group: Option<ControlGroup>,
}

/// The name of a control group that `machine.sh` creates below the test's. The group is removed when this value is dropped.
struct ControlGroup(String);

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let script = r#"mount -t cgroup2 cgroup /mnt || exit
            while grep -q 'populated 1' "/mnt/$0/cgroup.events"; do sleep 0.1; done
            find "/mnt/$0" -type d -delete"#;
        let mut command = Command::new("timeout");
        command.arg(TIMEOUT.as_secs().to_string());
        command.args(["unshare", "--mount", "--cgroup", "sh", "-c", script, &self.0]);
        drop(command.status());
    }
}

impl Drop for SystemContainer {
    fn drop(&mut self) {
        // --kill-child has no effect on a process that has changed its user.
        if let Some(first) = self.first() {
            drop(Command::new("kill").args(["-KILL", &first]).status());
        }
    }
}

impl SystemContainer {
    fn start(script: &str, arguments: &[&Path], words: &[&str]) -> Self {
        let mut unshare = Command::new("unshare");
        unshare.args([
            "--mount",
            "--pid",
            "--uts",
            "--ipc",
            "--net",
            "--cgroup",
            "--fork",
            "--kill-child",
        ]);
        unshare
            .arg(tests_root().join("external/packages").join(script))
            .args(arguments)
            .args(words);
        Self { process: Process::start_command(unshare), group: None }
    }

    /// Starts systemd, with the packages of `place` in `/mnt`.
    fn boot(place: &TempDir) -> Self {
        static BOOTS: AtomicUsize = AtomicUsize::new(0);
        let number = BOOTS.fetch_add(1, Ordering::Relaxed);
        let group = format!("rq-test{}-{number}", place.path().file_name().unwrap().display());
        let mut machine = Self::start("machine.sh", &[&place.path().join("packages")], &[&group]);
        machine.group = Some(ControlGroup(group));
        // Until the script has executed systemd, a command could reach the host's systemd.
        machine.wait_for("grep -qx systemd /proc/1/comm && test -f /mnt/SHA256SUMS");
        machine.wait_for("systemctl is-system-running");
        let root_processes = machine.run("cat /sys/fs/cgroup/cgroup.procs");
        assert_eq!(root_processes, "", "the container shares its control group with the host");
        machine
    }

    /// The host PID of the container's init process.
    fn first(&self) -> Option<String> {
        let id = self.process.id();
        let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).ok()?;
        children.split(' ').next().filter(|id| !id.is_empty()).map(str::to_owned)
    }

    /// A shell command that runs inside the container.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.first().expect("it runs"), "--all", "--root", "--wd"]);
        command.args(["/bin/sh", "-c", line]).env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command
    }

    fn run(&self, line: &str) -> String {
        output(&mut self.command(line)).trim_end().to_owned()
    }

    /// Waits until a command succeeds.
    fn wait_for(&self, line: &str) {
        let start = Instant::now();
        while self.first().is_none() || !self.command(line).output().unwrap().status.success() {
            let said = self.process.stderr();
            assert!(start.elapsed() < TIMEOUT, "{line}\n{}", said.join("\n"));
            thread::sleep(Duration::from_millis(50));
        }
    }
}

/// A command that writes and reads as the machine's operator.
const WRITE: &str = "rqsh -c \"CREATE TABLE t(x); INSERT INTO t VALUES('kept')\"";
const READ: &str = "rqsh -c 'SELECT x FROM t' | tail -n 1";

fn deb() {
    let (place, file) = release("deb", ".deb");
    let depends = output(Command::new("dpkg-deb").arg("--field").arg(&file).arg("Depends"));
    assert!(depends.starts_with("libc6 (>= 2.") && depends.contains("libgcc-s1"), "{depends}");
    let install = format!("dpkg --install /mnt/{}", file.file_name().unwrap().display());
    let machine = installed_used_upgraded_removed(&place, &install, "dpkg --remove rq");
    // Do it again as root, as the manual describes.
    let page = fs::read_to_string(workspace_root().join("man/install.md")).unwrap();
    let block = |begin: &str| {
        let start = page.find(begin).expect("the manual has it");
        page[start..].split("```").next().unwrap().replace("amd64", ARCHITECTURE)
    };
    let root = r#"set -e; cd /mnt; sudo() { "$@"; }; sudoedit() { test -w "$1"; }"#;
    machine.run(&format!("{root}; {}", block("sudo apt install")));
    let folder = "/etc/systemd/system/rqd.service.d";
    machine.run(&format!(
        "mkdir -p /srv/backups {folder} && echo '{}' > {folder}/more.conf && echo 'RQD_FLAGS=\"-http-addr localhost:80\"' > /etc/default/rqd \
         && systemctl daemon-reload && systemctl restart rqd",
        block("[Service]")
    ));
    assert_eq!(machine.run(&format!("export RQ_HOST=localhost:80; {READ}")), "kept");
    drop(machine);
    guide::follow(&place);
}

fn rpm() {
    let (place, file) = release("rpm", ".rpm");
    let requires =
        output(Command::new("rpm").args(["--query", "--requires", "--package"]).arg(&file));
    assert!(requires.contains("libc.so.6(GLIBC_2."), "{requires}");
    // On Debian the RPM database is empty, so dependencies cannot be checked.
    let package = file.file_name().unwrap().display();
    let install = format!("rpm --upgrade --replacepkgs --nodeps /mnt/{package}");
    installed_used_upgraded_removed(&place, &install, "rpm --erase rq");
}

fn installed_used_upgraded_removed(
    place: &TempDir,
    install: &str,
    remove: &str,
) -> SystemContainer {
    let machine = SystemContainer::boot(place);
    machine.run(install);
    assert_eq!(machine.run("systemctl is-enabled rqd || true"), "disabled");
    machine.run("systemctl enable --now rqd");
    machine.run(WRITE);
    let process = machine.run("systemctl show --property=MainPID rqd");
    assert_eq!(
        machine.run("stat --format='%U %a' /var/lib/rq /var/lib/rq/db.sqlite"),
        "rq 750\nrq 600"
    );
    machine.run("man --where rqd rqctl rqsh");
    assert!(machine.run("cat $(man --where 7 rq-archive)").contains("continuous archive"));

    let modes = || machine.run("stat --format='%U:%G %a' /etc/default/rqd /etc/rq/rqd.toml");
    assert_eq!(modes(), "root:root 600\nroot:rq 640");

    // Edited files that all users can read, as an earlier package leaves them.
    machine.run("echo 'RQD_FLAGS=\"-fk\"' > /etc/default/rqd && echo >> /etc/rq/rqd.toml");
    machine.run("chmod 644 /etc/default/rqd /etc/rq/rqd.toml && chgrp root /etc/rq/rqd.toml");
    let said = machine.run(install);
    assert_eq!(modes(), "root:root 640\nroot:rq 640");
    assert!(said.contains("systemctl restart rqd"), "{said}");
    assert_eq!(machine.run("systemctl show --property=MainPID rqd"), process);
    assert_eq!(machine.run("systemctl is-enabled rqd"), "enabled");
    assert_eq!(machine.run(READ), "kept");
    machine.run("systemctl restart rqd");
    assert_eq!(machine.run(READ), "kept");
    assert_eq!(machine.run("rqsh -c 'PRAGMA foreign_keys' | tail -n 1"), "1");

    machine.run("echo 'http-allow-origin = \"kept\"' >> /etc/rq/rqd.toml");
    // The owner and mode that `rqctl init` advises are kept.
    machine.run("chown rq:rq /etc/rq/rqd.toml && chmod 600 /etc/rq/rqd.toml");
    machine.run(install);
    assert_eq!(modes(), "root:root 640\nrq:rq 600");
    // The service's sandbox allows an extension that calls the C library.
    machine.run(
        "echo 'int getpid(void); int sqlite3_extension_init() { return !getpid(); }' \
         | cc -shared -fPIC -x c -o /etc/rq/idle.so - && chmod 644 /etc/rq/idle.so \
         && echo 'RQD_FLAGS=\"-fk -extensions-path /etc/rq/idle.so\"' > /etc/default/rqd",
    );
    machine.run("rqd -config /etc/rq/rqd.toml -check && systemctl restart rqd");
    assert_eq!(machine.run("rqctl api GET /status --jq '.extensions.names[0]'"), "idle.so");
    machine.run("echo 'RQD_FLAGS=\"-fk\"' > /etc/default/rqd");
    assert_eq!(machine.run("rqctl api GET /status --jq .http.allow_origin"), "kept");

    run_application_on_mount(&machine);
    run_application_in_directory(&machine);
    run_watcher(&machine);
    machine.run(remove);
    machine.run("! systemctl is-active rq-watch@app");
    machine.run("! systemctl is-active rq-app@kuma rqd@apps && test ! -e /var/lib/kuma/events");
    machine.run("! systemctl is-active rq-mount@app && test ! -e /run/rq-mount/app/app.db-shm");
    assert_eq!(machine.run("systemctl is-active rqd || true"), "inactive");
    machine.run("test -f /var/lib/rq/db.sqlite");
    machine
}

/// Configures `rq-watch@app` as the manual does, and leaves it running.
fn run_watcher(machine: &SystemContainer) {
    let settings = rq_tests::manual::block_with("watch", "ini", "DATABASES").join("\n");
    machine.run(&format!("cat > /etc/rq/watch-app.env <<'END'\n{settings}\nEND"));
    machine.run("mkdir /var/lib/notes && sqlite3 /var/lib/notes/a.db 'CREATE TABLE t (v)'");
    machine.run("systemctl enable --now rq-watch@app");
    machine.wait_for("rqctl archive verify /var/backups/notes");
}

/// An application that records each start and each orderly stop in its database.
const APPLICATION: &str = r#"#!/bin/sh
touch /var/lib/app/started
record() { sqlite3 -cmd '.timeout 30000' /var/lib/app/app.db "INSERT INTO events VALUES ('$1')"; }
trap 'record stop; exit' TERM
record "$(id -un)"
sleep infinity & wait
"#;

/// Configures `rq-mount@app` as the manual does, and leaves it running.
fn run_application_on_mount(machine: &SystemContainer) {
    let settings = rq_tests::manual::block_with("mount", "ini", "RUN_AS").join("\n");
    machine.run(&format!("cat > /etc/rq/mount-app.env <<'END'\n{settings}\nEND"));
    machine.run(&format!("cat > /usr/bin/app <<'END'\n{APPLICATION}END"));
    machine.run("chmod 755 /usr/bin/app && useradd app && install -d -o app /var/lib/app");
    machine.run("env -i HOME=/root rqctl profile set prod-mount --host localhost:4001");
    machine.run("rqsh -c 'CREATE TABLE events (name)' && systemctl stop rqd");
    machine.run("systemctl enable --now rq-mount@app && sleep 1 && test ! -e /var/lib/app/started");
    for (action, events) in [
        ("start rqd", "app"),
        ("restart rq-mount@app", "app-stop-app"),
        ("kill --signal=KILL rq-mount@app", "app-stop-app-app"),
    ] {
        machine.run(&format!("systemctl {action}"));
        let query = "SELECT group_concat(name, '-') FROM events";
        machine.wait_for(&format!("rqsh -c \"{query}\" | grep -x {events}"));
    }
}

/// Starts a second cluster with the commands that `init` prints, configures `rq-app@kuma` as the manual does, and leaves
/// both running.
fn run_application_in_directory(machine: &SystemContainer) {
    let rqctl = "cd /root && env -i HOME=/root rqctl";
    let advice = machine.run(&format!("{rqctl} init localhost:4011 --name apps --instance"));
    let (_, install) =
        advice.lines().find_map(|line| line.split_once(" ssh -t localhost ")).unwrap();
    machine.run(&format!(
        "cd /root && cp -rp apps/localhost rq-init && sh -c {}",
        install.replace("sudo ", "")
    ));
    let settings = rq_tests::manual::block_with("apps", "ini", "RUN_AS").join("\n");
    let script = "#!/bin/sh\ncd /var/lib/kuma; trap 'echo stop >> events; exit' TERM; id -un >> events; sync events; \
                  cp events /tmp/events; sleep infinity & wait";
    machine.run(&format!(
        "cat > /etc/rq/app-kuma.env <<'END'\n{settings}\nCOMMAND=/usr/bin/kuma\nEND"
    ));
    machine.run(&format!("cat > /usr/bin/kuma <<'END'\n{script}\nEND"));
    machine.run("chmod 755 /usr/bin/kuma && useradd kuma && install -d -o kuma /var/lib/kuma");
    machine.run(&format!("{rqctl} app create kuma --from /var/lib/kuma --profile apps --yes"));
    for (action, events) in [
        ("enable --now", "kuma"),
        ("restart", "kuma-stop-kuma"),
        ("kill --signal=KILL", "kuma-stop-kuma-kuma"),
    ] {
        machine.run(&format!("systemctl {action} rq-app@kuma"));
        machine.wait_for(&format!("paste -sd- /tmp/events | grep -x {events}"));
    }
    // When rqctl dies, systemd kills the watchdog before the stop command has finished.
    machine.run(r"printf '#!/bin/sh\nsleep 1; touch /tmp/stopped\n' > /usr/bin/down && chmod 755 /usr/bin/down");
    machine.run("sed -i 's/^APP_FLAGS=/&--stop-command down /' /etc/rq/app-kuma.env && systemctl restart rq-app@kuma");
    machine.wait_for("test $(grep -c kuma /tmp/events) = 4");
    machine.run("kill -9 $(systemctl show --property=MainPID --value rq-app@kuma)");
    machine.wait_for("test -e /tmp/stopped");
    assert_eq!(machine.run(READ), "kept");
}

/// The files of an image, and a data volume for a container.
struct Image {
    place: TempDir,
    /// The entry point and its default arguments.
    words: Vec<String>,
}

impl Image {
    fn unpack() -> Self {
        let (place, file) = release("image", ".oci.tar");
        let [archive, root] = ["archive", "root"].map(|name| place.path().join(name));
        for folder in [&archive, &root] {
            fs::create_dir(folder).unwrap();
        }
        output(Command::new("tar").arg("-xf").arg(file).arg("-C").arg(&archive));
        let blob = |described: &Value| {
            let digest = described["digest"].as_str().unwrap();
            archive.join("blobs").join(digest.replace(':', "/"))
        };
        let json =
            |path: PathBuf| -> Value { serde_json::from_slice(&fs::read(path).unwrap()).unwrap() };
        let index = json(archive.join("index.json"));
        let manifest = json(blob(&index["manifests"][0]));
        output(
            Command::new("tar").arg("-xf").arg(blob(&manifest["layers"][0])).arg("-C").arg(&root),
        );
        let config = json(blob(&manifest["config"]));
        assert_eq!(config["config"]["User"], "1000:1000");
        assert!(config["config"]["Volumes"]["/tmp"].is_object(), "container.sh mounts it");
        let words = ["Entrypoint", "Cmd"]
            .into_iter()
            .flat_map(|key| config["config"][key].as_array().unwrap());
        let words = words.map(|word| word.as_str().unwrap().to_owned()).collect();
        let hosts = "127.0.0.1 localhost\n10.0.0.1 rq1\n10.0.0.2 rq2\n10.0.0.3 rq3\n";
        fs::write(root.join("etc/hosts"), hosts).unwrap();
        Self { place, words }
    }

    /// Starts a container with a volume of the same name.
    fn start(&self, host: &str, words: &[&str]) -> SystemContainer {
        let [root, data] = ["root", host].map(|name| self.place.path().join(name));
        fs::create_dir_all(&data).unwrap();
        std::os::unix::fs::chown(&data, Some(1000), Some(1000)).unwrap();
        SystemContainer::start("container.sh", &[&root, &data], &[&[host], words].concat())
    }
}

fn image() {
    let image = Image::unpack();
    let mut words = vec!["/bin/sh", "-c", r#"RQ_ALLOW_ANONYMOUS=true exec "$0" "$@""#];
    words.extend(image.words.iter().map(String::as_str));
    for _ in 0..2 {
        let mut machine = image.start("rq1", &words);
        machine.wait_for("rqctl health");
        machine.run("rqsh -c \"CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES('kept')\"");
        assert_eq!(machine.run(READ), "kept");
        assert!(!machine.command("touch /bin/x").output().unwrap().status.success());
        // A container engine stops a container by signalling its init process from outside.
        output(Command::new("kill").arg(machine.first().unwrap()));
        assert!(machine.process.wait(TIMEOUT).success(), "{:?}", machine.process.stderr());
    }
    // Checking a compressed backup needs temporary space, as the image's user.
    let script = "rqd /rqlite/file/data & until rqctl health; do sleep 0.1; done
        rqctl backup create /rqlite/file/b.sqlite.gz && rqctl backup verify /rqlite/file/b.sqlite.gz";
    let mut job = image.start("rq4", &["/bin/sh", "-c", script]);
    assert!(job.process.wait(TIMEOUT).success(), "{:?}", job.process.stderr());
    let extensions = image.place.path().join("root/opt/extensions");
    for name in ["none", "idle"] {
        fs::create_dir_all(extensions.join(name)).unwrap();
    }
    fs::write(extensions.join("idle.c"), "int sqlite3_extension_init() { return 0; }").unwrap();
    output(
        Command::new("cc")
            .args(["-shared", "-o", "idle/idle.so", "idle.c"])
            .current_dir(extensions),
    );
    let peers = image.place.path().join("root/config/peers");
    fs::create_dir_all(&peers).unwrap();
    fs::write(peers.join("peers.json"), r#"[{"id":"refused","address":"rq2:4002"}]"#).unwrap();
    // Start the container as rqlite's Helm chart does, with the variables of its Compose files.
    let script = "rm -f /rqlite/file/data/raft/peers.info
        cp /config/peers/peers.json /rqlite/file/data/raft/
        export RQLITE_USE_STATIC_PEERS=false RQ_ALLOW_ANONYMOUS=true
        export ENABLE_FK=1 HTTP_ADDR=rq1:4011 SQLITE_EXTENSIONS='none, idle'
        exec /bin/docker-entrypoint.sh \"$0\" \"$@\"";
    let machine = image
        .start("rq1", &["/bin/sh", "-c", script, "-join-interval=1s", "-raft-shutdown-stepdown"]);
    machine.wait_for("rqctl --host rq1:4011 health");
    let read = |sql: &str| machine.run(&format!("rqsh --host rq1:4011 -c '{sql}' | tail -n 1"));
    assert_eq!(read("SELECT count(*) FROM t"), "2");
    assert_eq!(read("PRAGMA foreign_keys"), "1");
    assert!(machine.run("echo .nodes | rqlite -H rq1 -p 4011").contains("api_addr"));
    let names = machine.run("wget -qO- 10.0.0.1:4011/status?key=extensions.names");
    assert_eq!(names, r#"["idle.so"]"#);
    let said = machine.run("! SQLITE_EXTENSIONS=idle,icu docker-entrypoint.sh 2>&1");
    assert!(said.starts_with("SQLite extension icu does not exist"), "{said}");
}
