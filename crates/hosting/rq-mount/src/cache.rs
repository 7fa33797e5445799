//! The mount's copy in its cache directory; [`rq_supervisor::cache`] lists the files.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::PathBuf,
};

use rq_mount_protocol::{KnownWrites, Leases, Position};
use rq_supervisor::cache::{COPY, CacheDirectory, create_private, open};

/// The file `last-change`. Unlike the stored position, it is written before each commit is acknowledged.
pub(crate) struct ChangeRecord {
    file: File,
    position: Position,
    decision_ms: i64,
    term_start_ms: i64,
}

impl ChangeRecord {
    pub(crate) fn record_change(&mut self, position: Position) {
        self.position = position;
        let Self { position: Position { term, index }, decision_ms, term_start_ms, .. } = *self;
        let text = format!("{term:20} {index:20} {decision_ms:20} {term_start_ms:20}\n");
        drop(self.file.write_all_at(text.as_bytes(), 0));
    }

    pub(crate) fn record_times(&mut self, decision_ms: i64, term_start_ms: i64) {
        if decision_ms > self.decision_ms || term_start_ms > self.term_start_ms {
            self.decision_ms = self.decision_ms.max(decision_ms);
            self.term_start_ms = self.term_start_ms.max(term_start_ms);
            self.record_change(self.position);
        }
    }
}

/// A cache directory.
#[derive(Clone, Debug)]
pub(crate) struct Cache(pub(crate) PathBuf);

impl Cache {
    pub(crate) fn directory(&self) -> CacheDirectory {
        CacheDirectory(self.0.clone())
    }

    pub(crate) fn copy(&self) -> PathBuf {
        self.0.join(COPY)
    }

    /// The path of the database, or of the companion with this suffix.
    pub(crate) fn database(&self, suffix: &str) -> PathBuf {
        self.copy().join(format!("db.sqlite{suffix}"))
    }

    /// Opens or creates the database, or the companion with this suffix.
    pub(crate) fn open(&self, suffix: &str) -> io::Result<File> {
        open(&self.database(suffix))
    }

    /// The ID of the cluster that the copy belongs to.
    pub(crate) fn cluster(&self) -> Option<String> {
        Some(fs::read_to_string(self.copy().join("cluster")).ok()?.trim().to_owned())
    }

    /// Makes the copy belong to a cluster. A copy of another cluster, or one that is ahead of the cluster, may hold
    /// the only record of acknowledged writes: it is moved, and its new path is returned.
    pub(crate) fn claim(&self, leases: &Leases) -> io::Result<Option<PathBuf>> {
        let cluster = &leases.cluster;
        let label = self.copy().join("cluster");
        let is_behind =
            self.position().is_none_or(|(position, _)| position.index <= leases.commit_index);
        if is_behind
            && !leases.lacks_known_writes
            && fs::read_to_string(&label).is_ok_and(|id| id.trim() == cluster)
        {
            return Ok(None);
        }
        let mut names = (1..u32::MAX).map(|number| self.0.join(format!("rq-set-aside-{number}")));
        let aside = names.find(|path| !path.exists()).filter(|_| self.database("").exists());
        if let Some(aside) = &aside {
            fs::rename(self.copy(), aside)?;
        }
        create_private(&self.copy())?;
        let mut file = File::create(label)?;
        writeln!(file, "{cluster}")?;
        file.sync_all()?;
        Ok(aside.map(|directory| directory.join("db.sqlite")))
    }

    /// The stored position, and the checksum that the copy had there.
    pub(crate) fn position(&self) -> Option<(Position, u64)> {
        self.read_numbers("position").map(|(position, [checksum])| (position, checksum))
    }

    /// The newest writes of the copy, if there is one. A cache of 0.3.0 has only a position.
    pub(crate) fn known_writes(&self) -> Option<KnownWrites> {
        let (position, [decision_ms, term_start_ms]) =
            self.read_numbers("last-change").or_else(|| Some((self.position()?.0, [0; 2])))?;
        Some(KnownWrites {
            cluster: self.cluster()?,
            position,
            decision_ms: decision_ms.try_into().ok()?,
            term_start_ms: term_start_ms.try_into().ok()?,
            are_missing: false,
            path: self.database("").display().to_string(),
            ..KnownWrites::default()
        })
    }

    pub(crate) fn change_record(&self) -> io::Result<ChangeRecord> {
        let KnownWrites { position, decision_ms, term_start_ms, .. } =
            self.known_writes().unwrap_or_default();
        Ok(ChangeRecord {
            file: open(&self.copy().join("last-change"))?,
            position,
            decision_ms,
            term_start_ms,
        })
    }

    fn read_numbers<const N: usize>(&self, name: &str) -> Option<(Position, [u64; N])> {
        let text = fs::read_to_string(self.copy().join(name)).ok()?;
        let mut numbers = text.split_whitespace().map_while(|word| word.parse().ok());
        let position = Position { term: numbers.next()?, index: numbers.next()? };
        Some((position, numbers.take(N).collect::<Vec<_>>().try_into().ok()?))
    }

    /// Stores the position. If that fails, the next start compares the pages instead.
    pub(crate) fn store_position(&self, Position { term, index }: Position, checksum: u64) {
        let text = format!("{term:20} {index:20} {checksum:20}\n");
        drop(
            open(&self.copy().join("position")).and_then(|it| it.write_all_at(text.as_bytes(), 0)),
        );
    }
}
