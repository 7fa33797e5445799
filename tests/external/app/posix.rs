//! The file system test suites `pjdfstest` and `fsx`.

use std::fs;

use rq_tests::Random;

use super::{
    applications::need_packages,
    files::{remount, sh, start},
};
use crate::clients::place;

const PJDFSTEST: &str = r#"
features = { posix_fallocate = {}, rename_ctime = {}, utime_now = {}, utimensat = {} }
settings = { naptime = 0.01, allow_remount = false, expected_failures = [] }
dummy_auth.entries = [["nobody", "nogroup"], ["daemon", "daemon"]]
"#;
const FSX: &str = "
flen = 1000000
weights = { close_open = 1, invalidate = 1, fsync = 1, fdatasync = 1, sendfile = 1, posix_fadvise = 1, copy_file_range = 1 }
";

pub(super) fn need() -> Result<(), String> {
    need_packages("posix", r#"xargs cargo install --quiet --debug --root . < "$0""#)
}

fn program(name: &str) -> String {
    place("app_python/packages/posix/bin").join(name).display().to_string()
}

pub(super) fn pjdfstest() {
    // One test makes a sparse file of 2 GiB.
    let (_node, host) = start(&["--size=3GB"]);
    fs::write(host.path("settings.toml"), PJDFSTEST).unwrap();
    let script = format!(
        r#"chmod 755 .; '{}' -c settings.toml -p "$PWD/mnt" || true"#,
        program("pjdfstest")
    );
    let output = sh(&host.path("."), &script);
    println!("{output}");
    // The manual lists device files as an exception.
    let failed = output.lines().filter(|line| line.ends_with("FAILED"));
    let unexpected: Vec<_> = failed
        .filter(|it| !["::block", "::char", "::device"].iter().any(|kind| it.contains(kind)))
        .collect();
    assert_eq!(unexpected, [""; 0]);
    assert!(output.lines().filter(|line| line.ends_with(" ok")).count() > 250);
}

pub(super) fn fsx() {
    let (_, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let (_node, mut host) = start(&[]);
    fs::write(host.path("settings.toml"), FSX).unwrap();
    sh(
        &host.path("."),
        &format!("'{}' -f settings.toml -N 5000 -S {seed} mnt/file", program("fsx")),
    );
    let before = sh(&host.path("mnt"), "cksum file");
    remount(&mut host);
    assert_eq!(sh(&host.path("mnt"), "cksum file"), before);
}
