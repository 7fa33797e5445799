//! Records what a simulated power cut could undo: the effects on files since each was last synced.
//!
//! Stores the previous content of 512-byte sectors, the unit a disk writes as a whole. After a simulated crash the
//! caller chooses which effects survive; what was synced always does. Only simulations use this; memory is proportional
//! to what is unsynced.

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

/// The size in bytes of a sector.
const SECTOR: u64 = 512;

/// An effect that no sync has made durable yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnsyncedEffect<'a> {
    /// The affected file.
    pub path: &'a Path,
    /// The part of the file that a power cut would lose.
    pub part: FilePart,
}

/// The part of a file that an [`UnsyncedEffect`] concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FilePart {
    /// The new content of the 512-byte sector with this number.
    Sector(u64),
    /// The new length of the file.
    Length,
    /// The creation of the file.
    Creation,
    /// The deletion of the file.
    Deletion,
    /// The rename of the file over its predecessor.
    Renaming,
}

/// The unsynced effects on all files of one simulated disk.
#[derive(Debug, Default)]
pub(super) struct UnsyncedFiles {
    files: HashMap<PathBuf, Changes>,
}

/// The unsynced effects on one file.
#[derive(Debug, Default)]
struct Changes {
    created: bool,
    /// The content at the moment of a deletion that was not synced.
    deleted: Option<Vec<u8>>,
    /// The name the file had before, and the content of the file it replaced.
    renamed: Option<(PathBuf, Vec<u8>)>,
    /// The length at the last sync.
    synced_length: u64,
    /// The content of each changed sector at the last sync. It is shorter than a sector at the end of the file, and
    /// empty beyond it.
    before: BTreeMap<u64, Vec<u8>>,
    /// Whether a sync of these changes has failed.
    lost: bool,
}

impl UnsyncedFiles {
    /// Records that a file is being created.
    pub(super) fn create(&mut self, path: &Path) {
        self.files.insert(path.to_owned(), Changes { created: true, ..Changes::default() });
    }

    /// Records that a file was synced, which also makes its creation durable (SQLite ensures that for journals and
    /// WALs).
    pub(super) fn sync(&mut self, path: &Path) {
        if self.files.get(path).is_some_and(|changes| !changes.lost) {
            self.files.remove(path);
        }
    }

    /// Records that a sync failed. The data it covered never becomes durable, even if a later sync succeeds.
    pub(super) fn fail_sync(&mut self, path: &Path) {
        if let Some(changes) = self.files.get_mut(path) {
            changes.lost = true;
        }
    }

    /// Reverts the data that failed syncs have lost. No connection may be open.
    pub(super) fn lose_failed(&mut self) -> io::Result<()> {
        let failed = self.files.extract_if(|_, changes| changes.lost);
        for (path, changes) in failed.collect::<Vec<_>>() {
            lose_of_file(&path, &changes, &mut |_| false)?;
        }
        Ok(())
    }

    /// Records that the directory was synced, which makes creations, deletions and renames permanent.
    pub(super) fn sync_directory(&mut self) {
        for changes in self.files.values_mut() {
            changes.created = false;
            changes.deleted = None;
            changes.renamed = None;
        }
    }

