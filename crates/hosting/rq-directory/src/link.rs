//! Sends calls to the current node, and repeats each until its outcome is known.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use rq_client::{Client, Effect, Request};
use rq_mount_protocol::{
    Message as _,
    directory::{
        Batch, DirectoryCall, DirectoryOutcome, DirectoryReply, MetadataRequest, Operation,
        Ownership, PATH_PREFIX, ReadRequest, Space, TakeOver, Version,
    },
    sqlite_files::{Repair, Repairs, ranges_to_examine},
};
use rq_sync::lock;
use tokio::time::{Instant, sleep, timeout};

use crate::{Config, Error, rules::Tree};

/// When a call is first sent again on a new connection. A load balancer may have given the call to a frozen node.
const FIRST_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT_MAX: Duration = Duration::from_secs(32);
/// A call that fails for this long is logged.
const STALL_WARNING: Duration = Duration::from_secs(8);
/// A read that waits this long ends the epoch, so that no process waits for ever on a host without a standby.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// How many files one call examines for repairs.
const EXAMINED_FILES_MAX: usize = 256;

pub(crate) struct Link {
    pub(crate) config: Config,
    /// The client whose connections belong to the network thread.
    client: Mutex<Option<Client>>,
    calls: AtomicU64,
    /// The start and the last error of each call that is being repeated.
    failing: Mutex<BTreeMap<u64, (Instant, String)>>,
}

impl Link {
    pub(crate) fn new(config: Config) -> Self {
        Self { config, client: Mutex::default(), calls: 0.into(), failing: Mutex::default() }
    }

