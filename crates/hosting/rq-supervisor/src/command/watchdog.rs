//! The process between the supervisor and the command. It exits with the command's code, after all its descendants.
//!
//! The watchdog is a subreaper, so a process that changes its session or loses its parent remains a descendant. While the
//! command runs, the watchdog uses only its socket, `/proc` and `/run`: no disk and no full log can block it.
//!
//! A stop runs the stop command, then sends SIGTERM, and SIGKILL at the deadline. If the end of the lease leaves the stop
//! command no time, that command runs afterwards, because nothing else stops a container.

use std::{
    collections::HashSet,
    ffi::OsString,
    fs::{self, File},
    io::{self, Write as _},
    net::IpAddr,
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::{net::UnixStream, process::CommandExt as _},
    },
    process::{Command, ExitCode},
    time::Duration,
};

use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process_group, set_child_subreaper,
    set_parent_process_death_signal, setpgid, setsid, test_kill_process, wait,
};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    signal::unix::{SignalKind, signal},
    time::sleep,
};

use super::{
    fence::ContainerFence,
    fuse_control::open_abort_file,
    launcher,
    orders::{self, LeaseDeadlines, Order},
    processes::{
        STOP_SIGNALS, STOP_TIMEOUT, exit_code, forwarded_signals, send_signal, this_program,
    },
};
use crate::{
    address,
    clock::{self, BootTime},
    procfs,
};

/// The first argument of the watchdog's process. The user and the command's words follow.
pub(crate) const ROLE: &str = "--mount-watchdog";
/// How often deadlines are checked. A timer for the deadline itself would not count a suspension of the host.
const TICK: Duration = Duration::from_millis(25);
/// How long the remaining processes may take to exit after the command, unless a stop was requested.
const EXIT_GRACE: Duration = Duration::from_secs(1);

struct Watchdog {
    /// The command's process ID.
    command: u32,
    exit_code: Option<u8>,
    /// The lease, until it expires.
    lease: Option<LeaseDeadlines>,
    /// When all processes are killed, once they must stop. This time never moves later.
    deadline: Option<BootTime>,
    has_left_processes: bool,
    /// The floating addresses, until they are removed.
    addresses: Vec<IpAddr>,
    is_stop_requested: bool,
    /// The processes that have been sent SIGTERM.
    terminated: HashSet<u32>,
    /// When the lease ends, once it has expired.
    lease_end: Option<BootTime>,
    abort_file: Option<File>,
    fence: Option<ContainerFence>,
    stop_timeout: Option<Duration>,
    /// The stop command, until it has run to its end, and its process while it runs.
    stop_command: Option<Command>,
    stop_process: Option<u32>,
    /// When the time of the stop command is over, once it has been started.
    stop_end: Option<BootTime>,
}

/// Runs the watchdog.
pub(crate) fn run(arguments: &[OsString]) -> ExitCode {
    rustix::thread::set_name(c"rq-watchdog").ok();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    ExitCode::from(runtime.and_then(|it| it.block_on(watch(arguments))).unwrap_or_else(|error| {
        drop(writeln!(io::stderr(), "error: cannot start the command: {error}"));
        126
    }))
}

