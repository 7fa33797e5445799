//! The rules by example, and a search for statements that depend on hidden data.

use std::{env, sync::Arc};

use rq_sql::{
    Rights, Statement,
    grants::{Grant, TableGrants},
};
use rusqlite::{Connection, types::Value};

use super::{CatalogReader, GrantChecker};
use crate::{
    connection::placeholders::with_placeholders,
    memory::{Account, Charge},
    prng::mix,
    read::query::Query,
    testing::{BareDatabase, collect, plain_connection},
};

const SCHEMA: &str = r#"
    CREATE TABLE products (id INTEGER PRIMARY KEY, name, price, label AS (upper(name)));
    CREATE TABLE customers (id INTEGER PRIMARY KEY AUTOINCREMENT, city, email);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, code, status, total, customer REFERENCES customers ON DELETE CASCADE);
    CREATE UNIQUE INDEX orders_code ON orders (code);
    CREATE TABLE secret (id, city, email);
    CREATE TABLE tags (name, email);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, name, email);
    CREATE TABLE slots (id INTEGER PRIMARY KEY ON CONFLICT REPLACE, name);
    CREATE TABLE audited (id INTEGER PRIMARY KEY, name);
    CREATE TRIGGER audit AFTER INSERT ON audited BEGIN INSERT INTO secret (id) VALUES (new.id); END;
    CREATE TABLE unnamed ("", name);
    CREATE VIEW cities AS SELECT DISTINCT city FROM customers;
    CREATE VIEW emails AS SELECT email FROM secret;
    CREATE VIRTUAL TABLE search USING fts5 (title, body);
    CREATE VIRTUAL TABLE private_search USING fts5 (title, body);
    CREATE VIEW titles AS SELECT search.* FROM search, cities;
    CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);
    CREATE TABLE jsonb_each (key, email);
    CREATE TABLE messages (ROWID, email);
    CREATE TABLE dropped (id);
    CREATE VIEW broken AS SELECT * FROM dropped;
    DROP TABLE dropped;
    CREATE TABLE documents (body, email);
    CREATE VIRTUAL TABLE words USING fts4 (content=documents);
    CREATE TABLE pages_content (body);
    CREATE VIRTUAL TABLE pages USING fts4 (content=pages_content);"#;

const GRANTS: &str = "\
    select:products select:customers.id select:customers.city update:customers.city insert:orders \
    select:orders.id select:orders.code update:orders.status select:tags.name select:notes insert:notes \
    update:notes delete:notes insert:slots insert:audited delete:audited select:unnamed.name \
    select:cities select:search insert:search select:private_search.title select:titles \
    select:messages.rowid select:broken select:words select:pages select:pages_content";

