//! Machines on a private network without a route out. Each has its own network, mounts, processes and host name.
//!
//! The test must run as root, in a network namespace of its own. It becomes a client on that network.

mod docker;

use std::{
    collections::BTreeMap, fs, net::IpAddr, path::PathBuf, process::Command, thread, time::Duration,
};

use rustix::process::Signal;
use tempfile::TempDir;

pub use self::docker::{DockerRelease, compose_plugin, copy_with_libraries, old_compose};
use crate::{Process, app, binaries, elections, signal_process, wait_until};

/// The HTTP addresses of the nodes of [`Machine::start_node`].
pub const NODES: &str = "192.0.2.1:4001,192.0.2.2:4001,192.0.2.3:4001";
/// Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Creates the network, and boots the machines `m1` to `m3`. Machine N has the addresses `192.0.2.N` and `2001:db8::N`,
/// and the test has those that end in 200.
pub fn boot_three() -> [Machine; 3] {
    configure(
        "ip link add lan address 02:00:00:00:00:ff type bridge mcast_snooping 0; ip link set lan up
         ip address add 192.0.2.200/24 dev lan; ip address add 2001:db8::200/64 dev lan nodad",
    );
    [1, 2, 3].map(|number| {
        let disk = TempDir::with_prefix("rq-machine-").expect("a temporary directory");
        let mut machine = Machine {
            number,
            disk,
            init: None,
            services: BTreeMap::new(),
            docker: DockerRelease::Installed,
        };
        machine.boot();
        machine
    })
}

/// A machine. Its commands run in its own `/srv`, which is their home directory and survives a power cut. They find
/// `rqd`, `rqctl` and the contents of `/srv/.programs` in `PATH`, and [`NODES`] in `RQ_HOST`.
#[derive(Debug)]
pub struct Machine {
    /// What [`Self::start_docker`] starts.
    pub docker: DockerRelease,
    number: u8,
    disk: TempDir,
    /// The parent of the first process, while the machine has power.
    init: Option<Process>,
    services: BTreeMap<String, Process>,
}

/// A view of a machine's network, which other threads can keep.
#[derive(Clone, Copy, Debug)]
pub struct NetworkView(u32);

impl NetworkView {
    /// Whether the machine has this address; false once it has lost power.
    pub fn has_address(self, address: IpAddr) -> bool {
        let (table, entry) = match address {
            IpAddr::V4(address) => ("fib_trie", format!("-- {address}\n")),
            IpAddr::V6(address) => ("if_inet6", format!("{:032x}", address.to_bits())),
        };
        fs::read_to_string(format!("/proc/{}/net/{table}", self.0))
            .is_ok_and(|text| text.contains(&entry))
    }
}

impl Machine {
    /// The host name.
    pub fn name(&self) -> String {
        format!("m{}", self.number)
    }

