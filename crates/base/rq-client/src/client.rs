//! The [`Client`]: a typed method for each call, and a way to request any other path.

use std::{
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use reqwest::{Method, StatusCode, redirect};
use rq_api::{
    bodies::{MemberId, OpenTransactions, Reaped},
    nodes::{self, Contact, Node},
    params::{NodesVersion, Params},
    paths,
    results::Received,
    statement,
    status::Release,
};
use rq_security::CertificateFacts;
use rq_sql::Statement;
use rq_sync::lock;

use crate::{
    Effect, Error, Host, Miss, Options, Request, Response, TlsOptions, Upload,
    best::BEST,
    exchange::{Failure, exchange},
    member::Recipient,
    options::Deadline,
    resolver::ProcessResolver,
    tls::{self, PresentedCertificates},
};

/// The idle timeout while a server prepares a backup or processes a load. TCP keepalive detects a dead server
/// meanwhile.
const LONG_OPERATION_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The timeout for a readiness check.
const READY_TIMEOUT: Duration = Duration::from_secs(3);

/// A client for one cluster. Clones share the connections and the preferred host.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) http: reqwest::Client,
    pub(crate) options: Arc<Options>,
    /// Members discovered in addition to the configured hosts. None is ever removed, so that indexes stay valid.
    pub(crate) members: Arc<Mutex<Vec<Host>>>,
    /// The index of the host that responded last, counting the configured hosts first and then the members.
    pub(crate) preferred: Arc<AtomicUsize>,
    /// Receives one line for each request and its response.
    pub(crate) trace: Option<fn(&str)>,
    /// Additional headers of every request.
    pub(crate) headers: Vec<(&'static str, &'static str)>,
    /// See [`Client::with_cancel_key`].
    pub(crate) cancel_key: Option<u64>,
    /// See [`Client::with_server_timeout`].
    pub(crate) server_timeout: Option<Duration>,
    /// The cluster ID, if the host that last listed the members can relay requests to them.
    pub(crate) relaying_cluster: Arc<Mutex<Option<String>>>,
    /// The member for which all requests are meant; see [`Client::for_node`].
    pub(crate) recipient: Option<Arc<Recipient>>,
    /// The IDs that [`Client::take_write_ids`] has not returned yet.
    pub(crate) write_ids: Option<Arc<Mutex<Vec<String>>>>,
    /// The hosts that are known to speak plain HTTP, and not TLS.
    pub(crate) plain_hosts: Arc<Mutex<Vec<Host>>>,
    /// See [`Client::unsupported_release`].
    pub(crate) unsupported_release: Arc<OnceLock<Release>>,
}

/// The result of a host's readiness check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readiness {
    /// Whether it is ready.
    pub is_ready: bool,
    /// The individual checks, one per line. If the host is not ready, the last one is the failed check.
    pub checks: Vec<String>,
}

impl Client {
    /// Creates a client and loads its certificates. Nothing is sent.
    ///
    /// # Errors
    /// The options are inconsistent, or a file cannot be used.
    pub fn new(options: Options) -> Result<Self, Error> {
        if options.hosts.is_empty() {
            return Err(Error::Settings("no host was given".to_owned()));
        }
        Self::recording_certificates(options, None)
    }

