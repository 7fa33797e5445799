//! What passes over the socket that is the watchdog's standard input.
//!
//! The supervisor sends the command's standard input, and then orders as lines of JSON. The watchdog sends notices
//! of one byte.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    net::IpAddr,
    os::{
        fd::{BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::PathBuf,
    time::Duration,
};

use rustix::{
    cmsg_space,
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
};
use serde::{Deserialize, Serialize};

use super::fence::ContainerFence;
use crate::clock::{self, BootTime};

/// The notice that the watchdog stops the command because of the lease.
pub(super) const LEASE_EXPIRED: u8 = 0;
/// The notice that other processes were still running when the command exited.
pub(super) const PROCESSES_LEFT: u8 = 1;

/// When the command must stop, unless its lease is renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseDeadlines {
    /// When all processes get SIGTERM.
    pub(crate) terminate: BootTime,
    /// When all processes get SIGKILL.
    pub(crate) kill: BootTime,
}

impl LeaseDeadlines {
    /// The deadlines of a lease whose last successful renewal was sent at `renewal`.
    pub(crate) fn new(renewal: BootTime, duration: Duration) -> Self {
        Self { terminate: renewal + duration * 3 / 4, kill: clock::lease_end(renewal, duration) }
    }
}

/// How the watchdog runs and stops the command.
#[derive(Serialize, Deserialize)]
pub(super) struct Start {
    /// An interactive command stays in the foreground group, so that it can read the terminal.
    pub(super) is_interactive: bool,
    pub(super) lease: Option<LeaseDeadlines>,
    pub(super) stop_command: Option<String>,
    pub(super) stop_timeout: Option<Duration>,
    /// The number of the FUSE connection to abort when the lease ends.
    pub(super) connection: Option<u32>,
    /// The addresses to remove when the lease ends or the supervisor dies.
    pub(super) addresses: Vec<IpAddr>,
    /// The file to delete once the stop command has run.
    pub(super) stop_record: Option<PathBuf>,
    pub(super) fence: Option<ContainerFence>,
}

/// From the supervisor to the watchdog.
#[derive(Serialize, Deserialize)]
pub(super) enum Order {
    /// The first order.
    Start(Start),
    /// Replaces the deadlines of the lease. A stop that has begun continues.
    Renew(LeaseDeadlines),
    /// Forwards the signal with this number.
    Forward(i32),
    /// Sends SIGTERM to all processes, and SIGKILL no later than this.
    StopBy(BootTime),
}

pub(super) fn send_input(socket: &UnixStream, input: BorrowedFd<'_>) -> io::Result<()> {
    let descriptors = [input];
    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    assert!(control.push(SendAncillaryMessage::ScmRights(&descriptors)), "one descriptor fits");
    sendmsg(socket, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;
    Ok(())
}

pub(super) fn receive_input(socket: &UnixStream) -> io::Result<OwnedFd> {
    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(socket, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let input = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    input.ok_or_else(|| io::Error::other("the supervisor sent no standard input"))
}
