//! Runs a program on a pseudo-terminal. The tests of `rqctl` use this file too.

use std::{
    env, fs,
    io::{Read, Write},
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use portable_pty::{Child, CommandBuilder, PtySize, native_pty_system};

use crate::deadline;

/// How long a test waits for expected output, or for the program to exit.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A program on a terminal of 100 columns and 40 rows.
pub(crate) struct PseudoTerminal {
    child: Box<dyn Child + Send + Sync>,
    keys: Box<dyn Write + Send>,
    /// Everything that the program has printed.
    pub(crate) screen: Arc<Mutex<String>>,
}

impl PseudoTerminal {
    pub(crate) fn start(command: CommandBuilder) -> Self {
        let size = PtySize { cols: 100, rows: 40, ..PtySize::default() };
        let pair = native_pty_system().openpty(size).unwrap();
        let child = pair.slave.spawn_command(command).unwrap();
        let output = pair.master.try_clone_reader().unwrap();
        let screen = Arc::new(Mutex::new(String::new()));
        let shared = Arc::clone(&screen);
        thread::spawn(move || collect(output, &shared));
        Self { child, keys: pair.master.take_writer().unwrap(), screen }
    }

    pub(crate) fn type_keys(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits for the exit code, which is 130 after SIGINT as in a shell, and none after other signals.
    pub(crate) fn wait(&mut self) -> Option<i32> {
        let start = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                return match status.signal() {
                    None => Some(status.exit_code().cast_signed()),
                    Some(name) if name.starts_with("Interrupt") => Some(130),
                    Some(_) => None,
                };
            }
            thread::sleep(Duration::from_millis(10));
            assert!(start.elapsed() < TIMEOUT, "no exit after\n{}", self.screen.lock().unwrap());
        }
    }
}

impl Drop for PseudoTerminal {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            drop(self.child.kill());
            drop(self.child.wait());
        }
    }
}

fn collect(mut output: impl Read, screen: &Mutex<String>) {
    let (mut bytes, mut pending) = ([0; 4096], Vec::new());
    while let Ok(length @ 1..) = output.read(&mut bytes) {
        pending.extend_from_slice(&bytes[..length]);
        // A read can end within a character.
        if !str::from_utf8(&pending).is_err_and(|error| error.error_len().is_none()) {
            screen.lock().unwrap().push_str(&String::from_utf8_lossy(&pending));
            pending.clear();
        }
    }
}

/// Sends each of the `signals` to a command at its `prompt`, and checks that the
/// terminal has its former modes afterwards. Returns what each run has printed.
pub(crate) fn signal_at_prompt(command: &str, prompt: &str, signals: &[&str]) -> Vec<String> {
    let run = |signal: &&str| {
        let home = tempfile::tempdir().unwrap();
        let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap_or_default();
        let script = format!(
            "trap : INT; tty > tty; stty -g > before; sh -c 'echo $$ > pid; exec \"$@\"' sh {command}; \
             stty -g > after"
        );
        let mut shell = CommandBuilder::new("/bin/sh");
        shell.args(["-c", &script]);
        shell.env_clear();
        shell.env("PATH", env::var_os("PATH").unwrap());
        shell.env("HOME", home.path());
        shell.env("TERM", "xterm");
        shell.cwd(home.path());
        let mut terminal = PseudoTerminal::start(shell);

        let shell = |script: &str| {
            let output = deadline::command("sh").args(["-c", script]).current_dir(&home).output();
            String::from_utf8(output.unwrap().stdout).unwrap()
        };
        deadline::wait_until(|| terminal.screen.lock().unwrap().contains(prompt));
        deadline::wait_until(|| shell("stty -g < $(cat tty)") != read("before"));
        if *signal == "INT" {
            terminal.type_keys("\x03");
        } else {
            shell(&format!("kill -s {signal} $(cat pid)"));
        }

        terminal.wait();
        assert_eq!(read("after"), read("before"), "{signal} for {command}");
        terminal.screen.lock().unwrap().clone()
    };
    signals.iter().map(run).collect()
}
