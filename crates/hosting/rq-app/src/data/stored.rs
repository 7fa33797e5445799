//! Reads one directory from a backup or a restore point. Nothing in that database is trusted.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use rq_command::Context;
use rq_mount_protocol::{
    directory::{APPLICATION_ID, CHUNK_BYTES, Entry, FORMAT_VERSION, FileRange, FileType, Inode},
    sqlite_files::{Repair, Repairs, may_need_repair, ranges_to_examine},
};
use rq_recovery::{
    backup::{catalog, integrity::check_integrity, leftovers::ScratchDirectory},
    commands::restore::fetch::fetch_database,
};
use rq_sql::{Column, End, ErrorKind, ResultSink, Rights, SinkError, Statement, Value, ValueRef};
use rq_sqlite::{Query, Readers};
use rq_terminal::failure::{Exit, Failure};

use super::tree::{Contents, RANGE_BYTES, Tree};
use crate::cli::AppSource;

/// The time limit of one query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(300);

/// A directory in a temporary copy of its cluster's database.
pub(super) struct StoredDirectory {
    /// The name of the backup or restore point, for messages.
    pub(super) origin: String,
    pub(super) tree: Tree,
    pub(super) limit: u64,
    pub(super) local_patterns: Vec<String>,
    /// The deployment of a Compose project.
    pub(super) deployment: Option<rq_compose::Deployment>,
    /// The contents of the files that an export adds, by inode.
    pub(super) generated: HashMap<u32, Vec<u8>>,
    /// The number in the names of the tables.
    number: u32,
    readers: Readers,
}

impl StoredDirectory {
    /// Fetches and checks the source. Keep the returned scratch directory as long as files are read.
    pub(super) async fn fetch(
        context: &Context,
        source: &AppSource,
    ) -> Result<(ScratchDirectory, Self), Failure> {
        let (scratch, database, origin) =
            Box::pin(fetch_database(context, source.from.as_ref(), source.at.as_ref())).await?;
        check_integrity(&database, context.progress()).await?;
        let readers = Readers::of_file(&database, scratch.path())
            .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
        let mut stored = Self {
            origin,
            tree: Tree::default(),
            limit: 0,
            local_patterns: Vec::new(),
            deployment: None,
            generated: HashMap::new(),
            number: 0,
            readers,
        };
        let used = stored.find(&source.name)?;
        stored.tree = stored.read_tree(used)?;
        stored.repair()?;
        stored.deployment = stored.read_deployment()?;
        Ok((scratch, stored))
    }

    /// Reads the settings of the directory, and returns the space that it uses.
    fn find(&mut self, name: &str) -> Result<u64, Failure> {
        let header = "SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema WHERE type = 'view') FROM pragma_application_id, pragma_user_version";
        match self.query(header, [], |row| {
            Some((number::<i64>(row[0])?, number::<i64>(row[1])?, number::<i64>(row[2])?))
        })?[..]
        {
            [(id, version, 0)]
                if id == i64::from(APPLICATION_ID) && version == i64::from(FORMAT_VERSION) => {}
            [(id, ..)] if id == i64::from(APPLICATION_ID) => {
                return Err(Failure::new(
                    Exit::Incompatible,
                    format!(
                        "{} stores directories in an unknown format; upgrade rqctl",
                        self.origin
                    ),
                ));
            }
            _ => {
                return Err(Failure::new(
                    Exit::NotFound,
                    format!("{} contains no directories of applications", self.origin),
                ));
            }
        }
        let text = |value: ValueRef<'_>| String::from_utf8(bytes(value)?).ok();
        let sql = "SELECT name, number, quota, used, local FROM directory WHERE state = 'active' ORDER BY name";
        let rows = self.query(sql, [], |row| {
            Some((text(row[0])?, number(row[1])?, number(row[2])?, number(row[3])?, text(row[4])?))
        })?;
        let Some((_, number, limit, used, local)) = rows.iter().find(|it| it.0 == name) else {
            let names = rows
                .into_iter()
                .map(|it| it.0)
                .reduce(|list, next| format!("{list}, {next}"))
                .unwrap_or("none".to_owned());
            return Err(Failure::new(
                Exit::NotFound,
                format!("{} has no application {name}; it has {names}", self.origin),
            ));
        };
        (self.number, self.limit, self.local_patterns) =
            (*number, *limit, local.lines().map(str::to_owned).collect());
        Ok(*used)
    }

