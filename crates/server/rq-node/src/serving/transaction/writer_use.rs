//! Keeps one transaction from occupying the leader's writer: reports and interrupts its statement, and adds up its revalidations.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sql::Rights;
use rq_sqlite::CancelFlag;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Impairment,
    base::observe::{
        clients::Client,
        shapes::{Shape, abbreviate},
    },
    state_machine::progress::SLOW_ENTRY,
};

/// The maximum number of transactions whose revalidation time is remembered.
const TRANSACTIONS_MAX: usize = 256;
/// A revalidation that takes less is not counted.
const NEGLIGIBLE: Duration = Duration::from_millis(1);

/// Tracks the running call of a transaction on the writer, and each transaction's revalidation time.
#[derive(Debug, Default)]
pub(crate) struct WriterUse {
    latest: Mutex<Option<WriterCall>>,
    /// The total time for which each transaction was revalidated, least recent first.
    revalidations: Mutex<VecDeque<(u64, Duration)>>,
    /// The rights of the last call that has reached the writer.
    rights: Mutex<Option<Rights>>,
}

/// A call that uses the writer, or has used it.
#[derive(Debug)]
struct WriterCall {
    transaction: u64,
    user: Option<String>,
    statement: Option<Arc<Shape>>,
    since: Instant,
    /// Interrupts the call, and is also set when the call has ended.
    cancel: CancelFlag,
}

/// A statement of an open transaction that runs on the leader, while other writes wait.
#[derive(Clone, Debug)]
pub struct RunningDryRun {
    /// The ID of the transaction.
    pub transaction: u64,
    /// How long the statement has run.
    pub time: Duration,
    /// The beginning of the statement, without its values.
    pub sql: Option<String>,
    /// The user who began the transaction.
    pub user: Option<String>,
}

/// Interrupts a call when dropped, because nobody waits for it any more.
pub(super) struct InterruptOnDrop(pub(super) CancelFlag);

impl WriterUse {
    /// Registers a call that is about to use the writer.
    pub(super) fn begin(
        &self,
        transaction: u64,
        user: Option<String>,
        statement: Option<Arc<Shape>>,
    ) -> InterruptOnDrop {
        let (since, cancel) = (Instant::now(), CancelFlag::new());
        let interrupter = InterruptOnDrop(cancel.clone());
        *lock(&self.latest) = Some(WriterCall { transaction, user, statement, since, cancel });
        interrupter
    }

    /// The running call, if it has run for at least `minimum`.
    pub(crate) fn running_for(&self, minimum: Duration) -> Option<RunningDryRun> {
        let latest = lock(&self.latest);
        let call = latest.as_ref().filter(|call| !call.cancel.is_cancelled())?;
        let time = call.since.elapsed();
        (time >= minimum).then(|| RunningDryRun {
            transaction: call.transaction,
            time,
            sql: call.statement.as_ref().map(|shape| abbreviate(&shape.sql)),
            user: call.user.clone(),
        })
    }

    /// The running call, if it is slow enough to report.
    pub(crate) fn impairment(&self) -> Option<Impairment> {
        self.running_for(SLOW_ENTRY).map(|call| Impairment::SlowTransaction {
            id: call.transaction,
            seconds: call.time.as_secs(),
            statement: call.sql,
            client: Client { user: call.user, address: None }.to_string(),
        })
    }

    /// Interrupts the call of this transaction, if one is running.
    pub(super) fn interrupt(&self, id: u64) {
        if let Some(call) = lock(&self.latest).take_if(|it| it.transaction == id) {
            call.cancel.cancel();
        }
    }

    /// Records the rights of a call that has the writer, and returns whether the previous call had others.
    pub(super) fn have_rights_changed(&self, rights: &Rights) -> bool {
        lock(&self.rights).replace(rights.clone()).as_ref() != Some(rights)
    }

    /// The total time for which this transaction has been revalidated.
    pub(super) fn revalidation_time(&self, id: u64) -> Duration {
        let times = lock(&self.revalidations);
        times.iter().find(|(known, _)| *known == id).map(|(_, time)| *time).unwrap_or_default()
    }

    pub(super) fn add_revalidation(&self, id: u64, time: Duration) {
        if time < NEGLIGIBLE {
            return;
        }
        let total = self.revalidation_time(id) + time;
        let mut times = lock(&self.revalidations);
        times.retain(|(known, _)| *known != id);
        if times.len() == TRANSACTIONS_MAX {
            times.pop_front();
        }
        times.push_back((id, total));
    }
}

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
