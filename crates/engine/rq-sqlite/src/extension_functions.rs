//! Finds the functions of extensions that may give each node another result.
//!
//! Every node runs a write itself, so such a function would make the replicas differ. The leader refuses a write that
//! calls one, before it is proposed. Entries are applied without this check.

use std::{collections::BTreeSet, sync::OnceLock};

use rq_sql::calls::called_functions;
use rusqlite::{Connection, ffi};

static FUNCTIONS: OnceLock<ExtensionFunctions> = OnceLock::new();

/// The lowercase names of the extensions' functions that are not declared deterministic.
#[derive(Debug)]
pub struct ExtensionFunctions {
    /// Those that the operator has listed as deterministic.
    pub listed: BTreeSet<String>,
    /// The others, which writes may not call.
    pub unlisted: BTreeSet<String>,
}

/// A row of `PRAGMA function_list`: the name, whether it is built in, the number of arguments, and the flags.
type Definition = (String, bool, i32, i32);

/// Lists the functions of a connection.
pub(crate) fn definitions(connection: &Connection) -> rusqlite::Result<BTreeSet<Definition>> {
    let sql = "SELECT name, builtin, narg, flags FROM pragma_function_list";
    connection.prepare(sql)?.query_map([], |row| row.try_into())?.collect()
}

/// Records the functions that the extensions have added to a connection.
pub(crate) fn record<'a>(added: impl Iterator<Item = &'a Definition>, listed: &[String]) {
    let undeclared = added.filter(|(.., flags)| flags & ffi::SQLITE_DETERMINISTIC == 0);
    let (listed, unlisted) = undeclared
        .map(|(name, ..)| name.to_ascii_lowercase())
        .partition(|name| listed.iter().any(|listed| listed.eq_ignore_ascii_case(name)));
    FUNCTIONS.get_or_init(|| ExtensionFunctions { listed, unlisted });
}

impl ExtensionFunctions {
    /// The functions of this process's extensions.
    pub fn get() -> &'static Self {
        static NONE: ExtensionFunctions =
            ExtensionFunctions { listed: BTreeSet::new(), unlisted: BTreeSet::new() };
        FUNCTIONS.get().unwrap_or(&NONE)
    }

    /// The unlisted functions that a text calls.
    pub fn unlisted_in(&self, sql: &str) -> BTreeSet<String> {
        if self.unlisted.is_empty() {
            return BTreeSet::new();
        }
        called_functions(sql).into_iter().filter(|name| self.unlisted.contains(name)).collect()
    }

    /// Why a write with this text is refused, if it is.
    pub fn refusal(&self, sql: &str) -> Option<String> {
        let name = self.unlisted_in(sql).pop_first()?;
        Some(format!(
            "a write may not call {name}(): its extension does not declare it deterministic, so each node could \
             store another value. Compute the value in a query, and bind it as a parameter. If the function uses no \
             clock, file or network, add it to RQ_DETERMINISTIC_FUNCTIONS in the environment of every node"
        ))
    }
}
