//! Backups in a directory: manifests, names, cron features, and what remains when the tool is killed.

use std::{
    fs,
    io::{self, BufRead as _, Write as _},
    path::Path,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    MockCluster, Outcome, database, deadline, home, names, program, run,
    server::{Server, Step, closed_address, http_response},
    sqlite,
};

fn server(copy: &[u8]) -> Server {
    let copy = http_response("200 OK\nX-Rq-Index: 77\nX-Rqlite-Served-By: n1:4001", copy);
    MockCluster { copy, ..MockCluster::new(1, &[]) }.start()
}

fn data(ended: &Outcome) -> Value {
    assert_eq!(ended.code, Some(0), "{ended:?}");
    serde_json::from_str(&ended.stdout).unwrap()
}

/// Writes a fake backup with a manifest.
fn put(home: &TempDir, name: &str, time: &str) {
    let manifest = json!({ "version": 1, "time": time, "applied_index": 5, "node": "1", "bytes": 4, "sha256": "x", "form": "sqlite",
        "compression": "none", "tool": "rqctl 1" });
    fs::write(home.path().join(name), "copy").unwrap();
    fs::write(home.path().join(format!("{name}.manifest.json")), manifest.to_string()).unwrap();
}

#[test]
fn a_backup_is_verified_against_its_manifest() {
    let home = home();
    let file = sqlite("CREATE TABLE t(a); INSERT INTO t VALUES('Ada Lovelace');");
    let server = server(&file);
    fs::create_dir(home.path().join("daily")).unwrap();
    let words = ["backup", "create", "daily/", "--host", &server.address, "-o", "name"];
    let ended = run(&home, &words);
    let path = ended.stdout.trim_end();
    assert!(path.starts_with("daily/20") && path.ends_with("Z.sqlite"), "{ended:?}");
    let shown = data(&run(&home, &["backup", "show", path, "-o", "json"]));
    let manifest = &shown["manifest"];
    assert_eq!((&shown["checked"], &shown["bytes"]), (&json!(true), &json!(file.len())));
    assert_eq!((&manifest["applied_index"], &manifest["node"]), (&json!(77), &json!("n1:4001")));
    assert_eq!(data(&run(&home, &["backup", "list", "daily", "-o", "json"]))[0], shown);

    // A directory means its newest backup.
    assert_eq!(data(&run(&home, &["backup", "verify", "daily", "-o", "json"]))["manifest"], true);
    let copy = home.path().join(path);
    let verify = |bytes: &[u8], expected: &str| {
        fs::write(&copy, bytes).unwrap();
        let ended = run(&home, &["backup", "verify", path]);
        assert_eq!(ended.code, Some(8), "{ended:?}");
        assert!(ended.stderr.contains(expected), "{ended:?}");
    };
    // SQLite's integrity check does not notice a changed value.
    let place = file.windows(3).position(|it| it == b"Ada").unwrap();
    let mut altered = file.clone();
    altered[place] = b'a';
    verify(&altered, "SHA-256");
    verify(&file[..4096], "its manifest says");
    // Without a manifest, only the integrity check applies.
    fs::remove_file(format!("{}.manifest.json", copy.display())).unwrap();
    fs::write(&copy, &altered).unwrap();
    assert_eq!(data(&run(&home, &["backup", "verify", path, "-o", "json"]))["manifest"], false);
    altered[4096..].fill(7);
    verify(&altered, "damaged");
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(&file).unwrap();
    let compressed = compressed.finish().unwrap();
    verify(&compressed[..compressed.len() - 9], "damaged");
    verify(b"BEGIN; CREATE TABLE t(a);", "COMMIT");
    fs::write(&copy, compressed).unwrap();
    assert_eq!(run(&home, &["backup", "verify", path]).code, Some(0));
    // A missing backup has its own exit code.
    assert_eq!(run(&home, &["backup", "verify", "none"]).code, Some(9));
}

