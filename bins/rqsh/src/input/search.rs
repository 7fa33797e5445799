//! Provides the history to the line editor. Ctrl-R is case-insensitive, like SQL, and also finds entries that other
//! shells added after this one started. ↑ does not: it would offer a statement that was meant for another window.
//!
//! The line editor assumes a fixed length, so slots are reserved for those entries. They lie between the entries loaded
//! at startup and those typed here, and always before the newest entry.

use std::{
    cell::{Cell, RefCell},
    collections::HashSet,
    path::{Path, PathBuf},
};

use rustyline::{
    Result,
    history::{History, MemHistory, SearchDirection, SearchResult},
};

use crate::history;

/// The number of slots reserved for entries from other shells.
const RESERVED_SLOTS: usize = 1000;

/// The history entries of this shell and of other shells.
pub(super) struct SharedHistory {
    /// The entries loaded at startup, and those typed here.
    own: MemHistory,
    /// How many entries were typed here.
    typed: usize,
    /// The file that all shells share.
    file: Option<PathBuf>,
    /// The file's length when it was last read.
    length: Cell<u64>,
    /// The entries that other shells added, oldest first.
    others: RefCell<Vec<String>>,
    /// The last search for a prefix that has found nothing. Each typed character repeats it with a longer one.
    miss: RefCell<Option<(String, usize, SearchDirection)>>,
}

impl SharedHistory {
    pub(super) fn new(own: MemHistory) -> Self {
        let (length, others, miss) = Default::default();
        Self { own, typed: 0, file: None, length, others, miss }
    }

    /// Reads the file again if it has changed.
    fn load_other_entries(&self) {
        let Some(file) = &self.file else { return };
        let length = file.metadata().map_or(0, |data| data.len());
        if self.length.replace(length) == length {
            return;
        }
        let mut seen: HashSet<String> = self.own.into_iter().cloned().collect();
        let texts = history::read(file).unwrap_or_default().into_iter().map(|entry| entry.text);
        let mut others: Vec<_> =
            texts.rev().filter(|text| seen.insert(text.clone())).take(RESERVED_SLOTS).collect();
        others.reverse();
        self.others.replace(others);
    }

    /// Finds the first entry, from index `start` in `direction`, for which `position` returns a match.
    fn find(
        &self,
        (start, direction): (usize, SearchDirection),
        others: &[String],
        position: impl Fn(&str) -> Option<usize>,
    ) -> Option<SearchResult<'static>> {
        let first_place = self.own.len().saturating_sub(self.typed.max(1));
        let found = |idx: usize| {
            let text = match idx.checked_sub(first_place) {
                None => &self.own[idx],
                Some(RESERVED_SLOTS..) if idx - RESERVED_SLOTS < self.own.len() => {
                    &self.own[idx - RESERVED_SLOTS]
                }
                Some(place) => others.get(place)?,
            };
            Some(SearchResult { pos: position(text)?, entry: text.clone().into(), idx })
        };
        match direction {
            SearchDirection::Forward => (start..self.len()).find_map(found),
            SearchDirection::Reverse => (0..=start).rev().find_map(found),
        }
    }
}

impl History for SharedHistory {
    fn search(
        &self,
        term: &str,
        start: usize,
        direction: SearchDirection,
    ) -> Result<Option<SearchResult<'_>>> {
        self.load_other_entries();
        let term = term.to_ascii_lowercase();
        let position = |text: &str| text.to_ascii_lowercase().find(&term);
        Ok(self
            .find((start, direction), &self.others.borrow(), position)
            .filter(|_| !term.is_empty()))
    }

    fn starts_with(
        &self,
        term: &str,
        start: usize,
        direction: SearchDirection,
    ) -> Result<Option<SearchResult<'_>>> {
        if let Some((prefix, from, way)) = &*self.miss.borrow()
            && (*from, *way) == (start, direction)
            && term.starts_with(prefix)
        {
            return Ok(None);
        }
        let found =
            self.find((start, direction), &[], |text| text.starts_with(term).then_some(term.len()));
        self.miss.replace(found.is_none().then(|| (term.to_owned(), start, direction)));
        Ok(found)
    }

    fn get(&self, index: usize, direction: SearchDirection) -> Result<Option<SearchResult<'_>>> {
        Ok(self.find((index, direction), &[], |_| Some(0)))
    }

    fn add(&mut self, line: &str) -> Result<bool> {
        self.add_owned(line.to_owned())
    }

    fn add_owned(&mut self, line: String) -> Result<bool> {
        self.miss.take();
        self.own.add_owned(line).inspect(|is_added| self.typed += usize::from(*is_added))
    }

    fn len(&self) -> usize {
        self.own.len().max(1) + RESERVED_SLOTS
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn set_max_len(&mut self, length: usize) -> Result<()> {
        self.own.set_max_len(length)
    }

    fn ignore_dups(&mut self, yes: bool) -> Result<()> {
        self.own.ignore_dups(yes)
    }

    fn ignore_space(&mut self, yes: bool) {
        self.own.ignore_space(yes);
    }

    /// Does nothing: [`history::record`] writes each entry at once.
    fn save(&mut self, _: &Path) -> Result<()> {
        Ok(())
    }

    /// See [`Self::save`].
    fn append(&mut self, _: &Path) -> Result<()> {
        Ok(())
    }

    /// A file that cannot be read counts as empty.
    fn load(&mut self, path: &Path) -> Result<()> {
        self.miss.take();
        self.file = Some(path.to_owned());
        let entries = history::read(path).unwrap_or_default();
        entries.into_iter().try_for_each(|entry| self.own.add_owned(entry.text).map(drop))
    }

    fn clear(&mut self) -> Result<()> {
        (self.typed, self.file, self.length, self.others) = Default::default();
        self.own.clear()
    }
}
