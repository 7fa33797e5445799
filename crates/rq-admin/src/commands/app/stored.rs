//! Reads one directory from a backup or a restore point. Nothing in that database is trusted.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_archive::At;
use rq_mount_protocol::directory::{
    APPLICATION_ID, CHUNK_BYTES, Entry, FORMAT_VERSION, FileRange, Inode,
};
use rq_sql::{Column, End, ErrorKind, ResultSink, SinkError, Statement, Value, ValueRef};
use rq_sqlite::{Query, Readers};
use rq_terminal::failure::{Exit, Failure};

use super::tree::{Contents, Tree};
use crate::{
    Context,
    backup::{
        input::BackupInput,
        integrity::{check_integrity, scratch, write_database},
        leftovers::ScratchDirectory,
        spool::in_thread,
    },
    cli::{AppSource, ArchiveUrl},
    commands::{
        archive::{
            restore::choose,
            store::{list, location, with},
        },
        backup::save_unchecked,
    },
    signals::unless_stopped,
};

/// The time limit of one query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(300);

/// A directory in a temporary copy of its cluster's database.
pub(super) struct StoredDirectory {
    /// The name of the backup or restore point, for messages.
    pub(super) origin: String,
    pub(super) tree: Tree,
    pub(super) limit: u64,
    pub(super) local_patterns: Vec<String>,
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
        let opening = async {
            let (scratch, database, origin) = Box::pin(fetch_database(context, source)).await?;
            check_integrity(&database, context.progress()).await?;
            let readers = Readers::of_file(&database, scratch.path())
                .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
            let mut stored = Self {
                origin,
                tree: Tree::default(),
                limit: 0,
                local_patterns: Vec::new(),
                number: 0,
                readers,
            };
            let used = stored.find(&source.name)?;
            stored.tree = stored.read_tree(used)?;
            Ok((scratch, stored))
        };
        unless_stopped(opening, "nothing was changed").await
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
            statements,
            deadline: Some(Instant::now() + QUERY_TIMEOUT),
            ..Query::default()
        };
        let mut sink = ParsedRows { parse, rows: Vec::new(), error: None };
        self.readers.query(&query, &mut sink).map_err(|error| self.damaged(&error.to_string()))?;
        sink.error.map_or(Ok(sink.rows), |error| Err(self.damaged(&error)))
    }
}

impl Contents for StoredDirectory {
    fn read(&self, range: FileRange) -> Result<Vec<u8>, Failure> {
        let first = u64::from(range.inode) << 32 | (range.offset / u64::from(CHUNK_BYTES));
        let values =
            [first.cast_signed(), range.length.div_ceil(CHUNK_BYTES).into()].map(Value::Integer);
        let sql = "SELECT id - ?1, data FROM chunk_# WHERE id >= ?1 AND id < ?1 + ?2";
        let mut contents = vec![0; range.length as usize];
        for (index, data) in
            self.query(sql, values, |row| Some((number(row[0])?, bytes(row[1])?)))?
        {
            let target = contents.chunks_mut(CHUNK_BYTES as usize).nth(index).unwrap_or_default();
            let length = target.len().min(data.len());
            target[..length].copy_from_slice(&data[..length]);
        }
        Ok(contents)
    }
}

/// Writes the source to a scratch directory. Also returns the path of the database, and its name in messages.
async fn fetch_database(
    context: &Context,
    source: &AppSource,
) -> Result<(ScratchDirectory, PathBuf, String), Failure> {
    let from = match (&source.from, &source.at) {
        (Some(from), _) => context.locate(from),
        (None, Some(_)) => location(context, None)
            .await
            .map_err(|it| Failure { message: format!("{} with --from", it.message), ..it })?
            .into(),
        (None, None) => {
            let scratch = scratch()?;
            let database =
                save_unchecked(context, &context.client()?, scratch.path().to_owned()).await?;
            return Ok((scratch, database, "the cluster".to_owned()));
        }
    };
    let at = match &source.at {
        Some(text) => Some(restore_point(context, &from, text).await?),
        None => None,
    };
    if let Some(point) = choose(context, &from, at, at.is_some()).await? {
        let (scratch, database) = point.fetch(context).await?;
        return Ok((scratch, database, point.placeholder().described()));
    }
    let (mut input, scratch) = (BackupInput::open_newest(context, &from, at).await?, scratch()?);
    let (origin, database) = (input.described(), scratch.path().join("database"));
    let writing = in_thread(move |_| {
        write_database(&input.name, input.kind, &mut input.reader, &database).map(|()| database)
    });
    Ok((scratch, writing.await??, origin))
}

/// Interprets `--at` as a restore point, or else as the name of a hold.
async fn restore_point(context: &Context, archive: &Path, text: &str) -> Result<At, Failure> {
    let advice = match text.parse() {
        Ok(at) => return Ok(at),
        Err(advice) => advice,
    };
    let holds = match list(context, &ArchiveUrl { url: Some(archive.display().to_string()) }).await
    {
        Err(failure) if failure.exit == Exit::NotFound || archive.is_file() => Vec::new(),
        catalog => with(&catalog?, |it| it.archive.holds()).await?,
    };
    match holds.into_iter().find(|it| it.name == text) {
        Some(hold) => Ok(hold.txid.map_or(At::Time(hold.placed), At::Txid)),
        None => Err(Failure::new(
            Exit::Usage,
            format!("--at: {text} is neither a hold nor a restore point: {advice}"),
        )),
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
