//! The confinement of `rqctl rehearse`: a command reaches neither the real ports nor a real mount.

use std::{env, fs, path::Path, process::Command};

use rq_tests::{Mount, Node, binaries};

use super::{assert_fails, hosts, shell, text_of};
use crate::clients::{place, source};

/// Runs a program without the capability that a mount namespace needs.
const UNPRIVILEGED: &str = "setpriv --bounding-set -sys_admin";
const COUNT: &str = "SELECT count(*) FROM t";

fn node_with_row() -> Node {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t AS SELECT 1 AS x"]"#);
    node
}

/// Runs a script in a directory, with the programs in `PATH` and the node in `RQ_HOST`.
fn run(node: &Node, directory: &Path, script: &str) -> Result<String, String> {
    let mut paths = vec![place("mount_django").join("venv/bin")];
    for program in [binaries::rqctl(), binaries::rqd(), binaries::rqsh()] {
        paths.push(program.parent().unwrap().to_owned());
    }
    paths.extend(env::split_paths(&env::var_os("PATH").unwrap()));
    let mut command = Command::new("sh");
    command.args(["-ec", script]).current_dir(directory).env("HOME", directory);
    command.env("PATH", env::join_paths(paths).unwrap()).env("RQ_HOST", node.http_addr());
    text_of(&command.output().unwrap())
}

pub(super) fn a_command_cannot_connect_to_the_cluster() {
    let (node, other) = (node_with_row(), node_with_row());
    let directory = tempfile::tempdir().unwrap();
    let run = |script: &str| run(&node, directory.path(), script);
    run(r#"echo "curl -sS $RQ_HOST/db/execute -d '[\"DELETE FROM t\"]'" >tool"#).unwrap();
    let fetching = format!("sh -ec 'curl -sS {}/readyz; rqsh -c \"{COUNT}\"'", other.http_addr());
    for launcher in ["", UNPRIVILEGED] {
        let rehearse = |arguments: &str| run(&format!("{launcher} rqctl rehearse {arguments}"));
        assert_fails(rehearse("-- sh tool"), "not permitted to connect to the ports");
        assert!(!rehearse(&format!("-- {fetching}")).unwrap().contains("not confined"));
        assert_fails(rehearse(&format!("--offline -- {fetching}")), "any port but the copy's");
        for arguments in ["-- env A=1 sh tool migrate snap", "--offline -- sh tool -dir sql/docker"]
        {
            assert_fails(rehearse(arguments), "not permitted to connect");
        }
        assert_fails(rehearse("--offline -- rqsh -c 'DELETE FROM t'"), "t lost 1 row");
    }
    assert_eq!(node.value(COUNT), 1);

    // This stand-in fails under the same condition as the real program.
    let sudo = "#!/bin/sh -e\ngrep -q 'NoNewPrivs:.0' /proc/self/status\nexec \"$@\"\n";
    fs::write(directory.path().join("sudo"), sudo).unwrap();
    let rehearse = format!("chmod +x sudo; {UNPRIVILEGED} rqctl rehearse");
    let command = format!("-- ./sudo rqsh -c '{COUNT}'");
    assert_fails(run(&format!("{rehearse} --offline {command}")), "add --accept-gaps");
    assert_fails(run(&format!("{rehearse} {command}")), "add --accept-gaps");
    assert!(run(&format!("{rehearse} --accept-gaps {command}")).unwrap().contains("not confined"));
}

pub(super) fn a_command_cannot_open_a_mount_of_the_cluster() {
    let (node, other) = (node_with_row(), node_with_row());
    let mount = Mount::start(&hosts(&node), &["--bind", "bound.db"]);
    let other_mount = Mount::start(&hosts(&other), &[]);
    let run = |script: &str| run(&node, &mount.path(""), script);
    for launcher in ["", UNPRIVILEGED] {
        for (directory, file) in [(".", "mnt/app.db"), (".", "bound.db"), ("mnt", "app.db")] {
            let tool = format!("env -i sqlite3 {file} 'DELETE FROM t'");
            let output = run(&format!("cd {directory}; {launcher} rqctl rehearse -- {tool}"));
            assert_fails(output, "unable to open database");
        }
        if launcher.is_empty() {
            assert!(!mount.log().contains("rqctl rehearse"), "a hidden mount gets no request");
        }
        let deleting = format!("{launcher} rqctl rehearse -- rm -r mnt bound.db bound.db-wal");
        assert_fails(run(&deleting), "rqctl mount DIRECTORY");
        let dump = format!("sqlite3 {} .dump", other_mount.database().display());
        let import = format!("sh -c '{dump} | grep INSERT | rqsh'");
        run(&format!("{launcher} rqctl rehearse --offline -- {import}")).unwrap();
    }
    mount.wait_for("may not open the real database");
    // The copy can take the place of the real mount, with the same flags.
    let copy = "rqctl mount mnt --cache-dir cache --bind bound.db";
    let output = run(&format!("rqctl rehearse -- {copy} -- sqlite3 bound.db 'DELETE FROM t'"));
    assert_fails(output, "loses rows of t");
    assert_eq!(shell(&mount.path("bound.db"), COUNT).unwrap(), "1");
    assert_eq!(node.value(COUNT), 1);
}

pub(super) fn a_transaction_beyond_the_lock_limit_fails_a_rehearsal() {
    let node = Node::builder().flags(["-limit-lock-hold=2s"]).start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    let directory = tempfile::tempdir().unwrap();
    let rehearse = |steps: &str| {
        let tool = format!("rqctl mount copy -- sqlite3 -bail copy/app.db {steps}");
        run(&node, directory.path(), &format!("rqctl rehearse -- {tool}"))
    };

    let report = rehearse("'BEGIN IMMEDIATE; ALTER TABLE t ADD y' '.shell sleep 4' COMMIT");
    let report = report.unwrap_err();
    assert!(report.contains("exceeds -limit-lock-hold; split the transaction"), "{report}");
    assert!(!report.contains("/lock/hold/"), "{report}");

    // A transaction that commits nothing may lose the lock, and later ones are not affected.
    rehearse("'BEGIN IMMEDIATE' '.shell sleep 4' ROLLBACK 'ALTER TABLE t ADD y'").unwrap();
}

pub(super) fn the_runbook_rehearses_django() {
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &[]);
    let run = |script: &str| run(&node, &mount.path(""), script);
    let project = fs::read_to_string(source("mount_django").join("app.py")).unwrap();
    let guide = include_str!("../../../man/schema.md");
    let line = |start: &str| guide.lines().find(|line| line.starts_with(start)).unwrap();
    let setting = line("\"NAME\"").replace("/srv/db", "mnt");
    let project = project.replace("\"NAME\": sys.argv.pop(1),", &setting);
    fs::write(mount.path("manage.py"), project.replace("import sys", "import os")).unwrap();
    run("python manage.py migrate auth").unwrap();
    node.execute(r#"["INSERT INTO auth_group (name) VALUES ('staff')"]"#);

    let rehearsal = line("DATABASE_FILE=");
    assert!(run(rehearsal).unwrap().contains("django_session"));
    assert_fails(run(&format!("{rehearsal} auth")), "changed no definition");
    assert_fails(run(&rehearsal.replace("copy/app.db", "other.db")), "nothing was rehearsed");
    assert_fails(run(&format!("{rehearsal} auth zero")), "auth_group lost 1 row");
    assert_fails(run("rqctl rehearse -- python manage.py migrate"), "may not use the real mount");
    assert_eq!(node.value("SELECT count(*) FROM auth_group"), 1);
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema WHERE name = 'django_session'"), 0);
}

/// Adds a Boolean field, for which Django rebuilds the table.
const MIGRATIONS: [(&str, &str); 2] = [
    (
        "0001_initial",
        "operations = [
        migrations.CreateModel('Order', [('id', models.AutoField(primary_key=True)), ('note', models.TextField())]),
        migrations.CreateModel('Line', [('id', models.AutoField(primary_key=True)), ('order', models.ForeignKey('Order', models.CASCADE))]),
    ]",
    ),
    (
        "0002_paid",
        "dependencies = [('shop', '0001_initial')]
    operations = [migrations.AddField('Order', 'paid', models.BooleanField(default=False))]",
    ),
];

