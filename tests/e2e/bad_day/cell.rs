//! Runs one command under one condition, and judges its exit code, its output and its effect.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::Duration,
};

use rq_tests::Process;
use rustix::process::Signal;
use serde_json::json;

use super::{condition::Condition, row::Row, site::Site};

const OUTCOME_UNKNOWN: i32 = 7;
/// Shells add this to the number of the signal that has ended a process.
const SIGNAL_BASE: i32 = 128;

/// With one of these phrases, a failure admits that the change has been made or may follow.
const ADMISSIONS: [&str; 7] = [
    "may still",
    "may have",
    "is unknown",
    "may or may not",
    "was committed",
    "was written",
    "remains drained",
];

/// With one of these phrases, a command says that it has got a signal, and awaits an outcome.
const ACKNOWLEDGEMENTS: [&str; 2] = ["stopping after", "waiting for its outcome"];

/// How much of the output a fault shows.
const OUTPUT_LINES: usize = 12;

pub(super) struct Cell<'a> {
    row: &'a Row,
    condition: Condition,
    directory: PathBuf,
    table: String,
    files_before: BTreeSet<PathBuf>,
    process: Option<Process>,
    status: Option<ExitStatus>,
    /// What the command had printed when the long write ended, if it was still running then.
    output_while_blocked: Option<String>,
}

impl<'a> Cell<'a> {
    /// Creates the cell's directory and table, and runs the `setup` of its row.
    pub(super) fn set_up(site: &Site, row: &'a Row, condition: Condition, number: usize) -> Self {
        let table = format!("table_{number}");
        let directory = site.desk.path(&table);
        fs::create_dir_all(directory.join("tmp")).unwrap();
        let create = format!("CREATE TABLE {table} (id INTEGER PRIMARY KEY, n INTEGER)");
        let fill = format!(
            "INSERT INTO {table} WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 100) SELECT i, 0 FROM c"
        );
        site.node().execute(&json!([create, fill]).to_string());
        let cell = Self {
            row,
            condition,
            directory,
            table,
            files_before: BTreeSet::new(),
            process: None,
            status: None,
            output_while_blocked: None,
        };
        cell.require(site, &row.setup);
        cell
    }

    pub(super) fn prepare(&mut self, site: &Site) {
        self.require(site, &self.row.prepare);
        self.files_before = files(&self.directory);
    }

    fn require(&self, site: &Site, script: &str) {
        if !script.is_empty() {
            let output = site.shell(&self.directory, &self.table, script).output().unwrap();
            assert!(output.status.success(), "{}: {script}{output:?}", self.name());
        }
    }

    pub(super) fn start(&mut self, site: &mut Site) {
        let (program, arguments) = self.row.run.split_once(' ').unwrap();
        let line = format!("exec {program} {} {arguments}", self.condition.timeout_flag());
        self.process =
            Some(Process::start_command(site.shell(&self.directory, &self.table, &line)));
        if self.row.needs_new_node {
            site.launch_new_node();
        }
    }

    pub(super) fn is_running(&mut self) -> bool {
        let Some(process) = self.process.as_mut().filter(|_| self.status.is_none()) else {
            return false;
        };
        // Waiting collects the rest of the output.
        self.status = process.try_wait().map(|_| process.wait(Duration::ZERO));
        self.status.is_none()
    }

    pub(super) fn signal(&mut self, signal: Signal) {
        if self.is_running() {
            self.process.as_ref().unwrap().signal(signal);
        }
    }

    pub(super) fn note_end_of_long_write(&mut self) {
        if self.is_running() {
            self.output_while_blocked = Some(self.output());
        }
    }

    pub(super) fn output(&self) -> String {
        let process = self.process.as_ref().unwrap();
        [process.stdout(), process.stderr()].concat().join("\n")
    }

    fn name(&self) -> String {
        format!("{}@{}", self.row.name, self.condition.name())
    }

