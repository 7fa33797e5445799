//! The shell's additional key bindings for the line editor.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Instant,
};

use rq_sync::lock;
use rq_terminal::terminal::print;
use rustyline::{
    Cmd, ConditionalEventHandler, EditMode, Editor, Event, EventContext, EventHandler, Helper,
    KeyCode, KeyEvent, Modifiers, history::History,
};

use super::{
    paste::{PasteDetector, ends_line},
    vi::{Buffer, Effect, RecallRequest, Vi},
};

/// The action requested by a key other than Enter that ended the line.
#[derive(Clone, Copy, Debug)]
pub(super) enum LineAction {
    /// Ctrl-X Ctrl-E, or `v` in vi mode: open the statement in the external editor.
    Editor,
    /// ↑: edit the statement's earlier lines. The line editor normally holds only the current line.
    LineAbove,
}

/// A request to the completer from a key other than Tab. Only the completer can rewrite the line and read the history.
pub(super) enum CompleterRequest {
    /// Shift-Tab: select the previous candidate.
    StepBack,
    /// Show this text and cursor.
    Show(Buffer),
    /// Show the entry that [`Keys::recall`] returns.
    Recall(RecallRequest),
}

/// The state shared by the prompt loop and the key handlers.
#[derive(Clone, Default)]
pub(super) struct Keys(Arc<Mutex<KeyState>>);

#[derive(Default)]
struct KeyState {
    is_continued: bool,
    action: Option<LineAction>,
    request: Option<CompleterRequest>,
    /// The line that Ctrl-C cancelled.
    cancelled: Option<String>,
    /// Whether the next line reopens the previous one, together with the lines above it.
    is_reopened: bool,
    paste: PasteDetector,
    /// The line that Enter ended, if it ended with pasted tabs.
    pasted: Option<String>,
    vi: Vi,
    cursor: Cursor,
}

/// The cursor shape, as its DECSCUSR code. It indicates the vi mode.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Cursor {
    #[default]
    Usual = 0,
    /// Command mode.
    Block = 2,
    /// Insert mode.
    Bar = 6,
}

impl KeyState {
    fn end_with(&mut self, action: LineAction) -> Cmd {
        (self.action, self.is_reopened) = (Some(action), matches!(action, LineAction::LineAbove));
        Cmd::AcceptLine
    }

    fn ask(&mut self, request: CompleterRequest) -> Cmd {
        self.request = Some(request);
        Cmd::Complete
    }

    fn show_mode(&mut self) {
        self.show(if self.vi.takes_commands() { Cursor::Block } else { Cursor::Bar });
    }

    fn show(&mut self, cursor: Cursor) {
        if std::mem::replace(&mut self.cursor, cursor) != cursor {
            // Ignore the error: if the terminal is closed, reading the line fails anyway.
            drop(print(format!("\x1b[{} q", cursor as u8).as_bytes()));
        }
    }
}

const UP: KeyEvent = KeyEvent(KeyCode::Up, Modifiers::NONE);
const CTRL_P: KeyEvent = KeyEvent(KeyCode::Char('P'), Modifiers::CTRL);
const CTRL_X: KeyEvent = KeyEvent(KeyCode::Char('X'), Modifiers::CTRL);
const SHIFT_TAB: KeyEvent = KeyEvent(KeyCode::BackTab, Modifiers::NONE);
const ALT_ENTER: KeyEvent = KeyEvent(KeyCode::Enter, Modifiers::ALT);

impl Keys {
    /// Installs the key bindings in an editor.
    pub(super) fn bind(&self, editor: &mut Editor<impl Helper, impl History>) {
        editor.bind_sequence(KeyEvent::ctrl('L'), Cmd::ClearScreen);
        for event in [Event::Any, Event::KeySeq(vec![CTRL_X, KeyEvent::ctrl('E')])] {
            editor.bind_sequence(event, EventHandler::Conditional(Box::new(self.clone())));
        }
    }

