//! The permissions a user can hold.
//!
//! The names are those of the credentials file. An unknown name makes the file invalid.

use std::{collections::BTreeSet, fmt, sync::Arc};

use rq_sql::grants::{Grant, Privilege, TableGrants};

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
    /// Remove a node from the cluster, and promote and demote nodes.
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
    /// Mount the database for reading: read all its pages. [`Permission::Mount`] implies this.
    MountReadOnly,
    /// Make a read replica a voter. [`Permission::Remove`] implies this.
    Promote,
    /// Make a voter a read replica. [`Permission::Remove`] implies this.
    Demote,
    /// Refresh the statistics of the query planner.
    Optimize,
    /// Allows nothing. It exists because rqlite's credentials files may contain it.
    CdcHwmUpdate,
}

/// What a caller wants to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everything that a permission covers.
    Permission(Permission),
    /// What each of these permissions covers.
    AnyOf(&'static [Permission]),
    /// Running the application with this name: `app:NAME`, which [`Permission::App`] implies.
    App(String),
    /// Running SQL: any with all of these permissions, and otherwise what the caller's grants allow.
    Sql(&'static [Permission]),
}

impl Access {
    /// Running statements that read.
    pub const READ: Self = Self::Sql(&[Permission::Query]);
    /// Running statements that write.
    pub const WRITE: Self = Self::Sql(&[Permission::Execute]);
    /// Running statements of both kinds.
    pub const READ_WRITE: Self = Self::Sql(&[Permission::Query, Permission::Execute]);
}

/// Names what a caller needs for the access.
impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Permission(permission) => write!(f, "the permission {}", permission.name()),
            Self::AnyOf(permissions) => {
                let names: Vec<_> = permissions.iter().map(|it| it.name()).collect();
                write!(f, "one of the permissions {}", names.join(", "))
            }
            Self::App(name) => write!(f, "the permission app:{}", name.escape_default()),
            Self::Sql([Permission::Query]) => {
                f.write_str("the permission query, or a grant such as select:TABLE")
            }
            Self::Sql([_]) => {
                f.write_str("the permission execute, or a grant such as insert:TABLE")
            }
            Self::Sql(_) => {
                f.write_str("the permissions query and execute, or a grant such as insert:TABLE")
            }
        }
    }
}

impl From<Permission> for Access {
    fn from(permission: Permission) -> Self {
        Self::Permission(permission)
    }
}

/// The permissions with which a user can read or change tables without a grant. All but the first two
/// get at the whole database.
const BYPASSING: [Permission; 8] = [
    Permission::Query,
    Permission::Execute,
    Permission::Backup,
    Permission::Load,
    Permission::Mount,
    Permission::MountReadOnly,
    Permission::Join,
    Permission::JoinReadOnly,
];

/// Everything that one user is granted.
#[derive(Clone, Debug, Default)]
pub struct Grants {
    permissions: Permissions,
    apps: BTreeSet<String>,
    pub(crate) tables: Arc<TableGrants>,
}

