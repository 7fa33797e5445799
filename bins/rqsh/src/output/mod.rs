//! Results as text: the forms, where they go, and what was printed last.

pub(crate) mod mode;
pub(crate) mod value;

mod draft;
mod table;
mod text;

pub(crate) mod present;
pub(crate) mod target;

use std::io::{self, Write};

use rq_api::results::Cell;
use unicode_width::UnicodeWidthStr as _;

use self::{
    mode::{Look, Mode},
    value::Column,
};

/// A result being written in some form.
pub(crate) trait Layout {
    /// Writes what comes before the rows.
    fn begin(&mut self, out: &mut dyn Write) -> io::Result<()>;

    /// Takes a row, as long as the columns.
    fn row(&mut self, out: &mut dyn Write, row: Vec<Cell>) -> io::Result<()>;

    /// Writes what comes after the rows.
    fn end(&mut self, out: &mut dyn Write) -> io::Result<()>;

    /// Whether something was left out to fit a terminal.
    fn is_cut(&self) -> bool {
        false
    }
}

/// The part of a terminal that a result may take.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    pub(crate) columns: usize,
    pub(crate) lines: usize,
    /// Whether a longer result goes to a pager that scrolls sideways too.
    pub(crate) scrolls: bool,
}

/// Gives the layout of a result, with its `room` if it must fit a terminal.
pub(crate) fn layout(look: &Look, columns: Vec<Column>, room: Option<Room>) -> Box<dyn Layout> {
    let look = look.clone();
    if look.mode.is_tabular() {
        Box::new(table::Table::new(look, columns, room))
    } else {
        Box::new(text::Text::new(look, columns))
    }
}

/// Gives the form that suits a stream.
pub(crate) fn usual_mode(is_terminal: bool) -> Mode {
    if is_terminal { Mode::Box } else { Mode::Csv }
}

/// How many columns of a terminal a line takes.
pub(crate) fn width(text: &str) -> usize {
    text.width()
}
