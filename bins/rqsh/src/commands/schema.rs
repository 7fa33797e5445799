//! The dot commands that describe the schema.

use std::{collections::BTreeMap, io::Write as _, time::Duration};

use rq_admin::statistics;
use rq_api::{results::Cell, status::friendly_bytes};
use rq_client::{Statement, Value};
use rq_sql::{
    quote_identifier,
    token::{TokenKind, tokens},
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::table,
    terminal::warn,
};

use super::arguments::Arguments;
use crate::{output::mode::Mode, shell::Shell};

type Rows = Vec<Vec<Cell>>;

/// The row count at which `.describe` stops counting.
const COUNTED_MAX: u64 = 100_000;

/// With more tables than this, `.describe` omits row counts and sizes.
const MEASURED_MAX: usize = 200;

/// The page count at which `.describe` stops measuring a table or index.
const PAGES_MAX: u64 = 10_000;

/// Runs a query with `values` bound as text to `?1`, `?2` and so on.
fn read(shell: &mut Shell, sql: &str, values: &[&str]) -> Result<Rows, Failure> {
    let values = values.iter().map(|value| Value::text(*value));
    let level = shell.options.level;
    shell.rows(Statement::with(sql, values), level)
}

/// Writes text to the current output.
pub(super) fn print(shell: &mut Shell, text: &str) -> Result<(), Failure> {
    // A write fails if the user quits the pager early, which is not an error.
    drop(shell.target.write_all(text.as_bytes()));
    shell.target.finish()
}

/// In the JSON modes, runs the query and prints its rows like any other result. Returns `None` in other modes.
fn as_json(shell: &mut Shell, sql: &str, value: &str) -> Option<Result<(), Failure>> {
    let is_json =
        matches!(shell.style().mode, Mode::Json | Mode::Ndjson) && !shell.invocation.is_rqlite;
    is_json.then(|| {
        let query = Statement::with(sql, [Value::text(value)]);
        if !shell.session.has_own_schema() {
            return shell.run_immediately(query, shell.options.level);
        }
        let executed = shell.look_up_live(query)?;
        shell.print_results(vec![executed], Duration::ZERO).output_failure.map_or(Ok(()), Err)
    })
}

/// Formats a text or integer value; other types become the empty string.
fn text(cell: &Cell) -> String {
    match cell {
        Cell::Text(text) => text.clone(),
        Cell::InvalidText(text) => String::from_utf8_lossy(text).into_owned(),
        Cell::Integer(integer) => integer.to_string(),
        Cell::Null | Cell::Bool(_) | Cell::Real(_) | Cell::Blob(_) => String::new(),
    }
}

fn first_column(rows: &Rows) -> String {
    rows.iter().filter_map(|row| row.first()).map(|cell| text(cell) + "\n").collect()
}

/// Fails with "no such table" if `rows` is empty.
fn expect_some(shell: &mut Shell, name: &str, rows: &Rows) -> Result<(), Failure> {
    if !rows.is_empty() {
        return Ok(());
    }
    let mut failure = shell.statement_error("", &format!("no such table: {name}"), None);
    failure.exit = Exit::NotFound;
    Err(failure)
}

/// Fails if `rows` is empty because the table does not exist.
fn expect_table(shell: &mut Shell, table: Option<&str>, rows: &Rows) -> Result<(), Failure> {
    if let Some(table) = table.filter(|_| rows.is_empty()) {
        let sql = "SELECT 1 FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ?1 COLLATE NOCASE";
        let found = read(shell, sql, &[table])?;
        expect_some(shell, table, &found)?;
    }
    Ok(())
}

/// Prints one name per line. In interactive mode, reports an empty list.
fn print_names(shell: &mut Shell, rows: &Rows) -> Result<(), Failure> {
    if rows.is_empty() && shell.invocation.is_interactive {
        shell.say("none found");
    }
    print(shell, &first_column(rows))
}

/// `.tables`.
pub(super) fn tables(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    // As in psql, `*` is a wildcard too.
    let pattern = arguments.one()?.unwrap_or("%").replace('*', "%");
    let sql = "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite~_%' ESCAPE '~' \
               AND name LIKE ?1 ORDER BY name";
    if let Some(done) = as_json(shell, sql, &pattern) {
        return done;
    }
    let rows = read(shell, sql, &[&pattern])?;
    print_names(shell, &rows)
}

