//! Stops a command after a signal, runs its cleanup, and says what the command leaves behind.
//!
//! [`run`] drops the command wherever it is waiting, so a command needs no code for signals. Its
//! destructors run, then each [`Cleanup`], and the failure names the remainder ([`set_remainder`]).
//!
//! A command that has more to report catches the signal with [`unless_stopped`] or [`stopped`], or
//! delays it with [`postpone`]. As with exceptions, only the innermost of these scopes gets a
//! signal. The scopes around that one then let the failure pass, even after a second signal.

use std::{
    cell::RefCell,
    future::{pending, poll_fn},
    pin::{Pin, pin},
    rc::{Rc, Weak},
    task::Poll,
    time::Duration,
};

use tokio::time::sleep;

use crate::{
    failure::{Exit, Failure},
    signals::{self, Action, Signal},
    terminal::{say, warn},
};

/// How long a cleanup runs in silence, and how long it may continue after a further signal, which
/// may be a mere duplicate.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(2);

type CleanupWork = Pin<Box<dyn Future<Output = Result<(), Failure>>>>;

// A command runs on one thread.
thread_local! {
    /// The scopes that may get the next signal, the innermost one last.
    static SCOPES: RefCell<Vec<Weak<()>>> = RefCell::default();
    /// The cleanups that were dropped, each with its description.
    static CLEANUPS: RefCell<Vec<(String, CleanupWork)>> = RefCell::default();
}

/// Runs a command until it ends or a signal stops it, and then runs its cleanup.
///
/// # Errors
/// The command fails, or is stopped.
pub async fn run<T>(command: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    signals::state().actions = [Action::Cancel; 3];
    let mut result = catch(command).await.unwrap_or_else(|signal| {
        let state = signals::state();
        state.end_process_if_trivial(signal);
        Err(state.failure(signal))
    });

    // The signal may have caused the failure before the command could notice, as at a prompt.
    if let Err(failure) = &mut result
        && failure.exit != Exit::OutcomeUnknown
        && let Err(interruption) = check()
    {
        failure.exit = interruption.exit;
    }

    for (leftover, work) in CLEANUPS.take() {
        warn_of_leftover(&leftover, clean_up(work).await);
    }
    result
}

/// Runs a cleanup until it ends, or until shortly after a further signal.
async fn clean_up(work: CleanupWork) -> Result<(), Failure> {
    let abandoned = async {
        let failure = stopped().await;
        sleep(CLEANUP_TIMEOUT).await;
        Err(failure)
    };
    let explained = async {
        sleep(CLEANUP_TIMEOUT).await;
        if signals::has_arrived() {
            say("cleaning up (Ctrl-C again stops waiting)");
        }
        pending().await
    };
    tokio::select! {
        cleaned = work => cleaned,
        cleaned = abandoned => cleaned,
        cleaned = explained => cleaned,
    }
}

/// Says what the command leaves behind if a signal stops it from now on.
pub fn set_remainder(remainder: impl Into<String>) {
    signals::state().remainder = Some(remainder.into());
}

/// Like [`set_remainder`], unless the command has already set a remainder of its own.
pub fn set_default_remainder(remainder: &str) {
    signals::state().remainder.get_or_insert_with(|| remainder.to_owned());
}

/// Makes the first signal wait for the command even if its thread is blocked, so that its
/// destructors are certain to run.
pub fn require_cleanup() {
    signals::state().needs_cleanup = true;
}

/// Lets the command continue if its terminal closes. A job whose position is only in memory could
/// not be resumed otherwise, because nobody would see the command that it prints.
pub fn ignore_hangups() {
    signals::set_action(Signal::Hangup, Action::Ignore);
}

/// Stops the command between two steps that do not wait.
///
/// # Errors
/// A signal is pending.
pub fn check() -> Result<(), Failure> {
    match take_signal() {
        Some(signal) => Err(signals::state().failure(signal)),
        None => Ok(()),
    }
}

/// Runs `work`. A signal drops only `work`, so that the caller can handle the failure.
///
/// # Errors
/// `work` fails, or is stopped.
pub async fn unless_stopped<T>(
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    require_cleanup();
    catch(work).await.map_err(|signal| signals::state().failure(signal))?
}

/// Waits for a signal, and returns a failure that only names the signal.
pub async fn stopped() -> Failure {
    require_cleanup();
    let Err(signal) = catch(pending::<!>()).await;
    signal.failure()
}

/// Keeps a signal pending until the result is dropped, or until an inner scope catches it.
pub fn postpone() -> Scope {
    require_cleanup();
    Scope::begin()
}

/// A part of a command that hides signals from the parts around it.
#[must_use]
pub struct Scope(Rc<()>);

impl Scope {
    fn begin() -> Self {
        let identity = Rc::new(());
        SCOPES.with_borrow_mut(|scopes| {
            scopes.retain(|scope| scope.strong_count() > 0);
            scopes.push(Rc::downgrade(&identity));
        });
        Self(identity)
    }

