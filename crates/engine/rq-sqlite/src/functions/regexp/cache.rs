//! A cache of compiled patterns and of their idle search states, limited in bytes. No lock is held while a pattern is
//! compiled or a text is searched.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use rq_sync::lock;

use super::pattern::{Pattern, SearchState};

/// Compiled patterns by their text; the least recently used are dropped first.
pub(super) struct PatternCache(Mutex<Entries>);

struct Entries {
    by_text: BTreeMap<Box<[u8]>, Entry>,
    bytes: usize,
    bytes_max: usize,
    uses: u64,
}

struct Entry {
    pattern: Arc<Pattern>,
    idle_states: Vec<SearchState>,
    /// The memory of the text, the pattern and the idle states.
    bytes: usize,
    last_use: u64,
}

impl PatternCache {
    pub(super) const fn new(bytes_max: usize) -> Self {
        Self(Mutex::new(Entries { by_text: BTreeMap::new(), bytes: 0, bytes_max, uses: 0 }))
    }

    /// Whether `text` matches the pattern `source`. The result is meaningless if the statement's budget is used up.
    pub(super) fn is_match(&self, source: &[u8], text: &[u8]) -> Result<bool, String> {
        let cached = lock(&self.0).take(source);
        let (pattern, state) = if let Some(cached) = cached {
            cached
        } else {
            let pattern = Arc::new(Pattern::compile(source)?);
            lock(&self.0).insert(source, &pattern);
            (pattern, None)
        };
        if !pattern.estimate.charge_call(text) {
            return Ok(false);
        }
        let (is_match, state) = pattern.search(text, state);
        lock(&self.0).return_state(source, &pattern, state);
        Ok(is_match)
    }
}

impl Entries {
    fn take(&mut self, source: &[u8]) -> Option<(Arc<Pattern>, Option<SearchState>)> {
        let entry = self.by_text.get_mut(source)?;
        self.uses += 1;
        entry.last_use = self.uses;
        let state = entry.idle_states.pop().inspect(|state| {
            entry.bytes -= state.bytes;
            self.bytes -= state.bytes;
        });
        Some((Arc::clone(&entry.pattern), state))
    }

    fn insert(&mut self, source: &[u8], pattern: &Arc<Pattern>) {
        let bytes = source.len() + pattern.bytes();
        self.uses += 1;
        let entry = Entry {
            pattern: Arc::clone(pattern),
            idle_states: Vec::new(),
            bytes,
            last_use: self.uses,
        };
        self.bytes += bytes;
        self.bytes -= self.by_text.insert(source.into(), entry).map_or(0, |old| old.bytes);
        self.evict();
    }

    fn return_state(&mut self, source: &[u8], pattern: &Arc<Pattern>, state: SearchState) {
        // A state belongs to one compilation. The states of one pattern must not displace all other patterns.
        if let Some(entry) = self.by_text.get_mut(source)
            && Arc::ptr_eq(&entry.pattern, pattern)
            && entry.bytes + state.bytes <= self.bytes_max / 4
        {
            entry.bytes += state.bytes;
            self.bytes += state.bytes;
            entry.idle_states.push(state);
            self.evict();
        }
    }

    /// Drops a quarter of the entries at a time, so that scans are rare.
    fn evict(&mut self) {
        while self.bytes > self.bytes_max {
            let mut uses: Vec<u64> = self.by_text.values().map(|entry| entry.last_use).collect();
            let (_, &mut newest_dropped, _) = uses.select_nth_unstable(self.by_text.len() / 4);
            self.by_text.retain(|_, entry| entry.last_use > newest_dropped);
            self.bytes = self.by_text.values().map(|entry| entry.bytes).sum();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compiled(cache: &PatternCache, source: &str) -> Arc<Pattern> {
        assert_eq!(cache.is_match(source.as_bytes(), b"a note"), Ok(false));
        Arc::clone(&lock(&cache.0).by_text[source.as_bytes()].pattern)
    }

    #[test]
    fn many_patterns_in_turn_are_compiled_once() {
        let cache = PatternCache::new(super::super::CACHE_BYTES_MAX);
        let round = || (0..100).map(|number| compiled(&cache, &format!("shop{number}[a-z]+")));
        let first: Vec<_> = round().collect();
        assert!(round().zip(&first).all(|(second, first)| Arc::ptr_eq(first, &second)));
    }

    #[test]
    fn the_least_recently_used_patterns_are_dropped_at_the_limit() {
        let cache = PatternCache::new(200_000);
        let frequent = compiled(&cache, "x+");
        for number in 0..100 {
            compiled(&cache, &format!("[a-z]{{50}}{number}"));
            assert!(Arc::ptr_eq(&frequent, &compiled(&cache, "x+")));
            let entries = lock(&cache.0);
            let held = entries.by_text.iter().map(|(source, entry)| {
                let states: usize = entry.idle_states.iter().map(|state| state.bytes).sum();
                source.len() + entry.pattern.bytes() + states
            });
            assert_eq!(held.sum::<usize>(), entries.bytes);
            assert!(entries.bytes <= 200_000);
        }
        assert_eq!(PatternCache::new(1).is_match(b"a", b"a"), Ok(true));
    }
}
