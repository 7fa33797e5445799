//! Surveys a script before it runs, together with the files that it reads.
//!
//! The result is a [`ScriptPlan`]. It only says where a transaction should begin early, and what is refused at once:
//! each statement is still checked when it runs, so a file that changes in between does no harm.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    fs::File,
    io::{self, Read, Seek as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rq_api::params::Params;
use rq_client::Statement;
use rq_command::foreign_keys::refusal;
use rq_sql::{
    foreign_keys::Review,
    script::{Carryover, Plan, Reason, Refusal, Survey},
};
use rq_terminal::{
    failure::{Exit, Failure},
    results::{first_column_texts, first_rows},
};

use crate::{
    catalog::CommandId,
    reading::{Delivery, PART_BYTES, ScriptEnd, ScriptReader, refused_at_start, unreadable},
    script::{Item, ItemKind, Place},
    session::{ScriptKnowledge, ScriptPlan},
    shell::Shell,
    steps,
    words::{expand_home, path_of, split_words},
};

/// The maximum nesting depth of scripts.
pub(crate) const DEPTH_MAX: usize = 32;

/// The steps of a script, with those of the scripts that it includes.
pub(crate) struct Forecast<'a> {
    steps: Vec<Step<'a>>,
    is_by_line: bool,
    /// How much more text may be included, or imported.
    bytes_left: u64,
    /// Whether the imports are too large for one transaction.
    has_large_import: bool,
    /// The names of the files to which results are written, and whether a program may write any other file.
    written_files: BTreeSet<PathBuf>,
    runs_programs: bool,
}

enum Step<'a> {
    /// An item of the script with this name.
    Item(Arc<str>, Cow<'a, Item>),
    /// The start of a script whose steps follow.
    Included,
    /// The start of a script that cannot be read ahead.
    Unknown,
}

impl<'a> Forecast<'a> {
    /// With `is_by_line`, every `;` is optional.
    pub(crate) fn new(is_by_line: bool) -> Self {
        Self {
            steps: Vec::new(),
            is_by_line,
            bytes_left: PART_BYTES as u64,
            has_large_import: false,
            written_files: BTreeSet::new(),
            runs_programs: false,
        }
    }

    /// Adds a script from the command line.
    pub(crate) fn add_text(&mut self, text: &str) {
        self.include("", io::Cursor::new(text.to_owned()), None, 0);
    }

    /// Adds a file, which a script in `directory` may have named.
    pub(crate) fn add_file(&mut self, path: &Path, directory: Option<&Path>, depth: usize) {
        let path = find_script(path, directory);
        let may_change = self.runs_programs
            || path.file_name().is_some_and(|name| self.written_files.contains(Path::new(name)));
        let length = path.metadata().ok().filter(std::fs::Metadata::is_file).map(|file| file.len());
        let bytes_left = length.and_then(|length| self.bytes_left.checked_sub(length.max(1)));
        if let Some(bytes_left) = bytes_left
            && !(may_change || path == Path::new("-") || depth >= DEPTH_MAX)
            && let Ok(file) = File::open(&path)
        {
            self.bytes_left = bytes_left;
            self.include(&path.display().to_string(), file, path.parent(), depth);
        } else {
            self.steps.push(Step::Unknown);
        }
    }

    /// Adds items of the script with this name.
    pub(crate) fn add_items(
        &mut self,
        name: &str,
        items: impl IntoIterator<Item = Cow<'a, Item>>,
        directory: Option<&Path>,
        depth: usize,
    ) {
        let name = Arc::<str>::from(name);
        for item in items {
            match item.command() {
                Some((CommandId::Read, arguments)) if !arguments.contains('|') => {
                    self.add_file(
                        Path::new(&path_of(arguments).unwrap_or_default()),
                        directory,
                        depth + 1,
                    );
                    continue;
                }
                Some((CommandId::Import, arguments)) => self.add_import(arguments),
                Some((
                    CommandId::Once | CommandId::Output | CommandId::Tee | CommandId::Dump,
                    arguments,
                )) => {
                    self.runs_programs |= arguments.contains('|');
                    let path = PathBuf::from(path_of(arguments).unwrap_or_default());
                    self.written_files.extend(path.file_name().map(PathBuf::from));
                }
                Some((CommandId::Shell, _)) => self.runs_programs = true,
                _ => {}
            }
            self.steps.push(Step::Item(Arc::clone(&name), item));
        }
    }

