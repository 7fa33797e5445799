//! Encrypts a backup chunk by chunk, and computes the checksum of the result.

use std::{
    io::{self, Write},
    sync::mpsc::{self, Receiver, Sender},
};

use rq_blob::{
    codec::{Digest, Hasher},
    encryption::{Encrypting, Identities, Recipients},
};
use rq_command::Context;
use rq_terminal::failure::{Exit, Failure};

/// The recipients of `--encrypt-to`, or else of the profile, unless the user wants plain text. Also
/// returns the name of the profile, if the recipients come from there.
///
/// # Errors
/// A key is invalid or unreadable, or the profile that the user has named is.
pub(crate) fn chosen_recipients(
    context: &Context,
    encrypt_to: &[String],
    wants_plain_text: bool,
) -> Result<(Recipients, Option<String>), Failure> {
    if wants_plain_text || !encrypt_to.is_empty() {
        return Ok((recipients(encrypt_to)?, None));
    }
    let settings = match context.settings() {
        Ok(settings) if !settings.encrypt_to.is_empty() => settings,
        Err(failure) if context.names_profile() => return Err(failure),
        // A watcher needs no settings, and may run as a user who cannot read them.
        _ => return Ok((Recipients::default(), None)),
    };

    let profile = settings.profile.unwrap_or_default();
    match recipients(&settings.encrypt_to) {
        Ok(recipients) => Ok((recipients, Some(profile))),
        Err(failure) => {
            Err(Failure { message: format!("profile {profile}: {}", failure.message), ..failure })
        }
    }
}

/// The public keys for the data that a restore keeps. The undo must be able to read that data, so
/// there are none unless the profile has both recipients and a readable identity.
pub(crate) fn undo_recipients(context: &Context) -> Vec<String> {
    let choose = || {
        let settings = context.settings().ok().filter(|it| !it.encrypt_to.is_empty())?;
        let of_profile = Identities::read(&settings.identity?).ok()?;
        let configured = recipients(&settings.encrypt_to).unwrap_or_default();

        // The recipients may lack the profile's own key, and the undo repeats any --identity.
        let mut keys = configured.keys();
        for identities in [of_profile, context.identities().ok()?] {
            if !identities.can_read(&configured) {
                keys.extend(identities.newest_recipient().map(str::to_owned));
            }
        }
        Some(recipients(&keys).ok()?.keys())
    };
    choose().unwrap_or_default()
}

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
