//! Backups and archives on rclone's SFTP and WebDAV servers, with their default settings.

use std::{
    collections::{HashMap, HashSet},
    fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    process::Command,
    thread,
};

use rq_tests::{Node, Process, free_addresses, wait_until};

use crate::{Suite, clients::tool, desk::Desk};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || tool(Command::new("rclone").arg("version")).map(drop);
    vec![
        Suite { name: "rclone::sftp", need, run: sftp },
        Suite { name: "rclone::webdav", need, run: webdav },
    ]
}

/// Stores and reads a backup that is larger than one part, and an archive.
fn round_trip(desk: &mut Desk, url: &str) {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t AS SELECT randomblob(3000000) AS v"]"#);
    desk.connect(&node);
    desk.ok(&format!(
        "rm -f app.db* copy.db*; rqctl store check {url}; rqctl backup create {url}/backups/
         rqctl restore run {url}/backups/ --to app.db
         rqctl archive watch app.db {url}/archive --once --enable-wal
         rqctl restore run {url}/archive --to copy.db"
    ));
}

/// A stand-in for `ssh` runs the server, and records the requests of each connection.
fn sftp() {
    let mut desk = Desk::new();
    let script = "#!/bin/sh\ntee requests/$$ | rclone serve sftp --stdio store\n";
    fs::write(desk.path("bin/ssh"), script).unwrap();
    desk.ok("chmod +x bin/ssh; mkdir store requests");
    round_trip(&mut desk, "sftp://127.0.0.1/vault");
    desk.ok("sqlite3 many.db 'PRAGMA journal_mode = WAL; CREATE TABLE t (v)'
        for n in $(seq 45); do sqlite3 many.db 'INSERT INTO t VALUES (1)'; rqctl archive watch many.db store/many --once; done
        rqctl restore run sftp://127.0.0.1/many --to restored.db");
    for entry in fs::read_dir(desk.path("requests")).unwrap() {
        check_requests(&fs::read(entry.unwrap().path()).unwrap());
    }
}

/// Checks that each file is written in order, and that fewer than 20 are open at a time.
fn check_requests(mut requests: &[u8]) {
    const CLOSE: u8 = 4;
    const WRITE: u8 = 6;
    const FSTAT: u8 = 8;
    let (mut open, mut ends) = (HashSet::new(), HashMap::new());
    while let Some((packet, rest)) = split_string(requests) {
        requests = rest;
        let Some((handle, arguments)) = split_string(&packet[5..]) else { continue };
        match packet[0] {
            FSTAT => {
                open.insert(handle);
                assert!(open.len() < 20, "too many files are open");
            }
            WRITE => {
                let (offset, data) = arguments.split_first_chunk().unwrap();
                let end = ends.entry(handle).or_insert(0);
                assert_eq!(u64::from_be_bytes(*offset), *end, "a write is out of order");
                *end += split_string(data).unwrap().0.len() as u64;
            }
            CLOSE => {
                open.remove(handle);
                ends.remove(handle);
            }
            _ => {}
        }
    }
}

/// Splits off the bytes that follow a length.
fn split_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u32::from_be_bytes(*length) as usize)
}

fn webdav() {
    let (mut desk, (address, _)) = (Desk::new(), free_addresses());
    desk.ok("mkdir store");
    let mut command = Command::new("rclone");
    command
        .args(["serve", "webdav", &desk.name("store"), "--addr", &address])
        .env("HOME", desk.path(""));
    let _server = Process::start_command(command);
    wait_until("the server", || TcpStream::connect(&address).is_ok());
    desk.ok(&format!("for n in $(seq 10); do rqctl store check webdav://{address}/checked; done"));
    round_trip(&mut desk, &format!("webdav://{address}/direct"));
    round_trip(&mut desk, &format!("webdav://{}/proxied", start_proxy(address)));
}

/// Starts a proxy that replaces `Host`, and drops `Content-Length` from responses.
fn start_proxy(target: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&target) else { return };
            let (from, to) = (client.try_clone().unwrap(), server.try_clone().unwrap());
            thread::spawn(move || {
                forward(from, to, "host:", "Host: backend\r\nConnection: close\r\n")
            });
            thread::spawn(move || forward(server, client, "content-length:", ""));
        }
    });
    address
}

/// Forwards one HTTP message, with one header replaced.
fn forward(from: TcpStream, mut to: TcpStream, header: &str, replacement: &str) -> io::Result<()> {
    let mut from = BufReader::new(from);
    let mut line = String::new();
    while line != "\r\n" {
        line.clear();
        if from.read_line(&mut line)? == 0 {
            break;
        }
        let is_replaced = line.to_lowercase().starts_with(header);
        to.write_all(if is_replaced { replacement } else { &line }.as_bytes())?;
    }
    io::copy(&mut from, &mut to)?;
    to.shutdown(Shutdown::Write)
}
