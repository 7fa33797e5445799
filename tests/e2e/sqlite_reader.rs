//! The `sqlite3` shell as an outside reader that keeps one connection open.

use std::{
    io::{BufRead as _, BufReader, Lines, Write as _},
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

/// The line that follows the output of each query.
const END_MARKER: &str = "end of the query";

/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A running shell. Dropping it kills the process.
pub(crate) struct SqliteReader {
    shell: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl SqliteReader {
    /// Opens a file read-only.
    pub(crate) fn open(file: &Path) -> Self {
        Self::open_with(file, |_| {})
    }

    /// Like [`Self::open`]. `configure` can choose another user for the process.
    pub(crate) fn open_with(file: &Path, configure: impl FnOnce(&mut Command)) -> Self {
        let line = r#"exec sqlite3 -init /dev/null -readonly -cmd '.timeout 60000' "$0" 2>&1"#;
        let mut command = Command::new("sh");
        command.args(["-c", line]).arg(file).stdin(Stdio::piped()).stdout(Stdio::piped());
        configure(&mut command);

        let mut shell = command.spawn().unwrap();
        let output = BufReader::new(shell.stdout.take().unwrap()).lines();
        Self { shell, output }
    }

    /// Runs SQL, and returns its rows or its error message.
    pub(crate) fn query(&mut self, sql: &str) -> String {
        writeln!(self.shell.stdin.as_ref().unwrap(), "{sql};\n.print {END_MARKER}").unwrap();
        let lines = self.output.by_ref().map(Result::unwrap);
        lines.take_while(|line| line != END_MARKER).collect::<Vec<_>>().join("\n")
    }

    /// Repeats a query until its output is `expected`, and then checks the whole database.
    #[track_caller]
    pub(crate) fn wait_for(&mut self, sql: &str, expected: &str) {
        let start = Instant::now();
        loop {
            let output = self.query(sql);
            if output == expected {
                break;
            }
            assert!(start.elapsed() < TIMEOUT, "{sql}: expected {expected:?}, got {output:?}");
            thread::sleep(Duration::from_millis(20));
        }
        assert_eq!(self.query("PRAGMA integrity_check"), "ok");
    }
}

impl Drop for SqliteReader {
    fn drop(&mut self) {
        drop(self.shell.kill());
        drop(self.shell.wait());
    }
}
