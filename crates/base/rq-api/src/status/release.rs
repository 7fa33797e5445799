//! The release of a program, and which releases work together.
//!
//! Tools, mounts and hosts work with nodes of their own release, and of the one before or after it.

use std::fmt;

/// Parses a part of this crate's version at compile time.
const fn version_part(digits: &str) -> u32 {
    match u32::from_str_radix(digits, 10) {
        Ok(number) => number,
        Err(_) => panic!("the crate's version is not numeric"),
    }
}

/// A major and a minor version. Patch releases do not differ in what they support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The release of this program.
    pub const CURRENT: Self = Self::new(
        version_part(env!("CARGO_PKG_VERSION_MAJOR")),
        version_part(env!("CARGO_PKG_VERSION_MINOR")),
    );

    /// The release before [`Self::CURRENT`].
    pub const PREVIOUS: Self = match Self::CURRENT.minor.checked_sub(1) {
        Some(minor) => Self::new(Self::CURRENT.major, minor),
        None => panic!("name the last release of the previous major version here"),
    };

    /// The release `major.minor`.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// Parses a version such as `0.4.1`, `1` or `v1.0.0-rc.1`.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.trim_start_matches('v').split('.').map(str::parse);
        Some(Self::new(numbers.next()?.ok()?, numbers.next().unwrap_or(Ok(0)).ok()?))
    }

    /// Whether this program works with a program of this release.
    pub fn is_supported(self) -> bool {
        let Self { major, minor } = Self::CURRENT;
        [Self::PREVIOUS, Self::CURRENT, Self::new(major, minor + 1), Self::new(major + 1, 0)]
            .contains(&self)
    }

    /// Says that `subject` runs this release, which is not supported.
    pub fn describe_unsupported(self, subject: &str) -> String {
        format!(
            "{subject} runs rq {self}, but rq {} supports only its own release and the one before \
             or after it",
            Self::CURRENT
        )
    }

    /// The step to take if a node runs this release, which is not supported.
    pub fn advice_for_node(self) -> String {
        if self > Self::CURRENT {
            return format!("upgrade this program to rq {self}");
        }
        format!(
            "use the programs of rq {self}, or take a backup and upgrade the cluster with all nodes \
             stopped: rqctl runbook upgrade"
        )
    }

    /// The whole message for a `node` of this release; `None` if the release is supported.
    pub fn node_mismatch(self, node: &str) -> Option<String> {
        (!self.is_supported())
            .then(|| format!("{}; {}", self.describe_unsupported(node), self.advice_for_node()))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        assert_eq!(Release::parse("v1.0.0-rc.1"), Some(Release::new(1, 0)));
        assert!(Release::parse("0.10.0") > Release::parse("0.9.7"));
        assert_eq!(["", "dev", "1.", "1.x"].map(Release::parse), [None; 4]);
    }

    #[test]
    fn only_adjacent_releases_are_supported() {
        assert_eq!(Release::parse(env!("CARGO_PKG_VERSION")), Some(Release::CURRENT));
        let Release { major, minor } = Release::CURRENT;
        for (release, advice) in [
            (Release::new(0, 1), Some("all nodes stopped")),
            (Release::new(major, minor - 2), Some("all nodes stopped")),
            (Release::new(major, minor - 1), None),
            (Release::CURRENT, None),
            (Release::new(major, minor + 1), None),
            (Release::new(major, minor + 2), Some("upgrade this program")),
            (Release::new(major + 1, 0), None),
            (Release::new(major + 1, minor), Some("upgrade this program")),
        ] {
            let mismatch = release.node_mismatch("node 1");
            assert_eq!(mismatch.is_some(), advice.is_some(), "{release}");
            assert!(mismatch.unwrap_or_default().contains(advice.unwrap_or_default()), "{release}");
        }
    }
}
