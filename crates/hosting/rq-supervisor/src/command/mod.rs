//! Runs an application, and ensures that none of its processes outlives this process or a lease. This module knows
//! neither what is mounted nor who grants the lease.
//!
//! ```text
//! supervisor ── orders ──▶ watchdog ──▶ launcher, which becomes the command ──▶ descendants
//! ```
//!
//! | failure | what stops the descendants |
//! |---|---|
//! | the supervisor dies | the watchdog, when the socket closes |
//! | the supervisor hangs | the watchdog, at the lease's deadlines |
//! | the watchdog dies | the supervisor, which is a subreaper too, and runs the stop command |
//! | the watchdog is suspended | the watchdog, which the supervisor resumes |
//!
//! If both are killed at once, the kernel kills only the command itself. systemd kills the others, and then
//! runs the stop command (`pending_stop`).
//!
//! Containers are not descendants. Whoever kills the descendants also kills the containers of the [`ContainerFence`].

mod account;
mod fence;
mod fuse_control;
mod job;
pub(crate) mod launcher;
mod orders;
pub(crate) mod pending_stop;
mod processes;
pub(crate) mod watchdog;

use std::{
    fs::{self, File},
    io::{self, IsTerminal as _, Read as _},
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::net::UnixStream,
    },
    path::{Path, PathBuf},
};

use rustix::process::{Signal, WaitStatus};

pub use self::{
    account::Account,
    fence::ContainerFence,
    processes::{STOP_SIGNALS, STOP_TIMEOUT, send_signal, this_program},
};
pub(crate) use self::{
    job::Job,
    orders::LeaseDeadlines,
    processes::{collect_child, forwarded_signals},
};
use self::{
    orders::{Order, Start},
    pending_stop::PendingStop,
    processes::exit_code,
};
use crate::{CommandOptions, clock::BootTime, lines, procfs};

/// How a command has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommandExit {
    pub(crate) code: u8,
    /// Whether descendants outlived the command, as those of a daemon do.
    pub(crate) has_left_processes: bool,
}

/// The command, from its start until all its processes are gone. Dropping this kills them.
pub(crate) struct RunningCommand {
    /// The watchdog's process ID.
    watchdog: u32,
    /// The socket to the watchdog, which never blocks.
    socket: UnixStream,
    is_interactive: bool,
    is_stopping: bool,
    /// The notices that the watchdog has sent.
    notices: Vec<u8>,
    /// The stop command, until the watchdog has run it or this process has started it.
    pending_stop: Option<PendingStop>,
    stop_record: PathBuf,
    stop_job: Option<Job>,
    fence: Option<ContainerFence>,
    exit_code: Option<u8>,
}

impl RunningCommand {
    /// Starts the command, optionally under a lease at whose end the FUSE connection of `directory` is aborted.
    pub(crate) fn start(
        options: &CommandOptions,
        lease: Option<LeaseDeadlines>,
        directory: Option<&Path>,
        cache: &Path,
    ) -> io::Result<Self> {
        let CommandOptions { words, run_as, stop_command, stop_timeout, addresses, inform, .. } =
            options.clone();
        let connection =
            directory.and_then(|it| procfs::mount_at(it)?.device.strip_prefix("0:")?.parse().ok());
        let is_terminal = io::stdin().is_terminal();
        let is_interactive = (lease.is_none() || options.is_maintenance)
            && is_terminal
            && procfs::is_in_foreground();
        let (socket, watchdog_end) = UnixStream::pair()?;
        if is_terminal && !is_interactive {
            // Reading the terminal would suspend the command, while its lease is still renewed.
            inform("The command runs in the background, without the terminal's input");
            orders::send_input(&socket, File::open("/dev/null")?.as_fd())?;
        } else {
            orders::send_input(&socket, io::stdin().as_fd())?;
        }
        let (pending_stop, stop_record) =
            (PendingStop::new(options), pending_stop::record_path(cache));
        if let Some(Err(error)) = pending_stop.as_ref().map(|stop| stop.store(&stop_record)) {
            let path = stop_record.display();
            (options.warn)(&format!(
                "cannot write {path}: {error}. If rqctl crashes, the stop command may not run"
            ));
        }
        if let Some(fence) = &options.fence {
            let link = ContainerFence::link_in(cache).0;
            if fs::read_link(&link).ok().as_ref() != Some(&fence.0) {
                drop(fs::remove_file(&link));
                std::os::unix::fs::symlink(&fence.0, link)?;
            }
        }
        // JSON cannot hold every path.
        let record = stop_record.to_str().filter(|_| pending_stop.is_some()).map(PathBuf::from);
        let start = Start {
            is_interactive,
            lease,
            stop_command,
            stop_timeout,
            connection,
            addresses,
            stop_record: record,
            fence: options.fence.clone(),
        };
        lines::send(&socket, &Order::Start(start));
        socket.set_nonblocking(true)?;
        let mut command = this_program(watchdog::ROLE);
        command.arg(run_as.unwrap_or_default()).args(words).stdin(OwnedFd::from(watchdog_end));
        command.envs(directory.map(|it| (launcher::DIRECTORY_VARIABLE, it)));
        let watchdog = command.spawn()?.id();
        Ok(Self {
            watchdog,
            socket,
            is_interactive,
            is_stopping: false,
            notices: Vec::new(),
            pending_stop,
            stop_record,
            stop_job: None,
            fence: options.fence.clone(),
            exit_code: None,
        })
    }

