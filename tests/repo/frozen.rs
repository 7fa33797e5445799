//! The wall around the code that decides the effect of a log entry; see `rq-sql/src/frozen/mod.rs`.

use std::collections::BTreeMap;

use rq_tests::binaries::workspace_root;

use crate::imports::{self, ItemPath};

/// The modules of `rq-sqlite` that take no part in applying an entry. Any other one is presumed to.
const OUTSIDE_THE_APPLIER: &[&str] = &[
    "apply::history",
    "connection::placeholders",
    "copy",
    "extension::functions",
    "grants",
    "pages",
    "read",
    "schema::definitions",
];

/// The items of `rq-sql` that are plain data, and give no answers about a text.
const DATA_TYPES: &[&str] = &[
    "ChangeKind",
    "ChangedTable",
    "Column",
    "End",
    "ErrorKind",
    "ObjectKind",
    "Origin",
    "Outcome",
    "Parameter",
    "ResultSink",
    "RowChange",
    "Rows",
    "SinkError",
    "SqlError",
    "Statement",
    "Value",
    "ValueRef",
];

/// The methods of the standard library whose results change with its version of Unicode.
const UNICODE_METHODS: &[&str] = &[
    "escape_debug",
    "is_alphabetic",
    "is_alphanumeric",
    "is_lowercase",
    "is_numeric",
    "is_uppercase",
    "to_lowercase",
    "to_uppercase",
];

/// The code of each module of a crate, without its tests and comments.
fn modules_of(package_directory: &str) -> BTreeMap<ItemPath, String> {
    imports::modules(&workspace_root().join(package_directory).join("src"))
}

fn applier() -> BTreeMap<ItemPath, String> {
    let mut modules = modules_of("crates/engine/rq-sqlite");
    modules.retain(|module, _| {
        let name = module.join("::") + "::";
        let is_outside = |outside: &&str| name.starts_with(&format!("{outside}::"));
        !name.ends_with("_tests::") && !OUTSIDE_THE_APPLIER.iter().any(is_outside)
    });
    assert!(modules.len() > 50, "the applier was not found");
    modules
}

fn frozen() -> BTreeMap<ItemPath, String> {
    let mut modules = modules_of("crates/base/rq-sql");
    modules.retain(|module, _| module.first().is_some_and(|first| first == "frozen"));
    assert!(modules.len() > 5, "the frozen modules were not found");
    modules
}

/// The paths in `code` that lead to a function on text which is not frozen.
fn breaches(code: &str) -> Vec<String> {
    let is_breach = |path: &ItemPath| match path[0].as_str() {
        "rq_sql" => {
            let is_frozen = path.get(1).is_some_and(|module| module == "frozen");
            !is_frozen && !path.iter().any(|name| DATA_TYPES.contains(&name.as_str()))
        }
        "rq_text" => true,
        _ => false,
    };
    imports::qualified_paths(code).filter(is_breach).map(|path| path.join("::")).collect()
}

#[test]
fn the_applier_uses_only_frozen_functions() {
    let code = "use rq_sql::{Value, frozen::token::tokens, calls::called_functions};";
    assert_eq!(breaches(code), ["rq_sql::calls::called_functions"]);

    for (module, code) in applier() {
        assert_eq!(breaches(&code), [""; 0], "{module:?} must take these from rq_sql::frozen");
    }
}

#[test]
fn frozen_code_uses_no_other_part_of_its_crate() {
    for (module, code) in frozen() {
        for way_out in ["crate::", "super::super"] {
            assert!(!code.contains(way_out), "{module:?} has a path with {way_out}");
        }
    }
}

#[test]
fn no_effect_depends_on_the_unicode_tables_of_the_compiler() {
    for (module, code) in applier().into_iter().chain(frozen()) {
        for method in UNICODE_METHODS {
            assert!(!code.contains(method), "{module:?} calls {method}");
        }
    }
}