/// `.schema`.
pub(super) fn schema(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let (flags, words): (Vec<_>, Vec<_>) =
        arguments.words.iter().cloned().partition(|word| word == "--indent");
    let arguments = Arguments { words, ..arguments.clone() };
    let name = arguments.one()?;
    // A virtual table creates its shadow tables, so output that lists them could not be run again.
    let sql = "SELECT sql || ';' FROM sqlite_schema WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite~_%' ESCAPE '~' \
               AND (name = ?1 COLLATE NOCASE OR name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')) \
               AND (?1 = '' OR tbl_name = ?1 COLLATE NOCASE OR name = ?1 COLLATE NOCASE \
               OR instr(?1, '%') AND (tbl_name LIKE ?1 OR name LIKE ?1)) ORDER BY rowid";
    let rows = read(shell, sql, &[name.unwrap_or_default()])?;
    if let Some(name) = name {
        expect_some(shell, name, &rows)?;
    }
    let text: String = rows.iter().flatten().map(|cell| terminated(&text(cell))).collect();
    print(shell, &if flags.is_empty() { text } else { indent(&text) })
}

/// Ends a definition's line. The definition of a view or index may end in a comment, which swallows the semicolon.
fn terminated(definition: &str) -> String {
    let ending = match tokens(definition).last().filter(|last| last.kind == TokenKind::Comment) {
        Some(comment) if comment.text.starts_with("--") => "\n;",
        Some(_) => "*/;",
        None => "",
    };
    format!("{definition}{ending}\n")
}

/// Reformats CREATE TABLE statements with one column per line.
fn indent(sql: &str) -> String {
    let mut text = String::with_capacity(sql.len() * 2);
    let (mut depth, mut is_table, mut begins_line) = (0_usize, false, false);
    for token in tokens(sql) {
        match token.kind {
            TokenKind::Semicolon => is_table = false,
            TokenKind::Word if depth == 0 => is_table |= token.is_word("table"),
            TokenKind::Space if begins_line => continue,
            TokenKind::CloseParenthesis => {
                depth = depth.saturating_sub(1);
                if depth == 0 && is_table {
                    text.push('\n');
                }
            }
            _ => {}
        }
        text.push_str(token.text);
        depth += usize::from(token.kind == TokenKind::OpenParenthesis);
        begins_line = is_table
            && depth == 1
            && (token.kind == TokenKind::OpenParenthesis || token.text == ",");
        if begins_line {
            text.push_str("\n  ");
        }
    }
    text
}

/// `.indexes`.
pub(super) fn indexes(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let table = arguments.one()?;
    let sql = "SELECT name FROM sqlite_schema WHERE type = 'index' AND (?1 = '' OR tbl_name = ?1 COLLATE NOCASE) ORDER BY name";
    let rows = read(shell, sql, &[table.unwrap_or_default()])?;
    expect_table(shell, table, &rows)?;
    as_json(shell, sql, table.unwrap_or_default()).unwrap_or_else(|| print_names(shell, &rows))
}

/// `.fkey`.
pub(super) fn fkey(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let table = arguments.one()?;
    let sql = "SELECT m.name || '(' || group_concat(f.\"from\", ', ') || ') → ' || f.\"table\" || \
               ifnull('(' || group_concat(f.\"to\", ', ') || ')', '') \
               FROM sqlite_schema m, pragma_foreign_key_list(m.name) f \
               WHERE m.type = 'table' AND (?1 = '' OR m.name = ?1 COLLATE NOCASE) GROUP BY m.name, f.id ORDER BY m.name, f.id";
    let rows = read(shell, sql, &[table.unwrap_or_default()])?;
    expect_table(shell, table, &rows)?;
    print_names(shell, &rows)
}

