//! libSQL clients and ORMs at pinned versions, each with an application in `clients/libsql_*`.
//!
//! No application patches its driver. The files that adapt a driver to an ORM are recipes, which the manual shows whole.
//!
//! An application receives the URL of a follower and a token. It creates the table `accounts` with two balances of
//! 100, and transfers 30 in one transaction. In the middle of that transaction it prints [`KILL_REQUEST`], and waits for
//! a line on its standard input.

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Node, PortBlock, Process, Request, binaries,
    cluster::Cluster,
    manual::{self, block_with},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    Suite,
    clients::{install, need_go, need_python, place, source, tool},
    local_reads::{need_current_node, node},
};

/// The line with which an application asks for the leader to be killed.
const KILL_REQUEST: &str = "kill the leader";

/// The users of the cluster. Applications can do nothing without their token.
const USERS: &str = r#"[
    {"username": "app", "password": "secret", "perms": ["query", "execute"]},
    {"username": "*", "perms": ["join", "leader-ops", "ready", "status"]}
]"#;

const TOKEN: &str = "app:secret";
/// [`TOKEN`] as the value of a header.
const AUTHORIZATION: &str = "Basic YXBwOnNlY3JldA==";

/// The requirements of `sqlalchemy-libsql`, which has no build for the project's version of Python.
const OLD_DIALECT: &str = "sqlalchemy_libsql";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let javascript = |name, run| Suite { name, need: need_javascript, run };
    let python = |name, run| Suite { name, need: || need_python("libsql_python"), run };
    vec![
        javascript("libsql::client", || javascript_application("client.ts", "@libsql/client")),
        javascript("libsql::drizzle", || javascript_application("drizzle.ts", "drizzle-orm")),
        javascript("libsql::prisma", || javascript_application("prisma.ts", "PrismaClient")),
        javascript("libsql::concurrent_drizzle", || javascript_writers("drizzle-writers.ts")),
        javascript("libsql::concurrent_prisma", || javascript_writers("prisma-writers.ts")),
        python("libsql::concurrent_sqlalchemy", python_writers),
        javascript("libsql::kysely", || javascript_application("kysely.ts", "Kysely")),
        javascript("libsql::knex", || javascript_recipe("knex.ts", "knex-database.ts")),
        javascript("libsql::typeorm", || javascript_recipe("typeorm.ts", "typeorm-database.ts")),
        javascript("libsql::drizzle_push", drizzle_push),
        javascript("libsql::restricted_drizzle", restricted_drizzle),
        python("libsql::restricted_sqlalchemy", || {
            run_restricted(&mut python_script("restricted.py"));
        }),
        javascript("libsql::mikro_orm_migration", mikro_orm_migration),
        javascript("libsql::manual_retries", manual_retries),
        javascript("libsql::cluster_from_init", cluster_from_init),
        javascript("libsql::orders_in_javascript", orders_in_javascript),
        python("libsql::orders_in_python", orders_in_python),
        python("libsql::python", || run_across_a_failover(&mut python_script("driver.py"))),
        python("libsql::rehearsal_of_alembic", rehearsal_of_alembic),
        Suite { name: "libsql::sqlalchemy", need: || need_python(OLD_DIALECT), run: old_dialect },
        python("libsql::turso_sqlalchemy", || python_recipe("turso_orm.py", "database.py")),
        python("libsql::turso_sqlalchemy_async", || {
            python_recipe("turso_async_orm.py", "async_database.py");
        }),
        python("libsql::turso_example", || python_example("turso.py", "turso_serverless.connect")),
        python("libsql::turso_alembic", alembic_recipe),
        Suite { name: "libsql::gorm", need: || need_go("libsql_go"), run: gorm_recipe },
        Suite { name: "libsql::go_and_goose", need: || need_go("libsql_go"), run: go_application },
        Suite { name: "libsql::rust", need: need_rust, run: rust_application },
    ]
}