pub(super) fn a_large_migration_of_django_runs_as_sql() {
    let node = Node::builder().flags(["-fk", "-limit-mount-commit=1MiB"]).start();
    let mount = Mount::start(&hosts(&node), &[]);
    let run = |script: &str| run(&node, &mount.path(""), script);
    let project = fs::read_to_string(source("mount_django").join("app.py")).unwrap();
    let project = project.replace("sys.argv.pop(1)", "'mnt/app.db'");
    fs::write(mount.path("manage.py"), project.replace("APPS=[", "APPS=['shop', ")).unwrap();
    run("mkdir -p shop/migrations; touch shop/__init__.py shop/migrations/__init__.py").unwrap();
    for (name, body) in MIGRATIONS {
        let head =
            "from django.db import migrations, models\nclass Migration(migrations.Migration):";
        fs::write(
            mount.path(&format!("shop/migrations/{name}.py")),
            format!("{head}\n    {body}\n"),
        )
        .unwrap();
    }
    run("python manage.py migrate shop 0001").unwrap();
    node.execute(
        r#"["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) INSERT INTO shop_order SELECT i, hex(zeroblob(500)) FROM n",
            "INSERT INTO shop_line SELECT id, id FROM shop_order"]"#,
    );
    assert_fails(run("python manage.py migrate shop"), "disk is full");
    mount.wait_for("follow \"Django on a mount\" in: rqctl manual schema");

    let recipe = rq_tests::manual::block_with("schema", "sh", "sqlmigrate").join("\n");
    run(&recipe).unwrap();
    assert!(run("python manage.py migrate shop").unwrap().contains("No migrations to apply"));
    let unpaid =
        "SELECT count(*) FROM shop_order AS o JOIN shop_line ON order_id = o.id WHERE NOT paid";
    assert_eq!(node.value(unpaid), 2000);
}