    /// The path under which the test sees a file in the machine's `/srv`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.disk.path().join(name)
    }

    /// Switches the machine on, without any service.
    pub fn boot(&mut self) {
        let (name, number) = (self.name(), self.number);
        let script = r#"hostname "$0"; mount --bind "$1" /srv; echo; sleep infinity & wait"#;
        let mut command = Command::new("unshare");
        command
            .args([
                "--net",
                "--pid",
                "--uts",
                "--kill-child",
                "--mount-proc",
                "sh",
                "-ec",
                script,
                &name,
            ])
            .arg(self.disk.path());
        let init = self.init.insert(Process::start_command(command));
        wait_until("the machine has booted", || !init.stdout().is_empty());
        configure(&format!(
            "ip link add {name} type veth peer eth0 address 02:00:00:00:00:0{number} netns {}
             ip link set {name} master lan up",
            self.first_process()
        ));
        let setup = format!(
            "ip link set lo up; ip link set eth0 up; ip address add 192.0.2.{number}/24 dev eth0
             ip address add 2001:db8::{number}/64 dev eth0 nodad"
        );
        self.run(&setup).expect("the network is configured");
    }

    /// Ends all processes, without a last packet. Unlike a real power cut, this keeps unsynced files.
    pub fn power_off(&mut self) {
        configure(&format!("ip link delete {}", self.name()));
        signal_process(self.first_process(), Signal::KILL);
        self.init.take().expect("the machine has power").wait(TIMEOUT);
    }

    /// Partitions the machine from all others, or ends that. Its interface stays up.
    pub fn set_connected(&self, is_connected: bool) {
        let setting = if is_connected { "master lan" } else { "nomaster" };
        configure(&format!("ip link set {} {setting}", self.name()));
    }

    /// Runs a shell script, and returns its output, as an error if it fails.
    pub fn run(&self, script: &str) -> Result<String, String> {
        output(self.command(script))
    }

    /// Starts a shell command as a service with this name.
    pub fn start(&mut self, service: &str, command: &str) {
        let process = Process::start_command(self.command(&format!("exec {command}")));
        self.services.insert(service.to_owned(), process);
    }

    /// Starts the service `node`, as one of three voters.
    pub fn start_node(&mut self) {
        self.start_node_with("");
    }

    /// Like [`Self::start_node`], with further flags.
    pub fn start_node_with(&mut self, flags: &str) {
        let (name, address) = (self.name(), format!("192.0.2.{}", self.number));
        let timeout = elections::timeout_flag().unwrap_or_default();
        let peers = NODES.replace("4001", "4002");
        self.start("node", &format!("rqd -node-id {name} -http-addr {address}:4001 -raft-addr {address}:4002 -bootstrap-expect 3 \
                 -join {peers} -join-interval 500ms -join-attempts 100 {timeout} {flags} node"));
    }

    /// Sends a signal to the main process of a service, as [`Process::signal`] does.
    pub fn signal(&self, service: &str, signal: Signal) {
        crate::process::signal_job(child_of(&self.services[service]), signal);
        // `nsenter` suspends itself together with its child.
        if signal == Signal::CONT {
            signal_process(self.services[service].id(), signal);
        }
    }

    /// Sends SIGTERM to a service, and waits until it exits. Its log is kept, and printed if the test fails.
    pub fn stop(&mut self, service: &str) {
        self.signal(service, Signal::TERM);
        self.services.get_mut(service).expect("the service was started").wait(TIMEOUT);
    }

    /// What a service has written to its standard error since its last start.
    pub fn log(&self, service: &str) -> String {
        self.services[service].stderr().join("\n")
    }

    /// The machine's network, until the next power cut.
    pub fn network(&self) -> NetworkView {
        NetworkView(self.first_process())
    }

    fn first_process(&self) -> u32 {
        child_of(self.init.as_ref().expect("the machine has power"))
    }

    fn command(&self, script: &str) -> Command {
        let programs = [binaries::rqctl(), binaries::rqd()]
            .into_iter()
            .filter_map(|program| Some(program.parent()?.to_owned()));
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(
            programs
                .chain([PathBuf::from("/srv/.programs")])
                .chain(std::env::split_paths(&inherited)),
        )
        .expect("a valid PATH");
        let mut command = Command::new("nsenter");
        command.args([
            "--target",
            &self.first_process().to_string(),
            "--mount",
            "--net",
            "--pid",
            "--uts",
        ]);
        command
            .args([
                "env",
                "--chdir=/srv",
                "HOME=/srv",
                &format!("RQ_HOST={NODES}"),
                "sh",
                "-ec",
                script,
            ])
            .env("PATH", path);
        for variable in ["DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG"] {
            command.env_remove(variable);
        }
        command
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        for service in self.services.keys().filter(|_| thread::panicking()) {
            println!("--- {service} on {} ---\n{}", self.name(), self.log(service));
        }
        self.init = None;
        self.services.clear();
        self.remove_control_groups();
        app::unprotect(self.disk.path());
    }
}

fn child_of(process: &Process) -> u32 {
    *crate::mount::children_of(process.id()).first().expect("the process has a child")
}

fn configure(script: &str) {
    let mut command = Command::new("sh");
    command.args(["-ec", script]);
    output(command).expect("the network is configured");
}

fn output(mut command: Command) -> Result<String, String> {
    let output = command.output().expect("the shell starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim().to_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}
