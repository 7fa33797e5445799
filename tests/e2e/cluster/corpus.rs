//! Requests that could make replicas diverge: time, randomness, query plans, conflicts, maintenance and limits.

use rq_tests::{Random, Request};
use serde_json::{Value, json};

/// The tables that the requests use.
pub(crate) const SCHEMA: &[&str] = &[
    "CREATE TABLE a(id INTEGER PRIMARY KEY, n, text UNIQUE, chance DEFAULT (random()), \
     at DEFAULT CURRENT_TIMESTAMP, twice AS (n * 2) STORED, CHECK (n IS NULL OR n < 5000))",
    "CREATE INDEX a_n ON a(n)",
    "CREATE INDEX a_mixed ON a(chance % 5, text)",
    "CREATE TABLE b(k PRIMARY KEY, v, x DEFAULT (randomblob(11))) WITHOUT ROWID",
    "CREATE TABLE journal(n INTEGER PRIMARY KEY AUTOINCREMENT, what, at)",
    "CREATE TABLE last(id INTEGER PRIMARY KEY, x)",
    "INSERT INTO last VALUES(9223372036854775807, 0)",
    "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
    "CREATE TABLE child(p REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TRIGGER a_insert AFTER INSERT ON a BEGIN \
     INSERT INTO journal(what, at) VALUES (last_insert_rowid() + changes(), julianday('now')); END",
    "CREATE TRIGGER a_update BEFORE UPDATE ON a WHEN new.n = 77 BEGIN \
     INSERT INTO journal(what) VALUES ('gone'); SELECT RAISE(ROLLBACK, 'seventy-seven'); END",
    "CREATE VIRTUAL TABLE words USING fts5(body)",
    "CREATE VIRTUAL TABLE boxes USING rtree(id, left, right)",
];

/// Statements that become log entries of their own.
const MAINTENANCE: [&str; 6] =
    ["VACUUM", "ANALYZE", "PRAGMA optimize", "REINDEX", "ANALYZE a", "REINDEX a_mixed"];

/// The tables of [`MACHINE_DEPENDENT`].
pub(crate) const MACHINE_SCHEMA: &[&str] = &[
    "CREATE TABLE inputs(i INTEGER PRIMARY KEY, x REAL, y REAL, word TEXT)",
    "CREATE TABLE results(value)",
    "CREATE VIRTUAL TABLE texts USING fts5(body, tokenize = 'porter unicode61')",
    "CREATE VIRTUAL TABLE old_texts USING fts4(body)",
    "CREATE VIRTUAL TABLE areas USING rtree(id, x0, x1, y0, y1)",
    "CREATE VIRTUAL TABLE shapes USING geopoly()",
];

/// Statements whose stored results could depend on the processor or on the C library: fused
/// floating-point operations, mathematical functions, conversions that overflow, and the sign of
/// `char`.
pub(crate) const MACHINE_DEPENDENT: &[&str] = &[
    "DELETE FROM inputs",
    "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 200) \
     INSERT INTO inputs SELECT i, random() / 1e18, abs(random() / 1e17), \
     char(97 + i % 7, 224 + i % 5, 1040 + i % 3, 128512 + i % 2) FROM r",
    "INSERT INTO results SELECT json_array(sin(x), cos(x), tan(x), asin(x / 10), acos(x / 10), \
     atan(x), atan2(x, y), sinh(x), cosh(x), tanh(x), asinh(x), acosh(y), atanh(x / 10)) FROM inputs",
    "INSERT INTO results SELECT exp(x) FROM inputs UNION ALL SELECT ln(y) FROM inputs \
     UNION ALL SELECT pow(y, x) FROM inputs UNION ALL SELECT log(y, y + x * x) FROM inputs \
     UNION ALL SELECT log2(y) + log10(y) FROM inputs UNION ALL SELECT mod(y, x) FROM inputs",
    "INSERT INTO results SELECT x * y + x FROM inputs UNION ALL SELECT round(x * y, i % 12) FROM inputs \
     UNION ALL SELECT sum(x * 1e9) OVER (ORDER BY i) - avg(y) OVER (ORDER BY i) FROM inputs \
     UNION ALL SELECT total(x * y) FROM inputs GROUP BY i % 9",
    "INSERT INTO results SELECT format('%!.25g %e %.30f %s', x, y * 1e300, x / 1e9, x * y) FROM inputs \
     UNION ALL SELECT CAST(x || i || 'e' || (i * 3 - 320) AS REAL) FROM inputs",
    "INSERT INTO results SELECT json_array(CAST(x * 1e300 AS INTEGER), x * 1e300 % 7, 1 << (x * 1e19), \
     substr(word, x * 1e19, y * 1e19), round(x, y * 1e19), format('%d %c', x * 1e19, word), \
     char(x * 1e19), date(x * 1e300), date(0, (x * 1e17) || ' days')) FROM inputs",
    "INSERT INTO results SELECT julianday(y * 1e7 + x, 'unixepoch', x || ' days', y || ' seconds') \
     || strftime('%f %J %s', '2020-01-02 03:04:05.' || abs(random()), x || ' months', 'subsec') FROM inputs",
    "INSERT INTO results SELECT json_array(upper(word), unicode(substr(word, 2)), word LIKE '_à%', \
     word GLOB '?[à-â]*', word < 'aá' COLLATE NOCASE, hex(packed), length(word), instr(word, 'á')) \
     FROM (SELECT word, jsonb_array(word, x) AS packed FROM inputs)",
    "INSERT INTO texts SELECT (SELECT group_concat(word, ' running ') FROM inputs \
     WHERE i BETWEEN o.i AND o.i + o.i % 13) FROM inputs o",
    "INSERT INTO old_texts SELECT body FROM texts LIMIT 100",
    "INSERT INTO results SELECT bm25(texts) FROM inputs, texts \
     WHERE i < 6 AND texts MATCH '\"' || word || '\" OR run'",
    "INSERT INTO areas SELECT NULL, x, x + y, x * y, x * y + y / 3 FROM inputs",
    "INSERT INTO shapes(_shape) \
     SELECT geopoly_xform(geopoly_regular(x, y, y / 7 + 0.1, 3 + i % 9), x, 0.3, y, 1.7, x, y) FROM inputs",
    "INSERT INTO results SELECT geopoly_area(a._shape) + geopoly_overlap(a._shape, b._shape) \
     FROM shapes a, shapes b WHERE b.rowid = a.rowid + 1",
    "ANALYZE",
];

