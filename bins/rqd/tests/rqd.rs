//! A smoke test of the executable. `rq-tests` tests its behavior, and relies on this file to have it built.

#[path = "../../../tests/support/deadline.rs"]
mod deadline;
#[path = "../../../tests/support/default_signals.rs"]
mod default_signals;

#[test]
fn the_version_is_printed_and_a_wrong_flag_is_refused() {
    let run = |flag: &str| deadline::command(env!("CARGO_BIN_EXE_rqd")).arg(flag).output().unwrap();
    let version = run("-version");
    assert!(version.status.success());
    assert!(version.stderr.is_empty());
    assert!(String::from_utf8(version.stdout).unwrap().contains(env!("CARGO_PKG_VERSION")));
    let wrong = run("-no-such-flag");
    assert_eq!(wrong.status.code(), Some(2));
    assert!(wrong.stdout.is_empty());
    assert!(String::from_utf8(wrong.stderr).unwrap().contains("no-such-flag"));
}

#[test]
fn the_version_names_the_commit_of_a_checkout() {
    let output = deadline::command(env!("CARGO_BIN_EXE_rqd")).arg("-version").output().unwrap();
    let version = String::from_utf8(output.stdout).unwrap();
    let is_tracked = deadline::command("git")
        .args(["ls-files", "--error-unmatch", "build.rs"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .is_ok_and(|output| output.status.success());
    let commit = version.split_once("(commit ").unwrap().1.split(',').next().unwrap();
    let is_hash = commit.len() >= 7 && commit.chars().all(|digit| digit.is_ascii_hexdigit());
    assert!(is_hash || !is_tracked, "{version}");
}
