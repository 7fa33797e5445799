//! The agent: the process that keeps the mount's copy in step with the cluster.
//!
//! One thread renews the leases and chooses the node (`renewer`). The main thread does everything that touches the copy
//! (`replica`), so it may block. They share `shared`. The agent can be killed at any moment: its successor scans the copy,
//! and catches up in one transaction.

mod cluster_lock;
mod commit;
mod copy;
pub(crate) mod link;
mod pages;
mod renewer;
mod replica;
mod seal;
mod shared;

use std::{
    io::{self, BufReader},
    os::{fd::AsFd as _, unix::net::UnixStream},
    process::ExitCode,
    sync::Arc,
    thread,
    time::Duration,
};

use rq_mount_protocol::{Leases, Position};
use rq_sqlite::Sums;
use rq_supervisor::{Error, ErrorKind, lines, liveness::Prober};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, Lines},
    runtime::Runtime,
    signal::unix::{SignalKind, signal},
    sync::oneshot,
};

use self::{
    copy::{LocalCopy, UnmountedCopy},
    link::{Download, Link},
    replica::Replica,
    seal::IndexSealer,
    shared::Shared,
};
use crate::{
    cache::Cache,
    channel::{AgentConfig, AgentResponse, FileEvent, Report},
};

/// The first argument of the agent's process.
pub(crate) const ROLE: &str = "--mount-agent";

/// The socket to the file server.
struct FileChannel(Lines<tokio::io::BufReader<tokio::net::UnixStream>>);

impl FileChannel {
    fn open() -> io::Result<Self> {
        let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        socket.set_nonblocking(true)?;
        Ok(Self(tokio::io::BufReader::new(tokio::net::UnixStream::from_std(socket)?).lines()))
    }

    /// The next event; `None` once the file server has exited.
    async fn next(&mut self) -> Option<FileEvent> {
        serde_json::from_str(&self.0.next_line().await.ok()??).ok()
    }

    async fn decide(&mut self, decision: AgentResponse) {
        let line = lines::encode(&decision).unwrap_or_default();
        // If the file server has exited, the next read says so.
        drop(self.0.get_mut().write_all(&line).await);
    }
}

