//! The background jobs of a node, and the reports that one is stalled or has lost changes.
//!
//! The node decides whether a job is stalled, by the rule of `rq_blob::JobProgress`.

use rq_api::status::Status;

use crate::{Check, Impairment, ImpairmentKind, Problem, Severity, details::Details};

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
    /// The section of `/status` that describes the job.
    section: Section,
    /// For how many seconds the job has not advanced, if it is stalled.
    stalled_seconds: fn(&Details) -> Option<u64>,
}

#[derive(Clone, Copy, Debug)]
enum Section {
    Archive,
    Backups,
    Changes,
}

const STORE_ADVICE: &str = "check that the store responds on that node's machine: rqctl store check \
    LOCATION --timeout 10s. The node continues automatically";

const RESTORE_TEST: &str = "restore_test";

/// All jobs.
pub const JOBS: &[Job] = &[
    Job {
        name: "archive",
        subject: "archiving",
        advice: STORE_ADVICE,
        section: Section::Archive,
        stalled_seconds: |details| details.archive.as_ref()?.stalled_seconds,
    },
    Job {
        name: RESTORE_TEST,
        subject: "the restore test of the archive",
        advice: STORE_ADVICE,
        section: Section::Archive,
        stalled_seconds: |details| details.archive.as_ref()?.restore_test_stalled_seconds,
    },
    Job {
        name: "auto_backup",
        subject: "the automatic backup",
        advice: STORE_ADVICE,
        section: Section::Backups,
        stalled_seconds: |details| details.auto_backups.as_ref()?.stalled_seconds,
    },
    Job {
        name: "cdc",
        subject: "the delivery of changes",
        advice: "check the destination of -cdc-config, and the node's log. The node continues automatically",
        section: Section::Changes,
        stalled_seconds: |details| details.cdc.as_ref()?.stalled_seconds,
    },
];

impl Job {
    /// Whether the node with this `/status` runs the job.
    pub fn is_configured(&self, details: &Details) -> bool {
        match self.section {
            Section::Archive => details.archive.is_some(),
            Section::Backups => details.auto_backups.is_some(),
            Section::Changes => details.cdc.is_some(),
        }
    }

    /// For how many seconds the job has not advanced, if this `/status` reports a stall.
    pub fn stalled_seconds(&self, details: &Details) -> Option<u64> {
        (self.stalled_seconds)(details)
    }

    /// Describes the stall, if this `/status` reports one.
    pub fn stall(&self, details: &Details) -> Option<String> {
        let seconds = self.stalled_seconds(details)?;
        Some(format!("{} is stalled: no progress for {seconds} s", self.subject))
    }

    /// Whether this `/status` reports that the job's last attempt has failed.
    pub fn is_failing(&self, status: &Status, details: &Details) -> bool {
        if self.name == RESTORE_TEST {
            return status.archive.as_ref().is_some_and(|archive| archive.proof.error.is_some());
        }
        self.has_error(status, details)
    }

    /// Whether an error of the job's store is reported, which says more than a stall.
    fn has_error(&self, status: &Status, details: &Details) -> bool {
        match self.section {
            Section::Archive => {
                status.archive.as_ref().is_some_and(|it| it.error.is_some())
                    || details.archive.as_ref().is_some_and(|it| it.access_error.is_some())
            }
            Section::Backups => {
                status.auto_backups.as_ref().is_some_and(|it| it.last_error.is_some())
                    || details.auto_backups.as_ref().is_some_and(|it| it.access_error.is_some())
            }
            Section::Changes => false,
        }
    }
}

/// The stalled jobs of the node with this `/status`.
pub(crate) fn stalls(status: &Status, details: &Details) -> impl Iterator<Item = Impairment> {
    JOBS.iter().filter(|job| !job.has_error(status, details)).filter_map(|job| {
        Some(Impairment {
            kind: ImpairmentKind::StoreFailing,
            message: job.stall(details)?,
            blocks_writes: false,
            remedy: Some(job.advice.to_owned()),
        })
    })
}

/// Reports that node `id`, which has this `/status`, has recently skipped changes.
pub(crate) fn recent_gap(id: &str, details: &Details) -> Option<Problem> {
    let seconds = details.cdc.as_ref()?.seconds_since_gap?;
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
            let (details, _) = Details::read(&status);
            assert_eq!(recent_gap("1", &details).is_some(), is_reported, "{seconds:?}");
        }
    }

    #[test]
    fn a_stall_is_reported_unless_an_error_explains_it() {
        let status = json!({
            "archive": { "error": null, "restore_test_stalled_seconds": 61 },
            "auto_backups": { "last_error": "denied", "stalled_seconds": 62 },
            "cdc": { "stalled_seconds": 63 },
        });
        let (details, _) = Details::read(&status);
        let status = rq_api::status::read(status);
        let messages: Vec<_> =
            stalls(&status, &details).map(|impairment| impairment.message).collect();
        let expected = [
            "the restore test of the archive is stalled: no progress for 61 s",
            "the delivery of changes is stalled: no progress for 63 s",
        ];
        assert_eq!(messages, expected);
    }
}
