//! Configuration files, from their text to the checked configuration or the error.

use std::{ffi::OsString, fs, time::Duration};

use tempfile::TempDir;

use super::*;
use crate::{EarlyExit, Invocation, config::Config};

/// A directory with `rqd.toml` and the file `secret`.
fn directory(text: &str) -> TempDir {
    let directory = TempDir::new().unwrap();
    fs::write(directory.path().join("rqd.toml"), text).unwrap();
    fs::write(directory.path().join("secret"), "s3\"cr$et\r\n").unwrap();
    directory
}

fn prepare(directory: &TempDir, flags: &[&str]) -> Result<Config, EarlyExit> {
    let path = directory.path().join("rqd.toml");
    let words = ["rqd", "-config", path.to_str().unwrap()].into_iter().chain(flags.iter().copied());
    crate::prepare(&Invocation::new(words.map(OsString::from)), "3")
}

fn flags(text: &str) -> Result<Vec<String>, String> {
    let directory = directory(text);
    let variable = |name: &str| match name {
        "HOST" => Some("db1${HOST}".to_owned()),
        "EMPTY" => Some(String::new()),
        _ => None,
    };
    let shown = |text: &str| text.replace(directory.path().to_str().unwrap(), "DIR");
    let file = ConfigFile::read(&directory.path().join("rqd.toml"), &variable);
    Ok(file.map_err(|text| shown(&text))?.flags.iter().map(|flag| shown(flag)).collect())
}

