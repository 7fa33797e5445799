//! Passes this node's events to the recorder, if there is one.

use std::{
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

use rq_recorder::{Cause, Event, Names, Wait, wording};

/// Statements and waits of writes are recorded if they take longer than this.
pub(crate) const RECORDED_DELAY: Duration = Duration::from_secs(1);

/// Receives events. It is called with locks held, so it must never wait.
pub(crate) type EventSink = Arc<dyn Fn(Event, Names) + Send + Sync>;

/// The source of one part's events. Without a sink, they are discarded.
#[derive(Default)]
pub(crate) struct Events(OnceLock<EventSink>);

impl Events {
    /// Sets the sink. Only the first call has an effect.
    pub(crate) fn connect(&self, sink: &EventSink) {
        self.0.get_or_init(|| Arc::clone(sink));
    }

    /// Whether a recorder receives the events.
    pub(crate) fn is_connected(&self) -> bool {
        self.0.get().is_some()
    }

    pub(crate) fn emit(&self, event: Event, names: Names) {
        if let Some(sink) = self.0.get() {
            sink(event, names);
        }
    }

    /// Records why the leader of a term is to be replaced.
    pub(crate) fn succession(&self, term: u64, cause: Cause) {
        self.emit(Event::Succession { term, cause }, Names::default());
    }

    /// Logs and records what has kept writes waiting.
    pub(crate) fn writes_waited(&self, wait: Wait, names: Names) {
        let details = wording::wait_details(&wait, &names).join("; ");
        let line = format!("{}: {details}", wording::wait(&wait, &names));
        tracing::warn!(component = "store", "{}", line.replace(char::is_control, " "));
        self.emit(Event::WritesWaited(wait), names);
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Events").finish_non_exhaustive()
    }
}

/// A duration in the unit of events.
pub(crate) fn whole_milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