#[test]
fn compression_follows_the_flag_or_the_file_name() {
    let home = home();
    let file = sqlite("CREATE TABLE t(a);");
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(&file).unwrap();
    let (plain, gzip) =
        (http_response("200 OK", &file), http_response("200 OK", gzip.finish().unwrap()));
    let zstd = http_response("200 OK", zstd::encode_all(file.as_slice(), 0).unwrap());
    let server = Server::start(move |seen| match seen.line.as_str() {
        "GET /db/backup" => plain.clone(),
        "GET /db/backup?compress" => gzip.clone(),
        "GET /db/backup?compress=zstd" => zstd.clone(),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let host = ["--host", server.address.as_str()];
    let url = format!("file://{}/f.sqlite", home.path().display());
    for (words, compression) in [
        (&["a.sqlite.zst"][..], "zstd"),
        (&["--compress", "zstd", "b.sqlite"], "zstd"),
        (&["./", "--compress=zstd"], "zstd"),
        (&["--compress", "c.sqlite"], "gzip"),
        (&["d.sqlite.gz"], "gzip"),
        (&["--compress", "e.sqlite.zst"], "zstd"),
        (&[&url], "none"),
        (&["--compress", "none", "g.sqlite"], "none"),
    ] {
        let words = [&["backup", "create", "-o", "name"], words, &host].concat();
        let ended = run(&home, &words);
        let path = ended.stdout.trim_end();
        let shown = data(&run(&home, &["backup", "show", path, "-o", "json"]));
        assert_eq!(shown["manifest"]["compression"], compression, "{words:?}: {shown}");
        assert_eq!(run(&home, &["backup", "verify", path]).code, Some(0), "{words:?}");
        let ended = run(&home, &[&["restore", "run", path][..], &host].concat());
        assert_eq!(ended.code, Some(0), "{ended:?}");
        assert_eq!(
            server
                .seen()
                .iter()
                .rfind(|seen| seen.line == "POST /db/load?unless_changed=7")
                .unwrap()
                .body,
            file
        );
    }
    let words = ["backup", "list", ".", "--fields", "path,manifest.compression", "-o", "name"];
    let listed = run(&home, &words).stdout;
    assert_eq!(listed.lines().filter(|line| line.ends_with("\tzstd")).count(), 4, "{listed}");
}

#[test]
fn usage_errors_are_reported_before_any_request() {
    let home = home();
    let server = server(&database(4));
    for (words, code, text) in [
        (&["create", "none/"][..], 9, "directory none/ does not exist"),
        (&["create", "-", "--retries", "3"], 2, "standard output"),
        (&["create", "x", "--lock", "none/lock"], 1, "none/lock"),
        (&["list", "none"], 9, "none"),
        (&["list", "s3://"], 2, "bucket"),
        (&["show", "none"], 9, "none"),
        (&["show", "./"], 9, "no backups"),
        (&["prune", "."], 2, "--keep-last"),
        (&["drill", "x", "--check", "none.sql"], 9, "none.sql"),
        (&["drill", "x", "--rqd", "none"], 9, "none"),
    ] {
        let ended = run(&home, &[&["backup"], words, &["--host", &server.address]].concat());
        assert_eq!(ended.code, Some(code), "{words:?}: {ended:?}");
        assert!(ended.stderr.contains(text), "{words:?}: {ended:?}");
    }
    assert_eq!(server.lines(), [""; 0]);
}

#[test]
fn prune_removes_only_old_backups_after_confirmation() {
    let home = home();
    for day in 1..=5 {
        put(&home, &format!("{day}.sqlite"), &format!("2026-01-0{day}T00:00:00Z"));
    }
    fs::write(home.path().join("other.sqlite"), "").unwrap();
    fs::write(home.path().join("notes.txt"), "").unwrap();
    // This backup was truncated after it was made.
    fs::write(home.path().join("1.sqlite"), "co").unwrap();
    let rules = ["backup", "prune", ".", "--keep-last", "1", "--keep-daily", "2"];
    let plan = run(&home, &[&rules[..], &["-n"]].concat());
    assert!(plan.stdout.contains("newest, last 1, daily 2026-01-05"), "{plan:?}");
    assert!(plan.stdout.contains("its manifest says 4"), "{plan:?}");
    assert_eq!(run(&home, &rules).code, Some(11));
    assert_eq!(names(&home).len(), 12);
    let ended = run(&home, &[&rules[..], &["--yes", "-o", "name"]].concat());
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "./2.sqlite\n./3.sqlite\n"));
    let mut left = names(&home);
    left.retain(|name| !name.ends_with(".json"));
    left.sort();
    assert_eq!(left, ["1.sqlite", "4.sqlite", "5.sqlite", "notes.txt", "other.sqlite"]);
    assert_eq!(names(&home).len(), 8);
}

