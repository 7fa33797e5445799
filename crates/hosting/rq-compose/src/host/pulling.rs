//! The fault of a host that is only waiting for a registry. The cluster stores faults as text.

use std::fmt;

/// Released versions send and expect this prefix.
const PREFIX: &str = "it is still pulling";

/// A host cannot take over until it has pulled an image.
#[derive(Clone, Copy, Debug)]
pub struct StillPulling<'a> {
    pub(super) tag: &'a str,
}

impl StillPulling<'_> {
    /// Whether a host's fault is this one.
    pub fn matches(fault: &str) -> bool {
        fault.starts_with(PREFIX)
    }
}

impl fmt::Display for StillPulling<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX} {}", self.tag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_pull_differs_from_a_failed_one() {
        assert!(StillPulling::matches(&StillPulling { tag: "nginx" }.to_string()));
        assert!(!StillPulling::matches("nginx cannot be pulled"));
    }
}
