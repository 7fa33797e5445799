//! Compiles a pattern with the settings of `regex::bytes::Regex`, which itself does not report its memory.

use regex_automata::{
    Input,
    meta::{self, Regex},
    util::syntax,
};

use super::charges::Estimate;

/// The maximum length of a pattern.
const PATTERN_BYTES_MAX: usize = 4096;
/// The maximum size of a compiled pattern. The time for each byte of text is at most proportional to this size.
const PROGRAM_BYTES_MAX: usize = 4 << 20;
/// An upper bound on the memory that the library does not report, for a pattern and for a search state.
const OVERHEAD_BYTES: usize = 4096;

const TOO_COMPLEX: &str = "REGEXP pattern too complex; shorten it, use smaller repetition counts, \
                           or begin it with (?-u) so that classes such as \\w match only ASCII";

/// A compiled pattern.
pub(super) struct Pattern {
    regex: Regex,
    pub(super) estimate: Estimate,
}

/// The memory of one search at a time, which makes later searches with the same [`Pattern`] faster.
pub(super) struct SearchState {
    cache: Box<meta::Cache>,
    pub(super) bytes: usize,
}

impl Pattern {
    pub(super) fn compile(pattern: &[u8]) -> Result<Self, String> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(format!("REGEXP pattern too long; the limit is {PATTERN_BYTES_MAX} bytes"));
        }
        let invalid = |reason: &str| format!("invalid REGEXP pattern: {reason}");
        let text = str::from_utf8(pattern).map_err(|_| invalid("not UTF-8"))?;
        // The report draws the pattern, and ends with the reason.
        let syntax =
            syntax::parse_with(text, &syntax::Config::new().utf8(false)).map_err(|report| {
                invalid(report.to_string().rsplit("error: ").next().unwrap_or_default())
            })?;
        let estimate = Estimate::of(pattern, &syntax);
        let config = meta::Config::new().nfa_size_limit(Some(PROGRAM_BYTES_MAX)).utf8_empty(false);
        let Ok(regex) = Regex::builder().configure(config).build_from_hir(&syntax) else {
            estimate.charge_failure();
            return Err(TOO_COMPLEX.to_owned());
        };
        Ok(Self { regex, estimate })
    }

    pub(super) fn bytes(&self) -> usize {
        self.regex.memory_usage() + OVERHEAD_BYTES
    }

    /// Returns whether the text matches, and the state for the next search.
    pub(super) fn search(&self, text: &[u8], state: Option<SearchState>) -> (bool, SearchState) {
        let mut cache =
            state.map_or_else(|| Box::new(self.regex.create_cache()), |state| state.cache);
        let found = self.regex.search_half_with(&mut cache, &Input::new(text).earliest(true));
        (found.is_some(), SearchState { bytes: cache.memory_usage() + OVERHEAD_BYTES, cache })
    }
}
