//! Users with permissions per table and column: through every route and node, and in the tools.

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use rq_tests::{Node, Request, Response};
use serde_json::{Value, json};

use crate::{
    desk::{Desk, after},
    hrana::Stream,
    members::{three, wait},
};

const SCHEMA: &str = "
    CREATE TABLE products (id INTEGER PRIMARY KEY, price);
    CREATE TABLE customers (id INTEGER PRIMARY KEY, city, email);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, product REFERENCES products, status);
    INSERT INTO products VALUES (1, 10); INSERT INTO customers VALUES (1, 'Oslo', 'hidden')";

/// Basic credentials with the password `pw`.
const ADMIN: &str = "YWRtaW46cHc=";
const TILL: &str = "dGlsbDpwdw==";
const ANALYST: &str = "YW5hbHlzdDpwdw==";
const LOADER: &str = "bG9hZGVyOnB3";
const WRONG_PASSWORD: &str = "dGlsbDpubw==";

const TILL_GRANTS: &str = "select:products,insert:orders,select:orders.id,update:orders.status";

/// Writes the users file, in which `till` has these grants. Returns the flag for it.
fn write_users(desk: &Desk, till: &str) -> String {
    let user = |name: &str, perms: &str| json!({ "username": name, "password": "pw", "perms": Vec::from_iter(perms.split(',')) });
    let users = json!([
        { "username": "*", "perms": ["status", "ready"] },
        user("admin", "all"),
        user("till", till),
        user("analyst", "select:orders,select:customers.id,select:customers.city"),
        user("loader", "load,insert:orders"),
    ]);
    fs::write(desk.path("users.new"), users.to_string()).unwrap();
    fs::rename(desk.path("users.new"), desk.path("users.json")).unwrap();
    format!("-auth={}", desk.path("users.json").display())
}

fn post(node: &Node, user: &str, path: &str, sql: &str) -> Response {
    let request = Request::post(path, json!([sql]).to_string());
    node.request(&request.header("Authorization", &format!("Basic {user}")))
}

#[track_caller]
fn admin(node: &Node, sql: &str) -> Value {
    let response = post(node, ADMIN, "/db/request", sql);
    assert!(response.status == 200 && !response.text().contains("error"), "{}", response.text());
    response.json()["results"][0]["values"][0][0].clone()
}

fn cluster(flags: &[&str]) -> (Vec<Node>, Desk) {
    let desk = Desk::new();
    let auth = write_users(&desk, TILL_GRANTS);
    let mut nodes = three(&[&[auth.as_str(), "-join-as=admin"], flags].concat());
    admin(&nodes[0], SCHEMA);
    nodes.iter_mut().for_each(Node::wait_ready);
    (nodes, desk)
}

fn single(flags: &[&str]) -> (Node, Desk) {
    let mut desk = Desk::new();
    let auth = write_users(&desk, TILL_GRANTS);
    let node = Node::builder().flags([auth]).flags(flags.iter().copied()).errors_expected().start();
    admin(&node, SCHEMA);
    desk.connect(&node);
    fs::write(desk.path("pw"), "pw").unwrap();
    (node, desk)
}

/// A command of a user.
fn by(user: &str, command: &str) -> String {
    format!("export RQ_USER={user} RQ_PASSWORD_FILE=pw; {command}")
}