    fn recording_certificates(
        options: Options,
        shown: Option<PresentedCertificates>,
    ) -> Result<Self, Error> {
        let is_encrypted = options.hosts.iter().any(Host::is_https);
        if !is_encrypted && options.tls != TlsOptions::default() {
            let reason = "TLS options are set, but no host starts with https://";
            return Err(Error::Settings(reason.to_owned()));
        }
        if options.credentials.as_ref().is_some_and(|credentials| credentials.user.contains(':')) {
            let reason = "a user name cannot contain a colon in HTTP basic authentication";
            return Err(Error::Settings(reason.to_owned()));
        }
        options.hosts.iter().for_each(Host::prefetch_addresses);
        let tls = tls::config(&options.tls, is_encrypted, shown)?;
        let resolver =
            ProcessResolver { hosts: options.hosts.as_slice().into(), tls: Arc::new(tls.clone()) };
        let mut builder = reqwest::Client::builder()
            .user_agent(concat!("rq/", env!("CARGO_PKG_VERSION")))
            .redirect(redirect::Policy::none())
            .retry(reqwest::retry::never())
            .dns_resolver(Arc::new(resolver))
            .connect_timeout(options.limits.connect)
            .tls_backend_preconfigured(tls);
        if options.hosts.iter().all(Host::is_loopback) {
            builder = builder.no_proxy();
        }
        let http = builder.build().map_err(|error| Error::Settings(error.to_string()))?;
        let (members, preferred, headers, relaying_cluster) = Default::default();
        Ok(Self {
            http,
            options: Arc::new(options),
            members,
            preferred,
            trace: None,
            headers,
            cancel_key: None,
            server_timeout: None,
            relaying_cluster,
            recipient: None,
            write_ids: None,
            plain_hosts: Arc::default(),
            unsupported_release: Arc::default(),
        })
    }

    /// Returns this client without its credentials; `None` if it has none.
    pub fn anonymous(&self) -> Option<Self> {
        self.options.credentials.as_ref()?;
        let options = Options { credentials: None, ..Options::clone(&self.options) };
        Some(Self { options: Arc::new(options), ..self.clone() })
    }

    /// Returns a client with the same options for one member of the cluster; see [`Client::for_members`].
    ///
    /// # Errors
    /// As for [`Client::for_members`].
    pub fn for_member(&self, host: Host) -> Result<Self, Error> {
        self.for_members(vec![host])
    }

    /// Returns a client with the same options for members of the cluster. The credentials are sent to them too: the
    /// host that listed the members already has them.
    ///
    /// # Errors
    /// A member does not use TLS, but a configured host does.
    pub fn for_members(&self, hosts: Vec<Host>) -> Result<Self, Error> {
        let is_encrypted = self.options.hosts.iter().any(Host::is_https);
        if let Some(host) = hosts.iter().find(|host| is_encrypted && !host.is_https()) {
            let reason = format!(
                "refusing to connect to {host}: it does not use TLS, unlike the configured host"
            );
            return Err(Error::Settings(reason));
        }
        let client = Self::new(Options { hosts, ..Options::clone(&self.options) })?;
        Ok(Self {
            trace: self.trace,
            headers: self.headers.clone(),
            write_ids: self.write_ids.clone(),
            plain_hosts: Arc::clone(&self.plain_hosts),
            unsupported_release: Arc::clone(&self.unsupported_release),
            server_timeout: self.server_timeout,
            ..client
        })
    }

    /// Returns a client that collects the IDs of its writes and those of its clones, for [`Client::take_write_ids`].
    #[must_use]
    pub fn with_write_ids(self) -> Self {
        Self { write_ids: Some(Arc::default()), ..self }
    }

    /// Returns the IDs under which the history lists the writes since the last call, such as `5012.3`.
    pub fn take_write_ids(&self) -> Vec<String> {
        self.write_ids.as_ref().map(|ids| std::mem::take(&mut *lock(ids))).unwrap_or_default()
    }

    /// The release of a node that has responded to this client or its clones, if that release is not supported.
    pub fn unsupported_release(&self) -> Option<Release> {
        self.unsupported_release.get().copied()
    }

    /// Returns a client that logs each request and its response as one line, without credentials or bodies.
    #[must_use]
    pub fn with_trace(self, trace: Option<fn(&str)>) -> Self {
        Self { trace, ..self }
    }

    /// Returns a client whose requests carry this random number. A `DELETE` request for
    /// `/db/running/writes/own` cancels the running write that has the same number.
    #[must_use]
    pub fn with_cancel_key(self, key: u64) -> Self {
        Self { cancel_key: Some(key), ..self }
    }

    /// Returns a client whose changes and `strong` reads may wait this long for other writes, instead
    /// of the 30 seconds that a server allows by default. A shorter time has no effect, and neither has
    /// any on a request with its own parameter `timeout`. The wait ends if the host stops responding.
    #[must_use]
    pub fn with_server_timeout(self, timeout: Duration) -> Self {
        let default = Params::default().timeout.positive();
        Self { server_timeout: (Some(timeout) > default).then_some(timeout), ..self }
    }

