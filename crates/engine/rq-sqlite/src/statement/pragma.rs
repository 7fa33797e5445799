//! Decides, in one table, what happens to each PRAGMA.
//!
//! A PRAGMA is accepted if it sets the current value or cannot change a result. One that would change how data is
//! stored is refused, on readers and on the writer. Settings that affect later statements last until the end of the
//! request.
//!
//! Many PRAGMAs take effect while they are *compiled*, so the authorizers call this module before that.

mod rules_1;

use crate::rules::{PLAIN_SQL, RULES_5};

/// What to do with a PRAGMA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// SQLite may run the PRAGMA.
    Run,
    /// SQLite may run the PRAGMA. It changes a setting of the connection, which must be reset when the request ends.
    Alters,
    /// The pragma makes a database with `auto_vacuum` smaller. SQLite may run it only where it has no such effect.
    Shrinks,
    /// SQLite does not run the PRAGMA; the writer refreshes the statistics instead.
    Optimizes,
    /// SQLite does not run the PRAGMA; rq applies the setting, and resets it when the request ends.
    UntilRequestEnds(Setting),
    /// The PRAGMA is not run, and has no effect. Some PRAGMAs return the requested value, in the named column.
    Ignored(Option<&'static str>),
    /// Refused for this reason.
    Refused(&'static str),
}

/// What a PRAGMA does when it is given a value. Without one, all except the refused ones are run.
enum PragmaKind {
    /// Selects what to read, or stores a number in the database file.
    Run,
    /// The PRAGMA changes a setting of the connection, which is reset to this value after the request.
    Alters(&'static str),
    /// The PRAGMA is ignored, because statements do not control this setting.
    Ignored,
    /// The PRAGMA is ignored, and returns the requested value.
    IgnoredAndEchoed,
    /// The PRAGMA changes how data is stored. It is accepted only if the value is the current one.
    Fixed(fn(&str, &DatabaseSettings) -> bool, &'static str),
    /// The PRAGMA is accepted if it turns off what is already off, refused otherwise.
    Off(&'static str),
    /// The PRAGMA may only be read; setting a value is refused.
    Reads(&'static str),
    Shrinks,
    Optimizes,
    UntilRequestEnds(fn(&str) -> Setting),
    /// The PRAGMA is refused, with or without a value.
    Refused(&'static str),
}

/// A database's storage settings, and the settings that statements are checked against.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DatabaseSettings {
    /// The rules by which the entry is applied.
    pub(crate) rules: u32,
    /// The page size, in bytes.
    pub(crate) page_size: u32,
    /// The `auto_vacuum` mode: 0 none, 1 full, 2 incremental.
    pub(crate) auto_vacuum: u8,
    /// Whether texts are stored as UTF-8.
    pub(crate) is_utf8: bool,
    /// Whether the request has enabled `writable_schema`.
    pub(crate) writes_schema: bool,
}

/// Why a database is not shrunk within a transaction: SQLite would reuse the truncated pages for later data, together
/// with their previous on-disk content, which differs between nodes.
pub(crate) const SHRINKING: &str =
    "PRAGMA incremental_vacuum: what grows after it would differ between nodes; use VACUUM";

const MANAGED_BY_NODE: &str = "it is a matter of the node, which decides by itself";
const WAL: &str = "the database stays in WAL mode";

/// All PRAGMAs that SQLite knows, in alphabetical order; it ignores unknown ones.
const TABLE: &[(&str, PragmaKind)] = &[
    ("analysis_limit", PragmaKind::Alters("0")),
    ("application_id", PragmaKind::Run),
    ("auto_vacuum", PragmaKind::Fixed(is_auto_vacuum, "it is chosen when a database is made")),
    ("automatic_index", PragmaKind::Alters("1")),
    ("busy_timeout", PragmaKind::IgnoredAndEchoed),
    ("cache_size", PragmaKind::Ignored),
    ("cache_spill", PragmaKind::Ignored),
    (
        "case_sensitive_like",
        PragmaKind::UntilRequestEnds(|value| Setting::CaseSensitiveLike(is_true(value))),
    ),
    ("cell_size_check", PragmaKind::Ignored),
    ("checkpoint_fullfsync", PragmaKind::Ignored),
    ("collation_list", PragmaKind::Run),
    ("compile_options", PragmaKind::Run),
    ("count_changes", PragmaKind::Ignored),
    ("data_version", PragmaKind::Run),
    ("database_list", PragmaKind::Run),
    ("default_cache_size", PragmaKind::Ignored),
    (
        "defer_foreign_keys",
        PragmaKind::UntilRequestEnds(|value| Setting::DeferForeignKeys(is_true(value))),
    ),
    ("empty_result_callbacks", PragmaKind::Ignored),
    (
        "encoding",
        PragmaKind::Fixed(is_encoding, "the encoding of a database is chosen when it is made"),
    ),
    ("foreign_key_check", PragmaKind::Run),
    ("foreign_key_list", PragmaKind::Run),
    ("foreign_keys", PragmaKind::UntilRequestEnds(|value| Setting::ForeignKeys(is_true(value)))),
    ("freelist_count", PragmaKind::Run),
    ("full_column_names", PragmaKind::Alters("0")),
    ("fullfsync", PragmaKind::Ignored),
    ("function_list", PragmaKind::Run),
    ("hard_heap_limit", PragmaKind::IgnoredAndEchoed),
    ("ignore_check_constraints", PragmaKind::Alters("0")),
    ("incremental_vacuum", PragmaKind::Shrinks),
    ("index_info", PragmaKind::Run),
    ("index_list", PragmaKind::Run),
    ("index_xinfo", PragmaKind::Run),
    ("integrity_check", PragmaKind::Run),
    ("journal_mode", PragmaKind::Fixed(is_wal, WAL)),
    ("journal_size_limit", PragmaKind::IgnoredAndEchoed),
    ("legacy_alter_table", PragmaKind::Alters("0")),
    (
        "locking_mode",
        PragmaKind::Fixed(is_normal, "the node reads and writes by several connections"),
    ),
    ("max_page_count", PragmaKind::Reads(MANAGED_BY_NODE)),
    ("mmap_size", PragmaKind::IgnoredAndEchoed),
    ("module_list", PragmaKind::Run),
    ("optimize", PragmaKind::Optimizes),
    ("page_count", PragmaKind::Run),
    (
        "page_size",
        PragmaKind::Fixed(is_page_size, "the page size of a database is chosen when it is made"),
    ),
    ("pragma_list", PragmaKind::Run),
    ("query_only", PragmaKind::Off("a request that must not write goes to /db/query")),
    ("quick_check", PragmaKind::Run),
    ("read_uncommitted", PragmaKind::Ignored),
    ("recursive_triggers", PragmaKind::Alters("0")),
    ("reverse_unordered_selects", PragmaKind::Alters("0")),
    (
        "schema_version",
        PragmaKind::Fixed(
            |_, now| now.writes_schema,
            "setting it can damage the database; turn writable_schema on first",
        ),
    ),
    // The node refuses to turn it on, before it proposes a write.
    ("secure_delete", PragmaKind::Ignored),
    ("short_column_names", PragmaKind::Alters("1")),
    ("shrink_memory", PragmaKind::Ignored),
    ("soft_heap_limit", PragmaKind::IgnoredAndEchoed),
    ("synchronous", PragmaKind::Ignored),
    ("table_info", PragmaKind::Run),
    ("table_list", PragmaKind::Run),
    ("table_xinfo", PragmaKind::Run),
    ("temp_store", PragmaKind::Ignored),
    ("temp_store_directory", PragmaKind::Refused(MANAGED_BY_NODE)),
    ("threads", PragmaKind::IgnoredAndEchoed),
    // Without `trusted_schema`, a schema whose index uses an extension's function could not be loaded again.
    ("trusted_schema", PragmaKind::Ignored),
    ("user_version", PragmaKind::Run),
    ("wal_autocheckpoint", PragmaKind::IgnoredAndEchoed),
    ("wal_checkpoint", PragmaKind::Refused("the node checkpoints by itself")),
    ("writable_schema", PragmaKind::UntilRequestEnds(writable)),
];

/// PRAGMAs that virtual tables (FTS, R*Tree) compile for their own use while a statement runs.
const FOR_VIRTUAL_TABLES: &[&str] = &["data_version", "page_size"];

/// PRAGMAs whose result differs between nodes, or depends on the connection's history (a full-text index is checked
/// against a cached structure). A client may read such a result, but must not store it in a table.
const NODE_DEPENDENT: &[&str] = &[
    "compile_options",
    "data_version",
    "database_list",
    "function_list",
    "integrity_check",
    "module_list",
    "optimize",
    "pragma_list",
    "quick_check",
    "wal_checkpoint",
];

/// Decides how to handle `PRAGMA name` or, with a value, `PRAGMA name = value` and `PRAGMA name(value)`.
pub(crate) fn decide(name: &str, value: Option<&str>, now: &DatabaseSettings) -> Verdict {
    if now.rules < PLAIN_SQL {
        return rules_1::decide(name, value);
    }
    let known = TABLE.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
    let Some((known, usage)) = known else { return Verdict::Ignored(None) };
    let value = match (usage, value) {
        (PragmaKind::Off(_) | PragmaKind::UntilRequestEnds(_), Some(value))
            if now.rules < RULES_5 =>
        {
            Some(decimal_flag(value))
        }
        _ => value,
    };
    match (usage, value) {
        (PragmaKind::Refused(reason), _) | (PragmaKind::Reads(reason), Some(_)) => {
            Verdict::Refused(reason)
        }
        (PragmaKind::Shrinks, _) => Verdict::Shrinks,
        (PragmaKind::Optimizes, _) => Verdict::Optimizes,
        (PragmaKind::Run, _) | (_, None) => Verdict::Run,
        (PragmaKind::Alters(_), Some(_)) => Verdict::Alters,
        (PragmaKind::Off(reason), Some(value)) if is_true(value) => Verdict::Refused(reason),
        (PragmaKind::Ignored | PragmaKind::Off(_), Some(_)) => Verdict::Ignored(None),
        (PragmaKind::IgnoredAndEchoed, Some(_)) => {
            Verdict::Ignored(Some(if *known == "busy_timeout" { "timeout" } else { known }))
        }
        (PragmaKind::Fixed(is_so, reason), Some(value)) => {
            if is_so(value, now) {
                Verdict::Run
            } else {
                Verdict::Refused(reason)
            }
        }
        (PragmaKind::UntilRequestEnds(setting), Some(value)) => {
            Verdict::UntilRequestEnds(setting(value))
        }
    }
}

/// Whether a PRAGMA has no effect, whatever its value.
pub(crate) fn is_ignored(name: &str) -> bool {
    let known = TABLE.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
    known.is_none_or(|(_, usage)| {
        matches!(usage, PragmaKind::Ignored | PragmaKind::IgnoredAndEchoed)
    })
}

/// The value with which each request starts, for a setting of the connection that no flag of the
/// node changes. The name and the value are in lower case.
pub(crate) fn initial_value(name: &str) -> Option<&'static str> {
    match TABLE.iter().find(|(known, _)| *known == name)? {
        (_, PragmaKind::Alters(initial)) => Some(initial),
        ("case_sensitive_like" | "writable_schema", _) => Some("0"),
        ("locking_mode", _) => Some("normal"),
        _ => None,
    }
}

/// Whether `PRAGMA name = value` changes a setting that lasts until the request ends.
pub fn ends_with_request(name: &str) -> bool {
    let mut known = TABLE.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name));
    known.any(|(_, usage)| matches!(usage, PragmaKind::Alters(_) | PragmaKind::UntilRequestEnds(_)))
}

/// What `PRAGMA name = value` achieves in a request that runs nothing else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LonePragma {
    /// It changes how later statements behave, so its effect is lost with the request.
    Forgotten,
    /// It asks for what every request has, or only tunes performance.
    Harmless,
    /// It reads or writes the database.
    Runs,
}

impl LonePragma {
    /// Classifies a PRAGMA. `foreign_keys` is the setting with which each request starts.
    pub fn of(name: &str, value: &str, foreign_keys: bool) -> Self {
        let known = TABLE.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        let changes_behavior = match known {
            Some(("analysis_limit" | "automatic_index", _)) => false,
            Some((_, PragmaKind::Alters(initial))) => is_true(value) != is_true(initial),
            Some((_, PragmaKind::UntilRequestEnds(setting))) => match setting(value) {
                Setting::ForeignKeys(is_on) => is_on != foreign_keys,
                Setting::CaseSensitiveLike(is_on) | Setting::DeferForeignKeys(is_on) => is_on,
                Setting::WritableSchema(writable) => writable == Writable::On,
            },
            Some(
                ("schema_version", _)
                | (_, PragmaKind::Run | PragmaKind::Shrinks | PragmaKind::Optimizes),
            ) => {
                return Self::Runs;
            }
            _ => false,
        };
        if changes_behavior { Self::Forgotten } else { Self::Harmless }
    }
}

/// The statements that reset all settings with the verdict [`Verdict::Alters`].
pub(crate) fn reset_statements() -> String {
    let altering = TABLE.iter().filter_map(|(name, usage)| match usage {
        PragmaKind::Alters(value) => Some(format!("PRAGMA {name}={value};")),
        _ => None,
    });
    altering.collect()
}

fn is_wal(value: &str, _: &DatabaseSettings) -> bool {
    value.eq_ignore_ascii_case("wal")
}

fn is_normal(value: &str, _: &DatabaseSettings) -> bool {
    value.eq_ignore_ascii_case("normal")
}

fn is_encoding(value: &str, now: &DatabaseSettings) -> bool {
    ["UTF-8", "UTF8"].iter().any(|name| name.eq_ignore_ascii_case(value)) == now.is_utf8
}

fn is_page_size(value: &str, now: &DatabaseSettings) -> bool {
    value.parse() == Ok(now.page_size)
}

fn is_auto_vacuum(value: &str, now: &DatabaseSettings) -> bool {
    let modes = ["none", "full", "incremental"];
    let named = modes.iter().position(|name| name.eq_ignore_ascii_case(value));
    named.map_or_else(|| value.to_owned(), |mode| mode.to_string()) == now.auto_vacuum.to_string()
}

fn writable(value: &str) -> Setting {
    Setting::WritableSchema(match value {
        value if value.eq_ignore_ascii_case("reset") => Writable::Reset,
        value if is_true(value) => Writable::On,
        _ => Writable::Off,
    })
}

/// Whether a PRAGMA may be compiled by a virtual table for its own use.
pub(crate) fn serves_virtual_tables(name: &str) -> bool {
    FOR_VIRTUAL_TABLES.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// Whether `table` is named like the table-valued form of a PRAGMA.
pub(crate) fn is_table(table: &str) -> bool {
    pragma_of(table).is_some()
}

/// Whether `table` is the table-valued form (`pragma_x`) of a PRAGMA whose result must not be stored.
pub(crate) fn is_refused_table(table: &str) -> bool {
    pragma_of(table).is_some_and(is_node_dependent)
}

/// Whether the result of this PRAGMA may differ between nodes or connections.
fn is_node_dependent(name: &str) -> bool {
    NODE_DEPENDENT.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// Whether a PRAGMA reports on the connection or the node, so that no write can change its result.
pub(super) fn describes_connection(name: &str) -> bool {
    let mut known = TABLE.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name));
    // The released rules let a client store the list of collations, so `NODE_DEPENDENT` cannot name it.
    is_node_dependent(name)
        || name.eq_ignore_ascii_case("collation_list")
        || known.any(|(_, usage)| !matches!(usage, PragmaKind::Run | PragmaKind::Fixed(..)))
}

/// The PRAGMA whose table-valued form is named `table`.
pub(crate) fn pragma_of(table: &str) -> Option<&str> {
    let (prefix, name) = table.split_at_checked("pragma_".len())?;
    prefix.eq_ignore_ascii_case("pragma_").then_some(name)
}

/// Reduces a number to 0 or 1 as rules 2 to 4 do, which read only its decimal digits.
fn decimal_flag(value: &str) -> &str {
    match value.bytes().take_while(u8::is_ascii_digit).count() {
        0 => value,
        digits if value[..digits].parse::<i32>().is_ok_and(|number| number != 0) => "1",
        _ => "0",
    }
}

/// Reads a boolean as SQLite does for flags: a decimal or hexadecimal number that fits 32 bits is true unless its
/// lowest byte is 0, a word if it is one of three, and anything else is false.
pub fn is_true(value: &str) -> bool {
    let (text, radix) = match value.split_at_checked(2) {
        Some(("0x" | "0X", rest)) => (rest, 16),
        _ => (value, 10),
    };
    let digits = text.chars().take_while(|digit| digit.is_digit(radix)).count();
    if digits > 0 {
        return i32::from_str_radix(&text[..digits], radix).is_ok_and(|number| number & 0xff != 0);
    }
    ["on", "yes", "true"].iter().any(|word| word.eq_ignore_ascii_case(value))
}

/// A PRAGMA that lasts until the end of the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setting {
    /// `case_sensitive_like`.
    CaseSensitiveLike(bool),
    /// `foreign_keys`.
    ForeignKeys(bool),
    /// `defer_foreign_keys`.
    DeferForeignKeys(bool),
    /// `writable_schema`.
    WritableSchema(Writable),
}

