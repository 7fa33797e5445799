//! Messages between processes, as lines of JSON.

use std::{
    io::{self, BufRead, Write as _},
    os::unix::net::UnixStream,
};

use serde::{Serialize, de::DeserializeOwned};

/// Encodes a message, with its line end.
pub fn encode(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    Ok(line)
}

/// Sends a message. A failure means that the other process has exited, which the reader of the socket notices.
pub fn send(mut socket: &UnixStream, message: &impl Serialize) {
    drop(encode(message).and_then(|line| socket.write_all(&line)));
}

/// Waits for the next message; `None` once the other process has exited.
pub fn receive<M: DeserializeOwned>(socket: &mut impl BufRead) -> Option<M> {
    let mut line = String::new();
    socket.read_line(&mut line).ok()?;
    serde_json::from_str(&line).ok()
}