#[test]
fn at_chooses_a_backup_by_time() {
    let home = home();
    let file = sqlite("CREATE TABLE t(a);");
    let sum = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, &file);
    let sum: String = sum.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    for day in 1..=3 {
        put(&home, &format!("{day}.sqlite"), &format!("2026-01-0{day}T00:00:00Z"));
        let manifest = home.path().join(format!("{day}.sqlite.manifest.json"));
        let text = fs::read_to_string(&manifest).unwrap();
        fs::write(home.path().join(format!("{day}.sqlite")), &file).unwrap();
        let text = text.replace("\"bytes\":4", &format!("\"bytes\":{}", file.len()));
        fs::write(manifest, text.replace("\"x\"", &format!("\"{sum}\""))).unwrap();
    }
    let server = server(&file);
    let restore = |source: &str, at: &str| {
        let words =
            ["restore", "run", source, "--at", at, "--confirm=1", "--host", &server.address];
        run(&home, &[&words[..], &["-o", "name"]].concat())
    };
    for (at, expected) in [
        ("2026-01-02T00:00Z", "./2.sqlite\n"),
        ("2026-01-02T23:00+01:00", "./2.sqlite\n"),
        ("1 minute ago", "./3.sqlite\n"),
    ] {
        let ended = restore("./", at);
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), expected), "{ended:?}");
    }
    // A backup that was modified after it was made is not sent.
    let mut rotten = file.clone();
    *rotten.last_mut().unwrap() ^= 1;
    fs::write(home.path().join("3.sqlite"), rotten).unwrap();
    fs::write(home.path().join("empty.sqlite"), "").unwrap();
    for (source, text) in [("3.sqlite", "SHA-256"), ("empty.sqlite", "is empty")] {
        let sent = server.lines().len();
        let ended =
            run(&home, &["restore", "run", source, "--confirm=1", "--host", &server.address]);
        assert_eq!((ended.code, server.lines().len()), (Some(8), sent), "{ended:?}");
        assert!(ended.stderr.contains(text), "{ended:?}");
    }
    for (source, at, code, text) in [
        ("./", "2025-12-31T00:00Z", 9, "the oldest backup in ./ is from 2026-01-01T00:00:00Z"),
        ("1.sqlite", "2026-01-02T00:00Z", 2, "1.sqlite is not one"),
        ("./", "2026-01-02 00:00", 2, "the time zone is missing"),
        ("./", "2999-01-01T00:00Z", 9, "is in the future"),
    ] {
        let ended = restore(source, at);
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(ended.stderr.contains(text), "{ended:?}");
    }
}

#[test]
fn a_directory_means_its_newest_backup_from_any_tool() {
    let home = home();
    let file = sqlite("CREATE TABLE t(a);");
    put(&home, "old.sqlite", "2026-01-01T00:00:00Z");
    // Automatic backups have no manifest. Partial backups and SQL scripts are never chosen.
    fs::write(home.path().join("20260102000000_db"), &file).unwrap();
    fs::write(home.path().join("script.sql"), "CREATE TABLE other(a);").unwrap();
    put(&home, "some.sqlite", "2999-01-01T00:00:00Z");
    let manifest = home.path().join("some.sqlite.manifest.json");
    let text = fs::read_to_string(&manifest).unwrap();
    fs::write(manifest, text.replacen('{', "{\"tables\":[\"t\"],", 1)).unwrap();
    let server = server(&file);
    let words = ["restore", "run", "./", "--dry-run", "--host", &server.address];
    let plan = run(&home, &words);
    assert!(plan.stdout.contains("./20260102000000_db from 20"), "{plan:?}");
    assert!(plan.stdout.contains(" days old ("), "{plan:?}");
    // A truncated backup is reported, not skipped.
    put(&home, "cut.sqlite", "2026-01-03T00:00:00Z");
    fs::write(home.path().join("cut.sqlite"), "co").unwrap();
    for words in [&words[..], &["backup", "verify", "./"], &["backup", "drill", "./"]] {
        let ended = run(&home, words);
        let names_both = ["cut.sqlite, is damaged", "previous backup is ./20260102000000_db"]
            .map(|it| ended.stderr.contains(it));
        assert_eq!((ended.code, names_both), (Some(8), [true; 2]), "{ended:?}");
    }
}