async fn watch(arguments: &[OsString]) -> io::Result<u8> {
    ignore_signals()?;
    let mut exits = signal(SignalKind::child())?;
    set_child_subreaper(Some(getpid()))?;
    // Even a suspended watchdog must notice that the socket has closed.
    set_parent_process_death_signal(Some(Signal::CONT))?;
    let mut socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let input = orders::receive_input(&socket)?;
    socket.set_nonblocking(true)?;
    let mut lines = BufReader::new(tokio::net::UnixStream::from_std(socket.try_clone()?)?).lines();
    let mut next_order = async || serde_json::from_str(&lines.next_line().await.ok()??).ok();
    let Some(Order::Start(start)) = next_order().await else {
        return Err(io::Error::other("the supervisor has exited"));
    };
    let user = arguments.first().cloned().unwrap_or_default();
    let mut watchdog = Watchdog {
        // Without this file, only the supervisor can fail the waiting requests.
        abort_file: start.connection.and_then(|it| open_abort_file(it).ok()),
        command: spawn(arguments, input, start.is_interactive)?,
        fence: start.fence,
        exit_code: None,
        lease: start.lease,
        lease_end: None,
        deadline: None,
        has_left_processes: false,
        addresses: start.addresses,
        is_stop_requested: false,
        terminated: HashSet::new(),
        stop_timeout: start.stop_timeout,
        stop_command: start.stop_command.map(|it| launcher::shell(&it, &user)),
        stop_process: None,
        stop_end: None,
    };
    let mut has_supervisor = true;
    loop {
        tokio::select! {
            biased;
            order = next_order(), if has_supervisor => match order {
                Some(order) => watchdog.obey(&order),
                None => {
                    has_supervisor = false;
                    watchdog.kill_by(clock::now());
                }
            },
            _ = exits.recv() => {}
            () = sleep(TICK) => {}
        }
        if let Some(lease) = watchdog.lease.take_if(|it| clock::now() >= it.terminate) {
            drop(socket.write_all(&[orders::LEASE_EXPIRED]));
            watchdog.lease_end = Some(lease.kill);
            watchdog.stop_by(lease.kill);
        }
        let code = watchdog.poll();
        if watchdog.lease_end.is_some_and(|end| code.is_some() || clock::now() >= end) {
            watchdog.abort();
            watchdog.remove_addresses();
        } else if !has_supervisor {
            watchdog.remove_addresses();
        }
        if let Some(code) = code {
            if watchdog.has_left_processes {
                drop(socket.write_all(&[orders::PROCESSES_LEFT]));
            }
            watchdog.finish_stop_command().await;
            drop(start.stop_record.map(fs::remove_file));
            return Ok(code);
        }
    }
}

/// A service manager may signal all processes at once. These handlers stay installed, and do nothing.
fn ignore_signals() -> io::Result<()> {
    forwarded_signals()
        .try_for_each(|ignored| signal(SignalKind::from_raw(ignored.as_raw())).map(drop))
}

fn spawn(arguments: &[OsString], input: OwnedFd, is_interactive: bool) -> io::Result<u32> {
    let mut command = this_program(launcher::ROLE);
    command.arg(std::process::id().to_string()).args(arguments).stdin(input);
    if !is_interactive {
        command.process_group(0);
    }
    let id = command.spawn()?.id();
    // A signal that suspends or kills the supervisor's group must not reach the watchdog.
    if is_interactive {
        // The kernel ignores Ctrl-Z where no shell could resume the command, as under `ssh -t`. A parent in another
        // group of the same session would count as such a shell.
        setsid()?;
    } else {
        setpgid(None, None)?;
    }
    Ok(id)
}

impl Watchdog {
    fn obey(&mut self, order: &Order) {
        match *order {
            Order::Start(_) => unreachable!("a watchdog starts one command"),
            Order::Renew(deadlines) => self.lease = self.lease.and(Some(deadlines)),
            Order::Forward(number) => {
                let Some(signal) = Signal::from_named_raw(number) else { return };
                let is_stop = STOP_SIGNALS.contains(&signal);
                if let Some(timeout) = self.stop_timeout.filter(|_| is_stop) {
                    self.kill_by(clock::now() + timeout);
                }
                if !(is_stop && self.start_stop_command()) {
                    self.forward(signal);
                }
            }
            Order::StopBy(deadline) => self.stop_by(deadline),
        }
    }

    fn kill_by(&mut self, deadline: BootTime) {
        self.deadline = Some(self.deadline.map_or(deadline, |current| current.min(deadline)));
    }

    fn has_time(&self) -> bool {
        self.deadline.is_none_or(|deadline| clock::now() < deadline)
    }

    /// After a failure, the addresses expire instead.
    fn remove_addresses(&mut self) {
        drop(address::remove(&std::mem::take(&mut self.addresses)));
    }

    fn stop_by(&mut self, deadline: BootTime) {
        self.kill_by(deadline);
        self.continue_stop();
    }

    /// Runs the stop command, or sends SIGTERM once that has run.
    fn continue_stop(&mut self) {
        if self.has_time() && !self.start_stop_command() && self.terminated.is_empty() {
            self.forward(Signal::TERM);
        }
    }

