//! A TCP relay that holds a client in the middle of an upload, so that a test need not race against that upload.

use std::{
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
};

/// Forwards connections to one address, until its clients have sent a number of bytes. Later bytes never arrive.
#[derive(Debug)]
pub struct PausingRelay {
    address: String,
    state: Arc<RelayState>,
}

#[derive(Debug, Default)]
struct RelayState {
    limit_bytes: usize,
    received_bytes: AtomicUsize,
    is_stopped: AtomicBool,
}

impl PausingRelay {
    /// Listens on a free port of `host`.
    pub fn start(host: &str, target: &str, limit_bytes: usize) -> Self {
        let listener = TcpListener::bind((host, 0)).expect("a free port");
        let address = listener.local_addr().expect("a bound socket").to_string();
        let state = Arc::new(RelayState { limit_bytes, ..RelayState::default() });
        let (relay, target) = (Self { address, state: Arc::clone(&state) }, target.to_owned());
        thread::spawn(move || {
            let clients =
                listener.incoming().take_while(|_| !state.is_stopped.load(Ordering::Relaxed));
            for client in clients.flatten() {
                if let Ok(server) = TcpStream::connect(&target) {
                    let state = Arc::clone(&state);
                    thread::spawn(move || state.forward(&client, &server));
                }
            }
        });
        relay
    }

    /// The `host:port` that the relay listens on.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Whether the limit is exceeded.
    pub fn is_paused(&self) -> bool {
        self.state.is_paused()
    }
}

impl Drop for PausingRelay {
    fn drop(&mut self) {
        self.state.is_stopped.store(true, Ordering::Relaxed);
        // Wakes the accepting thread.
        drop(TcpStream::connect(&self.address));
    }
}

impl RelayState {
    fn is_paused(&self) -> bool {
        self.received_bytes.load(Ordering::Relaxed) > self.limit_bytes
    }

    fn forward(&self, mut client: &TcpStream, mut server: &TcpStream) {
        thread::scope(|scope| {
            scope.spawn(move || {
                drop(io::copy(&mut server, &mut client));
                drop(client.shutdown(Shutdown::Both));
            });
            let mut buffer = vec![0; 64 << 10];
            while let Ok(length @ 1..) = client.read(&mut buffer) {
                self.received_bytes.fetch_add(length, Ordering::Relaxed);
                if !self.is_paused() && server.write_all(&buffer[..length]).is_err() {
                    break;
                }
            }
            drop(server.shutdown(Shutdown::Both));
        });
    }
}
