//! Makes Ctrl-R ignore case, as SQL does.
//!
//! The line editor has a feature for that, but it would change hints too, and compile a regular expression for each key.

use std::path::Path;

use rustyline::{
    Result,
    history::{History, MemHistory, SearchDirection, SearchResult},
};

/// The line editor's history with another search.
pub(super) struct AnyCase(pub(super) MemHistory);

impl History for AnyCase {
    fn search(
        &self,
        term: &str,
        start: usize,
        direction: SearchDirection,
    ) -> Result<Option<SearchResult<'_>>> {
        let term = term.to_ascii_lowercase();
        let found = |index| {
            let entry = self.get(index, direction).ok()??;
            let pos = entry.entry.to_ascii_lowercase().find(&term)?;
            Some(SearchResult { pos, ..entry })
        };
        Ok(match direction {
            _ if term.is_empty() => None,
            SearchDirection::Forward => (start..self.len()).find_map(found),
            SearchDirection::Reverse => (0..=start).rev().find_map(found),
        })
    }

    fn starts_with(
        &self,
        term: &str,
        start: usize,
        direction: SearchDirection,
    ) -> Result<Option<SearchResult<'_>>> {
        self.0.starts_with(term, start, direction)
    }

    fn get(&self, index: usize, direction: SearchDirection) -> Result<Option<SearchResult<'_>>> {
        self.0.get(index, direction)
    }

    fn add(&mut self, line: &str) -> Result<bool> {
        self.0.add(line)
    }

    fn add_owned(&mut self, line: String) -> Result<bool> {
        self.0.add_owned(line)
    }

    fn len(&self) -> usize {
        self.0.len()
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn set_max_len(&mut self, length: usize) -> Result<()> {
        self.0.set_max_len(length)
    }

    fn ignore_dups(&mut self, yes: bool) -> Result<()> {
        self.0.ignore_dups(yes)
    }

    fn ignore_space(&mut self, yes: bool) {
        self.0.ignore_space(yes);
    }

    fn save(&mut self, path: &Path) -> Result<()> {
        self.0.save(path)
    }

    fn append(&mut self, path: &Path) -> Result<()> {
        self.0.append(path)
    }

    fn load(&mut self, path: &Path) -> Result<()> {
        self.0.load(path)
    }

    fn clear(&mut self) -> Result<()> {
        self.0.clear()
    }
}