    /// Returns a client that adds a header to each request. An invalid name or value makes the requests fail.
    #[must_use]
    pub fn with_header(mut self, name: &'static str, value: &'static str) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Records members that the cluster has listed. They are tried when no configured host responds, and get the
    /// credentials as in [`Client::for_member`]. A member without TLS is skipped if a configured host uses TLS.
    pub fn note_members(&self, named: impl IntoIterator<Item = Host>) {
        let is_encrypted = self.options.hosts.iter().any(Host::is_https);
        let mut members = lock(&self.members);
        for host in named {
            let mut known = self.options.hosts.iter().chain(members.iter());
            let is_safe = host.is_https() || !is_encrypted;
            if is_safe && !known.any(|known| known.is_same_address(&host)) {
                members.push(host);
            }
        }
    }

    /// All hosts to try: the configured ones, then the discovered members.
    pub(crate) fn candidates(&self) -> Vec<Host> {
        let members = lock(&self.members);
        [self.options.hosts.as_slice(), members.as_slice()].concat()
    }

    /// Returns the certificate chain that a host presents, leaf first, and the error if it is not trusted.
    ///
    /// # Errors
    /// The host presents no certificate.
    pub async fn certificates(
        &self,
        host: Host,
    ) -> Result<(Vec<CertificateFacts>, Option<Error>), Error> {
        let shown = PresentedCertificates::default();
        let options = Options { hosts: vec![host], ..Options::clone(&self.options) };
        let client = Self::recording_certificates(options, Some(Arc::clone(&shown)))?;
        let response = client.send(Request::get(paths::READYZ)).await;
        let shown = lock(&shown);
        let facts: Vec<_> = shown.iter().filter_map(CertificateFacts::read).collect();
        match response.err() {
            Some(error) if facts.is_empty() => Err(error),
            error => Ok((facts, error)),
        }
    }

    /// Returns a clone with a different total timeout per call.
    #[must_use]
    pub fn with_total_limit(&self, total: Option<Duration>) -> Self {
        let mut options = Options::clone(&self.options);
        options.limits.total = total;
        Self { options: Arc::new(options), ..self.clone() }
    }

    /// Returns a clone with a different idle timeout.
    #[must_use]
    pub fn with_silence_limit(&self, silence: Duration) -> Self {
        let mut options = Options::clone(&self.options);
        options.limits.silence = silence;
        Self { options: Arc::new(options), ..self.clone() }
    }

    /// Returns a clone with its own preferred host, so that its requests do not affect this client's choice.
    #[must_use]
    pub fn aside(&self) -> Self {
        let preferred = Arc::new(AtomicUsize::new(self.preferred.load(Ordering::Relaxed)));
        Self { preferred, ..self.clone() }
    }

    /// The configured hosts.
    pub fn hosts(&self) -> &[Host] {
        &self.options.hosts
    }

    /// The host that is tried first: the one that responded last.
    pub fn preferred_host(&self) -> Host {
        self.candidates().swap_remove(self.preferred.load(Ordering::Relaxed))
    }

    /// Sends a request to the first host that accepts it, and returns the response, whatever its status.
    ///
    /// # Errors
    /// No host responded.
    pub async fn send(&self, mut request: Request) -> Result<Response, Error> {
        if let Some(timeout) = self.server_timeout {
            request.allow_waiting(timeout);
        }
        match &self.recipient {
            Some(recipient) => Box::pin(recipient.send(self, request)).await,
            None => self.send_to_hosts(request).await,
        }
    }