    fn read_deployment(&self) -> Result<Option<rq_compose::Deployment>, Failure> {
        if self
            .query("SELECT 1 FROM sqlite_schema WHERE name = 'deployment'", [], |_| Some(()))?
            .is_empty()
        {
            return Ok(None);
        }
        let sql =
            "SELECT document FROM deployment JOIN directory ON id = directory WHERE number = #";
        self.query(sql, [], |row| bytes(row[0]))?
            .first()
            .map(|document| rq_compose::Deployment::decode(document))
            .transpose()
    }

    fn read_tree(&self, used: u64) -> Result<Tree, Failure> {
        let inodes = self.query(
            "SELECT id, mode, uid, gid, nlink, size, mtime, ctime, target FROM inode_#",
            [],
            |row| {
                Some(Inode {
                    id: number(row[0])?,
                    mode: number(row[1])?,
                    uid: number(row[2])?,
                    gid: number(row[3])?,
                    links: number(row[4])?,
                    size: number(row[5])?,
                    mtime: number(row[6])?,
                    ctime: number(row[7])?,
                    target: bytes(row[8])?.into(),
                })
            },
        )?;
        let entries = self.query(
            "SELECT parent, name, inode FROM entry_# ORDER BY parent, name",
            [],
            |row| {
                Some(Entry {
                    parent: number(row[0])?,
                    name: bytes(row[1])?.into(),
                    inode: number(row[2])?,
                })
            },
        )?;
        let mut tree = Tree { inodes: inodes.into_iter().map(|it| (it.id, it)).collect(), entries };
        tree.check().map_err(|problem| self.damaged(problem))?;
        if tree.used() != used {
            return Err(self.damaged("the sizes of its files do not add up"));
        }
        // Deleted files that were still open are not part of the state.
        tree.inodes.retain(|_, it| it.links > 0);
        if tree.entries.iter().any(|it| !tree.inodes.contains_key(&it.inode)) {
            return Err(self.damaged("a name refers to a deleted file"));
        }
        Ok(tree)
    }

    /// Repairs SQLite's files, as a takeover does.
    fn repair(&mut self) -> Result<(), Failure> {
        let mut repairs = Repairs::default();
        for entry in self.tree.entries.iter().filter(|entry| may_need_repair(&entry.name)) {
            let inode = &self.tree.inodes[&entry.inode];
            if inode.file_type() == Some(FileType::Regular) {
                let [head, tail] =
                    ranges_to_examine(inode.id, inode.size).map(|range| self.read(range));
                repairs.examine(entry, inode.size, &head?, &tail?);
            }
        }
        let now = catalog::now().as_nanosecond().try_into().unwrap_or_default();
        let Tree { inodes, entries } = &mut self.tree;
        for repair in repairs.plan() {
            match repair {
                Repair::Touch(id) => inodes.entry(id).and_modify(|inode| inode.mtime = now),
                Repair::Truncate(id, size) => {
                    inodes.entry(id).and_modify(|inode| inode.size = size)
                }
                Repair::Remove(removed) => {
                    entries.retain(|entry| *entry != removed);
                    inodes
                        .entry(removed.inode)
                        .and_modify(|inode| inode.links = inode.links.saturating_sub(1))
                }
            };
        }
        inodes.retain(|_, inode| inode.links > 0);
        Ok(())
    }