    /// Records that a durable file is about to be renamed over another durable file.
    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let renamed = Some((from.to_owned(), fs::read(to)?));
        let synced_length = fs::metadata(from)?.len();
        let changes = Changes { renamed, synced_length, ..Changes::default() };
        self.files.insert(to.to_owned(), changes);
        Ok(())
    }

    /// Records that bytes `from..to` of a file of `length` bytes are about to change. `read` reads the current content.
    pub(super) fn change(
        &mut self,
        path: &Path,
        from: u64,
        to: u64,
        length: u64,
        mut read: impl FnMut(u64, &mut [u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let changes = self
            .files
            .entry(path.to_owned())
            .or_insert_with(|| Changes { synced_length: length, ..Changes::default() });
        for sector in from / SECTOR..to.div_ceil(SECTOR) {
            if changes.before.contains_key(&sector) {
                continue;
            }
            let start = sector * SECTOR;
            let end = (start + SECTOR).min(length).min(changes.synced_length).max(start);
            let mut bytes = vec![0; usize::try_from(end - start).unwrap_or_default()];
            if !bytes.is_empty() {
                read(start, &mut bytes)?;
            }
            changes.before.insert(sector, bytes);
        }
        Ok(())
    }

    /// Records that a file is about to be deleted; `durably` is set if the directory is synced too.
    pub(super) fn delete(&mut self, path: &Path, durably: bool) -> io::Result<()> {
        let was_created = self.files.get(path).is_some_and(|changes| changes.created);
        if durably || was_created {
            self.files.remove(path);
            return Ok(());
        }
        let content = match fs::read(path) {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(error),
        };
        let length = content.len() as u64;
        let changes = self
            .files
            .entry(path.to_owned())
            .or_insert_with(|| Changes { synced_length: length, ..Changes::default() });
        changes.deleted = Some(content);
        Ok(())
    }

    /// Reverts each effect that `survives` does not select, in a fixed order. No connection may be open.
    pub(super) fn lose(
        &mut self,
        survives: &mut dyn FnMut(&UnsyncedEffect<'_>) -> bool,
    ) -> io::Result<()> {
        let mut files: Vec<_> = self.files.drain().collect();
        files.sort_by(|left, right| left.0.cmp(&right.0));
        for (path, changes) in files {
            let mut survives = |effect: &UnsyncedEffect<'_>| !changes.lost && survives(effect);
            lose_of_file(&path, &changes, &mut survives)?;
        }
        Ok(())
    }
}

fn lose_of_file(
    path: &Path,
    changes: &Changes,
    survives: &mut dyn FnMut(&UnsyncedEffect<'_>) -> bool,
) -> io::Result<()> {
    if let Some((before, replaced)) = &changes.renamed
        && !survives(&UnsyncedEffect { path, part: FilePart::Renaming })
    {
        fs::rename(path, before)?;
        return fs::write(path, replaced);
    }
    if let Some(content) = &changes.deleted {
        if path.exists() || survives(&UnsyncedEffect { path, part: FilePart::Deletion }) {
            return Ok(());
        }
        fs::write(path, content)?;
    }
    if changes.created && !survives(&UnsyncedEffect { path, part: FilePart::Creation }) {
        return match fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
    }
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    lose_content(&file, path, changes, survives)
}

fn lose_content(
    file: &File,
    path: &Path,
    changes: &Changes,
    survives: &mut dyn FnMut(&UnsyncedEffect<'_>) -> bool,
) -> io::Result<()> {
    let length = file.metadata()?.len();
    let surviving_length = if length == changes.synced_length
        || survives(&UnsyncedEffect { path, part: FilePart::Length })
    {
        length
    } else {
        changes.synced_length
    };
    file.set_len(surviving_length)?;
    for (&sector, before) in &changes.before {
        let start = sector * SECTOR;
        if start >= surviving_length {
            continue;
        }
        // If a truncation is lost, the truncated data was never overwritten and is still there.
        let was_cut = start >= length;
        if !was_cut && survives(&UnsyncedEffect { path, part: FilePart::Sector(sector) }) {
            continue;
        }
        let sector_bytes =
            usize::try_from((surviving_length - start).min(SECTOR)).unwrap_or_default();
        let mut bytes = before.clone();
        bytes.resize(sector_bytes, 0);
        file.write_all_at(&bytes, start)?;
    }
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes through a plain file the way the fault VFS does.
    fn write(unsynced: &mut UnsyncedFiles, path: &Path, offset: u64, bytes: &[u8]) {
        let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
        let length = file.metadata().unwrap().len();
        let end = offset + bytes.len() as u64;
        unsynced
            .change(path, offset, end, length, |from, buffer| file.read_exact_at(buffer, from))
            .unwrap();
        file.write_all_at(bytes, offset).unwrap();
    }

    fn truncate(unsynced: &mut UnsyncedFiles, path: &Path, to: u64) {
        let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
        let length = file.metadata().unwrap().len();
        unsynced
            .change(path, to, length, length, |from, buffer| file.read_exact_at(buffer, from))
            .unwrap();
        file.set_len(to).unwrap();
    }

    fn file_with(bytes: &[u8]) -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, bytes).unwrap();
        (directory, path)
    }

    #[test]
    fn losing_everything_gives_the_last_synced_content() {
        let (_directory, path) = file_with(&[1; 1300]);
        let mut unsynced = UnsyncedFiles::default();
        write(&mut unsynced, &path, 500, &[2; 100]);
        write(&mut unsynced, &path, 500, &[3; 2000]);
        truncate(&mut unsynced, &path, 40);
        write(&mut unsynced, &path, 0, &[4; 700]);
        unsynced.lose(&mut |_| false).unwrap();
        assert_eq!(fs::read(&path).unwrap(), [1; 1300]);
    }

    #[test]
    fn keeping_everything_changes_nothing() {
        let (_directory, path) = file_with(&[1; 1300]);
        let mut unsynced = UnsyncedFiles::default();
        write(&mut unsynced, &path, 500, &[3; 2000]);
        truncate(&mut unsynced, &path, 1000);
        let before = fs::read(&path).unwrap();
        unsynced.lose(&mut |_| true).unwrap();
        assert_eq!(fs::read(&path).unwrap(), before);
    }

    #[test]
    fn sectors_are_lost_one_by_one_and_synced_ones_never() {
        let (_directory, path) = file_with(&[1; 2048]);
        let mut unsynced = UnsyncedFiles::default();
        write(&mut unsynced, &path, 0, &[2; 512]);
        unsynced.sync(&path);
        write(&mut unsynced, &path, 512, &[3; 1024]);
        unsynced.lose(&mut |effect| effect.part == FilePart::Sector(2)).unwrap();
        let expected = [[2; 512], [1; 512], [3; 512], [1; 512]].concat();
        assert_eq!(fs::read(&path).unwrap(), expected);
    }

    #[test]
    fn a_later_sync_does_not_recover_data_lost_by_a_failed_one() {
        for at_once in [false, true] {
            let (_directory, path) = file_with(&[1; 2048]);
            let mut unsynced = UnsyncedFiles::default();
            write(&mut unsynced, &path, 0, &[2; 512]);
            unsynced.fail_sync(&path);
            write(&mut unsynced, &path, 512, &[3; 512]);
            unsynced.sync(&path);
            if at_once {
                unsynced.lose_failed().unwrap();
            }
            unsynced.lose(&mut |_| true).unwrap();
            assert_eq!(fs::read(&path).unwrap(), [1; 2048]);
        }
    }

    #[test]
    fn growth_can_survive_without_its_content() {
        let (_directory, path) = file_with(&[1; 512]);
        let mut unsynced = UnsyncedFiles::default();
        write(&mut unsynced, &path, 512, &[2; 512]);
        unsynced.lose(&mut |effect| effect.part == FilePart::Length).unwrap();
        assert_eq!(fs::read(&path).unwrap(), [[1; 512], [0; 512]].concat());
    }

    #[test]
    fn an_unsynced_creation_and_deletion_can_be_undone() {
        let (directory, path) = file_with(&[7; 10]);
        let mut unsynced = UnsyncedFiles::default();
        unsynced.delete(&path, false).unwrap();
        fs::remove_file(&path).unwrap();
        let created = directory.path().join("created");
        unsynced.create(&created);
        fs::write(&created, [1]).unwrap();
        unsynced.lose(&mut |_| false).unwrap();
        assert_eq!(fs::read(&path).unwrap(), [7; 10]);
        assert!(!created.exists());
    }

    #[test]
    fn an_unsynced_renaming_can_be_undone_and_a_synced_one_never() {
        for (synced, expected) in [(false, [7; 10]), (true, [8; 10])] {
            let (directory, path) = file_with(&[7; 10]);
            let before = directory.path().join("before");
            fs::write(&before, [8; 10]).unwrap();
            let mut unsynced = UnsyncedFiles::default();
            unsynced.rename(&before, &path).unwrap();
            fs::rename(&before, &path).unwrap();
            if synced {
                unsynced.sync_directory();
            }
            unsynced.lose(&mut |_| false).unwrap();
            assert_eq!(fs::read(&path).unwrap(), expected);
            assert_eq!(before.exists(), !synced);
        }
    }
}