    /// Why the oldest call has not succeeded, if that takes longer than a failover.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.stall(FIRST_TIMEOUT)
    }

    /// Why the oldest call has not succeeded, if it has waited for this long.
    pub(crate) fn stall(&self, time: Duration) -> Option<String> {
        let (start, error) = lock(&self.failing).values().next()?.clone();
        (start.elapsed() >= time)
            .then(|| format!("file operations are waiting for the cluster: {error}"))
    }

    /// Starts a new epoch.
    pub(crate) async fn take_over(&self) -> Result<Ownership, Error> {
        let epoch = getrandom::u64()
            .map_err(|error| Error::Local(format!("cannot get a random number: {error}")))?;
        match self.call(Operation::TakeOver(TakeOver { grant: self.config.grant, epoch })).await? {
            DirectoryOutcome::Owned(ownership) => Ok(ownership),
            _ => Err(unknown_response()),
        }
    }

    pub(crate) async fn read_tree(&self, version: Version) -> Result<Tree, Error> {
        let (mut tree, mut cursor) = (Tree::new(version.epoch), Bytes::new());
        loop {
            let request = Operation::ReadMetadata(MetadataRequest { version, cursor });
            let DirectoryOutcome::Metadata(metadata) = self.call(request).await? else {
                return Err(unknown_response());
            };
            cursor = metadata.cursor.clone();
            tree.load(metadata).map_err(|problem| {
                let name = &self.config.name;
                Error::Rejected(format!(
                    "the directory {name} is damaged: {problem}; return to an earlier state with rqctl app restore"
                ))
            })?;
            if cursor.is_empty() {
                return Ok(tree);
            }
        }
    }

    /// Plans the repairs of SQLite's files in a tree that has no local files yet.
    pub(crate) async fn plan_repairs(
        &self,
        version: Version,
        tree: &Tree,
    ) -> Result<Vec<Repair>, Error> {
        let mut repairs = Repairs::default();
        for files in tree.files_to_examine().chunks(EXAMINED_FILES_MAX) {
            let ranges = files
                .iter()
                .flat_map(|(entry, size)| ranges_to_examine(entry.inode, *size))
                .collect();
            let contents = self.read(&ReadRequest { version, ranges }).await?;
            for ((entry, size), [head, tail]) in files.iter().zip(contents.as_chunks().0) {
                repairs.examine(entry, *size, head, tail);
            }
        }
        Ok(repairs.plan())
    }

    pub(crate) async fn read(&self, request: &ReadRequest) -> Result<Vec<Bytes>, Error> {
        let lengths = request.ranges.iter().map(|range| range.length as usize).collect::<Vec<_>>();
        let response = timeout(READ_TIMEOUT, self.call(Operation::Read(request.clone()))).await;
        let expired = |_| {
            let cause = self.stall(Duration::ZERO).unwrap_or_default();
            Error::Fenced(format!(
                "a read has not completed within {} s; {cause}",
                READ_TIMEOUT.as_secs()
            ))
        };
        match response.map_err(expired)?? {
            DirectoryOutcome::Contents(contents)
                if contents.serial >= request.version.serial
                    && contents.ranges.iter().map(Bytes::len).eq(lengths.iter().copied()) =>
            {
                Ok(contents.ranges)
            }
            _ => Err(unknown_response()),
        }
    }

    pub(crate) async fn write(&self, batch: Batch) -> Result<Space, Error> {
        match self.call(Operation::Write(Batch { grant: self.config.grant, ..batch })).await? {
            DirectoryOutcome::Committed(space) => Ok(space),
            _ => Err(unknown_response()),
        }
    }

    /// Sends a batch once, before its predecessor is acknowledged. After `None`, the outcome is unknown: even a rejection
    /// may only mean that the batch has overtaken its predecessor.
    pub(crate) async fn write_early(&self, batch: Batch) -> Option<Space> {
        let body = self.encode(Operation::Write(Batch { grant: self.config.grant, ..batch }));
        let mut nodes = self.config.nodes.clone();
        let node = nodes.borrow_and_update().clone();
        let response = tokio::select! {
            biased;
            result = timeout(FIRST_TIMEOUT, Box::pin(self.post(&node, body))) => result,
            Ok(()) = nodes.changed() => return None,
        };
        let Ok(Ok(response)) = response else {
            // The other pooled connections may lead to the same frozen node.
            *lock(&self.client) = None;
            return None;
        };
        match DirectoryReply::decode(response).ok()?.outcome? {
            DirectoryOutcome::Committed(space) => Some(space),
            _ => None,
        }
    }

    fn encode(&self, operation: Operation) -> Bytes {
        let (cluster, host) = (self.config.cluster.clone(), self.config.host);
        DirectoryCall { cluster, host, operation: Some(operation) }.encode_to_vec().into()
    }

    async fn call(&self, operation: Operation) -> Result<DirectoryOutcome, Error> {
        let response = self.repeat(self.encode(operation)).await;
        match DirectoryReply::decode(response).ok().and_then(|reply| reply.outcome) {
            Some(DirectoryOutcome::Fenced(reason)) => Err(Error::Fenced(reason)),
            Some(DirectoryOutcome::Rejected(rejection)) => Err(Error::Rejected(rejection.message)),
            outcome => outcome.ok_or_else(unknown_response),
        }
    }

    async fn repeat(&self, body: Bytes) -> Bytes {
        let (number, start) = (self.calls.fetch_add(1, Ordering::Relaxed), Instant::now());
        let (mut limit, mut pause) = (FIRST_TIMEOUT, FIRST_PAUSE);
        let mut nodes = self.config.nodes.clone();
        loop {
            let node = nodes.borrow_and_update().clone();
            let result = tokio::select! {
                biased;
                result = timeout(limit, Box::pin(self.post(&node, body.clone()))) => result,
                Ok(()) = nodes.changed() => continue,
            };
            let error = match result {
                Ok(Ok(response)) => {
                    lock(&self.failing).remove(&number);
                    return response;
                }
                Ok(Err(error)) => error.to_string(),
                Err(_) => {
                    limit = TIMEOUT_MAX.min(limit * 2);
                    format!("{} did not respond", node.preferred_host())
                }
            };
            lock(&self.failing).insert(number, (start, error));
            self.stall(STALL_WARNING).into_iter().for_each(&self.config.warn);
            // A new client also reads the certificates again, which may have been renewed.
            *lock(&self.client) = None;
            tokio::select! {
                () = sleep(pause) => pause = PAUSE_MAX.min(pause * 2),
                Ok(()) = nodes.changed() => {}
            }
        }
    }

    async fn post(&self, node: &Client, body: Bytes) -> Result<Bytes, rq_client::Error> {
        let host = node.preferred_host();
        let client = match &mut *lock(&self.client) {
            Some(client) if client.hosts().contains(&host) => client.clone(),
            client => client.insert(node.for_member(host)?.with_total_limit(None)).clone(),
        };
        let request = Request::post(format!("{PATH_PREFIX}{}", self.config.name), body.into());
        let request = Request { effect: Effect::Read, patience: Some(TIMEOUT_MAX), ..request };
        Ok(client.send(request).await?.accept().await?.bytes().await?.into())
    }
}

fn unknown_response() -> Error {
    Error::Rejected(
        "the cluster sent a response that this rqctl does not know; upgrade rqctl".to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_read_that_no_node_answers_ends_the_epoch() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let hosts = vec![listener.local_addr().unwrap().to_string().parse().unwrap()];
        let client = Client::new(rq_client::Options { hosts, ..Default::default() }).unwrap();
        let (_sender, nodes) = tokio::sync::watch::channel(client);
        let (local, cluster) = Default::default();
        let (name, warn) = ("files".to_owned(), Box::new(drop));
        let link = Link::new(Config {
            name,
            local,
            cluster,
            host: 1,
            grant: 1,
            allow_other: false,
            nodes,
            warn,
        });
        let result = timeout(READ_TIMEOUT * 2, link.read(&ReadRequest::default())).await.unwrap();
        assert!(
            matches!(result, Err(Error::Fenced(reason)) if reason.contains("waiting for the cluster"))
        );
    }
}