#[test]
fn every_node_checks_every_route() {
    let (nodes, _desk) = cluster(&[]);
    let writing = ["/db/execute", "/db/request", "/db/execute?queue&wait", "/db/execute?queue"];
    for node in &nodes[..2] {
        for level in ["linearizable", "none", "weak", "strong"] {
            let path = format!("/db/query?level={level}");
            assert!(
                post(node, ANALYST, &path, "SELECT city FROM customers").text().contains("Oslo")
            );
            let refusal = post(node, ANALYST, &path, "SELECT * FROM customers").json();
            let expected = "not authorized: this needs the grant select:customers.email";
            assert_eq!(refusal["results"][0]["error"], expected);
        }

        for path in writing {
            let refused = |user, sql, reason| {
                let text = post(node, user, path, sql).text();
                assert!(text.contains("not authorized") && text.contains(reason), "{path}: {text}");
            };
            refused(
                TILL,
                "INSERT INTO orders DEFAULT VALUES; DELETE FROM products",
                "delete:products",
            );
            refused(TILL, "SELECT email FROM customers", "select:customers");
            refused(TILL, "DROP TABLE orders", "permission execute");
            refused(TILL, "PRAGMA journal_mode = DELETE", "PRAGMA journal_mode");
            refused(TILL, "UPDATE products SET price = :missing", "update:products.price");
            refused(LOADER, "DELETE FROM orders", "delete:orders");
            assert!(
                !post(node, TILL, path, "INSERT INTO orders DEFAULT VALUES")
                    .text()
                    .contains("error")
            );
        }

        let others = "changes history undo statements running transactions sql shrink backup load";
        for name in others.split(' ') {
            let method = if ["undo", "shrink", "load"].contains(&name) { "POST" } else { "GET" };
            let request = Request::new(method, &format!("/db/{name}"), r#"{"ids": ["1"]}"#);
            let response = node.request(&request.header("Authorization", &format!("Basic {TILL}")));
            assert!(response.status == 401 || name == "undo" && response.status == 400, "{name}");
        }
    }
    wait("a queued write is missing", || admin(&nodes[0], "SELECT count(*) FROM orders") == 8);
    assert_eq!(admin(&nodes[0], "SELECT price FROM products"), 10);
}

#[test]
fn a_refused_statement_leaves_its_transaction_open() {
    let (nodes, _desk) = cluster(&["-fk"]);
    for (begin, node) in ["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"].into_iter().zip(&nodes) {
        let mut till = Stream::new("till:pw");
        till.all(node, &[begin]);
        for _ in 0..2 {
            assert_eq!(till.run(&nodes[1], "SELECT email FROM customers"), "SQLITE_AUTH");
            assert_eq!(till.run(node, "DELETE FROM products"), "SQLITE_AUTH");
            assert_eq!(till.run(node, "SELECT * FROM missing"), "SQLITE_ERROR");
            till.all(
                node,
                &["SAVEPOINT a", "INSERT INTO orders (product) VALUES (1)", "RELEASE a"],
            );
        }
        till.all(node, &["COMMIT"]);
    }
    assert_eq!(admin(&nodes[0], "SELECT count(*) FROM orders"), 6);

    // The nodes enforce foreign keys, whatever a session or a request asks for.
    let orphan = "INSERT INTO orders (product) VALUES (99)";
    let mut till = Stream::new("till:pw");
    assert_eq!(till.run(&nodes[1], "PRAGMA foreign_keys = OFF"), "SQLITE_AUTH");
    till = Stream::new("till:pw");
    till.options = "/foreign-keys/off";
    assert_eq!(till.run(&nodes[1], orphan), "SQLITE_AUTH");
    let defer = "PRAGMA defer_foreign_keys";
    let script = format!("BEGIN; {defer} = ON; {orphan}; {defer} = OFF; COMMIT");
    post(&nodes[1], TILL, "/db/execute", &script);
    assert_eq!(admin(&nodes[0], "SELECT count(*) FROM orders WHERE product = 99"), 0);
}

#[test]
fn a_transaction_may_write_after_a_pragma_that_the_permission_query_allows() {
    let (node, desk) = single(&[]);
    write_users(&desk, "query,insert:orders");
    let read = || post(&node, TILL, "/db/query", "SELECT email FROM customers").text();
    wait("the file is not reloaded", || !read().contains("not authorized"));

    let mut till = Stream::new("till:pw");
    till.all(&node, &["BEGIN"]);
    assert_eq!(till.run(&node, "PRAGMA freelist_count"), "0");
    till.all(&node, &["INSERT INTO orders DEFAULT VALUES", "COMMIT"]);
    assert_eq!(admin(&node, "SELECT count(*) FROM orders"), 1);
}

#[test]
fn a_transaction_is_checked_again_after_a_change_of_the_schema_or_of_the_grants() {
    let (node, desk) = single(&["-limit-lock-idle=100ms"]);
    admin(&node, "INSERT INTO orders DEFAULT VALUES");
    for begin in ["BEGIN", "BEGIN CONCURRENT"] {
        let mut till = Stream::new("till:pw");
        let copy = "INSERT INTO orders (status) SELECT (SELECT x FROM orders) FROM (SELECT 1 AS x)";
        till.all(&node, &[begin, copy]);
        admin(&node, "ALTER TABLE orders ADD COLUMN x DEFAULT 'hidden'");
        assert_eq!(till.run(&node, "COMMIT"), "SQLITE_BUSY", "{begin}");
        admin(&node, "ALTER TABLE orders DROP COLUMN x");
    }

    let mut till = Stream::new("till:pw");
    till.all(&node, &["BEGIN", "UPDATE orders SET status = 'paid'"]);
    write_users(&desk, "insert:orders");
    let read = || post(&node, TILL, "/db/query", "SELECT price FROM products").text();
    wait("the file is not reloaded", || read().contains("not authorized"));
    assert_eq!(till.run(&node, "COMMIT"), "SQLITE_BUSY");
    assert_eq!(admin(&node, "SELECT count(status) FROM orders"), 0);
}

#[test]
fn no_statement_reads_a_column_that_is_added_while_it_waits() {
    let (nodes, _desk) = cluster(&[]);
    admin(&nodes[0], "INSERT INTO orders DEFAULT VALUES");
    let value = "SELECT (SELECT x FROM orders) FROM (SELECT 'public' AS x)";
    let write = format!("INSERT INTO orders (status) {value}");
    let is_done = AtomicBool::new(false);

    thread::scope(|scope| {
        for node in &nodes {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    assert!(
                        !post(node, TILL, "/db/query?level=none", value).text().contains("hidden")
                    );
                    let text = post(node, TILL, "/db/execute", &write).text();
                    assert!(
                        text.contains("rows_affected") || text.contains("select:orders.x"),
                        "{text}"
                    );
                }
            });
        }
        let changes = scope.spawn(|| {
            for _ in 0..60 {
                admin(&nodes[0], "ALTER TABLE orders ADD COLUMN x DEFAULT 'hidden'");
                admin(&nodes[0], "ALTER TABLE orders DROP COLUMN x");
            }
        });
        let result = changes.join();
        is_done.store(true, Ordering::Relaxed);
        result.unwrap();
    });
    assert_eq!(admin(&nodes[0], "SELECT group_concat(DISTINCT status) FROM orders"), "public");
}

