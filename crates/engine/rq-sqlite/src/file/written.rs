//! Determines which pages each commit has written, and notifies subscribers.

#![expect(unsafe_code, reason = "reads the index of the WAL, which SQLite's API does not expose")]

use std::{
    ffi::c_int,
    sync::{Arc, Mutex, Weak},
};

use rq_sync::lock;
use rusqlite::{Connection, ffi};

use crate::{
    entry::EntryId,
    file::{history::PageHistory, page_set::PageSet},
};

unsafe extern "C" {
    fn rq_wal_end(database: *mut ffi::sqlite3, end: *mut WalEnd) -> c_int;
    fn rq_wal_page(database: *mut ffi::sqlite3, frame: u32) -> u32;
}

/// The end of the WAL as a connection sees it.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
struct WalEnd {
    /// The WAL's salt, which changes when the WAL restarts.
    salt: [u32; 2],
    frames: u32,
}

/// Pages that may have changed.
#[derive(Clone, Debug, Default)]
pub(crate) struct WrittenPages {
    pub(crate) pages: PageSet,
    /// Whether any page may have changed.
    pub(crate) all: bool,
}

impl WrittenPages {
    pub(crate) fn add(&mut self, other: &Self) {
        self.pages.add(&other.pages);
        self.all |= other.all;
    }
}

/// The subscribers to one database's written pages. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listeners(Arc<Mutex<Subscriptions>>);

#[derive(Debug, Default)]
struct Subscriptions {
    listeners: Vec<Weak<Mutex<WrittenPages>>>,
    /// The WAL position up to which the listeners have been notified.
    end: WalEnd,
    history: PageHistory,
}

/// The connection on which a hook is installed.
struct HookConnection(*mut ffi::sqlite3);

// SAFETY: the pointer is used only by the hook, which runs on the thread that uses the connection.
unsafe impl Send for HookConnection {}

impl Listeners {
    /// Runs `action` on the history of the written pages. Commits wait meanwhile.
    pub(crate) fn with_history<T>(&self, action: impl FnOnce(&mut PageHistory) -> T) -> T {
        action(&mut lock(&self.0).history)
    }

    /// Begins the history at the entry that a new writer has applied last.
    pub(crate) fn restart_history(&self, writer: &Connection, applied: EntryId) {
        // The frames that are already in the WAL do not belong to the next entry.
        self.report_frames(writer);
        self.with_history(|history| history.restart(applied));
    }

    /// Collects written pages until the returned value is dropped. Initially all pages count as written.
    pub(crate) fn listen(&self) -> Arc<Mutex<WrittenPages>> {
        self.subscribe(WrittenPages { all: true, ..WrittenPages::default() })
    }

    /// Like [`Self::listen`], but initially no page counts as written.
    pub(crate) fn listen_from_now(&self) -> Arc<Mutex<WrittenPages>> {
        self.subscribe(WrittenPages::default())
    }

    fn subscribe(&self, initial: WrittenPages) -> Arc<Mutex<WrittenPages>> {
        let written = Arc::new(Mutex::new(initial));
        let mut state = lock(&self.0);
        state.listeners.retain(|listener| listener.strong_count() > 0);
        state.listeners.push(Arc::downgrade(&written));
        written
    }

    /// Reports that any page may have changed.
    pub(crate) fn report_all(&self) {
        for listener in lock(&self.0).listeners.iter().filter_map(Weak::upgrade) {
            lock(&listener).all = true;
        }
    }

    /// Reports each commit of a new writer, which may use a different file. `also` is called with the number of frames
    /// in the WAL.
    pub(crate) fn follow(
        &self,
        writer: &mut Connection,
        also: impl Fn(u64) + Send + 'static,
    ) -> rusqlite::Result<()> {
        self.report_all();
        // SAFETY: the handle is used only by the hook.
        let (this, hooked) = (self.clone(), HookConnection(unsafe { writer.handle() }));
        writer.wal_hook(Some(move |_: &mut rusqlite::hooks::Wal, frames: c_int| {
            let hooked = &hooked;
            // SAFETY: a connection that calls its hook is alive.
            unsafe { this.report_frames_of(hooked.0) };
            also(u64::try_from(frames).unwrap_or_default());
            Ok(())
        }))
    }

    /// Reports the frames that the reader's transaction sees beyond those of the last call, and returns the number of
    /// frames in the WAL. Some transaction must have been open ever since the last call, or frames may be missed.
    pub(crate) fn report_frames(&self, reader: &Connection) -> u32 {
        // SAFETY: the handle is used only for the next call while the connection is borrowed.
        let database = unsafe { reader.handle() };
        // SAFETY: `database` is the handle of `reader`, which is borrowed during the call.
        unsafe { self.report_frames_of(database) }
    }

    /// # Safety
    /// The connection is alive, and no other thread uses it.
    unsafe fn report_frames_of(&self, database: *mut ffi::sqlite3) -> u32 {
        let mut end = WalEnd::default();
        // SAFETY: guaranteed by the caller; three numbers are written.
        let has_wal = unsafe { rq_wal_end(database, &raw mut end) } != 0;
        let mut state = lock(&self.0);
        let before = std::mem::replace(&mut state.end, end);
        let reported_frames = if before.salt == end.salt { before.frames } else { 0 };
        if !has_wal || reported_frames > end.frames {
            state.history.record_write(0);
        }
        for frame in reported_frames + 1..=end.frames {
            // SAFETY: the connection has a WAL with this frame.
            state.history.record_write(unsafe { rq_wal_page(database, frame) });
        }
        for listener in state.listeners.iter().filter_map(Weak::upgrade) {
            let mut written = lock(&listener);
            written.all |= !has_wal || reported_frames > end.frames;
            for frame in reported_frames + 1..=end.frames {
                // SAFETY: the connection has a WAL with this frame.
                let page = unsafe { rq_wal_page(database, frame) };
                written.all |= page == 0;
                written.pages.insert(page);
            }
        }
        end.frames
    }
}
