//! What the screen shows, and how samples and keys change it. No I/O.

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

use clap::ValueEnum as _;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use rq_admin::{
    cli::StatementOrder,
    commands::activity::{
        sample::{Operation, Sample, Traffic},
        statements,
    },
};
use rq_api::bodies::StatementCounts;
use rq_terminal::failure::Failure;

/// The period over which statements are added up.
pub(super) const WINDOW: Duration = Duration::from_secs(10);

/// The result of a request.
pub(super) enum Update {
    Sample(Box<Sample>),
    Unreachable(String),
    Plan { sql: String, plan: Result<Vec<String>, Failure> },
    Notice(String),
}

/// What a key asks for.
pub(super) enum Action {
    Quit,
    Explain(String),
    Cancel(Box<Operation>),
}

/// What the screen shows until the next key.
pub(super) enum Dialog {
    Plan {
        sql: String,
        lines: Vec<String>,
    },
    /// The question holds its operation, because the list changes while the user reads.
    Cancel(Box<Operation>),
    Notice(String),
}

/// The selected row, which stays selected when the order changes.
#[derive(Clone, PartialEq, Eq)]
enum Selection {
    Statement(String),
    Operation(String),
}

pub(super) struct State {
    pub(super) sample: Sample,
    pub(super) sampled_at: Instant,
    /// Why `sample` is out of date.
    pub(super) outage: Option<String>,
    pub(super) previous_traffic: BTreeMap<String, Traffic>,
    /// What ran between consecutive samples, within the window.
    increases: VecDeque<(Instant, Vec<StatementCounts>)>,
    /// The statements as they are listed.
    pub(super) statements: Vec<StatementCounts>,
    pub(super) order: StatementOrder,
    /// Whether statements are counted since the nodes started.
    pub(super) shows_totals: bool,
    selection: Option<Selection>,
    pub(super) dialog: Option<Dialog>,
    may_cancel: bool,
}

impl State {
    pub(super) fn new(sample: Sample, may_cancel: bool) -> Self {
        Self {
            sample,
            sampled_at: Instant::now(),
            outage: None,
            previous_traffic: BTreeMap::new(),
            increases: VecDeque::new(),
            statements: Vec::new(),
            order: StatementOrder::default(),
            shows_totals: false,
            selection: None,
            dialog: None,
            may_cancel,
        }
    }

    pub(super) fn update(&mut self, update: Update) {
        match update {
            Update::Sample(sample) => {
                let previous = std::mem::replace(&mut self.sample, *sample);
                self.sampled_at = Instant::now();
                self.increases.retain(|(time, _)| time.elapsed() < WINDOW);
                for (node, later) in &self.sample.statements {
                    let earlier = previous.statements.get(node).filter(|_| self.outage.is_none());
                    self.increases.extend(
                        earlier
                            .map(|earlier| (Instant::now(), statements::increase(earlier, later))),
                    );
                }
                (self.previous_traffic, self.outage) = (previous.traffic, None);
                self.rank();
            }
            Update::Unreachable(message) => self.outage = Some(message),
            Update::Plan { sql: explained, plan } => {
                if let Some(Dialog::Plan { sql, lines }) = &mut self.dialog
                    && *sql == explained
                {
                    *lines = match plan {
                        Ok(plan) if plan.is_empty() => {
                            vec!["The statement searches no table.".to_owned()]
                        }
                        Ok(plan) => plan,
                        Err(failure) => vec![format!(
                            "There is no plan for this text, which may be shortened: {}",
                            failure.message
                        )],
                    };
                }
            }
            Update::Notice(text) => {
                self.dialog.get_or_insert(Dialog::Notice(text));
            }
        }
    }

    pub(super) fn press(&mut self, key: KeyEvent) -> Option<Action> {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return matches!(key.code, KeyCode::Char('c' | 'd')).then_some(Action::Quit);
        }
        match self.dialog.take() {
            Some(Dialog::Cancel(operation)) => {
                return matches!(key.code, KeyCode::Char('y' | 'Y'))
                    .then_some(Action::Cancel(operation));
            }
            Some(Dialog::Plan { .. }) => return None,
            Some(Dialog::Notice(_)) | None => {}
        }
        let row = self.selected_row();
        let operation =
            row.checked_sub(self.statements.len()).and_then(|row| self.sample.operations.get(row));
        match key.code {
            KeyCode::Char('q') | KeyCode::Esc => return Some(Action::Quit),
            KeyCode::Up | KeyCode::Char('k') => self.select(row.saturating_sub(1)),
            KeyCode::Down | KeyCode::Char('j') => self.select(row + 1),
            KeyCode::Tab => {
                self.select(if operation.is_some() { 0 } else { self.statements.len() });
            }
            KeyCode::Char('s') => {
                self.order = StatementOrder::value_variants()
                    .get(self.order as usize + 1)
                    .copied()
                    .unwrap_or_default();
            }
            KeyCode::Char('t') => self.shows_totals = !self.shows_totals,
            KeyCode::Enter | KeyCode::Char('p') => {
                let sql = self
                    .statements
                    .get(row)
                    .map(|counts| &counts.sql)
                    .or(operation.map(|operation| &operation.sql))?;
                self.dialog = Some(Dialog::Plan {
                    sql: sql.clone(),
                    lines: vec!["Waiting for the plan…".to_owned()],
                });
                return Some(Action::Explain(sql.clone()));
            }
            KeyCode::Char('c') => {
                self.dialog = Some(match operation.or(self.sample.operations.first()) {
                    Some(operation) if self.may_cancel => {
                        Dialog::Cancel(Box::new(operation.clone()))
                    }
                    Some(_) => Dialog::Notice("Nothing is cancelled with --dry-run".to_owned()),
                    None => Dialog::Notice(
                        "There is no running statement or open transaction to cancel".to_owned(),
                    ),
                });
            }
            _ => {}
        }
        self.rank();
        None
    }

    /// The position of the selection among the statements, which are followed by the operations.
    pub(super) fn selected_row(&self) -> usize {
        self.selection
            .as_ref()
            .and_then(|selection| self.rows().position(|row| row == *selection))
            .unwrap_or_default()
    }

    fn select(&mut self, row: usize) {
        let selection = self.rows().take(row + 1).last();
        self.selection = selection;
    }

    fn rows(&self) -> impl Iterator<Item = Selection> {
        let statements =
            self.statements.iter().map(|counts| Selection::Statement(counts.sql.clone()));
        statements.chain(
            self.sample
                .operations
                .iter()
                .map(|operation| Selection::Operation(operation.name.clone())),
        )
    }

    fn rank(&mut self) {
        self.statements = if self.shows_totals {
            statements::ranked(self.sample.statements.values().flatten(), self.order)
        } else {
            statements::ranked(self.increases.iter().flat_map(|(_, counts)| counts), self.order)
        };
    }
}
