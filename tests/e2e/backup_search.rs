//! Searches seeded months of a backup directory for a wrong prune or restore, with the real `rqctl`.
//!
//! A mock node serves the backups, so that the model knows how advanced each of them is. Time
//! passes, and clocks go wrong, by shifting the times in the stored manifests.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, Mutex},
};

use axum::{Router, middleware::map_response, response::Response, routing::get};
use rq_tests::Random;
use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{net::TcpListener, runtime::Runtime};

const DAYS: u64 = 60;
const HOUR: i64 = 3600;
/// A value in every database, which can change without failing the integrity check.
const INTACT: &str = "as it was written";

/// What can happen on a day, besides the usual backup.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Incident {
    LaggingNode,
    Link,
    Copy,
    WrongClock,
    /// A disk snapshot is restored, so the log index falls.
    Rollback,
    /// A new cluster starts without the data.
    LostDisk,
    /// A restore or a quorum recovery founds a new cluster, which the operator accepts.
    Recovery,
}

/// The program and the backups that a search uses.
pub(crate) struct Subject<'a> {
    pub(crate) rqctl: &'a Path,
    pub(crate) environment: &'a [(&'a str, &'a str)],
    /// The directory or URL for `rqctl`.
    pub(crate) location: &'a str,
    /// The directory in which the files or objects are stored.
    pub(crate) directory: &'a Path,
}

/// A state of the database. Greater states are more advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    has_data: bool,
    cluster: u64,
    rollbacks: u64,
    index: u64,
}

