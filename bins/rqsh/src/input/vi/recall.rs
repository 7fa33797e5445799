//! Steps through the history and searches it, from one shared place: after `/` has found an entry, `k` shows the one before.

use rustyline::history::{History, SearchDirection};

/// Which entry a key asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted {
    pub(super) direction: SearchDirection,
    pub(super) count: usize,
    /// Whether it must contain the pattern.
    pub(super) is_search: bool,
}

/// The place in the history.
#[derive(Default)]
pub(super) struct Recall {
    /// What was last searched for.
    pub(super) pattern: String,
    /// The entry that is shown; `None` while the draft is.
    pub(super) place: Option<usize>,
    /// What was typed before an entry was recalled.
    draft: String,
}

impl Wanted {
    /// Whether it is the entry before, as for ↑.
    pub(crate) fn is_up(self) -> bool {
        !self.is_search && self.direction == SearchDirection::Reverse
    }
}

impl Recall {
    /// Gives the text that takes the place of the one shown; `None` if there is no such entry.
    pub(super) fn step(
        &mut self,
        history: &dyn History,
        wanted: Wanted,
        shown: &str,
    ) -> Option<String> {
        let Wanted { direction, count, is_search } = wanted;
        let beyond = |place: usize| {
            let start = match direction {
                SearchDirection::Reverse => place.checked_sub(1)?,
                SearchDirection::Forward => place + 1,
            };
            let found = if is_search {
                history.search(&self.pattern, start, direction)
            } else {
                history.get(start, direction)
            };
            found.ok().flatten()
        };
        let first = beyond(self.place.unwrap_or(history.len()));
        let entries = std::iter::successors(first, |last| beyond(last.idx));
        let found = entries.filter(|found| !is_search || found.entry != shown).take(count).last();
        let Some(found) = found else {
            let is_past_newest = !is_search && direction == SearchDirection::Forward;
            return self.place.take_if(|_| is_past_newest).map(|_| self.draft.clone());
        };
        if self.place.replace(found.idx).is_none() {
            shown.clone_into(&mut self.draft);
        }
        Some(found.entry.into_owned())
    }
}
