//! Finds the files of the history at startup. Files that a node did not create are never removed.

use std::io;

use rq_history::WriteId;
use rq_storage::DirectoryEntry;
use rq_sync::lock;

use super::{History, Segment};

/// What a file of the history is, according to its name.
#[derive(Clone, Copy, PartialEq)]
enum FileKind {
    /// Names the member whose records the directory holds.
    Marker(u64),
    Segment {
        first: u64,
        is_sealed: bool,
    },
    Rows(WriteId),
    Partial,
}

impl FileKind {
    fn of(entry: &DirectoryEntry) -> Option<Self> {
        let (stem, extension) = entry.name.rsplit_once('.').filter(|_| !entry.is_directory)?;
        match extension {
            "member" if stem.len() == 16 => u64::from_str_radix(stem, 16).ok().map(Self::Marker),
            "journal" | "segment" => {
                Some(Self::Segment { first: stem.parse().ok()?, is_sealed: extension == "segment" })
            }
            "rows" => stem.parse().ok().map(Self::Rows),
            "partial" => stem.parse::<u64>().ok().map(|_| Self::Partial),
            _ => None,
        }
    }

    fn is_marker(self) -> bool {
        matches!(self, Self::Marker(_))
    }
}

impl History {
    pub(super) fn list_files(&self, raft_id: u64, applied: u64) -> io::Result<()> {
        let mut found = Vec::new();
        if self.files.exists(&self.directory)? {
            let entries = self.files.list(&self.directory)?.into_iter();
            found.extend(entries.filter_map(|entry| Some((FileKind::of(&entry)?, entry))));
        }
        if self.is_enabled() && found.iter().any(|(kind, _)| *kind == FileKind::Marker(raft_id)) {
            return self.adopt(found, applied);
        }
        if found.iter().any(|(kind, _)| kind.is_marker()) {
            // The marker goes last, so that an interrupted removal is resumed.
            found.sort_by_key(|(kind, _)| kind.is_marker());
            found.iter().try_for_each(|(_, entry)| self.files.remove(&entry.path))?;
            if !self.is_enabled() {
                // This fails if the directory has other files.
                drop(std::fs::remove_dir(&self.directory));
            }
        } else if self.is_enabled() && !found.is_empty() {
            let aside = self.directory.with_extension(format!("moved-{applied}"));
            self.files.rename(&self.directory, &aside)?;
            tracing::warn!(
                component = "history",
                "{} was renamed to {}, because its files could be mistaken for the history of writes",
                self.directory.display(),
                aside.display()
            );
        }
        if self.is_enabled() {
            if !self.files.exists(&self.directory)? {
                self.files.create_directory(&self.directory)?;
            }
            self.files.create(&self.path(format_args!("{raft_id:016x}"), "member"))?;
            self.files.sync_directory(&self.directory)?;
        }
        Ok(())
    }

    /// Keeps the records of the entries that the database holds.
    fn adopt(&self, found: Vec<(FileKind, DirectoryEntry)>, applied: u64) -> io::Result<()> {
        let mut state = lock(&self.state);
        for (kind, entry) in found {
            let length = || self.files.open(&entry.path)?.length();
            match kind {
                FileKind::Marker(_) => {}
                FileKind::Segment { first, is_sealed } if first <= applied => {
                    // If both files exist, sealing was interrupted, and is repeated.
                    let segment = state
                        .segments
                        .entry(first)
                        .or_insert(Segment { is_sealed, ..Segment::default() });
                    segment.is_sealed &= is_sealed;
                    segment.bytes += length()?;
                }
                FileKind::Rows(id) if id.index <= applied => {
                    state.large_writes.insert(id, length()?);
                }
                _ => self.remove(&entry.path),
            }
        }
        Ok(())
    }
}
