//! Writes: from a client's request to a proposal and its result.
//!
//! A write is refused before anything is proposed if the node is stopping, or if there is
//! too little disk space (`disk_admission`). A request that is exactly one VACUUM, ANALYZE, REINDEX or `PRAGMA optimize` becomes
//! maintenance. VACUUM cannot run in the transaction of an entry, so a request that has it among other statements
//! becomes several entries (`parts`). Everything else goes to the batcher unchanged, which checks the
//! writes of restricted users (`grants`).

pub(crate) mod batcher;
mod claim;
pub(crate) mod damage;
pub(crate) mod disk_admission;
mod disruptive;
pub(crate) mod gate;
mod grants;
pub(crate) mod holds;
pub(crate) mod in_flight;
mod long_entry;
mod lost;
pub(crate) mod parts;
mod pipeline;
pub(crate) mod proposal;
mod revoked;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_api::error::Code;
use rq_sql::{
    Outcome, Statement,
    classify::{Kind, Target, kind},
};
use rq_sqlite::{EntryRequest, Maintenance, Mode, TimedOutcome};

use self::parts::RequestPart;
use crate::{
    Error, Request,
    base::{
        BaseLayer,
        command::tag::Tag,
        observe::{
            shapes::{Run, Shape, Shapes},
            slow_log::LoggableTexts,
        },
    },
    replication::ReplicationLayer,
    serving::{
        admission::Admission,
        hosting::WriteHooks,
        kind::KindCache,
        write::{
            batcher::Batcher,
            disk_admission::{ClusterSpace, SpaceUse},
            in_flight::{ProposalOutcome, WriteTurn},
        },
    },
    state_machine::{StateLayer, current_entry::LONG_ENTRY},
};

/// How long a write waits for a handover. Shorter than a forwarding node waits, so that the client learns *not done*.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(20);
const HANDOVER_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Accepts writes while this node is the leader.
pub(crate) struct Writes {
    pub(crate) batcher: Batcher,
    pub(crate) space: Arc<ClusterSpace>,
    pub(crate) hosting: WriteHooks,
    pub(crate) kind: KindCache,
    /// Whether the cluster still waits for its initial database to be installed.
    pub(crate) awaits_initial_database: AtomicBool,
    /// Whether the cluster may still have to record the time zone of this machine (`control/local_time.rs`).
    pub(crate) is_zone_pending: AtomicBool,
    /// Why the program has suspended all writes, if it has.
    pub(crate) refusal: Mutex<Option<String>>,

