//! Judges a finished rehearsal, and formats its report.

use std::{collections::BTreeSet, time::Duration};

use rq_sqlite::{Damage, Difference};
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use rq_text::command_line;
use serde_json::json;

use super::{
    findings::{self, Finding},
    lockouts::Lockout,
    tool_run::{self, ToolRun},
    writes::ClusterChange,
};
use crate::{
    cli::Rehearse,
    commands::{activity::format_seconds, comparison::report, history::text::quantity},
};

const NOT_REACHED: &str = "nothing was rehearsed, because the command ran no statement on the copy; \
    make it use DATABASE_URL with DATABASE_AUTH_TOKEN, or pass {url}, or {host} with {token}";

const NOT_CHANGED: &str = "nothing was rehearsed, because the migration changed no definition and \
    no row; check that it was not already applied, and that no tool gave up at a question";

const LOCK_LOST: &str = "a transaction on the mount has exceeded -limit-lock-hold, so the \
    migration would fail beside any other write";

/// What was observed while the migration ran.
pub(super) struct Observations {
    /// How the migration has ended.
    pub(super) outcome: Result<(), Failure>,
    pub(super) longest_wait: Duration,
    /// How to shorten that wait, or to keep it from aborting the migration.
    pub(super) advice: Vec<String>,
    /// Whether the migration has run a statement on the copy, or has opened a mount of the copy.
    pub(super) has_used_copy: bool,
    /// Whether a transaction on a mount has exceeded `-limit-lock-hold`. The copy may have accepted
    /// its commit, because nothing else changes the copy.
    pub(super) has_lost_mount_lock: bool,
    /// The last errors that the copy has returned to a tool.
    pub(super) sql_errors: Vec<String>,
    /// See [`super::copy::SqlErrors::failed_write`].
    pub(super) failed_write: Option<String>,
    pub(super) cluster_change: Option<ClusterChange>,
}

/// The results of a rehearsal.
pub(super) struct Rehearsal {
    pub(super) observed: Observations,
    pub(super) difference: Difference,
    pub(super) damage: Damage,
    /// What restricted users can no longer do; `None` if their grants are unknown.
    pub(super) lockouts: Option<Vec<Lockout>>,
    /// The second run, if a script is the file of a migration tool.
    pub(super) tool_run: Option<ToolRun>,
    /// Why `undo` could not revert the migration.
    pub(super) undo_obstacle: Option<String>,
}

impl Rehearsal {
    /// Returns the report, and the result of the command.
    pub(super) fn conclude(&self, args: &Rehearse) -> (Report, Result<(), Failure>) {
        let Self { observed, difference, damage, lockouts, tool_run, undo_obstacle } = self;
        let mut findings = findings::list(damage);
        findings.extend(lockouts.iter().flatten().map(Lockout::finding));
        let findings_of_tool =
            tool_run.as_ref().map(|run| run.additional_findings(&findings)).unwrap_or_default();
        let tool_differs = !findings_of_tool.is_empty();
        findings.extend(findings_of_tool);
        let judgment = self.check_run(args).and_then(|()| self.judge_findings(&findings, args));
        let verdict = match &judgment {
            Ok(verdict) => verdict.clone(),
            Err(_) if findings.is_empty() => "failed".to_owned(),
            Err(_) => format!("failed, with {}", quantity(findings.len() as u64, "finding")),
        };
        let mut lines = self.lines(&findings, tool_differs, args);
        lines.push(format!("Verdict: {verdict}"));
        let mut report = report::summary(difference);
        report.text.push('\n');
        // Stored text must not begin a line of its own.
        report.text.extend(lines.iter().map(|line| line.replace('\n', "\\n") + "\n"));
        if self.has_missed_copy(args) {
            report.text.clear();
        } else if !args.command.is_empty() {
            // A tool may not end its last line.
            report.text.insert(0, '\n');
        }
        let data = &mut report.data;
        findings::add_to_json(damage, data);
        data["broken_grants"] =
            json!(lockouts.as_ref().map(|all| Vec::from_iter(all.iter().map(Lockout::to_json))));
        data["tool_run"] = json!(tool_run.as_ref().map(ToolRun::to_json));
        data["wait_seconds"] = json!(observed.longest_wait.as_secs_f64());
        data["advice"] = json!(observed.advice);
        data["sql_errors"] = json!(observed.sql_errors);
        data["cannot_undo"] = json!(undo_obstacle);
        let change = observed.cluster_change.as_ref();
        data["cluster_change"] = json!(
            change.map(|change| json!({ "objects": change.objects, "writes": change.writes }))
        );
        data["passed"] = json!(judgment.is_ok());
        data["verdict"] = json!(verdict);
        (report, judgment.map(drop))
    }

