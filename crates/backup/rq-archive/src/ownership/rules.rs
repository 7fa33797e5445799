//! The state machine that decides what a process writes to the note, and whether it may take the archive over.

use std::{mem, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::note::{Author, Message, MessageKind, Note, RivalMark};

/// The default interval at which an owner looks for challenges. All other times are multiples of it.
pub const OWNER_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// An owner is gone once a challenge has stood for this many intervals.
pub(super) const SILENT_INTERVALS: u32 = 5;
/// An owner of release 0.12.0 is gone after this many missed heartbeats.
const MISSED_HEARTBEATS: u32 = 4;
/// An answered rebuild accepts the owner's stop for this many intervals.
pub(super) const OVERLAP_INTERVALS: u32 = 40;
/// The owner removes its mark after this many intervals without a challenge.
pub(super) const MARK_INTERVALS: u32 = 300;

/// How the writer of an archive shows that it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Signs {
    /// It looks for challenges at this interval.
    Answers(Duration),
    /// It runs release 0.12.0, and sends a heartbeat at this interval.
    Heartbeats(Duration),
    /// It is a watcher, another program, or an older release.
    None,
}

/// What the head says about the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Tenure<'a> {
    pub(crate) owner: &'a str,
    pub(crate) is_released: bool,
    /// The process that has claimed the archive last, and the time of that claim.
    pub(crate) process: Timestamp,
    pub(crate) claimed: Timestamp,
    pub(crate) signs: Signs,
}

/// The state of the store, and how it differs from what this process last read or wrote.
pub(crate) struct Reading<'a> {
    pub(crate) tenure: Option<Tenure<'a>>,
    pub(crate) note: Option<&'a Note>,
    pub(crate) has_head_changed: bool,
    pub(crate) has_note_changed: bool,
    /// Whether a request has failed since the previous reading.
    pub(crate) has_failed: bool,
    /// The time since the previous reading.
    pub(crate) elapsed: Duration,
}

/// The purpose for which a process reads the note.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Role {
    /// It leads an empty cluster that is restored from the archive.
    Rebuild,
    /// It is any other node.
    Member(Member),
    /// It is a single node that has made its last upload.
    Stopping,
    /// It is about to release the archive.
    Release,
}

/// What a node knows about itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub(crate) office: Office,
    /// Whether its data directory may be a copy of the writer's.
    pub(crate) may_be_copy: bool,
    /// Whether it is a single node whose writes would be lost when it is next rebuilt from the archive.
    pub(crate) needs_archive: bool,
    pub(crate) stored_claim: Option<StoredClaim>,
}

/// Whether a node speaks for its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Office {
    Leader,
    /// A cluster without a ready leader still runs, so then every voter speaks for it.
    LeaderlessVoter,
    /// A follower, or a read replica, which may outlive its cluster. A leader of an earlier term than
    /// the head's is silent too: it needs a release itself, and must not prevent it.
    Silent,
}

/// The claim with which release 0.12.0 has let a rebuilt cluster accept writes before its takeover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum StoredClaim {
    /// The owner has left no trace since that cluster was restored.
    Intact,
    Overtaken,
}

/// Who wants the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Contender {
    Rebuild,
    Copy,
    /// A cluster with a [`StoredClaim`].
    Claimant,
    Release,
}

/// Why a contender does not get the archive.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Refusal {
    /// The owner has run, on this host if that is known.
    Answered { host: Option<String> },
    /// The owner has recently answered a rival on this host.
    Marked { host: String },
    /// The writer does not show whether it runs.
    NoSigns,
}

/// What a process may do.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Standing {
    /// Nothing is contested, so the head alone decides.
    Uncontested,
    /// The owner is gone, or has been released. That holds only while the head is unchanged.
    Granted,
    /// The owner counts as gone after a silence of this length.
    Waiting(Contender, Duration),
    /// The owner runs on this host. A rebuild still takes over if it stops within this time of its answer.
    Overlapping(Option<String>, Duration),
    Refused(Contender, Refusal),
    /// Another cluster owns the archive that this node needs.
    Displaced,
}

impl Standing {
    /// Whether a database with data must refuse writes, because the next rebuild would lose them.
    pub(crate) fn refuses_writes(&self) -> bool {
        matches!(
            self,
            Self::Displaced
                | Self::Waiting(Contender::Claimant, _)
                | Self::Refused(Contender::Claimant, _)
        )
    }
}