/// A request of one statement.
pub(crate) fn single(statement: &str) -> Request {
    Request::post("/db/execute", json!([statement]).to_string())
}

/// Generates a random request.
pub(crate) fn request(random: &mut Random) -> Request {
    let target = *random.pick(&[
        "/db/execute",
        "/db/execute?transaction",
        "/db/request",
        "/db/request?transaction",
        "/db/execute?queue&wait",
    ]);
    if random.below(25) == 0 {
        return single(MAINTENANCE[random.index(MAINTENANCE.len())]);
    }
    let count = 1 + random.below(4);
    let statements: Vec<Value> = (0..count).map(|_| statement(random)).collect();
    Request::post(target, Value::from(statements).to_string())
}

fn statement(random: &mut Random) -> Value {
    let n = random.below(300);
    let many = 1 + random.below(200);
    let text = match random.below(31) {
        0..3 => return json!(["INSERT INTO a(n, text) VALUES(?, ?)", n, format!("text {n}")]),
        3 => {
            return json!([
                "INSERT INTO a(n, text) VALUES(:n, :t) ON CONFLICT(text) DO UPDATE SET n = n + 1",
                {"n": n, "t": format!("text {n}")}
            ]);
        }
        4 => format!("INSERT OR REPLACE INTO b(k, v) VALUES({n}, random())"),
        5 => format!("INSERT OR ROLLBACK INTO a(text) VALUES('text {n}')"),
        6 => format!("INSERT OR FAIL INTO a(n, text) SELECT id, 'text ' || id FROM a LIMIT {n}"),
        7 => format!("UPDATE a SET n = n + 1 WHERE n BETWEEN {n} AND {n} + 40"),
        8 => format!("UPDATE a SET n = 77 WHERE id = {n}"),
        9 => format!("UPDATE a SET text = text || abs(random() % 1000) WHERE n < {n} RETURNING id"),
        10 => format!("DELETE FROM a WHERE id % 7 = {n} % 7 AND abs(random() % 4) = 0"),
        11 => format!(
            "DELETE FROM a WHERE rowid IN (SELECT id FROM a ORDER BY random() LIMIT {n} % 30)"
        ),
        12 => "INSERT INTO last(x) VALUES(random())".to_owned(),
        13 => format!("INSERT INTO words(body) VALUES('w{n} common w{many} ' || datetime('now'))"),
        14 => format!("DELETE FROM words WHERE words MATCH 'w{n}'"),
        15 => "INSERT INTO words(words) VALUES('optimize')".to_owned(),
        16 => format!("INSERT OR REPLACE INTO boxes VALUES({n}, {n} - 0.5, {n} + 0.25 * {many})"),
        17 => format!("DELETE FROM boxes WHERE left < {n} AND right > {n}"),
        18 => format!(
            "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < {many}) \
             INSERT INTO b SELECT hex(randomblob(6)), i, zeroblob(i * 3) FROM r"
        ),
        19 => format!("DELETE FROM b WHERE v < {n} * 100000000000000"),
        20 => format!("INSERT INTO child VALUES({n})"),
        21 => format!("BEGIN; INSERT INTO parent VALUES({n}); ROLLBACK"),
        22 => format!("SAVEPOINT s; INSERT OR IGNORE INTO parent VALUES({n}); RELEASE s"),
        23 => "PRAGMA foreign_keys = ON".to_owned(),
        24 => format!("CREATE TABLE IF NOT EXISTS extra{}(x, y, z)", n % 4),
        25 => format!("DROP TABLE IF EXISTS extra{}", n % 4),
        26 => format!("ALTER TABLE b ADD COLUMN c{n} DEFAULT {many}"),
        27 => format!(
            "CREATE TEMP TABLE some AS SELECT id, random() AS r FROM a LIMIT {n}; \
             DELETE FROM a WHERE id IN (SELECT id FROM some WHERE r % 5 = 0); DROP TABLE some"
        ),
        28 => format!("PRAGMA ignore_check_constraints = 1; UPDATE a SET n = 9000 WHERE id = {n}"),
        29 => "PRAGMA writable_schema = 1; \
               UPDATE sqlite_schema SET sql = sql || ' ' WHERE name = 'a_n'"
            .to_owned(),
        _ => format!("SELECT count(*), {n} FROM a JOIN b ON a.id = b.v WHERE a.n > {many}"),
    };
    Value::from(text)
}
