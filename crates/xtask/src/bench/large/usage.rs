//! Measures what an operation costs all the processes that the benchmark has started. Needs Linux.

use std::{
    fs,
    path::Path,
    process,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Connection, Node, Request};
use rustix::fs::statvfs;

use crate::failure::Failure;

/// The small write whose pauses are measured.
pub(super) const SMALL_WRITE: &str = r#"["UPDATE probe SET n = n + 1"]"#;

/// The pause between two small writes, and between two samples of the free disk space.
const INTERVAL: Duration = Duration::from_millis(20);

/// The unit of the CPU times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The cost of one run of an operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    pub(super) seconds: f64,
    pub(super) cpu_seconds: f64,
    /// The bytes read from files, whether or not they were in the page cache.
    pub(super) read_bytes: f64,
    pub(super) written_bytes: f64,
    /// The largest decrease of the free disk space.
    pub(super) disk_bytes: f64,
    /// The longest time without a successful small write, if such writes were sent.
    pub(super) pause_seconds: Option<f64>,
}

/// Runs `work`, which has its files on the disk of `directory`. Meanwhile, sends small writes to
/// `writes_to`, if that node is given.
pub(super) fn measure(
    directory: &Path,
    writes_to: Option<&Node>,
    work: impl FnOnce() -> Result<(), Failure> + Send,
) -> Result<Usage, Failure> {
    // Earlier writes must neither slow the operation down, nor hide its writes to the same pages.
    rustix::fs::sync();
    let free_bytes = || statvfs(directory).map_or(0, |disk| disk.f_bfree * disk.f_frsize);
    let free_before = free_bytes();
    let before = Counters::current()?;
    let is_over = &AtomicBool::new(false);
    thread::scope(|scope| {
        let address = writes_to.map(Node::http_addr);
        let writing = address.map(|address| scope.spawn(move || longest_pause(address, is_over)));
        let working = scope.spawn(move || -> Result<(Duration, Counters), Failure> {
            let began = Instant::now();
            work()?;
            Ok((began.elapsed(), Counters::current()?))
        });
        let mut least_free = free_before;
        while !working.is_finished() {
            thread::sleep(INTERVAL);
            least_free = least_free.min(free_bytes());
        }
        is_over.store(true, Ordering::Relaxed);
        let pause = writing.map(|thread| thread.join().expect("the small writes do not panic"));
        let (duration, after) = working.join().expect("the operation does not panic")?;
        Ok(Usage {
            seconds: duration.as_secs_f64(),
            cpu_seconds: (after.cpu_ticks - before.cpu_ticks) / TICKS_PER_SECOND,
            read_bytes: after.read_bytes - before.read_bytes,
            written_bytes: after.written_bytes - before.written_bytes,
            disk_bytes: (free_before - least_free) as f64,
            pause_seconds: pause.map(|pause| pause.as_secs_f64()),
        })
    })
}

/// Sends small writes until `is_over` is set, and returns the longest wait for a successful one.
fn longest_pause(address: &str, is_over: &AtomicBool) -> Duration {
    let request = Request::post("/db/execute", SMALL_WRITE);
    let (mut longest, mut waiting_since) = (Duration::ZERO, Instant::now());
    loop {
        let response =
            Connection::open(address).and_then(|mut connection| connection.request(&request));
        longest = longest.max(waiting_since.elapsed());
        if is_over.load(Ordering::Relaxed) {
            return longest;
        }
        thread::sleep(INTERVAL);
        if response.is_ok_and(|response| response.text().contains("rows_affected")) {
            waiting_since = Instant::now();
        }
    }
}

/// The totals of the children of this process, both running and finished.
#[derive(Debug, Default, PartialEq)]
struct Counters {
    cpu_ticks: f64,
    read_bytes: f64,
    written_bytes: f64,
}

impl Counters {
    /// Linux adds the counters of a finished process to those of the parent that waits for it. So
    /// this process accounts for the finished commands, and for their temporary nodes. Its own I/O
    /// is included, but negligible.
    fn current() -> Result<Self, Failure> {
        let mut totals = Self::default();
        for entry in fs::read_dir("/proc").map_err(Failure::system("listing /proc"))?.flatten() {
            if entry.file_name().to_string_lossy().parse::<u32>().is_err() {
                continue;
            }
            // Any process may exit meanwhile.
            let read = |name: &str| fs::read_to_string(entry.path().join(name)).unwrap_or_default();
            if totals.add_cpu(&read("stat"), process::id()) {
                totals.add_io(&read("io"));
            }
        }
        Ok(totals)
    }

    /// Adds the CPU time in a `stat` file. Returns false, and adds nothing, unless the file belongs
    /// to the process `own_id` or to one of its children.
    fn add_cpu(&mut self, stat: &str, own_id: u32) -> bool {
        // The second field is the name of the program, in parentheses, and may contain spaces.
        let Some((start, rest)) = stat.rsplit_once(") ") else { return false };
        let fields: Vec<&str> = rest.split(' ').collect();
        let own_id = own_id.to_string();
        // From index 11 on: the user and system time of the process, then of its finished children.
        let times = if start.split(' ').next() == Some(own_id.as_str()) {
            13..15
        } else if fields.get(1) == Some(&own_id.as_str()) {
            11..15
        } else {
            return false;
        };
        for field in fields.get(times).unwrap_or_default() {
            self.cpu_ticks += field.parse::<f64>().unwrap_or_default();
        }
        true
    }

    /// Adds the counters of an `io` file. `wchar` would include what is sent to sockets.
    fn add_io(&mut self, text: &str) {
        for (name, value) in text.lines().filter_map(|line| line.split_once(": ")) {
            let bytes = value.parse::<f64>().unwrap_or_default();
            match name {
                "rchar" => self.read_bytes += bytes,
                "write_bytes" => self.written_bytes += bytes,
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_work_of_children_is_counted() {
        let stat = |id: u32, parent: u32| {
            format!("{id} (a) b) S {parent} 5 5 0 -1 0 0 0 0 0 1 20 300 4000 20 0 1")
        };
        let mut totals = Counters::default();
        assert!(totals.add_cpu(&stat(7, 1), 7), "the benchmark itself");
        assert!(totals.add_cpu(&stat(8, 7), 7), "a node");
        assert!(!totals.add_cpu(&stat(9, 1), 7) && !totals.add_cpu("", 7));
        totals.add_io("rchar: 10\nwchar: 99\nwrite_bytes: 20\ncancelled_write_bytes: 5\n");
        let expected = Counters { cpu_ticks: 8621.0, read_bytes: 10.0, written_bytes: 20.0 };
        assert_eq!(totals, expected);
    }
}
