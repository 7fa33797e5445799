//! Carries out what the rules decide: defers responses, sends batches and fetches, and accesses local files.
//!
//! Responses are sent without the lock, because the thread that a response wakes may preempt the sender.

use std::{
    collections::BTreeMap,
    io, mem,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, SystemTime},
};

use rq_mount_protocol::directory::{Batch, Space, Version};
use rq_sync::lock;
use tokio::{
    runtime::Handle,
    sync::{Notify, watch},
    task::JoinHandle,
    time::{Instant, sleep, timeout_at},
};

use crate::{
    Error, keep_local_files,
    link::Link,
    local::LocalFiles,
    rules::{AttributeChange, Errno, Fetch, INDEX_SUFFIX, Node, Place, RenameMode, Rules},
};

/// How long after the previous batch the changes for which nothing waits are sent.
const BATCH_DELAY: Duration = Duration::from_millis(80);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);

/// Sends a deferred response. Dropping the function responds with `EIO`.
type Responder<T> = Box<dyn FnOnce(T) + Send>;

struct WaitingRead {
    id: u32,
    range: Range<u64>,
    respond: Responder<Result<Vec<u8>, Errno>>,
}

/// A batch that was sent before its predecessor was acknowledged.
struct EarlyWrite {
    batch: Batch,
    result: JoinHandle<Option<Space>>,
}

/// The access mode of an open file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    ReadOnly,
    WriteOnly,
    ReadWrite,
}

pub(crate) struct State {
    pub(crate) rules: Rules,
    local: LocalFiles,
    /// How many writable handles the kernel has, by inode.
    writable: BTreeMap<u32, u32>,
    /// The responses that wait for the acknowledgement of a serial number.
    barriers: Vec<(u64, Responder<()>)>,
    reads: Vec<WaitingRead>,
    /// Whether the network thread will look for the next batch without being woken.
    is_sending: bool,
    is_aborted: bool,
}

/// What the supervisor can read even while a request is stuck with the lock on the state.
#[derive(Clone, Copy)]
pub(crate) struct Status {
    pub(crate) version: Version,
    /// When the network thread last got the lock on the state.
    pub(crate) heartbeat: Instant,
    /// When the dispatch thread last served `statfs`.
    pub(crate) last_probe: Instant,
    /// When a request last failed with `ENOSPC`.
    pub(crate) last_full: Option<Instant>,
}

pub(crate) struct Server {
    pub(crate) link: Link,
    pub(crate) status: Mutex<Status>,
    pub(crate) failure: watch::Sender<Option<Error>>,
    state: Mutex<State>,
    network: Handle,
    batch_is_urgent: Notify,
}

impl Server {
    /// Takes the directory over. Must be called on the network thread.
    pub(crate) async fn start(link: Link) -> Result<Arc<Self>, Error> {
        let ownership = link.take_over().await?;
        let mut tree = link.read_tree(ownership.version).await?;
        let repairs = link.plan_repairs(ownership.version, &tree).await?;
        let path = &link.config.local;
        keep_local_files(path, false).into_iter().for_each(&link.config.warn);
        // A restore of the cluster can return to an earlier serial number of the same epoch.
        let previous = Version { epoch: ownership.previous_epoch, ..ownership.version };
        let local = LocalFiles::open(path, previous, &mut tree).map_err(|error| {
            Error::Local(format!("cannot keep local files in {}: {error}", path.display()))
        })?;
        let mut rules = Rules::new(tree, &ownership);
        repairs.into_iter().for_each(|repair| rules.repair(repair, now()));
        let state = State {
            rules,
            local,
            writable: BTreeMap::new(),
            barriers: Vec::new(),
            reads: Vec::new(),
            is_sending: false,
            is_aborted: false,
        };
        let status = Status {
            version: ownership.version,
            heartbeat: Instant::now(),
            last_probe: Instant::now(),
            last_full: None,
        };
        let server = Arc::new(Self {
            link,
            status: Mutex::new(status),
            failure: watch::Sender::new(None),
            state: Mutex::new(state),
            network: Handle::current(),
            batch_is_urgent: Notify::new(),
        });
        tokio::spawn(Arc::clone(&server).send_batches());
        tokio::spawn(Arc::clone(&server).send_heartbeats());
        Ok(server)
    }

