//! `app list`: shows the applications, their hosts and their space.

use rq_admin::commands::monitoring::status::application_table;
use rq_api::status::friendly_bytes;
use rq_command::{Context, survey::survey};
use rq_health::applications;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table_without},
};
use serde_json::json;

use super::{describe_patterns, largest_paths, local_patterns};

/// Lists all applications, or one with its local patterns and largest paths.
pub(crate) async fn run(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    let cluster = survey(&context.client()?).await?;
    let leader = cluster
        .leader()
        .map_or(Err("there is no leader"), |it| it.state.as_ref().map_err(String::as_str));
    if let Err(reason) = leader {
        let message = format!("only the leader knows the applications: {reason}; see rqctl status");
        return Err(Failure::new(Exit::NotReady, message));
    }
    let mut applications = applications::list(&cluster);
    applications.retain(|it| name.is_none_or(|name| it.name == name));
    let mut data = json!({ "applications": applications });
    let mut text = match applications.as_slice() {
        [] => "There are no applications; create one with rqctl app create\n".to_owned(),
        applications => application_table(applications),
    };
    if let Some(name) = name {
        let reasons = applications.iter().filter(|it| !it.reason.is_empty());
        text.extend(reasons.map(|it| format!("\nThe last run ended because {}\n", it.reason)));
        let patterns = Box::pin(local_patterns(context, name)).await?;
        text.push_str(&format!("\nLocal patterns: {}\n", describe_patterns(&patterns)));
        data["local_patterns"] = patterns.into();
        let paths = Box::pin(largest_paths(context, name)).await?;
        data["largest_paths"] =
            paths.iter().map(|(path, bytes)| json!({ "path": path, "bytes": bytes })).collect();
        let rows = paths.into_iter().map(|(path, bytes)| vec![friendly_bytes(bytes), path]);
        text.push_str(&format!("\n{}", table_without(&[], &["SIZE", "PATH"], rows)));
    }
    context.print(&Report {
        data,
        names: applications.into_iter().map(|it| it.name).collect(),
        text,
    })
}