    /// The ranges of a regular file that are not holes, in order.
    pub(super) fn data_ranges(&self, inode: &Inode) -> Result<Vec<FileRange>, Failure> {
        if self.generated.contains_key(&inode.id) {
            return Ok(super::tree::ranges(inode).collect());
        }
        let values = [
            u64::from(inode.id) << 32,
            inode.size.div_ceil(CHUNK_BYTES.into()),
            (RANGE_BYTES / CHUNK_BYTES).into(),
        ];
        let sql = "SELECT DISTINCT (id - ?1) / ?3 FROM chunk_# WHERE id >= ?1 AND id < ?1 + ?2 ORDER BY 1";
        self.query(sql, values.map(|value| Value::Integer(value.cast_signed())), |row| {
            let offset = number::<u64>(row[0])?.checked_mul(RANGE_BYTES.into())?;
            let length = inode.size.checked_sub(offset)?.min(RANGE_BYTES.into()).try_into().ok()?;
            Some(FileRange { inode: inode.id, offset, length })
        })
    }

    fn damaged(&self, problem: &str) -> Failure {
        Failure::new(
            Exit::Invalid,
            format!(
                "the directory in {} is damaged: {problem}; use another backup or restore point",
                self.origin
            ),
        )
    }

    /// Runs a query in which `#` means the number of the tables.
    fn query<T>(
        &self,
        sql: &str,
        values: impl IntoIterator<Item = Value>,
        parse: impl Fn(&[ValueRef<'_>]) -> Option<T>,
    ) -> Result<Vec<T>, Failure> {
        let statements = &[Statement::with(sql.replace('#', &self.number.to_string()), values)];
        let query = Query {
            deadline: Some(Instant::now() + QUERY_TIMEOUT),
            ..Query::new(statements, &Rights::Unrestricted)
        };
        let mut sink = ParsedRows { parse, rows: Vec::new(), error: None };
        self.readers.query(&query, &mut sink).map_err(|error| self.damaged(&error.to_string()))?;
        sink.error.map_or(Ok(sink.rows), |error| Err(self.damaged(&error)))
    }
}

impl Contents for StoredDirectory {
    fn read(&self, range: FileRange) -> Result<Vec<u8>, Failure> {
        if let Some(contents) = self.generated.get(&range.inode) {
            let start = usize::try_from(range.offset).unwrap_or(usize::MAX);
            return Ok(contents.iter().skip(start).take(range.length as usize).copied().collect());
        }
        let skipped = u32::try_from(range.offset % u64::from(CHUNK_BYTES)).unwrap_or_default();
        let length = skipped + range.length;
        let first = u64::from(range.inode) << 32 | (range.offset / u64::from(CHUNK_BYTES));
        let values = [first.cast_signed(), length.div_ceil(CHUNK_BYTES).into()].map(Value::Integer);
        let sql = "SELECT id - ?1, data FROM chunk_# WHERE id >= ?1 AND id < ?1 + ?2";
        let mut contents = vec![0; length as usize];
        for (index, data) in
            self.query(sql, values, |row| Some((number(row[0])?, bytes(row[1])?)))?
        {
            let target = contents.chunks_mut(CHUNK_BYTES as usize).nth(index).unwrap_or_default();
            let length = target.len().min(data.len());
            target[..length].copy_from_slice(&data[..length]);
        }
        contents.drain(..skipped as usize);
        Ok(contents)
    }
}

fn number<T: TryFrom<i64>>(value: ValueRef<'_>) -> Option<T> {
    if let ValueRef::Integer(it) = value { it.try_into().ok() } else { None }
}

fn bytes(value: ValueRef<'_>) -> Option<Vec<u8>> {
    if let ValueRef::Blob(it) | ValueRef::Text(it) = value { Some(it.to_vec()) } else { None }
}

/// Collects the rows of one statement.
struct ParsedRows<F, T> {
    parse: F,
    rows: Vec<T>,
    error: Option<String>,
}

impl<F: Fn(&[ValueRef<'_>]) -> Option<T>, T> ResultSink for ParsedRows<F, T> {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let invalid = || SinkError {
            kind: ErrorKind::Value,
            message: "a value has the wrong type, or is out of range".to_owned(),
        };
        (self.parse)(row).map(|it| self.rows.push(it)).ok_or_else(invalid)
    }

    fn end(&mut self, end: End, _: Duration) {
        if let End::Error(error) = end {
            self.error = Some(error.message);
        }
    }

    fn reset(&mut self) {
        self.rows.clear();
    }
}
