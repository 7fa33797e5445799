//! The writes of hosts: takeovers and batches.

use std::collections::BTreeMap;

use rq_mount_protocol::directory::{
    Batch, CHUNK_BYTES, DirectoryOutcome, Extent, FILES_MAX, Ownership, RECORD_BYTES, Space,
    TakeOver, Version,
};
use rq_sql::{ErrorKind, SqlError, Statement, Value, sqlite_messages::names_constrained_column};
use rq_sync::lock;

use super::{
    CallError, CallResult, Directories,
    schema::{ControlRow, Row, State, Tables, chunk_id, integer},
    sweep::garbage_checks,
};

/// Ends a batch. Each check violates the constraint of another column, so the error says which one failed.
const ADVANCE: &str = "UPDATE directory SET serial = iif(name = ? AND state = ? AND epoch = ? AND serial = ?, serial + 1, NULL), \
    quota = iif(used <= 3 * quota AND files <= ?, quota, NULL), used = iif(used <= ?, used, NULL) WHERE number = # RETURNING quota, used";
const PUT_INODE: &str = "INSERT INTO inode_# VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9) ON CONFLICT DO UPDATE \
    SET mode = ?2, uid = ?3, gid = ?4, nlink = ?5, size = ?6, mtime = ?7, ctime = ?8, target = ?9";
/// An update of equal length writes only the pages that differ, whereas `REPLACE` would write all.
const PUT_CHUNK: &str = "INSERT INTO chunk_# VALUES(?1, ?2) ON CONFLICT DO UPDATE SET data = ?2";
/// Writes the bytes `?2` at the offset `?3`. A new chunk gets `?4` bytes of padding.
const SPLICE_CHUNK: &str = "INSERT INTO chunk_# VALUES(?1, CAST(zeroblob(?3) || ?2 || zeroblob(?4) AS BLOB)) ON CONFLICT DO UPDATE \
    SET data = CAST(substr(data, 1, ?3) || zeroblob(?3 - length(data)) || ?2 || substr(data, ?3 + length(?2) + 1) AS BLOB)";

impl Directories {
    fn check_grant(&self, name: &str, host: u64, grant: u64) -> CallResult<()> {
        if self.mounts.leases.holds(name, host, grant) {
            return Ok(());
        }
        Err(CallError::Fenced(format!("this host no longer has the lease of {name}")))
    }

    /// Starts an epoch. The grant is checked after the old epoch is read, so a delayed takeover cannot follow the next.
    pub(super) async fn take_over(&self, name: &str, host: u64, request: TakeOver) -> CallResult {
        self.sync().await?;
        let ControlRow { tables, version, .. } = self.active(name)?;
        self.check_grant(name, host, request.grant)?;
        if version.epoch != request.epoch {
            self.execute(vec![
                tables.require(
                    "directory WHERE number = # AND state = 'active' AND name = ? AND epoch = ?",
                    [Value::text(name), integer(version.epoch)],
                ),
                tables.sql(
                    "UPDATE directory SET previous_epoch = epoch, epoch = ? WHERE number = #",
                    [integer(request.epoch)],
                ),
                tables.sql("DELETE FROM inode_# WHERE nlink = 0", []),
            ])
            .await?;
            self.reload().await?;
        }
        let row = self
            .find(name, |it| it.version.epoch == request.epoch)
            .ok_or_else(|| CallError::superseded(name))?;
        Ok(DirectoryOutcome::Owned(Ownership {
            version: row.version,
            previous_epoch: row.previous_epoch,
            local_patterns: row.local.lines().map(str::to_owned).collect(),
            space: lock(&self.catalog).space(&row),
        }))
    }

    /// The directory or the staged copy to which the sender of a batch may write, according to the catalog.
    fn target(&self, name: &str, host: u64, batch: &Batch) -> CallResult<ControlRow> {
        let state = match batch.grant {
            0 => State::Staged,
            grant => self.check_grant(name, host, grant).map(|()| State::Active)?,
        };
        self.find(name, |it| it.state == state && it.version.epoch == batch.base.epoch)
            .ok_or_else(|| CallError::superseded(name))
    }

    /// Commits a batch, unless an earlier attempt has.
    pub(super) async fn write(&self, name: &str, host: u64, batch: &Batch) -> CallResult {
        // A restore ends the grant, so the check comes after the wait.
        self.mounts.writes.batcher.wait_for_holds(None).await?;
        let row = match self.target(name, host, batch) {
            Ok(row) => row,
            Err(_) => Box::pin(self.sync()).await.and_then(|()| self.target(name, host, batch))?,
        };
        let failure = match self.commit(&row, batch).await {
            Ok(Some(mut result)) => {
                let (limit, used, mut catalog) =
                    (result.size(), result.size(), lock(&self.catalog));
                let growth = i128::from(used) - i128::from(row.used);
                catalog.voters.record(row.version.epoch, growth, stored_bytes(batch));
                catalog.record(
                    row.id,
                    Version { serial: batch.base.serial + 1, ..batch.base },
                    used,
                );
                return Ok(DirectoryOutcome::Committed(Space {
                    limit,
                    used,
                    available: catalog.available(),
                }));
            }
            Ok(None) => CallError::superseded(name),
            Err(CallError::Statement(error)) => self.explain(name, error),
            Err(error) => return Err(error),
        };
        Box::pin(self.sync()).await?;
        let row = self.target(name, host, batch)?;
        match row.version.serial.checked_sub(batch.base.serial) {
            Some(0) => Err(failure),
            Some(1) => Ok(DirectoryOutcome::Committed(lock(&self.catalog).space(&row))),
            _ => Err(CallError::superseded(name)),
        }
    }

