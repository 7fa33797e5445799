//! Encrypts a backup chunk by chunk, and computes the checksum of the result.

use std::{
    io::{self, Write},
    sync::mpsc::{self, Receiver, Sender},
};

use rq_blob::{
    codec::{Digest, Hasher},
    encryption::{Encrypting, Recipients},
};
use rq_terminal::failure::{Exit, Failure};

/// Parses the values of `--encrypt-to`.
///
/// # Errors
/// One is neither a public key nor a file of them.
pub(crate) fn recipients(values: &[String]) -> Result<Recipients, Failure> {
    Recipients::parse(values.iter().map(String::as_str))
        .map_err(|error| Failure::new(Exit::Usage, format!("--encrypt-to: {error}")))
}

/// Turns chunks of plaintext into chunks of an age file.
pub(crate) struct Encryptor {
    writer: Encrypting<Queue>,
    output: Receiver<Vec<u8>>,
    hasher: Hasher,
}

struct Queue(Sender<Vec<u8>>);

impl Encryptor {
    /// Starts a file; `None` if there are no recipients.
    pub(crate) fn new(recipients: &Recipients) -> Option<Self> {
        let (sender, output) = mpsc::channel();
        let writer = (!recipients.is_empty()).then(|| recipients.encrypt(Queue(sender)))?;
        Some(Self {
            writer: writer.expect("the recipients were checked"),
            output,
            hasher: Hasher::default(),
        })
    }

    /// Returns the next chunks of the file.
    pub(crate) fn pass(&mut self, chunk: &[u8]) -> Vec<Vec<u8>> {
        self.writer.write_all(chunk).expect("the queue accepts everything");
        self.output.try_iter().inspect(|chunk| self.hasher.update(chunk)).collect()
    }

    /// Returns the last chunks of the file, and its size and checksum.
    pub(crate) fn finish(mut self) -> (Vec<Vec<u8>>, Digest) {
        self.writer.finish().expect("the queue accepts everything");
        let chunks = self.output.try_iter().inspect(|chunk| self.hasher.update(chunk)).collect();
        (chunks, self.hasher.finish())
    }
}

impl Write for Queue {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(bytes.to_vec()).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