    /// Prepares for a new line, which may continue a statement and may use vi key bindings.
    pub(super) fn begin_line(&self, is_continued: bool, is_vi: bool) {
        let mut shared = self.shared();
        shared.is_continued = is_continued;
        let is_reopened = std::mem::take(&mut shared.is_reopened);
        shared.vi.begin_line(is_reopened);
        // These terminals cannot change the cursor's shape.
        let has_shapes =
            std::env::var("TERM").is_ok_and(|name| !["dumb", "linux"].contains(&&*name));
        if is_vi && has_shapes {
            shared.show_mode();
        }
    }

    /// Restores the default cursor shape.
    pub(super) fn end_line(&self) {
        self.shared().show(Cursor::Usual);
    }

    /// Returns the action that ended the last line, or `None` for Enter.
    pub(super) fn take_action(&self) -> Option<LineAction> {
        self.shared().action.take()
    }

    /// Returns the pending request to the completer, or `None` for Tab.
    pub(super) fn take_request(&self) -> Option<CompleterRequest> {
        self.shared().request.take()
    }

    /// Returns the line that Ctrl-C cancelled, or `None` if the signal came from another process.
    pub(super) fn take_cancelled(&self) -> Option<String> {
        self.shared().cancelled.take()
    }

    /// Returns the text that replaces the last line, in which pasted tabs were taken for completions.
    pub(super) fn take_pasted(&self) -> Option<String> {
        self.shared().pasted.take()
    }

    /// See [`PasteDetector::is_in_burst`].
    pub(super) fn is_in_burst(&self) -> bool {
        self.shared().paste.is_in_burst()
    }

    /// See [`Vi::recall`].
    pub(super) fn recall(
        &self,
        history: &dyn History,
        wanted: RecallRequest,
        shown: Buffer,
    ) -> Buffer {
        self.shared().vi.recall(history, wanted, shown)
    }

    /// See [`Vi::status`].
    pub(super) fn status(&self) -> Option<String> {
        self.shared().vi.status()
    }

    fn shared(&self) -> MutexGuard<'_, KeyState> {
        lock(&self.0)
    }
}

impl ConditionalEventHandler for Keys {
    fn handle(&self, event: &Event, _: u16, _: bool, context: &EventContext<'_>) -> Option<Cmd> {
        let mut shared = self.shared();
        let key = *event.get(0)?;
        let is_vi = context.mode() == EditMode::Vi;
        let effect =
            if is_vi { shared.vi.press(key, context.line(), context.pos()) } else { Effect::Usual };
        if shared.cursor != Cursor::Usual {
            shared.show_mode();
        }
        let pasted = shared.paste.press(key, context.line(), context.pos(), Instant::now());
        if let Some(line) = pasted.filter(|_| !is_vi || !shared.vi.takes_commands()) {
            if !ends_line(key) {
                return Some(shared.ask(CompleterRequest::Show(line)));
            }
            shared.pasted = Some(line.text);
        }
        let is_up = match effect {
            Effect::Usual => key == UP || key == CTRL_P,
            Effect::Recall(wanted) => wanted.is_up(),
            _ => false,
        };
        if is_up && shared.is_continued && !context.line()[..context.pos()].contains('\n') {
            return Some(shared.end_with(LineAction::LineAbove));
        }
        shared.request = None;
        if key == KeyEvent::ctrl('C') {
            shared.cancelled = Some(context.line().to_owned());
        }
        Some(match (effect, key) {
            (Effect::Run(command), _) => command,
            (Effect::Show(buffer), _) => shared.ask(CompleterRequest::Show(buffer)),
            (Effect::Recall(wanted), _) => shared.ask(CompleterRequest::Recall(wanted)),
            (Effect::Edit, _) => shared.end_with(LineAction::Editor),
            (Effect::Usual, CTRL_X) if event.get(1).is_some() => {
                shared.end_with(LineAction::Editor)
            }
            (Effect::Usual, ALT_ENTER) => Cmd::Newline,
            (Effect::Usual, SHIFT_TAB) => shared.ask(CompleterRequest::StepBack),
            (Effect::Usual, _) => return None,
        })
    }
}