    fn lines(&self, findings: &[Finding], tool_differs: bool, args: &Rehearse) -> Vec<String> {
        let mut lines = Vec::new();
        for (noun, renamed) in
            [("rows", &self.damage.renamed), ("values", &self.damage.renamed_columns)]
        {
            lines.extend(
                renamed.iter().map(|(old, new)| format!("The {noun} of {old} are now in {new}")),
            );
        }
        for finding in findings {
            let remark = if finding.is_allowed(&args.allow_loss) { " (allowed)" } else { "" };
            lines.push(format!("{}{remark}", finding.description));
        }
        if self.lockouts.is_none() {
            lines.push("The grants were not checked, because no cluster is reachable".to_owned());
        }
        if tool_differs {
            lines.push(tool_run::EXPLANATION.to_owned());
        }
        lines.extend(self.observed.sql_errors.iter().map(|error| format!("SQL error: {error}")));
        let wait = format_seconds(self.observed.longest_wait.as_secs_f64());
        lines.push(format!("Other writes would have waited up to {wait}"));
        lines.extend(self.observed.advice.iter().cloned());
        if let Some(reason) = &self.undo_obstacle {
            lines.push(format!("Undo could not revert this migration: {reason}"));
        } else if !self.difference.is_empty() {
            lines.push("Undo could revert this migration, unless later writes conflict".to_owned());
        }
        lines
    }

    fn has_missed_copy(&self, args: &Rehearse) -> bool {
        !args.command.is_empty()
            && !self.observed.has_used_copy
            && self.observed.sql_errors.is_empty()
            && self.difference.is_empty()
    }

    /// Fails unless the migration has run to its end, and only on the copy.
    fn check_run(&self, args: &Rehearse) -> Result<(), Failure> {
        let mut reasons = Vec::new();
        if self.observed.cluster_change.is_some() && !args.command.is_empty() {
            reasons.push(
                "the schema of the real cluster has changed, so the command may have migrated it"
                    .to_owned(),
            );
        }
        if let Err(failure) = &self.observed.outcome {
            reasons.push(failure.message.clone());
            reasons.extend(
                self.observed
                    .sql_errors
                    .last()
                    .map(|error| format!("the last SQL error was: {error}")),
            );
        }
        if self.observed.has_lost_mount_lock && self.observed.outcome.is_ok() {
            reasons.push(LOCK_LOST.to_owned());
        }
        if self.has_missed_copy(args) {
            reasons.push(NOT_REACHED.to_owned());
        }
        if let Some(error) = &self.observed.failed_write
            && args.strict
            && reasons.is_empty()
            && self.difference.is_empty()
        {
            reasons.push(format!(
                "the command succeeded, but changed nothing after this SQL error: {error}; correct \
                 the migration or the data"
            ));
        }
        if args.expect_change && reasons.is_empty() && self.difference.is_empty() {
            reasons.push(NOT_CHANGED.to_owned());
        }
        if reasons.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Sql, reasons.join("; "))) }
    }

    /// Returns the verdict if the rehearsal passes.
    fn judge_findings(&self, findings: &[Finding], args: &Rehearse) -> Result<String, Failure> {
        let open: Vec<_> =
            findings.iter().filter(|finding| !finding.is_allowed(&args.allow_loss)).collect();
        let summary = distinct(open.iter().map(|finding| finding.summary.as_str())).join(", ");
        let fatal = open.iter().filter(|finding| args.strict || finding.is_loss_of_rows);
        let mut flags = Vec::new();
        for name in distinct(fatal.map(|finding| finding.names[0].as_str())) {
            flags.extend(["--allow-loss", name]);
        }
        if !flags.is_empty() {
            let message = format!(
                "the migration {summary}; if that is intended, add {}",
                command_line(&flags)
            );
            return Err(Failure::new(Exit::Invalid, message));
        }
        let mut verdict = if !open.is_empty() {
            format!("the migration {summary}, and passes only because of --strict=false")
        } else if findings.is_empty() && !args.command.is_empty() && self.difference.is_empty() {
            // A tool may exit with 0 after it has given up, as at a question about data loss.
            format!("{NOT_CHANGED}. To fail in this case, add --expect-change")
        } else if findings.is_empty() {
            "passed. No rows were lost, no values were changed, and nothing is broken".to_owned()
        } else {
            format!("passed, with {}", quantity(findings.len() as u64, "allowed finding"))
        };
        if !self.observed.sql_errors.is_empty() {
            verdict += ". The command ignored the SQL errors above, so check that it has finished";
        }
        if self.observed.cluster_change.is_some() {
            verdict += ". The real schema has changed meanwhile, so rehearse again";
        }
        Ok(verdict)
    }
}

/// Removes repetitions, and keeps the order.
fn distinct<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = BTreeSet::new();
    texts.filter(|text| seen.insert(*text)).collect()
}
