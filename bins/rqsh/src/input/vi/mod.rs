//! The keys of vi: its modes, undo, `.` and the search of the history.
//!
//! The line editor has a command mode of its own, but it lacks text objects, `/` and `%`, and cannot be extended: its
//! operators read their motion past all key bindings. Whoever is used to vi types `ciw` or `di'` in every other statement. So
//! the line editor stays in its insert mode, and this module takes the keys of command mode.

mod command;
mod edit;
mod motion;
#[cfg(test)]
mod tests;

use rustyline::{Cmd, KeyCode, KeyEvent, Modifiers, Movement, history::SearchDirection};

pub(super) use self::edit::Buffer;
use self::{command::Command, edit::Registers};

/// What the line editor is to do for a key.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// What it does without vi.
    Usual,
    /// One of its own commands.
    Run(Cmd),
    /// Show this text and cursor.
    Show(Buffer),
    /// Show the next entry of the history that contains this text.
    Find(String, SearchDirection),
    /// Open the statement in an editor.
    Edit,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Mode {
    #[default]
    Insert,
    Replace,
    Command,
    /// The line editor searches the history, after `/` or `?`.
    Search,
}

/// The last change, for `.`.
struct Change {
    command: Command,
    /// What was typed after it, up to Escape.
    inserted: String,
}

/// The state of vi. Only the registers, the last change and the pattern outlast a line.
#[derive(Default)]
pub(super) struct Vi {
    mode: Mode,
    /// The keys of an unfinished command.
    pending: String,
    registers: Registers,
    /// The text before each change.
    undo: Vec<Buffer>,
    last: Option<Change>,
    /// Where the insertion of the last change began, while it goes on.
    inserting: Option<usize>,
    pattern: String,
}

impl Vi {
    /// Every line begins in insert mode.
    pub(super) fn begin_line(&mut self) {
        (self.mode, self.pending, self.undo, self.inserting) = Default::default();
    }

    pub(super) fn takes_commands(&self) -> bool {
        self.mode == Mode::Command
    }

    /// Takes a key that was pressed while the line editor had this text and cursor.
    pub(super) fn press(&mut self, key: KeyEvent, text: &str, cursor: usize) -> Effect {
        let buffer = || Buffer { text: text.to_owned(), cursor };
        match (self.mode, key) {
            (Mode::Search, _) => self.search(key),
            (Mode::Command, KeyEvent(KeyCode::Char(key), Modifiers::NONE)) => {
                self.command(key, buffer())
            }
            // A terminal sends Alt and a key in the same way as Escape and that key.
            (_, KeyEvent(KeyCode::Char(key), Modifiers::ALT)) => {
                let cursor = self.escape(text, cursor);
                self.command(key, Buffer { cursor, ..buffer() })
            }
            (_, KeyEvent(KeyCode::Esc, _)) => {
                // As a move, it also ends a search with Ctrl-R.
                let steps = u16::from(self.escape(text, cursor) < cursor);
                Effect::Run(Cmd::Move(Movement::BackwardChar(steps)))
            }
            (Mode::Replace, KeyEvent(KeyCode::Char(key), Modifiers::NONE)) => {
                let mut buffer = buffer();
                buffer.overwrite(&key.to_string());
                Effect::Show(buffer)
            }
            (Mode::Command, KeyEvent(KeyCode::Backspace, _)) => self.command('h', buffer()),
            (Mode::Command, KeyEvent(KeyCode::Tab | KeyCode::BackTab, _)) => Effect::Run(Cmd::Noop),
            _ => {
                self.pending.clear();
                if key == KeyEvent::ctrl('R') {
                    self.mode = Mode::Insert;
                }
                Effect::Usual
            }
        }
    }

    /// Enters command mode, and returns the new position of the cursor.
    fn escape(&mut self, text: &str, cursor: usize) -> usize {
        self.pending.clear();
        if std::mem::replace(&mut self.mode, Mode::Command) == Mode::Command {
            return cursor;
        }
        if let (Some(start), Some(last)) = (self.inserting.take(), &mut self.last) {
            text.get(start..cursor).unwrap_or_default().clone_into(&mut last.inserted);
        }
        motion::step(text, cursor, 'h').unwrap_or(cursor)
    }

