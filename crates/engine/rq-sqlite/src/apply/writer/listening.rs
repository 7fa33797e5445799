//! Tells the listener of change data capture what an entry has changed.

use super::Writer;
use crate::entry::Entry;

impl Writer {
    /// Tells the listener and the history which rows the entry changed.
    pub(super) fn notify_listener(&mut self, entry: &Entry<'_>) {
        self.session.changes.history().finish(self.application_id());
        self.report_changes(entry);
    }

    /// Tells the listener which rows the entry changed.
    pub(in crate::apply) fn report_changes(&mut self, entry: &Entry<'_>) {
        if self.session.changes.is_on()
            && let Some(listener) = &self.listener
        {
            listener.changes(entry.id, entry.clock_ms, self.session.changes.take());
        }
    }

    /// Tells the listener why the rows that the entry changed are unknown.
    pub(in crate::apply) fn report_gap(&self, entry: &Entry<'_>, reason: &str) {
        if self.session.changes.is_on()
            && let Some(listener) = &self.listener
        {
            listener.changes(entry.id, entry.clock_ms, Err(reason));
        }
    }
}