/// `.lint`. Fails if it finds a problem.
pub(super) fn lint(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    // An index covers a foreign key if it starts with the key's columns, in any order.
    let sql = "WITH keys AS (SELECT m.name AS child, f.\"table\" AS parent, count(*) AS width, \
               json_group_array(f.\"from\") AS names, group_concat(f.\"from\", ', ') AS list, \
               group_concat(printf('\"%w\"', f.\"from\"), ', ') AS quoted \
               FROM sqlite_schema m, pragma_foreign_key_list(m.name) f WHERE m.type = 'table' GROUP BY m.name, f.id) \
               SELECT child || '(' || list || ') refers to ' || parent || ' without an index: changes to it scan all of ' || child \
               || printf('%s  CREATE INDEX \"%w\" ON \"%w\" (%s);', char(10), child || '_' || replace(list, ', ', '_'), child, quoted) \
               FROM keys WHERE NOT EXISTS (SELECT 1 FROM pragma_index_list(child) l WHERE NOT l.partial AND width = \
               (SELECT count(*) FROM pragma_index_info(l.name) i WHERE i.seqno < width AND i.name IN (SELECT value FROM json_each(names)))) \
               AND NOT EXISTS (SELECT 1 FROM pragma_table_info(child) c WHERE c.pk = 1 AND c.name = list AND c.type = 'INTEGER') \
               ORDER BY child";
    let mut rows = read(shell, sql, &[])?;
    let sql = "SELECT \"table\" || ': ' || count(*) || iif(count(*) = 1, ' row refers', ' rows refer') || ' to missing rows of ' || parent \
               FROM pragma_foreign_key_check GROUP BY \"table\", parent";
    rows.extend(read(shell, sql, &[])?);
    let mut problems = first_column(&rows);
    match lint_statistics(shell) {
        Ok(found) => problems.push_str(&found),
        // Some servers lack `dbstat`.
        Err(failure) if failure.exit == Exit::Sql => {
            warn(&format!("the statistics were not checked: {}", failure.message));
        }
        Err(failure) => return Err(failure),
    }
    print(shell, &problems)?;
    if problems.is_empty() {
        if shell.invocation.is_interactive {
            shell.say("no problems found");
        }
        Ok(())
    } else {
        Err(Failure::new(Exit::Invalid, ".lint found problems"))
    }
}

/// Describes the large tables whose statistics are missing or outdated. Reads only committed data,
/// because a transaction that has written cannot use `dbstat`.
fn lint_statistics(shell: &mut Shell) -> Result<String, Failure> {
    let level = shell.options.level;
    let mut committed = |sql: &str| shell.committed_rows(Statement::new(sql), level);
    let has_statistics = !committed(statistics::HAS_STATISTICS)?.is_empty();
    let survey = committed(&statistics::survey(has_statistics))?;
    let mut text = String::new();
    for suspect in statistics::suspects(&survey) {
        if let Some(finding) = suspect.finding(&committed(&suspect.count_query())?) {
            text.push_str(&format!("{}\n  {}\n", finding.description, finding.remedy));
        }
    }
    Ok(text)
}

/// `.refresh`.
pub(super) fn refresh(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    shell.refresh_schema();
    Ok(())
}

/// Lists all tables and views, one per line.
fn overview(shell: &mut Shell) -> Result<(), Failure> {
    let sql = "SELECT name, iif(type IN ('virtual', 'shadow'), type || ' table', type) AS kind FROM pragma_table_list \
               WHERE schema = ?1 AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name";
    if let Some(done) = as_json(shell, sql, "main") {
        return done;
    }
    let found = read(shell, sql, &["main"])?;
    if found.is_empty() {
        return print_names(shell, &found);
    }
    let listed: Vec<_> = found
        .iter()
        .map(|row| [0, 1].map(|at| row.get(at).map(text).unwrap_or_default()))
        .collect();

    // Skip views: counting their rows would run them.
    let mut measured = Vec::new();
    if listed.len() <= MEASURED_MAX {
        let tables = listed.iter().filter(|[_, kind]| kind == "table" || kind == "shadow table");
        measured.extend(tables.map(|[name, _]| name.as_str()));
    }
    let counts: BTreeMap<_, _> =
        measured.iter().copied().zip(count_rows(shell, &measured)?).collect();
    let pages = if measured.is_empty() { Vec::new() } else { count_pages(shell, None) };

    let lines = listed.iter().map(|[name, kind]| {
        let rows = counts.get(name.as_str()).cloned().unwrap_or_default();
        let size = sizes(&pages, name).trim_start_matches(", ").to_owned();
        vec![name.clone(), kind.clone(), rows, size]
    });
    print(shell, &table(&["NAME", "KIND", "ROWS", "SIZE"], lines))
}

