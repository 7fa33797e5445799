//! Faulty servers, networks and disks: the message, the exit code, and that nothing is left behind.

use std::time::Duration;

use rcgen::{CertificateParams, KeyPair};
use rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivateKeyDer};

use super::*;

/// A server whose certificate is for a different host name. The certificate is written to `file`.
fn misnamed(file: &Path) -> Server {
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["db.example".to_owned()]).unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let builder = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    fs::write(file, certificate.pem()).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = builder.with_single_cert(vec![certificate.der().clone()], key).unwrap();
    Server::start_with(Some(Arc::new(config)), |_| http_response("200 OK", ""))
}

#[test]
fn unexpected_servers_are_diagnosed_and_nothing_is_changed() {
    let home = home();
    fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
    let place = tempfile::tempdir().unwrap();
    let trusted = place.path().join("ca.pem");
    let misnamed = format!("https://{}", misnamed(&trusted).address);
    let trusted = ["--ca", trusted.to_str().unwrap()];
    let page = Server::start(|_| http_response("200 OK\nContent-Type: text/html", "<html>"));
    let circle = Server::start(|seen| {
        let location = format!("http://{}/again", seen.header("host").unwrap());
        http_response(&format!("301 Moved\nLocation: {location}"), "")
    });
    let stranger = Server::start(|_| http_response("401 Unauthorized", ""));
    let busy = Server::start(|_| http_response("503 Service Unavailable", "try again later"));
    let proxy = Server::start(|_| {
        http_response(
            "503 Service Unavailable\nContent-Type: text/html",
            "<html>No server is available",
        )
    });
    let slow = Server::start(|_| {
        let head = b"HTTP/1.1 200 OK\r\nX-Slow: ".to_vec();
        vec![Step::Send(head), Step::Drip(b"x".to_vec(), Duration::from_millis(100))]
    });
    let commands = [
        &["status"][..],
        &["backup", "create", "copy"],
        &["load", "new.sql"],
        &["snapshot", "create"],
    ];
    // An unknown outcome is distinguished from a definite failure.
    for (address, more, codes, text) in [
        (page.address, &[][..], [5, 5, 5, 5], "check the host, port and path prefix"),
        (circle.address, &[], [5, 5, 5, 5], "redirects to"),
        (stranger.address, &[], [4, 4, 4, 4], "provide a user and a password"),
        (busy.address, &[], [6, 6, 7, 7], "try again later"),
        (proxy.address, &[], [6, 6, 7, 7], "a proxy responded with status 503"),
        (slow.address, &[], [124, 124, 7, 7], "response within 1 s"),
        (misnamed, &trusted, [5, 5, 5, 5], "db.example"),
    ] {
        for (command, code) in commands.into_iter().zip(codes) {
            let flags = ["--timeout", "1s", "--host", &address];
            let ended = run(&home, &[command, &flags, more].concat());
            assert_eq!(ended.code, Some(code), "{command:?}: {ended:?}");
            assert!(ended.stderr.contains(text), "{command:?}: {ended:?}");
            assert!(ended.stderr.contains(address.trim_start_matches("https://")), "{ended:?}");
            assert_eq!(names(&home), ["new.sql"], "{command:?}");
        }
    }
}

#[test]
fn an_unwritable_destination_is_reported() {
    let home = home();
    let server = backup_server(http_response("200 OK", database(40)));
    let host = server.address.as_str();
    // A file size limit simulates a full disk.
    let script = "trap '' XFSZ; ulimit -f 8; exec \"$@\"";
    let mut command = deadline::command("bash");
    command.args(["-c", script, "bash", env!("CARGO_BIN_EXE_rqctl"), "backup", "create", "copy"]);
    let full = command.args(["--host", host]).env("HOME", home.path()).current_dir(home.path());
    let full = Outcome::from(full.output().unwrap());
    let absent = run(&home, &["backup", "create", "none/copy", "--host", host]);
    let folder = run(&home, &["load", ".", "--host", host]);
    for (ended, code, text) in [
        (full, 1, "copy cannot be written: File too large (os error 27); free some space"),
        (
            absent,
            1,
            "none/copy cannot be written: No such file or directory (os error 2); create its directory first",
        ),
        (folder, 2, ".: Is a directory"),
    ] {
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(ended.stderr.contains(text), "{ended:?}");
    }
    assert_eq!(names(&home), [""; 0]);
}

