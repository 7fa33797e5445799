//! An operator's requests about an application: that of a named directory, or that of the exclusive mounts.

use std::time::Duration;

use bytes::Bytes;
use rq_client::{Client, Host, Request};
use rq_mount_protocol::{
    Action, CALL_PATH, Control, Message as _, MountCall, MountReply, Origin, Outcome,
    directory::{
        DirectoryCall, DirectoryOutcome, DirectoryReply, LeaseAction, LeaseCall, Operation,
        PATH_PREFIX, parse_name,
    },
};
use tokio::time::{Instant, sleep};

use crate::{Error, ErrorKind};

/// How long a decision is repeated while the cluster elects a leader.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(15);

/// Asks the active host to stop its command, so that a standby on `host`, or on any host, takes over.
///
/// # Errors
/// No host is active, no such standby is ready, or the request failed.
pub async fn hand_over(
    client: &Client,
    name: Option<&str>,
    host: Option<&str>,
) -> Result<(), Error> {
    send(client, name, LeaseAction::HandOver(host.unwrap_or_default().to_owned())).await
}

/// Asks the active host to stop its command and to start it again. Each request causes a restart.
///
/// # Errors
/// No host is active, or the request failed.
pub async fn restart(client: &Client, name: Option<&str>) -> Result<(), Error> {
    send(client, name, LeaseAction::Control(Control::Restart.into())).await
}

/// Stops, starts or forgets an application.
///
/// # Errors
/// The decision does not fit the application's state, or the request failed.
pub async fn control(client: &Client, name: Option<&str>, control: Control) -> Result<(), Error> {
    let deadline = Instant::now() + CONTROL_TIMEOUT;
    loop {
        match send(client, name, LeaseAction::Control(control.into())).await {
            Err(error) if error.kind == ErrorKind::NotReady && Instant::now() < deadline => {
                sleep(Duration::from_millis(200)).await;
            }
            result => return result,
        }
    }
}

/// Makes one attempt to send an action that has no result.
pub async fn send(client: &Client, name: Option<&str>, action: LeaseAction) -> Result<(), Error> {
    let request = match name {
        Some(name) => Request::post(directory_path(name)?, encode_lease_call("", 0, action).into()),
        None => {
            let action = Some(match action {
                LeaseAction::Renew(renewal) => Action::Renew(renewal),
                LeaseAction::Leave(departure) => Action::Leave(departure),
                LeaseAction::HandOver(host) => Action::HandOver(host),
                LeaseAction::Control(control) => Action::Control(control),
            });
            Request::post(
                CALL_PATH,
                MountCall { origin: Origin::default(), action }.encode_to_vec().into(),
            )
        }
    };
    let mut response = Box::pin(client.send(request)).await?.accept().await?;
    let body = response.bytes().await?;
    let rejection = match name {
        Some(_)
            if let DirectoryOutcome::Rejected(it) = directory_outcome(response.host(), &body)? =>
        {
            it
        }
        None if let Outcome::Rejected(it) = mount_outcome(response.host(), &body)? => it,
        _ => return Ok(()),
    };
    Err(Error::new(ErrorKind::Refused, rejection.message))
}

/// The HTTP path of a directory's calls.
pub fn directory_path(name: &str) -> Result<String, Error> {
    parse_name(name).map_err(|reason| Error::new(ErrorKind::Usage, reason))?;
    Ok(format!("{PATH_PREFIX}{name}"))
}

/// Encodes a call about a directory's lease.
pub fn encode_lease_call(cluster: &str, host: u64, action: LeaseAction) -> Bytes {
    let operation = Some(Operation::Lease(LeaseCall { action: Some(action) }));
    DirectoryCall { cluster: cluster.to_owned(), host, operation }.encode_to_vec().into()
}

/// Decodes the response to a mount's call.
pub fn mount_outcome(node: &Host, body: &[u8]) -> Result<Outcome, Error> {
    MountReply::decode(body).ok().and_then(|it| it.outcome).ok_or_else(|| unknown_response(node))
}

/// Decodes the response to a directory's call.
pub fn directory_outcome(node: &Host, body: &[u8]) -> Result<DirectoryOutcome, Error> {
    DirectoryReply::decode(body)
        .ok()
        .and_then(|it| it.outcome)
        .ok_or_else(|| unknown_response(node))
}

fn unknown_response(node: &Host) -> Error {
    let message = format!("{node} sent a response that this rqctl does not know; upgrade rqctl");
    Error::new(ErrorKind::Incompatible, message)
}
