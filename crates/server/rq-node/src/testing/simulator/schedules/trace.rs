//! Records the events of a run, to compare it with another run of the same seed, and to explain a failure.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sync::lock;
use tokio::time::Instant;

/// Events of a run; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Trace(Arc<Mutex<Events>>);

#[derive(Debug, Default)]
struct Events {
    begin: Option<Instant>,
    /// All events, if recording is enabled.
    kept: Option<Vec<String>>,
    /// The faults and administrative actions applied to the cluster.
    steps: Vec<String>,
}

impl Trace {
    /// Creates a trace that records every event.
    pub(crate) fn keeping() -> Self {
        let trace = Self::default();
        lock(&trace.0).kept = Some(Vec::new());
        trace
    }

    /// Whether every event is recorded.
    pub(crate) fn is_keeping(&self) -> bool {
        lock(&self.0).kept.is_some()
    }

    /// Records an event, if recording is enabled.
    pub(crate) fn note(&self, event: impl FnOnce() -> String) {
        let mut events = lock(&self.0);
        let time = events.elapsed().as_millis();
        if let Some(kept) = &mut events.kept {
            kept.push(format!("{time:>7} {}", event()));
        }
    }

    /// Records a fault or an administrative action.
    pub(crate) fn step(&self, step: &str) {
        self.note(|| step.to_owned());
        let mut events = lock(&self.0);
        let line = format!("{:>7} ms  {step}", events.elapsed().as_millis());
        tracing::info!("STEP {line}");
        events.steps.push(line);
    }

    /// The faults and administrative actions, one per line.
    pub(crate) fn steps(&self) -> String {
        lock(&self.0).steps.join("\n")
    }

    /// The simulated time since the first event.
    pub(crate) fn elapsed(&self) -> Duration {
        lock(&self.0).elapsed()
    }

    /// The recorded events.
    pub(crate) fn kept(&self) -> Vec<String> {
        lock(&self.0).kept.take().unwrap_or_default()
    }
}

impl Events {
    fn elapsed(&mut self) -> Duration {
        self.begin.get_or_insert_with(Instant::now).elapsed()
    }
}
