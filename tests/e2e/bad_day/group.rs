//! Runs the cells that share a cluster, and checks what they leave behind in it.

use std::{
    collections::BTreeSet,
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{application::Application, cell::Cell, condition::Condition, row::Row, site::Site};

/// Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(120);
/// How long the state of the cluster may take to become as expected.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Behind a long write, the next command starts once the previous one has run for this long.
const HALFWAY: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The tools give up on a silent node after a minute, by default. Only large groups wait for that.
const IDLE_TIMEOUT: Duration = Duration::from_secs(63);
const LARGE_GROUP_ROWS: usize = 10;

/// Cells that run on one cluster.
pub(super) struct Group<'a> {
    pub(super) condition: Condition,
    pub(super) rows: Vec<&'a Row>,
}

impl Group<'_> {
    pub(super) fn name(&self) -> String {
        let row = if let [row] = self.rows[..] { &row.name } else { "*" };
        format!("{row}@{}", self.condition.name())
    }

    /// Returns the faults. The first line of each names its cell.
    pub(super) fn run(&self) -> Vec<String> {
        let mut site = Site::start(self.condition);
        let rows = self.rows.iter().enumerate();
        let mut cells: Vec<_> =
            rows.map(|(number, row)| Cell::set_up(&site, row, self.condition, number)).collect();
        site.impose_condition();
        let mut application =
            Application::start(&site.addresses(), self.condition == Condition::BusyLock);

        let mut problems = Vec::new();
        if let Some(hold_time) = self.condition.hold_time() {
            for cell in &mut cells {
                cell.prepare(&site);
            }
            site.begin_long_write();
            self.run_behind_long_write(&mut site, &mut cells, hold_time);
            if matches!(self.condition, Condition::LongWrite | Condition::LongTimeout) {
                problems.extend(settled(|| wrong_verdict(&site)));
            }
            site.end_long_write();
            wait(&mut site, &mut cells, TIMEOUT);
        } else {
            for cell in &mut cells {
                cell.prepare(&site);
                cell.start(&mut site);
                wait(&mut site, std::slice::from_mut(cell), TIMEOUT);
            }
        }
        // This write also follows any that a failed command has left waiting.
        problems.extend(settled(|| wrong_verdict(&site)));
        let acknowledged = application.finish();
        let outputs = Vec::from_iter(cells.iter().map(Cell::output)).join("\n");
        let was_drained = self.rows.iter().any(|row| row.setup.contains("node drain"));
        problems.extend(settled(|| leftover(&site, &outputs, was_drained)));
        if !self.rows.iter().any(|row| row.replaces_database) {
            problems.extend(lost_write(&site, &acknowledged));
        }

        let mut faults: Vec<_> = cells.iter_mut().filter_map(|cell| cell.fault(&site)).collect();
        let details = if cells.len() == 1 { outputs.as_str() } else { "" };
        faults.extend(
            problems.iter().map(|problem| format!("{}: {problem}\n{details}", self.name())),
        );
        faults
    }

    fn run_behind_long_write(
        &self,
        site: &mut Site,
        cells: &mut [Cell<'_>],
        mut hold_time: Duration,
    ) {
        for cell in &mut *cells {
            cell.start(site);
            wait(site, std::slice::from_mut(cell), HALFWAY);
            if let Some(signal) = self.condition.signal() {
                cell.signal(signal);
            }
        }
        if self.condition == Condition::LongTimeout && cells.len() >= LARGE_GROUP_ROWS {
            hold_time = IDLE_TIMEOUT;
        }
        wait(site, cells, hold_time);
        for cell in cells {
            cell.note_end_of_long_write();
        }
    }
}

/// Waits until all commands have ended, or the time is over.
fn wait(site: &mut Site, cells: &mut [Cell<'_>], time: Duration) {
    let began = Instant::now();
    while cells.iter_mut().any(Cell::is_running) && began.elapsed() < time {
        site.serve_restart();
        thread::sleep(POLL_INTERVAL);
    }
    site.serve_restart();
}

/// The problem that `find` reports, unless it goes away.
fn settled(find: impl Fn() -> Option<String>) -> Option<String> {
    let began = Instant::now();
    loop {
        let problem = find();
        if problem.is_none() || began.elapsed() > SETTLE_TIMEOUT {
            return problem;
        }
        thread::sleep(Duration::from_millis(500));
    }
}

fn wrong_verdict(site: &Site) -> Option<String> {
    let (_, status) = site.run("rqctl status");
    let is_available = ["All is well", "Available"].iter().any(|verdict| status.contains(verdict));
    match (is_available, site.accepts_write()) {
        (true, false) => Some(format!("status hides that writes fail\n{status}")),
        (false, true) => Some(format!("status denies that writes succeed\n{status}")),
        _ => None,
    }
}

/// A drain, a hold or a lock for which no output has the command that removes it.
fn leftover(site: &Site, outputs: &str, was_drained: bool) -> Option<String> {
    let list = |line: &str, pointer: &str| {
        let (_, output) = site.run(&format!("rqctl {line} -o json 2>/dev/null"));
        let report: Value = serde_json::from_str(&output).unwrap_or_default();
        report.pointer(pointer).and_then(Value::as_array).cloned().unwrap_or_default()
    };
    let is_drain_reported = ["rqctl node resume", "rqctl node roll", "It counts as down until"]
        .iter()
        .any(|text| outputs.contains(text));
    if !was_drained
        && !is_drain_reported
        && list("node list", "").iter().any(|node| !node["drained_until"].is_null())
    {
        return Some("a drain is left".to_owned());
    }
    for hold in list("archive show", "/holds") {
        let name = hold["name"].as_str().unwrap();
        let is_reported =
            outputs.lines().any(|line| line.contains("archive unhold") && line.contains(name));
        // The rows name their own holds after their tables.
        if !is_reported && !name.starts_with("table_") {
            return Some(format!("the archive's hold {name} is left"));
        }
    }
    if let Some(open) = list("transaction list", "").iter().find(|open| open["holds_lock"] == true)
    {
        return Some(format!("the write lock is left with {open}"));
    }
    let is_blocked = site.expects_writes() && !site.accepts_write();
    is_blocked.then(|| "the application can no longer write".to_owned())
}

fn lost_write(site: &Site, acknowledged: &[u64]) -> Option<String> {
    let rows = site.node().rows("SELECT id FROM orders");
    let stored: BTreeSet<_> = rows.iter().filter_map(|row| row[0].as_u64()).collect();
    let lost = acknowledged.iter().find(|id| !stored.contains(id))?;
    Some(format!("the application's write {lost} is lost"))
}
