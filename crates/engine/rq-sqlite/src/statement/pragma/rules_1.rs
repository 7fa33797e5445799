//! Decides how to handle PRAGMAs in entries of rules 1. It stays permanently, because a node may have to
//! replay such entries.

use super::Verdict;
use crate::statement::pragma::Setting;

/// PRAGMAs allowed with or without an argument.
const RUN: &[&str] = &[
    "application_id",
    "foreign_key_check",
    "foreign_key_list",
    "index_info",
    "index_list",
    "index_xinfo",
    "integrity_check",
    "quick_check",
    "table_info",
    "table_list",
    "table_xinfo",
    "user_version",
];

/// PRAGMAs allowed only without an argument.
const READ: &[&str] = &[
    "auto_vacuum",
    "cache_size",
    "defer_foreign_keys",
    "encoding",
    "foreign_keys",
    "freelist_count",
    "journal_mode",
    "locking_mode",
    "page_count",
    "page_size",
    "query_only",
    "recursive_triggers",
    "schema_version",
    "secure_delete",
    "synchronous",
    "temp_store",
    "wal_autocheckpoint",
];

/// The counterpart of [`super::decide`] for rules 1.
pub(super) fn decide(name: &str, value: Option<&str>) -> Verdict {
    let is = |known: &&str| known.eq_ignore_ascii_case(name);
    match value {
        _ if RUN.iter().any(is) => Verdict::Run,
        None if READ.iter().any(is) => Verdict::Run,
        _ if is(&"incremental_vacuum") => Verdict::Shrinks,
        Some(value) if is(&"foreign_keys") => Verdict::UntilRequestEnds(Setting::ForeignKeys(
            super::is_true(super::decimal_flag(value)),
        )),
        Some(value) if is(&"defer_foreign_keys") => Verdict::UntilRequestEnds(
            Setting::DeferForeignKeys(super::is_true(super::decimal_flag(value))),
        ),
        _ => Verdict::Refused("it is refused until all members run this version"),
    }
}
