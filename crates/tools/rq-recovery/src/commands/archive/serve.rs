//! `archive serve`: runs a read-only node that serves a restore point directly from the archive.

use std::net::TcpListener;

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::stopped,
};
use serde_json::json;

use super::{
    store::{list, with},
    target,
};
use crate::{
    backup::temporary_node::{TemporaryNode, find_rqd},
    cli::ArchiveServe,
};

/// `archive serve`.
pub(super) async fn serve(context: &Context, args: &ArchiveServe) -> Result<(), Failure> {
    let (rqd, catalog) = (find_rqd(args.rqd.as_deref())?, list(context, &args.archive).await?);
    let at = target::resolve(&catalog, &args.at).await?;
    let plan = with(&catalog, move |catalog| {
        let plan = catalog.plan(at)?;
        catalog.check_keys(&plan).map(|()| plan)
    })
    .await?;
    plan.warning().inspect(|warning| rq_terminal::terminal::warn(warning));
    let point = plan.point;
    // Check that the port is free, or another process listening there would be mistaken for the node.
    let address = TcpListener::bind(args.listen).and_then(|listener| listener.local_addr());
    let address = address
        .map_err(|error| {
            Failure::new(
                Exit::Failed,
                format!("{}: {error}; choose another address with --listen", args.listen),
            )
        })?
        .to_string();
    if !context.agree(&format!("This serves {point} at {address}"), None, &[])? {
        return Ok(());
    }
    let (url, txid) = (catalog.archive.to_string(), format!("tx{}", point.txid));
    let identity = context.identity_file().unwrap_or_default().display().to_string();
    let mut flags = vec!["-follow-archive", &url, "-archive-at", &txid];
    if !identity.is_empty() {
        flags.extend(["-identity", &identity]);
    }
    let mut node = TemporaryNode::start_for_readers(&rqd, &address, &flags).await?;
    let text =
        format!("Serving {point}. Connect with: rqsh --host {address}\nPress Ctrl-C to stop");
    let serving = async {
        context.done(&text, &address, json!({ "address": address, "point": point }))?;
        Err(node.relay_log(&rqd).await)
    };
    tokio::select! {
        // Catch the signal before telling the user to press Ctrl-C.
        biased;
        _ = stopped() => Ok(()),
        ended = serving => ended,
    }
}
