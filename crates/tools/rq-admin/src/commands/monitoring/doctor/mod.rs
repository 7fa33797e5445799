//! `doctor`: reviews a running cluster for production.
//!
//! The findings are the problems that `status` reports, plus those of `review`: risks that do not affect the cluster's
//! present health.

mod grants;
mod review;
mod schema;

use jiff::Timestamp;
use rq_command::Context;
use rq_health::{Check, Cluster, Problem, Severity, history::History, warnings::WarningKind};
use rq_recovery::commands::backup::ReferenceBackup;
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use rq_text::counted;
use serde_json::json;

use super::status;
use crate::cli::Doctor;

/// `doctor`.
///
/// # Errors
/// The cluster cannot be reached, or a finding is at least as severe as `--fail-on`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Doctor) -> Result<(), Failure> {
    let client = context.client()?;
    // A backup taken after the status would seem to be ahead of the cluster.
    let backup = if args.skip.contains(&Check::Backups) {
        Ok(None)
    } else {
        ReferenceBackup::find(context, args.backups.as_ref()).await
    };
    let (cluster, rq_health::Verdict { mut problems, .. }) = status::collect(&client).await?;
    match (backup, History::of(&cluster)) {
        (Ok(Some(backup)), Some(history)) => {
            problems.push(backup.compare(&history, "this cluster"));
            // The profile's store may have only an occasional backup.
            if args.backups.is_some() {
                problems.extend(backup.check_age(&history, args.max_age));
            }
        }
        (Ok(_), _) => {}
        (Err(failure), _) => problems.push(ReferenceBackup::not_compared(&failure)),
    }
    problems.extend(review::profile_without_store(&cluster, &context.settings()?));
    if !args.skip.contains(&Check::Schema) {
        problems.extend(schema::review(&client).await);
    }
    if !args.skip.contains(&Check::Auth) {
        problems.extend(grants::review(&client, &cluster).await);
    }
    let findings = findings(&cluster, problems, args, Timestamp::now());
    let count = |severity| findings.iter().filter(|it| it.severity == severity).count();
    let summary = match (count(Severity::Critical), count(Severity::Warning)) {
        (0, 0) => "No problems found".to_owned(),
        (0, warnings) => counted(warnings, "warning"),
        (critical, 0) => counted(critical, "critical problem"),
        (critical, warnings) => {
            format!(
                "{} and {}",
                counted(critical, "critical problem"),
                counted(warnings, "warning")
            )
        }
    };
    let fails = findings.iter().any(|finding| finding.severity >= args.fail_on);
    let mut report = context.with_profile_reminder(report(&findings));
    if fails {
        context.print(&report)?;
        let summary = if report.names.is_empty() { "there are notes" } else { &summary };
        return Err(Failure::new(Exit::Invalid, format!("the review failed: {summary}")));
    }
    report.text.push_str(&format!("\n{summary}\n"));
    context.print_unless_quiet(&report)
}

/// Combines the problems of `status` with the review, by check. A check passes only if it has no other finding.
fn findings(
    cluster: &Cluster,
    problems: Vec<Problem>,
    args: &Doctor,
    now: Timestamp,
) -> Vec<Problem> {
    // The review reports these itself, with their remedies.
    let states = cluster.members.iter().flat_map(|member| &member.state);
    let mut reviewed: Vec<_> = states.flat_map(|state| &state.warnings).collect();
    reviewed.retain(|warning| warning.kind == WarningKind::OpenAddress);
    let is_reviewed =
        |problem: &Problem| reviewed.iter().any(|warning| problem.what.starts_with(&warning.text));
    let mut findings: Vec<_> = problems.into_iter().filter(|it| !is_reviewed(it)).collect();
    findings.extend(review::review(cluster, args.max_age, now));
    let failed: Vec<Check> =
        findings.iter().filter(|it| it.severity >= Severity::Warning).map(|it| it.check).collect();
    findings.retain(|it| it.severity != Severity::Ok || !failed.contains(&it.check));
    findings.retain(|finding| !args.skip.contains(&finding.check));
    findings.sort_by_key(|finding| (finding.check, std::cmp::Reverse(finding.severity)));
    findings
}

/// The name of a value on the command line.
fn name(value: &impl serde::Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

fn report(findings: &[Problem]) -> Report {
    let (mut text, mut data) = (String::new(), Vec::new());
    for Problem { check, severity, what, advice } in findings {
        let (check, severity) = (name(check), name(severity));
        text.push_str(&format!("{severity:9} {check:13} {what}\n"));
        if !advice.is_empty() {
            text.push_str(&format!("{:24}→ {advice}\n", ""));
        }
        let advice = Some(advice).filter(|advice| !advice.is_empty());
        data.push(json!({ "check": check, "severity": severity, "what": what, "advice": advice }));
    }
    let failed = findings.iter().filter(|finding| finding.severity >= Severity::Warning);
    let mut names: Vec<_> = failed.map(|finding| name(&finding.check)).collect();
    names.dedup();
    Report { data: data.into(), names, text }
}

#[cfg(test)]
mod tests;
