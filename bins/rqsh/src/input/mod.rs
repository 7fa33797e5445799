//! The interactive prompt, with history, completion and syntax highlighting.

mod complete;
mod highlight;
mod keys;
mod menu;
mod paste;
mod search;
mod vi;
mod window;

use std::{
    borrow::Cow,
    cell::{Cell, RefCell},
    env,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use rq_terminal::{
    failure::{Exit, Failure},
    modes::PromptGuard,
};
use rustyline::{
    Changeset, Config, Context, Editor, Helper,
    completion::{Completer, Pair},
    config::{ColorMode, CompletionType, Configurer as _, EditMode},
    error::ReadlineError,
    highlight::{CmdKind, Highlighter},
    hint::{Hint, Hinter, HistoryHinter},
    history::MemHistory,
    line_buffer::LineBuffer,
    validate::{ValidationContext, ValidationResult, Validator},
};

use self::{
    complete::{CursorContext, complete, variables},
    keys::{CompleterRequest, Keys, LineAction},
    menu::Menu,
    search::SharedHistory,
    vi::Buffer,
    window::Window,
};
use crate::{
    catalog,
    commands::edit::edited,
    history,
    output::width,
    schema::SharedSchema,
    script::{Item, ItemKind, ONCE_FOR_STATEMENT, ScriptParser},
    shell::{Shell, report},
};

/// In vi mode, Escape is a key of its own if no other key follows within this time.
const ESCAPE_MS: u16 = 30;

/// The line editor, with the shell's helper and history.
type LineEditor = Editor<EditorHelper, SharedHistory>;

/// Shown at the first Ctrl-D in an open transaction.
const OPEN_TRANSACTION_WARNING: &str =
    "a transaction is open: COMMIT commits its statements, Ctrl-D again exits and discards them";

/// Reads a line, which has the `initial` text before and after the cursor.
fn read_line(
    editor: &mut LineEditor,
    prompt: &str,
    initial: (&str, &str),
) -> rustyline::Result<String> {
    /// The editor turns on bracketed paste.
    const BRACKETED_PASTE_OFF: &str = "\x1b[?2004l";
    let _guard = PromptGuard::begin(BRACKETED_PASTE_OFF);
    editor.readline_with_initial(prompt, initial)
}

/// Reads and runs the user's input until the user exits.
///
/// # Errors
/// The terminal cannot be read.
pub(crate) fn run(shell: &mut Shell) -> Result<(), Failure> {
    let keys = Keys::default();
    let mut editor = open(shell, &keys).map_err(gone)?;
    let mut history = None;
    let mut script = ScriptParser::new(shell.invocation.is_rqlite);
    let mut typed = String::new();
    // The initial text of the next line, before and after the cursor.
    let mut begun = (String::new(), String::new());
    let mut was_warned = false;
    // The number of consecutive Ctrl-C presses.
    let mut interrupts = 0;
    while shell.scripts.exit_code.is_none() {
        sync_history(&mut editor, shell, &mut history)?;
        prepare(&mut editor, shell, &typed);
        let (left, right) = std::mem::take(&mut begun);
        keys.begin_line(!script.is_idle(), shell.options.has_vi_keys);
        let line = read_line(&mut editor, &prompt(shell, &script), (&left, &right));
        keys.end_line();
        let line = match line {
            Ok(line) => keys.take_pasted().unwrap_or(line),
            Err(ReadlineError::Interrupted) => {
                interrupts += 1;
                if interrupts == 2 {
                    shell.say("type .exit or press Ctrl-D to exit");
                }
                let text = cancelled_input(&std::mem::take(&mut typed), keys.take_cancelled());
                remember(&mut editor, history.as_deref(), &text);
                script = ScriptParser::new(shell.invocation.is_rqlite);
                continue;
            }
            Err(ReadlineError::Eof) if !was_warned && has_unsent(shell) => {
                shell.say(OPEN_TRANSACTION_WARNING);
                was_warned = true;
                continue;
            }
            Err(ReadlineError::Eof) => {
                if !typed.is_empty() {
                    shell.say("the unfinished statement was discarded");
                }
                break;
            }
            Err(error) => return Err(gone(error)),
        };
        (interrupts, was_warned) = (0, false);
        if let Some(action) = keys.take_action() {
            begun = reopen(action, &script.take_unfinished(), &std::mem::take(&mut typed), &line);
            continue;
        }
        if let Some((above, command)) = script.misplaced_command(&line) {
            above.lines().for_each(|line| drop(script.push(line)));
            typed.push_str(above);
            if run_misplaced(shell, command, &mut script, &mut typed).is_break() {
                break;
            }
            continue;
        }
        let items = script.push_typed(&line);
        typed.push_str(&line);
        typed.push('\n');
        let is_open = !script.is_idle();
        if !is_open {
            remember(&mut editor, history.as_deref(), &std::mem::take(&mut typed));
        }
        if run_items(shell, &items, is_open).is_break() && is_open {
            remember(&mut editor, history.as_deref(), &std::mem::take(&mut typed));
            script = ScriptParser::new(shell.invocation.is_rqlite);
        }
    }
    // Report a transaction that is still open at the end of the session.
    if let Err(failure) = shell.end_of_input() {
        report(&failure);
    }
    Ok(())
}

/// Adds a statement to the history and writes it immediately, so that it survives a closed terminal. A repeated
/// statement gets a new timestamp in the file.
fn remember(editor: &mut LineEditor, path: Option<&Path>, text: &str) {
    let text = text.trim_end();
    // Keep even statements that are not stored in the file: otherwise ↑ and Enter would run an earlier statement
    // instead.
    if text.starts_with(|first: char| !first.is_whitespace()) {
        drop(editor.add_history_entry(text));
    }
    if let Some(path) = path {
        history::record(path, text);
    }
}

/// Returns what the history keeps after Ctrl-C: multi-line input, so that the user can correct it. It is kept whole or
/// not at all, since a fragment may lack its WHERE.
fn cancelled_input(typed: &str, last_line: Option<String>) -> String {
    let text = last_line.map(|line| format!("{typed}{line}"));
    text.filter(|text| text.contains('\n')).unwrap_or_default()
}

/// Handles a dot command typed inside an unfinished statement. Only `.exit` and `.edit` work there.
fn run_misplaced(
    shell: &mut Shell,
    command: &str,
    script: &mut ScriptParser,
    typed: &mut String,
) -> ControlFlow<()> {
    if catalog::means(command, "exit") {
        shell.say("the unfinished statement was discarded");
        return ControlFlow::Break(());
    }
    if catalog::means(command, "edit") {
        std::mem::take(typed).trim_end().clone_into(&mut shell.last.text);
        *script = ScriptParser::new(shell.invocation.is_rqlite);
        let edit = Item { kind: ItemKind::Command, text: ".edit".to_owned(), line: 1 };
        _ = run_items(shell, &[(edit, false)], false);
    } else {
        shell.say(&format!(
            "{command} is a command, but the statement above is not complete: end it with ; or discard it with Ctrl-C"
        ));
    }
    ControlFlow::Continue(())
}

/// Whether exiting would discard the statements of a transaction.
fn has_unsent(shell: &Shell) -> bool {
    shell
        .session
        .transaction
        .as_ref()
        .is_some_and(|open| !open.statements.is_empty() && !open.is_outcome_unknown)
}

/// Returns the text to put back at the prompt, before and after the cursor. `open` holds the earlier lines of the
/// statement.
fn reopen(action: LineAction, open: &str, typed: &str, line: &str) -> (String, String) {
    // Preserve the leading space that keeps a statement out of the history.
    let space = if typed.starts_with(' ') { " " } else { "" };
    match action {
        LineAction::Editor => (in_editor(format!("{space}{open}{line}")), String::new()),
        LineAction::LineAbove => {
            (format!("{space}{}", open.strip_suffix('\n').unwrap_or(open)), format!("\n{line}"))
        }
    }
}

/// Runs a typed item, in line mode if it ended with `\G`.
fn run_typed(shell: &mut Shell, item: &Item, is_vertical: bool) -> Result<(), Failure> {
    let usual = is_vertical
        .then(|| std::mem::replace(&mut shell.options.style.mode, crate::output::mode::Mode::Line));
    let done = shell.run(item);
    shell.options.style.mode = usual.unwrap_or(shell.options.style.mode);
    done
}

/// Updates the editor with the shell's current state.
fn prepare(editor: &mut LineEditor, shell: &Shell, typed: &str) {
    if let Some(assistant) = editor.helper_mut() {
        assistant.menu.take();
        assistant.is_ending.set(false);
        assistant.parameters = shell.session.parameters.keys().cloned().collect();
        assistant.nodes = shell.connection.member_names();
        typed.clone_into(&mut assistant.before);
        assistant.is_production = shell.access.production().is_some();
    }
    let keys = if shell.options.has_vi_keys { EditMode::Vi } else { EditMode::Emacs };
    editor.set_edit_mode(keys);
    if shell.options.has_vi_keys {
        editor.set_keyseq_timeout(Some(ESCAPE_MS));
    }
}

/// Opens a text in the editor. The result returns to the prompt for review before it runs.
fn in_editor(text: String) -> String {
    match edited(&text) {
        Ok(changed) => changed.map_or(text, |changed| changed.trim_end().to_owned()),
        Err(failure) => {
            report(&failure);
            text
        }
    }
}

/// Loads the history of the current profile, which `.connect` may have changed, and adds text from the external editor.
fn sync_history(
    editor: &mut LineEditor,
    shell: &mut Shell,
    current: &mut Option<PathBuf>,
) -> Result<(), Failure> {
    let path = history::path(shell.access.settings.profile.as_deref());
    if path != *current {
        editor.clear_history().map_err(gone)?;
        if let Some(path) = &path {
            editor.load_history(path).map_err(gone)?;
        }
        *current = path;
    }
    if let Some(written) = shell.last.edited.take() {
        remember(editor, current.as_deref(), &written);
    }
    Ok(())
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to map_err")]
fn gone(error: ReadlineError) -> Failure {
    Failure::new(Exit::Failed, format!("cannot read from the terminal: {error}"))
}

fn open(shell: &Shell, keys: &Keys) -> rustyline::Result<LineEditor> {
    let config = Config::builder()
        .completion_type(CompletionType::List)
        .auto_add_history(false)
        // The highlighter is needed even without colours, because it selects the visible part of the text.
        .color_mode(ColorMode::Forced)
        .max_history_size(history::ENTRIES_MAX)?
        .build();
    let history = SharedHistory::new(MemHistory::with_config(&config));
    let mut editor = LineEditor::with_history(config, history)?;
    let has_colours = env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    keys.bind(&mut editor);
    editor.set_helper(Some(EditorHelper {
        keys: keys.clone(),
        menu: RefCell::default(),
        rewritten: Cell::new(None),
        schema: shell.schema.clone(),
        nodes: Vec::new(),
        parameters: Vec::new(),
        before: String::new(),
        hinter: HistoryHinter::new(),
        is_production: false,
        has_colours,
        prompt_width: Cell::new(0),
        search: RefCell::default(),
        is_ending: Cell::new(false),
        needs_redraw: Cell::new(false),
    }));
    Ok(editor)
}

/// Runs items until one fails. `is_open` means that an unfinished statement follows them.
fn run_items(shell: &mut Shell, items: &[(Item, bool)], is_open: bool) -> ControlFlow<()> {
    for (index, (item, is_vertical)) in items.iter().enumerate() {
        rq_terminal::signals::forget();
        let done = run_typed(shell, item, *is_vertical);
        // The file of `\g FILE` applies to this statement only, even if it returned no result.
        if items[..index]
            .last()
            .is_some_and(|(before, _)| before.text.starts_with(ONCE_FOR_STATEMENT))
        {
            shell.target.abandon_file();
        }
        if let Err(failure) = &done {
            report(failure);
        }
        if shell.scripts.exit_code.is_some() {
            break;
        }
        if done.is_err() || shell.connection.is_interrupted() {
            // Skip the rest of the line: it may depend on the item that failed.
            if index + 1 < items.len() || is_open {
                shell.say("the rest of the input was not run; ↑ recalls all of it");
            }
            return ControlFlow::Break(());
        }
    }
    ControlFlow::Continue(())
}

/// Returns the main prompt, or a continuation prompt that shows what the unfinished statement needs.
fn prompt(shell: &Shell, script: &ScriptParser) -> String {
    let prompt = shell.prompt(&shell.options.prompt).unwrap_or_else(|_| "> ".to_owned());
    if script.is_idle() {
        return prompt;
    }
    let width = prompt.chars().count();
    format!("{:>width$}", format!("{}> ", script.waits_for()))
}

/// Provides completion, hints and highlighting to the line editor.
struct EditorHelper {
    keys: Keys,
    menu: RefCell<Option<Menu>>,
    /// The text that replaces the whole line when the line editor applies the next completion.
    rewritten: Cell<Option<Buffer>>,
    schema: SharedSchema,
    /// The node IDs of the members.
    nodes: Vec<String>,
    /// The names of the parameters that have values.
    parameters: Vec<String>,
    /// The earlier lines of the statement.
    before: String,
    hinter: HistoryHinter,
    /// Whether the profile is marked as production, which turns the prompt red.
    is_production: bool,
    has_colours: bool,
    /// The width of the prompt that was drawn last.
    prompt_width: Cell<usize>,
    /// That prompt, if it belongs to a history search.
    search: RefCell<Option<String>>,
    /// Whether this is the line's final redraw.
    is_ending: Cell<bool>,
    /// Whether characters were appended without highlighting since the last redraw.
    needs_redraw: Cell<bool>,
}

impl EditorHelper {
    /// Returns a dummy completion that makes the editor replace the whole line with `buffer`.
    fn rewrite(&self, buffer: Buffer) -> (usize, Vec<Pair>) {
        self.rewritten.set(Some(buffer));
        (0, vec![Pair { display: String::new(), replacement: String::new() }])
    }

    fn window(&self) -> Window {
        let (rows, columns) = console::Term::stdout().size();
        let [rows, columns] = [rows, columns].map(|count| usize::from(count).max(2));
        Window { rows, columns, prompt: self.prompt_width.get() }
    }
}

impl Helper for EditorHelper {}

impl Validator for EditorHelper {
    fn validate(&self, _: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        // An empty message makes the editor redraw the line that it accepts.
        Ok(ValidationResult::Valid(self.needs_redraw.take().then(String::new)))
    }
}

impl Completer for EditorHelper {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        position: usize,
        context: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        let is_backward = match self.keys.take_request() {
            None => false,
            Some(CompleterRequest::StepBack) => true,
            Some(CompleterRequest::Show(buffer)) => return Ok(self.rewrite(buffer)),
            Some(CompleterRequest::Recall(wanted)) => {
                let shown = Buffer { text: line.to_owned(), cursor: position };
                return Ok(self.rewrite(self.keys.recall(context.history(), wanted, shown)));
            }
        };
        let (line, after) = line.split_at(position);
        let mut menu = self.menu.borrow_mut();
        if let Some(menu) = menu.as_mut().filter(|menu| menu.is_for(line)) {
            menu.step(is_backward);
            return Ok(menu.replacement());
        }
        let typed = CursorContext { before: &self.before, line, after };
        let (begin, completions) = variables(&self.parameters, line)
            .unwrap_or_else(|| complete(&self.schema.get(), &self.nodes, typed));
        if completions.len() < 2 {
            return Ok((begin, completions));
        }
        Ok(menu.insert(Menu::open(line, begin, completions)).replacement())
    }

    fn update(&self, line: &mut LineBuffer, start: usize, chosen: &str, changes: &mut Changeset) {
        match self.rewritten.take() {
            None => line.replace(start..line.pos(), chosen, changes),
            Some(Buffer { text, cursor }) if text == line.as_str() => line.set_pos(cursor),
            Some(Buffer { text, cursor }) => line.update(&text, cursor, changes),
        }
    }
}

/// The hint shown after the typed text.
enum HintText {
    /// The rest of a matching history entry, which → accepts, and the part of it that fits on the screen.
    Rest { whole: String, shown: String },
    /// Display-only lines below the input.
    Below(String),
}

impl Hint for HintText {
    fn display(&self) -> &str {
        let (Self::Rest { shown: text, .. } | Self::Below(text)) = self;
        text
    }

    fn completion(&self) -> Option<&str> {
        if let Self::Rest { whole, .. } = self { Some(whole) } else { None }
    }
}

impl Hinter for EditorHelper {
    type Hint = HintText;

    fn hint(&self, line: &str, position: usize, context: &Context<'_>) -> Option<HintText> {
        if let Some(status) = self.keys.status() {
            let window = self.window();
            let status = console::truncate_str(&status, window.columns - 1, "…");
            return (window.free_rows(line, position) > 0)
                .then(|| HintText::Below(format!("\n{status}")));
        }
        let mut menu = self.menu.borrow_mut();
        menu.take_if(|menu| !menu.is_for(&line[..position]));
        if let Some(menu) = &*menu {
            let window = self.window();
            let drawn = menu.draw(window.columns);
            // More rows would push the cursor off the screen.
            let fits = drawn.matches('\n').count() <= window.free_rows(line, position);
            return fits.then_some(HintText::Below(drawn));
        }
        // For a multi-line statement, hint only the rest of the current line.
        let hint = self.hinter.hint(line, position, context)?;
        let whole = hint.lines().next().filter(|hint| !hint.is_empty())?.to_owned();
        let shown = console::truncate_str(&whole, self.window().columns, "…").into_owned();
        Some(HintText::Rest { whole, shown })
    }
}

impl Highlighter for EditorHelper {
    fn highlight<'l>(&self, line: &'l str, position: usize) -> Cow<'l, str> {
        self.needs_redraw.set(false);

        // The final redraw prints the whole text, so that it ends up in the terminal's scrollback.
        let is_last = self.is_ending.get() && position == line.len();
        let window = self.window();
        let part = window.visible(line, position).filter(|_| !is_last);
        let part = part.unwrap_or(0..line.len());
        let (hidden, shown) = (&line[..part.start], &line[part.clone()]);
        let no_prompt = if hidden.is_empty() { "" } else { "\r\x1b[K" };
        let shown = if self.has_colours {
            let before = format!("{}{hidden}", self.before);
            highlight::colour(&before, shown, position.saturating_sub(part.start))
        } else {
            shown.to_owned()
        };
        // If the search prompt has scrolled off the screen, draw it on the last row.
        let search = self.search.take().filter(|_| !hidden.is_empty());
        let search = search.map(|search| {
            let search = console::truncate_str(&search, window.columns, "");
            format!("\x1b7\x1b[{}H\x1b[K{search}\x1b8", window.rows)
        });
        format!("{no_prompt}{shown}{}", search.unwrap_or_default()).into()
    }

    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(
        &'s self,
        prompt: &'p str,
        default: bool,
    ) -> Cow<'b, str> {
        self.prompt_width.set(width(prompt));
        self.search.replace((!default).then(|| prompt.to_owned()));
        let colour = if self.is_production { "1;31" } else { "1" };
        if self.has_colours {
            format!("\x1b[{colour}m{prompt}\x1b[0m").into()
        } else {
            prompt.into()
        }
    }

    fn highlight_hint<'h>(&self, hint: &'h str) -> Cow<'h, str> {
        if self.has_colours { format!("\x1b[2m{hint}\x1b[0m").into() } else { hint.into() }
    }

    fn highlight_char(&self, line: &str, position: usize, kind: CmdKind) -> bool {
        self.is_ending.set(kind == CmdKind::ForcedRefresh);
        // Redrawing for each character of a paste would take quadratic time.
        if kind == CmdKind::Other && position == line.len() && self.keys.is_in_burst() {
            self.needs_redraw.set(true);
            return false;
        }
        self.has_colours || self.window().visible(line, position).is_some()
    }
}
