//! The keys that the shell adds to those of the line editor.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rq_terminal::terminal::print;
use rustyline::{
    Cmd, ConditionalEventHandler, EditMode, Event, EventContext, EventHandler, InputMode, KeyCode,
    KeyEvent, Modifiers,
};

use super::Lines;

/// Why a key other than Enter has ended the line.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wish {
    /// Ctrl-X Ctrl-E, or vi's `v`: the statement is to go to an editor.
    Editor,
    /// ↑: the earlier lines of the statement are to be changed. The line editor has one line of it at a time.
    LineAbove,
}

/// What the prompt and the keys tell each other.
#[derive(Clone, Default)]
pub(super) struct Keys(Arc<Mutex<Shared>>);

#[derive(Default)]
struct Shared {
    is_continued: bool,
    wish: Option<Wish>,
    /// Whether Shift-Tab, and not Tab, asks for a completion.
    is_backward: bool,
    cursor: Cursor,
}

/// The shape of the cursor, by its number for the terminal. It shows which mode the keys of vi are in.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Cursor {
    #[default]
    Usual = 0,
    /// Keys are commands.
    Block = 2,
    /// Keys are inserted.
    Bar = 6,
}

impl Shared {
    fn show(&mut self, cursor: Cursor) {
        if std::mem::replace(&mut self.cursor, cursor) != cursor {
            // A terminal that is gone ends the line anyway.
            drop(print(format!("\x1b[{} q", cursor as u8).as_bytes()));
        }
    }
}

/// The cursor for the mode that a key of vi leads to. The line editor tells only which mode a key has met.
fn cursor_after(key: KeyEvent, mode: InputMode) -> Cursor {
    let inserts = match key {
        KeyEvent(KeyCode::Esc, _) => false,
        _ if mode != InputMode::Command => true,
        KeyEvent(KeyCode::Char(key), Modifiers::NONE) => "aAcCiIRsS".contains(key),
        _ => key == KeyEvent::ctrl('R') || key == KeyEvent::ctrl('S'),
    };
    if inserts { Cursor::Bar } else { Cursor::Block }
}

const UP: KeyEvent = KeyEvent(KeyCode::Up, Modifiers::NONE);
const VI_UP: KeyEvent = KeyEvent(KeyCode::Char('k'), Modifiers::NONE);
const VI_EDIT: KeyEvent = KeyEvent(KeyCode::Char('v'), Modifiers::NONE);
const CTRL_P: KeyEvent = KeyEvent(KeyCode::Char('P'), Modifiers::CTRL);
const CTRL_X: KeyEvent = KeyEvent(KeyCode::Char('X'), Modifiers::CTRL);
const SHIFT_TAB: KeyEvent = KeyEvent(KeyCode::BackTab, Modifiers::NONE);
const ALT_ENTER: KeyEvent = KeyEvent(KeyCode::Enter, Modifiers::ALT);

impl Keys {
    /// Adds them to an editor.
    pub(super) fn bind(&self, editor: &mut Lines) {
        editor.bind_sequence(KeyEvent::ctrl('L'), Cmd::ClearScreen);
        for event in [Event::Any, Event::KeySeq(vec![CTRL_X, KeyEvent::ctrl('E')])] {
            editor.bind_sequence(event, EventHandler::Conditional(Box::new(self.clone())));
        }
    }

    /// Says whether the next line continues a statement, and whether it has the keys of vi.
    pub(super) fn begin_line(&self, is_continued: bool, is_vi: bool) {
        let mut shared = self.shared();
        shared.is_continued = is_continued;
        // These terminals cannot change the cursor's shape.
        let has_shapes =
            std::env::var("TERM").is_ok_and(|name| !["dumb", "linux"].contains(&&*name));
        shared.show(if is_vi && has_shapes { Cursor::Bar } else { Cursor::Usual });
    }

    /// Gives the terminal its cursor back.
    pub(super) fn end_line(&self) {
        self.shared().show(Cursor::Usual);
    }

    /// Says why the last line has ended, unless by Enter.
    pub(super) fn take_wish(&self) -> Option<Wish> {
        self.shared().wish.take()
    }

    /// Says whether Shift-Tab has asked for this completion.
    pub(super) fn take_backward(&self) -> bool {
        std::mem::take(&mut self.shared().is_backward)
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ConditionalEventHandler for Keys {
    fn handle(&self, event: &Event, _: u16, _: bool, context: &EventContext<'_>) -> Option<Cmd> {
        let mut shared = self.shared();
        let key = *event.get(0)?;
        if shared.cursor != Cursor::Usual {
            shared.show(cursor_after(key, context.input_mode()));
        }
        let is_vi = context.mode() == EditMode::Vi;
        let is_command = is_vi && context.input_mode() == InputMode::Command;
        let is_up = key == UP || key == CTRL_P || is_command && key == VI_UP;
        shared.wish = Some(match key {
            // With the keys of vi, this is Escape and then Enter.
            ALT_ENTER => return Some(if is_vi { Cmd::AcceptLine } else { Cmd::Newline }),
            SHIFT_TAB => {
                shared.is_backward = true;
                return Some(Cmd::Complete);
            }
            CTRL_X if event.get(1).is_some() => Wish::Editor,
            VI_EDIT if is_command => Wish::Editor,
            _ if is_up
                && shared.is_continued
                && !context.line()[..context.pos()].contains('\n') =>
            {
                Wish::LineAbove
            }
            _ => return None,
        });
        Some(Cmd::AcceptLine)
    }
}
