//! Runs one command under one condition, and judges its exit code, its output and its effect.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::Duration,
};

use rq_tests::{Process, Random};
use rustix::process::Signal;
use serde_json::json;

use super::{
    condition::{Condition, OUTCOME_UNKNOWN},
    relay::Point,
    row::{Layout, Row},
    site::Site,
};

/// Shells add this to the number of the signal that has ended a process.
const SIGNAL_BASE: i32 = 128;

/// With one of these phrases, a failure admits that the change has been made or may follow.
const ADMISSIONS: [&str; 9] = [
    "has applied the change",
    "has restarted",
    "may still",
    "may have",
    "is unknown",
    "may or may not",
    "was committed",
    "was written",
    "remains drained",
];

/// With one of these phrases, a command says that it has got a signal, and awaits an outcome.
const ACKNOWLEDGEMENTS: [&str; 2] = ["stops waiting", "waiting for its outcome"];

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
    /// Where the condition strikes, if it does so halfway.
    point: Option<Point>,
    /// The error codes that the nodes have sent while the command was running.
    pub(super) error_codes: Vec<String>,
    /// A broken promise that was noticed while the command was running, or right afterwards.
    pub(super) problem: Option<String>,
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
            point: None,
            error_codes: Vec::new(),
            problem: None,
        };
        cell.require(site, &row.setup);

        // A check that already holds would prove nothing.
        if let Some(done) = &row.done
            && row.prepare.is_empty()
        {
            assert_eq!(cell.check(site, done), Ok(false), "{}: before the command", cell.name());
        }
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

    /// Runs a script that prints `true` or `false`. Anything else is an error.
    fn check(&self, site: &Site, script: &str) -> Result<bool, String> {
        let output = site.shell(&self.directory, &self.table, script).output().unwrap();
        match String::from_utf8_lossy(&output.stdout).trim().parse() {
            Ok(holds) if output.status.success() => Ok(holds),
            _ => Err(format!("the check fails: {script}: {output:?}")),
        }
    }

    /// Chooses where the condition strikes. The choice depends only on the seed and the cell, and
    /// consecutive conditions take consecutive points, so that all cells cover many of them.
    pub(super) fn choose_point(&mut self, seed: u64) -> Point {
        let mix = |hash: u64, byte| hash.wrapping_mul(31).wrapping_add(u64::from(byte));
        let mut random = Random::new(self.row.name.bytes().fold(seed, mix));
        let count = 2 * self.row.points.len();
        let choice = (random.index(count) + self.condition as usize) % count;
        let request = self.row.points[choice / 2].clone();
        self.point.insert(Point { request, holds_response: choice % 2 == 1 }).clone()
    }

    pub(super) fn start(&mut self, site: &mut Site) {
        let (program, arguments) = self.row.run.split_once(' ').unwrap();
        let may_fail = !self.row.failures_under(self.condition).is_empty();
        let line = format!("exec {program} {} {arguments}", self.condition.timeout_flag(may_fail));
        self.process =
            Some(Process::start_command(site.shell(&self.directory, &self.table, &line)));
        if self.row.layout == Layout::Joining {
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

    /// Whether the command has exited, or has said that it stops.
    pub(super) fn has_reacted(&mut self) -> bool {
        !self.is_running() || ACKNOWLEDGEMENTS.iter().any(|text| self.output().contains(text))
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
                .problem
                .take()
                .or_else(|| self.wrong_code(code))
                .or_else(|| self.check_effect(site, code).err())
                .or_else(|| self.wrong_wait(code).map(str::to_owned))
                .or_else(|| self.leftover(code))?;
            format!("exit {code}: {problem}")
        };
        let output = self.output();
        let lines: Vec<_> = output.lines().collect();
        let shown = lines[lines.len().saturating_sub(OUTPUT_LINES)..].join("\n    ");
        let point = self.point.as_ref().map(|point| format!(" ({point})")).unwrap_or_default();
        Some(format!("{}{point}: {problem}\n    {shown}", self.name()))
    }

    fn wrong_code(&self, code: i32) -> Option<String> {
        if self.row.exit_codes.contains(&code) {
            return None;
        }
        let mut allowed = self.row.failures_under(self.condition);
        allowed.extend(self.condition.exit_codes());
        if !allowed.contains(&code) {
            return Some(format!("it must finish, or exit with one of {allowed:?}"));
        }

        let expected = self.condition.error_codes()?;
        let names_cause = self.error_codes.iter().any(|code| expected.contains(&code.as_str()));
        if self.error_codes.is_empty() || names_cause {
            return None;
        }
        Some(format!("the nodes have sent {:?}, but none of {expected:?}", self.error_codes))
    }

    /// Compares what the command reports with what it has done.
    fn check_effect(&self, site: &Site, code: i32) -> Result<(), String> {
        let output = self.output();
        let is_failure = self.row.failures_under(self.condition).contains(&code);
        let has_finished = self.row.exit_codes.contains(&code) && !is_failure;
        let is_admitted = !has_finished
            && (code == OUTCOME_UNKNOWN || ADMISSIONS.iter().any(|text| output.contains(text)));

        if let Some(text) = &self.row.prints
            && has_finished
            && !output.contains(text)
        {
            return Err(format!("it does not print {text:?}"));
        }
        if let Some(clean) = &self.row.clean
            && !self.check(site, clean)?
            && !output.contains("left")
        {
            return Err(format!("it leaves something behind in silence: {clean}"));
        }

        let Some(done) = &self.row.done else { return Ok(()) };
        let is_done = self.check(site, done)?;
        if has_finished && !is_done {
            return Err("it reports success, but has had no effect".to_owned());
        }
        if is_done && !has_finished && !is_admitted {
            return Err("it has taken effect, but reports no unknown outcome".to_owned());
        }
        Ok(())
    }

    fn wrong_wait(&self, code: i32) -> Option<&'static str> {
        self.condition.hold_time()?;
        match &self.output_while_blocked {
            Some(_) if self.condition == Condition::ShortTimeout => Some("it ignores --timeout"),
            Some(output) if !output.contains("long write") => {
                Some("it does not say what it waits for")
            }
            None if !self.row.exit_codes.contains(&code)
                && !self.output().contains("long write") =>
            {
                Some("it does not say what it has waited for")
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