impl Grants {
    /// Parses the `perms` of one user.
    ///
    /// # Errors
    /// A name is invalid, or a permission would leave the user's grants without effect.
    pub fn parse(names: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, String> {
        let mut grants = Self::default();
        for name in names {
            grants.insert(name.as_ref())?;
        }

        let Self { permissions, tables, .. } = &grants;
        let unlimited = if permissions.allow(Permission::Execute) && !tables.is_empty() {
            if permissions.holds(Permission::All) { Permission::All } else { Permission::Execute }
        } else if permissions.holds(Permission::Query) && tables.has(Privilege::Select) {
            Permission::Query
        } else {
            return Ok(grants);
        };
        let name = unlimited.name();
        Err(format!(
            "the permission {name} applies to all tables, so grants per table would not restrict \
             the user; remove either {name} or those grants"
        ))
    }

    fn insert(&mut self, name: &str) -> Result<(), String> {
        let is_app_name = |app: &&str| {
            !app.is_empty()
                && app.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it))
        };
        if let Some(app) = name.strip_prefix("app:").filter(is_app_name) {
            self.apps.insert(app.to_owned());
        } else if let Some(grant) = Grant::parse(name)? {
            Arc::make_mut(&mut self.tables).extend([grant]);
        } else if let Some(permission) = Permission::from_name(name) {
            self.permissions.insert(permission);
        } else {
            let known = Permission::EVERY.map(Permission::name).join(", ");
            return Err(format!(
                "there is no permission {name:?}; the accepted values are {known}, app:NAME, and \
                 grants such as select:TABLE"
            ));
        }
        Ok(())
    }

    /// These grants together with those that every caller has.
    pub(crate) fn with(&self, everybody: &Self) -> Self {
        let permissions = Permissions(self.permissions.0 | everybody.permissions.0);
        let mut tables = TableGrants::clone(&self.tables);
        tables.extend(everybody.tables.iter());
        tables.has_query = permissions.allow(Permission::Query);
        Self { permissions, apps: &self.apps | &everybody.apps, tables: Arc::new(tables) }
    }

    /// Whether the permissions allow the access, whatever the grants per table are.
    pub(crate) fn allow(&self, access: &Access) -> bool {
        match access {
            Access::Permission(permission) => self.permissions.allow(*permission),
            Access::AnyOf(choices) => choices.iter().any(|it| self.permissions.allow(*it)),
            Access::App(name) => {
                self.permissions.allow(Permission::App) || self.apps.contains(name)
            }
            Access::Sql(needed) => needed.iter().all(|it| self.permissions.allow(*it)),
        }
    }

    /// Whether the grants per table allow some statements of this access.
    pub(crate) fn allow_restricted(&self, access: &Access) -> bool {
        match access {
            Access::Sql([Permission::Query]) => !self.tables.is_empty(),
            Access::Sql(_) => self.tables.can_write(),
            Access::Permission(_) | Access::AnyOf(_) | Access::App(_) => false,
        }
    }

    /// The first permission of a user, or of everybody, that bypasses the user's own grants.
    pub(crate) fn bypassing_permission(&self, everybody: &Self) -> Option<Permission> {
        let combined = Permissions(self.permissions.0 | everybody.permissions.0);
        let bypasses = |permission: &Permission| match permission {
            Permission::Query => self.tables.has(Privilege::Select),
            _ => !self.tables.is_empty(),
        };
        BYPASSING.into_iter().filter(bypasses).find(|permission| combined.allow(*permission))
    }

    /// The names of the grants, in a fixed order and spelling.
    pub(crate) fn names(&self) -> Vec<String> {
        let held = Permission::EVERY.into_iter().filter(|it| self.permissions.holds(*it));
        held.map(|it| it.name().to_owned())
            .chain(self.apps.iter().map(|it| format!("app:{it}")))
            .chain(self.tables.iter().map(|grant| grant.to_string()))
            .collect()
    }
}

impl Permission {
    /// Every permission, in declaration order.
    pub const EVERY: [Self; 21] = [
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
        Self::MountReadOnly,
        Self::Promote,
        Self::Demote,
        Self::Optimize,
        Self::CdcHwmUpdate,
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
            Self::MountReadOnly => "mount-read-only",
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::Optimize => "optimize",
            Self::CdcHwmUpdate => "cdc-hwm-update",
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

    /// Whether the set grants a permission: directly, or through one that implies it.
    pub fn allow(self, permission: Permission) -> bool {
        self.holds(Permission::All)
            || self.holds(permission)
            || match permission {
                Permission::JoinReadOnly => self.holds(Permission::JoinReadReplica),
                Permission::JoinReadReplica => self.holds(Permission::JoinReadOnly),
                Permission::MountReadOnly => self.holds(Permission::Mount),
                Permission::Promote | Permission::Demote => self.holds(Permission::Remove),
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
                    || (held == Permission::Mount && asked == Permission::MountReadOnly)
                    || (held == Permission::Remove
                        && matches!(asked, Permission::Promote | Permission::Demote))
                    || (synonyms.contains(&held) && synonyms.contains(&asked));
                assert_eq!(set.allow(asked), expected, "{held:?} held, {asked:?} asked");
            }
        }
        assert!(Permission::EVERY.iter().all(|asked| !Permissions::default().allow(*asked)));
    }
}
