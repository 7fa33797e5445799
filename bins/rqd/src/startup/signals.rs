//! Handles the signals that stop the node, and guarantees that it does stop.
//!
//! SIGHUP stops a node whose terminal closes. Without a terminal it means "reload files", which the node does
//! automatically anyway.
//!
//! Signals are handled on a separate thread: reads run on the threads of the runtime, and reads that SQLite cannot
//! interrupt may occupy all of them. Nothing on this thread may wait for the node, for a request, or without limit for
//! the log.

use std::{
    io::{self, IsTerminal as _},
    thread,
    time::Duration,
};

use tokio::{
    runtime::{Builder, Runtime},
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
    time::{Instant, timeout},
};

/// The usual timeout for a graceful stop, after which the process exits. Acknowledged writes are always on disk, so
/// none is lost.
pub(crate) const STOP_TIME: Duration = Duration::from_millis(4800);
/// How long a forced exit waits for standard error to accept the last log lines.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(100);

/// A SIGTERM that is repeated within this time counts once, because `timeout` sends it twice.
const DUPLICATE_TIME: Duration = Duration::from_secs(1);

/// The exit code after a requested stop.
const STOPPED_CODE: i32 = 0;
/// The exit code after a second signal.
const FORCED_EXIT_CODE: i32 = 1;

/// Notifies the node of the first signal. The stop deadline and the exit on a second signal work without the node.
pub(crate) struct Signals {
    has_arrived: watch::Receiver<bool>,
}

impl Signals {
    /// Installs the signal handlers. After the first signal the process has `stop_time` to exit.
    ///
    /// # Errors
    /// The thread or the signal handlers cannot be created.
    pub(crate) fn catch(stop_time: Duration) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let caught = {
            let _entered = runtime.enter();
            SignalStreams {
                terminate: signal(SignalKind::terminate())?,
                interrupt: signal(SignalKind::interrupt())?,
                hangup: signal(SignalKind::hangup())?,
                has_terminal: io::stderr().is_terminal(),
                last_termination: None,
            }
        };
        let (arrived, has_arrived) = watch::channel(false);
        thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || exit_on_signal(&runtime, caught, &arrived, stop_time))?;
        Ok(Self { has_arrived })
    }

    /// Whether a stop signal has arrived.
    pub(crate) fn has_arrived(&self) -> bool {
        *self.has_arrived.borrow()
    }

    /// Waits for the first stop signal; returns immediately if it has already arrived.
    pub(crate) async fn first(&mut self) {
        if self.has_arrived.wait_for(|has_arrived| *has_arrived).await.is_err() {
            // The thread ends only with the process.
            std::future::pending::<()>().await;
        }
    }
}

/// Waits for the signals, and exits at the second one or when the deadline has passed.
fn exit_on_signal(
    runtime: &Runtime,
    mut caught: SignalStreams,
    arrived: &watch::Sender<bool>,
    stop_time: Duration,
) -> ! {
    let first = runtime.block_on(caught.next());
    // Log before notifying the node, so that this line precedes its shutdown messages.
    tracing::info!("received signal {first:?}");
    arrived.send_replace(true);
    let second = runtime.block_on(async { timeout(stop_time, caught.next()).await });
    let code = match second {
        Ok(name) => {
            tracing::warn!("received signal {name:?} during shutdown, exiting immediately");
            tracing::error!("exited before the shutdown was complete");
            FORCED_EXIT_CODE
        }
        Err(_elapsed) => {
            tracing::warn!("requests that cannot be cancelled are still running, exiting now");
            STOPPED_CODE
        }
    };
    crate::telemetry::flush(FLUSH_TIMEOUT);
    #[expect(clippy::exit, reason = "the thread that would return from main may be held up")]
    std::process::exit(code);
}

/// The signals that stop a node.
struct SignalStreams {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    has_terminal: bool,
    last_termination: Option<Instant>,
}

impl SignalStreams {
    /// Waits for the next stop signal and returns Go's name for it.
    async fn next(&mut self) -> &'static str {
        loop {
            return tokio::select! {
                _ = self.terminate.recv() => {
                    if self.last_termination.is_some_and(|last| last.elapsed() < DUPLICATE_TIME) {
                        continue;
                    }
                    self.last_termination = Some(Instant::now());
                    "terminated"
                }
                _ = self.interrupt.recv() => "interrupt",
                _ = self.hangup.recv() => {
                    if self.has_terminal {
                        "hangup"
                    } else {
                        tracing::info!(
                            "received signal \"hangup\": ignored, users and certificates are reloaded automatically"
                        );
                        continue;
                    }
                }
            };
        }
    }
}
