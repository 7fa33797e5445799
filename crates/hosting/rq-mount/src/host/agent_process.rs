//! Starts the agent's process, and passes on its reports.

use std::{
    io::{self, BufReader},
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rq_supervisor::{
    Error, ErrorKind, Standing,
    command::{send_signal, this_program},
    lines,
};
use rustix::process::Signal;
use tokio::sync::mpsc::Sender;

use crate::{
    agent,
    channel::{AgentConfig, Report},
    files::FileServer,
};

/// The shortest time between two starts of an agent.
const RESTART_INTERVAL: Duration = Duration::from_millis(250);

/// The supervisor's handle to the agent.
pub(super) struct AgentProcess {
    pub(super) id: u32,
    pub(super) has_exited: bool,
    start: Instant,
    control: UnixStream,
    transactions: UnixStream,
    reader: JoinHandle<()>,
}

impl AgentProcess {
    pub(super) fn start(config: &AgentConfig, reports: Sender<Report>) -> Result<Self, Error> {
        let (transactions, input) = UnixStream::pair()?;
        let (control, output) = UnixStream::pair()?;
        let mut command = this_program(agent::ROLE);
        // In a group of its own, the agent does not get the signals of the terminal.
        command.stdin(OwnedFd::from(input)).stdout(OwnedFd::from(output)).process_group(0);
        let failed = |error| {
            Error::new(
                ErrorKind::Local,
                format!("cannot start the mount's agent: {error}; check that /proc is mounted"),
            )
        };
        let id = command.spawn().map_err(failed)?.id();
        lines::send(&control, config);
        let mut socket = BufReader::new(control.try_clone()?);
        let reader = thread::Builder::new().name("rq-reports".to_owned()).spawn(move || {
            while lines::receive(&mut socket)
                .is_some_and(|report| reports.blocking_send(report).is_ok())
            {}
        })?;
        Ok(Self { id, has_exited: false, start: Instant::now(), control, transactions, reader })
    }

    pub(super) fn attach(&self, server: &FileServer) -> io::Result<()> {
        server.attach_agent(self.id, self.transactions.try_clone()?)
    }

    pub(super) fn send(&self, standing: &Standing) {
        lines::send(&self.control, standing);
    }

    pub(super) fn record_exit(&mut self, process: u32) {
        self.has_exited |= process == self.id;
    }

    /// Whether the agent has exited, and all its reports have been passed on.
    pub(super) fn is_finished(&self) -> bool {
        self.has_exited && self.reader.is_finished()
    }

    pub(super) fn is_due_for_restart(&self) -> bool {
        self.is_finished() && self.start.elapsed() >= RESTART_INTERVAL
    }

    pub(super) fn kill(&self) {
        if !self.has_exited {
            send_signal(self.id, Signal::KILL);
        }
    }
}