    /// Takes the pending signal, if this is the innermost scope.
    fn take_signal(&self) -> Option<Signal> {
        let innermost = SCOPES.with_borrow(|scopes| scopes.iter().rev().find_map(Weak::upgrade))?;
        if Rc::ptr_eq(&innermost, &self.0) { take_signal() } else { None }
    }
}

fn take_signal() -> Option<Signal> {
    let signal = signals::state().take()?;
    // The command is now on its way to a report, which no earlier scope may cut short.
    SCOPES.take();
    Some(signal)
}

/// Runs `work` in a scope of its own, and drops it if that scope gets a signal.
async fn catch<T>(work: impl Future<Output = T>) -> Result<T, Signal> {
    let scope = Scope::begin();
    let token = signals::state().token.clone();
    let mut cancellation = pin!(token.cancelled());
    let mut work = pin!(work);
    poll_fn(|context| {
        // After a signal, the work must not take another step.
        if cancellation.as_mut().poll(context).is_ready()
            && let Some(signal) = scope.take_signal()
        {
            return Poll::Ready(Err(signal));
        }
        if let Poll::Ready(done) = work.as_mut().poll(context) {
            return Poll::Ready(Ok(done));
        }

        // That step may have ended an inner scope, which has left the signal pending.
        scope.take_signal().map_or(Poll::Pending, |signal| Poll::Ready(Err(signal)))
    })
    .await
}

/// Work that removes what a command has set up elsewhere, such as a write freeze. If the value is
/// dropped, the work runs at the end of the command, however the command ends.
#[must_use]
pub struct Cleanup(Option<(String, CleanupWork)>);

impl Cleanup {
    /// `leftover` tells the user what remains if `work` fails.
    pub fn new(
        leftover: impl Into<String>,
        work: impl Future<Output = Result<(), Failure>> + 'static,
    ) -> Self {
        require_cleanup();
        Self(Some((leftover.into(), Box::pin(work))))
    }

    /// Runs the work now. After a signal, the work continues at the end of the command.
    pub async fn run(&mut self) {
        if let Some((leftover, work)) = &mut self.0 {
            warn_of_leftover(leftover, work.await);
        }
        self.dismiss();
    }

    /// Discards the work, which is no longer needed.
    pub fn dismiss(&mut self) {
        self.0 = None;
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        CLEANUPS.with_borrow_mut(|cleanups| cleanups.extend(self.0.take()));
    }
}

fn warn_of_leftover(leftover: &str, cleaned: Result<(), Failure>) {
    if let Err(failure) = cleaned {
        warn(&format!("{leftover}: {}", failure.message));
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::yield_now;

    use super::*;

    fn press_ctrl_c() {
        signals::state().receive(Signal::Interrupt);
    }

    /// Runs a command as the shell does, and returns the message of its failure.
    async fn failure_of(command: impl Future<Output = Result<(), Failure>>) -> String {
        signals::survive(Signal::Interrupt);
        require_cleanup();
        let failure = run(command).await.unwrap_err();
        assert_eq!(failure.exit, Exit::Interrupted);

        assert!(signals::return_to_shell().is_none());
        signals::forget();
        failure.message
    }

    // The cases share the state of the process, so they cannot be separate tests.
    #[tokio::test]
    async fn only_the_innermost_scope_gets_a_signal_and_cleanups_always_run() {
        let steps = Rc::new(RefCell::new(Vec::new()));
        let cleanup = |name: &'static str| {
            let steps = Rc::clone(&steps);
            Cleanup::new(name, async move {
                yield_now().await;
                steps.borrow_mut().push(name);
                Ok(())
            })
        };

        // A command without code for signals is dropped. A second signal spares a short cleanup.
        let plain = async {
            let _hold = cleanup("released");
            cleanup("dismissed").dismiss();
            let _repeated = Cleanup::new("", async {
                press_ctrl_c();
                Ok(())
            });
            set_remainder("it may still happen");
            press_ctrl_c();
            pending().await
        };
        assert_eq!(failure_of(plain).await, "interrupted: it may still happen");
        assert_eq!(steps.take(), ["released"]);

        // The signal arrives after the inner scope has been polled, but before the outer one is.
        let reporting = async {
            let signalling = async {
                press_ctrl_c();
                pending().await
            };
            let result = tokio::select! {
                biased;
                result = unless_stopped(pending()) => result,
                result = signalling => result,
            };
            press_ctrl_c();
            yield_now().await;
            steps.borrow_mut().push("reported");
            result
        };
        assert_eq!(failure_of(reporting).await, "interrupted: nothing was changed");
        assert_eq!(steps.take(), ["reported"]);

        let postponing = async {
            let postponed = postpone();
            press_ctrl_c();
            yield_now().await;
            steps.borrow_mut().push("finished");
            drop(postponed);
            pending().await
        };
        failure_of(postponing).await;
        assert_eq!(steps.take(), ["finished"]);
    }
}
