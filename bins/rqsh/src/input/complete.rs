//! Completes commands after a dot, tables where one is expected, and columns of the tables named in the statement.

use rq_sql::token::{Token, TokenKind, tokens};
use rq_terminal::profile::Profiles;
use rustyline::completion::{FilenameCompleter, Pair};

use crate::{
    catalog::{self, ArgumentKind, COMMANDS, LEVELS},
    commands::{import, queries},
    keywords::{KEYWORDS, functions},
    output::mode::Mode,
    schema::Schema,
    scope::{self, quote_if_needed},
    words::expand_home,
};

/// The maximum number of completions offered.
const CANDIDATES_MAX: usize = 200;

/// The keywords that start a statement, most common first.
const STATEMENT_KEYWORDS: &str = "SELECT INSERT UPDATE DELETE CREATE DROP ALTER BEGIN COMMIT ROLLBACK WITH VALUES REPLACE EXPLAIN PRAGMA ANALYZE REINDEX VACUUM";

/// The keywords that may follow a table in a query.
const CLAUSES: &str = "WHERE JOIN LEFT INNER CROSS NATURAL RIGHT FULL ON USING GROUP ORDER LIMIT UNION EXCEPT INTERSECT WINDOW RETURNING";

/// The column types that are valid in every table, including STRICT ones.
const TYPES: &str = "INTEGER TEXT REAL BLOB";

/// The PRAGMAs that return information.
const PRAGMAS: &str = "application_id collation_list compile_options foreign_key_check foreign_key_list foreign_keys function_list index_info \
     index_list index_xinfo integrity_check module_list optimize page_count page_size pragma_list quick_check table_info table_list \
     table_xinfo user_version";

/// SQLite's built-in tables and table-valued functions.
const BUILT_IN_TABLES: &str = "sqlite_schema json_each( json_tree( pragma_foreign_key_list( pragma_function_list pragma_index_info( \
     pragma_index_list( pragma_table_info( pragma_table_list";

/// The input and the cursor position.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CursorContext<'a> {
    /// The earlier lines of the statement.
    pub(super) before: &'a str,
    /// The line up to the cursor.
    pub(super) line: &'a str,
    /// The rest of the line after the cursor.
    pub(super) after: &'a str,
}

/// Returns the start of the word at the cursor, and the completions that may replace it.
pub(super) fn complete(
    schema: &Schema,
    nodes: &[String],
    typed: CursorContext<'_>,
) -> (usize, Vec<Pair>) {
    if typed.before.is_empty() && typed.line.starts_with(['.', '\\']) {
        return command(schema, nodes, typed.line, typed.after);
    }
    let is_continued = !typed.before.is_empty() || typed.line.contains('\n');
    if is_continued && typed.line.rsplit('\n').next().is_some_and(|last| last.trim().is_empty()) {
        return (
            typed.line.len(),
            vec![Pair { display: String::new(), replacement: "\t".to_owned() }],
        );
    }
    sql(schema, typed)
}

/// Like [`complete`], for a line that ends in a bind parameter.
pub(super) fn variables(names: &[String], line: &str) -> Option<(usize, Vec<Pair>)> {
    let last = tokens(line).last().filter(|last| last.text.starts_with([':', '@', '$']))?;
    Some((last.start + 1, matching(&last.text[1..], names.iter().cloned())))
        .filter(|(_, found)| !found.is_empty())
}

