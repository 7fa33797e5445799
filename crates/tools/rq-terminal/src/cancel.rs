//! Cancels the shell's running write after Ctrl-C.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use rq_api::paths;
use rq_client::{Client, Error, Method, Request, Upload};
use tokio::time::sleep;

use crate::terminal::say;

/// The pause between two attempts while the write is not running yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The attempt after which the user is told that the write is not running yet.
const NOTICE_ATTEMPT: u64 = 10;

/// Returns a client that can cancel only the writes that it sends from now on.
pub fn with_new_key(client: Client) -> Client {
    client.with_cancel_key(RandomState::new().hash_one(0_u8))
}

/// Cancels the client's write, or says why that is impossible. The response to the write itself
/// reports the outcome.
pub async fn own_write(client: &Client) {
    say("cancelling the write, and waiting for its outcome (Ctrl-C again stops waiting)");
    let path = format!("{}/own", paths::RUNNING_WRITES);
    for attempt in 1.. {
        let request = Request { method: Method::DELETE, ..Request::post(&path, Upload::empty()) };
        let response = async { client.send(request).await?.accept().await };
        let reason = match response.await {
            Ok(_) => return,
            Err(Error::Refused { status: 404, code: Some(_), .. }) => {
                if attempt == NOTICE_ATTEMPT {
                    say(
                        "the write is not running yet, and may be waiting for another one; it can \
                         be cancelled only once it runs (see rqctl query list)",
                    );
                }
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            Err(Error::Refused { status: 409 | 503, message, .. }) => return say(&message),
            Err(Error::Refused { .. }) => "the server does not support that".to_owned(),
            Err(Error::Unauthorized { .. }) => {
                "that needs the permissions query, status and leader-ops".to_owned()
            }
            Err(error) => error.to_string(),
        };
        return say(&format!("the write cannot be cancelled: {reason}"));
    }
}