    /// Follows the line editor's search. Enter ends it and runs nothing.
    fn search(&mut self, key: KeyEvent) -> Effect {
        match key {
            KeyEvent(KeyCode::Char(key), Modifiers::NONE) => self.pattern.push(key),
            KeyEvent(KeyCode::Backspace, _) => drop(self.pattern.pop()),
            _ if key == KeyEvent::ctrl('R') || key == KeyEvent::ctrl('S') => {}
            _ => {
                self.mode = Mode::Command;
                return match key {
                    KeyEvent(KeyCode::Enter, Modifiers::NONE) => {
                        Effect::Run(Cmd::Move(Movement::BeginningOfBuffer))
                    }
                    KeyEvent(KeyCode::Esc, _) | KeyEvent(_, Modifiers::ALT) => {
                        Effect::Run(Cmd::Abort)
                    }
                    _ => Effect::Usual,
                };
            }
        }
        Effect::Usual
    }

    /// Takes a key of command mode.
    fn command(&mut self, key: char, mut buffer: Buffer) -> Effect {
        self.pending.push(key);
        buffer.clamp();
        let Some(command) = Command::parse(&self.pending) else { return Effect::Show(buffer) };
        self.pending.clear();
        let lines = u16::try_from(command.times()).unwrap_or(1);
        match command.operator.unwrap_or(command.key) {
            'k' | '-' => return Effect::Run(Cmd::LineUpOrPreviousHistory(lines)),
            'j' | '+' => return Effect::Run(Cmd::LineDownOrNextHistory(lines)),
            'v' => return Effect::Edit,
            'n' => return Effect::Find(self.pattern.clone(), SearchDirection::Reverse),
            'N' => return Effect::Find(self.pattern.clone(), SearchDirection::Forward),
            '/' | '?' => {
                (self.mode, self.pattern) = (Mode::Search, String::new());
                return Effect::Run(Cmd::ReverseSearchHistory);
            }
            'u' => (0..command.times()).for_each(|_| self.undo(&mut buffer)),
            '.' => self.repeat(command.count, &mut buffer),
            _ => drop(self.change(command, &mut buffer)),
        }
        if self.takes_commands() {
            buffer.clamp();
        }
        Effect::Show(buffer)
    }

    /// Carries out a command, and records it for `u` and `.` unless it only moves or yanks.
    fn change(&mut self, command: Command, buffer: &mut Buffer) -> Option<()> {
        let before = buffer.clone();
        self.registers.apply(command, buffer)?;
        self.mode = match command.operator.unwrap_or(command.key) {
            'c' | 'i' | 'I' | 'a' | 'A' | 'o' | 'O' => Mode::Insert,
            'R' => Mode::Replace,
            _ if before.text == buffer.text => return Some(()),
            _ => Mode::Command,
        };
        self.inserting = (!self.takes_commands()).then_some(buffer.cursor);
        self.last = Some(Change { command, inserted: String::new() });
        self.undo.push(before);
        Some(())
    }

    fn repeat(&mut self, count: Option<usize>, buffer: &mut Buffer) {
        let Some(last) = &self.last else { return };
        let inserted = last.inserted.clone();
        self.change(Command { count: count.or(last.command.count), ..last.command }, buffer);
        match self.mode {
            Mode::Insert => buffer.replace(buffer.cursor..buffer.cursor, &inserted),
            Mode::Replace => buffer.overwrite(&inserted),
            Mode::Command | Mode::Search => {}
        }
        buffer.cursor = self.escape(&buffer.text, buffer.cursor);
    }

    fn undo(&mut self, buffer: &mut Buffer) {
        // An insertion of nothing is no step.
        if let Some(before) =
            std::iter::from_fn(|| self.undo.pop()).find(|before| before.text != buffer.text)
        {
            *buffer = before;
        }
    }
}