/// Each line is a statement, and a part of its refusal if it has one.
const CASES: &str = r#"
    SELECT * FROM products
    SELECT id, city, rowid FROM Customers WHERE city = 'secret' ORDER BY 1
    SELECT * FROM customers => select:customers.email
    SELECT id FROM customers WHERE email > '' => select:customers.email
    SELECT "email" FROM customers => select:customers.email
    SELECT count(*) FROM customers
    SELECT count(*) FROM secret => select:secret
    SELECT 1 FROM main.'SECRET' => select:secret
    SELECT 1 WHERE 1 IN emails => select:emails
    SELECT count(*) FROM slots => select:slots
    SELECT count(*) FROM unnamed => select:unnamed
    SELECT rowid FROM tags => select:tags
    SELECT count(*), max(city) FROM cities
    SELECT title FROM titles
    SELECT rowid FROM messages
    SELECT oid FROM messages => select:messages
    SELECT * FROM products WHERE name = 'broken'
    SELECT * FROM broken => cannot check the grants on broken: no such table
    SELECT body FROM words
    SELECT 1 FROM documents => select:documents
    SELECT * FROM pages_content, pages
    SELECT (SELECT rowid FROM cities) FROM tags => has no rowid
    WITH cities AS (SELECT email FROM customers) SELECT * FROM cities => select:customers.email
    WITH c AS (SELECT 1) SELECT count(*) FROM c FULL JOIN (SELECT 2) AS d
    SELECT 1 FROM customers JOIN orders USING (id)
    SELECT 1 FROM customers JOIN notes USING (email) => select:customers.email for USING
    SELECT 1 FROM customers NATURAL JOIN notes => select:customers for NATURAL
    SELECT 1 FROM products NATURAL JOIN notes
    SELECT 1 FROM notes JOIN secret USING (id) => select:secret
    SELECT 1 FROM search, notes JOIN search_content USING (id) => select:search_content
    SELECT 1 FROM (SELECT 1 AS key) JOIN jsonb_each USING (key) => select:jsonb_each
    SELECT 1 FROM customers, (SELECT 1 AS seq) JOIN sqlite_sequence USING (seq) => sqlite_sequence needs
    SELECT 1 FROM products JOIN dbstat USING (name) => dbstat needs
    SELECT count(*) FROM sqlite_dbpage => sqlite_dbpage needs
    SELECT * FROM sqlite_sequence => sqlite_sequence needs
    SELECT name FROM sqlite_schema UNION SELECT count(*) FROM sqlite_temp_schema
    SELECT value FROM json_each('[1]') UNION SELECT name FROM pragma_table_info('secret')
    SELECT * FROM pragma_foreign_key_check => pragma_foreign_key_check needs
    SELECT highlight(search, 0, '', '') FROM search('a') ORDER BY rank
    SELECT title FROM private_search => select:private_search
    SELECT rtreecheck('boxes') => rtreecheck()
    SELECT 'a' REGEXP 'a', sqrt(4), row_number() OVER ()
    INSERT INTO search VALUES (1, 2) => needs all four
    INSERT INTO orders (code, total) SELECT id, price FROM products RETURNING id
    INSERT INTO orders (code) VALUES (1) RETURNING total => select:orders.total
    INSERT INTO orders (code) VALUES (1) ON CONFLICT (code) DO UPDATE SET status = excluded.total
    INSERT INTO orders (code) VALUES (1) ON CONFLICT DO UPDATE SET total = 0 => update:orders.total
    INSERT INTO notes SELECT * FROM secret => select:secret
    INSERT INTO secret VALUES (1, 2, 3) => insert:secret
    INSERT INTO products (id) VALUES (1) => insert:products
    INSERT OR IGNORE INTO orders (code) VALUES (replace('a', 'b', 'c'))
    REPLACE INTO orders (id) VALUES (1) => delete:orders
    UPDATE OR REPLACE orders SET status = 1 => delete:orders
    INSERT INTO slots VALUES (1, 2) => delete:slots
    INSERT INTO audited VALUES (1, 2)
    INSERT OR IGNORE INTO audited VALUES (1, 2) => has triggers
    REPLACE INTO audited VALUES (1, 2) => has triggers
    UPDATE orders SET status = 1 WHERE id = 1
    UPDATE orders SET status = name FROM products WHERE products.id = orders.id
    UPDATE orders SET status = status + 1 => select:orders.status
    UPDATE orders SET (status, total) = (1, 2) => update:orders.total
    UPDATE secret SET id = 1 => update:secret
    DELETE FROM customers => delete:customers
    DELETE FROM secret => delete:secret
    DELETE FROM sqlite_sequence => sqlite_sequence needs
    BEGIN; SAVEPOINT a; DELETE FROM notes; ROLLBACK TO a; RELEASE a; COMMIT;; -- end
    SELECT 1; DROP TABLE IF EXISTS missing => permission execute
    EXPLAIN QUERY PLAN SELECT email FROM customers => select:customers.email
    EXPLAIN VACUUM => permission execute
    CREATE TEMP VIEW products AS SELECT 1 => permission execute
    PRAGMA table_info(secret); PRAGMA user_version; PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 5
    PRAGMA foreign_keys = ON EXCEPT DROP; PRAGMA foreign_keys = OFF; DELETE FROM notes
    PRAGMA user_version = 1 => PRAGMA user_version
    EXPLAIN PRAGMA main.writable_schema(1) => PRAGMA writable_schema
    PRAGMA integrity_check => PRAGMA integrity_check
    PRAGMA optimize => PRAGMA optimize
    SELECT * FROM missing => no such table: missing
    SELCT 1 => syntax error"#;

fn grants(names: &str) -> Arc<TableGrants> {
    let mut grants = TableGrants::default();
    grants.extend(names.split(' ').map(|name| Grant::parse(name).unwrap().unwrap()));
    Arc::new(grants)
}

