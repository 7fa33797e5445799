//! The version of rq that a node reports, in a form that can be compared.

/// A major and a minor version. Patch releases do not differ in what they support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The release `major.minor`.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// Parses a version such as `0.4.1`, `1` or `v1.0.0-rc.1`.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.trim_start_matches('v').split('.').map(str::parse);
        Some(Self::new(numbers.next()?.ok()?, numbers.next().unwrap_or(Ok(0)).ok()?))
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
}