/// Runs the agent until the file server stops it or exits.
pub(crate) fn run() -> ExitCode {
    let connect = || {
        let socket = UnixStream::from(io::stdout().as_fd().try_clone_to_owned().ok()?);
        let mut orders = BufReader::new(socket.try_clone().ok()?);
        let config: AgentConfig = lines::receive(&mut orders)?;
        Some((Arc::new(Shared::new(config, socket)), orders))
    };
    let Some((shared, orders)) = connect() else { return ExitCode::FAILURE };
    // The name would otherwise be "exe".
    rustix::thread::set_name(c"rq-mount-agent").ok();
    start(&shared, orders).map_or_else(
        |error| {
            shared.report(&Report::Fatal(error));
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}

fn start(shared: &Arc<Shared>, orders: BufReader<UnixStream>) -> Result<(), Error> {
    let (first_sender, first_leases) = oneshot::channel();
    let link = Link::new(shared)?;
    let renewals = new_runtime()?;
    let prober = Prober::start(shared.config.database.with_file_name(""))?;
    thread::Builder::new().name("rq-renewer".to_owned()).spawn(move || {
        renewals.block_on(renewer::run(&link, orders, first_sender, &prober));
    })?;
    let runtime = new_runtime()?;
    let result = runtime.block_on(serve(Link::new(shared)?, first_leases));
    runtime.shutdown_background();
    result
}

fn new_runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

async fn serve(link: Arc<Link>, first_leases: oneshot::Receiver<Leases>) -> Result<(), Error> {
    // A service manager may signal all processes at once, and the command needs the agent until it has exited.
    let _ignored = signal(SignalKind::terminate())?;
    let mut files = FileChannel::open()?;
    let config = &link.shared.config;
    let cache = Cache(config.cache.clone());
    // Without a first renewal, the renewer has reported why.
    let Ok(leases) = first_leases.await else { return Ok(()) };
    let mut sums = None;
    if config.cluster.is_none() {
        tokio::select! {
            prepared = prepare(&link, &cache, leases) => sums = Some(prepared?),
            _ = files.next() => return Ok(()),
        }
    }
    let Some(FileEvent::Mounted) = files.next().await else { return Ok(()) };
    let _sealer = IndexSealer::start(&config.database)?;
    let copy = LocalCopy::open(&config.database, &cache, sums)?;
    let changes = cache.change_record()?;
    Replica::new(Arc::clone(&link), files, copy, cache, changes).run().await
}

/// Repairs the cache and brings it up to date before it is mounted. Returns the checksums of its pages.
async fn prepare(link: &Arc<Link>, cache: &Cache, leases: Leases) -> Result<Sums, Error> {
    let failed = |error| Error::file("update the cache", &cache.0, error);
    if leases.lacks_known_writes && link.shared.config.exclusive.is_some() {
        await_decision(link, cache).await?;
    } else if leases.lacks_known_writes && link.shared.config.has_command {
        refuse_empty_cluster(link, cache).await?;
    }
    link.shared.state().cached_writes = None;
    if let Some(path) = cache.claim(&leases).map_err(failed)? {
        let message = format!(
            "the cache belongs to another cluster, or is ahead of this one, and may hold writes that the cluster \
             lacks. It was moved to {}: compare it with the cluster, then load or delete it",
            path.display()
        );
        link.shared.report(&Report::warning("set aside", message));
    }
    let mut copy = UnmountedCopy::open(cache).map_err(failed)?;
    let total = copy.sums.total();
    let position = cache.position().filter(|it| it.1 == total).map(|it| it.0);
    let position = copy.apply(download(link, position, &copy.sums).await?).map_err(failed)?;
    cache.store_position(position, copy.sums.total());
    if copy.sums.total() != total {
        cache.change_record().map_err(failed)?.record_change(position);
    }
    link.shared
        .report(&Report::Prepared { cluster: leases.cluster, page_size: copy.sums.page_size });
    Ok(copy.sums)
}

/// Keeps a command from initializing a new database, while its data is in the cache of another cluster.
async fn refuse_empty_cluster(link: &Link, cache: &Cache) -> Result<(), Error> {
    let sums = match UnmountedCopy::open_complete(cache) {
        Ok(copy) if copy.sums.page_count() <= 1 => return Ok(()),
        copy => copy.map(|copy| copy.sums).unwrap_or_default(),
    };
    if download(link, None, &sums).await?.read()?.header.page_count > 1 {
        return Ok(());
    }
    let message = format!(
        "the cluster was replaced and is empty, but the cache {} has data, so the command was not started. Check the \
         nodes' data directories, or restore a backup or that file with rqctl restore run. To start without the data, \
         move {} away",
        cache.database("").display(),
        cache.copy().display()
    );
    Err(Error::new(ErrorKind::Refused, message))
}

/// Leaves a cache untouched while it may have writes that the cluster lacks, until the operator has decided about them.
async fn await_decision(link: &Link, cache: &Cache) -> Result<(), Error> {
    let is_decided = || {
        let state = link.shared.state();
        state.cached_writes.as_ref().is_none_or(|it| it.decision_ms < state.decision_ms)
    };
    if is_decided() {
        return Ok(());
    }
    // A copy that cannot be compared may have such writes too.
    if let Ok(copy) = UnmountedCopy::open_complete(cache)
        && (copy.sums.page_count() <= 1
            || !copy.differs(download(link, None, &copy.sums).await?)?)
    {
        return Ok(());
    }
    link.shared.state().cached_writes.iter_mut().for_each(|it| it.are_missing = true);
    let message = format!(
        "the cluster was recovered or replaced, and {} may have writes that the cluster lacks. The command waits \
         until you restore them or accept the loss; see rqctl status",
        cache.database("").display()
    );
    link.shared.report(&Report::warning("missing writes", message));
    while !is_decided() {
        link.shared.renewed.notified().await;
    }
    Ok(())
}

/// Fetches the pages that have changed since `position`, or that differ from `sums`.
async fn download(
    link: &Link,
    mut position: Option<Position>,
    sums: &Sums,
) -> Result<Download, Error> {
    loop {
        let checksums = position.is_none().then_some(sums);
        match link.fetch(link.pages_request(position.unwrap_or_default(), checksums)).await {
            Ok(Some(pages)) => return Ok(pages),
            Ok(None) => position = None,
            Err(error) if error.is_transient() => {
                let message = format!("cannot fetch the database yet: {error}");
                link.shared.report(&Report::warning("fetch", message));
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
            Err(error) => return Err(error),
        }
    }
}
