//! The nodes and the store of a search, and the steps that they can take.

use std::time::Duration;

use jiff::Timestamp;

use super::{Scenario, Violation};
use crate::ownership::{
    note::{Author, Heartbeat, Message, MessageKind, Note},
    rules::{
        Decision, MARK_INTERVALS, Member, OVERLAP_INTERVALS, Office, Participant, Reading, Role,
        SILENT_INTERVALS, Signs, Standing, StoredClaim, Tenure,
    },
};

pub(super) const INTERVAL: Duration = Duration::from_secs(1);

/// The cluster of each node, and the name that it has once its container is gone.
const CLUSTERS: [(&str, &str); 3] = [("A", "former A"), ("B", "former B"), ("C", "former C")];
/// The time of the current claim, and that of every earlier claim or ended process. Fixed values keep the states finite.
const CURRENT: Timestamp = Timestamp::MAX;
const FORMER: Timestamp = Timestamp::MIN;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Owner,
    /// Runs on a copy of the owner's disk.
    Copy,
    /// A rebuild that restarts as a new cluster.
    Container,
    RebuildWithDisk,
    /// A node that release 0.12.0 has rebuilt and refused, and that has been upgraded since.
    Claimant,
    /// `rqctl archive release`.
    Release,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Crash,
    /// A crash, after which the node has another site.
    Reboot,
    Stop,
    /// A stop without a restart. A rollout plans it, so a successor may depend on it.
    Retire,
    /// The node loses its link to the store for a while.
    Cut,
    /// All nodes do.
    Outage,
    Election,
    OverlapEnds,
    MarkAges,
}

/// A precaution that is left out, to show that the search notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defect {
    NoSecondListing,
    EarlyStop,
    UnconditionalHead,
    DisplacedWrites,
    SilentVoters,
    HiddenFailures,
    LastingStop,
    NoMark,
    NoRecord,
    NoStop,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Start,
    Reconnect,
    Poll,
    /// A poll after the time for an answer.
    PollLater,
    Send,
    /// The next step of the takeover, or of the writer.
    Advance,
    AcceptWrite,
    Suffer(Fault),
}