/// The result of a step.
pub(crate) struct Decision {
    pub(crate) standing: Standing,
    /// To be written, provided that the note is unchanged.
    pub(crate) message: Option<Message>,
}

/// The state of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Participant {
    /// The refusal that only a release ends. A node keeps it in its data directory.
    pub(crate) record: Option<Refusal>,
    /// Whether it has read the note as a rebuild.
    has_begun: bool,
    /// While it waits for an answer: for how long the head and the note have been unchanged.
    silence: Option<Duration>,
    /// For how much longer an answered rebuild accepts a stop.
    overlap: Option<Duration>,
    /// For how long its cluster's mark has stood without a challenge.
    mark_age: Duration,
}

/// One step of a participant, in an archive that has an owner.
struct Step<'a> {
    state: &'a mut Participant,
    own: &'a Author,
    tenure: Tenure<'a>,
    reading: &'a Reading<'a>,
    /// The silence up to the previous reading, if the participant was waiting.
    silence: Option<Duration>,
    message: Option<Message>,
}

impl Participant {
    /// The state of a new process, with the record that an earlier one has stored.
    pub(crate) fn new(record: Option<Refusal>) -> Self {
        Self { record, ..Self::default() }
    }

    /// Acts on a reading. `own` describes this process.
    pub(crate) fn step(&mut self, own: &Author, role: Role, reading: &Reading<'_>) -> Decision {
        // The time for an overlap passes in any role, and during an outage. Only a step that continues
        // to wait renews the silence.
        self.overlap = self.overlap.and_then(|left| left.checked_sub(reading.elapsed));
        let silence = self.silence.take();

        let Some(tenure) = reading.tenure else {
            return Decision { standing: without_head(role), message: None };
        };
        if tenure.is_released {
            self.record = None;
            self.overlap = None;
            return Decision { standing: Standing::Granted, message: None };
        }

        let mut step = Step { state: self, own, tenure, reading, silence, message: None };
        let is_owner = own.cluster.as_deref() == Some(tenure.owner);
        let standing = match role {
            Role::Rebuild if is_owner => {
                step.serve(Office::Leader);
                Standing::Granted
            }
            Role::Rebuild => step.rebuild(),
            Role::Member(member) if !is_owner => step.stand_outside(member),
            Role::Member(member) if member.may_be_copy => step.prove_original(member.office),
            Role::Member(member) => {
                step.serve(member.office);
                Standing::Uncontested
            }
            Role::Stopping => {
                if tenure.process == own.process {
                    step.send(MessageKind::Stop { claimed: tenure.claimed });
                }
                Standing::Uncontested
            }
            Role::Release => step.contend(Contender::Release),
        };
        Decision { standing, message: step.message }
    }
}

/// The standing towards an archive that is empty, or that another program has written.
fn without_head(role: Role) -> Standing {
    match role {
        Role::Rebuild => Standing::Refused(Contender::Rebuild, Refusal::NoSigns),
        Role::Member(Member { stored_claim: Some(_), .. }) => {
            Standing::Refused(Contender::Claimant, Refusal::NoSigns)
        }
        Role::Member(_) | Role::Stopping | Role::Release => Standing::Uncontested,
    }
}

impl<'a> Reading<'a> {
    fn message(&self) -> Option<&'a Message> {
        match self.note? {
            Note::Message(message) => Some(message),
            Note::Heartbeat(_) => None,
        }
    }

    /// The mark, if it holds for the current owner.
    pub(crate) fn mark(&self) -> Option<&'a RivalMark> {
        let owner = self.tenure?.owner;
        self.message()?.mark.as_ref().filter(|mark| mark.owner == owner)
    }
}