    pub(crate) admission: Arc<Admission>,
    pub(crate) shapes: Arc<Shapes>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Writes {
    /// Checks that this node may accept the write, and proposes it as one entry or several. A tagged write must
    /// fit into one entry.
    pub(crate) async fn propose(
        &self,
        mut request: Request,
        tag: Option<Tag>,
    ) -> Result<ProposalOutcome, Error> {
        // On a full disk, a delete must not be refused because of the writes after it.
        if request.is_chain && self.admit_as(|| SpaceUse::of_request(&request.statements)).is_err()
        {
            request.keep_first_write();
        }
        let mode = request.mode();
        let Request { statements, rights, transaction, mut timeout, session, .. } = request;
        let unless_changed = request.unless_changed;
        let request = EntryRequest { mode, transaction, statements };
        let unsettled = self.admission.unsettled.add();

        self.wait_for_handover(timeout).await;
        if unless_changed.is_none() && self.batcher.holds.is_held() {
            // A restore can change the kind of the database, so the checks come after the wait.
            let began = tokio::time::Instant::now();
            self.batcher.wait_for_holds(timeout).await?;
            timeout = timeout.map(|timeout| timeout.saturating_sub(began.elapsed()));
        }
        if self.state.progress.entry_running_for(LONG_ENTRY).is_some() {
            timeout = timeout.into_iter().chain(self.base.options.limits.write_wait_max).min();
        }

        let _same_kind = self.kind.transition.read().await;
        self.admit_as(|| SpaceUse::of_request(&request.statements))?;
        self.kind.admit(&request.statements)?;
        if session.is_some() {
            self.base.options.check_own_database()?;
        }

        // A conditional write passes holds, so it must not wait for the turns of writes that do not.
        let demand = self.shapes.demand(&request.statements);
        let mut turn = None;
        if unless_changed.is_none() {
            let waited = turn.insert(self.admission.write(&demand, timeout).await?).waited;
            if let Some(waited) = waited {
                timeout = timeout.map(|timeout| timeout.saturating_sub(waited));
                self.admit_as(|| SpaceUse::of_request(&request.statements))?;
            }
        }
        let turn = WriteTurn::new(demand, turn, unsettled, rights);

        self.hosting.before_write().await;
        let shapes = turn.shapes();
        let texts = self.shapes.slow.texts(&request.statements);
        let mut proposed = match parts::of(&request) {
            // Only this path checks grants. They allow nothing that would need another.
            // A chain is never split.
            _ if turn.grants().is_some() || matches!(mode, Mode::Chain { .. }) => {
                accepted(self.batcher.propose(request, tag, timeout, turn.clone()).await?)?
            }
            _ if let Some(mark) = unless_changed => {
                accepted(self.batcher.propose_unless_changed(request, tag, mark).await?)?
            }
            Some(_) if tag.is_some() => {
                return Err(Error::Refused(
                    Code::InvalidRequest,
                    "a tagged write must fit into one entry".to_owned(),
                ));
            }
            Some(parts) => self.propose_parts(&request, parts, timeout, &turn).await?,
            None => self.propose_one(request, tag, timeout, &turn).await?,
        };
        for (shape, result) in shapes.iter().zip(&mut proposed.outcome.results) {
            if let Outcome::Error(error) = &mut result.outcome {
                shape.add_advice(error);
            }
        }

        // The measured costs apply to the writes that the end of this turn admits.
        self.count(shapes, texts, &proposed.outcome.results);
        drop(turn);
        self.hosting.wait_until_visible(proposed.index).await;
        Ok(proposed)
    }

    /// Revokes an attempt and appends a barrier. The attempt is either before the returned index, or never committed.
    ///
    /// # Errors
    /// This node is not the leader of the attempt's term.
    pub(crate) async fn revoke(&self, tag: Tag) -> Result<u64, Error> {
        if self.replication.consensus.term() != tag.term || !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        self.batcher.revoke(tag).await;
        self.replication.consensus.barrier().await
    }

    /// Whether this leader will accept writes once it has copied the database, or has recorded its own upgrade.
    fn awaits_handover(&self) -> bool {
        if self.may_lead() {
            self.state.health.awaits_copy()
        } else {
            self.replication.consensus.is_alone()
        }
    }

    /// Whether this node leads, and SQL must wait for its first decision about the time zone.
    pub(crate) fn awaits_zone(&self) -> bool {
        self.is_zone_pending.load(Ordering::Relaxed) && self.replication.consensus.leads()
    }

    fn may_lead(&self) -> bool {
        self.replication.consensus.may_lead(self.base.environment.sqlite())
    }

    /// Delays a write during the handover between two versions of SQLite, and until the time zone is
    /// decided. [`Self::admit`] then decides.
    pub(crate) async fn wait_for_handover(&self, timeout: Option<Duration>) {
        let mut remaining = timeout.unwrap_or(Duration::MAX).min(HANDOVER_TIMEOUT);
        while (self.awaits_handover() || self.awaits_zone())
            && self.replication.consensus.leads()
            && !self.state.health.is_stopping()
            && remaining > HANDOVER_POLL_INTERVAL
        {
            tokio::time::sleep(HANDOVER_POLL_INTERVAL).await;
            remaining -= HANDOVER_POLL_INTERVAL;
        }
    }

    /// Checks that this node is the leader, and may accept writes now.
    pub(crate) fn admit(&self) -> Result<(), Error> {
        self.admit_as(|| SpaceUse::Grows)
    }

    /// Like [`Self::admit`], but below the limit of free space, `classify` decides: work is then
    /// admitted unless it is [`SpaceUse::Grows`].
    pub(crate) fn admit_as(&self, classify: impl FnOnce() -> SpaceUse) -> Result<(), Error> {
        self.base.options.check_own_database()?;
        self.state.health.check_writable()?;
        if !self.replication.consensus.leads() || !self.may_lead() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        self.space.admit(classify)?;
        if self.awaits_initial_database.load(Ordering::Relaxed) || self.state.health.awaits_copy() {
            return Err(Error::NotReady);
        }
        self.check_refusal()
    }

    /// Fails while the program has suspended all writes. The load of the initial database is exempt.
    pub(crate) fn check_refusal(&self) -> Result<(), Error> {
        match &*rq_sync::lock(&self.refusal) {
            Some(reason) if !self.awaits_initial_database.load(Ordering::Relaxed) => {
                Err(Error::conflict(reason.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Adds the results of statements that ran on the writer to the statistics.
    pub(crate) fn count(
        &self,
        shapes: &[Arc<Shape>],
        mut texts: LoggableTexts,
        results: &[TimedOutcome],
    ) {
        for (shape, result) in shapes.iter().zip(results) {
            let (rows, error) = match &result.outcome {
                Outcome::Rows(rows) => (rows.rows.len() as u64, None),
                Outcome::Done { rows_affected, .. } => (rows_affected.unwrap_or_default(), None),
                Outcome::Empty => (0, None),
                Outcome::Error(error) => (0, Some(error.clone())),
            };
            self.base.metrics.execution_errors.add(error.is_some().into());
            let TimedOutcome { scanned_rows, steps, elapsed, .. } = *result;
            let text = texts.take_next();
            self.shapes.count(shape, Run { rows, scanned_rows, steps, error, elapsed, text });
        }
    }

    /// Proposes a maintenance command. A VACUUM is refused if a member reports damage, or if a
    /// member has no space for it.
    pub(crate) async fn maintain(
        &self,
        maintenance: Maintenance,
        tag: Option<Tag>,
        timeout: Option<Duration>,
    ) -> Result<ProposalOutcome, Error> {
        if matches!(maintenance, Maintenance::Vacuum { .. }) {
            if let Some(node) = Box::pin(self.damaged_members()).await.first() {
                let refusal = damage::refusal_to_compact("VACUUM", node);
                return Err(Error::Request(Code::NotAuthorizedStatement, refusal));
            }
            Box::pin(self.space.check_vacuum()).await?;
        }
        self.batcher.maintain(maintenance, tag, timeout).await
    }

    async fn propose_one(
        &self,
        request: EntryRequest,
        tag: Option<Tag>,
        timeout: Option<Duration>,
        turn: &WriteTurn,
    ) -> Result<ProposalOutcome, Error> {
        let proposed = match maintenance(&request) {
            Some(maintenance) => self.maintain(maintenance, tag, timeout).await?,
            None => self.batcher.propose(request, tag, timeout, turn.clone()).await?,
        };
        accepted(proposed)
    }

    /// Proposes the parts of a request one after the other. A statement string that was split returns the result of the
    /// last part that ran; after an error its remaining parts are skipped.
    async fn propose_parts(
        &self,
        request: &EntryRequest,
        parts: Vec<RequestPart>,
        timeout: Option<Duration>,
        turn: &WriteTurn,
    ) -> Result<ProposalOutcome, Error> {
        let mut results: Vec<Option<TimedOutcome>> = vec![None; request.statements.len()];
        let mut last = None;
        for part in parts {
            let has_failed = |string: usize| {
                let result: &Option<TimedOutcome> = &results[string];
                result.as_ref().is_some_and(|result| matches!(result.outcome, Outcome::Error(_)))
            };
            let (strings, statements): (Vec<usize>, Vec<Statement>) =
                part.statements.into_iter().filter(|(string, _)| !has_failed(*string)).unzip();
            if statements.is_empty() {
                continue;
            }
            let settings = part.settings.len();
            let statements = part.settings.into_iter().chain(statements).collect();
            let part = EntryRequest { statements, ..*request };
            let proposed = match self.propose_one(part, None, timeout, turn).await {
                // The parts before it are committed, so the request as a whole is neither done nor undone.
                Err(error) if last.is_some() => {
                    return Err(Error::OutcomeUnknown(error.to_string()));
                }
                proposed => proposed?,
            };
            for (string, result) in
                strings.into_iter().zip(proposed.outcome.results.iter().skip(settings))
            {
                results[string] = Some(result.clone());
            }
            last = Some(proposed);
        }
        let mut proposed = last.ok_or_else(|| Error::internal("nothing to run"))?;
        proposed.outcome.results = results.into_iter().flatten().collect();
        Ok(proposed)
    }
}

/// Turns the failure of a whole request into an error.
fn accepted(proposed: ProposalOutcome) -> Result<ProposalOutcome, Error> {
    match proposed.outcome.error {
        Some(error) => Err(Error::of_entry(error)),
        None => Ok(proposed),
    }
}

/// The maintenance command a request consists of; `None` if it holds anything else.
fn maintenance(request: &EntryRequest) -> Option<Maintenance> {
    let [statement] = request.statements.as_slice() else { return None };
    if request.transaction || !statement.parameters.is_empty() {
        return None;
    }
    match kind(&statement.sql) {
        Kind::Vacuum { schema, into: false }
            if schema.as_deref().is_none_or(|schema| schema.eq_ignore_ascii_case("main")) =>
        {
            Some(Maintenance::Vacuum { page_size: None, auto_vacuum: None })
        }
        Kind::Analyze { target } => {
            Some(Maintenance::Analyze { target: target.as_ref().map(quoted_name) })
        }
        Kind::Reindex { target } => {
            Some(Maintenance::Reindex { target: target.as_ref().map(quoted_name) })
        }
        Kind::PragmaOptimize { schema, argument: None }
            if schema.as_deref().is_none_or(|schema| schema.eq_ignore_ascii_case("main")) =>
        {
            Some(Maintenance::Optimize)
        }
        _ => None,
    }
}

/// The target as a quoted SQL name.
fn quoted_name(target: &Target<'_>) -> String {
    match &target.schema {
        Some(schema) => format!(
            "{}.{}",
            rq_sql::quote_identifier(schema),
            rq_sql::quote_identifier(&target.name)
        ),
        None => rq_sql::quote_identifier(&target.name),
    }
}
