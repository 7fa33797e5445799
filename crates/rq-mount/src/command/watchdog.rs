//! The process between the supervisor and the command. It exits with the command's code, after all its descendants.
//!
//! The watchdog is a subreaper, so a process that changes its session or loses its parent remains a descendant. While the
//! command runs, the watchdog uses only its socket and `/proc`: no file system and no full log can block it.

use std::{
    collections::HashSet,
    ffi::OsString,
    io::{self, Write as _},
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::{net::UnixStream, process::CommandExt as _},
    },
    process::ExitCode,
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
    launcher,
    orders::{self, LeaseDeadlines, Order},
    processes::{FORWARDED, STOP_SIGNALS, exit_code, send_signal, this_program},
};
use crate::{
    clock::{self, BootTime},
    procfs,
};

/// The first argument of the watchdog's process. The user and the command's words follow.
pub(crate) const ROLE: &str = "--mount-watchdog";
/// How often deadlines are checked. A timer for the deadline itself would not count a suspension of the host.
const TICK: Duration = Duration::from_millis(25);
/// How long the remaining processes may take to exit after the command, if a stop was requested and if not.
const STOP_GRACE: Duration = Duration::from_secs(30);
const EXIT_GRACE: Duration = Duration::from_secs(1);

struct Watchdog {
    /// The command's process ID.
    command: u32,
    exit_code: Option<u8>,
    /// The lease, until it expires.
    lease: Option<LeaseDeadlines>,
    /// When all processes are killed. This time never moves later.
    deadline: BootTime,
    is_stop_requested: bool,
    /// The processes that have been sent SIGTERM.
    terminated: HashSet<u32>,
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
    // A service manager may signal all processes at once. These handlers stay installed, and do nothing.
    for ignored in FORWARDED {
        drop(signal(SignalKind::from_raw(ignored.as_raw()))?);
    }
    let mut exits = signal(SignalKind::child())?;
    set_child_subreaper(Some(getpid()))?;
    // Even a suspended watchdog must notice that the socket has closed.
    set_parent_process_death_signal(Some(Signal::CONT))?;
    let mut socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let input = orders::receive_input(&socket)?;
    socket.set_nonblocking(true)?;
    let mut lines = BufReader::new(tokio::net::UnixStream::from_std(socket.try_clone()?)?).lines();
    let mut next_order = async || serde_json::from_str(&lines.next_line().await.ok()??).ok();
    let Some(Order::Start { is_interactive, lease }) = next_order().await else {
        return Err(io::Error::other("the supervisor has exited"));
    };
    let mut watchdog = Watchdog {
        command: spawn(arguments, input, is_interactive)?,
        exit_code: None,
        lease,
        deadline: BootTime::MAX,
        is_stop_requested: false,
        terminated: HashSet::new(),
    };
    loop {
        tokio::select! {
            biased;
            order = next_order(), if !watchdog.deadline.is_zero() => match order {
                Some(order) => watchdog.obey(order),
                None => watchdog.deadline = BootTime::ZERO,
            },
            _ = exits.recv() => {}
            () = sleep(TICK) => {}
        }
        if let Some(lease) = watchdog.lease.take_if(|it| clock::now() >= it.terminate) {
            drop(socket.write_all(&[0]));
            watchdog.obey(Order::StopBy(lease.kill));
        }
        if let Some(code) = watchdog.poll() {
            return Ok(code);
        }
    }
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
    fn obey(&mut self, order: Order) {
        match order {
            Order::Start { .. } => unreachable!("a watchdog starts one command"),
            Order::Renew(deadlines) => self.lease = self.lease.and(Some(deadlines)),
            Order::Forward(number) => {
                if let Some(signal) = Signal::from_named_raw(number) {
                    self.forward(signal);
                }
            }
            Order::StopBy(deadline) => {
                self.deadline = self.deadline.min(deadline);
                if self.terminated.is_empty() && clock::now() < self.deadline {
                    self.forward(Signal::TERM);
                }
            }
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
            Err(_no_children) => return self.exit_code,
        } {
            if Some(process) == pid(self.command) && self.exit_code.is_none() {
                self.exit_code = Some(exit_code(status));
                let grace = if self.is_stop_requested { STOP_GRACE } else { EXIT_GRACE };
                self.obey(Order::StopBy(clock::now() + grace));
            }
        }
        // A child stays in `/proc` until it is collected, so this misses none. Children of another user cannot be stopped.
        let is_over = self.exit_code.is_some() && !self.terminate_orphans();
        if is_over || clock::now() >= self.deadline {
            self.signal_all(Signal::KILL);
        }
        self.exit_code.filter(|_| is_over)
    }

    /// Sends SIGTERM to the orphans that were started too late to get it. Returns whether any orphan can be signalled.
    fn terminate_orphans(&mut self) -> bool {
        let mut orphans = procfs::children();
        orphans.retain(|orphan| pid(*orphan).is_some_and(|it| test_kill_process(it).is_ok()));
        for orphan in &orphans {
            if clock::now() < self.deadline && self.terminated.insert(*orphan) {
                send_signal(*orphan, Signal::TERM);
            }
        }
        !orphans.is_empty()
    }
}

fn pid(process: u32) -> Option<Pid> {
    Pid::from_raw(process.try_into().ok()?)
}
