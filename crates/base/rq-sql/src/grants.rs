//! Permissions per table and column, and the rights with which a statement runs.
//!
//! Grants go by name, so they survive the rebuild of a table, and do not follow a rename.
//! `rq-sqlite` checks statements against them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

/// The name in a grant that stands for all tables and views.
pub const ALL_TABLES: &str = "*";

/// What a grant allows on its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Privilege {
    /// Reading.
    Select,
    /// Adding rows.
    Insert,
    /// Changing rows.
    Update,
    /// Removing rows.
    Delete,
}

/// One grant, such as `select:orders.id`. Its names are in lower case.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    /// What is allowed.
    pub privilege: Privilege,
    /// A table, a view, or [`ALL_TABLES`].
    pub table: String,
    /// The column, unless the grant is for the whole table.
    pub column: Option<String>,
}

/// All grants of a caller. Its methods take names in lower case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableGrants {
    tables: BTreeMap<String, BTreeSet<(Privilege, Option<String>)>>,
    /// Whether the caller also has the permission `query`, which counts as `select:*`.
    pub has_query: bool,
}

/// What the statements of a request may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rights {
    /// The caller's permissions cover the request, or the node itself sends it.
    Unrestricted,
    /// Each statement is checked against these grants.
    Restricted(Arc<TableGrants>),
}

impl Privilege {
    /// All privileges.
    pub const EVERY: [Self; 4] = [Self::Select, Self::Insert, Self::Update, Self::Delete];

    /// The word with which a grant begins.
    pub fn name(self) -> &'static str {
        match self {
            Self::Select => "select",
            Self::Insert => "insert",
            Self::Update => "update",
            Self::Delete => "delete",
        }
    }
}

impl Grant {
    /// Parses a name of the users file. Returns `None` unless it begins like a grant.
    ///
    /// # Errors
    /// The rest of the text is invalid; the message says why.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        let Some((word, target)) = text.split_once(':') else { return Ok(None) };
        let Some(privilege) = Privilege::EVERY.into_iter().find(|it| it.name() == word) else {
            return Ok(None);
        };

        let target = target.to_ascii_lowercase();
        let (table, column) = match target.split_once('.') {
            Some((table, column)) => (table, Some(column)),
            None => (target.as_str(), None),
        };

        let is_name = |name: &str| !name.is_empty() && !name.contains(['.', ',', '*']);
        let problem = match column {
            None if table == ALL_TABLES || is_name(table) => None,
            Some(_) if matches!(privilege, Privilege::Insert | Privilege::Delete) => {
                Some(format!("{word} is granted only on a whole table, as {word}:TABLE"))
            }
            Some(column) if is_name(table) && is_name(column) => None,
            _ => Some(format!(
                "write {word}:TABLE or {word}:*, and for a column select:TABLE.COLUMN or \
                 update:TABLE.COLUMN; a name cannot contain a period, a comma or an asterisk"
            )),
        };
        match problem {
            Some(problem) => Err(format!("the grant {text:?} is invalid: {problem}")),
            None => Ok(Some(Self {
                privilege,
                table: table.to_owned(),
                column: column.map(str::to_owned),
            })),
        }
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.privilege.name(), self.table)?;
        self.column.as_ref().map_or(Ok(()), |column| write!(f, ".{column}"))
    }
}

impl TableGrants {
    /// Whether the privilege is granted on the whole table.
    pub fn covers_table(&self, privilege: Privilege, table: &str) -> bool {
        (self.has_query && privilege == Privilege::Select)
            || self.on(table).any(|(held, column)| *held == privilege && column.is_none())
    }

    /// Whether the privilege is granted on this column, or on its whole table.
    pub fn covers_column(&self, privilege: Privilege, table: &str, column: &str) -> bool {
        self.covers_table(privilege, table)
            || self
                .on(table)
                .any(|(held, name)| *held == privilege && name.as_deref() == Some(column))
    }

    /// Whether any grant applies to the table.
    pub fn applies_to(&self, table: &str) -> bool {
        self.has_query || self.on(table).next().is_some()
    }

    /// The grants, in a fixed order.
    pub fn iter(&self) -> impl Iterator<Item = Grant> {
        self.tables.iter().flat_map(|(table, held)| {
            held.iter().map(|(privilege, column)| Grant {
                privilege: *privilege,
                table: table.clone(),
                column: column.clone(),
            })
        })
    }

    /// Whether there is a grant of this privilege, on any table.
    pub fn has(&self, privilege: Privilege) -> bool {
        self.tables.values().flatten().any(|(held, _)| *held == privilege)
    }

    /// Whether there is a grant that changes rows.
    pub fn can_write(&self) -> bool {
        self.tables.values().flatten().any(|(held, _)| *held != Privilege::Select)
    }

    /// Whether there is no grant. The permission `query` is not one.
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    fn on(&self, table: &str) -> impl Iterator<Item = &(Privilege, Option<String>)> {
        [self.tables.get(table), self.tables.get(ALL_TABLES)].into_iter().flatten().flatten()
    }
}

impl Extend<Grant> for TableGrants {
    fn extend<I: IntoIterator<Item = Grant>>(&mut self, grants: I) {
        for Grant { privilege, table, column } in grants {
            self.tables.entry(table).or_default().insert((privilege, column));
        }
    }
}

impl Rights {
    /// The rights to no table at all.
    pub fn none() -> Self {
        Self::Restricted(Arc::default())
    }

    /// The grants against which statements must be checked, if they must.
    pub fn grants(&self) -> Option<&Arc<TableGrants>> {
        match self {
            Self::Unrestricted => None,
            Self::Restricted(grants) => Some(grants),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_are_parsed_without_regard_to_the_case_of_names() {
        for text in ["select:Orders", "update:orders.STATUS", "delete:*", "insert:Order Lines"] {
            assert_eq!(Grant::parse(text).unwrap().unwrap().to_string(), text.to_ascii_lowercase());
        }
        for text in ["query", "app:shop", "SELECT:t"] {
            assert_eq!(Grant::parse(text), Ok(None));
        }
    }

    #[test]
    fn a_malformed_grant_is_an_error() {
        for target in ["", ".", "t.", ".c", "*.c", "t.*", "t*", "main.t.c", "a,b"] {
            let error = Grant::parse(&format!("select:{target}")).unwrap_err();
            assert!(error.contains("select:TABLE.COLUMN"), "{error}");
        }
        assert!(Grant::parse("insert:t.c").unwrap_err().contains("whole table"));
    }
}
