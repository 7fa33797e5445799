//! The shell's output files behave like redirections, also where renaming a file would not.

use std::{fs, process::Command};

use rq_tests::{Node, binaries};

use crate::{Suite, clients::tool};

pub(super) fn suites() -> Vec<Suite> {
    const NAME: &str = "redirection::owners_mount_points_and_streams_are_kept";
    vec![Suite {
        name: NAME,
        need: || tool(Command::new("unshare").args(["--mount", "true"])),
        run: write_files,
    }]
}

fn write_files() {
    let node = Node::start();
    for (script, expected) in [
        ("chown 7:8 out; write .once out; stat -c %u:%g out >> out", "2\n7:8\n"),
        (
            "chown 7:8 out; AS='setpriv --bounding-set=-chown'; write .once out; stat -c %u out >> out",
            "2\n7\n",
        ),
        ("touch bound; mount --bind out bound; write .once bound; umount bound", "2\n"),
        ("write .once /dev/stdout > out", "1\n2\n3\n"),
        ("write .output /dev/stdout >> out", "old\n1\n2\n3\n"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let write = r#"write() { printf 'SELECT 1;\n%s\nSELECT 2;\nSELECT 3;\n' "$*" | $AS "$0" --no-header; }"#;
        let mut shell = Command::new("unshare");
        shell
            .args(["--mount", "sh", "-ec", &format!("{write}; AS=; echo old > out; {script}")])
            .arg(binaries::rqsh());
        shell
            .current_dir(&directory)
            .env("HOME", directory.path())
            .env("RQ_HOST", node.http_addr());
        tool(&mut shell).unwrap();
        assert_eq!(fs::read_to_string(directory.path().join("out")).unwrap(), expected, "{script}");
    }
}
