//! Sends the calls for one directory, and repeats them across a failover.

use std::{cell::Cell, time::Duration};

use rq_client::{Client, Effect, Request};
use rq_command::{Context, survey::require_supported_node};
use rq_mount_protocol::{
    Message as _,
    directory::{
        AdminAction, AdminCall, Description, DirectoryCall, DirectoryOutcome, DirectoryReply,
        MetadataRequest, Operation, PATH_PREFIX, Version,
    },
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use tokio::time::{Instant, sleep};

use super::tree::Tree;

/// How long a failing call is repeated, unless `--timeout` is set.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// After this time without a response, a call goes to the next node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long an application stays stopped for a restore whose command was killed.
const SUSPENSION_MS: u32 = 20_000;

/// A directory in a cluster.
pub(super) struct Remote<'a> {
    pub(super) client: Client,
    pub(super) name: &'a str,
    timeout: Duration,
    /// Whether the cluster has responded. Until then, an unreachable address is probably wrong, and is not retried.
    has_responded: Cell<bool>,
}

impl<'a> Remote<'a> {
    pub(super) fn new(context: &Context, name: &'a str) -> Result<Self, Failure> {
        Ok(Self {
            client: context.client()?,
            name,
            timeout: context.timeout_or(None, RETRY_TIMEOUT),
            has_responded: Cell::new(false),
        })
    }

    /// The requests that a dry run shows.
    pub(super) fn requests(&self) -> [String; 1] {
        [format!("POST {PATH_PREFIX}{}", self.name)]
    }

    pub(super) async fn call(&self, operation: Operation) -> Result<DirectoryOutcome, Failure> {
        let call = DirectoryCall { operation: Some(operation), ..DirectoryCall::default() };
        let deadline = Instant::now() + self.timeout;
        let body = loop {
            let failure = match self.send(&call).await {
                Ok(body) => break body,
                Err(failure) => failure,
            };
            let (exit, advice) = match failure.exit {
                Exit::NotFound => (Exit::Incompatible, "; the server does not store directories"),
                Exit::Incompatible => return Err(failure),
                Exit::Unauthorized => (failure.exit, "; this command needs the permission app"),
                Exit::Unreachable if !self.has_responded.get() => return Err(failure),
                _ if Instant::now() < deadline => {
                    sleep(RETRY_INTERVAL).await;
                    continue;
                }
                _ if matches!(call.operation, Some(Operation::Admin(_))) => {
                    (Exit::OutcomeUnknown, "; check the result with rqctl app list")
                }
                _ => return Err(failure),
            };
            return Err(Failure::new(exit, failure.message + advice));
        };
        self.has_responded.set(true);
        match DirectoryReply::decode(&body[..])
            .ok()
            .and_then(|it| it.outcome)
            .ok_or_else(unexpected)?
        {
            DirectoryOutcome::Rejected(rejection) => {
                Err(Failure::new(Exit::Refused, rejection.message))
            }
            DirectoryOutcome::Fenced(reason) => Err(Failure::new(
                Exit::Refused,
                format!("{reason} while this command ran; try again"),
            )),
            outcome => Ok(outcome),
        }
    }

    async fn send(&self, call: &DirectoryCall) -> Result<Vec<u8>, Failure> {
        // Like a read, every call may be repeated on another node.
        let request = Request {
            effect: Effect::Read,
            patience: Some(RESPONSE_TIMEOUT),
            ..Request::post(format!("{PATH_PREFIX}{}", self.name), call.encode_to_vec().into())
        };
        let response = self.client.send(request).await?;
        require_supported_node(&response)?;
        Ok(response.accept().await?.bytes().await?)
    }

    pub(super) async fn administer(
        &self,
        action: AdminAction,
    ) -> Result<DirectoryOutcome, Failure> {
        let expiry_ms = if matches!(action, AdminAction::Suspend(())) { SUSPENSION_MS } else { 0 };
        self.call(Operation::Admin(AdminCall { action: Some(action), expiry_ms })).await
    }

    pub(super) async fn describe(&self) -> Result<Option<Description>, Failure> {
        match self.call(Operation::Describe(())).await? {
            DirectoryOutcome::Described(description) => Ok(Some(description)),
            DirectoryOutcome::Absent(()) => Ok(None),
            _ => Err(unexpected()),
        }
    }

    pub(super) async fn existing(&self) -> Result<Description, Failure> {
        self.describe().await?.ok_or_else(|| {
            Failure::new(
                Exit::NotFound,
                format!("there is no application {}; see rqctl app list", self.name),
            )
        })
    }

    /// Stops the application, and waits until its command has exited or the timeout has passed. Unlike `app stop`, this
    /// needs the same permission as a removal.
    pub(super) async fn stop_application(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + self.timeout;
        while let DirectoryOutcome::Described(_) = self.administer(AdminAction::Suspend(())).await?
            && Instant::now() < deadline
        {
            sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    pub(super) fn name_taken(&self) -> Failure {
        Failure::new(
            Exit::Refused,
            format!("the application {} already exists; choose another name", self.name),
        )
    }

    pub(super) async fn warn_about_space(&self) {
        if let Ok(Some(Description { warning: Some(warning), .. })) = self.describe().await {
            warn(&warning);
        }
    }

    /// Reads all metadata. The result is consistent only if nothing is written meanwhile.
    pub(super) async fn tree(&self, version: Version) -> Result<Tree, Failure> {
        let (mut tree, mut request) =
            (Tree::default(), MetadataRequest { version, ..MetadataRequest::default() });
        loop {
            let DirectoryOutcome::Metadata(page) =
                self.call(Operation::ReadMetadata(request)).await?
            else {
                return Err(unexpected());
            };
            tree.inodes.extend(page.inodes.into_iter().map(|it| (it.id, it)));
            tree.entries.extend(page.entries);
            if page.cursor.is_empty() {
                return Ok(tree);
            }
            request = MetadataRequest { version, cursor: page.cursor };
        }
    }
}

pub(super) fn unexpected() -> Failure {
    Failure::new(
        Exit::Incompatible,
        "the node's response is not one that this rqctl knows; check the address and the versions",
    )
}
