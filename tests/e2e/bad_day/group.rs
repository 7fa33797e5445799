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
/// How long a command may take to react to a signal. A command may also continue after SIGHUP.
const REACTION_TIMEOUT: Duration = Duration::from_secs(30);
const HANGUP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the state of the cluster may take to become as expected.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Behind a long write, the next command starts once the previous one has run for this long.
const START_INTERVAL: Duration = Duration::from_millis(1500);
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
    pub(super) fn run(&self, seed: u64) -> Vec<String> {
        let mut site = Site::start(self.condition, self.rows[0].layout);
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
            problems.extend(blocked_application(&site, &application));
        } else {
            for cell in &mut cells {
                self.run_alone(&mut site, cell, seed);
                if let Some(problem) = blocked_application(&site, &application) {
                    cell.problem.get_or_insert(problem);
                }
            }
        }

        // This write also follows any that a failed command has left waiting.
        problems.extend(settled(|| wrong_verdict(&site)));
        if self.condition == Condition::StoreHangs && cells.len() >= LARGE_GROUP_ROWS {
            problems.extend(hidden_stall(&site));
        }
        site.repair_store();
        let acknowledged = application.finish();
        let outputs = Vec::from_iter(cells.iter().map(Cell::output)).join("\n");
        let was_drained = self.rows.iter().any(|row| row.setup.contains("node drain"));
        problems.extend(settled(|| check_leftovers(&site, &outputs, was_drained).err()));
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

    /// Runs one command to its end, while no other one runs.
    fn run_alone(&self, site: &mut Site, cell: &mut Cell<'_>, seed: u64) {
        if self.condition == Condition::Failover {
            site.make_first_node_lead();
        }
        cell.prepare(site);
        let earlier_requests = site.traffic.requests().len();
        let earlier_errors = site.traffic.error_codes().len();

        if self.condition.strikes_halfway() {
            site.traffic.hold_at(cell.choose_point(seed));
            cell.start(site);
            cell.problem = self.strike_halfway(site, cell).err().map(str::to_owned);
            site.traffic.release();
        } else {
            cell.start(site);
        }
        wait(site, std::slice::from_mut(cell), TIMEOUT);

        cell.error_codes = site.traffic.error_codes().split_off(earlier_errors);
        if let Some(problem) = missing_release(&site.traffic.requests()[earlier_requests..]) {
            cell.problem.get_or_insert(problem.to_owned());
        }
    }

    /// Imposes the condition once the relay holds the command.
    fn strike_halfway(&self, site: &mut Site, cell: &mut Cell<'_>) -> Result<(), &'static str> {
        wait_until(site, TIMEOUT, |site| site.traffic.is_holding() || !cell.is_running());
        if !site.traffic.is_holding() {
            return Err("it never reaches this point");
        }
        let Some(signal) = self.condition.signal() else {
            site.fail_over();
            return Ok(());
        };

        cell.signal(signal);
        if self.condition == Condition::Hangup {
            wait_until(site, HANGUP_TIMEOUT, |_| cell.has_reacted());
        } else if !wait_until(site, REACTION_TIMEOUT, |_| cell.has_reacted()) {
            return Err("it ignores the signal");
        }
        Ok(())
    }

    fn run_behind_long_write(
        &self,
        site: &mut Site,
        cells: &mut [Cell<'_>],
        mut hold_time: Duration,
    ) {
        let earlier_errors = site.traffic.error_codes().len();
        for cell in &mut *cells {
            cell.start(site);
            wait(site, std::slice::from_mut(cell), START_INTERVAL);
        }
        if self.condition == Condition::LongTimeout && cells.len() >= LARGE_GROUP_ROWS {
            hold_time = IDLE_TIMEOUT;
        }
        wait(site, cells, hold_time);
        for cell in cells {
            cell.note_end_of_long_write();
            cell.error_codes = site.traffic.error_codes().split_off(earlier_errors);
        }
    }
}

/// Waits until all commands have ended, or the time is over.
fn wait(site: &mut Site, cells: &mut [Cell<'_>], time: Duration) {
    wait_until(site, time, |_| !cells.iter_mut().any(Cell::is_running));
}

/// Serves restarts until `is_over`, or until the time is over. Returns whether the former is the case.
fn wait_until(site: &mut Site, time: Duration, mut is_over: impl FnMut(&Site) -> bool) -> bool {
    let began = Instant::now();
    loop {
        let has_ended = is_over(site);
        site.serve_restart();
        if has_ended || began.elapsed() >= time {
            return has_ended;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Waits until the application gets another write through, if the condition allows writes.
fn blocked_application(site: &Site, application: &Application) -> Option<String> {
    let earlier = application.acknowledged_count();
    let began = Instant::now();
    while site.expects_writes() && application.acknowledged_count() == earlier {
        if began.elapsed() > TIMEOUT {
            return Some("the application gets no write through".to_owned());
        }
        thread::sleep(POLL_INTERVAL);
    }
    None
}

/// A write freeze or a staged file that a command has left to expire.
fn missing_release(requests: &[String]) -> Option<&'static str> {
    let has = |path, word| requests.iter().any(|line| line.contains(path) && line.contains(word));
    if !has("/db/hold", "") {
        return None;
    }
    if !has("/db/hold", "release") {
        return Some("it does not release the write freeze");
    }
    // A command that has begun the freeze knows the token of its file.
    if has("/db/stage", "") && !has("/db/stage", "release") && !has("/db/stage", "commit") {
        return Some("it does not release the staged file");
    }
    None
}

/// Waits until `status` reports that the archive has stalled, which takes it a minute.
fn hidden_stall(site: &Site) -> Option<String> {
    let began = Instant::now();
    while site.run("rqctl status").contains("All is well") {
        if began.elapsed() > TIMEOUT {
            return Some("status hides that the store hangs".to_owned());
        }
        thread::sleep(Duration::from_secs(1));
    }
    None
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
    let status = site.run("rqctl status");
    let is_available = ["All is well", "Available"].iter().any(|verdict| status.contains(verdict));
    match (is_available, site.accepts_write()) {
        (true, false) => Some(format!("status hides that writes fail\n{status}")),
        (false, true) => Some(format!("status denies that writes succeed\n{status}")),
        _ => None,
    }
}

/// Fails for a drain, a hold or a lock for which no output has the command that removes it.
fn check_leftovers(site: &Site, outputs: &str, was_drained: bool) -> Result<(), String> {
    let list = |line: &str, pointer: &str| {
        let output = site.run(&format!("rqctl {line} -o json 2>/dev/null"));
        let report: Value = serde_json::from_str(&output).unwrap_or_default();
        let items = report.pointer(pointer).and_then(Value::as_array).cloned();
        items.ok_or_else(|| format!("the check fails: rqctl {line}"))
    };
    let is_drain_reported = ["rqctl node resume", "rqctl node roll", "It counts as down until"]
        .iter()
        .any(|text| outputs.contains(text));
    if !was_drained
        && !is_drain_reported
        && list("node list", "")?.iter().any(|node| !node["drained_until"].is_null())
    {
        return Err("a drain is left".to_owned());
    }
    let holds = if site.has_archive() { list("archive show", "/holds")? } else { Vec::new() };
    for hold in holds {
        let name = hold["name"].as_str().unwrap();
        let is_reported =
            outputs.lines().any(|line| line.contains("archive unhold") && line.contains(name));
        // The rows name their own holds after their tables.
        if !is_reported && !name.starts_with("table_") {
            return Err(format!("the archive's hold {name} is left"));
        }
    }
    if let Some(open) = list("transaction list", "")?.iter().find(|open| open["holds_lock"] == true)
    {
        return Err(format!("the write lock is left with {open}"));
    }
    Ok(())
}

fn lost_write(site: &Site, acknowledged: &[u64]) -> Option<String> {
    let rows = site.node().rows("SELECT id FROM orders");
    let stored: BTreeSet<_> = rows.iter().filter_map(|row| row[0].as_u64()).collect();
    let lost = acknowledged.iter().find(|id| !stored.contains(id))?;
    Some(format!("the application's write {lost} is lost"))
}
