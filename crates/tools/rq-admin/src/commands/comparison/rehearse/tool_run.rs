//! Rehearses the files of goose, dbmate or sql-migrate a second time, as those tools would run them.

use std::path::PathBuf;

use rq_command::{Context, blocking::in_thread};
use rq_recovery::backup::temporary_node::TemporaryNode;
use rq_sqlite::{Comparison, Damage};
use rq_terminal::failure::{Exit, Failure};
use serde_json::{Value, json};

use super::{
    copy,
    findings::{self, Finding},
    script::SavedScript,
};
use crate::commands::comparison::report;

/// The line that follows the findings of this run.
pub(super) const EXPLANATION: &str = "A migration tool always enforces foreign keys, \
    and PRAGMA foreign_keys has no effect there, with or without the tool's transaction. To turn them \
    off, end the tool's URL with /foreign-keys/off/, and rehearse the tool itself with the URL \
    {url}/foreign-keys/off/: rqctl rehearse -- COMMAND";

/// The result of the second run.
pub(super) enum ToolRun {
    Finished(Box<Damage>),
    /// A statement of the script with this name has failed.
    Failed {
        script: String,
        error: String,
    },
}

impl ToolRun {
    /// Runs the scripts on `node`, which has a fresh copy of the database `before`.
    pub(super) async fn run(
        context: &Context,
        scripts: &[SavedScript],
        node: TemporaryNode,
        before: PathBuf,
        fk: Option<bool>,
    ) -> Result<Self, Failure> {
        for script in scripts {
            let running = Box::pin(script.run_as_tool(context, &node.client, fk));
            match running.await {
                Err(failure) if failure.exit == Exit::Sql => {
                    return Ok(Self::Failed {
                        script: script.name.clone(),
                        error: failure.message,
                    });
                }
                result => result?,
            }
        }
        let after = Box::pin(copy::current_database(context, &node)).await?;
        let comparing = in_thread(move |_| {
            let comparison =
                Comparison::open_live((&before, "the database"), (&after, "the copy"))?;
            comparison.damage(&comparison.compare(None)?)
        });
        let compared = comparing.await?;
        Ok(Self::Finished(Box::new(compared.map_err(|error| report::failure(&error))?)))
    }

    /// The findings that the first run lacks. They do not fail a rehearsal with `--strict=false`, because
    /// the user may apply the file with `load`.
    pub(super) fn additional_findings(&self, known: &[Finding]) -> Vec<Finding> {
        let mut findings = match self {
            Self::Finished(damage) => findings::list(damage),
            Self::Failed { script, error } => vec![Finding::new(
                format!("{script} fails: {error}"),
                "fails".to_owned(),
                vec![format!("{script}:error")],
            )],
        };
        findings
            .retain(|finding| known.iter().all(|other| other.description != finding.description));
        for finding in &mut findings {
            finding.description.insert_str(0, "With its migration tool: ");
            finding.summary += " with its migration tool";
            finding.is_loss_of_rows = false;
        }
        findings
    }

    /// The keys of the findings, as for the first run, or else the `error`.
    pub(super) fn to_json(&self) -> Value {
        match self {
            Self::Finished(damage) => {
                let mut data = json!({});
                findings::add_to_json(damage, &mut data);
                data
            }
            Self::Failed { script, error } => json!({ "error": format!("{script}: {error}") }),
        }
    }
}
