//! The SQLite version of a node, a member or a log entry.

use std::fmt;

use rq_sqlite::{RULES_5, RULES_6};

/// A version of SQLite, in the form of `SQLITE_VERSION_NUMBER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SqliteVersion(u32);

impl SqliteVersion {
    /// The version that a stored or transmitted `field` means under these apply rules.
    ///
    /// Rules 1 to 5 have no such field. Under later rules, 0 means 3.55.0, so that a membership keeps its meaning when
    /// rq 0.3.0 rewrites it without the field.
    pub(crate) fn decode(rules: u32, field: u32) -> Self {
        match (rules, field) {
            (..RULES_5, _) => Self(3_054_001),
            (RULES_5, _) | (_, 0) => Self(3_055_000),
            _ => Self(field),
        }
    }

    /// The inverse of [`Self::decode`].
    pub(crate) fn encode(self, rules: u32) -> u32 {
        if rules < RULES_6 || self == Self::decode(rules, 0) { 0 } else { self.0 }
    }
}

impl fmt::Display for SqliteVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0 / 1_000_000, self.0 / 1000 % 1000, self.0 % 1000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_rules_imply_their_version() {
        let versions =
            [(0, 0), (4, 0), (5, 3_056_000), (6, 0), (6, 3_056_002)].map(|(rules, field)| {
                let version = SqliteVersion::decode(rules, field);
                assert_eq!(SqliteVersion::decode(rules, version.encode(rules)), version);
                version.to_string()
            });
        assert_eq!(versions, ["3.54.1", "3.54.1", "3.55.0", "3.55.0", "3.56.2"]);
        assert_eq!(crate::Environment::real().sqlite().to_string(), rq_sqlite::sqlite_version());
    }
}