/// The headers and the body of the next backup.
type BackupResponse = ([(&'static str, String); 2], Vec<u8>);

struct Search<'a> {
    subject: &'a Subject<'a>,
    random: Random,
    home: TempDir,
    host: String,
    response: Arc<Mutex<BackupResponse>>,
    current: State,
    /// The names of all backups that were ever made.
    made: BTreeMap<String, State>,
    /// Whether the order can be in doubt, so that a restore may warn instead of choosing right.
    is_ambiguous: bool,
}

/// Runs one search, and returns the first violation.
pub(crate) fn search(
    subject: &Subject<'_>,
    incidents: &[Incident],
    seed: u64,
) -> Result<(), String> {
    let runtime = Runtime::new().unwrap();
    let response = Arc::default();
    let mut search = Search {
        subject,
        random: Random::new(seed),
        home: TempDir::new().unwrap(),
        host: start_node(&runtime, Arc::clone(&response)),
        response,
        current: State { has_data: true, cluster: 1, rollbacks: 0, index: 100 },
        made: BTreeMap::new(),
        is_ambiguous: false,
    };
    let mut history = Vec::new();
    for _ in 0..DAYS {
        let incident = *search.random.pick(incidents);
        history.push(incident);
        search
            .run_day(incident)
            .map_err(|violation| format!("RQ_SEED={seed}, after {history:?}: {violation}"))?;
    }
    Ok(())
}

fn start_node(runtime: &Runtime, response: Arc<Mutex<BackupResponse>>) -> String {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let host = format!("http://{}", listener.local_addr().unwrap());
    let node = json!({ "id": "1", "addr": "n:1", "api_addr": host, "voter": true, "reachable": true, "leader": true });
    let nodes = json!({ "nodes": [node] }).to_string();
    let router = Router::new()
        .route("/nodes", get(move || std::future::ready(nodes.clone())))
        .route("/db/backup", get(move || std::future::ready(response.lock().unwrap().clone())))
        .layer(map_response(async |response: Response| ([("x-rqlite-version", "10")], response)));
    runtime.spawn(axum::serve(listener, router).into_future());
    host
}

impl Search<'_> {
    fn run_day(&mut self, incident: Incident) -> Result<(), String> {
        if self.made.is_empty() || self.random.below(4) > 0 {
            self.current.index += self.random.below(20);
            self.create(self.current, &[]);
        }
        self.advance_clock(HOUR);
        self.apply(incident)?;
        self.check_restore()?;
        self.check_prune()?;
        self.advance_clock(23 * HOUR);
        Ok(())
    }

    fn apply(&mut self, incident: Incident) -> Result<(), String> {
        let lower = self.current.index.saturating_sub(self.random.below(40));
        match incident {
            Incident::LaggingNode => {
                self.create(State { index: lower, ..self.current }, &["--node=1"]);
            }
            Incident::Link => return self.check_link(),
            Incident::Copy => {
                let backups = self.existing();
                let name = *self.random.pick(&["copy.sqlite", "app-20200101.sqlite"]);
                let content = fs::read(&self.random.pick(&backups).1).unwrap();
                fs::write(self.subject.directory.join(name), content).unwrap();
            }
            Incident::WrongClock => {
                let error = HOUR * self.random.pick(&[-9000, -50, -2, 2, 50, 9000]);
                self.is_ambiguous |= error > 0;
                self.current.index += 1;
                self.advance_clock(error);
                self.create(self.current, &[]);
                self.advance_clock(-error);
            }
            Incident::Rollback => {
                self.current.rollbacks += 1;
                self.current.index = lower;
                self.is_ambiguous = true;
            }
            Incident::LostDisk | Incident::Recovery => {
                let has_data = matches!(incident, Incident::Recovery);
                self.current =
                    State { has_data, cluster: self.current.cluster + 1, rollbacks: 0, index: 50 };
                self.create(self.current, if has_data { &["--force"] } else { &[] });
            }
        }
        Ok(())
    }

    /// Runs a command on the location, and returns its exit code and both output streams.
    fn rqctl(&self, command: [&str; 2], flags: &[&str]) -> (i32, String, String) {
        let output = Command::new(self.subject.rqctl)
            .args(command)
            .args([self.subject.location, "--quiet", "--host", &self.host])
            .args(flags)
            .env_clear()
            .envs(self.subject.environment.iter().copied())
            .current_dir(&self.home)
            .output()
            .unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }

    fn create(&mut self, state: State, flags: &[&str]) {
        let path = self.home.path().join("served");
        let script = format!("CREATE TABLE t AS SELECT '{state:?}' AS state, '{INTACT}' AS mark");
        Connection::open(&path).unwrap().execute_batch(&script).unwrap();
        let headers =
            [("x-rq-cluster", state.cluster.to_string()), ("x-rq-index", state.index.to_string())];
        *self.response.lock().unwrap() = (headers, fs::read(&path).unwrap());
        fs::remove_file(path).unwrap();
        let (code, name, errors) =
            self.rqctl(["backup", "create"], &[flags, &["-o", "name"]].concat());
        assert_eq!(code, 0, "{errors}");
        self.made.insert(name.trim().rsplit('/').next().unwrap().to_owned(), state);
    }

    /// The backups that have not been pruned.
    fn existing(&self) -> Vec<(State, PathBuf)> {
        let all = self.made.iter().map(|(name, state)| (*state, self.subject.directory.join(name)));
        all.filter(|(_, path)| path.exists()).collect()
    }

    /// Makes all backups look older by this many seconds.
    fn advance_clock(&self, seconds: i64) {
        let calendar = Connection::open_in_memory().unwrap();
        let sql = "SELECT strftime('%FT%TZ', unixepoch(?1) - ?2, 'unixepoch')";
        for (_, backup) in self.existing() {
            let path = backup.with_added_extension("manifest.json");
            let mut manifest: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            let time: String = calendar
                .query_row(sql, (manifest["time"].as_str(), seconds), |row| row.get(0))
                .unwrap();
            manifest["time"] = time.into();
            for stamp in
                manifest.get_mut("follows").and_then(Value::as_array_mut).into_iter().flatten()
            {
                stamp["unix_time"] = (stamp["unix_time"].as_i64().unwrap() - seconds).into();
            }
            fs::write(path, manifest.to_string()).unwrap();
        }
    }

    /// Returns the exit code of a restore, the restored row, and the warnings.
    fn restore(&self) -> (i32, String, String) {
        let (code, _, warnings) = self.rqctl(["restore", "run"], &["--to", "restored"]);
        let path = self.home.path().join("restored");
        let row =
            Connection::open(&path)
                .unwrap()
                .query_row("SELECT state || mark FROM t", [], |row| row.get(0));
        fs::remove_file(path).unwrap();
        (code, row.unwrap_or_default(), warnings)
    }

    fn check_restore(&self) -> Result<(), String> {
        let best = self.made.values().max().unwrap();
        let (code, row, warnings) = self.restore();
        let names_best =
            self.made.iter().any(|(name, state)| state == best && warnings.contains(name));
        match code {
            0 if row == format!("{best:?}{INTACT}") || (self.is_ambiguous && names_best) => Ok(()),
            11 if !self.current.has_data => Ok(()),
            _ => Err(format!(
                "a restore exits with {code} and takes {row} instead of {best:?}: {warnings}"
            )),
        }
    }

    fn check_prune(&mut self) -> Result<(), String> {
        let rule = *self.random.pick(&[
            "--keep-last=1",
            "--keep-daily=3",
            "--keep-weekly=2",
            "--keep-within=2d",
        ]);
        let (code, _, errors) = self.rqctl(["backup", "prune"], &[rule, "--yes"]);
        assert_eq!(code, 0, "{errors}");
        let existing = self.existing();
        for made in self.made.values() {
            if !existing.iter().any(|(state, _)| state.cluster == made.cluster && state >= made) {
                return Err(format!("{rule} has left no backup as advanced as {made:?}"));
            }
        }
        Ok(())
    }

    /// Links to the best backup, and damages that for the duration of one restore.
    fn check_link(&self) -> Result<(), String> {
        let (_, target) = self.existing().into_iter().max().unwrap();
        let link = self.subject.directory.join("latest.sqlite");
        drop(fs::remove_file(&link));
        symlink(&target, link).unwrap();
        let intact = fs::read(&target).unwrap();
        let mut damaged = intact.clone();
        // The only row ends the last page.
        *damaged.last_mut().unwrap() = b'!';
        fs::write(&target, damaged).unwrap();
        let (_, row, _) = self.restore();
        fs::write(target, intact).unwrap();
        if row.ends_with('!') { Err("a restore takes damaged data".to_owned()) } else { Ok(()) }
    }
}

/// Like [`search`], in a new local directory.
pub(crate) fn search_files(rqctl: &Path, incidents: &[Incident], seed: u64) -> Result<(), String> {
    let temporary = TempDir::new().unwrap();
    let directory = temporary.path();
    let subject =
        Subject { rqctl, environment: &[], location: directory.to_str().unwrap(), directory };
    search(&subject, incidents, seed)
}
