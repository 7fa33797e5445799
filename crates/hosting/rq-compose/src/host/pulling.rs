//! The fault of a host that is only waiting for a registry.

use std::fmt;

/// A host cannot take over until it has pulled an image.
#[derive(Clone, Copy, Debug)]
pub(super) struct StillPulling<'a> {
    pub(super) tag: &'a str,
}

impl fmt::Display for StillPulling<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "it is still pulling {}", self.tag)
    }
}

#[cfg(test)]
mod tests {
    use rq_text::older_releases::is_still_pulling;

    use super::*;

    #[test]
    fn a_running_pull_keeps_its_released_phrase() {
        assert!(is_still_pulling(&StillPulling { tag: "nginx" }.to_string()));
        assert!(!is_still_pulling("nginx cannot be pulled"));
    }
}
