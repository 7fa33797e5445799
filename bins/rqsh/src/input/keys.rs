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
}

const UP: KeyEvent = KeyEvent(KeyCode::Up, Modifiers::NONE);
const VI_UP: KeyEvent = KeyEvent(KeyCode::Char('k'), Modifiers::NONE);
const ALT_ENTER: KeyEvent = KeyEvent(KeyCode::Enter, Modifiers::ALT);

impl Keys {
    /// Adds them to an editor.
    pub(super) fn bind(editor: &mut Lines) -> Self {
        let keys = Self::default();
        let single = [UP, KeyEvent::ctrl('P'), VI_UP, ALT_ENTER].map(|key| vec![key]);
        for sequence in single.into_iter().chain([vec![KeyEvent::ctrl('X'), KeyEvent::ctrl('E')]]) {
            editor.bind_sequence(
                Event::KeySeq(sequence),
                EventHandler::Conditional(Box::new(keys.clone())),
            );
        }
        keys
    }

    /// Says whether the next line continues a statement.
    pub(super) fn set_continued(&self, is_continued: bool) {
        self.shared().is_continued = is_continued;
    }

    /// Says why the last line has ended, unless by Enter.
    pub(super) fn take_wish(&self) -> Option<Wish> {
        self.shared().wish.take()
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
            key if key == KeyEvent::ctrl('X') => Wish::Editor,
            VI_UP if !is_vi || context.input_mode() != InputMode::Command => return None,
            _ if shared.is_continued && is_at_top => Wish::LineAbove,
            _ => return None,
        });
        Some(Cmd::AcceptLine)
    }
}
