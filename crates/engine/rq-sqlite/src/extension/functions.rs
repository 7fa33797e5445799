//! Finds the functions of extensions that may give each node another result.
//!
//! Every node runs a write itself, so such a function would make the replicas differ. The leader refuses a write that
//! calls one, before it is proposed. Entries are applied without this check.

use std::{collections::BTreeSet, sync::OnceLock};

use rq_sql::calls::called_functions;
use rusqlite::{Connection, ffi};

static FUNCTIONS: OnceLock<ExtensionFunctions> = OnceLock::new();

/// The lowercase names of the extensions' functions that need a decision.
#[derive(Debug)]
pub struct ExtensionFunctions {
    /// Those that are not declared deterministic, but that the operator has listed as such.
    pub listed: BTreeSet<String>,
    /// The others that are not declared deterministic, which writes may not call.
    pub unlisted: BTreeSet<String>,
    /// Those that are declared innocuous, which restricted users may call.
    pub(crate) innocuous: BTreeSet<String>,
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
    let added: Vec<_> = added.collect();
    let without_flags = |wanted: i32| -> BTreeSet<_> {
        let lacking = added.iter().filter(|(.., flags)| flags & wanted == 0);
        lacking.map(|(name, ..)| name.to_ascii_lowercase()).collect()
    };

    // A name can have several definitions, of which all must be innocuous.
    let innocuous = &without_flags(0) - &without_flags(ffi::SQLITE_INNOCUOUS);
    let (listed, unlisted) = without_flags(ffi::SQLITE_DETERMINISTIC)
        .into_iter()
        .partition(|name| listed.iter().any(|listed| listed.eq_ignore_ascii_case(name)));
    FUNCTIONS.get_or_init(|| ExtensionFunctions { listed, unlisted, innocuous });
}

impl ExtensionFunctions {
    /// The functions of this process's extensions.
    pub fn get() -> &'static Self {
        static NONE: ExtensionFunctions = ExtensionFunctions {
            listed: BTreeSet::new(),
            unlisted: BTreeSet::new(),
            innocuous: BTreeSet::new(),
        };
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
