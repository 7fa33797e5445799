//! The permissions a user can hold.
//!
//! The names are those of the credentials file. An unknown name makes the file invalid.

use std::collections::BTreeSet;

/// One permission, as the credentials file names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Permission {
    /// Implies every other permission.
    All,
    /// Join the cluster as a voter, and send it bootstrap notifications.
    Join,
    /// Join the cluster as a read-only node.
    JoinReadOnly,
    /// The same as [`Permission::JoinReadOnly`] under its newer name.
    JoinReadReplica,
    /// Remove a node from the cluster.
    Remove,
    /// Change the database.
    Execute,
    /// Read the database.
    Query,
    /// Read status, nodes, metrics and licences.
    Status,
    /// Check whether the node is ready.
    Ready,
    /// Take a backup.
    Backup,
    /// Replace the database or load into it.
    Load,
    /// Request a Raft snapshot.
    Snapshot,
    /// Read which node is the leader, and transfer leadership.
    LeaderOps,
    /// Open the web console.
    Ui,
    /// Mount the database: read and write its pages, without the checks that SQL has.
    Mount,
    /// Create, run, change and remove every application's directory.
    App,
}

/// What a caller wants to do, or is granted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everything that a permission covers.
    Permission(Permission),
    /// Running the application with this name: `app:NAME`, which [`Permission::App`] implies.
    App(String),
}

impl Access {
    /// Parses a name of the credentials file.
    ///
    /// # Errors
    /// The name is unknown. The message lists the known ones.
    pub fn parse(name: &str) -> Result<Self, String> {
        let is_name = |app: &&str| {
            !app.is_empty()
                && app.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it))
        };
        if let Some(app) = name.strip_prefix("app:").filter(is_name) {
            return Ok(Self::App(app.to_owned()));
        }
        Permission::from_name(name).map(Self::Permission).ok_or_else(|| {
            let known = Permission::EVERY.map(Permission::name).join(", ");
            format!("there is no permission {name:?}; the accepted values are {known}, app:NAME")
        })
    }
}

impl From<Permission> for Access {
    fn from(permission: Permission) -> Self {
        Self::Permission(permission)
    }
}

/// Everything that one user is granted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Grants {
    permissions: Permissions,
    apps: BTreeSet<String>,
}

impl Grants {
    pub(crate) fn insert(&mut self, access: Access) {
        match access {
            Access::Permission(permission) => self.permissions.insert(permission),
            Access::App(name) => self.apps.extend([name]),
        }
    }

    pub(crate) fn allow(&self, access: &Access) -> bool {
        match access {
            Access::Permission(permission) => self.permissions.allow(*permission),
            Access::App(name) => {
                self.permissions.allow(Permission::App) || self.apps.contains(name)
            }
        }
    }

    /// The names of the grants, in a fixed order.
    pub(crate) fn names(&self) -> Vec<String> {
        let held = Permission::EVERY.into_iter().filter(|it| self.permissions.holds(*it));
        held.map(|it| it.name().to_owned())
            .chain(self.apps.iter().map(|it| format!("app:{it}")))
            .collect()
    }
}

impl Permission {
    /// Every permission, in declaration order.
    pub const EVERY: [Self; 16] = [
        Self::All,
        Self::Join,
        Self::JoinReadOnly,
        Self::JoinReadReplica,
        Self::Remove,
        Self::Execute,
        Self::Query,
        Self::Status,
        Self::Ready,
        Self::Backup,
        Self::Load,
        Self::Snapshot,
        Self::LeaderOps,
        Self::Ui,
        Self::Mount,
        Self::App,
    ];

    /// Returns the name used in credentials files.
    pub fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Join => "join",
            Self::JoinReadOnly => "join-read-only",
            Self::JoinReadReplica => "join-read-replica",
            Self::Remove => "remove",
            Self::Execute => "execute",
            Self::Query => "query",
            Self::Status => "status",
            Self::Ready => "ready",
            Self::Backup => "backup",
            Self::Load => "load",
            Self::Snapshot => "snapshot",
            Self::LeaderOps => "leader-ops",
            Self::Ui => "ui",
            Self::Mount => "mount",
            Self::App => "app",
        }
    }

    /// Finds a permission by name; `None` if the name is unknown.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::EVERY.into_iter().find(|permission| permission.name() == name)
    }
}

/// A set of permissions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Permissions(u32);

impl Permissions {
    /// Adds one permission.
    pub fn insert(&mut self, permission: Permission) {
        self.0 |= 1 << permission as u8;
    }

    /// Whether the set grants a permission: directly, through `all`, or through the alias of `join-read-only`.
    pub fn allow(self, permission: Permission) -> bool {
        self.holds(Permission::All)
            || self.holds(permission)
            || match permission {
                Permission::JoinReadOnly => self.holds(Permission::JoinReadReplica),
                Permission::JoinReadReplica => self.holds(Permission::JoinReadOnly),
                _ => false,
            }
    }

    /// Whether the set contains this very permission.
    fn holds(self, permission: Permission) -> bool {
        self.0 & (1 << permission as u8) != 0
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(permissions: I) -> Self {
        let mut set = Self::default();
        for permission in permissions {
            set.insert(permission);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for permission in Permission::EVERY {
            assert_eq!(Permission::from_name(permission.name()), Some(permission));
        }
        for unknown in ["", "ALL", "execute ", "join-read", "root"] {
            assert_eq!(Permission::from_name(unknown), None, "{unknown:?}");
        }
    }

    #[test]
    fn a_set_allows_exactly_what_it_holds() {
        for held in Permission::EVERY {
            let set = Permissions::from_iter([held]);
            for asked in Permission::EVERY {
                let synonyms = [Permission::JoinReadOnly, Permission::JoinReadReplica];
                let expected = held == Permission::All
                    || held == asked
                    || (synonyms.contains(&held) && synonyms.contains(&asked));
                assert_eq!(set.allow(asked), expected, "{held:?} held, {asked:?} asked");
            }
        }
        assert!(Permission::EVERY.iter().all(|asked| !Permissions::default().allow(*asked)));
    }
}
