//! Tells the supervisor how the node is, by systemd's protocol: datagrams to the socket that `NOTIFY_SOCKET` names.
//!
//! Without that variable nothing is sent. An unresponsive supervisor delays the node only briefly.

use std::{
    env,
    ffi::OsStr,
    io,
    os::unix::net::{SocketAddr, UnixDatagram},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use tokio::time::{MissedTickBehavior, interval, timeout};

/// After waiting this long for its peers, a node reports that it has started. Otherwise a script that starts nodes in
/// sequence would block on the first.
const FORMING_TIME: Duration = Duration::from_secs(10);

/// How long a message may wait until the supervisor has read others. Beyond, it goes unheard.
const LISTENING_TIME: Duration = Duration::from_millis(500);

/// The socket to the supervisor, if there is one.
pub(crate) struct Supervisor(Option<Arc<UnixDatagram>>);

impl Supervisor {
    /// Finds the supervisor by the environment, and from now on gives the sign of life it asks for.
    pub(crate) fn find() -> Self {
        let Some(name) = env::var_os("NOTIFY_SOCKET") else { return Self(None) };
        match connect(&name) {
            Ok(socket) => {
                let socket = Arc::new(socket);
                if let Some(time) = watchdog_time(env::var("WATCHDOG_USEC").ok().as_deref()) {
                    tokio::spawn(give_signs_of_life(Arc::clone(&socket), time));
                }
                Self(Some(socket))
            }
            Err(error) => {
                let name = name.display();
                tracing::warn!(
                    "the supervisor hears nothing of this node: NOTIFY_SOCKET={name}: {error}"
                );
                Self(None)
            }
        }
    }

    /// Waits until the node has come to its cluster, and lets the supervisor go on if that takes long.
    pub(crate) async fn while_forming<T>(&self, forming: impl Future<Output = T>) -> T {
        let mut forming = pin!(forming);
        if let Ok(outcome) = timeout(FORMING_TIME, &mut forming).await {
            return outcome;
        }
        self.tell("READY=1\nSTATUS=waiting for other nodes");
        forming.await
    }

    /// The node has started. It may still wait for other nodes.
    pub(crate) fn ready(&self) {
        self.tell("READY=1\nSTATUS=running");
    }

    /// The node has begun to stop.
    pub(crate) fn stopping(&self) {
        self.tell("STOPPING=1\nSTATUS=stopping");
    }

    fn tell(&self, state: &str) {
        if let Some(socket) = &self.0 {
            let _unheard = socket.send(state.as_bytes());
        }
    }
}

/// Opens a way to the socket of this name, which is a path, or begins with `@` if it is in no file system.
fn connect(name: &OsStr) -> io::Result<UnixDatagram> {
    let address = match name.as_encoded_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => {
            <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name)?
        }
        _ => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.connect_addr(&address)?;
    socket.set_write_timeout(Some(LISTENING_TIME))?;
    Ok(socket)
}

/// After how much silence the supervisor takes the process for dead; it says so in microseconds.
fn watchdog_time(microseconds: Option<&str>) -> Option<Duration> {
    microseconds?.parse().ok().filter(|time| *time > 0).map(Duration::from_micros)
}

/// Says twice in each `time` that the threads which serve requests and talk to other nodes go on.
async fn give_signs_of_life(socket: Arc<UnixDatagram>, time: Duration) {
    let mut moments = interval(time / 2);
    moments.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        moments.tick().await;
        let _unheard = socket.send(b"WATCHDOG=1");
    }
}