    pub(crate) async fn send_to_hosts(&self, request: Request) -> Result<Response, Error> {
        let deadline = self.options.limits.total.map(Deadline::begin);
        let hosts = self.candidates();
        let count = hosts.len();
        let first = self.preferred.load(Ordering::Relaxed);
        let mut misses = Vec::new();
        let mut refusal = None;
        for index in (first..first + count).map(|index| index % count) {
            let host = &hosts[index];
            let reason = match exchange(self, host, &request, deadline).await {
                Ok(response) if response.should_try_next_host() && request.is_whole() => {
                    refusal.get_or_insert(response);
                    continue;
                }
                Ok(response) => {
                    if let Some(ids) = &self.write_ids
                        && let Some(Ok(list)) =
                            response.headers().get(rq_api::headers::WRITE).map(|list| list.to_str())
                    {
                        lock(ids).extend(list.split(',').map(|id| id.trim().to_owned()));
                    }
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok(response);
                }
                Err(Failure::NotDone(reason)) => reason,
                Err(Failure::Lost(reason)) if request.effect == Effect::Write => {
                    return Err(Error::OutcomeUnknown { host: host.to_string(), reason });
                }
                Err(Failure::Lost(reason)) => reason,
                Err(Failure::Final(error)) => return Err(error),
            };
            misses.push(Miss { host: host.to_string(), reason });
            if !request.is_whole() {
                break;
            }
        }
        refusal.ok_or(Error::Unreachable(misses))
    }

    /// Executes write statements.
    ///
    /// # Errors
    /// The whole request failed. The error of a single statement is in its result instead.
    pub async fn execute(
        &self,
        statements: &[Statement],
        params: &Params,
    ) -> Result<Received, Error> {
        self.sql(paths::EXECUTE, Effect::Write, statements, params).await
    }

    /// Executes read-only statements.
    ///
    /// # Errors
    /// As [`Client::execute`].
    pub async fn query(
        &self,
        statements: &[Statement],
        params: &Params,
    ) -> Result<Received, Error> {
        self.sql(paths::QUERY, Effect::Read, statements, params).await
    }

    async fn sql(
        &self,
        path: &str,
        effect: Effect,
        statements: &[Statement],
        params: &Params,
    ) -> Result<Received, Error> {
        self.received(sql_request(path, effect, statements, params)?).await
    }

    /// Sends statements to one of the SQL endpoints, and returns the response unread, so that the results can be
    /// streamed.
    ///
    /// # Errors
    /// As [`Client::execute`].
    pub async fn begin(
        &self,
        path: &str,
        effect: Effect,
        statements: &[Statement],
        params: &Params,
    ) -> Result<Response, Error> {
        self.done(sql_request(path, effect, statements, params)?).await
    }

    /// Returns the status of a host.
    ///
    /// # Errors
    /// No host responded, or the response is an error. The same applies to the methods below.
    pub async fn status(&self) -> Result<rq_api::status::Status, Error> {
        let request = Request::get(paths::STATUS);
        self.decoded(request, |body| serde_json::from_slice(body)).await.map(|(_, status)| status)
    }

    /// Returns the status of a host as JSON. Unlike [`Client::status`], it keeps the values that have an unexpected type.
    pub async fn status_json(&self) -> Result<serde_json::Value, Error> {
        let request = Request::get(paths::STATUS);
        let (_, keys) = self.decoded(request, |body| serde_json::from_slice(body)).await?;
        Ok(serde_json::Value::Object(keys))
    }

    /// Returns all members, including read replicas, as reported by the best-informed host. Each host gets at most
    /// `timeout`.
    pub async fn nodes(&self, timeout: Duration) -> Result<Vec<Node>, Error> {
        self.nodes_with_error_codes(timeout).await.map(|(nodes, _)| nodes)
    }

    /// Like [`Client::nodes`], and also returns the codes of the errors of unreachable members.
    pub async fn nodes_with_error_codes(
        &self,
        timeout: Duration,
    ) -> Result<(Vec<Node>, nodes::ErrorCodes), Error> {
        let params = Params {
            nonvoters: true,
            nodes_version: NodesVersion::Two,
            timeout: timeout.into(),
            ..Params::default()
        };
        let target = target(paths::NODES, &params);
        let is_alone = self.options.hosts.len() == 1;
        let ask = |host: Self| {
            let request = Request::get(&target);
            async move {
                let (response, (nodes, codes)) = host.decoded(request, nodes::decode).await?;
                let cluster = response.headers().get(rq_api::headers::CLUSTER);
                let cluster = cluster.and_then(|id| id.to_str().ok()).map(str::to_owned);
                let score = match score_members(&nodes) {
                    BEST => BEST,
                    // A removed node's list of members is stale.
                    _ if !is_alone && host.was_removed(timeout).await => 0,
                    voters => voters,
                };
                Ok((score, (nodes, codes), cluster))
            }
        };
        let (_, nodes, cluster) = self.best(timeout, ask, |(score, ..)| *score).await?;
        *lock(&self.relaying_cluster) = cluster;
        Ok(nodes)
    }

