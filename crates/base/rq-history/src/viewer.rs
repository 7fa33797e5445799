//! Decides which writes a user may see and undo. The history holds deleted data, so `query` alone shows nothing.

use crate::Write;

/// How long users may see and undo their own writes without further permissions.
const OWN_WRITES_MS: i64 = 60 * 60 * 1000;

/// The permissions of a user of the history.
#[derive(Clone, Debug, Default)]
pub struct Viewer {
    /// Whether the user has the permission `backup`.
    pub sees_all: bool,
    /// Whether the user has the permission `load`.
    pub undoes_all: bool,
    /// The verified name of a user who has `query` and `execute`.
    pub owner: Option<String>,
    /// The current time, in milliseconds since 1970.
    pub now_ms: i64,
}

impl Viewer {
    /// Whether the viewer may see a write.
    pub fn may_see(&self, write: &Write) -> bool {
        self.sees_all || self.owns(write)
    }

    /// Whether the viewer may undo a write.
    pub fn may_undo(&self, write: &Write) -> bool {
        self.undoes_all || self.owns(write)
    }

    /// The time of the oldest write that its owner may see.
    pub fn own_writes_since_ms(&self) -> i64 {
        self.now_ms.saturating_sub(OWN_WRITES_MS)
    }

    fn owns(&self, write: &Write) -> bool {
        self.owner.is_some()
            && write.user() == self.owner.as_deref()
            && write.time_ms >= self.own_writes_since_ms()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Origin;

    #[test]
    fn a_write_belongs_to_its_user_for_one_hour() {
        let origin = Some(Origin { user: "ada".to_owned(), ..Origin::default() });
        let write = Write { origin, ..Write::default() };
        let viewer = |name: &str, now_ms| Viewer {
            owner: Some(name.to_owned()),
            now_ms,
            ..Viewer::default()
        };
        assert!(viewer("ada", OWN_WRITES_MS).may_undo(&write));
        assert!(!viewer("ada", OWN_WRITES_MS + 1).may_see(&write));
        assert!(!viewer("bob", 0).may_see(&write));
        assert!(!Viewer::default().may_see(&Write::default()));
    }
}
