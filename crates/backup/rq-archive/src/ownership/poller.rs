//! Reads the head and the note for a [`Participant`], and writes its messages.

use std::{
    mem,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::Version;

use super::{
    note::{Author, Message, MessageKind, NOTE, Note},
    rules::{OWNER_POLL_INTERVAL, Participant, Reading, Refusal, Role, Standing},
};
use crate::{Archive, Catalog, Error, Head};

/// The timeout for a request before a release. It allows for a distant store, and is shorter than the default silence.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// A participant, and what it last saw in the store.
pub(crate) struct Poller {
    archive: Archive,
    pub(crate) author: Author,
    pub(crate) participant: Participant,
    pub(crate) head: Option<(Head, Version)>,
    note: Option<Version>,
    /// When the participant made its last step.
    pub(crate) stepped: Instant,
    has_failed: bool,
    /// The host that the owner's mark names.
    pub(crate) rival: Option<String>,
}

impl Poller {
    /// `process` is the start time of this process. The `timeout` of a request is at least the default interval.
    pub(crate) fn new(archive: &Archive, process: Timestamp, timeout: Duration) -> Self {
        // A request that is retried for long would hide an outage, and delay the next answer.
        let store = archive.store.for_polling(timeout.max(OWNER_POLL_INTERVAL));
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        Self {
            archive: Archive { store, ..archive.clone() },
            author: Author { cluster: None, host, process },
            participant: Participant::default(),
            head: None,
            note: None,
            stepped: Instant::now(),
            has_failed: false,
            rival: None,
        }
    }

    /// Reads only the note, and returns whether an owner must take a step because of it.
    pub(crate) fn needs_step(&mut self) -> Result<bool, Error> {
        let stored = self.archive.store.get(NOTE).inspect_err(|_| self.has_failed = true)?;
        let is_challenged = matches!(
            Note::decode(stored.as_ref()),
            Some(Note::Message(Message { kind: MessageKind::Challenge { .. }, author, .. }))
                if author.process != self.author.process
        );
        Ok(self.has_failed || is_challenged || differ(stored.as_ref(), self.note.as_ref()))
    }

    /// Reads the store, lets the participant decide, and writes its message. `role_at` receives the head.
    ///
    /// # Errors
    /// A request fails, or [`Error::Fenced`] if another process has written the note first.
    pub(crate) fn step(
        &mut self,
        role_at: impl FnOnce(Option<&Head>) -> Result<Role, Error>,
    ) -> Result<Standing, Error> {
        let result = self.try_step(role_at);
        self.has_failed = result.is_err();
        result
    }

    fn try_step(
        &mut self,
        role_at: impl FnOnce(Option<&Head>) -> Result<Role, Error>,
    ) -> Result<Standing, Error> {
        let stored = self.archive.store.get(NOTE)?;
        let now = Instant::now();
        let head = self.archive.head()?;
        let role = role_at(head.as_ref().map(|(head, _)| head))?;

        let former_note = mem::replace(&mut self.note, stored);
        let former_head = mem::replace(&mut self.head, head).map(|(_, version)| version);
        let note = Note::decode(self.note.as_ref());
        let reading = Reading {
            tenure: self.head.as_ref().map(|(head, _)| head.tenure()),
            note: note.as_ref(),
            has_head_changed: differ(former_head.as_ref(), self.head.as_ref().map(|head| &head.1)),
            has_note_changed: differ(former_note.as_ref(), self.note.as_ref()),
            has_failed: self.has_failed,
            elapsed: now.duration_since(mem::replace(&mut self.stepped, now)),
        };
        self.rival = reading.mark().map(|mark| mark.host.clone());
        let decision = self.participant.step(&self.author, role, &reading);

        if let Some(message) = decision.message {
            self.note = Some(self.archive.send(self.note.as_ref(), &message)?);
            self.stepped = Instant::now();
            self.rival = message.mark.map(|mark| mark.host);
        }
        Ok(decision.standing)
    }
}

/// Whether two readings of a file differ. The content decides, because not all stores have versions.
pub(crate) fn differ(one: Option<&Version>, other: Option<&Version>) -> bool {
    one.map(|version| &version.content) != other.map(|version| &version.content)
}

/// Finds out whether the owner of an archive still runs, before a release.
pub struct OwnerCheck {
    poller: Poller,
    /// The version of the head that is to be released.
    version: Option<Version>,
}

/// The result of [`OwnerCheck::poll`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnerState {
    /// The owner is gone, or does not show whether it runs.
    Silent,
    /// The owner runs, on this host if that is known.
    Running(Option<String>),
    /// The owner counts as gone after a silence of this length.
    Unknown(Duration),
}

impl OwnerCheck {
    /// Begins the check. Makes no request.
    pub fn new(catalog: &Catalog) -> Self {
        let poller = Poller::new(&catalog.archive, Timestamp::now(), CHECK_TIMEOUT);
        Self { poller, version: catalog.version.clone() }
    }

    /// Challenges the owner, or looks for its answer. Repeat it while the state is unknown.
    ///
    /// # Errors
    /// A request to the store fails.
    pub fn poll(&mut self) -> Result<OwnerState, Error> {
        let standing = loop {
            match self.poller.step(|_| Ok(Role::Release)) {
                Err(Error::Fenced) => {}
                result => break result?,
            }
        };

        let has_written = differ(self.version.as_ref(), self.poller.head.as_ref().map(|it| &it.1));
        Ok(match standing {
            Standing::Refused(_, Refusal::Answered { host }) => OwnerState::Running(host),
            Standing::Waiting(..) if has_written => OwnerState::Running(None),
            Standing::Waiting(_, limit) => OwnerState::Unknown(limit),
            _ => OwnerState::Silent,
        })
    }
}

impl Catalog {
    /// The host of another cluster that has recently tried to take the archive from its running owner.
    ///
    /// # Errors
    /// A request to the store fails.
    pub fn rival_host(&self) -> Result<Option<String>, Error> {
        let Some(head) = &self.head else { return Ok(None) };
        let marked = self.archive.marked_message(&head.owner)?;
        Ok(marked.and_then(|(message, _)| Some(message.mark?.host)))
    }

    /// Removes the rival mark of this catalog's owner.
    pub(crate) fn clear_mark(&self) -> Result<(), Error> {
        let Some(head) = &self.head else { return Ok(()) };
        while let Some((message, version)) = self.archive.marked_message(&head.owner)? {
            match self.archive.send(Some(&version), &Message { mark: None, ..message }) {
                Err(Error::Fenced) => {}
                result => return result.map(drop),
            }
        }
        Ok(())
    }
}