    /// Whether the host reports that it was removed from its cluster.
    async fn was_removed(&self, timeout: Duration) -> bool {
        let params = Params { timeout: timeout.into(), ..Params::default() };
        let response = self.send(Request::get(target(paths::READYZ, &params))).await;
        response.is_ok_and(|response| response.headers().contains_key(rq_api::headers::REMOVED))
    }

    /// Returns the leader.
    pub async fn leader(&self) -> Result<Node, Error> {
        let request = Request::get(paths::LEADER);
        self.decoded(request, nodes::decode_leader).await.map(|(_, leader)| leader)
    }

    /// Transfers leadership to `node`, or to the best candidate, and waits until that is done.
    pub async fn transfer_leadership(&self, node: Option<&str>) -> Result<(), Error> {
        let path = target(paths::LEADER, &Params { wait: true, ..Params::default() });
        let body = node.map(|node| MemberId::json(node).into());
        let request = Request::post(path, body.unwrap_or_else(Upload::empty));
        // Servers compare this header exactly, so it must have no parameters.
        let content_type = Some("application/json".to_owned());
        self.done(Request { content_type, ..request }).await.map(|_| ())
    }

    /// Removes a member from the cluster. An unknown node ID is not an error.
    pub async fn remove(&self, node: &str) -> Result<(), Error> {
        let body = MemberId::json(node).into();
        let request = Request { method: Method::DELETE, ..Request::post(paths::REMOVE, body) };
        self.done(request).await.map(|_| ())
    }

    /// Like [`remove`](Self::remove), even if the reachable voters that remain are not a quorum.
    pub async fn force_remove(&self, node: &str) -> Result<(), Error> {
        let request =
            Request::post(format!("{}?force", paths::REMOVE), MemberId::json(node).into());
        self.done(Request { method: Method::DELETE, ..request }).await.map(|_| ())
    }

    /// Makes a member a voter or a read replica. A new voter votes once it has caught up.
    pub async fn set_vote(&self, node: &str, votes: bool) -> Result<(), Error> {
        let path = if votes { paths::PROMOTE } else { paths::DEMOTE };
        let body = MemberId::json(node).into();
        self.done(Request::post(path, body)).await.map(|_| ())
    }

    /// Skips the log entry at which a host has stopped. Its writes are lost on all nodes.
    pub async fn skip_entry(&self, index: u64) -> Result<(), Error> {
        let body = serde_json::json!({ "index": index }).to_string().into_bytes().into();
        self.done(Request::post(paths::SKIP, body)).await.map(|_| ())
    }

    /// Runs the log entry of another SQLite version at which a host has stopped. Its effect may differ from the
    /// acknowledged one.
    pub async fn apply_entry(&self, index: u64) -> Result<(), Error> {
        let body = serde_json::json!({ "index": index }).to_string().into_bytes().into();
        self.done(Request::post(paths::APPLY, body)).await.map(|_| ())
    }

    /// Replaces a host's database with that of another member.
    pub async fn repair_from(&self, node: &str) -> Result<(), Error> {
        let request = Request::post(paths::REPAIR, MemberId::json(node).into());
        self.done(Request { patience: Some(LONG_OPERATION_TIMEOUT), ..request }).await.map(|_| ())
    }

    /// Makes a host's database durable and truncates its log. Returns `false` if there was nothing to do.
    pub async fn snapshot(&self) -> Result<bool, Error> {
        let response = self.done(Request::post(paths::SNAPSHOT, Upload::empty())).await?;
        Ok(response.status() != StatusCode::NO_CONTENT)
    }

