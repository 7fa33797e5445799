//! An application that inserts rows through the proxy all the time, and remembers what was
//! acknowledged.

use std::{
    collections::BTreeSet,
    ops::Range,
    process::Command,
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::Duration,
};

use rq_tests::wait_until;
use serde_json::Value;

use super::site::Site;

/// The pause between two writes.
const PAUSE: Duration = Duration::from_millis(150);

/// The result of one write: the ID of its row, or what the client saw instead.
type Outcome = Result<u64, String>;

/// The writer of one database. Its thread ends when this value is dropped.
pub(super) struct Application {
    profile: &'static str,
    state: Arc<Mutex<State>>,
}

struct State {
    /// Inserts a row with the number in the variable `NUMBER`.
    insert: Command,
    is_running: bool,
    /// The writes so far. Each row has its position in this list as its number.
    writes: Vec<Outcome>,
    /// The numbers of the writes that a runbook has given up.
    given_up: BTreeSet<usize>,
}

impl State {
    fn write(&mut self) {
        let output = self.insert.env("NUMBER", self.writes.len().to_string()).output().unwrap();
        let response: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let id = response["results"][0]["last_insert_id"].as_u64();
        self.writes.push(id.ok_or_else(|| String::from_utf8_lossy(&output.stdout).into_owned()));
    }
}

impl Application {
    /// Creates the tables, and begins to write through a port of the proxy.
    pub(super) fn start(site: &Site, profile: &'static str, port: u16) -> Self {
        site.run(&format!(
            "rqsh --profile {profile} -c \"CREATE TABLE orders (id INTEGER PRIMARY KEY, number);
             CREATE TABLE notes (text TEXT); INSERT INTO notes VALUES ('hello')\""
        ));
        let curl =
            format!("curl -sS --max-time 30 --cacert public/ca.pem https://rq.example.com:{port}");
        site.wait_for(&format!("{curl}/readyz --fail"));
        let insert = site.shell(&format!(
            r#"{curl}/db/execute -u "app:$(< {profile}/app.password)" \
                -d "[\"INSERT INTO orders (number) VALUES ($NUMBER)\"]""#
        ));
        let state =
            State { insert, is_running: true, writes: Vec::new(), given_up: BTreeSet::new() };
        let state = Arc::new(Mutex::new(state));
        let shared = Arc::downgrade(&state);
        thread::spawn(move || {
            while let Some(state) = shared.upgrade() {
                if let Ok(mut state) = state.lock()
                    && state.is_running
                {
                    state.write();
                }
                thread::sleep(PAUSE);
            }
        });
        Self { profile, state }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Stops or starts the application. No write is in progress when this returns.
    pub(super) fn set_running(&self, is_running: bool) {
        self.state().is_running = is_running;
    }

    /// The number of the next write.
    pub(super) fn position(&self) -> usize {
        self.state().writes.len()
    }

    /// Waits until a new write is acknowledged.
    pub(super) fn wait_for_write(&self) {
        assert!(self.state().is_running, "the application was not started again");
        let start = self.position();
        wait_until("the application writes", || {
            self.state().writes[start..].iter().any(Result::is_ok)
        });
    }

    /// Allows these writes to be missing from now on.
    pub(super) fn give_up(&self, numbers: Range<usize>) {
        self.state().given_up.extend(numbers);
    }

    /// What the client saw of each write that was not acknowledged.
    pub(super) fn failures(&self) -> Vec<String> {
        self.state().writes.iter().filter_map(|write| write.clone().err()).collect()
    }

    /// Checks that each acknowledged write has its row, unless it was given up. No other ID can
    /// then have been reused. Returns how many writes are missing.
    pub(super) fn check(&self, site: &Site) -> usize {
        self.wait_for_write();
        let writes = self.state().writes.clone();
        let query = "SELECT id || ':' || number FROM orders";
        let command =
            format!("rqsh --profile {} --level linearizable -c \"{query}\"", self.profile);
        let (has_succeeded, printed) = site.attempt(&command);
        assert!(has_succeeded, "{printed}");
        let rows: BTreeSet<_> = printed.lines().collect();
        let is_missing = |number: &usize| {
            writes[*number].as_ref().is_ok_and(|id| !rows.contains(&*format!("{id}:{number}")))
        };
        let missing: BTreeSet<_> = (0..writes.len()).filter(is_missing).collect();
        let lost: Vec<_> = missing.difference(&self.state().given_up).copied().collect();
        assert!(lost.is_empty(), "{} has lost the acknowledged writes {lost:?}", self.profile);
        missing.len()
    }
}
