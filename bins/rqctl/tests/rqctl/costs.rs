//! Counts of the slow steps in commands that handle many backups or rows.

use std::fs;

use crate::{
    MockCluster, Outcome, database, home, program, run,
    server::{Server, http_response},
    sqlite,
};

/// Each new client reads the settings, so the store makes them invalid as soon as the first client exists.
#[test]
fn prune_builds_one_client() {
    let home = home();
    let copy = http_response("200 OK\nX-Rq-Index: 77\nX-Rqlite-Served-By: n1:4001", database(4));
    let node = MockCluster { copy, ..MockCluster::new(1, &[]) }.start();
    run(&home, &["backup", "create", "a", "--host", &node.address]);
    let manifest = fs::read(home.path().join("a.manifest.json")).unwrap();
    let settings = home.path().join("aws-config");
    fs::write(&settings, "[default]\nregion = x\n").unwrap();
    let mut prune =
        program(home.path(), &["backup", "prune", "s3://vault/", "--keep-last=1", "-y"]);
    prune.env("AWS_CONFIG_FILE", &settings).env_remove("AWS_REGION");

    let keys = ["a", "a.manifest.json", "b", "b.manifest.json", "c", "c.manifest.json"];
    let facts = "<Size>2048</Size><LastModified>2020-01-02T03:04:05Z</LastModified>";
    let list = keys.map(|key| format!("<Contents><Key>{key}</Key>{facts}</Contents>")).concat();
    let store = Server::start(move |seen| {
        if seen.line.contains("list-type") {
            fs::write(&settings, "[default]\nregion = not a region!\n").unwrap();
            http_response("200 OK", format!("<ListBucketResult>{list}</ListBucketResult>"))
        } else if seen.line.starts_with("GET") {
            http_response("200 OK", manifest.clone())
        } else {
            http_response("200 OK", "")
        }
    });
    prune.env("AWS_ENDPOINT_URL", format!("http://{}", store.address));
    prune.envs(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|name| (name, "x")));

    let ended = Outcome::from(prune.output().unwrap());
    assert!(ended.code == Some(0) && ended.stderr.contains("2 backups removed"), "{ended:?}");
    assert_eq!(store.seen().iter().filter(|seen| seen.line.starts_with("DELETE")).count(), 6);
}

#[test]
fn the_script_that_restores_a_table_has_many_rows_in_a_statement() {
    let home = home();
    let [source, target] = ["source.db", "target.db"].map(|name| home.path().join(name));
    let creation = "CREATE TABLE t(a, b);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
        INSERT INTO t SELECT i / 3.0, CASE i % 700 WHEN 1 THEN CAST(x'ff00' AS TEXT)
            WHEN 2 THEN zeroblob(20000) WHEN 3 THEN 'a;' || char(10) WHEN 4 THEN 9e999 END FROM n;";
    fs::write(&source, sqlite(creation)).unwrap();
    let tables = vec!["t".to_owned()];
    let restore = rq_sqlite::TableRestore { tables, new_name: None, target_schema: Vec::new() };
    let mut script = Vec::new();
    restore.write_script(&source, &mut script).unwrap();
    let statements = String::from_utf8_lossy(&script).matches("INSERT").count();
    assert!((10..50).contains(&statements), "{statements}");

    fs::write(&target, sqlite("CREATE TABLE t(old);")).unwrap();
    rq_sqlite::run_script(&target, false, &mut script.as_slice()).unwrap();
    let dumps = [source, target].map(|path| {
        let mut dump = Vec::new();
        rq_sqlite::dump(&path, None, &mut dump).unwrap();
        dump
    });
    assert!(dumps[0] == dumps[1]);
}
