//! Receives the body of `/db/load`, and starts running a large SQL script while it is still arriving.

use std::{fs::File, io::Read as _, path::Path, sync::atomic::Ordering};

use http::{StatusCode, Version, header::EXPECT};
use rq_node::{Node, ScriptRun};

use super::{FIRST_SCRIPT_BYTES, SQLITE_MAGIC, failure_reply, is_one_write, is_sqlite, validate};
use crate::{
    handlers::spool::{SpooledBody, UploadProgress, spool},
    server::{respond::Reply, service::HttpCall},
};

/// Writes the body to a file. Returns the file, and the script's run if one has started.
///
/// # Errors
/// The reply to send instead.
pub(super) async fn receive(
    call: &mut HttpCall<'_>,
    node: &Node,
) -> Result<(SpooledBody, Option<ScriptRun>), Reply> {
    let file = node.scratch_file();
    let (path, route, limit) =
        (file.path().to_owned(), call.route(), call.service.limits().text_bytes_max());
    // Clients without `Expect` read only after sending the whole body, and would see a broken connection instead of the
    // error. So would curl 7 with HTTP/2.
    let listens = call.head.headers.contains_key(EXPECT) && call.head.version < Version::HTTP_2;
    let progress = UploadProgress::default();
    let (mut run, mut failure) = (None, None);
    let running = async {
        let last_change = node.last_change();
        let mut written = progress.bytes.subscribe();
        // The thresholds are the two sizes at which `is_one_write` changes. Waiting cannot fail: `progress` holds the
        // sender.
        for threshold in [FIRST_SCRIPT_BYTES.min(limit), limit] {
            drop(written.wait_for(|bytes| *bytes > threshold).await);
            if !is_one_write(node, threshold + 1, limit) {
                break;
            }
        }
        // If other clients are writing, the copy would be outdated before it is used.
        if node.last_change() == last_change && is_text(&path) {
            failure = node.run_early(&path, &route, &mut run).await;
        }
        // In a compressed body the cause may be corruption, which is only detected at its end.
        listens && failure.is_some() && !progress.is_compressed.load(Ordering::Relaxed)
    };
    let spooled = tokio::select! {
        biased;
        spooled = spool(call, (node.clone(), file), validate, &progress) => Some(spooled?),
        true = running => None,
    };
    match failure {
        Some(error) => Err(failure_reply(call, &error, StatusCode::INTERNAL_SERVER_ERROR)),
        None => Ok((spooled.expect("only a failure ends the upload"), run)),
    }
}

fn is_text(path: &Path) -> bool {
    let mut beginning = [0; SQLITE_MAGIC.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut beginning)).is_ok()
        && !is_sqlite(&beginning)
}