#[test]
fn incomplete_credentials_and_urls_are_explained() {
    let home = home();
    for (variable, url, text) in [
        ("AWS_ACCESS_KEY_ID", "s3://b/", "set AWS_SECRET_ACCESS_KEY"),
        ("AWS_SECRET_ACCESS_KEY", "s3://b/", "set AWS_ACCESS_KEY_ID"),
        ("AZURE_STORAGE_ACCOUNT_KEY", "az://b/", "set AZURE_STORAGE_ACCOUNT_NAME"),
        ("AWS_ACCESS_KEY_ID", "S3://b/", "starts with s3://"),
        ("AWS_ACCESS_KEY_ID", "https://b/", "starts with s3://"),
    ] {
        let mut command = program(home.path(), &["backup", "list", url]);
        let ended = Outcome::from(command.env(variable, "x").output().unwrap());
        assert!(ended.code == Some(2) && ended.stderr.contains(text), "{variable}: {ended:?}");
    }
}

#[test]
fn a_write_with_unknown_outcome_is_not_sent_to_another_host() {
    let home = home();
    fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
    let busy = Server::start(|seen| match seen.line.as_str() {
        "POST /db/load?db_timeout=1s" => vec![Step::Hold],
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let other = MockCluster::new(1, &[]).start();
    let hosts = format!("{},{}", busy.address, other.address);
    let ended = run(&home, &["load", "new.sql", "--timeout", "1s", "--host", &hosts]);
    assert_eq!(ended.code, Some(7), "{ended:?}");
    let loads = |server: &Server| {
        server.lines().iter().filter(|line| line.starts_with("POST /db/load")).count()
    };
    assert_eq!((loads(&busy), loads(&other)), (1, 0));
}

#[test]
fn an_unresponsive_host_is_skipped() {
    let home = home();
    let silent = Server::start(|_| vec![Step::Hold]);
    let removed = Server::start(|seen| match seen.line.split('?').next() {
        Some("GET /nodes") => http_response("200 OK", r#"{"nodes":[]}"#),
        _ => http_response("503 Service Unavailable", "[+]node ok\n[+]leader does not exist"),
    });
    let good = Server::start(|seen| match seen.line.as_str() {
        "POST /snapshot" => http_response("200 OK", ""),
        _ => MockCluster { copy: http_response("200 OK", database(4)), ..MockCluster::new(1, &[]) }
            .play(seen),
    });
    let hosts = [silent.address, removed.address, good.address.clone()].join(",");
    for words in [
        &["status"][..],
        &["node", "list"],
        &["leader", "show"],
        &["health"],
        &["backup", "create", "copy"],
        &["snapshot", "create"],
        &["load", "new.sql"],
        &["api", "GET", "/status"],
    ] {
        fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
        // A client that waited for the first host would time out.
        let ended = run(&home, &[words, &["--timeout", "30s", "--host", &hosts]].concat());
        assert_eq!(ended.code, Some(0), "{words:?}: {ended:?}");
    }
}

#[test]
fn a_node_can_be_removed_through_its_own_api() {
    let others = Server::start(|seen| {
        let fake = MockCluster::new(1, &[]);
        fake.removed.store(3, Ordering::SeqCst);
        fake.play(seen)
    });
    let address = others.address;
    // The node never learns of its removal, and keeps listing itself.
    let own = Server::start(move |seen| {
        let api = |id: usize| match id {
            3 => format!("http://{}", seen.header("host").unwrap()),
            _ => format!("http://{address}"),
        };
        let node = |id: usize| {
            json!({ "id": id.to_string(), "addr": format!("n{id}:4002"), "voter": true, "version": "10",
                "reachable": true, "leader": id == 1, "api_addr": api(id) })
        };
        match seen.line.split('?').next() {
            Some("GET /nodes") => {
                http_response("200 OK", json!({ "nodes": [node(1), node(2), node(3)] }).to_string())
            }
            _ => http_response("200 OK", ""),
        }
    });
    let ended = run(&home(), &["node", "remove", "3", "--confirm=3", "--host", &own.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert!(own.lines().contains(&"DELETE /remove".to_owned()));
}

#[test]
fn a_backup_fails_over_to_a_host_with_a_path_prefix_and_replaces_a_longer_file() {
    let home = home();
    let server = Server::start(|seen| match (seen.line.as_str(), seen.header("authorization")) {
        // bob:a:b
        ("GET /pre/db/backup", Some("Basic Ym9iOmE6Yg==")) => http_response("200 OK", database(2)),
        _ => http_response("401 Unauthorized", ""),
    });
    fs::write(home.path().join("copy"), database(9)).unwrap();
    let hosts = format!("{},http://{}/pre", closed_address(), server.address);
    for (password, code, pages) in [("a", 4, 9), ("a:b", 0, 2)] {
        let words = ["backup", "create", "copy", "--force", "-u", "bob", "--host", &hosts];
        let ended = Outcome::from(
            program(home.path(), &words).env("RQ_PASSWORD", password).output().unwrap(),
        );
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(fs::read(home.path().join("copy")).unwrap() == database(pages));
    }
}

#[test]
fn beginner_mistakes_are_accepted_or_explained() {
    let (home, server) = (home(), backup_server(http_response("200 OK", database(2))));
    for (line, code, said) in [
        ("restore copy", 2, "restore is followed by one of: plan, run"),
        ("backup create me@vault:copy", 2, "./me@vault:copy"),
        ("backup create ./me@vault:copy", 0, ""),
        ("backup create db@10:30", 0, ""),
        ("backup create copy --dry-run --node=9", 9, "no node"),
        ("backup create copy --fields=size", 3, "the change was made, but unknown field"),
        ("leader stepdown --yes -ojson --fields=id", 3, "the change was made, but unknown field"),
        ("backup create copy --max-age=7d", 0, "nothing to do"),
        ("restore copy", 2, "did you mean: rqctl restore run copy"),
        ("backup create copy --max-age=0d", 2, "greater than zero"),
    ] {
        let ended =
            run(&home, &line.split(' ').chain(["--host", &server.address]).collect::<Vec<_>>());
        assert!(ended.code == Some(code) && ended.stderr.contains(said), "{line}: {ended:?}");
    }
}

#[test]
fn snapshots_are_reaped_and_verbose_logs_requests() {
    let server = Server::start(|_| {
        http_response("200 OK", r#"{"snapshots_reaped":2,"wals_checkpointed":3}"#)
    });
    let host = format!("bob:secret@{}", server.address);
    let reap = |flag| run(&home(), &["snapshot", "reap", flag, "--host", &host]);
    assert!(reap("-n").stdout.contains("POST /reap") && server.lines().is_empty());
    let said = reap("-v").stderr;
    assert!(said.contains(&format!("POST http://{}/reap: 200 OK", server.address)), "{said}");
    assert!(said.contains("reaped: 2, WALs checkpointed: 3") && !said.contains("secret"), "{said}");
}

#[test]
fn the_tls_mode_comes_from_the_url_or_the_flag() {
    let home = home();
    let server = misnamed(&home.path().join("ca"));
    for (line, code, said) in [
        ("rq://HOST?tls=require", 0, "warning: --tls=require"),
        ("HOST --tls=require --ca=ca", 5, "certificate"),
        ("HOST --tls=verify-full --ca=ca --insecure", 5, "certificate"),
        ("http://HOST --tls=require", 2, "requires https://"),
        ("rq://HOST?tls=require --tls=off", 2, "contradicts"),
        ("rq://HOST?tsl=require", 2, "are level= and tls="),
        ("rq://HOST,rq://HOST", 2, "expected the form"),
    ] {
        let line = format!("api GET /readyz --host {}", line.replace("HOST", &server.address));
        let ended = run(&home, &line.split(' ').collect::<Vec<_>>());
        assert!(ended.code == Some(code) && ended.stderr.contains(said), "{line}: {ended:?}");
    }
    run(&home, &["profile", "set", "p", "--host=rq://bob@a,[::1]:5/x?level=none&tls=off"]);
    let undo = run(&home, &["profile", "remove", "p"]).stderr;
    assert!(undo.contains("'--host=a/x,[::1]:5/x' --user=bob --tls=off --level=none"), "{undo}");
}

#[test]
fn colours_can_be_forced_into_a_pipe() {
    for (force, no, is_coloured) in [("1", "", true), ("0", "", false), ("1", "1", false)] {
        let variables = [("FORCE_COLOR", force), ("NO_COLOR", no)];
        let help = program(home().path(), &["--help"]).envs(variables).output().unwrap();
        assert_eq!(help.stdout.contains(&0x1b), is_coloured, "{variables:?}");
    }
}

#[test]
fn status_shows_when_an_automatic_backup_was_verified() {
    let (fake, time) = (MockCluster::new(1, &[]), "2020-01-02T03:04:05Z");
    let status =
        json!({ "auto_backups": { "last_upload_time": time, "last_verified_time": time } });
    let server = Server::start(move |seen| {
        if seen.line.contains("/status") {
            http_response("200 OK", status.to_string())
        } else {
            fake.play(seen)
        }
    });
    let ended = run(&home(), &["status", "--host", &server.address]);
    assert!(ended.stdout.contains("d ago, verified "), "{ended:?}");
}
