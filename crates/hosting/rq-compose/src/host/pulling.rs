//! The fault of a host that is only waiting for a registry.

use std::fmt;

/// The start of the fault. The protocol of hosts has no codes for faults.
const PREFIX: &str = "it is still pulling";

/// Whether a host's fault is only that it is pulling an image.
pub fn is_still_pulling(fault: &str) -> bool {
    fault.starts_with(PREFIX)
}

/// A host cannot take over until it has pulled an image.
#[derive(Clone, Copy, Debug)]
pub(super) struct StillPulling<'a> {
    pub(super) tag: &'a str,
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
    fn a_running_pull_is_recognized() {
        assert!(is_still_pulling(&StillPulling { tag: "nginx" }.to_string()));
        assert!(!is_still_pulling("nginx cannot be pulled"));
    }
}
