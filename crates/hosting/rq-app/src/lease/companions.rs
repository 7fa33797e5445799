//! Warns when a handover parts Compose projects that share a Docker network, and says how to bring them together.

use rq_client::Client;
use rq_command::{Context, survey::survey};
use rq_health::applications;
use rq_mount_protocol::ApplicationStatus;
use rq_terminal::terminal::warn;

/// Warns if a handover to the host `to`, or to any standby, leaves companions behind. Returns the name of an application
/// that has companions.
pub(super) async fn warn_before<'a>(
    client: &Client,
    name: Option<&'a str>,
    to: Option<&str>,
) -> Option<&'a str> {
    let name = name?;
    let (own, mut others) = running_group(client, name).await?;
    others.retain(|other| {
        to.map_or(other.active == own.active, |to| other.active.as_deref() != Some(to))
    });
    if !others.is_empty() {
        let names: Vec<_> = others.into_iter().map(|other| other.name).collect();
        warn(&format!(
            "{name} shares a Docker network with {}; after this handover, they cannot reach each other until all run on one host",
            names.join(", ")
        ));
    }
    (!own.companions.is_empty()).then_some(name)
}

/// Prints the commands that move the companions to the host `to`, or else to the only standby of the application.
pub(super) async fn print_moves(context: &Context, client: &Client, name: &str, to: Option<&str>) {
    let Some((own, others)) = running_group(client, name).await else { return };
    let host = to.unwrap_or(if let [only] = &own.standbys[..] { only } else { "HOST" });
    for other in others.iter().filter(|other| other.active.as_deref() != Some(host)) {
        context.say(&format!(
            "To move {} too: {}",
            other.name,
            context.command(&["app", "handover", &other.name, "--to", host])
        ));
    }
}

/// An application and its running companions. A failed survey must not prevent a handover.
async fn running_group(
    client: &Client,
    name: &str,
) -> Option<(ApplicationStatus, Vec<ApplicationStatus>)> {
    let mut all = applications::list(&Box::pin(survey(client)).await.ok()?);
    let own = all.iter().find(|application| application.name == name)?.clone();
    all.retain(|other| other.active.is_some() && own.companions.contains(&other.name));
    Some((own, all))
}