/// Counts the rows of tables up to a limit, to avoid a full scan of a large table. A table that the
/// server cannot read gets a warning, so that the rest is still described.
fn count_rows(shell: &mut Shell, names: &[&str]) -> Result<Vec<String>, Failure> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let limit = COUNTED_MAX + 1;
    let count = |name: &&str| {
        format!("(SELECT count(*) FROM (SELECT 1 FROM {} LIMIT {limit}))", quote_identifier(name))
    };
    let sql = format!("SELECT {}", names.iter().map(count).collect::<Vec<_>>().join(", "));

    match (read(shell, &sql, &[]), names) {
        (Err(failure), [name]) if failure.exit == Exit::Sql => {
            let reason = missing_collation(shell, name).unwrap_or(failure.message);
            warn(&format!("cannot count the rows of {name}: {reason}"));
            Ok(vec!["?".to_owned()])
        }
        // Find the unreadable tables by bisection.
        (Err(failure), _) if failure.exit == Exit::Sql => {
            let (left, right) = names.split_at(names.len() / 2);
            Ok([count_rows(shell, left)?, count_rows(shell, right)?].concat())
        }
        (rows, _) => {
            let shown = |count: String| {
                if count == limit.to_string() { format!("more than {COUNTED_MAX}") } else { count }
            };
            Ok(rows?.iter().flatten().map(text).map(shown).collect())
        }
    }
}

/// Names a collation of a table's keys that the server lacks. SQLite says only "no query solution".
fn missing_collation(shell: &mut Shell, table: &str) -> Option<String> {
    let sql =
        "SELECT DISTINCT coll FROM pragma_index_list(?1) AS list, pragma_index_xinfo(list.name)";
    let collations = read(shell, sql, &[table]).ok()?;
    let missing = collations.iter().flatten().map(text).find(|name| {
        let comparison = format!("SELECT 'a' < 'b' COLLATE {}", quote_identifier(name));
        read(shell, &comparison, &[]).is_err()
    })?;
    Some(format!("the server lacks the collation {missing}; load it with rqd -extensions-path"))
}

/// `.describe`.
pub(super) fn describe(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some(name) = arguments.one()? else { return overview(shell) };
    let sql = "SELECT name, type, CASE WHEN pk THEN 'key ' || pk ELSE '' END, CASE WHEN \"notnull\" THEN 'NOT NULL' ELSE '' END, \
               ifnull('DEFAULT ' || dflt_value, CASE hidden WHEN 0 THEN '' WHEN 1 THEN 'hidden' ELSE 'generated' END) \
               FROM pragma_table_xinfo(?1) ORDER BY cid";
    let columns = read(shell, sql, &[name])?;
    if columns.is_empty() {
        // The name may be that of an index or a trigger.
        return schema(shell, arguments);
    }
    if let Some(done) = as_json(shell, "SELECT * FROM pragma_table_xinfo(?1)", name) {
        return done;
    }
    let sql = "SELECT CASE WHEN l.\"unique\" THEN 'unique index' ELSE 'index' END, l.name, \
               (SELECT group_concat(ifnull(name, '(expression)'), ', ') FROM pragma_index_info(l.name)), \
               CASE WHEN l.partial THEN 'partial' ELSE '' END FROM pragma_index_list(?1) l ORDER BY l.name";
    let mut others = read(shell, sql, &[name])?;
    let sql = "SELECT 'foreign key', \"from\", '→ ' || \"table\" || ifnull('(' || \"to\" || ')', ''), \
               CASE on_delete WHEN 'NO ACTION' THEN '' ELSE 'ON DELETE ' || on_delete END FROM pragma_foreign_key_list(?1) \
               UNION ALL SELECT 'referred to by', m.name, f.\"from\", '' FROM sqlite_schema m, pragma_foreign_key_list(m.name) f \
               WHERE m.type = 'table' AND f.\"table\" = ?1 COLLATE NOCASE \
               UNION ALL SELECT type, name, '', '' FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE";
    others.extend(read(shell, sql, &[name])?);
    let count = count_rows(shell, &[name])?.concat();
    let row = |row: &Vec<Cell>| row.iter().map(text).collect();
    let mut shown = table(&["COLUMN", "TYPE", "KEY", "NULL", "DEFAULT"], columns.iter().map(row));
    if !others.is_empty() {
        shown.push('\n');
        shown.push_str(&table(&[], others.iter().map(row)));
    }
    let noun = if count == "1" { "row" } else { "rows" };
    shown.push_str(&format!("\n {count} {noun}{}\n", sizes(&count_pages(shell, Some(name)), name)));
    shown.push_str(&definitions(shell, name, arguments.name.ends_with('+'))?);
    print(shell, &shown)
}