#[test]
fn automatic_backups_are_chosen_by_the_time_in_their_names() {
    let home = home();
    let file = sqlite("CREATE TABLE t(a);");
    // As after `cp`, all files have today's modification time.
    for day in [3, 1, 2] {
        fs::write(home.path().join(format!("2026010{day}000000_db.sqlite")), &file).unwrap();
    }
    let server = server(&file);
    let words = ["restore", "run", "./", "--at", "2026-01-02T12:00Z", "--confirm=1", "-o", "name"];
    let ended = run(&home, &[&words[..], &["--host", &server.address]].concat());
    assert_eq!(ended.stdout, "./20260102000000_db.sqlite\n", "{ended:?}");
}

#[test]
fn lock_and_max_age_prevent_concurrent_and_needless_backups() {
    let home = home();
    let copy = http_response("200 OK", database(4));
    let asked = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&asked);
    // The first response is truncated, and the second is an error.
    let server = Server::start(move |_| match count.fetch_add(1, Ordering::SeqCst) {
        0 => Vec::new(),
        1 => http_response("503 Service Unavailable", "no leader"),
        _ => copy.clone(),
    });
    let host = server.address.as_str();
    let create = ["backup", "create", ".", "--max-age", "1h", "--lock", "lock", "--metrics"];
    let create =
        |more: &[&str]| run(&home, &[&create[..], &["m.prom", "--host", host], more].concat());
    let metrics = || fs::read_to_string(home.path().join("m.prom")).unwrap();
    let ended = create(&[]);
    assert_ne!(ended.code, Some(0));
    assert!(metrics().contains("rq_backup_success{destination=\".\"} 0\n"), "{}", metrics());
    assert_eq!(data(&create(&["--retries", "1", "-o", "json"]))["created"], true);
    assert_eq!(asked.load(Ordering::SeqCst), 3);
    assert!(metrics().contains("rq_backup_size_bytes{destination=\".\"} 2048\n"), "{}", metrics());
    assert_eq!(data(&create(&["-o", "json"]))["created"], false);
    let quiet = create(&["--quiet"]);
    assert_eq!((quiet.code, quiet.stdout + &quiet.stderr), (Some(0), String::new()));
    // A full backup does not satisfy `--max-age` for a partial one.
    let some = create(&["--format", "sql", "--tables", "t"]);
    assert_eq!((some.code, asked.load(Ordering::SeqCst)), (Some(8), 5), "{some:?}");

    let lock = fs::File::open(home.path().join("lock")).unwrap();
    lock.lock().unwrap();
    let before = metrics();
    let ended = create(&[]);
    assert_eq!((ended.code, metrics()), (Some(10), before), "{ended:?}");
    let unusable = run(
        &home,
        &[
            "backup",
            "create",
            ".",
            "--lock",
            "none/lock",
            "--metrics",
            "other.prom",
            "--host",
            host,
        ],
    );
    let written = fs::read_to_string(home.path().join("other.prom")).unwrap();
    assert!(written.contains("rq_backup_success{destination=\".\"} 0\n"), "{unusable:?}");
    // Permanent errors are not retried.
    let refused = Server::start(|_| http_response("401 Unauthorized", ""));
    let words = ["backup", "create", "x", "--retries", "9", "--host", &refused.address];
    assert_eq!((run(&home, &words).code, refused.seen().len()), (Some(4), 1));
    assert_eq!(run(&home, &["backup", "create", "x", "--host", &closed_address()]).code, Some(5));
}