#[test]
fn each_statement_is_allowed_or_refused_for_its_reason() {
    let database = BareDatabase::with(SCHEMA);
    let grants = grants(GRANTS);
    let mut wrong = Vec::new();
    for case in CASES.trim().lines().map(str::trim) {
        let (sql, expected) = case.split_once(" => ").unwrap_or((case, "allowed"));
        let verdict = database.parts.writer.readers.check(&grants, None, [sql]);
        let verdict = verdict.map_or_else(|error| error.to_string(), |()| "allowed".to_owned());
        if !verdict.contains(expected) {
            wrong.push(format!("{case}: {verdict}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_grant_on_all_tables_covers_neither_the_schema_nor_the_pages() {
    let database = BareDatabase::with(SCHEMA);
    let grants = grants("select:* insert:* update:* delete:*");
    let check = |sql| database.parts.writer.readers.check(&grants, None, [sql]);

    assert_eq!(
        check("SELECT * FROM search_content, search; REPLACE INTO search VALUES (1, 2)"),
        Ok(())
    );
    for sql in
        ["SELECT * FROM dbstat", "SELECT * FROM sqlite_sequence", "DELETE FROM sqlite_schema"]
    {
        assert!(check(sql).is_err(), "{sql}");
    }
}

#[test]
fn a_table_that_needs_the_functions_of_its_application_can_be_read() {
    let connection = Connection::open_in_memory().unwrap();
    let definitions = [
        "CREATE TABLE names (id, name COLLATE LOCALIZED CHECK (is_name(name)), email)",
        "CREATE INDEX by_sound ON names (sound(name))",
    ];
    for sql in definitions {
        with_placeholders(&connection, || Ok(connection.execute_batch(sql)?)).unwrap();
    }
    let checker = GrantChecker::new(false);
    let catalog = CatalogReader::default().pin(&connection, &checker).unwrap();
    let _account = Account::open(Charge::Held);
    let check = |sql| checker.check(&catalog, &grants("select:names.id"), None, [sql]);

    assert_eq!(check("SELECT id FROM names"), Ok(()));
    assert!(check("SELECT email FROM names").is_err());
}

#[test]
fn a_change_of_the_schema_applies_to_the_next_check() {
    let database = BareDatabase::with("CREATE TABLE t (a); CREATE TABLE hidden (a)");
    let readers = &database.parts.writer.readers;
    let grants = grants("select:t.a");
    let statements = [Statement::new("SELECT (SELECT x FROM t) FROM (SELECT 1 AS x)")];
    let rights = Rights::Restricted(Arc::clone(&grants));
    let verdicts = || {
        let read = collect(readers, &Query::new(&statements, &rights));
        [read.is_ok(), readers.check(&grants, None, [statements[0].sql.as_str()]).is_ok()]
    };

    assert_eq!(verdicts(), [true; 2]);
    database.write("ALTER TABLE t ADD COLUMN x");
    assert_eq!(verdicts(), [false; 2]);
    database.write("DROP TABLE t; ALTER TABLE hidden RENAME TO t");
    assert_eq!(verdicts(), [true; 2]);
}

/// The rules of the random statements. A word with `$` is replaced by one of its alternatives.
const GRAMMAR: &[(&str, &str)] = &[
    (
        "$statement",
        "$query|$query|WITH $table AS ( $query ) $query|$verb INTO $table ( $column ) $query $upsert $returning|\
         UPDATE $or $table SET $column = $value $where $returning|DELETE FROM $table $where $returning|\
         UPDATE $table SET $column = $value FROM $source AS other $where|\
         UPDATE $table SET $column = $value FROM $source AS other $join $source AS b $where",
    ),
    (
        "$query",
        "SELECT $value FROM $from WHERE $value|SELECT $value FROM $from WHERE 1|SELECT count(*) FROM $from WHERE 1|\
         SELECT * FROM $from WHERE 1|SELECT max( $value ) FROM $from WHERE 1 GROUP BY $value",
    ),
    (
        "$from",
        "$source|$source|$source $join $source AS b USING ( $column )|$source NATURAL $join $source AS b|\
         $source $join $source AS b ON $value|$source $join ( $source AS c $join $source AS b ON $value ) ON $value|\
         ( $source AS c $join $source AS d USING ( $column ) ) AS b",
    ),
    ("$source", "$table|$table|$table|main. $table|( $query )|( SELECT $literal AS $column )"),
    ("$join", "JOIN|LEFT JOIN|FULL JOIN"),
    (
        "$table",
        "products|customers|orders|secret|'secret'|tags|notes|cities|emails|sqlite_sequence|jsonb_each",
    ),
    ("$column", "id|city|email|\"email\"|name|status|total|code|seq|key|rowid|oid"),
    (
        "$value",
        "$column|$column|$literal|$literal|$column = $literal|b. $column|( $query )|EXISTS ( $query )|\
         $literal IN $table|replace( $column , 'a', 'b')|json( $column )",
    ),
    ("$literal", "1|2|'a'|'b'|NULL"),
    ("$verb", "INSERT|INSERT|REPLACE|INSERT OR IGNORE|INSERT OR REPLACE"),
    ("$or", "||OR REPLACE|OR IGNORE"),
    ("$where", "|WHERE $value"),
    ("$upsert", "||ON CONFLICT DO UPDATE SET $column = $value"),
    ("$returning", "||RETURNING $value|RETURNING *"),
];

/// What the user may see, and what it may not change.
const VISIBLE: &str = "SELECT id, city FROM customers UNION ALL SELECT id, code FROM orders \
    UNION ALL SELECT name, email FROM notes";
const PROTECTED: &str = "SELECT id, email FROM customers UNION ALL SELECT id, email FROM secret \
    UNION ALL SELECT name, price FROM products UNION ALL SELECT name, email FROM tags \
    UNION ALL SELECT code, total FROM orders WHERE id IN (1, 2) UNION ALL SELECT * FROM jsonb_each";

fn expand(text: &str, depth: u32, state: &mut u64) -> String {
    let words = text.split(' ').map(|word| {
        let Some((_, rule)) = GRAMMAR.iter().find(|(name, _)| *name == word) else {
            return word.to_owned();
        };
        *state = mix(state.wrapping_add(0x9e37_79b9_7f4a_7c15));
        let alternatives: Vec<_> = rule.split('|').collect();
        // The first alternatives end the recursion.
        let choice = if depth > 6 { 0 } else { *state % alternatives.len() as u64 };
        expand(alternatives[usize::try_from(choice).unwrap()], depth + 1, state)
    });
    words.collect::<Vec<_>>().join(" ")
}

/// A database whose hidden values are `hidden`, and whose hidden tables have `rows` rows.
fn with_hidden_data(hidden: &str, rows: u32) -> Connection {
    let connection = plain_connection();
    connection.execute_batch(SCHEMA).unwrap();
    let data = format!(
        "PRAGMA foreign_keys = OFF;
         INSERT INTO products VALUES (1, 'a', 1), (2, 'b', 2);
         INSERT INTO customers VALUES (1, 'a', {hidden}), (2, 'b', {hidden});
         INSERT INTO orders VALUES (1, 1, {hidden}, {hidden}, NULL), (2, 2, {hidden}, {hidden}, NULL);
         INSERT INTO notes VALUES (1, 'a', 'a'), (2, 'b', 1);
         INSERT INTO tags (rowid, name, email) VALUES ({rows}, 'a', {hidden});
         INSERT INTO secret SELECT id, {hidden}, {hidden} FROM products LIMIT {rows};
         INSERT INTO jsonb_each SELECT {hidden}, {hidden} FROM products LIMIT {rows};
         UPDATE sqlite_sequence SET seq = {rows};"
    );
    connection.execute_batch(&data).unwrap();
    connection
}

fn rows(connection: &Connection, sql: &str) -> Result<Vec<Vec<Value>>, String> {
    let mut statement = connection.prepare(sql).map_err(|error| error.to_string())?;
    let columns = statement.column_count();
    let rows = statement.query_map([], |row| (0..columns).map(|column| row.get(column)).collect());
    rows.and_then(Iterator::collect).map_err(|error| error.to_string())
}

/// What the user observes of a statement, and whether it has left the protected data alone.
fn observe(connection: &Connection, sql: &str) -> (String, bool) {
    let protected = rows(connection, PROTECTED).unwrap();
    connection.execute_batch("BEGIN").unwrap();
    let result = rows(connection, sql);
    let observation = format!("{result:?} {:?}", rows(connection, VISIBLE).unwrap());
    let is_unchanged = rows(connection, PROTECTED).unwrap() == protected;
    connection.execute_batch("ROLLBACK").unwrap();
    (observation, is_unchanged)
}

#[test]
fn no_accepted_statement_depends_on_hidden_data() {
    let seed = env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("RQ_SEED={seed}");
    let count = if env::var_os("RQ_SOAK").is_some() { 1_000_000 } else { 10_000 };

    let database = BareDatabase::with(SCHEMA);
    let grants = grants(GRANTS);
    let worlds = [with_hidden_data("'a'", 1), with_hidden_data("1", 2)];
    let mut state = seed;
    let mut accepted = 0;
    let mut prevented = 0;
    for _ in 0..count {
        let sql = expand("$statement", 0, &mut state);
        let verdict = database.parts.writer.readers.check(&grants, None, [sql.as_str()]);
        if verdict.is_err() && prevented >= 100 {
            continue;
        }

        let [first, second] = worlds.each_ref().map(|world| observe(world, &sql));
        let is_safe = first == second && first.1;
        assert!(is_safe || verdict.is_err(), "{sql}\n{first:?}\n{second:?}");
        accepted += u32::from(verdict.is_ok());
        prevented += u32::from(!is_safe);
    }

    // Otherwise the search would prove nothing.
    assert!(accepted > count / 50 && prevented == 100, "{accepted}, {prevented}");
}
