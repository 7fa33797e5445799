//! `app set-local`: shows and replaces the patterns of the paths that stay on the host.

use rq_command::Context;
use rq_mount_protocol::directory::{AdminAction, PatternChange};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::json;

use super::remote::Remote;

/// The local patterns of a directory.
pub(crate) async fn local_patterns(context: &Context, name: &str) -> Result<Vec<String>, Failure> {
    Ok(Remote::new(context, name)?.existing().await?.local.unwrap_or_default().patterns)
}

/// Patterns as text for messages.
pub(crate) fn describe_patterns(patterns: &[String]) -> String {
    let quoted: Vec<_> = patterns.iter().map(|pattern| format!("{pattern:?}")).collect();
    if quoted.is_empty() { "none".to_owned() } else { quoted.join(" ") }
}

/// `app set-local`.
pub(super) async fn set_local(
    context: &Context,
    name: &str,
    patterns: &[String],
) -> Result<(), Failure> {
    let remote = Remote::new(context, name)?;
    let current = remote.existing().await?;
    let before = current.local.unwrap_or_default().patterns;
    let data = json!({ "name": name, "local_patterns": patterns });
    if before == patterns {
        return context.done(&format!("{name} already has these local patterns"), name, data);
    }
    if let Some(host) = current.active_host {
        let stop = context.command(&["app", "stop", name]);
        return Err(Failure::new(
            Exit::Refused,
            format!("{name} is running on {host}; stop it first with {stop}"),
        ));
    }
    let change = format!(
        "the local patterns of {name} from {} to {}",
        describe_patterns(&before),
        describe_patterns(patterns)
    );
    let (loss, danger) = if before.is_empty() {
        ("", None)
    } else {
        (". The current local files are lost, as in a failover", Some(&Danger::Moderate))
    };
    if !context.agree(&format!("This changes {change}{loss}"), danger, &remote.requests())? {
        return Ok(());
    }
    let request = PatternChange { patterns: patterns.to_vec(), epoch: fastrand::u64(1..) };
    remote.administer(AdminAction::SetLocal(request)).await?;
    let mut undo = vec!["app", "set-local", name];
    undo.extend(before.iter().map(String::as_str).chain(before.is_empty().then_some("--none")));
    let text = format!("changed {change}; replicated files stay replicated until they are deleted");
    context.changed(&text, name, data, &context.command(&undo))
}