    /// Runs the transaction of a batch, after freeing any large amount of garbage in its way.
    async fn commit(&self, row: &ControlRow, batch: &Batch) -> CallResult<Option<Row>> {
        let may_grow = lock(&self.catalog).voters.admits_growth(row.version.epoch);
        let ceiling = if may_grow { i64::MAX.unsigned_abs() } else { row.used };
        match self.execute(statements(row, batch, ceiling)).await {
            Err(CallError::Statement(error))
                if names_constrained_column(&error.message, "garbage.inode") =>
            {
                Box::pin(self.sweep_before(row.tables, batch)).await?;
                Box::pin(self.execute(statements(row, batch, ceiling))).await
            }
            result => result,
        }
    }

    /// Interprets the failure of a batch whose base is current.
    fn explain(&self, name: &str, error: SqlError) -> CallError {
        let has_failed_on = |column| {
            error.kind == ErrorKind::Constraint && names_constrained_column(&error.message, column)
        };
        if has_failed_on("directory.quota") {
            CallError::full(format!(
                "{name} exceeds its size limit, or {FILES_MAX} files; see rqctl app resize"
            ))
        } else if has_failed_on("directory.used") {
            lock(&self.catalog).voters.disk_full().into()
        } else if has_failed_on("garbage.number") {
            CallError::rejected("a batch writes beyond the end of a file")
        } else {
            CallError::Statement(error)
        }
    }
}

/// The most that a batch adds to the usage, apart from holes.
fn stored_bytes(batch: &Batch) -> u64 {
    let contents: usize = batch.extents.iter().map(|extent| extent.data.len()).sum();
    contents as u64 + (batch.inodes.len() + batch.entries.len()) as u64 * RECORD_BYTES
}

pub(super) fn statements(row: &ControlRow, batch: &Batch, ceiling: u64) -> Vec<Statement> {
    let (tables, mut list) = (row.tables, garbage_checks(row.tables, batch));
    list.extend(
        batch
            .removals
            .iter()
            .map(|id| tables.sql("DELETE FROM inode_# WHERE id = ?", [integer(*id)])),
    );
    list.extend(batch.truncations.iter().map(|it| {
        tables.sql(
            "UPDATE inode_# SET size = min(size, ?) WHERE id = ?",
            [integer(it.size), integer(it.inode)],
        )
    }));
    list.extend(batch.inodes.iter().map(|it| {
        let rest = [
            integer(it.size),
            Value::Integer(it.mtime),
            Value::Integer(it.ctime),
            Value::Blob(it.target.to_vec()),
        ];
        tables.sql(
            PUT_INODE,
            [it.id, it.mode, it.uid, it.gid, it.links].map(integer).into_iter().chain(rest),
        )
    }));
    list.extend(batch.entries.iter().map(|it| {
        let (parent, name) = (integer(it.parent), Value::Blob(it.name.to_vec()));
        match it.inode {
            0 => tables.sql("DELETE FROM entry_# WHERE parent = ? AND name = ?", [parent, name]),
            inode => tables.sql(
                "INSERT INTO entry_# VALUES(?1, ?2, ?3) ON CONFLICT DO UPDATE SET inode = ?3",
                [parent, name, integer(inode)],
            ),
        }
    }));
    // Bytes beyond the end of a file would escape the size limit.
    let mut sizes: BTreeMap<u32, u64> = batch.inodes.iter().map(|it| (it.id, it.size)).collect();
    for extent in batch.extents.iter().rev() {
        let (size, end) =
            (sizes.entry(extent.inode).or_default(), extent.offset + extent.data.len() as u64);
        if end > *size {
            *size = end;
            list.push(tables.require(
                "inode_# WHERE id = ? AND size >= ?",
                [integer(extent.inode), integer(end)],
            ));
        }
    }
    batch.extents.iter().for_each(|it| write_extent(tables, it, &mut list));
    let state = if row.state == State::Staged { "staged" } else { "active" };
    let numbers =
        [batch.base.epoch, batch.base.serial, u64::from(FILES_MAX) + 1, ceiling].map(integer);
    list.push(
        tables
            .sql(ADVANCE, [Value::text(&row.name), Value::text(state)].into_iter().chain(numbers)),
    );
    list
}

fn write_extent(tables: Tables, extent: &Extent, list: &mut Vec<Statement>) {
    let (chunk, mut offset, mut rest) = (u64::from(CHUNK_BYTES), extent.offset, &extent.data[..]);
    while !rest.is_empty() {
        let start = offset % chunk;
        let length = (chunk - start).min(rest.len() as u64);
        let data;
        (data, rest) = rest.split_at(length.try_into().expect("at most the length of a slice"));
        let (id, data) = (integer(chunk_id(extent.inode, offset)), Value::Blob(data.to_vec()));
        // Padding the first chunk would let small files take many times the space that they count for.
        let padding = if extent.is_padded && offset >= chunk { chunk - start - length } else { 0 };
        list.push(if length == chunk {
            tables.sql(PUT_CHUNK, [id, data])
        } else {
            tables.sql(SPLICE_CHUNK, [id, data, integer(start), integer(padding)])
        });
        offset += length;
    }
}