    /// Runs an operation for a thread of the application, and responds as soon as the rules allow.
    pub(crate) fn serve<T: Send + 'static>(
        self: &Arc<Self>,
        thread: u32,
        operation: impl FnOnce(&mut State) -> Result<T, Errno>,
        respond: impl FnOnce(Result<T, Errno>) + Send + 'static,
    ) {
        let Some(mut state) = self.state() else { return respond(Err(libc::EIO)) };
        state.rules.begin(now(), thread);
        let result = operation(&mut state);
        for id in state.rules.take_moved_local_files() {
            state.local.record_path(id, state.rules.tree());
        }
        state.rules.take_warnings().into_iter().for_each(&self.link.config.warn);
        if matches!(result, Err(libc::ENOSPC)) {
            lock(&self.status).last_full = Some(Instant::now());
        }
        if let Some(serial) = state.rules.finish() {
            state.barriers.push((serial, Box::new(|()| respond(result))));
            self.start_calls(state);
        } else {
            self.start_calls(state);
            respond(result);
        }
    }

    pub(crate) fn read(
        self: &Arc<Self>,
        id: u32,
        range: Range<u64>,
        respond: impl FnOnce(Result<Vec<u8>, Errno>) + Send + 'static,
    ) {
        let Some(mut state) = self.state() else { return respond(Err(libc::EIO)) };
        let result = state.read(id, range.clone()).transpose();
        state.rules.finish();
        if let Some(result) = result {
            self.start_calls(state);
            respond(result);
        } else {
            state.reads.push(WaitingRead { id, range, respond: Box::new(respond) });
            self.start_calls(state);
        }
    }

    pub(crate) fn record_probe(&self) {
        lock(&self.status).last_probe = Instant::now();
    }

    pub(crate) fn set_space(self: &Arc<Self>, space: Space) {
        let server = Arc::clone(self);
        self.network.spawn(async move { lock(&server.state).rules.set_space(space) });
    }

    /// Records the first failure. Deferred responses keep waiting, so that the application is killed before it can act
    /// on an error.
    pub(crate) fn fail(&self, error: Error) {
        self.failure.send_modify(|failure| {
            failure.get_or_insert(error);
        });
    }

    /// Fails all deferred and later requests, and saves the local files if the cluster has every change.
    pub(crate) fn abort(&self) {
        let Some(mut state) = self.state() else { return };
        state.is_aborted = true;
        state.barriers.clear();
        state.reads.clear();
        let State { rules, local, .. } = &*state;
        if rules.is_clean()
            && !rules.tree().has_displaced_entry()
            && let Err(error) = local.save(rules.acknowledged(), &rules.tree().local_metadata())
        {
            let path = self.link.config.local.display();
            (self.link.config.warn)(format!(
                "cannot save the local files in {path}: {error}; the application will start without them"
            ));
        }
    }

    /// Locks the state; `None` after an abort, or after a panic that may have left a change incomplete.
    fn state(&self) -> Option<MutexGuard<'_, State>> {
        Some(lock(&self.state)).filter(|state| !state.is_aborted && !self.state.is_poisoned())
    }

    /// Releases the lock, and hands the network thread its new work.
    fn start_calls(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        let fetches = state.rules.take_fetches();
        let must_wake = state.rules.has_urgent_batch()
            && (!mem::replace(&mut state.is_sending, true)
                || state.rules.overlapping_batch().is_some());
        drop(state);
        if must_wake {
            self.batch_is_urgent.notify_one();
        }
        for fetch in fetches {
            self.network.spawn(Arc::clone(self).fetch(fetch));
        }
    }

    async fn send_batches(self: Arc<Self>) {
        let (mut due, mut early_write) = (Instant::now(), None);
        loop {
            let now = Instant::now();
            let batch = {
                let Some(mut state) = self.state() else { return };
                let batch = state.rules.next_batch(now >= due);
                state.is_sending = batch.is_some();
                if !state.rules.has_open_changes() {
                    due = now + BATCH_DELAY;
                }
                batch
            };
            let Some(batch) = batch else {
                timeout_at(due, self.batch_is_urgent.notified()).await.unwrap_or_default();
                continue;
            };
            match self.commit(batch, early_write.take()).await {
                Ok(successor) => early_write = successor,
                Err(error) => return self.fail(error),
            }
        }
    }

    /// Commits and acknowledges the oldest batch, which `early_write` may have sent. Returns the next batch if that is
    /// in flight already. The nodes commit a batch only directly after its predecessor, in whatever order the two arrive.
    async fn commit(
        self: &Arc<Self>,
        batch: Batch,
        early_write: Option<EarlyWrite>,
    ) -> Result<Option<EarlyWrite>, Error> {
        let mut write = std::pin::pin!(async {
            if let Some(early_write) = early_write
                && let Ok(Some(space)) = early_write.result.await
            {
                return Ok(space);
            }
            self.link.write(batch).await
        });
        let (result, successor) = tokio::select! {
            biased;
            result = &mut write => (result, None),
            successor = self.send_successor() => (write.await, Some(successor)),
        };
        match (result, successor) {
            (Ok(space), successor) => {
                self.acknowledge(space);
                Ok(successor)
            }
            // The nodes recognize only the last batch when it is resent. If the successor is committed, both are.
            (Err(Error::Fenced(_)), Some(successor)) => {
                let space = self.link.write(successor.batch).await?;
                self.acknowledge(space);
                self.acknowledge(space);
                Ok(None)
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Waits until a full batch follows the one in flight, and sends it.
    async fn send_successor(self: &Arc<Self>) -> EarlyWrite {
        loop {
            let batch = self.state().and_then(|state| state.rules.overlapping_batch().cloned());
            if let Some(batch) = batch {
                let (server, sent) = (Arc::clone(self), batch.clone());
                let result = tokio::spawn(async move { server.link.write_early(sent).await });
                return EarlyWrite { batch, result };
            }
            self.batch_is_urgent.notified().await;
        }
    }

    fn acknowledge(&self, space: Space) {
        let Some(mut state) = self.state() else { return };
        state.rules.acknowledge(space);
        let version = state.rules.acknowledged();
        let ready: Vec<_> = state.barriers.extract_if(.., |it| it.0 <= version.serial).collect();
        drop(state);
        lock(&self.status).version = version;
        for (_, respond) in ready {
            respond(());
        }
    }

    async fn fetch(self: Arc<Self>, fetch: Fetch) {
        let contents = match self.link.read(&fetch.request).await {
            Ok(contents) => contents,
            Err(error) => return self.fail(error),
        };
        let Some(mut state) = self.state() else { return };
        state.rules.complete_fetch(&fetch, &contents);
        let mut ready = Vec::new();
        for read in mem::take(&mut state.reads) {
            match state.rules.resume_read(read.id, read.range.clone()).transpose() {
                Some(result) => ready.push((read.respond, result)),
                None => state.reads.push(read),
            }
        }
        self.start_calls(state);
        for (respond, result) in ready {
            respond(result);
        }
    }

    async fn send_heartbeats(self: Arc<Self>) {
        while self.state().is_some() {
            lock(&self.status).heartbeat = Instant::now();
            sleep(HEARTBEAT_INTERVAL).await;
        }
    }
}

impl State {
    fn is_local(&self, id: u32) -> bool {
        self.rules.tree().get(id).is_ok_and(|node| node.is_local)
    }

    pub(crate) fn open(&mut self, id: u32, access: Access) -> Result<(), Errno> {
        self.rules.open(id, access == Access::ReadWrite)?;
        if access != Access::ReadOnly {
            *self.writable.entry(id).or_default() += 1;
        }
        Ok(())
    }

    pub(crate) fn release(&mut self, id: u32, access: Access) -> Result<(), Errno> {
        if access != Access::ReadOnly
            && let Some(count @ 2..) = self.writable.remove(&id)
        {
            self.writable.insert(id, count - 1);
        }
        self.rules.release(id, access == Access::ReadWrite)
    }

    /// The path of a file to which the kernel can still write.
    pub(crate) fn writable_file(&self) -> Option<String> {
        let tree = self.rules.tree();
        let id = self.writable.keys().find(|id| tree.get(**id).is_ok())?;
        Some(String::from_utf8_lossy(&tree.path_of(*id)).into_owned())
    }

    pub(crate) fn link(&mut self, id: u32, to: Place<'_>) -> Result<&Node, Errno> {
        self.replicate_index(id)?;
        self.rules.link(id, to)
    }

    pub(crate) fn rename(
        &mut self,
        from: Place<'_>,
        to: Place<'_>,
        mode: RenameMode,
    ) -> Result<(), Errno> {
        let reverse = (mode == RenameMode::Exchange).then_some((to, from));
        for ((parent, name), (_, new_name)) in [(from, to)].into_iter().chain(reverse) {
            if let Some(id) = self.rules.tree().child(parent, name)
                && !new_name.ends_with(INDEX_SUFFIX)
            {
                self.replicate_index(id)?;
            }
        }
        self.rules.rename(from, to, mode)
    }

    /// Makes an inode an ordinary file if it is a WAL index.
    fn replicate_index(&mut self, id: u32) -> Result<(), Errno> {
        if self.rules.can_replicate_index(id) {
            let contents = with_errno(self.local.read(id, 0..self.rules.tree()[id].inode.size))?;
            self.rules.replicate_index(id, &contents);
            drop(self.local.remove(id));
        }
        Ok(())
    }

    fn read(&mut self, id: u32, range: Range<u64>) -> Result<Option<Vec<u8>>, Errno> {
        if !self.is_local(id) {
            return self.rules.read(id, range);
        }
        let end = range.end.min(self.rules.tree().get(id)?.inode.size);
        with_errno(self.local.read(id, range.start..end)).map(Some)
    }

    pub(crate) fn write(&mut self, id: u32, offset: u64, data: &[u8]) -> Result<(), Errno> {
        if self.is_local(id) {
            let end = offset.saturating_add(data.len() as u64);
            self.rules.admit_size(id, end)?;
            with_errno(self.local.write(id, self.rules.tree()[id].inode.size, offset, data))
                .map_err(|errno| self.rules.explain_size(errno, id, end))?;
        }
        self.rules.write(id, offset, data)
    }

    pub(crate) fn set_attributes(
        &mut self,
        id: u32,
        change: AttributeChange,
    ) -> Result<&Node, Errno> {
        if let Some(size) = change.size.filter(|_| self.is_local(id)) {
            self.rules.admit_size(id, size)?;
            with_errno(self.local.truncate(id, size))?;
        }
        self.rules.set_attributes(id, change)
    }

    pub(crate) fn forget(&mut self, id: u32, count: u64) -> Result<(), Errno> {
        let is_local = self.is_local(id);
        if self.rules.forget(id, count)? && is_local {
            with_errno(self.local.remove(id))?;
        }
        Ok(())
    }
}

fn with_errno<T>(result: io::Result<T>) -> Result<T, Errno> {
    result.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO))
}

#[expect(clippy::disallowed_methods, reason = "the rules get the time as an argument from here")]
pub(crate) fn now() -> i64 {
    nanoseconds(SystemTime::now())
}

/// A time as nanoseconds since 1970, limited to the years 1677 to 2262.
pub(crate) fn nanoseconds(time: SystemTime) -> i64 {
    let count = |duration: Duration| i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX);
    time.duration_since(SystemTime::UNIX_EPOCH).map_or_else(|early| -count(early.duration()), count)
}
