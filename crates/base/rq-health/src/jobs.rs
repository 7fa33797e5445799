//! The background jobs of a node, and the reports that one is stalled or has lost changes.
//!
//! The node decides whether a job is stalled, by the rule of `rq_blob::JobProgress`.

use serde_json::Value;

use crate::{Check, Impairment, ImpairmentKind, Problem, Severity};

/// For how many minutes a gap in the delivered changes is reported.
const GAP_WARNING_MINUTES: u64 = 10;

/// A job that protects or delivers data.
#[derive(Debug)]
pub struct Job {
    /// The label in the metric `rq_job_stalled`.
    pub name: &'static str,
    /// The name in messages.
    pub subject: &'static str,
    /// What to do if the job is stalled.
    pub advice: &'static str,
    /// The part of `/status` that exists if the job is configured.
    section: &'static str,
    /// The key in that part that exists while the job is stalled.
    key: &'static str,
}

const STORE_ADVICE: &str = "check that the store responds on that node's machine: rqctl store check \
    LOCATION --timeout 10s. The node continues automatically";

/// All jobs.
pub const JOBS: &[Job] = &[
    Job {
        name: "archive",
        subject: "archiving",
        advice: STORE_ADVICE,
        section: "archive",
        key: "stalled_seconds",
    },
    Job {
        name: "restore_test",
        subject: "the restore test of the archive",
        advice: STORE_ADVICE,
        section: "archive",
        key: "restore_test_stalled_seconds",
    },
    Job {
        name: "auto_backup",
        subject: "the automatic backup",
        advice: STORE_ADVICE,
        section: "auto_backups",
        key: "stalled_seconds",
    },
    Job {
        name: "cdc",
        subject: "the delivery of changes",
        advice: "check the destination of -cdc-config, and the node's log. The node continues automatically",
        section: "cdc",
        key: "stalled_seconds",
    },
];

impl Job {
    /// Whether the node with this `/status` runs the job.
    pub fn is_configured(&self, status: &Value) -> bool {
        status[self.section].is_object()
    }

    /// Describes the stall, if this `/status` reports one.
    pub fn stall(&self, status: &Value) -> Option<String> {
        let seconds = status[self.section][self.key].as_u64()?;
        Some(format!("{} is stalled: no progress for {seconds} s", self.subject))
    }

    /// Whether an error of the job's store is reported, which says more than a stall.
    fn has_error(&self, status: &Value) -> bool {
        let section = &status[self.section];
        ["error", "last_error", "access_error"].iter().any(|key| section[key].is_string())
    }
}

/// The stalled jobs of the node with this `/status`.
pub(crate) fn stalls(status: &Value) -> impl Iterator<Item = Impairment> {
    JOBS.iter().filter(|job| !job.has_error(status)).filter_map(|job| {
        Some(Impairment {
            kind: ImpairmentKind::StoreFailing,
            message: job.stall(status)?,
            blocks_writes: false,
            remedy: Some(job.advice.to_owned()),
        })
    })
}

/// Reports that node `id`, which has this `/status`, has recently skipped changes.
pub(crate) fn recent_gap(id: &str, status: &Value) -> Option<Problem> {
    let seconds = status["cdc"]["seconds_since_gap"].as_u64()?;
    if seconds >= GAP_WARNING_MINUTES * 60 {
        return None;
    }
    let what = format!(
        "node {id} has left a gap in the changes for the webhook within the last \
         {GAP_WARNING_MINUTES} minutes"
    );
    let advice = "have the consumer read the tables again; the node's log names the cause";
    Some(Problem::new(what, advice).rated(Check::Health, Severity::Warning))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_gap_is_reported_for_ten_minutes() {
        for (seconds, is_reported) in [(None, false), (Some(599), true), (Some(600), false)] {
            let status = json!({ "cdc": { "seconds_since_gap": seconds } });
            assert_eq!(recent_gap("1", &status).is_some(), is_reported, "{seconds:?}");
        }
    }

    #[test]
    fn a_stall_is_reported_unless_an_error_explains_it() {
        let status = json!({
            "archive": { "error": null, "restore_test_stalled_seconds": 61 },
            "auto_backups": { "last_error": "denied", "stalled_seconds": 62 },
            "cdc": { "stalled_seconds": 63 },
        });
        let messages: Vec<_> = stalls(&status).map(|impairment| impairment.message).collect();
        let expected = [
            "the restore test of the archive is stalled: no progress for 61 s",
            "the delivery of changes is stalled: no progress for 63 s",
        ];
        assert_eq!(messages, expected);
    }
}
