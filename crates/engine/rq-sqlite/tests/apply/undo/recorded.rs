//! An engine with a history in memory, which plans undos as a leader does.

use std::{
    io,
    ops::{ControlFlow, RangeInclusive},
    pin::pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use rq_history::{
    Chunk, Filter, Page, Viewer, Write, WriteId,
    document::{HistoryRequest, UndoOutcome, UndoReport, UndoRequest, WriteList},
};
use rq_sql::{Outcome, Value};
use rq_sqlite::{HistorySink, Settings, SpaceLimit, UndoError};
use rq_undo::{
    listing::{Listing, Visitor},
    plan::{Plan, Planner, Selection, UndoLimits, advice::ways},
};

use super::oracle::{Subject, UndoResult};
use crate::harness::{Engine, Item, UNLIMITED, Work, transaction, unified};

#[derive(Debug, Default)]
struct MemorySink {
    chunks: Mutex<Vec<Vec<u8>>>,
    writes: Mutex<Vec<Write>>,
}

impl HistorySink for MemorySink {
    fn accepts(&self, _application_id: u32) -> bool {
        true
    }

    fn chunk_bytes(&self) -> usize {
        100
    }

    fn store_chunk(
        &self,
        _request: usize,
        _offset: u64,
        changes: &[&[u8]],
    ) -> io::Result<Option<Chunk>> {
        let (mut chunks, bytes) = (self.chunks.lock().unwrap(), changes.concat());
        let chunk = Chunk { start: chunks.len() as u64, end: 0, length: bytes.len() as u64 };
        chunks.push(bytes);
        Ok(Some(chunk))
    }

    fn store_writes(&self, writes: Vec<Write>) {
        *self.writes.lock().unwrap() = writes;
    }
}

pub(super) struct RecordedEngine {
    leader: Engine,
    /// Applies the same entries without a history or any trial, and must have the same pages.
    follower: Engine,
    sink: Arc<MemorySink>,
    pub(super) writes: Vec<Write>,
    pub(super) limits: UndoLimits,
    /// The size of the rows in the last undo's entry.
    pub(super) logged_bytes: usize,
}

impl RecordedEngine {
    pub(super) fn new() -> Self {
        let (mut leader, sink) = (Engine::new(), Arc::new(MemorySink::default()));
        leader.parts().writer.set_history(Some(sink.clone()));
        let limits = UndoLimits::new(1 << 30, 1 << 30);
        Self { leader, follower: Engine::new(), sink, writes: Vec::new(), limits, logged_bytes: 0 }
    }

    /// Plans an undo, and commits it unless it is a dry run.
    pub(super) fn request(&mut self, request: &UndoRequest) -> UndoReport {
        let Plan { mut report, entry, .. } =
            self.plan(request).unwrap_or_else(|report| (*report).into());
        if let Some(entry) = entry {
            let mark = entry.mark.clone();
            self.logged_bytes = entry.rows.len();
            for step in &entry.first_steps {
                if let Some(rq_undo::plan::Action::Rebuild(copy)) = &step.action {
                    self.logged_bytes += copy.restored_values.len();
                }
            }
            let (id, _) = self.apply(Work::Undo(Box::new(entry)));
            self.writes
                .last_mut()
                .filter(|write| write.id == id)
                .expect("an undo is recorded")
                .undo = Some(mark);
            assert_eq!(
                self.leader.image(),
                self.follower.image(),
                "the pages differ after an undo"
            );
            (report.outcome, report.id) = (UndoOutcome::Done, Some(id));
        }
        report
    }

    pub(super) fn list_migrations(&self, limit: usize) -> WriteList {
        let request = HistoryRequest { limit, is_schema_only: true, ..HistoryRequest::default() };
        let mut listing = Listing::new(request, None, viewer(), 1 << 20);
        self.scan(&listing.filter.clone(), 1..=self.leader.next_index - 1, &mut listing);
        let migrations = listing.migrations.take().unwrap();
        let mut list = listing.finish();
        for mut search in migrations.searches(&list, self.limits.memory_bytes) {
            self.scan(&search.filter.clone(), search.range(), &mut search);
            search.finish(&mut list);
        }
        list
    }

    fn plan(&mut self, request: &UndoRequest) -> Result<Plan, Box<UndoReport>> {
        let last = self.leader.next_index - 1;
        let mut selection = Selection::new(request.clone(), None, viewer(), self.limits);
        let oldest = request.writes.ids.iter().min().map_or(1, |id| id.index);
        self.scan(&selection.filter.clone(), oldest..=last, &mut selection);
        let mut survey = selection.finish()?;
        if let Some(survey) = &mut survey {
            self.scan(&survey.filter.clone(), survey.range.clone(), survey);
        }
        let first = selection.prepare(survey.as_ref())?;
        let rejection = selection.rejected(String::new().into());
        let reject = |error| match error {
            UndoError::Rejected(message) => {
                let refusal = Some(format!("SQLite rejects the undo: {message}").into());
                Box::new(UndoReport { refusal, ..rejection.clone() })
            }
            UndoError::Local(error) => panic!("{error}"),
        };
        let writer = &mut self.leader.parts().writer;
        let schema = writer
            .schema_for_undo(&selection.creates, &selection.preview_steps())
            .map_err(reject)?;
        let mut planner = Planner::new(selection, schema);
        self.scan(&planner.filter.clone(), first..=last, &mut planner);
        Ok(self.leader.parts().writer.plan_undo(planner, last, 0).map_err(reject)?.unwrap())
    }

    fn scan<V: Visitor>(&self, filter: &Filter, range: RangeInclusive<u64>, visitor: &mut V) {
        let (first, last) = range.into_inner();
        let mut page = Page { first, last, ..Page::default() };
        for write in self.writes.iter().filter(|write| (first..=last).contains(&write.id.index)) {
            page.add(write.clone(), filter);
        }
        visitor.page(&page);
        if V::IS_BACKWARD {
            page.writes.reverse();
        }
        let chunks = self.sink.chunks.lock().unwrap();
        for write in &page.writes {
            let ControlFlow::Continue(mut wants_rows) = visitor.write(write) else { return };
            let size = |number: u64| usize::try_from(number).unwrap();
            let stored =
                write.chunks.iter().map(|chunk| &chunks[size(chunk.start)][..size(chunk.length)]);
            for bytes in stored.chain([&write.rows[..]]) {
                wants_rows = wants_rows
                    && visitor.accepts_chunk(bytes.len() as u64)
                    && visitor.rows(write, bytes).unwrap();
            }
        }
    }

    fn apply(&mut self, work: Work) -> (WriteId, Vec<Outcome>) {
        let id = WriteId::of_request(self.leader.next_index, 0);
        let item =
            Item { settings: Settings { foreign_keys: true, ..UNLIMITED }, ..Item::new(work) };
        self.follower.apply(&item);
        let outcome = self.leader.apply(&item).requests.remove(0);
        assert_eq!(outcome.error, None);
        for mut write in self.sink.writes.lock().unwrap().drain(..) {
            if let Work::Batch(requests) = &item.work {
                write.statements.push(requests[0].statements[0].sql.clone());
            }
            self.writes.push(Write { id, ..write });
        }
        (id, outcome.results.into_iter().map(|result| result.outcome).collect())
    }
}

#[test]
fn an_undo_has_a_budget_of_disk_space_in_its_trial_and_in_its_entry() {
    let mut engine = RecordedEngine::new();
    let create = ["CREATE TABLE t (x)", "INSERT INTO t VALUES (zeroblob(500000))"];
    engine.apply(Work::Batch(vec![transaction(&create)]));
    let (id, _) = engine.apply(Work::Batch(vec![transaction(&["DELETE FROM t"])]));
    let mut request = UndoRequest::default();
    request.writes.ids.push(id);
    let entry = engine.plan(&request).unwrap().entry.unwrap();

    let space = Some(SpaceLimit { node: "n".to_owned(), capacity: 0 });
    engine.leader.parts().writer.limit_trials(space.clone());
    let refusal = engine.plan(&request).err().unwrap().refusal.unwrap().message;
    assert!(crate::space::is_space_limit(&refusal), "{refusal}");
    let item = Item { space, ..Item::new(Work::Undo(Box::new(entry))) };
    let error = engine.leader.apply(&item).requests.remove(0).error.unwrap().message;
    assert!(crate::space::is_space_limit(&error), "{error}");
}

impl Subject for RecordedEngine {
    fn reset(&mut self) {
        *self = Self::new();
    }

    fn try_write(&mut self, sql: &str) -> Result<String, String> {
        let (id, mut outcomes) = self.apply(Work::Batch(vec![transaction(&[sql])]));
        match outcomes.pop() {
            Some(Outcome::Error(error)) => Err(error.message),
            _ => Ok(id.to_string()),
        }
    }

    fn try_texts(&mut self, sql: &str) -> Option<Vec<String>> {
        let Outcome::Rows(rows) = self.apply(Work::Batch(vec![unified(&[sql])])).1.pop()? else {
            return None;
        };
        let text = |row: &Vec<Value>| match &row[0] {
            Value::Text(text) => String::from_utf8_lossy(text).into_owned(),
            other => panic!("{sql} returns {other:?}"),
        };
        Some(rows.rows.iter().map(text).collect())
    }

    fn undo(&mut self, arguments: &str) -> UndoResult {
        let request = parse(arguments);
        let report = self.request(&request);
        let mut advice = Vec::new();
        if matches!(report.outcome, UndoOutcome::Refused | UndoOutcome::Conflicts) {
            let search = pin!(ways(&request, &report, async |request| Some(self.request(request))));
            let Poll::Ready(ways) = search.poll(&mut Context::from_waker(Waker::noop())) else {
                panic!("planning never waits")
            };
            for way in ways {
                let options = way.options(&UndoRequest::default()).join(" ");
                advice.push(format!("{} {options}", WriteId::list(&way.request.writes.ids)));
            }
        }
        let text =
            serde_json::to_string(&UndoReport { writes: Vec::new(), ..report.clone() }).unwrap();
        UndoResult { id: report.id.map(String::from), text, advice }
    }
}

fn viewer() -> Viewer {
    Viewer { sees_all: true, undoes_all: true, ..Viewer::default() }
}

/// Parses the arguments of `rqctl undo`.
fn parse(arguments: &str) -> UndoRequest {
    let mut request = UndoRequest::default();
    let mut words = arguments.split_whitespace().map(str::to_owned);
    while let Some(word) = words.next() {
        match word.as_str() {
            "--table" => request.writes.tables.extend(words.next()),
            "--keep-column" => request.keep_columns.extend(words.next()),
            "--as" => request.copy = words.next(),
            "--min-rows" => request.writes.min_rows = words.next().unwrap().parse().unwrap(),
            "--fill" => {
                let assignment = words.next().unwrap();
                let (column, value) = assignment.split_once('=').unwrap();
                request.fill.insert(column.to_owned(), value.to_owned());
            }
            "--set-aside" => request.set_aside = true,
            "--skip-conflicts" => request.skip_conflicts = true,
            "--dry-run" => request.dry_run = true,
            _ if word.starts_with("--confirm") => request.confirm = true,
            _ => request.writes.ids.push(word.parse().unwrap()),
        }
    }
    request
}
