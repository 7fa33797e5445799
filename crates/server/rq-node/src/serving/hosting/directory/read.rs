//! Reads metadata and contents on any node. Each snapshot is checked against the host's epoch and serial number.

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _,
    directory::{
        CHUNK_BYTES, Contents, DirectoryOutcome, Entry, FileRange, Inode, Metadata,
        MetadataRequest, ReadRequest, Version,
    },
};
use rq_sql::{Statement, Value};

use super::{
    CallError, CallResult, Directories,
    schema::{Row, Tables, chunk_id, integer},
};

/// The number of inodes or entries in one response. With the longest link targets, that is 16 MiB.
const PAGE_ROWS: usize = 4096;
/// Selects the chunks `?2` to `?3` of the inode `?1`, without the garbage after the end of the file.
const CHUNKS: &str = "SELECT id & 0xffffffff, data FROM chunk_# WHERE id BETWEEN ?2 AND \
    (SELECT min(?3, (?1 << 32) + (size + 16383) / 16384 - 1) FROM inode_# WHERE id = ?1)";

impl Directories {
    /// Runs queries on a snapshot that has at least `version`, and returns its serial number too.
    async fn query_at(
        &self,
        name: &str,
        version: Version,
        queries: impl Fn(Tables) -> Vec<Statement>,
    ) -> CallResult<(u64, Vec<Vec<Row>>)> {
        let attempt = || async {
            let row = self.find(name, |it| it.version.epoch == version.epoch);
            let tables = row.ok_or_else(|| CallError::superseded(name))?.tables;
            let mut statements = queries(tables);
            statements.push(tables.sql(
                "SELECT serial FROM directory WHERE number = # AND state != 'removed' AND name = ? AND epoch = ?",
                [Value::text(name), integer(version.epoch)],
            ));
            let mut results = self.query(statements).await?;
            match results.pop().and_then(|mut rows| rows.pop()).map(|mut row| row.number()) {
                Some(serial) if serial >= version.serial => Ok((serial, results)),
                _ => Err(CallError::superseded(name)),
            }
        };
        if let Ok(result) = attempt().await {
            return Ok(result);
        }
        Box::pin(self.sync()).await?;
        attempt().await
    }

    pub(super) async fn read(&self, name: &str, request: &ReadRequest) -> CallResult {
        let query = |tables: Tables, &FileRange { inode, offset, length }: &FileRange| {
            let last = offset + u64::from(length.saturating_sub(1));
            tables.sql(
                CHUNKS,
                [inode.into(), chunk_id(inode, offset), chunk_id(inode, last)].map(integer),
            )
        };
        let queries = |tables| request.ranges.iter().map(|range| query(tables, range)).collect();
        let (serial, results) = self.query_at(name, request.version, queries).await?;
        let ranges = request
            .ranges
            .iter()
            .zip(results)
            .map(|(range, chunks)| assemble(range, chunks))
            .collect();
        Ok(DirectoryOutcome::Contents(Contents { serial, ranges }))
    }

    /// The cursor is an encoded [`Entry`]: the last entry that was sent, or only the number of the last inode.
    pub(super) async fn read_metadata(&self, name: &str, request: &MetadataRequest) -> CallResult {
        let last = Entry::decode(request.cursor.clone())
            .map_err(|_| CallError::rejected("the cursor is invalid"))?;
        let (reads_inodes, limit) = (last.parent == 0, PAGE_ROWS as u64);
        let query = |tables: Tables| {
            vec![if reads_inodes {
                tables.sql(
                    "SELECT * FROM inode_# WHERE id > ? ORDER BY id LIMIT ?",
                    [integer(last.inode), integer(limit)],
                )
            } else {
                tables.sql("SELECT * FROM entry_# WHERE (parent, name) > (?, ?) ORDER BY parent, name LIMIT ?", [integer(last.parent), Value::Blob(last.name.to_vec()), integer(limit)])
            }]
        };
        let rows = self.query_at(name, request.version, query).await?.1.into_iter().flatten();
        let mut page = Metadata::default();
        let next = if reads_inodes {
            page.inodes.extend(rows.map(inode));
            let (parent, inode) = page.inodes.get(PAGE_ROWS - 1).map_or((1, 0), |it| (0, it.id));
            Entry { parent, name: Bytes::new(), inode }
        } else {
            page.entries.extend(rows.map(|mut it| Entry {
                parent: it.small(),
                name: it.bytes().into(),
                inode: it.small(),
            }));
            page.entries.get(PAGE_ROWS - 1).cloned().unwrap_or_default()
        };
        page.cursor = next.encode_to_vec().into();
        Ok(DirectoryOutcome::Metadata(page))
    }
}

fn inode(mut row: Row) -> Inode {
    Inode {
        id: row.small(),
        mode: row.small(),
        uid: row.small(),
        gid: row.small(),
        links: row.small(),
        size: row.size(),
        mtime: row.number().cast_signed(),
        ctime: row.number().cast_signed(),
        target: row.bytes().into(),
    }
}

/// Copies the parts of chunks that lie in a range. Missing bytes are zeros.
fn assemble(range: &FileRange, chunks: Vec<Row>) -> Bytes {
    let mut bytes = vec![0; range.length as usize];
    let distance =
        |from: u64, to: u64| usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX);
    for mut chunk in chunks {
        let (start, data) = (chunk.number() * u64::from(CHUNK_BYTES), chunk.bytes());
        let source = data.get(distance(start, range.offset)..).unwrap_or_default();
        let target = bytes.get_mut(distance(range.offset, start)..).unwrap_or_default();
        let length = source.len().min(target.len());
        target[..length].copy_from_slice(&source[..length]);
    }
    bytes.into()
}