    /// Forwards a signal; false if the terminal has sent it to the command already.
    pub(crate) fn forward(&self, signal: Signal) -> bool {
        let is_from_terminal = self.is_interactive && [Signal::INT, Signal::QUIT].contains(&signal);
        if !is_from_terminal {
            self.send(&Order::Forward(signal.as_raw()));
        }
        !is_from_terminal
    }

    /// Replaces the deadlines of the lease.
    pub(crate) fn renew(&self, lease: LeaseDeadlines) {
        self.send(&Order::Renew(lease));
    }

    /// Whether a renewal has reached the watchdog too late.
    pub(crate) fn has_expired(&mut self) -> bool {
        // The read fails as soon as it would block.
        drop(self.socket.read_to_end(&mut self.notices));
        self.notices.contains(&orders::LEASE_EXPIRED)
    }

    /// Asks all processes to exit, and has them killed at `deadline` or an earlier one.
    pub(crate) fn stop_by(&mut self, deadline: BootTime) {
        self.is_stopping = true;
        self.send(&Order::StopBy(deadline));
    }

    /// Takes note of a child that the caller has collected.
    pub(crate) fn record_exit(&mut self, process: u32, status: WaitStatus) {
        if process == self.watchdog {
            self.exit_code.get_or_insert(exit_code(status));
            self.pending_stop.take_if(|_| status.exited());
        }
        self.stop_job.iter_mut().for_each(|job| job.record_exit(process, status));
    }

    /// Returns the exit once this process has no children but `others`. Call this regularly, after [`Self::has_expired`].
    pub(crate) fn poll(&mut self, others: &[u32]) -> Option<CommandExit> {
        if self.is_stopping {
            self.resume_watchdog();
        }
        let code = self.exit_code?;
        if self.stop_job.as_ref().is_some_and(|job| job.result().is_none()) {
            return None;
        }
        // If the watchdog was killed, its children are now those of this process.
        let mut orphans = procfs::children();
        orphans.retain(|child| !others.contains(child) && send_signal(*child, Signal::KILL));
        if self.fence.as_ref().is_some_and(ContainerFence::kill) || !orphans.is_empty() {
            return None;
        }
        if let Some(stop) = self.pending_stop.take() {
            self.stop_job = Some(stop.start());
            return None;
        }
        drop(fs::remove_file(&self.stop_record));
        Some(CommandExit {
            code,
            has_left_processes: self.notices.contains(&orders::PROCESSES_LEFT),
        })
    }

    fn send(&self, order: &Order) {
        lines::send(&self.socket, order);
        self.resume_watchdog();
    }

    fn resume_watchdog(&self) {
        if self.exit_code.is_none() {
            send_signal(self.watchdog, Signal::CONT);
        }
    }
}