    /// Starts the stop command, unless that has been done. Returns whether the stop command runs.
    fn start_stop_command(&mut self) -> bool {
        if let Some(command) = self.stop_command.as_mut().filter(|_| self.stop_process.is_none()) {
            let end = clock::now() + self.stop_timeout.unwrap_or(STOP_TIMEOUT);
            let end = *self.stop_end.get_or_insert(end);
            self.stop_process = command.spawn().ok().map(|child| child.id());
            self.kill_by(end);
        }
        self.stop_process.is_some()
    }

    /// Gives the stop command the rest of its time, after all other processes are gone.
    async fn finish_stop_command(&mut self) {
        self.deadline = None;
        if self.stop_end.is_none_or(|end| clock::now() + TICK < end) && self.start_stop_command() {
            while self.poll().is_none() {
                sleep(TICK).await;
            }
        }
    }

    /// Aborts the FUSE connection. The descendants are killed first, so that none of them acts on an I/O error.
    fn abort(&mut self) {
        if let Some(mut file) = self.abort_file.take() {
            self.kill_all();
            drop(file.write_all(b"1"));
        }
    }

    /// Sends SIGTERM to all processes. Other signals go to the command alone: a request to reload would kill its helpers.
    fn forward(&mut self, signal: Signal) {
        if signal == Signal::TERM {
            self.terminated.extend(self.signal_all(signal));
        } else if self.exit_code.is_none() {
            send_signal(self.command, signal);
        }
        if STOP_SIGNALS.contains(&signal) {
            self.is_stop_requested = true;
            // A suspended process cannot act on the request to exit.
            self.signal_all(Signal::CONT);
        }
    }

    fn kill_all(&self) {
        self.signal_all(Signal::KILL);
        self.fence.as_ref().map(ContainerFence::kill);
    }

    /// Signals all descendants, and returns their IDs.
    fn signal_all(&self, signal: Signal) -> Vec<u32> {
        let mut processes = procfs::descendants();
        // If `/proc` belongs to another PID namespace, only the command and its group can be found.
        if processes.is_empty()
            && pid(self.command).is_some_and(|group| kill_process_group(group, signal).is_ok())
        {
            return vec![self.command];
        }
        if self.exit_code.is_none() && !processes.contains(&self.command) {
            processes.push(self.command);
        }
        processes.retain(|process| send_signal(*process, signal));
        processes
    }

    /// Collects exits and enforces the deadline. Returns the command's exit code once no process is left.
    fn poll(&mut self) -> Option<u8> {
        while let Some((process, status)) = match wait(WaitOptions::NOHANG) {
            Ok(exit) => exit,
            Err(_no_children) => {
                self.fence.as_ref().map(ContainerFence::kill);
                return self.exit_code;
            }
        } {
            if Some(process) == pid(self.command) && self.exit_code.is_none() {
                self.exit_code = Some(exit_code(status));
                self.has_left_processes = self.deadline.is_none() && !procfs::children().is_empty();
                let is_orderly = self.is_stop_requested || self.stop_command.is_some();
                let grace =
                    if is_orderly { self.stop_timeout.unwrap_or(STOP_TIMEOUT) } else { EXIT_GRACE };
                self.stop_by(clock::now() + grace);
            } else if self.stop_process.take_if(|it| pid(*it) == Some(process)).is_some()
                && self.has_time()
            {
                self.stop_command = None;
                self.continue_stop();
            }
        }
        // A child stays in `/proc` until it is collected, so this misses none. Children of another user cannot be stopped.
        let is_over =
            self.exit_code.is_some() && self.stop_process.is_none() && !self.terminate_orphans();
        if is_over || !self.has_time() {
            self.kill_all();
        }
        self.exit_code.filter(|_| is_over)
    }

    /// Sends SIGTERM to the orphans that were started too late to get it. Returns whether any orphan can be signalled.
    fn terminate_orphans(&mut self) -> bool {
        let mut orphans = procfs::children();
        orphans.retain(|orphan| pid(*orphan).is_some_and(|it| test_kill_process(it).is_ok()));
        for orphan in &orphans {
            if self.has_time() && self.terminated.insert(*orphan) {
                send_signal(*orphan, Signal::TERM);
            }
        }
        !orphans.is_empty()
    }
}

fn pid(process: u32) -> Option<Pid> {
    Pid::from_raw(process.try_into().ok()?)
}