/// Gives `till` these grants, and waits until the node has them.
fn regrant(node: &Node, desk: &Desk, grants: &str) {
    let digest = || node.get("/status").json()["http"]["users"]["digest"].clone();
    let former = digest();
    write_users(desk, grants);
    wait("the file is not reloaded", || digest() != former);
}

/// Runs each line as `till`. After ` => ` comes a part of the response; otherwise it has no error.
#[track_caller]
fn expect_cases(node: &Node, cases: &str) {
    let mut wrong = Vec::new();
    for case in cases.trim().lines().map(str::trim) {
        let (sql, expected) = case.split_once(" => ").unzip();
        let text = post(node, TILL, "/db/request", sql.unwrap_or(case)).text();
        let is_right = expected.map_or(!text.contains(r#""error""#), |it| text.contains(it));
        if !is_right || text.contains("private") {
            wrong.push(format!("{case}: {text}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn no_row_that_a_view_hides_affects_an_error() {
    let (node, desk) = single(&[]);
    admin(
        &node,
        "CREATE TABLE people (id INTEGER PRIMARY KEY, city, email UNIQUE, data);
         INSERT INTO people VALUES (1, 'Rome', 'private', 'private'), (2, 'Oslo', 'ada', '{\"a\": 1}');
         CREATE VIEW oslo AS SELECT id, email FROM people WHERE city = 'Oslo';
         CREATE VIEW nested AS SELECT * FROM oslo;
         CREATE VIEW safe AS SELECT id, email FROM people WHERE city = 'Oslo' LIMIT -1 OFFSET 0;
         CREATE VIEW ids AS SELECT id FROM people;
         CREATE VIEW cheap AS SELECT * FROM products WHERE price < 20;
         CREATE VIEW parsed (id, a, label) AS SELECT id, data ->> 'a', email || '!' FROM people WHERE city = 'Oslo'",
    );
    let views = "select:oslo,select:nested,select:safe,select:ids,select:cheap,select:parsed";
    regrant(&node, &desk, &format!("{TILL_GRANTS},{views}"));
    expect_cases(
        &node,
        "SELECT * FROM oslo WHERE email > '' AND json_extract('{}', email) => LIMIT -1 OFFSET 0
         SELECT * FROM main.'nested' WHERE \"json\"(email) => json() could fail
         SELECT json(email) + random() AS a FROM oslo WHERE a => column a could fail
         SELECT (SELECT json(email)) 'a:1' FROM oslo WHERE \"a:1\" => could fail
         SELECT * FROM (SELECT json(email) AS a FROM oslo) WHERE a => json() could fail
         WITH c AS (SELECT email ->> 'a' AS a FROM oslo) SELECT * FROM c WHERE a => could fail
         SELECT 1 FROM oslo, json_each WHERE json = email => json_each could fail
         SELECT 1 FROM oslo JOIN products ON abs(email) => abs() could fail
         SELECT 1 FROM oslo GROUP BY email HAVING json(email) => json() could fail
         SELECT 1 FROM oslo WHERE 'a' LIKE '%' || email => LIKE with a computed pattern
         SELECT 1 FROM oslo WHERE 'a' LIKE lower('%' || email) => LIKE with a computed pattern
         SELECT 1 FROM oslo WHERE 'a' LIKE '%' || 'oslo'.email => LIKE with a computed pattern
         SELECT 1 FROM oslo WHERE 'a' LIKE '%' COLLATE binary || email => || could fail
         SELECT 1 FROM oslo WHERE 'a' LIKE 'a' ESCAPE email => ESCAPE could fail
         SELECT 1 FROM oslo WHERE (SELECT 1 WHERE email > 'p' LIMIT 'x') => LIMIT that is not
         UPDATE orders SET status = 1 FROM oslo WHERE json(email) => json() could fail
         SELECT id FROM parsed WHERE id = 1 AND a = 1 => column a could fail
         WITH c (i, j, k) AS (SELECT * FROM parsed) SELECT 1 FROM c WHERE j => could fail
         SELECT * FROM parsed WHERE id IN (1, 2) AND label > '' ORDER BY a => ada!
         EXPLAIN QUERY PLAN SELECT id FROM oslo WHERE email = 'ada' => USING INDEX
         SELECT hex(email) AS h, json_quote(id) FROM oslo WHERE lower(email) LIKE 'a%' ORDER BY h => 616461
         SELECT sum(id) FROM oslo WHERE EXISTS (SELECT 1 FROM products LIMIT 1) GROUP BY email HAVING sum(id) > 0
         INSERT INTO orders (status) SELECT json_quote(email) FROM oslo WHERE id BETWEEN 1 AND 2
         SELECT * FROM safe WHERE email > '' AND json_extract('{}', email) => ada
         SELECT * FROM ids, cheap WHERE abs(ids.id) AND json(price)
         SELECT name FROM pragma_table_info('oslo') WHERE abs(cid) => email",
    );

    // Only a long pattern fails.
    for pattern in ["?", "lower(?)", "'%' || lower(?) || '%' ESCAPE '/'"] {
        let query = format!("SELECT email FROM oslo WHERE email LIKE {pattern}");
        let write = format!("INSERT INTO orders (status) {query}");
        let long = "%".repeat(60_000);
        for (sql, value, expected) in [
            (&query, "a%", r#"[["ada"]]"#),
            (&write, "a%", r#""rows_affected":1"#),
            (&query, &long, "over 1000 bytes"),
            (&write, &long, "over 1000 bytes"),
        ] {
            let request = Request::post("/db/request", json!([[sql, value]]).to_string());
            let text =
                node.request(&request.header("Authorization", &format!("Basic {TILL}"))).text();
            assert!(text.contains(expected), "{sql}: {text}");
        }
    }

    // Whoever may read the view's tables has no hidden rows.
    for grants in ["select:people", "select:people.id,select:people.city,select:people.email"] {
        regrant(&node, &desk, &format!("{TILL_GRANTS},{views},{grants}"));
        expect_cases(&node, "SELECT * FROM nested WHERE hex(email) > '' => ada");
    }
}

#[test]
fn a_nested_join_needs_only_the_columns_that_it_reads() {
    let (node, desk) = single(&[]);
    admin(
        &node,
        "INSERT INTO orders DEFAULT VALUES; CREATE TABLE log (line);
         CREATE VIEW cities AS SELECT city FROM customers",
    );
    let more = "select:customers.id,select:customers.city,select:cities,insert:log";
    regrant(&node, &desk, &format!("{TILL_GRANTS},{more}"));
    let join = "products p JOIN customers c ON c.id = p.id";
    expect_cases(
        &node,
        &format!(
            "SELECT c.city FROM orders o LEFT JOIN ({join}) ON o.id = p.id => Oslo
             SELECT c.city FROM orders o LEFT JOIN (cities JOIN ({join}) ON 1) ON o.id = p.id => Oslo
             SELECT p.* FROM orders, ({join})
             SELECT count(*) FROM orders, (customers c FULL JOIN products USING (id))
             UPDATE orders SET status = c.city FROM {join} WHERE p.id = orders.id => rows_affected
             SELECT c.email FROM orders, ({join}) => select:customers.email
             SELECT * FROM products, ({join}) => select:customers.email
             SELECT x.email FROM orders, ({join}) AS x => select:customers.email
             SELECT (SELECT email) FROM orders, (cities JOIN ({join}) ON 1) => select:customers.email
             SELECT 1 FROM orders, ({join} AND email > '') => select:customers.email
             SELECT 1 FROM orders, ({join}) ORDER BY email => select:customers.email
             SELECT 1 FROM (SELECT 1 AS \"email:1\") JOIN ((SELECT 1 AS email), customers) USING (\"email:1\") => select:customers.email
             SELECT count(*) FROM orders, (products, log) => select:log
             SELECT cities.rowid FROM orders, (products, cities) => has no rowid
             SELECT x.\"_ROWID_:1\" FROM orders, (cities, products, customers) AS x => has no rowid
             UPDATE orders SET status = email FROM {join} => select:customers.email
             UPDATE orders SET status = 1 FROM {join} WHERE email > '' => select:customers.email"
        ),
    );
}

#[test]
fn a_setting_may_ask_for_what_is_in_effect() {
    let (node, _desk) = single(&[]);
    expect_cases(
        &node,
        "PRAGMA legacy_alter_table = OFF
         PRAGMA legacy_alter_table => [[0]]
         PRAGMA recursive_triggers('false')
         PRAGMA automatic_index = 1
         PRAGMA case_sensitive_like = 0
         PRAGMA locking_mode = NORMAL
         PRAGMA legacy_alter_table = ON => not authorized
         PRAGMA ignore_check_constraints = 1 => not authorized
         PRAGMA analysis_limit = 256 => not authorized
         PRAGMA writable_schema = RESET => not authorized",
    );
    let statements = ["PRAGMA legacy_alter_table = OFF", "INSERT INTO orders DEFAULT VALUES"];
    Stream::new("till:pw").all(&node, &statements);
}

#[test]
fn a_typo_of_a_restricted_user_gets_a_hint() {
    let (_node, desk) = single(&[]);
    for (sql, name) in [
        ("SELECT id, prise FROM products", "price"),
        ("SELECT id FROM prodcts", "products"),
        ("UPDATE orders SET statos = 1 WHERE id = 1", "status"),
        ("SELEC 1", "SELECT"),
    ] {
        desk.expect(
            &by("till", &format!("rqsh -c '{sql}'")),
            3,
            &format!("^\nDid you mean {name}?"),
        );
    }
}

#[test]
fn a_rehearsal_reports_what_locks_a_user_out() {
    let (node, desk) = single(&[]);
    let rehearse = |script: &str, flags: &str| {
        fs::write(desk.path("migration.sql"), script).unwrap();
        desk.run(&by("admin", &format!("rqctl rehearse migration.sql {flags}")))
    };
    let rename = "ALTER TABLE products RENAME TO goods";
    let trigger = "CREATE TRIGGER audit AFTER INSERT ON orders BEGIN SELECT 1; END";
    for (script, flags, expected_code, text) in [
        (rename, "", 8, "rqctl user grant till select:goods"),
        ("ALTER TABLE customers RENAME city TO town", "", 8, "grant analyst select:customers.town"),
        (trigger, "", 8, r#"REPLACE on orders are broken for user "till""#),
        (trigger, "--allow-loss orders:grants", 0, "passed"),
        ("ALTER TABLE customers DROP city", "--allow-loss customers.city:dropped", 0, "passed"),
        ("ALTER TABLE customers RENAME email TO mail", "", 0, "nothing is broken"),
    ] {
        let (code, output) = rehearse(script, flags);
        assert!(code == expected_code && output.contains(text), "{script}: {output}");
    }

    // The finding about `REPLACE` is true, and its remedy works.
    let rebuild = "DROP TABLE codes; CREATE TABLE codes (code UNIQUE ON CONFLICT REPLACE)";
    admin(&node, "CREATE TABLE codes (code UNIQUE)");
    regrant(&node, &desk, &format!("{TILL_GRANTS},insert:codes"));
    assert!(rehearse(rebuild, "").1.contains("needs the grant delete:codes"));
    regrant(&node, &desk, &format!("{TILL_GRANTS},insert:codes,delete:codes"));
    assert!(!rehearse(rebuild, "").1.contains("grant"));
    admin(&node, rebuild);
    expect_cases(&node, "INSERT INTO codes VALUES (1)");
    regrant(&node, &desk, &format!("{TILL_GRANTS},insert:codes"));
    expect_cases(&node, "INSERT INTO codes VALUES (1) => delete:codes");

    regrant(&node, &desk, &format!("{TILL_GRANTS},select:goods"));
    let (code, output) = rehearse(rename, "");
    assert!(code == 0 && !output.contains("grant"), "{output}");

    desk.ok(&by("admin", "rqctl backup create copy.db"));
    drop(node);
    let (code, output) = rehearse(rename, "--from copy.db");
    assert!(code == 0 && output.contains("The grants were not checked"), "{output}");
}

#[test]
fn neither_the_statistics_nor_the_log_have_values() {
    let (node, _desk) = single(&["-log-slow=1ns"]);
    for sql in [
        r#"SELECT "city", "private" FROM "customers" WHERE "email" IN ("private") OR city LIKE "private""#,
        r#"UPDATE customers SET city = lower("private"), email = "private" WHERE "private" < id"#,
        r#"UPDATE customers SET city = "a "private" place""#,
        "UPDATE customers SET city = 'James' private house'",
    ] {
        post(&node, ADMIN, "/db/request", sql);
    }
    for sql in [
        "INSERT INTO orders (status) VALUES (json_extract('{}', 'private'))",
        "SELECT 1 2 'private",
    ] {
        post(&node, ADMIN, "/db/execute?queue&wait", sql);
    }
    wait("the queued write is not logged", || node.log().contains("bad JSON path: ?"));

    let request = Request::get("/db/statements").header("Authorization", &format!("Basic {ADMIN}"));
    let statistics = node.request(&request).text();
    assert!(statistics.contains(r#"SELECT \"city\", ? FROM \"customers\" WHERE \"email\" IN (?)"#));
    for text in [statistics, node.log()] {
        assert!(!text.contains("private"), "{text}");
    }
}

#[test]
fn the_tools_work_within_the_grants() {
    let (node, desk) = single(&[]);
    fs::write(desk.path("orders.csv"), "product,status\n1,new\n1,paid\n").unwrap();
    desk.ok(&by("till", "rqsh -c '.import orders.csv orders'"));
    desk.ok(&by("till", "rqctl load orders.csv --table orders"));
    desk.ok(&by(
        "till",
        "rqsh -c \"BEGIN; UPDATE orders SET status = 'sent' WHERE id = 1; COMMIT\"",
    ));
    assert_eq!(admin(&node, "SELECT group_concat(status) FROM orders"), "sent,paid,new,paid");

    for (command, text) in [
        (".tables", "customers"),
        (".schema orders", "CREATE TABLE orders"),
        (".describe orders", "status"),
        ("SELECT city FROM customers", "Oslo"),
    ] {
        desk.expect(&by("analyst", &format!("rqsh -c '{command}'")), 0, text);
    }
    desk.expect(&by("analyst", "rqsh -csv -c 'SELECT * FROM orders'"), 0, "4,1,paid");
    desk.expect(&by("analyst", "rqctl auth check"), 0, "within its grants");

    for (user, command, text) in [
        ("till", "rqsh -c 'UPDATE products SET price = 0'", "update:products.price"),
        ("analyst", "rqsh -c 'SELECT * FROM customers'", "select:customers.email"),
        ("analyst", "rqctl backup create copy.db", "the user needs the permission backup"),
        ("analyst", "rqctl history", "backup to see all writes, or the permissions query and"),
        ("analyst", "rqctl undo 5.1 --yes", "query and execute to undo its own writes"),
        ("analyst", "rqsh -c 'SELECT email FROM customers'", "rqctl manual security"),
    ] {
        let (code, output) = desk.run(&by(user, command));
        assert!(code != 0 && output.contains(text) && !output.contains("password"), "{output}");
    }
}

#[test]
fn an_import_needs_no_access_to_the_sequences_of_other_tables() {
    let (node, desk) = single(&[]);
    admin(&node, "CREATE TABLE log (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    write_users(&desk, "select:*,insert:*");
    wait("the file is not reloaded", || {
        desk.run(&by("till", "rqsh -c 'SELECT * FROM log'")).0 == 0
    });

    fs::write(desk.path("a.csv"), "id,city\n,Rome\n2,Bern\n").unwrap();
    desk.ok(&by("till", "rqctl load a.csv --table customers --existing skip"));
    assert_eq!(admin(&node, "SELECT group_concat(city) FROM customers"), "Oslo,Bern,Rome");
}

#[test]
fn doctor_and_status_report_mistakes_in_the_users_file() {
    let (node, desk) = single(&[]);
    write_users(&desk, "select:prodcts,select:orders.totl,select:ORDERS.Id,insert:*");
    let doctor = || desk.run(&by("admin", "rqctl doctor")).1;
    wait("the file is not reloaded", || doctor().contains("prodcts"));
    let findings = doctor();
    for finding in [
        r#""select:prodcts" of user "till" names no table or view"#,
        r#""select:orders.totl" of user "till" names no column"#,
        r#"the permission load lets user "loader" bypass its grants"#,
    ] {
        assert!(findings.contains(finding), "{findings}");
    }
    assert_eq!(findings.matches("names no").count(), 2, "{findings}");

    write_users(&desk, "execute,select:orders");
    let status = || desk.run("rqctl status");
    wait("the status does not fail", || status().0 != 0);
    assert!(status().1.contains("has rejected its users file"), "{}", status().1);
    write_users(&desk, TILL_GRANTS);
    wait("the status still fails", || status().0 == 0);
    drop(node);
}

#[test]
fn rqctl_writes_no_grant_that_would_not_restrict() {
    let desk = Desk::new();
    desk.ok("rqctl user add till --generate --grant select:Orders,insert:orders");
    desk.expect("rqctl user grant till execute", 2, "remove either execute or those grants");
    desk.expect("rqctl user grant till insert:orders.id", 2, "only on a whole table");
    let (code, output) = desk.run("rqctl user revoke till select:orders.id --yes");
    assert!(code != 0 && output.contains("wider permission"), "{output}");
    desk.expect("rqctl user revoke till select:orders --yes", 0, "are now: insert:orders");
}

#[test]
fn revoking_a_grant_removes_the_narrower_ones_that_it_includes() {
    let desk = Desk::new();
    desk.ok("rqctl user add till --generate --grant select:a.x,select:a.y,select:b.x,update:a.x,select:c");
    for (revoked, remaining) in [
        ("select:a.y", "select:a.x, select:b.x, update:a.x, select:c"),
        ("select:A", "select:b.x, update:a.x, select:c"),
        ("select:*", "update:a.x"),
    ] {
        let output = desk.ok(&format!("rqctl user revoke till '{revoked}' --yes"));
        assert_eq!(after(&output, "are now: "), remaining);
    }
}

#[test]
fn the_log_names_failed_logins_and_the_users_who_change_the_cluster() {
    let (nodes, mut desk) = cluster(&[]);
    for _ in 0..30 {
        assert_eq!(post(&nodes[1], WRONG_PASSWORD, "/db/query", "SELECT 1").status, 401);
    }
    assert_eq!(post(&nodes[1], ANALYST, "/db/execute", "SELECT 1").status, 401);
    assert!(nodes[1].get("/metrics").text().contains("\nrq_http_failed_logins_total 30\n"));
    let lines = || nodes[1].log().matches(r#"failed login of user "till" from 127.0.0.1"#).count();
    wait("no failed login is logged", || lines() > 0);
    assert!(lines() < 30);

    desk.connect(&nodes[1]);
    fs::write(desk.path("pw"), "pw").unwrap();
    let id = nodes[0].get("/status?key=store.cluster_id").json();
    for command in [
        &format!("rqctl backup create copy.db && rqctl load copy.db --confirm={id}"),
        "echo 'DELETE FROM orders;' | rqctl load - --yes",
        "rqctl history forget --until now --confirm=history",
        "rqctl node demote 3 --confirm=3",
        "rqctl node remove 3 --confirm=3",
    ] {
        desk.ok(&by("admin", command));
    }
    for line in [
        "joined successfully",
        "replaced the database",
        "forget",
        "node 3 is now",
        "node 3 removed",
    ] {
        wait(&format!("the log names no user for: {line}"), || {
            let log = nodes.iter().map(Node::log).collect::<String>();
            log.lines().any(|it| it.contains(line) && it.contains(r#"requested by user "admin""#))
        });
    }
}