    /// The first promise that the command has broken, followed by the end of its output.
    pub(super) fn fault(&mut self, site: &Site) -> Option<String> {
        let problem = if self.is_running() {
            "it hangs".to_owned()
        } else {
            let status = self.status?;
            let code = status.code().or(status.signal().map(|signal| SIGNAL_BASE + signal))?;
            let problem = self
                .wrong_effect(site, code)
                .or_else(|| self.wrong_failure(code))
                .or_else(|| self.wrong_wait())
                .map(str::to_owned)
                .or_else(|| self.leftover(code))?;
            format!("exit {code}: {problem}")
        };
        let output = self.output();
        let lines: Vec<_> = output.lines().collect();
        let shown = lines[lines.len().saturating_sub(OUTPUT_LINES)..].join("\n    ");
        Some(format!("{}: {problem}\n    {shown}", self.name()))
    }

    fn wrong_effect(&self, site: &Site, code: i32) -> Option<&'static str> {
        let check = site.shell(&self.directory, &self.table, self.row.done.as_ref()?).output();
        let is_done = check.unwrap().status.success();
        if self.row.exit_codes.contains(&code) {
            return (!is_done).then_some("it reports success, but has had no effect");
        }
        let output = self.output();
        let is_admitted =
            code == OUTCOME_UNKNOWN || ADMISSIONS.iter().any(|text| output.contains(text));
        (is_done && !is_admitted).then_some("it has taken effect, but reports no unknown outcome")
    }

    fn wrong_failure(&self, code: i32) -> Option<&'static str> {
        let signal = self.condition.signal();
        if self.row.exit_codes.contains(&code)
            || signal.is_some_and(|signal| code == SIGNAL_BASE + signal.as_raw())
        {
            return None;
        }
        if signal.is_some() && code == OUTCOME_UNKNOWN {
            return None;
        }
        if !self.condition.excuses_failure() && !self.row.fails_under.contains(&self.condition) {
            return Some("it should have finished");
        }
        let output = self.output();
        let names_cause = self.condition.causes().iter().any(|cause| output.contains(cause));
        (!names_cause).then_some("it fails without naming the cause")
    }

    fn wrong_wait(&self) -> Option<&'static str> {
        let output = self.output_while_blocked.as_ref()?;
        match self.condition {
            Condition::ShortTimeout => Some("it ignores --timeout"),
            Condition::LongWrite | Condition::LongTimeout if !output.contains("long write") => {
                Some("it does not say what it waits for")
            }
            Condition::Interrupt | Condition::Terminate
                if !ACKNOWLEDGEMENTS.iter().any(|text| output.contains(text)) =>
            {
                Some("it ignores the signal")
            }
            _ => None,
        }
    }

    /// A process that still runs in the directory, or a new file that is no result and is not reported.
    fn leftover(&self, code: i32) -> Option<String> {
        for process in fs::read_dir("/proc").unwrap().flatten() {
            if fs::read_link(process.path().join("cwd"))
                .is_ok_and(|cwd| cwd.starts_with(&self.directory))
            {
                let command =
                    fs::read_to_string(process.path().join("cmdline")).unwrap_or_default();
                return Some(format!("it leaves the process {}", command.replace('\0', " ")));
            }
        }
        let (output, has_finished) = (self.output(), self.row.exit_codes.contains(&code));
        let is_expected = |file: &PathBuf| {
            let name = file.file_name().unwrap().to_str().unwrap();
            // The manifest of a backup is named after it.
            let stem = name.trim_end_matches(".manifest.json");
            (has_finished && name.starts_with("out.")) || output.contains(stem)
        };
        let new_files = &files(&self.directory) - &self.files_before;
        let file = new_files.iter().find(|file| !is_expected(file))?;
        Some(format!("it leaves the file {}", file.display()))
    }
}

/// The files at any depth below a directory, and whatever is directly in `tmp`.
fn files(directory: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() && !directory.ends_with("tmp") {
            found.extend(files(&path));
        } else {
            found.insert(path);
        }
    }
    found
}