    /// Adds a script if all of it can be read. The run itself reports any error.
    fn include(
        &mut self,
        name: &str,
        source: impl Read + Send + 'static,
        directory: Option<&Path>,
        depth: usize,
    ) {
        let reader = ScriptReader::open(name, source, Delivery::Stored, self.is_by_line);
        let part = reader.ok().and_then(|(mut reader, _)| reader.next_part(Duration::MAX));
        match part.filter(|part| matches!(part.end, Some(ScriptEnd::Complete))) {
            Some(part) => {
                self.steps.push(Step::Included);
                self.add_items(name, part.items.into_iter().map(Cow::Owned), directory, depth);
            }
            None => self.steps.push(Step::Unknown),
        }
    }

    fn add_import(&mut self, arguments: &str) {
        let words = split_words(arguments).unwrap_or_default();
        let files = words.iter().filter_map(|word| Path::new(&expand_home(word)).metadata().ok());
        let bytes = files.map(|file| file.len()).sum();
        self.has_large_import |= bytes > self.bytes_left;
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
    }

    fn items(&self) -> impl Iterator<Item = &Item> {
        self.steps.iter().filter_map(|step| match step {
            Step::Item(_, item) => Some(&**item),
            Step::Included | Step::Unknown => None,
        })
    }

    /// Surveys the steps up to the first `.exit`. Also returns whether the effects of all of them are known.
    fn survey(&self, mut survey: Survey) -> (Plan, bool) {
        let mut is_predictable = true;
        for step in &self.steps {
            let Step::Item(_, item) = step else {
                survey.add_command("");
                if matches!(step, Step::Unknown) {
                    is_predictable = false;
                    survey.lose_track_of_schema();
                }
                continue;
            };
            match item.command() {
                None if item.kind == ItemKind::Statement => survey.add(&item.text),
                None => survey.add_command(""),
                Some((CommandId::Exit, _)) => break,
                Some((command, _)) if steps::needs_commit(item) => {
                    survey.add_commit();
                    if steps::may_change_schema(command)
                        || matches!(command, CommandId::Read | CommandId::Query)
                    {
                        is_predictable = false;
                        survey.lose_track_of_schema();
                    }
                }
                Some((command, arguments)) => {
                    survey.add_command(&steps::as_statement(command, arguments));
                }
            }
        }
        (survey.finish(), is_predictable)
    }
}

/// How much of its script a forecast covers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    /// Whether nothing of the script has run yet.
    pub(crate) has_start: bool,
    /// Whether nothing of it follows.
    pub(crate) has_end: bool,
    /// Whether no other script can follow either.
    pub(crate) is_all_input: bool,
}

impl Shell {
    /// Makes the plan for the next steps.
    ///
    /// # Errors
    /// They begin a script, and one of them is refused.
    pub(crate) fn plan_script(
        &mut self,
        forecast: &Forecast<'_>,
        extent: Extent,
    ) -> Result<(), Failure> {
        let statements = forecast.items().filter(|item| item.kind == ItemKind::Statement);
        let texts: Vec<_> = statements.map(|item| item.text.as_str()).collect();
        let (review, mut schema_failure) = match self.review_ahead(&texts) {
            Ok(review) => (review, None),
            Err(failure) => (None, Some(failure)),
        };
        let changes_cluster = |item: &Item| matches!(item.command(), Some((CommandId::Connect, _)));
        schema_failure.take_if(|_| forecast.items().any(changes_cluster));

        if forecast.items().any(|item| Carryover::needs_tables_without_rowid(&item.text)) {
            self.find_tables_without_rowid();
        }
        let survey =
            Survey::new(review, self.session.carryover.clone(), self.session.transaction_start());
        let (Plan { mut spans, refusal: refused, review: whole }, is_predictable) =
            forecast.survey(survey);

        if extent.has_start
            && self.options.stops_on_error
            && let Some((step, refused)) = refused
        {
            return Err(refused_step(&forecast.steps[step], &refused));
        }

        // An import may fill a table that the script has not created.
        let has_import =
            forecast.items().any(|item| matches!(item.command(), Some((CommandId::Import, _))));
        let is_dump = whole.as_ref().is_some_and(Review::is_dump)
            && is_predictable
            && extent.has_end
            && !has_import;
        let state = &mut self.session.foreign_keys;
        state.script = if is_dump { ScriptKnowledge::Dump } else { ScriptKnowledge::Known };
        if let Some((review, whole)) = state.review.as_mut().zip(whole) {
            review.expect(&whole);
        }

        spans.retain(|span| {
            !(forecast.has_large_import && matches!(span.reason, Reason::Reload(_)))
        });
        let steps = forecast.steps.iter().enumerate();
        self.scripts.plan = ScriptPlan {
            spans: spans.into(),
            included: steps
                .filter(|(_, step)| matches!(step, Step::Included))
                .map(|(number, _)| number)
                .collect(),
            steps_begun: 0,
            is_complete: extent.is_all_input
                && !forecast.steps.iter().any(|step| matches!(step, Step::Unknown)),
            schema_failure,
        };
        Ok(())
    }

