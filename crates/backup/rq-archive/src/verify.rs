//! Finds damaged files before a restore needs them.

use std::collections::BTreeMap;

use crate::{
    Archive, Catalog, Error, File,
    download::{Download, in_parallel},
    ltx::{Header, read::Decoder},
};

/// Of this many files of level 0 a restore test reads the end, in an object store.
const SAMPLED_FILES: usize = 500;

/// How much of each file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Only the index, which reveals truncation.
    Ends,
    /// The whole file.
    Whole,
    /// Like `Ends`, for a restore test. Skips files of other keys. In an object store, where every request is billed and
    /// uploads are atomic, it also skips all but a sample of level 0.
    Sample,
}

impl Catalog {
    /// Excludes the files that an earlier restore test found damaged, unless they have been repaired.
    pub fn remember(&mut self, damaged: &BTreeMap<String, String>) {
        let found = self.files.iter().filter_map(|file| {
            let reason = damaged.get(&file.name)?;
            // An operator may have put an intact copy back.
            let is_repaired =
                self.archive.index(file).and_then(|_| self.archive.read_whole(file)).is_ok();
            (!is_repaired).then(|| (file.name.clone(), reason.clone()))
        });
        self.exclude(found.collect::<Vec<_>>());
    }

    /// Reads all files, and records the damaged ones in [`Self::damaged`]. `progress` receives the size of each finished file.
    pub fn verify(&mut self, depth: Depth, progress: &mut dyn FnMut(u64)) -> Result<(), Error> {
        let (archive, mut damaged) = (&self.archive, Vec::new());
        let mut note = |file: &File, damage: Option<String>| {
            damaged.extend(damage.map(|reason| (file.name.clone(), reason)));
            progress(file.bytes);
        };
        // Large files are read one at a time, which bounds memory use.
        let is_small = |file: &File| file.bytes < 2 << 20;
        let is_sampled = depth == Depth::Sample && archive.store.provider().is_some();
        let step = if is_sampled { self.files.len().div_ceil(SAMPLED_FILES) } else { 1 };
        // Count from the newest file, so that each test reads others.
        let chosen = self
            .files
            .iter()
            .rev()
            .enumerate()
            .filter(|(age, file)| file.level > 0 || age % step == 0);
        let chosen: Vec<_> = chosen.map(|(_, file)| file).collect();
        for files in chosen.chunk_by(|one, next| is_small(one) && is_small(next)) {
            let found = in_parallel(files, |file| {
                let read = match depth {
                    Depth::Ends | Depth::Sample => archive.index(file).map(drop),
                    Depth::Whole => archive.read_whole(file).map(drop),
                };
                match read {
                    Err(Error::Damaged { reason, .. }) => Ok(Some(reason)),
                    Err(Error::Key(_)) if depth == Depth::Sample => Ok(None),
                    read => read.map(|()| None),
                }
            })?;
            files.iter().zip(found).for_each(|(file, damage)| note(file, damage));
        }
        if !damaged.is_empty() {
            // Files that were pruned meanwhile do not count as damaged.
            *self = self.archive.catalog()?;
            damaged.retain(|(name, _)| self.files.iter().any(|file| file.name == *name));
            self.exclude(damaged);
        }
        Ok(())
    }
}

impl Archive {
    /// Reads a file to its end, and returns its header if it is intact.
    pub(crate) fn read_whole(&self, file: &File) -> Result<Header, Error> {
        let mut input = Download::of(self, std::slice::from_ref(file), 0);
        let mut decoder = Decoder::begin(file, &mut input)?;
        while decoder.next()?.is_some() {}
        Ok(decoder.header)
    }
}