#[test]
fn values_become_flags() {
    for (text, expected) in [
        ("\u{feff}fk = true\r\n", "--fk=true"),
        ("node-id = 1", "--node-id=1"),
        ("limit-body-bytes = 1_000", "--limit-body-bytes=1000"),
        ("join = ['a:1', 'b:2']", "--join=a:1,b:2"),
        ("node-id = '${HOST} $HOST $${HOST}'", "--node-id=db1${HOST} $HOST ${HOST}"),
        ("auth = 'users.json'", "--auth=DIR/users.json"),
        ("auth = '/etc/users.json'", "--auth=/etc/users.json"),
        ("auth = ''", "--auth="),
        ("join = '${EMPTY}'", "--join="),
        ("archive-at = 2026-11-20T10:00:00Z", "--archive-at=2026-11-20T10:00:00Z"),
        (
            "archive.access_key = '${file:secret}'",
            r#"--archive={"access_key":"\u0024{file:DIR/secret}"}"#,
        ),
        ("extensions-path = 'a,/b'", "--extensions-path=DIR/a,/b"),
        ("cdc-config = 'stdout'", "--cdc-config=stdout"),
        ("archive = { url = 's3://b/p' }", r#"--archive={"url":"s3://b/p"}"#),
        (
            "encrypt-to = ['a.pub', 'age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq']",
            "--encrypt-to=DIR/a.pub,age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq",
        ),
        ("archive = 's3://b/p?region=x%20y'", "--archive=s3://b/p?region=x%20y"),
        (
            "[auto-backup]\nkeep = 3\nsub.account = '${file:secret}'",
            r#"--auto-backup={"keep":3,"sub":{"account":"s3\"cr\u0024et"}}"#,
        ),
    ] {
        assert_eq!(flags(text).unwrap(), [expected], "{text}");
    }
}

#[test]
fn errors_name_the_line_and_the_remedy() {
    for (text, expected) in [
        ("\nhttp_addr = 'a:1'", "line 2: unknown key \"http_addr\"; did you mean http-addr?"),
        ("data_directory = 'a'", "did you mean data-dir?"),
        ("colour = 1", "the keys are data-dir and the flags"),
        ("fk = 'yes'", "line 1: invalid value for fk: expected true or false"),
        ("log-slow = 5", "expected a duration in quotes"),
        ("log-level = 'loud'", "must be one of trace"),
        ("http-addr = 4001", "\"4001\" is not of the form \"HOST:PORT\""),
        ("auth = true", "expected a string"),
        ("[auth]\nusername = 'a'", "expected a string"),
        ("version = true", "use -version on the command line"),
        ("auth = '${USERS}'", "the environment variable USERS is not set"),
        ("auth = '${EMPTY}'", "${EMPTY} is empty"),
        ("encrypt-to = ['a', '${file:/dev/null}']", "is empty"),
        ("encrypt-to = []", "nothing would be encrypted"),
        ("data-dir = '${EMPTY}/data'", "is empty"),
        ("archive = 's3:/bucket'", "two slashes"),
        ("restore-from = 'S3:bucket'", "two slashes"),
        ("archive = '~/archive'", "~ is not expanded"),
        ("auth = '${USERS'", "no closing }"),
        ("auth = '${file:missing}'", "DIR/missing: No such file"),
        ("auth = '${file:/dev/zero}'", "larger than 1 MiB"),
        ("node-id = { region = 'x' }", "expected a string"),
        ("[auto-backup]\nversion = 1\nauth = 'users.json'", "line 3: auth is inside the table"),
        ("fk = true\nfk = false", "line 2: invalid TOML"),
        ("a = 1\n\nb = 2", "rqd -h\nDIR/rqd.toml, line 3: unknown key \"b\""),
    ] {
        let error = flags(text).unwrap_err();
        assert!(error.starts_with("DIR/rqd.toml, line ") && error.contains(expected), "{error}");
    }
    assert!(!flags("log-slow = hunter2").unwrap_err().contains("hunter2"));
}

#[test]
fn the_command_line_wins_over_the_file() {
    let directory = directory("data-dir = 'data'\nfk = true\nnode-id = 'a'\nlog-slow = '2s'");
    let config = prepare(&directory, &[]).unwrap();
    assert_eq!(config.data_directory, directory.path().join("data"));
    assert!(config.sqlite.foreign_keys);
    let config = prepare(&directory, &["-fk=false", "-node-id", "b", "/elsewhere"]).unwrap();
    assert_eq!(config.data_directory, Path::new("/elsewhere"));
    assert_eq!((config.sqlite.foreign_keys, config.node_id.as_deref()), (false, Some("b")));
    assert_eq!(config.log.slow.shapes_from, Some(Duration::from_secs(2)));
    assert!(prepare(&self::directory(""), &[]).unwrap_err().text.contains("set data-dir in "));
}

#[test]
fn a_file_and_a_directory_are_not_mistaken_for_each_other() {
    let directory = directory("");
    let file = directory.path().join("rqd.toml");
    let error = prepare(&directory, &["-config=", file.to_str().unwrap()]).unwrap_err();
    assert!(error.text.contains("did you mean -config "), "{error:?}");
    let error = prepare(&directory, &["-config", directory.path().to_str().unwrap()]).unwrap_err();
    assert!(error.text.contains("-config takes a file"), "{error:?}");
}

#[test]
fn every_flag_is_a_key_and_the_printed_configuration_reads_back() {
    let print = |text: &str| prepare(&directory(text), &["-print-config"]).unwrap_err();
    let printed = print("data-dir = '/data'").text;
    let is_setting = |line: &&str| line.contains(" = ");
    let settings = cli::command().get_arguments().count() - cli::COMMAND_LINE_ONLY.len();
    assert_eq!(printed.lines().filter(is_setting).count(), settings);
    // An empty value shows that there is no default, and is not valid for every type.
    let set = printed.lines().filter(is_setting).filter(|line| !line.ends_with("\"\""));
    // Of two names for one setting, only the last counts as set.
    let set = set.filter(|line| !line.starts_with("#otlp-interval"));
    let set: Vec<_> = set.map(|line| line.trim_start_matches('#')).collect();
    let again = print(&set.join("\n"));
    assert_eq!(again.code, 0, "{}", again.text);
    assert_eq!(again.text.lines().filter(|line| set.contains(line)).count(), set.len());
}

#[test]
fn the_printed_configuration_has_no_secrets() {
    let directory = directory(
        "data-dir = '/data'
         cdc-config = 'https://ada:hunter2@example.com/${file:secret}'
         disco-config = '{\"token\": \"hunter2\"'
         [auto-backup]
         sub = { bucket = 'b', secret_access_key = 'hunter2' }",
    );
    let text = prepare(&directory, &["-print-config"]).unwrap_err().text;
    assert!(!text.contains("hunter2") && !text.contains("cr$et"), "{text}");
    assert!(text.contains(r#"{ bucket = "b", secret_access_key = "[removed]" }"#), "{text}");
}

#[test]
fn the_examples_in_the_packaged_file_are_valid() {
    let packaged = include_str!("../../package/rqd.toml");
    assert_eq!(flags(packaged).unwrap(), [""; 0]);
    let examples = packaged.lines().filter(|line| !line.starts_with("# "));
    let examples: Vec<_> = examples.map(|line| line.trim_start_matches('#')).collect();
    let directory = directory(&examples.join("\n"));
    fs::write(directory.path().join("backup.secret"), "secret").unwrap();
    let file = ConfigFile::read(&directory.path().join("rqd.toml"), &|_| None).unwrap();
    assert!(file.flags.len() > 15, "{file:?}");
}
