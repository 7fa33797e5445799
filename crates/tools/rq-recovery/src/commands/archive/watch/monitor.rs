//! Polls the watcher on a thread, reports what changes, and judges whether all is well.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use rq_archive::{FileProgress, FileStatus, Status, Watcher};
use rq_blob::STALL_LIMIT;
use rq_terminal::terminal;
use tokio::sync::watch;

use crate::backup::catalog;

/// The state of a watcher at one poll.
pub(super) struct WatchState {
    /// The databases by relative path. A single watched file has the empty path.
    pub(super) files: BTreeMap<String, FileStatus>,
    pub(super) search_errors: Vec<String>,
    /// The relative paths of the databases that cannot be read. Each also has a search error.
    pub(super) unreadable: Vec<String>,
    pub(super) is_closing: bool,
    polled: Instant,
}

/// The thread that polls a watcher. It ends when this is dropped.
pub(super) struct Monitor {
    state: watch::Receiver<Arc<WatchState>>,
    close: mpsc::Sender<()>,
}

impl Monitor {
    /// Starts polling the watcher. With `is_closing`, only the commits so far are archived.
    pub(super) fn start(mut watcher: Watcher, is_quiet: bool, mut is_closing: bool) -> Self {
        let files =
            watcher.status().into_keys().map(|name| (name, FileStatus::default())).collect();
        let initial = WatchState {
            files,
            search_errors: Vec::new(),
            unreadable: Vec::new(),
            is_closing: false,
            polled: Instant::now(),
        };
        let ((publisher, state), (close, requests)) =
            (watch::channel(Arc::new(initial)), mpsc::channel());
        thread::spawn(move || {
            if is_closing {
                watcher.close();
            }
            loop {
                let pause = watcher.poll();
                let state = WatchState {
                    files: watcher.status(),
                    search_errors: watcher.search_errors(),
                    unreadable: watcher.unreadable_databases(),
                    is_closing,
                    polled: Instant::now(),
                };
                state.report_changes(&publisher.borrow(), is_quiet);
                publisher.send_replace(Arc::new(state));
                match wait_for_request(&watcher, &requests, pause) {
                    Ok(()) if !is_closing => {
                        is_closing = true;
                        watcher.close();
                    }
                    Ok(()) | Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        });
        Self { state, close }
    }

    pub(super) fn state(&self) -> Arc<WatchState> {
        Arc::clone(&self.state.borrow())
    }

    /// See [`Watcher::close`].
    pub(super) fn close(&self) {
        self.close.send(()).expect("the thread does not panic");
    }

    pub(super) async fn wait_until(&self, condition: impl Fn(&WatchState) -> bool) {
        self.state
            .clone()
            .wait_for(|state| condition(state))
            .await
            .expect("the thread does not panic");
    }
}

impl WatchState {
    /// Whether there are databases, and each has a current archive without a known fault.
    pub(super) fn is_well(&self) -> bool {
        let is_well = |FileStatus { archive, progress, .. }: &FileStatus| {
            matches!(progress, FileProgress::Running | FileProgress::Complete)
                && errors(archive).iter().all(Option::is_none)
                && archive.proof.error.is_none()
                && archive.lost.is_empty()
                && !self.stalls(archive).iter().any(|(_, is_stalled)| *is_stalled)
        };
        !self.files.is_empty() && self.search_errors.is_empty() && self.files.values().all(is_well)
    }

    /// For each job of an archive, whether it is stalled. The polling thread can hang too.
    pub(super) fn stalls(&self, archive: &Status) -> [(&'static str, bool); 2] {
        let is_unpolled = self.polled.elapsed() >= STALL_LIMIT;
        [
            ("archive", is_unpolled || archive.stalled_seconds.is_some()),
            ("restore_test", archive.restore_test_stalled_seconds.is_some()),
        ]
    }

    fn report_changes(&self, before: &Self, is_quiet: bool) {
        let say = |text: &str| {
            if !is_quiet {
                terminal::say(text);
            }
        };
        // The errors that remain at the end are reported as the result.
        let reports_errors = !self.is_closing;
        self.search_errors
            .iter()
            .filter(|error| reports_errors && !before.search_errors.contains(error))
            .for_each(|error| terminal::warn(error));
        for name in before.files.keys().filter(|name| !self.files.contains_key(*name)) {
            say(&format!("{name} was deleted; its archive stays"));
        }
        let new = Status::default();
        for (name, FileStatus { archive: status, progress, has_database_error }) in &self.files {
            let about = |text: &str| {
                if name.is_empty() { text.to_owned() } else { format!("{name}: {text}") }
            };
            let earlier = before.files.get(name);
            if earlier.is_none() {
                say(&about("archiving a new database"));
            }
            let is_newly_refused =
                matches!(progress, FileProgress::Refused | FileProgress::Displaced)
                    && earlier.is_none_or(|file| file.progress != *progress);
            let earlier = earlier.map_or(&new, |file| &file.archive);
            for change in errors(earlier).into_iter().zip(errors(status)).filter(|_| reports_errors)
            {
                match change {
                    (_, Some(error)) if is_newly_refused => terminal::warn(&about(error)),
                    (earlier, Some(error)) if is_new_error(earlier, error, *has_database_error) => {
                        terminal::warn(&about(&format!("{error}; retrying")));
                    }
                    (Some(_), None) => say(&about("archiving has recovered")),
                    _ => {}
                }
            }
            let known = findings(earlier);
            findings(status)
                .iter()
                .filter(|finding| !known.contains(finding))
                .for_each(|finding| terminal::warn(&about(finding)));
            status
                .store_warnings
                .iter()
                .skip(earlier.store_warnings.len())
                .for_each(|warning| terminal::warn(warning));
            if name.is_empty() && status.proof.time > earlier.proof.time {
                say(&format!("tx{} passed the restore test", status.proof.txid));
            }
        }
    }
}

/// The age of the oldest change that may not be archived.
pub(super) fn lag(status: &Status) -> Duration {
    status
        .behind_since
        .and_then(|since| catalog::now().duration_since(since).try_into().ok())
        .unwrap_or_default()
}

/// Waits until the next poll is due, and meanwhile lets the application's checkpoints proceed.
fn wait_for_request(
    watcher: &Watcher,
    requests: &mpsc::Receiver<()>,
    pause: Duration,
) -> Result<(), RecvTimeoutError> {
    let began = Instant::now();
    loop {
        let delay = watcher.yield_to_checkpoints().min(pause.saturating_sub(began.elapsed()));
        match requests.recv_timeout(delay) {
            Err(RecvTimeoutError::Timeout) if began.elapsed() < pause => {}
            received => return received,
        }
    }
}

fn errors(status: &Status) -> [Option<&str>; 3] {
    [&status.error, &status.snapshot_error, &status.upkeep_error].map(Option::as_deref)
}

fn findings(status: &Status) -> Vec<String> {
    let test = status.proof.error.iter().map(|error| format!("the restore test failed: {error}"));
    let emptied =
        status.emptied.map(|_| "the archive was emptied, and starts from scratch".to_owned());
    let omitted = status.proof.checksums_only.iter().map(|test| {
        format!("there was no restore test, and only checksums were compared: {}", test.reason)
    });
    let mut findings: Vec<_> =
        test.chain(omitted).chain(emptied).chain(status.lost.clone()).collect();

    // An error says more than a stall.
    let stall = status.stalled_seconds.or(status.restore_test_stalled_seconds);
    if stall.is_some() && status.error.is_none() {
        findings.push(format!(
            "the work on {} is stalled; check that the store and the database's disk respond",
            status.url
        ));
    }
    findings
}

/// The errors of a store vary with each attempt, so only another problem of the file itself counts as new.
fn is_new_error(earlier: Option<&str>, error: &str, is_about_file: bool) -> bool {
    earlier.is_none_or(|earlier| is_about_file && earlier != error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_fault_withholds_the_heartbeat() {
        fn archive(state: &mut WatchState) -> &mut Status {
            &mut state.files.get_mut("b").unwrap().archive
        }
        let faults: [fn(&mut WatchState); 10] = [
            |state| state.files.clear(),
            |state| state.files.extend([("new".to_owned(), FileStatus::default())]),
            |state| state.search_errors.push(String::new()),
            |state| archive(state).error = Some(String::new()),
            |state| archive(state).upkeep_error = Some(String::new()),
            |state| archive(state).proof.error = Some(String::new()),
            |state| archive(state).lost.push(String::new()),
            |state| archive(state).stalled_seconds = Some(60),
            |state| archive(state).restore_test_stalled_seconds = Some(60),
            |state| state.polled -= STALL_LIMIT,
        ];
        for (number, fault) in faults.iter().enumerate() {
            let file = FileStatus { progress: FileProgress::Running, ..FileStatus::default() };
            let files = ["a", "b"].map(|name| (name.to_owned(), file.clone())).into();
            let mut state = WatchState {
                files,
                search_errors: Vec::new(),
                unreadable: Vec::new(),
                is_closing: false,
                polled: Instant::now(),
            };
            // A slow upload is no fault.
            archive(&mut state).behind_since = Some(catalog::now() - 10 * STALL_LIMIT);
            assert!(state.is_well());
            fault(&mut state);
            assert!(!state.is_well(), "fault {number}");
        }
    }
}