    /// Removes the old snapshots of a host.
    pub async fn reap(&self) -> Result<Reaped, Error> {
        let request = Request::post(paths::REAP, Upload::empty());
        Ok(self.decoded(request, |body| serde_json::from_slice::<Reaped>(body)).await?.1)
    }

    /// Lists the open transactions that a host knows: those of its own sessions, and on the leader those that hold the
    /// write lock or wait for it.
    pub async fn open_transactions(&self) -> Result<OpenTransactions, Error> {
        let request = Request::get(paths::TRANSACTIONS);
        self.decoded(request, |body| serde_json::from_slice(body)).await.map(|(_, open)| open)
    }

    /// Aborts a transaction that the host lists. Returns `false` if it has none with this ID.
    pub async fn abort_transaction(&self, id: u64) -> Result<bool, Error> {
        let request = Request::post(format!("{}/{id:016x}", paths::TRANSACTIONS), Upload::empty());
        match self.done(Request { method: Method::DELETE, ..request }).await {
            Err(Error::Refused { status: 404, .. }) => Ok(false),
            done => done.map(|_| true),
        }
    }

    /// Checks whether any host is ready. A ready host becomes the preferred one.
    pub async fn ready(&self, params: &Params) -> Result<Readiness, Error> {
        let work = params.timeout.positive().unwrap_or_default();
        let ask = |host: Self| async move { host.is_ready(params).await };
        self.best(work, ask, |response| if response.is_ready { BEST } else { 0 }).await
    }

    /// Finds a host that is ready, so that later requests try it first. Otherwise they could wait their full timeout
    /// for an unresponsive host. Errors are ignored here; the next request reports them.
    pub async fn prefer_ready_host(&self) {
        if self.options.hosts.len() > 1 {
            let params = Params { timeout: READY_TIMEOUT.into(), ..Params::default() };
            drop(self.ready(&params).await);
        }
    }

    async fn is_ready(&self, params: &Params) -> Result<Readiness, Error> {
        let mut response = self.send(Request::get(target(paths::READYZ, params))).await?;
        let is_ready = response.status() == StatusCode::OK;
        if is_ready || response.status() != StatusCode::SERVICE_UNAVAILABLE || !response.is_rq() {
            response = response.accept().await?;
        }
        let body = response.bytes().await?;
        let checks = String::from_utf8_lossy(&body);
        let checks = checks.lines().map(|line| line.trim_start_matches("[+]").to_owned()).collect();
        Ok(Readiness { is_ready, checks })
    }

    /// Starts a backup. The response body is the backup, which is complete only if the body ends without an error.
    pub async fn backup(&self, params: &Params) -> Result<Response, Error> {
        self.download(target(paths::BACKUP, params)).await
    }

    /// Like [`Self::backup`] for a dump of `params.tables`, but the dump keeps the rowids, and the
    /// node does not copy its database first. rqlite sends an ordinary dump.
    pub async fn extract(&self, params: &Params) -> Result<Response, Error> {
        self.download(format!("{}?extract&{}", paths::BACKUP, params.encode())).await
    }

    async fn download(&self, target: String) -> Result<Response, Error> {
        let request = Request::get(target);
        self.send(Request { patience: Some(LONG_OPERATION_TIMEOUT), ..request })
            .await?
            .accept()
            .await
    }

    /// Replaces the database with a SQLite file, or runs a SQL script: the server decides by the first bytes. The
    /// client's total timeout also limits how long the server runs a script.
    pub async fn load(&self, data: Upload) -> Result<Received, Error> {
        self.load_unless_changed(data, None).await
    }

    /// Like [`Self::load`], but fails if anything was written since `/db/hold` returned `mark`.
    pub async fn load_unless_changed(
        &self,
        data: Upload,
        mark: Option<u64>,
    ) -> Result<Received, Error> {
        Ok(self.load_with_warnings(data, mark).await?.0)
    }