fn command(schema: &Schema, nodes: &[String], line: &str, after: &str) -> (usize, Vec<Pair>) {
    let Some((name, rest)) = line[1..].split_once(' ') else {
        let names = COMMANDS.iter().map(|command| match command.arguments {
            "" => command.name.to_owned(),
            _ => format!("{} ", command.name),
        });
        return (1, matching(&line[1..], names));
    };
    let found = catalog::find(name).ok();
    let open_quote = line.rfind('"').filter(|_| line.matches('"').count() % 2 == 1);
    let begin = open_quote.unwrap_or_else(|| line.rfind(' ').map_or(0, |space| space + 1));
    let word = &line[begin..];
    let completions = match found.map_or(ArgumentKind::Nothing, |command| command.takes) {
        ArgumentKind::Nothing | ArgumentKind::Text => Vec::new(),
        ArgumentKind::Words(words) => matching(word, words.iter().map(|word| (*word).to_owned())),
        ArgumentKind::Query => {
            let words = ["save", "drop"].map(str::to_owned).into_iter();
            matching(
                word,
                words.filter(|_| begin == line.len() - rest.len()).chain(queries::names()),
            )
        }
        ArgumentKind::Mode => {
            let auto = found.filter(|command| command.name == "mode").map(|_| "auto");
            matching(word, Mode::names().into_iter().chain(auto).map(str::to_owned))
        }
        ArgumentKind::Table => {
            matching(word, schema.tables.keys().map(|table| quote_if_needed(table)))
        }
        ArgumentKind::Node => matching(word, nodes.iter().cloned()),
        ArgumentKind::Profile => {
            let profiles = Profiles::load().unwrap_or_default().profiles;
            matching(word, profiles.into_keys())
        }
        ArgumentKind::Command => {
            matching(word, COMMANDS.iter().map(|command| command.name.to_owned()))
        }
        ArgumentKind::FileAndTable
            if let Some(words) = import::completions(&line[..begin], word) =>
        {
            matching(word, words.into_iter())
        }
        ArgumentKind::FileAndTable if rest.trim_start().contains(' ') => {
            matching(word, schema.tables.keys().map(|table| quote_if_needed(table)))
        }
        ArgumentKind::File | ArgumentKind::FileAndTable => {
            return files(line, begin);
        }
        ArgumentKind::Sql
            if found.is_some_and(|command| command.name == "at") && !rest.contains(' ') =>
        {
            matching(word, LEVELS.iter().map(|level| format!("{level} ")))
        }
        ArgumentKind::Sql => {
            let (begin, completions) = sql(schema, CursorContext { before: "", line: rest, after });
            return (line.len() - rest.len() + begin, completions);
        }
    };
    (begin, completions)
}

/// Completes the last word, which starts at `begin`, as a path. Paths with spaces are quoted.
fn files(line: &str, begin: usize) -> (usize, Vec<Pair>) {
    let is_open = line.matches('\'').count() % 2 == 1;
    let begin = line.rfind('\'').filter(|_| is_open).unwrap_or(begin);
    // Inside quotes the completer does not escape anything.
    let typed = format!("'{}", expand_home(line[begin..].trim_start_matches('\'')));
    let found = FilenameCompleter::new().complete_path(&typed, typed.len()).unwrap_or_default().1;
    let quoted = |Pair { display, replacement }| {
        // Leave the quote open after a directory, so that the user can continue typing.
        let end = if replacement.ends_with('/') { "" } else { "'" };
        let needs_quotes = is_open || replacement.contains(char::is_whitespace);
        let quoted = if needs_quotes { format!("'{replacement}{end}") } else { replacement };
        Pair { display, replacement: quoted }
    };
    (begin, found.into_iter().map(quoted).collect())
}

fn sql(schema: &Schema, typed: CursorContext<'_>) -> (usize, Vec<Pair>) {
    let CursorContext { before, line, after } = typed;
    let text = format!("{before}{line}");
    let mut statement = last_statement(&text);
    // Include the text after the cursor: tables are often named after the columns.
    let whole = format!("{text}{after}");
    let end = tokens(&whole).find(|it| it.kind == TokenKind::Semicolon && it.start >= text.len());
    let whole = last_statement(&whole[..end.map_or(whole.len(), |end| end.start)]);
    if line.ends_with('*') {
        let Some((length, columns)) = expanded(schema, &statement, &whole) else {
            return (line.len(), Vec::new());
        };
        let pair = Pair { display: columns.clone(), replacement: columns };
        return (line.len().saturating_sub(length), vec![pair]);
    }
    let word = match statement.last() {
        Some(last)
            if last.kind == TokenKind::Word && last.start + last.text.len() == text.len() =>
        {
            last.text
        }
        Some(last)
            if last.kind == TokenKind::Illegal
                && last.text.starts_with('"')
                && line.ends_with(last.text) =>
        {
            last.text
        }
        // Inside a string, a tab is data.
        Some(last) if last.kind == TokenKind::Illegal && last.text.starts_with('\'') => {
            return (
                line.len(),
                vec![Pair { display: String::new(), replacement: "\t".to_owned() }],
            );
        }
        Some(last) if last.kind == TokenKind::Illegal => return (line.len(), Vec::new()),
        _ => "",
    };
    if !word.is_empty() {
        statement.pop();
    }
    let completions = candidates(schema, &statement, &whole, word);
    (line.len().saturating_sub(word.len()), matching(word, completions.into_iter()))
}