#[test]
fn lock_wait_limits_the_wait_for_the_lock() {
    let home = home();
    let server = server(&database(4));
    let create = ["backup", "create", "copy", "--lock", "lock", "--host", &server.address];
    let wait = |time| [&create[..], &["--lock-wait", time]].concat();
    let lock = fs::File::create(home.path().join("lock")).unwrap();
    lock.lock().unwrap();
    let ended = run(&home, &wait("10ms"));
    assert_eq!((ended.code, server.lines().len()), (Some(10), 0), "{ended:?}");
    assert!(ended.stderr.contains("still held by another run after 0.01 s"), "{ended:?}");

    let mut child = program(home.path(), &wait("10m"))
        .stderr(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let mut said = String::new();
    io::BufReader::new(child.stderr.take().unwrap()).read_line(&mut said).unwrap();
    assert_eq!(said, "waiting for lock lock: held by another run\n");
    assert_eq!(server.lines(), [""; 0]);
    drop(lock);
    assert!(child.wait().unwrap().success());
    assert!(home.path().join("copy").exists());
}

#[test]
fn an_interrupted_backup_leaves_the_old_file_or_none() {
    /// The tool writes to the temporary file in chunks of this size.
    const CHUNK_BYTES: usize = 1 << 20;
    // The response never completes, so the padding is never checked.
    let file = [database(200), vec![0; CHUNK_BYTES]].concat();
    let whole = http_response("200 OK", &file);
    let [Step::Send(whole)] = whole.as_slice() else { unreachable!() };
    let head = whole.len() - file.len();
    // How many bytes of the response have been sent when the tool is killed.
    for sent in [0, head / 2, head, head + 1000, whole.len() - 1] {
        let copy = vec![Step::Send(whole[..sent].to_vec()), Step::Hold];
        let server = MockCluster { copy, ..MockCluster::new(1, &[]) }.start();
        for (signal, code, old) in [
            ("TERM", Some(143), None),
            ("INT", Some(130), Some("old")),
            ("KILL", None, None),
            ("KILL", None, Some("old")),
        ] {
            let (home, asked) = (home(), server.seen().len());
            if let Some(old) = old {
                fs::write(home.path().join("copy"), old).unwrap();
            }
            let words = ["backup", "create", "copy", "--force", "--host", &server.address];
            let mut child = program(home.path(), &words).stderr(Stdio::null()).spawn().unwrap();
            let is_begun = || {
                let partial = names(&home).into_iter().find(|name| name.ends_with(".partial"));
                let length =
                    partial.map(|name| fs::metadata(home.path().join(name)).unwrap().len());
                server.seen().len() > asked && length >= Some(u64::from(sent > head + CHUNK_BYTES))
            };
            deadline::wait_until(|| {
                assert_eq!(child.try_wait().unwrap(), None, "it exited after {sent} bytes");
                is_begun()
            });
            let kill = Command::new("kill").args(["-s", signal, &child.id().to_string()]).status();
            assert!(kill.unwrap().success());
            assert_eq!(child.wait().unwrap().code(), code, "{signal} after {sent} bytes");
            let found = fs::read_to_string(home.path().join("copy")).ok();
            assert_eq!(found.as_deref(), old, "{signal} after {sent} bytes");
            assert!(code.is_none() || names(&home).len() == usize::from(old.is_some()));
        }
    }
}

#[test]
fn a_killed_backup_never_leaves_a_partial_file() {
    let (old, new) = (database(3), database(200));
    let server = server(&new);
    let mut ends = [0; 3];
    for round in 0..60 {
        let home = home();
        let copy = home.path().join("copy");
        let force = round % 2 == 1;
        let mut words = vec!["backup", "create", "copy", "--host", &server.address];
        if force {
            fs::write(&copy, &old).unwrap();
            words.push("--force");
        }
        let mut child = program(home.path(), &words).stdout(Stdio::null()).spawn().unwrap();
        // Kill it a little later in each round, from before its first request until after it exits.
        thread::sleep(Duration::from_micros(700 * round));
        let kill = Command::new("kill").args(["-KILL", &child.id().to_string()]).status();
        kill.unwrap();
        child.wait().unwrap();
        let end = match fs::read(&copy) {
            Err(_) => 0,
            Ok(found) if found == old => 1,
            Ok(found) => {
                assert!(found == new, "round {round}: {} bytes", found.len());
                2
            }
        };
        ends[end] += 1;
        assert!(end > 0 || !force, "round {round}: the old copy is gone");
        if end > 0 {
            // If there is a manifest, it must describe the existing backup.
            let shown = data(&run(&home, &["backup", "show", "copy", "-o", "json"]));
            let is_told = shown["checked"] == true || shown["reason"] == "no manifest";
            assert!(is_told, "round {round}: {shown}");
            assert!(end == 1 || force || shown["checked"] == true, "round {round}: {shown}");
        }
    }
    println!("killed: {} left none, {} the old copy, {} the new one", ends[0], ends[1], ends[2]);
}

#[test]
fn drill_reports_why_its_node_failed_to_start() {
    let home = home();
    fs::write(home.path().join("copy"), sqlite("CREATE TABLE t(a);")).unwrap();
    let rqd = home.path().join("rqd");
    let script =
        "#!/bin/sh\nfor last; do :; done; echo \"$last\" > seen; echo out of luck >&2; exit 3\n";
    // A file written here could still be open in another test's fork, and would then not be executable.
    let source = rqd.with_extension("sh");
    fs::write(&source, script).unwrap();
    assert!(Command::new("install").args([source, rqd]).status().unwrap().success());
    let ended = run(&home, &["backup", "drill", "copy", "--rqd", "rqd"]);
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert!(ended.stderr.contains("exited immediately:\nout of luck"), "{ended:?}");
    let data = fs::read_to_string(home.path().join("seen")).unwrap();
    assert!(!Path::new(data.trim_end()).parent().unwrap().exists(), "{data}");
}

#[test]
fn on_success_and_on_failure_commands_run() {
    let (home, server) = (home(), server(&database(4)));
    let (good, bad) = ("--on-success=ls $RQ_BACKUP", "--on-failure=echo $RQ_EXIT_CODE $RQ_ERROR");
    for (words, code, said) in [
        (&["a", good, bad, "--jitter=1ms"][..], 0, "a\n"),
        (&["a", good, bad, "--max-age=9h"], 0, "a\n"),
        (&["a", good, bad], 11, "11 a "),
        (&["a", "--on-failure=false"], 11, "--on-failure also failed"),
        (&["b", "--on-success=false", "--dry-run"], 0, ""),
        (&["b", "--on-success=false"], 3, "the backup exists"),
    ] {
        let ended =
            run(&home, &[&["backup", "create", "-q", "--host", &server.address], words].concat());
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(code), ""), "{words:?}: {ended:?}");
        assert!(ended.stderr.contains(said), "{words:?}: {ended:?}");
    }
}