/// Returns the DDL of a table and its indexes and triggers. Unless `wants_all` is set, omits statements that add
/// nothing to the column list.
fn definitions(shell: &mut Shell, table: &str, wants_all: bool) -> Result<String, Failure> {
    const MORE: [&str; 9] =
        ["check", "collate", "strict", "without", "as", "where", "desc", "begin", "using"];
    let sql = "SELECT sql || ';' FROM sqlite_schema WHERE tbl_name = ?1 COLLATE NOCASE AND sql IS NOT NULL ORDER BY rowid";
    let statements = read(shell, sql, &[table])?.into_iter().flatten().map(|cell| text(&cell));
    let says_more = |sql: &String| {
        let is_expression_index = sql.contains(" INDEX ") && sql.matches('(').count() > 1;
        is_expression_index || tokens(sql).any(|token| MORE.iter().any(|word| token.is_word(word)))
    };
    Ok(statements
        .filter(|sql| wants_all || says_more(sql))
        .map(|sql| format!("\n{}\n", indent(&sql)))
        .collect())
}

/// Returns the table, the type, the page count and the page size of each b-tree of one table, or of all.
fn count_pages(shell: &mut Shell, table: Option<&str>) -> Rows {
    let sql = format!(
        "SELECT m.tbl_name, m.type, (SELECT count(*) FROM (SELECT 1 FROM dbstat WHERE name = m.name LIMIT {})), \
         (SELECT page_size FROM pragma_page_size) \
         FROM sqlite_schema m WHERE (?1 = '' OR m.tbl_name = ?1 COLLATE NOCASE) AND m.rootpage > 0",
        PAGES_MAX + 1
    );
    // Sizes are unavailable on some servers.
    read(shell, &sql, &[table.unwrap_or_default()]).unwrap_or_default()
}

/// Formats the size on disk of a table, and the total size of its indexes, from [`count_pages`].
fn sizes(rows: &Rows, name: &str) -> String {
    let size = |kind: &str| {
        let of_kind = rows.iter().filter_map(|row| match row.as_slice() {
            [Cell::Text(table), Cell::Text(found), Cell::Integer(pages), Cell::Integer(page)]
                if found == kind && table.eq_ignore_ascii_case(name) =>
            {
                Some((u64::try_from(*pages).ok()?, u64::try_from(*page).ok()?))
            }
            _ => None,
        });
        let (mut bytes, mut is_more) = (0, false);
        for (pages, page) in of_kind {
            bytes += pages.min(PAGES_MAX) * page;
            is_more |= pages > PAGES_MAX;
        }
        let more = if is_more { "more than " } else { "" };
        (bytes > 0).then(|| format!("{more}{}", friendly_bytes(bytes)))
    };
    let table = size("table").map(|size| format!(", {size}"));
    let indexes = size("index").map(|size| format!(", indexes {size}"));
    table.into_iter().chain(indexes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indent_puts_each_column_on_its_own_line() {
        let sql = "CREATE TABLE t (a INTEGER CHECK (a IN (1, 2)), \"b,(\" TEXT) STRICT;\nCREATE INDEX i ON t (a, b);\n";
        let expected = "CREATE TABLE t (\n  a INTEGER CHECK (a IN (1, 2)),\n  \"b,(\" TEXT\n) STRICT;\nCREATE INDEX i ON t (a, b);\n";
        assert_eq!(indent(sql), expected);
    }
}