pub(crate) fn need_javascript() -> Result<(), String> {
    crate::skipping::need_npm_registry()?;
    need_current_node()?;
    install("libsql_js", "package-lock.json", |place| {
        copy("libsql_js", &["package.json", "package-lock.json"]);
        tool(npm().args(["ci", "--ignore-scripts", "--no-audit"]).current_dir(place))
    })
}

/// npm, with the Node.js under test first on the `PATH`.
fn npm() -> Command {
    let path = env::var_os("PATH").unwrap_or_default();
    let first = Path::new(&node()).parent().map(Path::to_owned).filter(|it| it.is_absolute());
    let mut npm = Command::new("npm");
    npm.env("PATH", env::join_paths(first.into_iter().chain(env::split_paths(&path))).unwrap());
    npm
}

fn need_rust() -> Result<(), String> {
    install("libsql_rust", "Cargo.lock", |_| {
        copy("libsql_rust", &["Cargo.toml", "Cargo.lock", "src/main.rs"]);
        tool(&mut cargo("fetch"))
    })
}

fn cargo(command: &str) -> Command {
    let (mut cargo, place) = (binaries::cargo(), place("libsql_rust"));
    cargo.args([command, "--quiet", "--locked"]).env("CARGO_TARGET_DIR", place.join("target"));
    cargo.current_dir(place);
    cargo
}

/// Copies files of an application to where its libraries are installed.
fn copy(name: &str, files: &[&str]) {
    for file in files {
        let target = place(name).join(file);
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::copy(source(name).join(file), target).unwrap();
    }
}

/// Prepares a directory for one test of an application, below the one with `node_modules`.
fn javascript_directory(file: &str) -> TempDir {
    let directory = TempDir::new_in(place("libsql_js")).unwrap();
    for entry in fs::read_dir(source("libsql_js")).unwrap().map(Result::unwrap) {
        if entry.file_type().unwrap().is_file() {
            fs::copy(entry.path(), directory.path().join(entry.file_name())).unwrap();
        }
    }
    if file.starts_with("prisma") {
        tool(npm().args(["run", "generate"]).current_dir(&directory)).unwrap();
    }
    directory
}

/// Runs an application, and the manual's example that contains `example`.
fn javascript_application(file: &str, example: &str) {
    let directory = javascript_directory(file);
    let script = |file| {
        let mut command = Command::new(node());
        command.arg(file).current_dir(&directory);
        command
    };
    run_across_a_failover(&mut script(file));
    run_example("ts", example, &directory.path().join("example.ts"), &mut script("example.ts"));
}

fn javascript_writers(file: &str) {
    let directory = javascript_directory(file);
    concurrent_writers(|| {
        let mut command = Command::new(node());
        command.arg(file).current_dir(&directory);
        command
    });
}

fn python_writers() {
    concurrent_writers(|| python_script("writers.py"));
}

/// Each of 16 writers creates an account, waits until all have done so, records the account's ID in
/// a note, and adds to a counter. Transactions that held the write lock would never meet.
fn concurrent_writers(application: impl Fn() -> Command) {
    let has_succeeded = (0..5).any(|_| try_concurrent_writers(application()));
    assert!(has_succeeded, "a transaction fell back to the write lock in every attempt");
}

/// Returns false if a transaction fell back to the write lock, as it does when the machine stalls.
fn try_concurrent_writers(mut application: Command) -> bool {
    let cluster =
        Cluster::builder(3).flags(["-limit-lock-idle=10m", "-limit-lock-hold=10m"]).start();
    let follower = cluster.node(cluster.a_follower());
    follower.execute(
        r#"["CREATE TABLE accounts (id INTEGER PRIMARY KEY AUTOINCREMENT, owner TEXT UNIQUE, balance INTEGER)",
            "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)",
            "INSERT INTO accounts VALUES (1, 'bank', 0)"]"#,
    );
    let url = format!("http://{}/begin/concurrent/", follower.http_addr());
    let output = application.args([&url, ""]).output().unwrap();
    let has_fallbacks = |member| {
        let metrics = cluster.node(member).get("/metrics").text();
        !metrics.lines().any(|line| line == "rq_transaction_lock_fallbacks_total 0")
    };
    if !output.status.success() && (0..3).any(has_fallbacks) {
        return false;
    }
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let matching =
        "SELECT count(*) FROM accounts JOIN notes ON text = owner || ' has ' || accounts.id";
    assert_eq!(follower.value(matching), 16);
    assert_eq!(follower.value("SELECT balance FROM accounts WHERE owner = 'bank'"), 16);
    true
}

