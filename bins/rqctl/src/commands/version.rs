//! `version`: prints the versions of this program and of a node.

use rq_command::Context;
use rq_terminal::{failure::Failure, report::Report};
use serde_json::json;

/// `version`. Succeeds even if no node responds.
pub(super) async fn show(context: &Context) -> Result<(), Failure> {
    let own = env!("CARGO_PKG_VERSION");
    let client = context.client()?.with_silence_limit(context.global.connect_timeout);
    let server = client.status().await.map(|status| status.build.name());
    let mut text = format!("rqctl {own}\n");
    match &server {
        Ok(version) => text.push_str(&format!("{version} at {}\n", client.preferred_host())),
        Err(error) => context.say(&format!("cannot get the node's version: {error}")),
    }
    let data = json!({ "client": own, "server": server.ok() });
    context.print(&Report { data, names: vec![own.to_owned()], text })
}