/// What `PRAGMA writable_schema` is set to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writable {
    /// The schema table may be modified directly.
    On,
    /// The schema table is read-only.
    Off,
    /// The schema table is read-only, and the schema is reloaded.
    Reset,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_lists_every_pragma_of_sqlite() {
        let connection = crate::testing::plain_connection();
        let sql = "SELECT name FROM pragma_pragma_list ORDER BY name";
        let mut list = connection.prepare(sql).unwrap();
        let known = list.query_map([], |row| row.get(0)).unwrap();
        let known: Vec<String> = known.collect::<Result<_, _>>().unwrap();
        assert_eq!(TABLE.iter().map(|(name, _)| *name).collect::<Vec<_>>(), known);
    }

    #[test]
    fn reset_values_match_a_new_connection() {
        let connection = crate::testing::plain_connection();
        for (name, usage) in TABLE {
            let PragmaKind::Alters(value) = usage else { continue };
            let ask = format!("PRAGMA {name}");
            let now = connection.query_row(&ask, [], |row| row.get::<_, i64>(0));
            assert_eq!(now.unwrap().to_string(), *value, "{name}");
        }
    }

    #[test]
    fn booleans_are_read_as_sqlite_reads_them() {
        let sqlite = crate::testing::plain_connection();
        let values = "1 on ON yes True 2 10 007x 0 off no false  maybe -1 00 full 99999999999 \
                      0x1 0Xa 0x0 0x 256 0x80000001";
        for value in values.split(' ') {
            sqlite.pragma_update(None, "foreign_keys", value).unwrap();
            let expected: bool =
                sqlite.pragma_query_value(None, "foreign_keys", |row| row.get(0)).unwrap();
            assert_eq!(is_true(value), expected, "{value}");
        }
        assert_eq!(["0x1", "256", "on"].map(decimal_flag), ["0", "1", "on"]);
    }

    #[test]
    fn a_table_valued_pragma_is_refused_with_the_pragma() {
        assert!(is_refused_table("pragma_database_list"));
        assert!(is_refused_table("PRAGMA_Data_Version"));
        assert!(!is_refused_table("pragma_table_info"));
        assert!(!is_refused_table("pragma_settings"));
        assert!(!is_refused_table("prägma"));
    }
}
