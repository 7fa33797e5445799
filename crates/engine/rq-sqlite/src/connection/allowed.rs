//! The functions and virtual tables of SQLite that the writer may use, from rules 5 on.
//!
//! Their results depend only on the entry and the database. Whatever a new version of SQLite adds is refused until it
//! is listed here. What an extension adds is allowed; `extension::functions` checks a write before it is proposed.

use std::collections::HashSet;

use rusqlite::Connection;

use crate::error::SqliteError;

/// The allowed functions, which compute from their arguments alone, are replaced by `functions`, or take their time
/// from the VFS.
const FUNCTIONS: &str = "\
    -> ->> abs acos acosh asin asinh atan atan2 atanh avg bm25 ceil ceiling changes char coalesce concat concat_ws \
    cos cosh count cume_dist current_date current_time current_timestamp date datetime degrees dense_rank exp \
    first_value floor format fts5 fts5_get_locale fts5_insttoken geopoly_area geopoly_bbox geopoly_blob geopoly_ccw \
    geopoly_contains_point geopoly_debug geopoly_group_bbox geopoly_json geopoly_overlap geopoly_regular geopoly_svg \
    geopoly_within geopoly_xform glob group_concat hex highlight if ifnull iif instr json json_array \
    json_array_insert json_array_length json_error_position json_extract json_group_array json_group_object \
    json_insert json_object json_patch json_pretty json_quote json_remove json_replace json_set json_type json_valid \
    jsonb jsonb_array jsonb_array_insert jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert \
    jsonb_object jsonb_patch jsonb_remove jsonb_replace jsonb_set julianday lag last_insert_rowid last_value lead \
    length like likelihood likely ln log log10 log2 lower ltrim match matchinfo max min mod nth_value ntile nullif \
    octet_length offsets optimize percent_rank pi pow power printf quote radians random randomblob rank regexp replace \
    round row_number rtreecheck rtreedepth rtreenode rtrim sign sin sinh snippet soundex sqlite_version sqrt \
    strftime string_agg substr substring subtype sum tan tanh time timediff total total_changes trim trunc typeof \
    unhex unicode unistr unistr_quote unixepoch unlikely upper zeroblob";

const MODULES: &str = "\
    fts3 fts3tokenize fts4 fts4aux fts5 fts5vocab geopoly json_each json_tree jsonb_each jsonb_tree rtree rtree_i32";

/// The PRAGMAs that may be used as tables. They read the database, or a setting that each request starts with.
const PRAGMAS: &str = "\
    analysis_limit application_id auto_vacuum automatic_index defer_foreign_keys encoding foreign_key_check \
    foreign_key_list foreign_keys freelist_count full_column_names ignore_check_constraints index_info index_list \
    index_xinfo journal_mode legacy_alter_table locking_mode page_count page_size query_only recursive_triggers \
    reverse_unordered_selects schema_version short_column_names table_info table_list table_xinfo trusted_schema \
    user_version writable_schema";

/// Whether a function of SQLite is allowed. Its name is in lower case.
pub(crate) fn is_function(name: &str) -> bool {
    contains(FUNCTIONS, name)
}

/// Whether a statement may scan a virtual table of this module, whose name is in lower case.
pub(crate) fn is_module(module: &str) -> bool {
    match module.strip_prefix("pragma_") {
        Some(pragma) => contains(PRAGMAS, pragma),
        None => contains(MODULES, module),
    }
}

/// The functions that are not allowed, of a connection that has no extensions yet.
pub(crate) fn other_functions(writer: &Connection) -> Result<HashSet<String>, SqliteError> {
    let mut list = writer.prepare("PRAGMA function_list")?;
    let mut names: HashSet<String> =
        list.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    for name in FUNCTIONS.split(' ') {
        names.remove(name);
    }
    Ok(names)
}

fn contains(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known == name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{functions::DENIED_FUNCTIONS, library::prepare_library};

    #[test]
    fn every_function_of_sqlite_is_allowed_or_denied_with_a_reason() {
        prepare_library().unwrap();
        let mut others = other_functions(&Connection::open_in_memory().unwrap()).unwrap();
        assert!(others.contains("load_extension"));
        others.retain(|name| DENIED_FUNCTIONS.iter().all(|(denied, _)| denied != name));
        assert!(others.is_empty(), "decide whether these are deterministic: {others:?}");
    }
}
