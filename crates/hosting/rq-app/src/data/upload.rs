//! Copies a tree into a staged copy in the cluster, and verifies the copy by reading it back.

use std::time::Duration;

use rq_command::Context;
use rq_mount_protocol::{
    Message,
    directory::{
        AdminAction, BATCH_BYTES, Batch, CHUNK_BYTES, DeploymentRecord, DirectoryOutcome, Extent,
        Operation, RANGES_MAX, ReadRequest, Staging, Version,
    },
};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::Progress,
};
use tokio::time::{Instant, timeout};

use super::{
    remote::{Remote, unexpected},
    tree::{Contents, Tree, is_hole},
};

/// What each record adds to the size of a batch, for its cost on the nodes.
const RECORD_COST: usize = 256;
/// How much one request reads back.
const READ_BYTES: u32 = 1 << 20;
/// How often an empty batch shows that the copy is not abandoned.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);
/// How long a failed command tries to remove its copy. The leader removes the copy later otherwise.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(3);

/// A copy of a tree in the cluster.
pub(super) struct StagedCopy<'a> {
    context: &'a Context,
    remote: &'a Remote<'a>,
    tree: &'a Tree,
    contents: &'a dyn Contents,
    /// The open batch, and its size.
    batch: Batch,
    batch_bytes: usize,
}

impl<'a> StagedCopy<'a> {
    pub(super) fn new(
        context: &'a Context,
        remote: &'a Remote<'a>,
        tree: &'a Tree,
        contents: &'a dyn Contents,
    ) -> Self {
        let batch =
            Batch { base: Version { epoch: fastrand::u64(1..), serial: 0 }, ..Batch::default() };
        Self { context, remote, tree, contents, batch, batch_bytes: 0 }
    }

    /// Creates, fills and verifies the copy, and returns the version to publish.
    pub(super) async fn upload(
        &mut self,
        limit: u64,
        local_patterns: Vec<String>,
        deployment: Option<DeploymentRecord>,
    ) -> Result<Version, Failure> {
        let tree = self.tree;
        let staging = Staging {
            id: self.batch.base.epoch,
            limit,
            bytes: tree.used(),
            local_patterns,
            deployment,
        };
        self.remote.administer(AdminAction::Stage(staging)).await?;
        let mut progress =
            Progress::begin("copying", Some(tree.content_bytes()), self.context.progress());
        for inode in tree.inodes.values() {
            self.push(inode.clone(), |it| &mut it.inodes).await?;
        }
        for entry in &tree.entries {
            self.push(entry.clone(), |it| &mut it.entries).await?;
        }
        for range in tree.ranges() {
            let (bytes, size) = (self.contents.read(range)?, CHUNK_BYTES as usize);
            for (offset, chunk) in
                (range.offset..).step_by(size).zip(bytes.chunks(size)).filter(|it| !is_hole(it.1))
            {
                let extent = Extent {
                    inode: range.inode,
                    offset,
                    data: chunk.to_vec().into(),
                    is_padded: false,
                };
                self.push(extent, |it| &mut it.extents).await?;
            }
            progress.add(range.length.into());
            // A hole sends nothing, and must not delay Ctrl-C.
            tokio::task::yield_now().await;
        }
        self.flush().await?;
        drop(progress);
        if self.equals(self.batch.base).await? {
            return Ok(self.batch.base);
        }
        Err(Failure::new(
            Exit::Invalid,
            "the copy differs from its source, and was discarded; stop every process that writes the source, and try again",
        ))
    }

    async fn push<M: Message>(
        &mut self,
        record: M,
        list: fn(&mut Batch) -> &mut Vec<M>,
    ) -> Result<(), Failure> {
        self.batch_bytes += RECORD_COST + record.encoded_len();
        list(&mut self.batch).push(record);
        if self.batch_bytes < BATCH_BYTES { Ok(()) } else { self.flush().await }
    }

    async fn flush(&mut self) -> Result<(), Failure> {
        let batch = std::mem::take(&mut self.batch);
        (self.batch.base, self.batch_bytes) =
            (Version { serial: batch.base.serial + 1, ..batch.base }, 0);
        self.remote.call(Operation::Write(batch)).await.map(drop)
    }

    /// Whether this copy, or the directory that has `version`, equals the tree in its metadata and in every byte.
    pub(super) async fn equals(&mut self, version: Version) -> Result<bool, Failure> {
        let tree = self.tree;
        if self.remote.tree(version).await? != *tree {
            return Ok(false);
        }
        let mut progress =
            Progress::begin("verifying", Some(tree.content_bytes()), self.context.progress());
        let (mut rest, mut flushed) = (tree.ranges(), Instant::now());
        loop {
            let (mut ranges, mut bytes) = (Vec::new(), 0);
            while bytes < READ_BYTES
                && ranges.len() < RANGES_MAX
                && let Some(range) = rest.next()
            {
                bytes += range.length;
                ranges.push(range);
            }
            if ranges.is_empty() {
                return Ok(true);
            }
            let expected: Vec<_> =
                ranges.iter().map(|it| self.contents.read(*it)).collect::<Result<_, _>>()?;
            match self.remote.call(Operation::Read(ReadRequest { version, ranges })).await? {
                DirectoryOutcome::Contents(contents) if contents.ranges == expected => {
                    progress.add(bytes.into());
                }
                DirectoryOutcome::Contents(_) => return Ok(false),
                _ => return Err(unexpected()),
            }
            if version.epoch == self.batch.base.epoch && flushed.elapsed() > KEEPALIVE_INTERVAL {
                self.flush().await?;
                flushed = Instant::now();
            }
        }
    }

    /// Removes the copy if `result` is a failure, unless the copy was published nevertheless.
    pub(super) async fn discard_if_failed<T>(
        &self,
        result: Result<T, Failure>,
    ) -> Result<T, Failure> {
        if result.is_err() {
            drop(
                timeout(
                    DISCARD_TIMEOUT,
                    self.remote.administer(AdminAction::Discard(self.batch.base.epoch)),
                )
                .await,
            );
        }
        result
    }
}