    /// Looks up the tables whose inserts do not set `last_insert_rowid()`. If the user may not read that list, the node
    /// refuses a write whose transaction begins too late.
    fn find_tables_without_rowid(&mut self) {
        let query = [Statement::new(Carryover::WITHOUT_ROWID_QUERY)];
        let params = Params::default();
        let received = self.connection.wait(self.connection.client().query(&query, &params));
        if let Ok(rows) = received.and_then(first_rows) {
            self.session.carryover.add_tables_without_rowid(first_column_texts(rows));
        }
    }

    /// A copy of the review for statements that are read ahead, if they need one.
    fn review_ahead(&mut self, texts: &[&str]) -> Result<Option<Review>, Failure> {
        // The statements of an open transaction may change what these do.
        if self.session.transaction.as_ref().is_some_and(|open| !open.statements.is_empty()) {
            return Ok(None);
        }
        Ok(self.review_for(texts)?.cloned())
    }

    /// Reads a file that has several parts to its end, and rewinds it. It may be refused there, or turn out to be a dump.
    ///
    /// # Errors
    /// The file is refused.
    pub(crate) fn survey_large_file(&mut self, name: &str, mut file: &File) -> Result<(), Failure> {
        if !file.metadata().is_ok_and(|file| file.is_file() && file.len() > PART_BYTES as u64) {
            return Ok(());
        }
        let failed = |error| unreadable(name, 1, &error);
        let start = file.stream_position().map_err(failed)?;
        let source = file.try_clone().map_err(failed)?;
        let (mut reader, _) =
            ScriptReader::open(name, source, Delivery::Stored, self.invocation.is_rqlite)?;

        let mut whole = None;
        let mut is_first = true;
        while let Some(part) = reader.next_part(Duration::MAX) {
            let statements = part.items.iter().filter(|item| item.kind == ItemKind::Statement);
            let texts: Vec<_> = statements.map(|item| item.text.as_str()).collect();
            if std::mem::take(&mut is_first) {
                // The plan of the first part reads the schema again, and keeps any failure.
                whole = self.review_ahead(&texts).ok().flatten();
            }
            whole.take_if(|whole| !whole.may_become_dump() || whole.has_own_pragma());
            whole.iter_mut().for_each(|whole| texts.iter().for_each(|text| whole.add(text)));
            match part.end {
                None => {}
                Some(ScriptEnd::Refused(reason)) => return Err(refused_at_start(&reason)),
                // The run itself reports any other error.
                Some(_) => break,
            }
        }

        if let Some((review, whole)) =
            self.session.foreign_keys.review.as_mut().zip(whole.filter(Review::is_dump))
        {
            review.expect(&whole);
        }
        file.seek(io::SeekFrom::Start(start)).map(drop).map_err(failed)
    }
}

/// The file that a script in `directory` means. It may be beside that script, so that scripts work from any directory.
pub(crate) fn find_script(path: &Path, directory: Option<&Path>) -> PathBuf {
    let beside = directory.map(|directory| directory.join(path));
    beside.filter(|beside| !path.exists() && beside.exists()).unwrap_or_else(|| path.to_owned())
}

fn refused_step(step: &Step<'_>, refused: &Refusal) -> Failure {
    let Failure { exit, mut message } = match refused {
        Refusal::Undecided(undecided) => refusal(undecided),
        Refusal::Lost(need) => Failure::new(
            Exit::Usage,
            format!(
                "this needs {need}, which ends with its transaction. Something in between needs a commit, as VACUUM, \
                 PRAGMA foreign_keys, .shell and .dump do; move that, or repeat what this needs after it"
            ),
        ),
    };
    if let Step::Item(script, item) = step {
        message = Place { script: Arc::clone(script), line: item.line }.before(message);
    }
    Failure::new(exit, format!("{message}. Nothing in this script was run"))
}