    /// Like [`Self::load_unless_changed`], and also returns the warnings of the server's integrity
    /// check. rqlite sends none.
    pub async fn load_with_warnings(
        &self,
        data: Upload,
        mark: Option<u64>,
    ) -> Result<(Received, Vec<String>), Error> {
        let total = self.options.limits.total.unwrap_or_default();
        let params = Params { db_timeout: total.into(), ..Params::default() };
        let request = Request {
            patience: Some(LONG_OPERATION_TIMEOUT.max(total)),
            content_type: Some("application/octet-stream".to_owned()),
            ..Request::post(with_mark(target(paths::LOAD, &params), mark), data)
        };
        let (response, received) = self.decoded(request, Received::decode).await?;
        match received.error {
            Some(message) => Err(response.failure(message)),
            None => Ok((received, response.warnings())),
        }
    }

    /// Replaces the database of a single-node cluster with a SQLite file.
    pub async fn boot(&self, file: Upload) -> Result<(), Error> {
        self.boot_unless_changed(file, None).await
    }

    /// Like [`Self::boot`], but fails if anything was written since `/db/hold` returned `mark`.
    pub async fn boot_unless_changed(&self, file: Upload, mark: Option<u64>) -> Result<(), Error> {
        self.boot_with_warnings(file, mark).await.map(drop)
    }

    /// Like [`Self::boot_unless_changed`], and returns the warnings of the server's integrity check.
    pub async fn boot_with_warnings(
        &self,
        file: Upload,
        mark: Option<u64>,
    ) -> Result<Vec<String>, Error> {
        let request = Request::post(with_mark(paths::BOOT.to_owned(), mark), file);
        let content_type = Some("application/octet-stream".to_owned());
        let request = Request { patience: Some(LONG_OPERATION_TIMEOUT), content_type, ..request };
        Ok(self.done(request).await?.warnings())
    }

    /// Sends a request whose successful response has no content.
    async fn done(&self, request: Request) -> Result<Response, Error> {
        self.send(request).await?.accept().await
    }

    /// Sends a request whose response contains statement results.
    async fn received(&self, request: Request) -> Result<Received, Error> {
        let (response, received) = self.decoded(request, Received::decode).await?;
        match received.error {
            Some(message) => Err(response.failure(message)),
            None => Ok(received),
        }
    }

    async fn decoded<T>(
        &self,
        request: Request,
        decode: impl Fn(&[u8]) -> Result<T, serde_json::Error>,
    ) -> Result<(Response, T), Error> {
        let mut response = self.done(request).await?;
        let body = response.bytes().await?;
        match decode(&body) {
            Ok(decoded) => Ok((response, decoded)),
            Err(error) => Err(response.not_understood(format!("invalid response: {error}"))),
        }
    }
}

/// Makes the target of a load conditional on the mark of a hold.
fn with_mark(target: String, mark: Option<u64>) -> String {
    let Some(mark) = mark else { return target };
    let separator = if target.contains('?') { '&' } else { '?' };
    format!("{target}{separator}unless_changed={mark}")
}

/// Scores a member list: best if it has a reachable leader, otherwise by the number of reachable voters.
fn score_members(nodes: &[Node]) -> usize {
    let there = |node: &&Node| matches!(node.contact, Contact::Reached { .. });
    let leads = |node: &Node| matches!(node.contact, Contact::Reached { is_leader: true, .. });
    if nodes.iter().any(leads) {
        return BEST;
    }
    nodes.iter().filter(there).filter(|node| node.is_voter).count()
}

/// Builds a request for a SQL endpoint.
fn sql_request(
    path: &str,
    effect: Effect,
    statements: &[Statement],
    params: &Params,
) -> Result<Request, Error> {
    // rqlite would store a string that looks like a BLOB literal as a BLOB, so it is rejected for both servers.
    let body = statement::encode(statements, false)?;
    // BLOBs that are returned as arrays cannot be mistaken for strings.
    let params = Params { blob_array: true, ..params.clone() };
    Ok(Request { effect, ..Request::post(target(path, &params), body.into()) })
}

/// Appends the query parameters to a path.
fn target(path: &str, params: &Params) -> String {
    let query = params.encode();
    if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") }
}