#[test]
fn scp_is_rejected_with_working_ssh_alternatives() {
    let (home, server) = (home(), server(&database(4)));
    let words = |noun, verb, place| [noun, verb, place, "--host", &server.address];
    let ended = run(&home, &words("backup", "create", "scp://vault/a"));
    assert!(ended.code == Some(2) && ended.stderr.contains("create - | ssh"), "{ended:?}");
    let mut copy = program(home.path(), &words("backup", "create", "-"))
        .arg("-q")
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let restored = program(home.path(), &words("restore", "run", "-"))
        .stdin(copy.stdout.take().unwrap())
        .output()
        .unwrap();
    assert!(copy.wait().unwrap().success() && restored.status.success(), "{restored:?}");
    assert!(server.seen().iter().any(|seen| seen.body == database(4)));
}

#[test]
fn a_sample_finds_damage_in_an_older_backup() {
    let mut file = sqlite("CREATE TABLE t(a);");
    let (home, server) = (home(), server(&file));
    let verify = |sample| run(&home, &["backup", "verify", ".", "-ojson", "--sample", sample]);
    assert_eq!(verify("1").code, Some(9));
    for name in ["old.sqlite", "new.sqlite"] {
        run(&home, &["backup", "create", name, "--host", &server.address]);
    }
    assert_eq!(data(&verify("1")).as_array().unwrap().len(), 1);
    *file.last_mut().unwrap() ^= 1;
    fs::write(home.path().join("old.sqlite"), file).unwrap();
    let ended = verify("5");
    assert!(ended.code == Some(8) && ended.stderr.contains("old.sqlite"), "{ended:?}");
}

#[test]
fn a_backup_stays_verified_until_replaced_or_found_damaged() {
    let mut file = database(4);
    let (home, first, second) = (home(), server(&database(3)), server(&file));
    let is_verified_after = |words: &[&str]| {
        run(&home, &[&["backup"], words].concat());
        data(&run(&home, &["backup", "list", ".", "-ojson"]))[0]["verified_at"].is_string()
    };
    assert!(!is_verified_after(&["create", "a", "--host", &first.address]));
    assert!(!is_verified_after(&["verify", "a", "--dry-run"]));
    assert!(is_verified_after(&["verify", "a"]));
    assert!(!is_verified_after(&["create", "a", "--force", "--host", &second.address]));
    assert!(is_verified_after(&["verify", "a"]));
    *file.last_mut().unwrap() ^= 1;
    fs::write(home.path().join("a"), file).unwrap();
    assert!(!is_verified_after(&["verify", "a"]));
}

