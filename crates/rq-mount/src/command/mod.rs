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
//! | the watchdog dies | the supervisor, which must be a subreaper too |
//! | the watchdog is suspended | the watchdog, which the supervisor resumes |
//!
//! If both are killed at once, the kernel kills only the command itself.

mod account;
mod fuse_control;
pub(crate) mod launcher;
mod orders;
mod processes;
pub(crate) mod watchdog;

use std::{
    fs::File,
    io::{self, IsTerminal as _, Read as _},
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::net::UnixStream,
    },
    path::Path,
};

use rustix::process::{Signal, WaitStatus};

use self::orders::{Order, Start};
pub(crate) use self::{
    account::Account,
    orders::LeaseDeadlines,
    processes::{FORWARDED, STOP_SIGNALS, STOP_TIMEOUT, exit_code, send_signal, this_program},
};
use crate::{
    CommandOptions, channel,
    clock::{self, BootTime},
    procfs,
};

/// The command, from its start until all its processes are gone. Dropping this kills them.
pub(crate) struct RunningCommand {
    /// The watchdog's process ID.
    watchdog: u32,
    /// The socket to the watchdog, which never blocks.
    socket: UnixStream,
    is_interactive: bool,
    lease: Option<LeaseDeadlines>,
    has_expired: bool,
    /// When the processes are killed, once [`Self::stop_by`] has been called.
    deadline: Option<BootTime>,
    exit_code: Option<u8>,
}

impl RunningCommand {
    /// Starts the command, optionally under a lease at whose end the FUSE connection of `directory` is aborted.
    pub(crate) fn start(
        options: &CommandOptions,
        lease: Option<LeaseDeadlines>,
        directory: Option<&Path>,
    ) -> io::Result<Self> {
        let CommandOptions { words, run_as, stop_command, stop_timeout, inform, .. } =
            options.clone();
        let connection =
            directory.and_then(|it| procfs::mount_at(it)?.device.strip_prefix("0:")?.parse().ok());
        let is_terminal = io::stdin().is_terminal();
        let is_interactive = lease.is_none() && is_terminal && procfs::is_in_foreground();
        let (socket, watchdog_end) = UnixStream::pair()?;
        if is_terminal && !is_interactive {
            // Reading the terminal would suspend the command, while its lease is still renewed.
            inform("The command runs in the background, without the terminal's input");
            orders::send_input(&socket, File::open("/dev/null")?.as_fd())?;
        } else {
            orders::send_input(&socket, io::stdin().as_fd())?;
        }
        channel::send(
            &socket,
            &Order::Start(Start { is_interactive, lease, stop_command, stop_timeout, connection }),
        );
        socket.set_nonblocking(true)?;
        let mut command = this_program(watchdog::ROLE);
        command.arg(run_as.unwrap_or_default()).args(words).stdin(OwnedFd::from(watchdog_end));
        command.envs(directory.map(|it| (launcher::DIRECTORY_VARIABLE, it)));
        let watchdog = command.spawn()?.id();
        Ok(Self {
            watchdog,
            socket,
            is_interactive,
            lease,
            has_expired: false,
            deadline: None,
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
    pub(crate) fn renew(&mut self, lease: LeaseDeadlines) {
        if self.lease.replace(lease) != Some(lease) {
            self.send(&Order::Renew(lease));
        }
    }

    /// Whether a renewal has come too late, here or at the watchdog. Check this before interpreting an exit.
    pub(crate) fn has_expired(&mut self) -> bool {
        self.has_expired |= self.lease.is_some_and(|lease| {
            clock::now() >= lease.terminate || self.socket.read_exact(&mut [0]).is_ok()
        });
        self.has_expired
    }

    /// Asks all processes to exit, and has them killed at `deadline` or an earlier one.
    pub(crate) fn stop_by(&mut self, deadline: BootTime) {
        if self.deadline.is_none_or(|current| deadline < current) {
            self.deadline = Some(deadline);
            self.send(&Order::StopBy(deadline));
        }
    }

    /// Whether [`Self::stop_by`] has been called.
    pub(crate) fn is_stopping(&self) -> bool {
        self.deadline.is_some()
    }

    /// Takes note of a child that the caller has collected.
    pub(crate) fn record_exit(&mut self, process: u32, status: WaitStatus) {
        if process == self.watchdog {
            self.exit_code.get_or_insert(exit_code(status));
        }
    }

    /// Returns the exit code once this process has no children but `others`. Call this regularly.
    pub(crate) fn poll(&self, others: &[u32]) -> Option<u8> {
        if self.is_stopping() {
            self.resume_watchdog();
        }
        let code = self.exit_code?;
        // If the watchdog was killed, its children are now those of this process.
        let mut orphans = procfs::children();
        orphans.retain(|child| !others.contains(child) && send_signal(*child, Signal::KILL));
        orphans.is_empty().then_some(code)
    }

    fn send(&self, order: &Order) {
        channel::send(&self.socket, order);
        self.resume_watchdog();
    }

    fn resume_watchdog(&self) {
        if self.exit_code.is_none() {
            send_signal(self.watchdog, Signal::CONT);
        }
    }
}