/// Returns the length of the `*` or `table.*` at the end of a statement, and the column list that it expands to.
fn expanded(
    schema: &Schema,
    statement: &[Token<'_>],
    whole: &[Token<'_>],
) -> Option<(usize, String)> {
    let (start, only) = match statement {
        [.., table, dot, star] if dot.text == "." && star.text == "*" => {
            (table.start, Some(table.text))
        }
        [.., word, star]
            if star.text == "*"
                && (word.text == "," || word.is_word("select") || word.is_word("distinct")) =>
        {
            (star.start, None)
        }
        _ => return None,
    };
    let mut named = scope::tables(schema, &[], whole);
    // Expand only for plain tables, where the columns are certain. A full-text table has hidden columns, one of them
    // named after the table.
    let is_any = |token: &Token<'_>, words: &[&str]| words.iter().any(|word| token.is_word(word));
    let sources = whole.iter().skip_while(|token| !token.is_word("from"));
    let mut sources = sources.take_while(|it| !is_any(it, &["where", "group", "order", "limit"]));
    if !whole.first()?.is_word("select")
        || whole[1..].iter().any(|token| is_any(token, &["select", "natural", "using"]))
        || sources.any(|token| token.kind == TokenKind::OpenParenthesis)
        || named.iter().any(|table| table.columns.iter().any(|name| name == table.table))
    {
        return None;
    }
    let is_qualified = only.is_some() || named.len() > 1;
    named.retain(|table| only.is_none_or(|only| table.called.eq_ignore_ascii_case(only)));
    let mut columns = Vec::new();
    for table in &named {
        let prefix = if is_qualified { format!("{}.", table.called) } else { String::new() };
        columns
            .extend(table.columns.iter().map(|name| format!("{prefix}{}", quote_if_needed(name))));
    }
    (!columns.is_empty())
        .then(|| (statement[statement.len() - 1].start + 1 - start, columns.join(", ")))
}

/// Returns the significant tokens of the last statement in a text.
fn last_statement(text: &str) -> Vec<Token<'_>> {
    let all: Vec<_> = tokens(text).filter(Token::is_significant).collect();
    let end = all.iter().rposition(|token| token.kind == TokenKind::Semicolon);
    all[end.map_or(0, |end| end + 1)..].to_vec()
}

/// Lists the words that may come next in a statement, the likeliest first.
fn candidates(
    schema: &Schema,
    statement: &[Token<'_>],
    whole: &[Token<'_>],
    word: &str,
) -> Vec<String> {
    let Some(last) = statement.last() else { return cased(STATEMENT_KEYWORDS, word).collect() };
    let derived = scope::derived(schema, whole);
    let named = scope::tables(schema, &derived, whole);
    if last.text == "." {
        return parts_of(
            schema,
            &named,
            statement.iter().rev().nth(1).map_or("", |token| token.text),
        );
    }
    let tables = schema.tables.keys().map(|table| quote_if_needed(table));
    let follows = |words: &[&str]| words.iter().any(|word| last.is_word(word));
    let is_index_target = follows(&["on"]) && statement.iter().any(|token| token.is_word("index"));
    if is_index_target || follows(&["from", "join", "into", "update", "table", "view"]) {
        let common = derived.iter().filter(|query| query.is_common);
        let related = scope::related(schema, &named).take_while(|_| follows(&["join"]));
        return common
            .map(|query| quote_if_needed(&query.name))
            .chain(related)
            .chain(tables)
            .chain(built_in_tables(schema, word))
            .collect();
    }
    if follows(&["index", "reindex", "indexed"]) {
        return schema.indexes.iter().map(|index| quote_if_needed(index)).collect();
    }
    if follows(&["pragma"]) {
        return PRAGMAS.split_ascii_whitespace().map(str::to_owned).collect();
    }
    if follows(&["order", "group", "partition"]) {
        return cased("BY", last.text).map(|by| by + " ").collect();
    }
    if follows(&["on"]) && word.is_empty() {
        let joins = scope::joins(schema, &scope::tables(schema, &derived, statement));
        if !joins.is_empty() {
            return joins;
        }
    }
    let is_table = |table: &scope::TableReference<'_>| {
        last.name().is_some_and(|name| name.eq_ignore_ascii_case(table.table))
    };
    let is_source =
        statement.iter().rev().nth(1).is_some_and(|it| it.is_word("from") || it.is_word("join"));
    if is_source && named.iter().any(is_table) && !word.is_empty() {
        // A word that does not start a clause is an alias.
        return cased(CLAUSES, word).filter(|clause| clause.starts_with(word)).collect();
    }
    // Offer the columns of the tables in the statement, or of all tables if it has none.
    let mut sources: Vec<_> = named.iter().map(|table| table.columns).collect();
    if sources.is_empty() {
        sources.extend(schema.tables.values().map(Vec::as_slice));
    }
    let columns = sources.into_iter().flatten().map(|column| quote_if_needed(column));
    if word.is_empty() {
        return columns.collect();
    }
    let aliases = scope::aliases(statement).map(str::to_owned);
    let keywords = cased(KEYWORDS, word).chain(cased(TYPES, word));
    let functions = functions().map(|name| format!("{name}("));
    columns
        .chain(aliases)
        .chain(named.iter().map(|table| table.called.clone()).filter(|called| called != word))
        .chain(tables)
        .chain(keywords)
        .chain(functions)
        .collect()
}

/// Returns the built-in tables that start with `word`, unless a user table does.
fn built_in_tables(schema: &Schema, word: &str) -> Vec<String> {
    let word = word.to_lowercase();
    if word.len() < 2
        || schema.tables.keys().any(|name| fit(&word, name) == Some(MatchQuality::Begins))
    {
        return Vec::new();
    }
    BUILT_IN_TABLES
        .split_ascii_whitespace()
        .filter(|own| own.starts_with(&word))
        .map(str::to_owned)
        .collect()
}

/// Lists the completions after a qualifier and a dot.
fn parts_of(schema: &Schema, named: &[scope::TableReference<'_>], name: &str) -> Vec<String> {
    if name.eq_ignore_ascii_case("main") {
        return schema.tables.keys().map(|table| quote_if_needed(table)).collect();
    }
    let called = named.iter().find(|table| table.called.eq_ignore_ascii_case(name));
    let columns = called.map(|table| table.columns).or_else(|| {
        let mut all = schema.tables.iter();
        Some(all.find(|(table, _)| quote_if_needed(table).eq_ignore_ascii_case(name))?.1)
    });
    columns.into_iter().flatten().map(|column| quote_if_needed(column)).collect()
}

/// Returns keywords in the same case as the word typed so far.
fn cased(keywords: &'static str, word: &str) -> impl Iterator<Item = String> {
    let is_lower = word.chars().any(char::is_lowercase);
    keywords
        .split_ascii_whitespace()
        .map(move |keyword| if is_lower { keyword.to_lowercase() } else { keyword.to_owned() })
}

/// How well a candidate matches the typed word, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MatchQuality {
    Begins,
    Contains,
    /// The typed letters occur in order, but not contiguously.
    Scattered,
}

fn fit(word: &str, completion: &str) -> Option<MatchQuality> {
    let completion = completion.trim_start_matches('"').to_lowercase();
    let mut letters = completion.chars();
    match completion.find(word) {
        Some(0) => Some(MatchQuality::Begins),
        Some(_) => Some(MatchQuality::Contains),
        None => word
            .chars()
            .all(|typed| letters.any(|letter| letter == typed))
            .then_some(MatchQuality::Scattered),
    }
}

/// Keeps only the best-matching candidates, without duplicates.
fn matching(word: &str, completions: impl Iterator<Item = String>) -> Vec<Pair> {
    let word = word.trim_start_matches('"').to_lowercase();
    let fitting: Vec<_> = completions.filter_map(|text| Some((fit(&word, &text)?, text))).collect();
    let best = fitting.iter().map(|(fit, _)| *fit).min();
    let mut found: Vec<String> = Vec::new();
    for (_, completion) in fitting.into_iter().filter(|(fit, _)| Some(*fit) == best) {
        if found.len() < CANDIDATES_MAX && !found.contains(&completion) {
            found.push(completion);
        }
    }
    found.into_iter().map(|text| Pair { display: text.clone(), replacement: text }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completions(before: &str, line: &str) -> (usize, String) {
        let columns = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let tables = [
            ("users".to_owned(), columns(&["id", "name"])),
            ("my orders".to_owned(), columns(&["id", "order"])),
        ];
        let indexes = columns(&["users_name"]);
        let (child, parent) = ("my orders".to_owned(), "USERS".to_owned());
        let keys = vec![crate::schema::ForeignKey {
            child,
            parent,
            columns: vec![("order".to_owned(), "id".to_owned())],
        }];
        let schema = Schema { tables: tables.into(), indexes, keys, ..Schema::default() };
        // `|` marks the cursor.
        let (line, after) = line.split_once('|').unwrap_or((line, ""));
        let typed = CursorContext { before, line, after };
        let (begin, pairs) = complete(&schema, &["n1".to_owned()], typed);
        let texts: Vec<_> = pairs.into_iter().map(|pair| pair.replacement).collect();
        (begin, texts.join(" "))
    }

    #[test]
    fn completion_and_highlighting_accept_any_input() {
        let text = ".at é SELECT 'ü\"[x`漢 u.\"a\".😀 (x) ; -- ü\u{feff}\0 .mode \\ ";
        for (start, _) in text.char_indices() {
            for (end, _) in text[start..].char_indices() {
                let line = &text[start..start + end];
                let (begin, _) = complete(
                    &Schema::default(),
                    &[],
                    CursorContext { line, ..CursorContext::default() },
                );
                assert!(line.is_char_boundary(begin), "{line:?}");
                super::super::highlight::colour("", line, end / 2);
            }
        }
    }

    #[test]
    fn variables_are_completed() {
        let first = |line| {
            variables(&["big".to_owned()], line)
                .map(|(begin, found)| (begin, found[0].replacement.clone()))
        };
        assert_eq!(first("SELECT :b"), Some((8, "big".to_owned())));
        assert_eq!(first("SELECT ':b"), None);
    }

    #[test]
    fn files_with_spaces_get_quotes() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().to_str().unwrap();
        std::fs::write(directory.path().join("a b.sql"), "").unwrap();
        std::fs::create_dir(directory.path().join("plain")).unwrap();
        for (typed, begin, expected) in [
            (format!(".read {path}/a"), 6, format!("'{path}/a b.sql'")),
            (format!(".read '{path}/a b"), 6, format!("'{path}/a b.sql'")),
            (format!(".read {path}/pl"), 6, format!("{path}/plain/")),
        ] {
            assert_eq!(completions("", &typed), (begin, expected));
        }
    }

    #[test]
    fn a_star_expands_only_when_its_columns_are_certain() {
        for (line, begin, expected) in [
            ("SELECT *| FROM users; SELECT 1 FROM \"my orders\"", 7, "id, name"),
            ("SELECT *| FROM (SELECT id FROM users)", 8, ""),
            ("SELECT *| FROM users, json_each(name)", 8, ""),
            ("SELECT *| FROM users JOIN \"my orders\" USING (id)", 8, ""),
            ("SELECT 1, o.*| FROM users, \"my orders\" o", 10, "o.id, o.\"order\""),
            ("SELECT *| FROM users u, users v", 7, "u.id, u.name, v.id, v.name"),
        ] {
            assert_eq!(completions("", line), (begin, expected.to_owned()), "{line}");
        }
    }

    #[test]
    fn commands_and_their_arguments_are_completed() {
        for (line, begin, expected) in [
            (".ta", 1, "tables "),
            (".describe \"my o", 10, "\"my orders\""),
            (".import a t --re", 12, "--rejects "),
            (".ref", 1, "refresh"),
            (".at w", 4, "weak "),
            (".mode js", 6, "json"),
            (".describe u", 10, "users"),
            (".describe my", 10, "\"my orders\""),
            (".stepdown ", 10, "n1"),
            (".at weak SELECT * FROM u", 23, "users"),
            (".import a t --existing ", 23, "skip update"),
            (".explain SELECT u.n| FROM users u", 18, "name"),
        ] {
            assert_eq!(completions("", line), (begin, expected.to_owned()), "{line}");
        }
    }

    #[test]
    fn sql_completion_depends_on_the_context() {
        for (before, line, begin, expected) in [
            ("", "select * from users whe", 20, "where"),
            ("select\n", " ", 1, "\t"),
            ("", "SELECT * FROM \"my o", 14, "\"my orders\""),
            ("", "SELECT * FROM ", 14, "\"my orders\" users"),
            ("", "select * from my", 14, "\"my orders\""),
            ("", "SELECT u.| FROM users u", 9, "id name"),
            ("", "SELECT na| FROM users", 7, "name natural"),
            ("", "SELECT u.i", 9, ""),
            ("SELECT * FROM users AS u\n", "WHERE u.", 8, "id name"),
            ("SELECT * FROM \"my orders\" o\n", "WHERE o.o", 8, "\"order\""),
            ("", "SELECT users.n", 13, "name"),
            ("", "select * from USERS where ", 26, "id name"),
            ("", "insert into Users (", 19, "id name"),
            ("SELECT * FROM users u JOIN \"my orders\" o\n", "ON ", 3, "o.\"order\" = u.id"),
            ("WITH recent AS (SELECT 1)\n", "SELECT * FROM rec", 14, "recent"),
            ("SELECT 1 AS amount\n", "ORDER BY amo", 9, "amount"),
            ("", "select 1 order ", 15, "by "),
            ("", "SELECT * FROM sq", 14, "sqlite_schema"),
            ("", "SELECT * FROM pragma_table_i", 14, "pragma_table_info("),
            ("", "SELECT u.| FROM users u;", 9, "id name"),
            ("", "create table t (a tex", 18, "text"),
            ("WITH RECURSIVE cnt(n) AS (SELECT 1)\n", "SELECT * FROM cn", 14, "cnt"),
            ("WITH RECURSIVE c(n, m) AS (SELECT 1, 2 UNION\n", "SELECT c.| FROM c", 9, "n m"),
            (
                "WITH r AS MATERIALIZED (SELECT u.id, max(1, 2) AS top, 1 + 1, 'a' FROM users u)\n",
                "SELECT x.| FROM r x",
                9,
                "id top",
            ),
            (
                "WITH a AS (SELECT * FROM users), b AS (SELECT a.*, 1 one FROM a, \"my orders\")\n",
                "SELECT b.| FROM b",
                9,
                "id name one",
            ),
            ("SELECT * FROM (SELECT count(*) n FROM users) AS s\n", "WHERE s.", 8, "n"),
            (
                "SELECT * FROM (SELECT count(*) total_n FROM users) s\n",
                "WHERE total_",
                6,
                "total_n",
            ),
            ("SELECT * FROM \"my orders\"\n", "JOIN ", 5, "users \"my orders\""),
            ("SELECT * FROM users zed\n", "WHERE ze", 6, "zed zeroblob("),
            ("", "SELECT * FROM main.u", 19, "users"),
            ("", "CREATE INDEX i ON ", 18, "\"my orders\" users"),
            ("", "sel", 0, "select"),
            ("", "SELECT * FROM ORD", 14, "\"my orders\""),
            ("", "SELECT * FROM usr", 14, "users"),
            ("", "SELECT * FROM rsu", 14, ""),
            ("", "SELECT grpcon", 7, "group_concat("),
            ("", "d", 0, "delete drop"),
            ("", "SELECT 1; DELE", 10, "DELETE"),
            ("", "PRAGMA user", 7, "user_version"),
            ("", "DROP INDEX us", 11, "users_name"),
            ("", "SELECT 'us", 10, "\t"),
        ] {
            assert_eq!(completions(before, line), (begin, expected.to_owned()), "{before}{line}");
        }
    }
}