#[test]
fn prune_continues_after_a_locked_backup() {
    let (home, node) = (home(), server(&database(4)));
    run(&home, &["backup", "create", "a", "--host", &node.address]);
    let manifest = fs::read(home.path().join("a.manifest.json")).unwrap();
    let keys = ["a", "a.manifest.json", "b", "b.manifest.json", "c", "c.manifest.json"];
    let facts = "<Size>2048</Size><LastModified>2020-01-02T03:04:05Z</LastModified>";
    let list = keys.map(|key| format!("<Contents><Key>{key}</Key>{facts}</Contents>")).concat();
    let store = Server::start(move |seen| {
        let line = seen.line.as_str();
        if line.contains("list-type") {
            http_response("200 OK", format!("<ListBucketResult>{list}</ListBucketResult>"))
        } else if line.starts_with("GET") {
            http_response("200 OK", manifest.clone())
        } else if line == "DELETE /vault/a" || String::from_utf8_lossy(&seen.body).contains(">a<") {
            http_response("403 Forbidden", "AccessDenied")
        } else {
            http_response("200 OK", "<DeleteResult><Deleted><Key>b</Key></Deleted></DeleteResult>")
        }
    });
    let mut prune =
        program(home.path(), &["backup", "prune", "s3://vault/", "--keep-last=1", "-y"]);
    prune
        .env("AWS_ENDPOINT_URL", format!("http://{}", store.address))
        .env("AWS_ALLOW_HTTP", "true");
    prune
        .envs(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"].map(|name| (name, "x")));
    let ended = Outcome::from(prune.output().unwrap());
    assert!(ended.code == Some(4) && ended.stderr.contains("s3://vault/a: "), "{ended:?}");
    assert!(ended.stderr.contains("removed 1 of 2 backups"), "{ended:?}");
}

#[test]
fn the_integrity_check_runs_for_every_destination() {
    let (home, temporary) = (home(), home());
    let mut file = sqlite("CREATE TABLE t(a); INSERT INTO t VALUES(1);");
    file[4096..].fill(7);
    let plain = http_response("200 OK", &file);
    let zstd = http_response("200 OK", zstd::encode_all(file.as_slice(), 0).unwrap());
    let server = Server::start(move |seen| match seen.line.as_str() {
        "GET /db/backup" => plain.clone(),
        "GET /db/backup?compress=zstd" => zstd.clone(),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let create = |words: &[&str], folder: &Path| -> Outcome {
        let words = [&["backup", "create", "--host", &server.address], words].concat();
        program(home.path(), &words).env("TMPDIR", folder).output().unwrap().into()
    };
    for name in ["plain", "compressed.zst", "-"] {
        let ended = create(&[name], temporary.path());
        assert!(ended.code == Some(8) && ended.stderr.contains("--no-check"), "{ended:?}");
        assert_eq!((names(&home).len(), names(&temporary).len()), (0, 0), "{name}");
    }
    for name in ["plain", "compressed.zst"] {
        assert_eq!(create(&[name, "--no-check"], temporary.path()).code, Some(0), "{name}");
    }
    // An unchecked backup is better than none.
    let ended = create(&["other.zst"], &temporary.path().join("missing"));
    assert!(ended.code == Some(0) && ended.stderr.contains("was not checked"), "{ended:?}");
}

#[test]
fn a_damaged_backup_does_not_displace_a_valid_one() {
    let mut file = database(4);
    let (home, server) = (home(), server(&file));
    let run = |line: &str| {
        run(&home, &line.split(' ').chain(["--host", &server.address]).collect::<Vec<_>>())
    };
    let [old, new] = [(); 2].map(|()| run("backup create ./ -o name").stdout.trim().to_owned());
    *file.last_mut().unwrap() ^= 1;
    fs::write(home.path().join(&new), &file).unwrap();
    for line in ["restore run ./", "restore plan ./", "backup verify ./", "backup show ./"] {
        let ended = run(line);
        assert_eq!(ended.code, Some(8), "{line}: {ended:?}");
        assert!(ended.stderr.contains(&format!("previous backup is {old}")), "{line}: {ended:?}");
    }
    assert_eq!(data(&run("backup list ./ -o json"))[1]["checked"], false);
    assert_eq!(run("backup prune ./ --keep-last 1 --yes -o name").stdout, "");
    fs::remove_file(home.path().join(&old)).unwrap();
    assert_eq!(data(&run("backup create ./ --max-age 1h -o json"))["created"], true);
    // The backup is trusted again once it passes verification.
    *file.last_mut().unwrap() ^= 1;
    fs::write(home.path().join(&new), &file).unwrap();
    assert_eq!(run(&format!("backup verify {new}")).code, Some(0));
    assert_eq!(data(&run("backup list ./ -o json"))[0]["checked"], true);
    assert!(run("backup create dump.sql").stderr.contains("--format=sql"));
}
