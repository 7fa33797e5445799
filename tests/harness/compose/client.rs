//! A client that keeps adding notes to the project.

use std::{
    collections::HashSet,
    io::{self, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use crate::wait_until;

/// Numbers are unique among all clients of a test.
static NEXT_NUMBER: AtomicU32 = AtomicU32::new(0);

/// Writes until it is dropped.
pub struct WritingClient {
    /// The acknowledged numbers, each with the times of its request and its response.
    notes: Arc<Mutex<Vec<(u32, Instant, Instant)>>>,
}

fn get(address: &str, path: &str, timeout: Duration) -> io::Result<String> {
    let address = SocketAddr::new(address.parse().expect("an IP address"), 8080);
    let (mut stream, mut response) =
        (TcpStream::connect_timeout(&address, Duration::from_millis(100))?, String::new());
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(format!("GET /cgi-bin/wiki{path} HTTP/1.0\r\n\r\n").as_bytes())?;
    stream.read_to_string(&mut response)?;
    Ok(response.split_once("\r\n\r\n").unwrap_or_default().1.to_owned())
}

impl WritingClient {
    /// Starts to write to an IP address.
    pub fn start(address: &'static str) -> Self {
        let client = Self { notes: Arc::default() };
        let notes = Arc::downgrade(&client.notes);
        thread::spawn(move || {
            while let Some(notes) = notes.upgrade() {
                let (number, start) = (NEXT_NUMBER.fetch_add(1, Ordering::Relaxed), Instant::now());
                if get(address, &format!("/add/{number}"), Duration::from_secs(4))
                    .is_ok_and(|body| body == "stored")
                {
                    notes.lock().expect("no thread has panicked").push((
                        number,
                        start,
                        Instant::now(),
                    ));
                    thread::sleep(Duration::from_millis(500));
                }
                thread::sleep(Duration::from_millis(50));
            }
        });
        client
    }

    /// The numbers that have been acknowledged.
    pub fn acknowledged(&self) -> Vec<u32> {
        self.notes
            .lock()
            .expect("no thread has panicked")
            .iter()
            .map(|(number, ..)| *number)
            .collect()
    }

    /// Waits for the success of a request that was sent after `time`, and returns how long after `time` that was.
    pub fn pause_since(&self, time: Instant) -> Duration {
        let find = || {
            self.notes
                .lock()
                .expect("no thread has panicked")
                .iter()
                .find(|(_, start, _)| *start > time)
                .copied()
        };
        wait_until("a note is stored", || find().is_some());
        find().map(|(.., end)| end - time).unwrap_or_default()
    }

    /// Asserts that each store of the project at an address has all these notes.
    #[track_caller]
    pub fn assert_stored(address: &str, notes: &[u32]) {
        let mut stores = String::new();
        wait_until("the notes are listed", || {
            stores = get(address, "/all", Duration::from_secs(60)).unwrap_or_default();
            stores.ends_with("end\n")
        });
        assert!(!notes.is_empty(), "no note was acknowledged");
        for store in stores.lines().filter(|line| *line != "end") {
            let stored: HashSet<u32> =
                store.split(' ').filter_map(|number| number.parse().ok()).collect();
            assert!(
                notes.iter().all(|note| stored.contains(note)),
                "{notes:?} were acknowledged, but the stores have:\n{stores}"
            );
        }
    }
}
