//! Which configuration files are accepted, and the errors for the others.

use rq_backup::{BackupConfig, RestoreConfig};

const UNSUPPORTED_TYPE: &str =
    r#"unsupported storage type: "type" must be "s3", "gcs", "azure", "sftp", "webdav" or "file""#;
const INVALID_INTERVAL: &str =
    r#"invalid interval: "interval" must be a positive duration such as "30s" or "1h""#;

fn variable(name: &str) -> Option<String> {
    (name == "BUCKET").then(|| "from-the-environment".to_owned())
}

fn refusal(text: &str) -> String {
    match BackupConfig::read(text, variable) {
        Ok(config) => panic!("{text}: {config:?}"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn errors_name_the_problem() {
    for (text, message) in [
        (r#"{"version": 2}"#, r#"invalid version: "version" must be 1"#),
        (r#"{"type": "ftp", "interval": "1h"}"#, UNSUPPORTED_TYPE),
        (r#"{"type": "s3", "interval": "0s"}"#, INVALID_INTERVAL),
        (r#"{"type": "s3", "interval": -5}"#, INVALID_INTERVAL),
        (r#"{"type": "s3"}"#, INVALID_INTERVAL),
        (
            r#"{"type": "s3", "interval": "5"}"#,
            r#""interval": time: missing unit in duration "5"; use a duration such as "30s" or "1h30m", or a number of nanoseconds"#,
        ),
        (r#"{"type": "s3", "interval": "1h", "sub": null}"#, r#""sub" is missing"#),
        (
            r#"{"type": "file", "interval": 60000000000, "sub": {"dir": "a", "name": "b"}}"#,
            r#""sub.dir": directory path must be absolute: "a""#,
        ),
        (
            r#"{"type": "file", "interval": "1h", "sub": {"dir": "/", "name": "a/b"}}"#,
            r#""sub.name": invalid file parameter: "a/b" (must be a simple filename without path separators)"#,
        ),
        (
            r#"{"type": "file", "interval": "1h", "sub": {"dir": "/", "name": ".."}}"#,
            r#""sub.name": invalid file parameter: ".." (must be a simple filename without path separators)"#,
        ),
        (
            r#"{"type": "s3", "interval": "1h", "sub": {"path": "p"}}"#,
            r#""bucket" is missing or empty in "sub""#,
        ),
        (
            r#"{"type": "s3", "interval": "1h", "keep": 3, "sub": {}}"#,
            r#""keep" needs "timestamp": true; without it, each backup overwrites the previous one"#,
        ),
    ] {
        assert_eq!(refusal(text), message, "{text}");
    }
}

#[test]
fn no_message_shows_a_value_that_may_be_a_secret() {
    let text =
        "{\"type\": \"s3\", \"interval\": \"1h\",\n \"sub\": {\"force_path_style\": \"hidden\"}}";
    let message = refusal(text);
    assert_eq!(message, r#""sub.force_path_style" must be true or false, not a string"#);
    assert!(
        refusal("{\"type\" \"hidden\"")
            .starts_with("invalid JSON: expected `:` at line 1 column 9")
    );
}

#[test]
fn destinations_are_displayed_as_urls() {
    let keys = r#""access_key_id": "a", "secret_access_key": "b", "path": "dir/db""#;
    for (more, expected) in [
        (r#""bucket": "b""#, "s3://b/dir/db"),
        (r#""bucket": "$BUCKET""#, "s3://from-the-environment/dir/db"),
        (r#""bucket": "b", "endpoint": "s3.eu-west-1.amazonaws.com""#, "s3://b/dir/db"),
        (r#""bucket": "b", "endpoint": "minio:9000""#, "https://minio:9000/b/dir/db"),
        (r#""bucket": "b", "endpoint": "http://10.0.0.1/""#, "http://10.0.0.1/b/dir/db"),
    ] {
        let text = format!(r#"{{"type": "s3", "interval": "1h", "sub": {{{keys}, {more}}}}}"#);
        let config = BackupConfig::read(&text, variable).unwrap();
        assert_eq!(config.destination(), expected);
    }
}

#[test]
fn nulls_key_case_and_duplicates_follow_the_rules_of_rqlite() {
    // rqlite's Helm chart renders `"endpoint": null` for AWS.
    let text = r#"{"version": 1, "Type": "s3", "interval": "1m", "interval": "1h", "vacuum": null,
        "sub": {"endpoint": null, "access_key_id": "a", "secret_access_key": "b", "Bucket": "b", "path": "db.gz"}}"#;
    let backup = BackupConfig::read(text, variable).unwrap();
    assert_eq!(backup.destination(), "s3://b/db.gz");
    RestoreConfig::read(text, variable).unwrap();
}

#[test]
fn all_misspelled_keys_are_refused() {
    for kind in ["s3", "gcs", "azure", "sftp", "webdav", "file"] {
        let text = format!(
            r#"{{"type": "{kind}", "vaccum": true, "_why": 1, "interval": "1h", "sub": {{"keep": 1}}}}"#
        );
        let backup = BackupConfig::check(&text, variable).unwrap_err().to_string();
        let restore = RestoreConfig::read(&text, variable).unwrap_err().to_string();
        for error in [backup, restore] {
            assert_eq!(error.matches("unknown key").count(), 2, "{error}");
            assert!(error.contains(r#""vaccum""#) && error.contains(r#""sub.keep""#), "{error}");
        }
    }
}

#[test]
fn the_restore_configuration_is_validated() {
    let text = r#"{"type": "ftp", "sub": {"dir": "/backups", "name": "db"}}"#;
    let error = RestoreConfig::read(text, variable).unwrap_err();
    assert_eq!(error.to_string(), UNSUPPORTED_TYPE);
    let text = r#"{"type": "file", "sub": {"dir": "/nowhere/backups", "name": "db"}}"#;
    RestoreConfig::read(text, variable).unwrap();
    assert!(!std::path::Path::new("/nowhere").exists(), "a folder that is read is not made");
    let text = r#"{"type": "s3", "timeout": 0}"#;
    let error = RestoreConfig::read(text, variable).unwrap_err();
    assert_eq!(error.to_string(), INVALID_INTERVAL.replace("\"interval", "\"timeout"));
}

#[test]
fn a_small_number_without_a_unit_is_refused_for_backups_and_reported_for_restores() {
    let text = |keys: &str| {
        format!(
            r#"{{"type": "file", "timestamp": true, "interval": "1h", {keys}, "sub": {{"dir": "/a", "name": "b"}}}}"#
        )
    };
    let backup = |keys: &str| BackupConfig::read_without_access(&text(keys), variable);
    for (key, value) in [("keep_within", "30"), ("Keep_Within", "1.5"), ("interval", "999999999")] {
        let error = backup(&format!(r#""{key}": {value}"#)).unwrap_err().to_string();
        let (_, advice) = error.split_once("add a unit, as in ").unwrap();
        backup(&format!(r#""{key}": {advice}"#)).unwrap();
    }
    // A backup does not use the timeout of a restore that shares its file.
    for keys in [r#""interval": 1000000000"#, r#""interval": "50ms""#, r#""timeout": 30"#] {
        backup(keys).unwrap();
    }

    let warning = |keys| RestoreConfig::read(&text(keys), variable).unwrap().timeout_warning;
    assert!(warning(r#""timeout": 30"#).unwrap().contains(r#"as in "30s""#));
    assert_eq!(warning(r#""timeout": 30000000000"#), None);
    assert_eq!(warning(r#""timeout": "500ms""#), None);
}