fn orders_in_javascript() {
    let directory = javascript_directory("prisma-orders.ts");
    let script = |file| {
        let mut command = Command::new(node());
        command.arg(file).current_dir(&directory);
        command
    };
    several_transactions(&mut script("prisma-orders.ts"), &[]);
    for recipe in ["client", "drizzle", "kysely", "knex", "typeorm"] {
        several_transactions(&mut script("recipe-orders.ts"), &[recipe]);
    }
}

fn orders_in_python() {
    for recipe in ["driver", "sqlalchemy", "flask", "asyncio"] {
        several_transactions(&mut python_script("orders.py"), &[recipe]);
    }
}

/// The application runs the orders 0 to 23, several at once. Each inserts the note `order NUMBER`
/// twice in one transaction, and rolls back if its number is a multiple of 3. By its number modulo
/// 4, it begins with a plain statement, with `WITH`, with a savepoint, or by creating `order_NUMBER`.
fn several_transactions(application: &mut Command, recipe: &[&str]) {
    let server = Node::builder().flags(["-limit-lock-wait=5m"]).start();
    server.execute(r#"["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)"]"#);
    let output = connect(application, server.http_addr(), "").args(recipe).output().unwrap();
    assert!(output.status.success(), "{recipe:?}: {}", String::from_utf8_lossy(&output.stderr));

    let committed = (0..24).filter(|number| number % 3 != 0);
    let expected: Vec<_> = committed.map(|number| json!([number, 2])).collect();
    let orders = "SELECT 0 + substr(text, 7), count(*) FROM notes GROUP BY 1 ORDER BY 1";
    assert_eq!(server.rows(orders), expected, "{recipe:?}");
    let tables =
        "SELECT group_concat(name, ' ' ORDER BY name) FROM sqlite_schema WHERE name GLOB 'order_*'";
    assert_eq!(server.value(tables), "order_11 order_19 order_23 order_7", "{recipe:?}");
}

/// A migration that rebuilds a parent table keeps the rows of its child.
fn mikro_orm_migration() {
    let server = Node::start();
    copy("libsql_js", &["mikro-orm.ts", "scenario.ts"]);
    let url = format!("http://{}", server.http_addr());
    tool(Command::new(node()).args(["mikro-orm.ts", &url]).current_dir(place("libsql_js")))
        .unwrap();
    assert_eq!(server.value("SELECT count(*) FROM book"), 6);
}

/// The client connects to a cluster that runs from the files of `rqctl init`, with HTTPS and the password of `app`.
fn cluster_from_init() {
    let (home, ports) = (TempDir::new_in(place("libsql_js")).unwrap(), PortBlock::four_digits());
    let address = |number: u8| format!("127.0.0.{number}:{}{number}1", ports.prefix());
    let command = |program: &Path| {
        let mut command = Command::new(program);
        command.current_dir(&home).env_clear().env("HOME", home.path());
        command
    };
    tool(
        command(binaries::rqctl())
            .args(["init", "--archive", "archive"])
            .args([1, 2, 3].map(|it| format!("db{it}={}", address(it)))),
    )
    .unwrap();
    let _nodes = [1, 2, 3].map(|number| {
        let mut rqd = command(binaries::rqd());
        rqd.args(["-config", &format!("prod/db{number}/rqd.toml")]);
        Process::start_command(rqd)
    });
    let began = Instant::now();
    while let Err(error) = tool(command(binaries::rqctl()).args([
        "--profile",
        "prod",
        "doctor",
        "--fail-on",
        "critical",
    ])) {
        assert!(began.elapsed() < Duration::from_secs(120), "{error}");
        thread::sleep(Duration::from_millis(100));
    }
    let program = r#"import { createClient } from "@libsql/client";
        const client = createClient({ url: process.argv[2], authToken: process.argv[3] });
        const transaction = await client.transaction("write");
        await transaction.execute("CREATE TABLE answers AS SELECT 42 AS answer");
        await transaction.commit();
        console.log(String((await client.execute("SELECT answer FROM answers")).rows[0].answer));"#;
    fs::write(home.path().join("app.mts"), program).unwrap();
    let run = |password: &str| {
        let mut script = Command::new(node());
        script.args([
            "app.mts",
            &format!("https://{}", address(2)),
            &format!("app:{}", password.trim()),
        ]);
        script.current_dir(&home).env("NODE_EXTRA_CA_CERTS", "prod/ca.pem").output().unwrap()
    };
    let refusal = String::from_utf8(run("wrong").stderr).unwrap();
    assert!(refusal.contains("UNAUTHORIZED"), "{refusal}");
    let output = run(&fs::read_to_string(home.path().join("prod/app.password")).unwrap());
    assert_eq!(output.stdout, b"42\n", "{output:?}");
}

/// The manual's transfer, made deferred so that concurrent ones conflict, succeeds with the manual's retry loop.
fn manual_retries() {
    let server = Node::start();
    server.execute(
        r#"["CREATE TABLE accounts (id, balance)", "INSERT INTO accounts VALUES (1, 100), (2, 0)"]"#,
    );
    let [transfer, retries] =
        ["insufficient funds", "withRetries"].map(|text| block_with("transactions", "ts", text));
    let transfer = transfer.join("\n").replace(r#""write""#, r#""deferred""#);
    let program = format!(
        r#"import {{ createClient }} from "@libsql/client";
        const client = createClient({{ url: "http://{}" }});
        {}
        await Promise.all([1, 2, 3].map(() => withRetries(async () => {{ {transfer} }})));"#,
        server.http_addr(),
        retries.join("\n"),
    );
    let directory = TempDir::new_in(place("libsql_js")).unwrap();
    let file = directory.path().join("retries.mts");
    fs::write(&file, program).unwrap();
    let output = Command::new(node()).arg(file).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(balances(&server), json!([[10], [90]]));
}

/// Checks that the manual has a file of an application as one of its examples.
fn expect_in_manual(application: &str, file: &str) {
    let recipe = fs::read_to_string(source(application).join(file)).unwrap();
    let language = file.rsplit('.').next().unwrap().replace("py", "python");
    let block = format!("```{language}\n{recipe}```");
    assert!(manual::read("man/connecting.md").contains(&block), "the manual does not show {file}");
}

fn javascript_recipe(file: &str, recipe: &str) {
    expect_in_manual("libsql_js", "remote-database.ts");
    expect_in_manual("libsql_js", recipe);
    let directory = javascript_directory(file);
    run_across_a_failover(Command::new(node()).arg(file).current_dir(&directory));
}

fn python_recipe(file: &str, recipe: &str) {
    expect_in_manual("libsql_python", recipe);
    run_across_a_failover(&mut python_script(file));
}

fn alembic_recipe() {
    expect_in_manual("libsql_python", "migrations/env.py");
    run_on_one_node(&mut python_script("alembic_project.py"));
}

fn gorm_recipe() {
    expect_in_manual("libsql_go", "gorm/database.go");
    let program = place("libsql_go").join("gorm");
    let mut build = Command::new("go");
    build.args(["build", "-o"]).arg(&program).arg("./gorm").env("CGO_ENABLED", "0");
    tool(build.current_dir(source("libsql_go"))).unwrap();
    run_across_a_failover(&mut Command::new(&program));
    for library in ["gorm", "sql"] {
        several_transactions(&mut Command::new(&program), &[library]);
    }
}

fn drizzle_push() {
    let directory = javascript_directory("drizzle-push.ts");
    run_on_one_node(Command::new(node()).arg("drizzle-push.ts").current_dir(&directory));
}

fn restricted_drizzle() {
    let directory = javascript_directory("drizzle-restricted.ts");
    run_restricted(Command::new(node()).arg("drizzle-restricted.ts").current_dir(&directory));
}

/// Runs an application that adds one order, as a user with grants for nothing else.
fn run_restricted(application: &mut Command) {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("users.json");
    let users = json!([
        { "username": "app", "password": "secret", "perms": ["query", "execute"] },
        { "username": "till", "password": "secret", "perms": ["select:products", "insert:orders", "select:orders.id"] },
        { "username": "*", "perms": ["ready", "status"] },
    ]);
    fs::write(&path, users.to_string()).unwrap();
    let server = Node::builder().flags([format!("-auth={}", path.display())]).start();
    let run = |sql: &str| {
        let request = Request::post("/db/request", json!([sql]).to_string());
        server.request(&request.header("Authorization", AUTHORIZATION)).json()
    };
    run("CREATE TABLE products (id INTEGER PRIMARY KEY, price INTEGER); INSERT INTO products VALUES (7, 10);
         CREATE TABLE orders (id INTEGER PRIMARY KEY, product INTEGER REFERENCES products (id))");

    let output = connect(application, server.http_addr(), "till:secret").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let sold = run("SELECT price FROM orders JOIN products ON product = products.id");
    assert_eq!(sold["results"][0]["values"], json!([[10]]));
}

/// Runs an application that does not ask for a failover.
fn run_on_one_node(application: &mut Command) {
    let server = Node::start();
    let output = connect(application, server.http_addr(), "").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(server.value("PRAGMA integrity_check"), "ok");
}

/// Passes the URL and the token as arguments, and in the variables that the recipes read.
fn connect<'a>(application: &'a mut Command, address: &str, token: &str) -> &'a mut Command {
    let url = format!("http://{address}");
    application.args([&url, token]).env("DATABASE_URL", url).env("DATABASE_AUTH_TOKEN", token)
}

/// A Python script, given by an absolute path or as a file of `libsql_python`.
fn python_script(file: impl AsRef<Path>) -> Command {
    let mut python = Command::new(place("libsql_python").join("venv/bin/python"));
    python.arg("-B").arg(source("libsql_python").join(file));
    python
}

fn old_dialect() {
    let mut python = Command::new(place(OLD_DIALECT).join("venv/bin/python"));
    run_across_a_failover(python.arg("-B").arg(source("libsql_python").join("orm.py")));
}

fn python_example(file: &str, example: &str) {
    let file = place("libsql_python").join(format!("example_{file}"));
    run_example("python", example, &file, &mut python_script(&file));
}

/// Alembic rebuilds a table to alter a column. With foreign keys on, that deletes the children.
fn rehearsal_of_alembic() {
    let server = Node::start();
    server.execute(
r#"["CREATE TABLE author (id INTEGER PRIMARY KEY, name TEXT)", "INSERT INTO author VALUES (1, 'Ada')",
            "CREATE TABLE book (author REFERENCES author ON DELETE CASCADE)", "INSERT INTO book VALUES (1), (1)"]"#);
    let mut rqctl = Command::new(binaries::rqctl());
    rqctl
        .args(["rehearse", "--host", server.http_addr(), "-o", "json", "--rqd"])
        .arg(binaries::rqd());
    rqctl.arg("--").arg(place("libsql_python").join("venv/bin/python")).arg("-B");
    let output = rqctl
        .arg(source("libsql_python").join("migration.py"))
        .args(["http://{host}/foreign-keys/on/", "{token}"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(8), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["lost_rows"], json!({ "book": 2 }));
    assert_eq!(server.value("SELECT count(*) FROM book"), 2);
}

fn go_application() {
    let (source, place) = (source("libsql_go"), place("libsql_go"));
    run_across_a_failover(Command::new(place.join("scenario")).arg(source.join("migrations")));
    let file = place.join("example.go");
    run_example(
        "go",
        "sql.Open",
        &file,
        Command::new("go").arg("run").arg(&file).current_dir(source),
    );
}

fn rust_application() {
    copy("libsql_rust", &["Cargo.toml", "src/main.rs"]);
    // Build first, so that the cluster does not run during the build.
    tool(&mut cargo("build")).unwrap();
    let program = place("libsql_rust").join("target/debug/scenario");
    run_across_a_failover(&mut Command::new(&program));
    several_transactions(Command::new(&program).env("ORDERS", "1"), &[]);
    run_example("rust", "new_remote", &place("libsql_rust").join("src/main.rs"), &mut cargo("run"));
}

/// Runs an application against three nodes, and kills the leader when the application asks for it.
fn run_across_a_failover(application: &mut Command) {
    let directory = TempDir::new().unwrap();
    let users = directory.path().join("users.json");
    fs::write(&users, USERS).unwrap();
    let flags = [format!("-auth={}", users.display())];
    let mut cluster = Cluster::builder(3).flags(flags).start();
    let follower = cluster.a_follower();
    let errors = directory.path().join("stderr");
    connect(application, cluster.http_addr(follower), TOKEN);
    application.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = application.stderr(fs::File::create(&errors).unwrap()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let killed = lines.any(|line| line.unwrap() == KILL_REQUEST).then(|| {
        assert_eq!(balances(cluster.node(follower)), json!([[100], [100]]), "before the commit");
        expect_valid_statistics(cluster.node(follower));
        // If the application's own node has become the leader, it must stop being that first.
        let leader = cluster.wait("leadership is not transferred", || {
            let leader = cluster.leader()?;
            (leader == follower).then(|| cluster.node(leader).post("/leader?wait=true", ""));
            (leader != follower).then_some(leader)
        });
        cluster.kill(leader);
        child.stdin.take().unwrap().write_all(b"\n").unwrap();
        leader
    });
    lines.for_each(drop);
    let status = child.wait().unwrap();
    assert!(status.success(), "{status}: {}", fs::read_to_string(errors).unwrap());
    let killed = killed.expect("the application asks for the leader to be killed");
    cluster.launch_again(killed);
    cluster.wait_all_ready();
    assert_eq!(balances(cluster.node(killed)), json!([[70], [130]]));
    cluster.assert_equal_images();
}

/// Checks that the statistics show a library's queries as SQL, without the names of savepoints.
fn expect_valid_statistics(node: &Node) {
    let request = Request::new("GET", "/db/statements?members", "");
    let list = node.request(&request.header("Authorization", AUTHORIZATION)).json();
    let parser = rusqlite::Connection::open_in_memory().unwrap();
    let statements = list["statements"].as_array().unwrap();
    assert!(!statements.is_empty());
    for counts in statements.iter().filter(|counts| counts["errors"] == 0) {
        let sql = counts["sql"].as_str().unwrap().to_uppercase();
        if ["SELECT", "INSERT", "UPDATE", "DELETE"].iter().any(|verb| sql.starts_with(verb)) {
            let error = format!("{:?}", parser.prepare(&sql).err());
            assert!(
                !error.contains("syntax error") && !sql.contains("RETURNING ?"),
                "{sql}: {error}"
            );
        }
        assert!(!sql.starts_with("SAVEPOINT") || sql == "SAVEPOINT ?", "{sql}");
    }
}

fn balances(node: &Node) -> Value {
    let query = r#"["SELECT balance FROM accounts ORDER BY id"]"#;
    let request = Request::post("/db/query?level=linearizable", query);
    let response = node.request(&request.header("Authorization", AUTHORIZATION));
    response.json()["results"][0]["values"].take()
}

/// Writes the manual's example that contains `text` to `file`, and runs it with `command` against a new node.
fn run_example(language: &str, text: &str, file: &Path, command: &mut Command) {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)"]"#);
    let example = block_with("connecting", language, text).join("\n");
    fs::write(file, example.replace("localhost:4001", node.http_addr())).unwrap();
    let output = command.output().unwrap();
    assert!(output.status.success() && output.stdout == b"hello\n", "{output:?}");
    assert_eq!(node.value("SELECT group_concat(text) FROM notes"), "hello");
}
