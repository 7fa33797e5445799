//! The keys that the shell adds to those of the line editor.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustyline::{
    Cmd, ConditionalEventHandler, EditMode, Event, EventContext, EventHandler, InputMode, KeyCode,
    KeyEvent, Modifiers,
};

use super::Lines;

/// Why a key other than Enter has ended the line.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wish {
    /// Ctrl-X Ctrl-E: the statement is to go to an editor.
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
}

const UP: KeyEvent = KeyEvent(KeyCode::Up, Modifiers::NONE);
const VI_UP: KeyEvent = KeyEvent(KeyCode::Char('k'), Modifiers::NONE);
const VI_SEARCH: KeyEvent = KeyEvent(KeyCode::Char('/'), Modifiers::NONE);
const SHIFT_TAB: KeyEvent = KeyEvent(KeyCode::BackTab, Modifiers::NONE);
const ALT_ENTER: KeyEvent = KeyEvent(KeyCode::Enter, Modifiers::ALT);

impl Keys {
    /// Adds them to an editor.
    pub(super) fn bind(&self, editor: &mut Lines) {
        editor.bind_sequence(KeyEvent::ctrl('L'), Cmd::ClearScreen);
        let single =
            [UP, KeyEvent::ctrl('P'), VI_UP, VI_SEARCH, ALT_ENTER, SHIFT_TAB].map(|key| vec![key]);
        for sequence in single.into_iter().chain([vec![KeyEvent::ctrl('X'), KeyEvent::ctrl('E')]]) {
            editor.bind_sequence(
                Event::KeySeq(sequence),
                EventHandler::Conditional(Box::new(self.clone())),
            );
        }
    }

    /// Says whether the next line continues a statement.
    pub(super) fn set_continued(&self, is_continued: bool) {
        self.shared().is_continued = is_continued;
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
        let is_at_top = !context.line()[..context.pos()].contains('\n');
        let is_vi = context.mode() == EditMode::Vi;
        shared.wish = Some(match *event.get(0)? {
            // With the keys of vi, this is Escape and then Enter.
            ALT_ENTER => return Some(if is_vi { Cmd::AcceptLine } else { Cmd::Newline }),
            SHIFT_TAB => {
                shared.is_backward = true;
                return Some(Cmd::Complete);
            }
            key if key == KeyEvent::ctrl('X') => Wish::Editor,
            VI_UP | VI_SEARCH if !is_vi || context.input_mode() != InputMode::Command => {
                return None;
            }
            VI_SEARCH => return Some(Cmd::ReverseSearchHistory),
            _ if shared.is_continued && is_at_top => Wish::LineAbove,
            _ => return None,
        });
        Some(Cmd::AcceptLine)
    }
}