/// The position of a node, and its action.
#[derive(Clone, Copy, Debug)]
pub(super) struct Label(#[expect(dead_code, reason = "a trace shows it")] usize, Action);

impl Label {
    pub(super) fn is_fault(self) -> bool {
        matches!(self.1, Action::Suffer(fault) if fault != Fault::Retire)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Down,
    Gone,
    /// An empty rebuild, or the release, waits for the archive.
    Contending,
    Fenced,
    Listed,
    /// A node with data has not claimed the archive.
    Claiming,
    Electing,
    Writing,
    /// It has uploaded a point, and not confirmed it yet.
    Uploaded,
    Stopping,
    Announced,
}

#[derive(Clone, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent fact")]
struct Node {
    kind: Kind,
    phase: Phase,
    participant: Participant,
    standing: Standing,
    /// The message that its last step has decided on.
    outbox: Option<Message>,
    data: u8,
    has_unsent: bool,
    is_connected: bool,
    has_failed: bool,
    /// Whether the head and the note are as its last poll has left them.
    knows_head: bool,
    knows_note: bool,
    /// Whether it has written the head last.
    holds_head: bool,
    /// Whether the owner has turned it away since the last release.
    was_refused: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct World {
    nodes: Vec<Node>,
    tenure: Tenure<'static>,
    /// The node that has claimed the archive last, until it reboots.
    site: Option<usize>,
    note: Option<Note>,
    /// The content of the newest restore point, and the cluster whose timeline that is.
    point: u8,
    timeline: &'static str,
    /// The writes that were reported as archived.
    confirmed: u8,
    budget: u8,
    writes: u8,
    pub(super) violation: Option<Violation>,
}

fn process(position: usize) -> Timestamp {
    Timestamp::from_second(position.try_into().unwrap()).unwrap()
}

impl Node {
    fn new(kind: Kind) -> Self {
        Self {
            kind,
            phase: Phase::Down,
            participant: Participant::default(),
            standing: Standing::Uncontested,
            outbox: None,
            data: 0,
            has_unsent: false,
            is_connected: true,
            has_failed: false,
            knows_head: false,
            knows_note: false,
            holds_head: false,
            was_refused: kind == Kind::Claimant,
        }
    }

    fn is_running(&self) -> bool {
        !matches!(self.phase, Phase::Down | Phase::Gone | Phase::Announced)
    }

    fn is_empty(&self) -> bool {
        matches!(self.phase, Phase::Contending | Phase::Fenced | Phase::Listed)
    }
}

impl World {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut nodes: Vec<_> = scenario.nodes.iter().copied().map(Node::new).collect();
        nodes[0].phase = if scenario.is_owner_lost { Phase::Gone } else { Phase::Writing };
        nodes[0].holds_head = true;
        let tenure = Tenure {
            owner: CLUSTERS[0].0,
            is_released: false,
            process: process(0),
            claimed: CURRENT,
            signs: scenario.signs,
        };
        Self {
            nodes,
            tenure,
            site: Some(0),
            note: None,
            point: 0,
            timeline: tenure.owner,
            confirmed: 0,
            budget: scenario.budget,
            writes: scenario.writes,
            violation: None,
        }
    }

    pub(super) fn has_successor(&self) -> bool {
        self.nodes[1..].iter().any(|node| node.phase == Phase::Writing && node.holds_head)
    }

    pub(super) fn successors(&self, scenario: &Scenario) -> Vec<(Label, Self)> {
        use Action::{AcceptWrite, Advance, Poll, PollLater, Reconnect, Send, Start};

        let ordinary = (0..self.nodes.len()).flat_map(|position| {
            [Start, Reconnect, Poll, PollLater, Send, Advance, AcceptWrite].map(|it| (position, it))
        });
        let faults = scenario.faults.iter().map(|(position, it)| (*position, Action::Suffer(*it)));
        let successor = |(position, action)| {
            let mut turn = Turn { world: self.clone(), scenario, position };
            turn.act(action)?;
            (turn.world != *self).then_some((Label(position, action), turn.world))
        };
        ordinary.chain(faults).filter_map(successor).collect()
    }

    fn cluster(&self, position: usize) -> &'static str {
        CLUSTERS[if self.nodes[position].kind == Kind::Copy { 0 } else { position }].0
    }

    fn is_owner(&self, position: usize) -> bool {
        self.cluster(position) == self.tenure.owner
    }

    fn may_be_copy(&self, position: usize) -> bool {
        self.is_owner(position) && self.site != Some(position) && !self.tenure.is_released
    }
}

/// A world in which one node acts. A method returns `None` if its action is not possible.
struct Turn<'a> {
    world: World,
    scenario: &'a Scenario,
    position: usize,
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl Turn<'_> {
    fn node(&mut self) -> &mut Node {
        &mut self.world.nodes[self.position]
    }

    fn has(&self, defect: Defect) -> bool {
        self.scenario.defect == Some(defect)
    }

    /// The signs of a node. Only the first owner may run an older release.
    fn signs(&self, position: usize) -> Signs {
        if position == 0 { self.scenario.signs } else { Signs::Answers(INTERVAL) }
    }

    fn check(&mut self, holds: bool, violation: Violation) {
        self.world.violation = self.world.violation.or((!holds).then_some(violation));
    }

    fn act(&mut self, action: Action) -> Option<()> {
        let Node { phase, kind, is_connected, .. } = *self.node();
        require(
            self.node().is_running() != (action == Action::Start) || phase == Phase::Announced,
        )?;
        match action {
            Action::Start => {
                require(phase == Phase::Down)?;
                let has_data = matches!(kind, Kind::Owner | Kind::Copy | Kind::Claimant);
                self.node().phase = if has_data { Phase::Claiming } else { Phase::Contending };
                self.node().data |= if has_data { 0 } else { self.world.point };
            }
            Action::Reconnect if self.scenario.faults.contains(&(0, Fault::Outage)) => {
                self.world.nodes.iter_mut().for_each(|node| node.is_connected = true);
            }
            Action::Reconnect => self.node().is_connected = true,
            Action::AcceptWrite => self.accept_write()?,
            Action::Suffer(fault) => self.suffer(fault)?,
            _ if !is_connected => return None,
            Action::Poll => self.poll(Duration::ZERO)?,
            Action::PollLater => {
                require(matches!(self.node().standing, Standing::Waiting(..)))?;
                require(self.node().has_failed || self.are_others_quiet())?;
                self.poll(INTERVAL * SILENT_INTERVALS)?;
            }
            Action::Send => self.send()?,
            Action::Advance => self.advance()?,
        }
        Some(())
    }

    /// Lets the participant of a node make a step.
    fn decide(
        &self,
        position: usize,
        role: Option<Role>,
        elapsed: Duration,
    ) -> (Participant, Decision) {
        let (world, node) = (&self.world, &self.world.nodes[position]);
        let office = match node.phase {
            Phase::Electing if self.has(Defect::SilentVoters) => Office::Silent,
            Phase::Electing => Office::LeaderlessVoter,
            _ => Office::Leader,
        };
        let role = role.unwrap_or(match node.kind {
            Kind::Release => Role::Release,
            _ if node.is_empty() => Role::Rebuild,
            _ => Role::Member(Member {
                office,
                may_be_copy: world.may_be_copy(position),
                needs_archive: !self.has(Defect::DisplacedWrites),
                stored_claim: (node.kind == Kind::Claimant).then_some(StoredClaim::Intact),
            }),
        });
        let reading = Reading {
            tenure: Some(world.tenure),
            note: world.note.as_ref(),
            has_head_changed: !node.knows_head,
            has_note_changed: !node.knows_note,
            has_failed: node.has_failed && !self.has(Defect::HiddenFailures),
            elapsed,
        };
        let cluster = (node.kind != Kind::Release).then(|| world.cluster(position).to_owned());
        let author = Author { cluster, host: String::new(), process: process(position) };
        let mut participant = node.participant.clone();
        let decision = participant.step(&author, role, &reading);
        (participant, decision)
    }

    /// Whether no other node would write to the note, however long this one waits.
    fn are_others_quiet(&self) -> bool {
        let others = self.world.nodes.iter().enumerate().filter(|(at, _)| *at != self.position);
        others.filter(|(_, node)| node.is_running() && node.is_connected).all(|(at, node)| {
            match self.signs(at) {
                Signs::Answers(_) => {
                    node.outbox.is_none()
                        && self.decide(at, None, Duration::ZERO).1.message.is_none()
                }
                Signs::Heartbeats(_) => !self.world.is_owner(at),
                Signs::None => true,
            }
        })
    }

    fn poll(&mut self, elapsed: Duration) -> Option<()> {
        require(self.node().outbox.is_none() && self.node().phase != Phase::Announced)?;
        if !matches!(self.signs(self.position), Signs::Answers(_)) {
            return self.send_heartbeat(false);
        }

        let (participant, Decision { standing, message }) =
            self.decide(self.position, None, elapsed);
        if standing == Standing::Granted && self.node().standing != Standing::Granted {
            self.check(!self.has_running_owner(), Violation::Tenure);
        }
        let node = self.node();
        node.was_refused |= matches!(standing, Standing::Refused(..));
        if node.was_refused && node.kind == Kind::Release {
            node.phase = Phase::Gone;
        }
        (node.participant, node.standing, node.outbox) = (participant, standing, message);
        (node.knows_head, node.knows_note, node.has_failed) = (true, true, false);
        Some(())
    }

    /// Whether another node has the right to keep the archive from this one.
    fn has_running_owner(&self) -> bool {
        let world = &self.world;
        let follows_stop = match &world.note {
            Some(Note::Message(message)) => message.kind == MessageKind::Stop { claimed: CURRENT },
            Some(Note::Heartbeat(last)) => last.stopped && last.claimed == CURRENT,
            None => false,
        };
        let is_contested = !world.tenure.is_released
            && (!world.is_owner(self.position) || !world.nodes[self.position].is_empty());
        let is_entitled = |(at, node): (usize, &Node)| {
            // A node that has not resumed the archive cannot void a stop, or be told from a copy.
            let is_writer = world.tenure.process == process(at);
            let must_be_writer = follows_stop || world.is_owner(self.position);
            let is_known_copy = node.participant.record.is_some();
            at != self.position
                && node.is_running()
                && node.is_connected
                && world.is_owner(at)
                && (is_writer || !(must_be_writer || is_known_copy))
        };
        is_contested && world.nodes.iter().enumerate().any(is_entitled)
    }

    fn send(&mut self) -> Option<()> {
        let mut message = self.node().outbox.take()?;
        if !self.node().knows_note {
            self.node().has_failed = true;
            return Some(());
        }
        message.mark.take_if(|_| self.has(Defect::NoMark));
        self.write_note(Note::Message(message));
        Some(())
    }

    fn send_heartbeat(&mut self, stopped: bool) -> Option<()> {
        let sends = matches!(self.signs(self.position), Signs::Heartbeats(_));
        require(sends && self.world.is_owner(self.position))?;
        let is_writer = self.world.tenure.process == process(self.position);
        self.write_note(Note::Heartbeat(Heartbeat {
            claimed: CURRENT,
            time: CURRENT,
            stopped,
            is_writer,
        }));
        Some(())
    }

    fn write_note(&mut self, note: Note) {
        self.world.note = Some(note);
        self.world.nodes.iter_mut().for_each(|node| node.knows_note = false);
        self.node().knows_note = true;
    }

    fn write_head(&mut self) {
        for node in &mut self.world.nodes {
            (node.knows_head, node.holds_head) = (false, false);
        }
        self.node().holds_head = true;
    }

    /// Names this node and its cluster in the head.
    fn claim(&mut self) {
        self.world.tenure = Tenure {
            owner: self.world.cluster(self.position),
            is_released: false,
            process: process(self.position),
            claimed: CURRENT,
            signs: self.signs(self.position),
        };
        self.world.site = Some(self.position);
        match &mut self.world.note {
            _ if self.scenario.defect == Some(Defect::LastingStop) => {}
            Some(
                Note::Message(Message { kind: MessageKind::Stop { claimed }, .. })
                | Note::Heartbeat(Heartbeat { claimed, .. }),
            ) => *claimed = FORMER,
            _ => {}
        }
        self.write_head();
        let node = self.node();
        (node.phase, node.has_unsent, node.was_refused) = (Phase::Writing, node.data != 0, false);
        node.standing = Standing::Uncontested;
    }

    /// Uses the grant of the last poll, if the head is unchanged since.
    fn use_grant(&mut self) -> Option<()> {
        let is_unconditional = self.has(Defect::UnconditionalHead);
        let node = self.node();
        require(node.standing == Standing::Granted && (node.knows_head || is_unconditional))?;
        node.standing = Standing::Uncontested;
        let was_refused = node.was_refused;
        self.check(!was_refused || self.world.tenure.is_released, Violation::Rival);
        Some(())
    }

    fn advance(&mut self) -> Option<()> {
        let Node { phase, kind, holds_head, has_unsent, data, .. } = *self.node();
        match phase {
            Phase::Contending => {
                self.use_grant()?;
                self.write_head();
                self.node().phase = Phase::Fenced;
                if kind == Kind::Release {
                    self.release();
                }
            }
            Phase::Fenced => {
                self.node().data |=
                    if self.has(Defect::NoSecondListing) { 0 } else { self.world.point };
                self.node().phase = Phase::Listed;
            }
            Phase::Listed if holds_head || self.has(Defect::UnconditionalHead) => {
                self.check(self.world.confirmed & !data == 0, Violation::Kept);
                self.claim();
            }
            Phase::Listed => self.node().phase = Phase::Contending,
            Phase::Electing => self.node().phase = Phase::Claiming,
            Phase::Claiming => {
                let is_outsider =
                    !self.world.is_owner(self.position) && !self.world.tenure.is_released;
                if is_outsider || self.world.may_be_copy(self.position) {
                    self.use_grant()?;
                }
                self.claim();
            }
            Phase::Writing if has_unsent => {
                self.upload();
                self.node().phase = Phase::Uploaded;
            }
            Phase::Writing | Phase::Uploaded if !holds_head => self.node().phase = Phase::Claiming,
            Phase::Uploaded => {
                self.world.confirmed |= data & self.world.point;
                self.node().phase = Phase::Writing;
            }
            Phase::Stopping if has_unsent && !self.has(Defect::EarlyStop) => self.upload_last(),
            Phase::Stopping => self.announce_stop()?,
            Phase::Announced if has_unsent => self.upload_last(),
            Phase::Announced => self.end(),
            Phase::Writing | Phase::Down | Phase::Gone => return None,
        }
        let World { confirmed, point, .. } = self.world;
        self.check(confirmed & !point == 0, Violation::Kept);
        Some(())
    }

    fn release(&mut self) {
        self.world.tenure.is_released = true;
        if let Some(Note::Message(message)) = &self.world.note
            && message.mark.is_some()
        {
            self.write_note(Note::Message(Message { mark: None, ..message.clone() }));
        }
        self.world.nodes.iter_mut().for_each(|node| node.was_refused = false);
        *self.node() = Node { phase: Phase::Gone, ..Node::new(Kind::Release) };
    }

    /// A late upload of a former owner extends its own timeline, until the successor has begun another.
    fn upload(&mut self) {
        let cluster = self.world.cluster(self.position);
        if [self.world.tenure.owner, self.world.timeline].contains(&cluster) {
            (self.world.timeline, self.world.point) = (cluster, self.node().data);
        }
        self.node().has_unsent = false;
    }

    /// A clean stop promises that the writes are archived, if the node held the archive when it announced the stop.
    fn upload_last(&mut self) {
        self.upload();
        if self.node().holds_head || self.node().phase == Phase::Announced {
            self.world.confirmed |= self.node().data;
        }
    }

    fn announce_stop(&mut self) -> Option<()> {
        require(self.node().outbox.is_none())?;
        match self.signs(self.position) {
            _ if self.has(Defect::NoStop) => {}
            Signs::Answers(_) => {
                let (_, decision) =
                    self.decide(self.position, Some(Role::Stopping), Duration::ZERO);
                if let Some(mut message) = decision.message {
                    message.mark.take_if(|_| self.has(Defect::NoMark));
                    self.write_note(Note::Message(message));
                }
            }
            _ => self.send_heartbeat(true).unwrap_or_default(),
        }
        self.node().phase = Phase::Announced;
        Some(())
    }

    fn accept_write(&mut self) -> Option<()> {
        let is_current_release = matches!(self.signs(self.position), Signs::Answers(_));
        let is_foreign = !self.world.is_owner(self.position) && !self.world.tenure.is_released;
        let write = 1 << self.world.writes;
        self.world.writes = self.world.writes.checked_sub(1)?;

        let node = self.node();
        require(
            matches!(node.phase, Phase::Writing | Phase::Claiming)
                && !node.standing.refuses_writes(),
        )?;
        node.data |= write;
        node.has_unsent = true;
        let knows_loss = is_current_release && is_foreign && node.knows_head;
        self.check(!knows_loss, Violation::Kept);
        Some(())
    }

    fn suffer(&mut self, fault: Fault) -> Option<()> {
        self.world.budget = self.world.budget.checked_sub(1)?;
        let Node { phase, is_connected, .. } = *self.node();
        match fault {
            Fault::Crash => self.end(),
            Fault::Reboot => {
                self.world.site.take_if(|site| *site == self.position);
                self.end();
            }
            Fault::Stop | Fault::Retire => {
                require(phase == Phase::Writing && is_connected)?;
                self.node().phase = Phase::Stopping;
            }
            Fault::Cut | Fault::Outage => {
                let nodes = self.world.nodes.iter_mut().enumerate();
                for (_, node) in
                    nodes.filter(|(at, _)| fault == Fault::Outage || *at == self.position)
                {
                    (node.is_connected, node.has_failed, node.outbox) = (false, true, None);
                }
            }
            Fault::Election => {
                require(phase == Phase::Writing)?;
                self.node().phase = Phase::Electing;
            }
            Fault::OverlapEnds => {
                require(is_connected && matches!(self.node().standing, Standing::Overlapping(..)))?;
                self.poll(INTERVAL * (OVERLAP_INTERVALS + 1))?;
            }
            Fault::MarkAges => {
                require(is_connected && phase == Phase::Writing)?;
                self.poll(INTERVAL * MARK_INTERVALS)?;
                require(self.node().outbox.as_ref().is_some_and(|message| message.mark.is_none()))?;
            }
        }
        Some(())
    }

    /// Ends the process of this node.
    fn end(&mut self) {
        let position = self.position;
        let World { tenure, note, .. } = &mut self.world;
        let mut message = match note {
            Some(Note::Message(message)) => Some(message),
            _ => None,
        };
        let processes = message.as_mut().map(|message| &mut message.author.process);
        for own in processes.into_iter().chain([&mut tenure.process]) {
            *own = if *own == process(position) { FORMER } else { *own };
        }

        let former = self.node().clone();
        let mut next = Node::new(former.kind);
        next.was_refused =
            former.was_refused || matches!(former.standing, Standing::Overlapping(..));
        if former.kind == Kind::Container {
            self.rename_cluster();
        } else if !self.has(Defect::NoRecord) {
            next.participant = Participant::new(former.participant.record);
        }
        if matches!(former.kind, Kind::Owner | Kind::Copy) {
            next.data = former.data;
        }
        if self.scenario.faults.contains(&(position, Fault::Retire)) {
            next.phase = Phase::Gone;
        }
        *self.node() = next;
    }

    /// Keeps the next container from being taken for the cluster of this one.
    fn rename_cluster(&mut self) {
        let (name, former) = CLUSTERS[self.position];
        let World { tenure, timeline, note, .. } = &mut self.world;
        for cluster in [&mut tenure.owner, timeline].into_iter().filter(|it| **it == name) {
            *cluster = former;
        }

        let Some(Note::Message(Message { kind, author, mark })) = note else { return };
        let challenged = match kind {
            MessageKind::Challenge { owner, .. } => Some(owner),
            _ => None,
        };
        let names =
            [challenged, author.cluster.as_mut(), mark.as_mut().map(|mark| &mut mark.owner)];
        for cluster in names.into_iter().flatten().filter(|it| *it == name) {
            former.clone_into(cluster);
        }
    }
}
