//! Lets the kernel keep a command from the real cluster, and refuses the command where the kernel cannot.
//!
//! Landlock rules and mount namespaces belong to a thread, and pass to its children. The command
//! is therefore started by a thread of its own, and the rest of this process keeps its access.

#[cfg(target_os = "linux")]
mod mounts;
#[cfg(target_os = "linux")]
mod network;
mod outcome;
#[cfg(target_os = "linux")]
mod programs;

use std::{
    io,
    process::{Child, Command},
    thread,
};

use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use self::outcome::Confinement;
use super::setup::{ClusterSetup, Reach};

/// Refuses a command that cannot be confined, before the database is copied.
pub(super) fn check(setup: &ClusterSetup, words: &[String]) -> Result<(), Failure> {
    if setup.reach == Reach::Everything || setup.accepts_gaps {
        return Ok(());
    }
    on_confined_thread(setup, words, 0, drop)
}

/// Starts the command. Also returns the hints to print if the command fails.
pub(super) fn spawn(
    command: &mut Command,
    setup: &ClusterSetup,
    words: &[String],
    copy_port: u16,
) -> Result<(io::Result<Child>, Vec<String>), Failure> {
    on_confined_thread(setup, words, copy_port, |confinement| {
        for gap in &confinement.gaps {
            warn(&format!("not confined: {gap}"));
        }
        (command.spawn(), confinement.hints)
    })
}

fn on_confined_thread<T: Send>(
    setup: &ClusterSetup,
    words: &[String],
    copy_port: u16,
    work: impl FnOnce(Confinement) -> T + Send,
) -> Result<T, Failure> {
    let confined_work = || {
        let mut confinement = Confinement::default();
        if setup.reach == Reach::Everything {
            let gap = "with --unconfined, the command can reach the real cluster and its mounts";
            confinement.gaps.push(gap.to_owned());
            return Ok(work(confinement));
        }
        let _mark = confine(&mut confinement, setup, words, copy_port);
        if !setup.accepts_gaps && !confinement.gaps.is_empty() {
            let remedy = if confinement.online_gaps == confinement.gaps.len() {
                "To prevent that, add --offline"
            } else {
                "If the command certainly uses only the copy, add --accept-gaps"
            };
            let message = format!(
                "the command was not run, because it cannot be confined: {}\n{remedy}",
                confinement.gaps.join("; ")
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        Ok(work(confinement))
    };
    thread::scope(|scope| scope.spawn(confined_work).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Confines the calling thread. The result must be kept until the command has started.
#[cfg(target_os = "linux")]
fn confine(
    confinement: &mut Confinement,
    setup: &ClusterSetup,
    words: &[String],
    copy_port: u16,
) -> Option<mounts::MarkedProcess> {
    let mark = mounts::confine(confinement, setup.cluster_id.as_deref());
    network::confine(confinement, setup, words, copy_port);
    mark
}

#[cfg(not(target_os = "linux"))]
fn confine(confinement: &mut Confinement, _: &ClusterSetup, _: &[String], _: u16) -> Option<()> {
    let gap = "the command can connect to the real cluster, because only Linux can prevent that";
    confinement.gaps.push(gap.to_owned());
    None
}
