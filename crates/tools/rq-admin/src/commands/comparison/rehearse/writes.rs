//! Finds the writes of a period in the history: on the copy to plan their undo, and on the real
//! cluster to name those that have changed its schema.

use rq_client::Client;
use rq_command::Context;
use rq_history::{
    WriteId,
    document::{Criteria, UndoOutcome, UndoRequest, WriteDocument},
};
use rq_recovery::commands::restore::objects::definitions_of_cluster;
use rq_sql::{
    schema::{ObjectChange, SchemaObject},
    split::statements,
    token::{Token, tokens},
};
use rq_terminal::failure::Failure;

use crate::{
    cli::HistoryList,
    commands::history::{fetch_writes, plan_undo},
};

/// The number of writes in one response.
const PAGE_WRITES: usize = 1000;

/// A moment in a history.
pub(super) struct HistoryMark {
    newest: Option<WriteId>,
    /// Whether the node records no history.
    pub(super) is_disabled: bool,
}

impl HistoryMark {
    pub(super) async fn take(client: &Client) -> Result<Self, Failure> {
        let list =
            fetch_writes(client, &Criteria::default(), &HistoryList::default(), ("limit", 1))
                .await?;
        Ok(Self {
            newest: list.writes.first().map(|write| write.id),
            is_disabled: list.is_history_disabled(),
        })
    }

    /// The IDs of the later writes that meet a condition, oldest first.
    async fn later_writes(
        &self,
        client: &Client,
        condition: impl Fn(&WriteDocument) -> bool,
    ) -> Result<Vec<WriteId>, Failure> {
        let (mut ids, mut criteria) = (Vec::new(), Criteria::default());
        loop {
            let page =
                fetch_writes(client, &criteria, &HistoryList::default(), ("limit", PAGE_WRITES))
                    .await?;
            let later =
                page.writes.iter().filter(|write| Some(write.id) > self.newest && condition(write));
            ids.extend(later.map(|write| write.id));
            criteria.before = page.writes.last().map(|write| write.id);
            if !page.more || criteria.before <= self.newest {
                ids.reverse();
                return Ok(ids);
            }
        }
    }

    /// Plans the undo of all later writes. Returns the reason if the undo would not succeed.
    pub(super) async fn undo_obstacle(
        &self,
        context: &Context,
        client: &Client,
    ) -> Result<Option<String>, Failure> {
        let ids = self.later_writes(client, |_| true).await?;
        if ids.is_empty() {
            return Ok(Some("the history has not recorded the migration".to_owned()));
        }
        let request = UndoRequest {
            writes: Criteria { ids, ..Criteria::default() },
            ..UndoRequest::default()
        };
        let report = plan_undo(context, client, request).await?;
        if report.outcome == UndoOutcome::Planned {
            return Ok(None);
        }
        let refusal = report.refusal.as_ref();
        let cause = refusal.map(|refusal| refusal.obstacle.as_deref().unwrap_or(&refusal.message));
        let mut reasons = Vec::from_iter(cause.map(str::to_owned));
        reasons.extend(report.schema_conflicts.into_iter().map(|conflict| conflict.reason));
        reasons.extend(report.conflicts.into_iter().map(|conflict| conflict.reason));
        reasons.extend(report.hidden.into_iter().chain(report.warnings));
        // The ID before the cause, and the advice on further lines, apply only to the copy.
        let reason = reasons.first().and_then(|reason| reason.lines().next());
        let reason = reason.unwrap_or("the history has nothing to revert");
        Ok(Some(reason.to_owned()))
    }
}

/// The real cluster before the migration. A part is missing if the user's permissions or the
/// cluster's version do not provide it.
pub(super) struct SchemaWatch {
    client: Client,
    schema: Option<Vec<SchemaObject>>,
    mark: Option<HistoryMark>,
}

/// A change of the real cluster's schema during the rehearsal.
pub(super) struct ClusterChange {
    /// The type and name of each changed object, if they are known.
    pub(super) objects: Vec<String>,
    /// The writes, if they are known.
    pub(super) writes: Vec<WriteId>,
}

impl SchemaWatch {
    pub(super) async fn start(client: Client) -> Self {
        let mark = HistoryMark::take(&client).await.ok().filter(|mark| !mark.is_disabled);
        Self { schema: definitions_of_cluster(&client).await.ok(), mark, client }
    }

    pub(super) async fn change(&self) -> Result<Option<ClusterChange>, Failure> {
        let mut objects = Vec::new();
        if let Some(before) = &self.schema {
            let after = definitions_of_cluster(&self.client).await?;
            for change in ObjectChange::in_text(before, &after) {
                objects.push(format!("{} {}", change.object().kind, change.object().name));
            }
            if objects.is_empty() {
                return Ok(None);
            }
        }
        let mut writes = Vec::new();
        if let Some(mark) = &self.mark {
            // The history shortens statements, so a note may be the only trace of a known change.
            let is_cause = |write: &WriteDocument| {
                changes_schema(write) || (!objects.is_empty() && !write.notes.is_empty())
            };
            match mark.later_writes(&self.client, is_cause).await {
                Err(failure) if objects.is_empty() => return Err(failure),
                result => writes = result.unwrap_or_default(),
            }
        }
        let has_changed = !objects.is_empty() || !writes.is_empty();
        Ok(has_changed.then_some(ClusterChange { objects, writes }))
    }
}

fn changes_schema(write: &WriteDocument) -> bool {
    write.statements.iter().flat_map(|sql| statements(sql)).any(|statement| {
        let verb = tokens(statement.text).find(Token::is_significant);
        verb.is_some_and(|verb| ["CREATE", "ALTER", "DROP"].iter().any(|word| verb.is_word(word)))
    })
}

impl ClusterChange {
    pub(super) fn describe(&self, context: &Context) -> String {
        let mut text = "the schema of the REAL cluster changed during the rehearsal".to_owned();
        if !self.objects.is_empty() {
            text += &format!(" ({})", self.objects.join(", "));
        }
        let ids: Vec<_> = self.writes.iter().map(WriteId::to_string).collect();
        if let Some(first) = ids.first() {
            let noun = if ids.len() == 1 { "write" } else { "writes" };
            let command = context.command(&["history", "show", first]);
            text += &format!(", in {noun} {}; for details, run: {command}", ids.join(" "));
        }
        text
    }
}
