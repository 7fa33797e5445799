//! Reaches one member by its node ID: at its advertised address, or else through the node that has listed it.
//!
//! Before the first request, a probe without any effect chooses the route, so that no write is sent twice. Requests name
//! the node and the cluster on both routes, because an advertised address may lead elsewhere from here: to a load
//! balancer, or to another cluster on `localhost`.

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::future::{Either, select};
use reqwest::StatusCode;
use rq_api::{headers, paths};
use rq_sync::lock;
use tokio::{sync::OnceCell, time::timeout};

use crate::{Client, Error, Host, Miss, Request, Response};

/// How long the direct route is tried alone.
const HEAD_START: Duration = Duration::from_millis(200);

/// A path that does no work.
pub(crate) const PROBE_PATH: &str = "/health";

/// The member for which all requests of a client are meant.
#[derive(Debug)]
pub(crate) struct Recipient {
    /// The percent-encoded node ID.
    id: String,
    /// The cluster ID.
    pub(crate) cluster: String,
    /// The client that has listed the member.
    relay: Client,
    route: OnceCell<Route>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    Direct,
    Relayed,
    /// Direct, to a member that cannot confirm its node ID: it runs an older version, or is starting.
    Unverified,
}

/// Why a probe did not reach the member.
struct ProbeFailure {
    error: Error,
    /// Whether a server responded, and did not deny being the member.
    may_be_member: bool,
}

impl Client {
    /// Returns a client for a member that [`Client::nodes`] has listed, given its node ID and its advertised URL. If that
    /// URL does not lead to the member, this client's host relays the requests. With rqlite,
    /// this is the same as [`Client::for_member`].
    ///
    /// # Errors
    /// The host cannot relay, and the URL is invalid or lacks the TLS that a configured host uses.
    pub fn for_node(&self, id: &str, api_url: &str) -> Result<Self, Error> {
        let direct = api_url.parse().and_then(|host: Host| self.for_member(host));
        // A URL cannot have these path segments.
        let cluster = lock(&self.relaying_cluster).clone().filter(|_| !matches!(id, "." | ".."));
        let Some(cluster) = cluster else { return direct };
        let relay = self.recipient.as_ref().map_or(self, |recipient| &recipient.relay).clone();
        let route = OnceCell::new_with(direct.is_err().then_some(Route::Relayed));
        let client = direct.unwrap_or_else(|_| self.through(&relay));
        let recipient = Recipient { id: paths::encode_node_id(id), cluster, relay, route };
        Ok(Self { recipient: Some(Arc::new(recipient)), ..client })
    }

    /// Whether this is a client of [`Client::for_node`] that does not use the member's advertised address.
    pub async fn is_relayed(&self) -> bool {
        let Some(recipient) = &self.recipient else { return false };
        recipient.route(self).await.is_ok_and(|route| route == Route::Relayed)
    }

    /// Returns a client with this one's limits, and the current host and the connections of `relay`.
    fn through(&self, relay: &Self) -> Self {
        Self { http: relay.http.clone(), ..self.for_host(&relay.preferred_host(), Duration::MAX) }
    }
}

impl Recipient {
    /// Sends a request of `client` to the member.
    pub(crate) async fn send(&self, client: &Client, request: Request) -> Result<Response, Error> {
        let client = match self.route(client).await? {
            Route::Unverified => return client.send_to_hosts(request).await,
            Route::Direct => client.clone(),
            Route::Relayed => client.through(&self.relay),
        };
        let response = client.send_to_hosts(self.addressed(request)).await?;
        if self.has_served(&response) { Ok(response) } else { Err(self.error_of(response).await) }
    }

    fn addressed(&self, request: Request) -> Request {
        let target =
            format!("{}{}/{}", paths::RELAY, self.id, request.target.trim_start_matches('/'));
        Request { target, ..request }
    }

    fn has_served(&self, response: &Response) -> bool {
        response.headers().get(headers::NODE).is_some_and(|id| *id == self.id)
    }

    /// The error for a response that is not from the member.
    async fn error_of(&self, response: Response) -> Error {
        match response.accept().await {
            Ok(response) => response.lost(format!("the response is not from node {}", self.id)),
            Err(error) => error,
        }
    }

    async fn route(&self, client: &Client) -> Result<Route, Error> {
        self.route.get_or_try_init(|| Box::pin(self.choose_route(client))).await.copied()
    }

    async fn choose_route(&self, client: &Client) -> Result<Route, Error> {
        let relay = client.through(&self.relay);
        let (mut direct, relayed) = (pin!(self.probe(client)), pin!(self.probe(&relay)));
        let first = match timeout(HEAD_START, &mut direct).await {
            Ok(result) => Either::Left((result, relayed)),
            Err(_) => select(direct, relayed).await,
        };
        let results = match first {
            Either::Left((Ok(()), _)) => return Ok(Route::Direct),
            Either::Right((Ok(()), _)) => return Ok(Route::Relayed),
            Either::Left((failure, relayed)) => (failure, relayed.await),
            Either::Right((failure, direct)) => (direct.await, failure),
        };
        match results {
            (Ok(()), _) => Ok(Route::Direct),
            (_, Ok(())) => Ok(Route::Relayed),
            (Err(direct), _) if direct.may_be_member => Ok(Route::Unverified),
            (Err(direct), Err(relayed)) => Err(combine(direct.error, &relayed.error)),
        }
    }

    async fn probe(&self, client: &Client) -> Result<(), ProbeFailure> {
        match client.send_to_hosts(self.addressed(Request::get(PROBE_PATH))).await {
            Ok(response) if self.has_served(&response) => Ok(()),
            Ok(response) => {
                let has_tried_to_relay = response.headers().contains_key(headers::RELAY_FAILED);
                let has_status_of_other_node = matches!(
                    response.status(),
                    StatusCode::MISDIRECTED_REQUEST | StatusCode::INTERNAL_SERVER_ERROR
                );
                let error = self.error_of(response).await;
                let is_other_node = has_tried_to_relay || has_status_of_other_node;
                Err(ProbeFailure { error, may_be_member: !is_other_node })
            }
            Err(error) => Err(ProbeFailure { error, may_be_member: false }),
        }
    }
}

/// The error for a member that neither route reaches.
fn combine(mut direct: Error, relayed: &Error) -> Error {
    if let Error::Unreachable(misses) = &mut direct
        && let Some(Miss { reason, .. }) = misses.last_mut()
    {
        reason.push_str(&format!("; {relayed}"));
    }
    direct
}