impl Step<'_> {
    /// Acts as the owner: answers, and removes a mark that has aged.
    fn serve(&mut self, office: Office) {
        self.state.record = None;
        self.state.overlap = None;
        let mark_age = mem::take(&mut self.state.mark_age);
        if office == Office::Silent || self.answer() {
            return;
        }

        let (Some(_), Signs::Answers(interval)) = (self.reading.mark(), self.tenure.signs) else {
            return;
        };
        if !self.reading.has_note_changed {
            self.state.mark_age = mark_age + self.reading.elapsed;
        }
        if self.state.mark_age >= interval * MARK_INTERVALS {
            let author = self.own.clone();
            self.message = Some(Message { kind: MessageKind::Answer, author, mark: None });
        }
    }

    /// Answers a challenge, if there is one that this process must answer. Returns whether it does.
    fn answer(&mut self) -> bool {
        let Some(Message { kind: MessageKind::Challenge { owner, is_release }, author, .. }) =
            self.reading.message()
        else {
            return false;
        };

        // If any node answered a challenge from its own cluster, a cluster could take itself for a copy.
        let is_from_own_cluster = author.cluster == self.own.cluster;
        let is_writer = self.tenure.process == self.own.process;
        if author.process == self.own.process || (is_from_own_cluster && !is_writer) {
            return false;
        }

        // A challenge to an earlier owner comes from a predecessor, and not from a rival.
        let is_rival = !is_from_own_cluster && !is_release && owner == self.tenure.owner;
        let mark = match is_rival {
            true => Some(RivalMark { owner: owner.clone(), host: author.host.clone() }),
            false => self.reading.mark().cloned(),
        };
        self.message = Some(Message { kind: MessageKind::Answer, author: self.own.clone(), mark });
        true
    }

    /// Decides for the leader of an empty cluster that the head does not name.
    fn rebuild(&mut self) -> Standing {
        let is_first_reading = !mem::replace(&mut self.state.has_begun, true);
        let mark = self.reading.mark();

        // The rival may be this container before its restart. The challenge keeps the mark from aging.
        // It must not replace the challenge of a rebooted owner, which would then never resume.
        if is_first_reading && let Some(mark) = mark {
            self.state.record.get_or_insert(Refusal::Marked { host: mark.host.clone() });
            let kind = self.reading.message().map(|message| &message.kind);
            let is_challenged = matches!(kind, Some(MessageKind::Challenge { .. }));
            let answers = matches!(self.tenure.signs, Signs::Answers(_));
            if answers && !is_challenged && !self.has_owner_stopped() {
                self.challenge(Contender::Rebuild);
            }
        }

        if self.state.overlap.is_some() && self.has_owner_stopped() {
            self.state.overlap = None;
            self.state.record = None;
        }

        if self.state.record.is_none() {
            // A mark that has appeared since the first reading shows an answer that was overwritten.
            let refusal = if mark.is_some() && !self.has_owner_stopped() {
                Refusal::Answered { host: self.answer_for(Contender::Rebuild).flatten() }
            } else {
                match self.contend(Contender::Rebuild) {
                    Standing::Refused(_, refusal) => refusal,
                    standing => return standing,
                }
            };
            self.state.overlap = (refusal != Refusal::NoSigns).then(|| self.overlap_time());
            self.state.record = Some(refusal);
        }

        match self.state.record.clone().expect("the rebuild was refused") {
            Refusal::Answered { host } if self.state.overlap.is_some() => {
                Standing::Overlapping(host, self.overlap_time())
            }
            refusal => Standing::Refused(Contender::Rebuild, refusal),
        }
    }

    fn overlap_time(&self) -> Duration {
        match self.tenure.signs {
            Signs::Answers(interval) => interval * OVERLAP_INTERVALS,
            Signs::Heartbeats(_) | Signs::None => OWNER_POLL_INTERVAL * OVERLAP_INTERVALS,
        }
    }

    /// Decides for a node of a cluster that the head does not name.
    fn stand_outside(&mut self, member: Member) -> Standing {
        // An idle owner that answers leaves no trace, so a claim proves nothing against it.
        let leaves_traces = !matches!(self.tenure.signs, Signs::Answers(_));
        match member.stored_claim {
            Some(StoredClaim::Intact) if leaves_traces => self.contend(Contender::Claimant),
            Some(_) => Standing::Refused(Contender::Claimant, Refusal::Answered { host: None }),
            None if member.needs_archive => Standing::Displaced,
            None => Standing::Uncontested,
        }
    }

    /// Decides for a node that may be a copy of the writer.
    fn prove_original(&mut self, office: Office) -> Standing {
        if let Some(refusal) = &self.state.record {
            return Standing::Refused(Contender::Copy, refusal.clone());
        }

        // Until it is answered, this node may well be the owner after a reboot.
        let has_answered = office != Office::Silent && self.answer();

        // Only a leader is known to have applied its whole log.
        if office != Office::Leader {
            return Standing::Uncontested;
        }
        if has_answered && let Some(limit) = self.silence_limit() {
            return Standing::Waiting(Contender::Copy, limit);
        }

        let standing = self.contend(Contender::Copy);
        if let Standing::Refused(_, refusal @ Refusal::Answered { .. }) = &standing {
            self.state.record = Some(refusal.clone());
        }
        standing
    }

    /// Finds out whether the owner is gone.
    fn contend(&mut self, contender: Contender) -> Standing {
        let Some(limit) = self.silence_limit() else {
            return Standing::Refused(contender, Refusal::NoSigns);
        };
        if self.has_owner_stopped() {
            return Standing::Granted;
        }
        if self.silence.is_some()
            && let Some(host) = self.answer_for(contender)
        {
            return Standing::Refused(contender, Refusal::Answered { host });
        }

        // The last heartbeat of release 0.12.0 is the evidence for a stored claim, so it must stay in place.
        if matches!(self.tenure.signs, Signs::Answers(_)) {
            self.challenge(contender);
        }

        // While the store failed, the owner could not answer either.
        let Reading { has_head_changed, has_note_changed, has_failed, elapsed, .. } = *self.reading;
        let starts_over =
            has_head_changed || has_note_changed || has_failed || self.message.is_some();
        let silence = match self.silence {
            Some(silence) if !starts_over => limit.min(silence + elapsed),
            _ => Duration::ZERO,
        };
        self.state.silence = Some(silence);
        if silence == limit { Standing::Granted } else { Standing::Waiting(contender, limit) }
    }

    fn silence_limit(&self) -> Option<Duration> {
        match self.tenure.signs {
            Signs::Answers(interval) => Some(interval * SILENT_INTERVALS),
            Signs::Heartbeats(interval) => Some(interval * MISSED_HEARTBEATS),
            Signs::None => None,
        }
    }

    /// Whether the owner was a single node, has shut down, and has not claimed the archive since.
    fn has_owner_stopped(&self) -> bool {
        match self.reading.note {
            Some(Note::Message(Message { kind: MessageKind::Stop { claimed }, .. })) => {
                *claimed == self.tenure.claimed
            }
            Some(Note::Heartbeat(last)) => last.stopped && last.claimed == self.tenure.claimed,
            _ => false,
        }
    }

    /// `Some` if the note is a new answer that counts against the contender, with its host if that is known.
    fn answer_for(&self, contender: Contender) -> Option<Option<String>> {
        if !self.reading.has_note_changed {
            return None;
        }
        let (is_writer, host) = match self.reading.note? {
            Note::Heartbeat(last) => (last.is_writer, None),
            Note::Message(Message { kind: MessageKind::Answer, author, .. })
                if author.cluster.as_deref() == Some(self.tenure.owner) =>
            {
                (author.process == self.tenure.process, Some(author.host.clone()))
            }
            Note::Message(_) => return None,
        };

        // Any other node of the owner may belong to the cluster of the copy itself.
        (is_writer || contender != Contender::Copy).then_some(host)
    }

    /// Writes a challenge, unless one is open that the contender can share.
    fn challenge(&mut self, contender: Contender) {
        let is_open = self.reading.message().is_some_and(|Message { kind, author, .. }| {
            let MessageKind::Challenge { owner, is_release } = kind else { return false };

            // Every node of the owner answers a stranger. A rebuild also needs the mark that it causes.
            let is_from_stranger = author.cluster.as_deref() != Some(self.tenure.owner);
            let is_equivalent =
                is_from_stranger && (!is_release || contender == Contender::Release);
            owner == self.tenure.owner && (author.process == self.own.process || is_equivalent)
        });
        if !is_open {
            let owner = self.tenure.owner.to_owned();
            self.send(MessageKind::Challenge {
                owner,
                is_release: contender == Contender::Release,
            });
        }
    }

    fn send(&mut self, kind: MessageKind) {
        let mark = self.reading.mark().cloned();
        self.message = Some(Message { kind, author: self.own.clone(), mark });
    }
}
