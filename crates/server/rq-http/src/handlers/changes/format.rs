//! Writes recorded changes as the lines or events that a subscriber has requested.

use rq_api::{bodies::LINES, changes};
use rq_node::Recorded;
use rq_sql::RowChange;

/// The content type of server-sent events.
pub(super) const EVENTS: &str = "text/event-stream";

/// How the lines of a stream are framed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Framing {
    /// One JSON document per line.
    Lines,
    /// Server-sent events, whose IDs are log indexes, or `INDEX@CLUSTER`.
    Events,
}

/// All that decides which bytes a subscriber gets for an entry.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Format {
    /// The tables whose changes the client wants. Empty means all tables.
    pub(super) tables: Vec<String>,
    pub(super) framing: Framing,
    pub(super) is_exact: bool,
    /// What follows the index in the ID of an event.
    pub(super) id_suffix: String,
}

impl Framing {
    pub(super) fn content_type(self) -> &'static str {
        match self {
            Self::Lines => LINES,
            Self::Events => EVENTS,
        }
    }

    /// Bytes that a client ignores, and that keep its connection open.
    pub(super) fn keep_alive(self) -> &'static [u8] {
        match self {
            Self::Lines => b"\n",
            Self::Events => b":\n\n",
        }
    }
}

impl Format {
    /// Appends the frame of the entry `index`, around the line that `write_line` appends.
    fn write_frame(&self, out: &mut Vec<u8>, index: u64, write_line: impl FnOnce(&mut Vec<u8>)) {
        if self.framing == Framing::Events {
            out.extend_from_slice(format!("id: {index}{}\ndata: ", self.id_suffix).as_bytes());
        }
        write_line(out);
        out.extend_from_slice(match self.framing {
            Framing::Lines => b"\n",
            Framing::Events => b"\n\n",
        });
    }

    /// Appends an entry or a gap, unless the entry has changed no table that the client wants.
    pub(super) fn write(&self, out: &mut Vec<u8>, recorded: Recorded) {
        match recorded {
            Recorded::Entry { index, clock_ms, mut changes } => {
                changes.retain(|change| self.is_wanted(change));
                if changes.is_empty() {
                    return;
                }
                let values =
                    if self.is_exact { changes::Values::Exact } else { changes::Values::Plain };
                self.write_frame(out, index, |out| {
                    changes::write_entry(out, index, clock_ms, &changes, values);
                });
            }
            Recorded::Gap { index, reason } => {
                self.write_frame(out, index, |out| changes::write_gap(out, index, &reason));
            }
        }
    }

    fn is_wanted(&self, change: &RowChange) -> bool {
        self.tables.is_empty()
            || self.tables.iter().any(|table| table.eq_ignore_ascii_case(&change.table.name))
    }
}
