//! Keeps an empty leader from accepting writes while its archive holds the data of another cluster.
//!
//! Such a node has probably lost its disk, and nothing would archive its writes.

use std::{sync::Arc, time::Duration};

use rq_archive::Service;
use rq_node::Node;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

/// How long a new node waits for the store to name the archive's owner, before it accepts writes anyway.
const OWNER_TIMEOUT: Duration = Duration::from_secs(3);
/// How often the node checks whether it has received a database.
const DATABASE_POLL: Duration = Duration::from_millis(20);
/// How often the node checks whether the archive was released.
const OWNER_POLL: Duration = Duration::from_secs(1);

/// Refuses writes until the node has a database, or its cluster may write the archive.
pub(super) fn start(service: Arc<Service>, node: Node) {
    node.set_awaits_initial_database(true);
    tokio::spawn(async move {
        tokio::select! {
            () = wait_for_database(&node) => {}
            () = wait_for_archive(&service, &node) => {}
        }
        node.set_awaits_initial_database(false);
    });
}

async fn wait_for_database(node: &Node) {
    while node.is_untouched().unwrap_or(true) {
        sleep(DATABASE_POLL).await;
    }
}

/// Returns once this cluster may write the archive. Meanwhile, writes are refused only if the store
/// has named another owner: a store that fails must not keep a new cluster from working.
async fn wait_for_archive(service: &Arc<Service>, node: &Node) {
    let mut is_known_foreign = false;
    let mut is_logged = false;
    loop {
        // Stop holding writes back if the store is slow, but keep waiting for its response.
        let mut response = request_ownership(service);
        let response = if let Ok(response) = timeout(OWNER_TIMEOUT, &mut response).await {
            response
        } else {
            node.set_awaits_initial_database(is_known_foreign);
            response.await
        };

        match response.unwrap_or(Ownership::Unknown) {
            Ownership::Available => return,
            Ownership::Foreign => is_known_foreign = true,
            Ownership::Unknown => {}
        }
        node.set_awaits_initial_database(is_known_foreign);

        if is_known_foreign && node.is_leader() && !is_logged {
            is_logged = true;
            tracing::warn!(
                component = "archive",
                "the database is empty, and the archive has the data of another cluster: writes are refused until that is restored \
                 or released; see rqctl status"
            );
        }
        sleep(OWNER_POLL).await;
    }
}

/// What the store says about the archive's owner.
enum Ownership {
    /// This cluster may write the archive.
    Available,
    Foreign,
    /// The request has failed.
    Unknown,
}

/// Requests the owner on a new thread. A blocking task would delay the shutdown while the store
/// does not respond.
fn request_ownership(service: &Arc<Service>) -> oneshot::Receiver<Ownership> {
    let (sender, response) = oneshot::channel();
    let service = Arc::clone(service);
    std::thread::spawn(move || {
        sender.send(match service.is_foreign() {
            Ok(false) => Ownership::Available,
            Ok(true) => Ownership::Foreign,
            Err(_) => Ownership::Unknown,
        })
    });
    response
}
