//! Applies a restart policy to one container, with Docker's delays. Nothing here does I/O or reads a clock.

use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::{
    engine::Container,
    model::{RestartPolicy, text},
};

/// The delay doubles within these limits, and begins again after a run of [`STABLE_RUN`].
const FIRST_DELAY: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(60);
const STABLE_RUN: Duration = Duration::from_secs(10);
/// A container keeps failing after this many failures, if no run between them was long.
const LOOP_FAILURES: u32 = 3;
const LONG_RUN: Duration = Duration::from_secs(120);

/// A container, and what has happened to it during this run of the project.
#[derive(Default)]
pub(super) struct WatchedContainer {
    /// The last inspection.
    pub(super) container: Container,
    /// Whether somebody has asked the engine to stop the container since its last start.
    pub(super) is_stopped_by_user: bool,
    /// When the container must be started again.
    restart_time: Option<Instant>,
    /// The engine's time of the last exit that was counted.
    counted_exit: String,
    pub(super) last_code: i64,
    restarts: u64,
    delay: Duration,
    failures: u32,
    /// When the failures no longer count, if the container runs until then.
    recovery_time: Option<Instant>,
}

impl WatchedContainer {
    /// Takes note of an inspection.
    pub(super) fn observe(&mut self, container: Container, policy: RestartPolicy, now: Instant) {
        self.container = container;
        let state = &self.container.0["State"];
        if self.container.status() != "exited" || self.is_stopped_by_user {
            self.restart_time = None;
            return;
        }
        if state["FinishedAt"] == self.counted_exit {
            return;
        }
        let [start, end] = ["StartedAt", "FinishedAt"]
            .map(|key| text(&state[key]).parse::<Timestamp>().unwrap_or_default());
        let run = Duration::try_from(end.duration_since(start)).unwrap_or_default();
        (self.counted_exit, self.last_code) =
            (text(&state["FinishedAt"]).to_owned(), state["ExitCode"].as_i64().unwrap_or_default());
        let must_restart = match policy {
            RestartPolicy::Never => false,
            RestartPolicy::Always => true,
            RestartPolicy::OnFailure { attempts } => {
                self.last_code != 0 && (attempts == 0 || self.restarts < attempts)
            }
        };
        if must_restart {
            self.schedule_restart(run, now);
        }
    }

    /// Schedules a start, after a run of this length or after a failed start.
    pub(super) fn schedule_restart(&mut self, run: Duration, now: Instant) {
        self.delay = if run >= STABLE_RUN {
            FIRST_DELAY
        } else {
            (self.delay * 2).clamp(FIRST_DELAY, DELAY_MAX)
        };
        // A periodic job sleeps, exits with code 0, and relies on its restart.
        let is_failure = run < if self.last_code == 0 { STABLE_RUN } else { LONG_RUN };
        self.failures = if is_failure { self.failures + 1 } else { 0 };
        self.restarts += 1;
        self.restart_time = Some(now + self.delay);
        self.recovery_time = is_failure.then(|| {
            now + self.delay + STABLE_RUN + if self.failures > 1 { run } else { Duration::ZERO }
        });
    }

    pub(super) fn restart_time(&self) -> Option<Instant> {
        self.restart_time.filter(|_| !self.is_stopped_by_user)
    }

    /// Whether the container must be started now. The caller does so, and inspects the container afterwards.
    pub(super) fn take_restart(&mut self, now: Instant) -> bool {
        self.restart_time.take_if(|time| *time <= now).is_some() && !self.is_stopped_by_user
    }

    /// The exit code, if the container has exited by itself and is not started again.
    pub(super) fn final_code(&self) -> Option<i64> {
        (self.container.status() == "exited"
            && self.restart_time.is_none()
            && !self.is_stopped_by_user)
            .then_some(self.last_code)
    }

    pub(super) fn has_failed_recently(&self, now: Instant) -> bool {
        Some(now) < self.recovery_time && self.final_code().is_none() && !self.is_stopped_by_user
    }

    pub(super) fn keeps_failing(&self, now: Instant) -> bool {
        self.failures >= LOOP_FAILURES && self.has_failed_recently(now)
    }

    /// `starting`, `healthy` or `unhealthy`; empty without a health check, or unless the container runs.
    pub(super) fn health(&self) -> &str {
        if self.container.status() == "running" {
            text(&self.container.0["State"]["Health"]["Status"])
        } else {
            ""
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn exited(number: i64, code: i64) -> Container {
        let [start, end] =
            [0, 1].map(|second| Timestamp::from_second(number * 100 + second).unwrap());
        Container(
            json!({ "State": { "Status": "exited", "ExitCode": code, "StartedAt": start, "FinishedAt": end } }),
        )
    }

    #[test]
    fn each_policy_restarts_as_docker_does() {
        let limited = json!({ "restart_policy": { "condition": "on-failure", "max_attempts": 1 } });
        for (service, code, expected) in [
            (json!({}), 1, &[][..]),
            (json!({ "restart": "no" }), 1, &[]),
            (json!({ "restart": "always" }), 0, &[100, 200, 400, 800]),
            (json!({ "restart": "unless-stopped" }), 0, &[100, 200, 400, 800]),
            (json!({ "restart": "on-failure" }), 0, &[]),
            (json!({ "restart": "on-failure" }), 1, &[100, 200, 400, 800]),
            (json!({ "restart": "on-failure:2" }), 1, &[100, 200]),
            (json!({ "restart": "always", "deploy": limited }), 1, &[100]),
            (
                json!({ "restart": "always", "deploy": { "restart_policy": { "condition": "none" } } }),
                1,
                &[],
            ),
        ] {
            let (mut watched, now, mut delays) =
                (WatchedContainer::default(), Instant::now(), Vec::new());
            for number in 0..4 {
                watched.take_restart(now + DELAY_MAX);
                // One exit may be inspected several times.
                (0..2).for_each(|_| {
                    watched.observe(exited(number, code), RestartPolicy::of(&service), now);
                });
                delays.extend(watched.restart_time().map(|time| (time - now).as_millis()));
            }
            assert_eq!(delays, expected, "{service}");
            assert_eq!(watched.keeps_failing(now), expected.len() == 4, "{service}");
            assert!(!watched.keeps_failing(now + LONG_RUN));
        }
    }

    #[test]
    fn a_stop_that_is_noticed_after_the_exit_prevents_the_restart() {
        let (mut watched, now) = (WatchedContainer::default(), Instant::now());
        watched.observe(exited(0, 143), RestartPolicy::Always, now);
        watched.is_stopped_by_user = true;
        assert!(!watched.take_restart(now + DELAY_MAX));
    }
}
