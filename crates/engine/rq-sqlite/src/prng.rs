//! Seeds SQLite's internal random generator from the entry while a client's statement runs.
//!
//! On the writer, `random()` is replaced. But SQLite also generates random numbers internally, from one generator for
//! the whole process: WAL salts, and a rowid for a table that already holds the largest one, 2⁶³ − 1. Such a rowid is
//! visible to clients and must be the same on all nodes.
//!
//! The generator has its own mutex, and SQLite lets a program supply the mutex functions. This module wraps the
//! platform's, and so notices when a thread enters that mutex. If the thread is running a client's statement
//! ([`DeterministicRandom`]), the generator is seeded before the draw and reset after it, under that same mutex. No other
//! connection or database in the process can therefore interfere, or get numbers derived from such a seed.
//!
//! A seed is derived from the entry, the request and the *position*: the connection's last rowid and its change count,
//! one of which changes with each inserted row. It does not depend on earlier draws, because salts are drawn whenever
//! the WAL happens to restart. At one position, [`EQUAL_DRAWS`] consecutive draws return the same number: if a rowid is
//! taken, SQLite simply retries, so the at most two salts of a transaction do not change which free rowid is found
//! first.
//!
//! SQLite also generates random column names, but at compile time, and views cache them; `column_names` handles those.
//! Never use this generator as a source of randomness.

#![expect(unsafe_code, reason = "supplies SQLite's mutexes and seeds its generator")]

use std::{
    cell::Cell,
    ffi::c_int,
    marker::PhantomData,
    mem, ptr,
    sync::{
        OnceLock,
        atomic::{AtomicPtr, Ordering},
    },
};

use rusqlite::{Connection, ffi};

/// How many draws at one position return equal numbers. Must exceed the number of salts among them, and stay below the
/// hundred after which SQLite reports a table as full.
const EQUAL_DRAWS: u32 = 16;

thread_local! {
    /// The seed state of this thread, while its random numbers are deterministic.
    static RUNNING: Cell<Option<SeedState>> = const { Cell::new(None) };
    /// Whether this thread is seeding the generator, while holding the generator's mutex.
    static SEEDING: Cell<bool> = const { Cell::new(false) };
    /// Whether the generator has a seed from this thread, which holds the generator's mutex.
    static SEEDED: Cell<bool> = const { Cell::new(false) };
}

#[derive(Clone, Copy)]
struct SeedState {
    database: *mut ffi::sqlite3,
    key: u64,
    /// The connection's total change count at position zero.
    changes_before: i64,
    position: (i64, i64),
    /// Draws at this position so far.
    draws: u32,
}

/// Until this guard is dropped, SQLite's internal random numbers on this thread depend only on a key and on what the
/// connection has inserted.
pub(crate) struct DeterministicRandom<'a> {
    connection: PhantomData<&'a Connection>,
}

impl<'a> DeterministicRandom<'a> {
    /// Starts deterministic mode for statements of `connection`. Positions are counted from `changes_before`, its total
    /// change count when the request started.
    pub(crate) fn begin(connection: &'a Connection, key: u64, changes_before: i64) -> Self {
        // SAFETY: the handle is used while this value, which borrows the connection, lives.
        let database = unsafe { connection.handle() };
        RUNNING.set(Some(SeedState { database, key, changes_before, position: (0, 0), draws: 0 }));
        Self { connection: PhantomData }
    }
}

impl Drop for DeterministicRandom<'_> {
    fn drop(&mut self) {
        RUNNING.set(None);
    }
}

impl SeedState {
    /// The seed of the next draw, never 0.
    fn next_seed(&mut self) -> u32 {
        // SAFETY: the connection lives, and this thread is the one that uses it.
        let rowid = unsafe { ffi::sqlite3_last_insert_rowid(self.database) };
        // SAFETY: the connection is open and used by this thread.
        let changes = unsafe { ffi::sqlite3_total_changes64(self.database) };
        let changes = changes.wrapping_sub(self.changes_before);
        if self.position != (rowid, changes) {
            self.position = (rowid, changes);
            self.draws = 0;
        }
        let round = u64::from(self.draws / EQUAL_DRAWS);
        self.draws = self.draws.saturating_add(1);
        let parts = [rowid.cast_unsigned(), changes.cast_unsigned(), round];
        let mixed = parts.into_iter().fold(self.key, |sum, part| mix(sum ^ mix(part)));
        let (high, low) = ((mixed >> 32) & u64::from(u32::MAX), mixed & u64::from(u32::MAX));
        u32::try_from(high ^ low).unwrap_or_default().max(1)
    }
}

/// Mixes the bits of a number (`SplitMix64`): each input bit changes about half of the bits of the result.
pub(crate) fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

type MutexFunction = unsafe extern "C" fn(*mut ffi::sqlite3_mutex);

/// The platform's functions to enter and leave a mutex; `None` if they could not be replaced.
static ORIGINAL: OnceLock<Option<(MutexFunction, MutexFunction)>> = OnceLock::new();

/// The mutex of the generator, which lives as long as the process.
static GENERATOR: AtomicPtr<ffi::sqlite3_mutex> = AtomicPtr::new(ptr::null_mut());

/// Supplies the mutex functions of this process' SQLite; true if that succeeded. Must come before any other use of
/// SQLite except its configuration; later it does nothing, and draws would not be determined. Repeated calls only
/// return the first result.
pub(crate) fn install() -> bool {
    ORIGINAL.get_or_init(replace_mutexes).is_some()
}

fn replace_mutexes() -> Option<(MutexFunction, MutexFunction)> {
    // SQLite chooses its mutex functions when it is first initialized, and reports them only while it is not. If SQLite
    // has been used already, it refuses to report them, and this function gives up.
    mutex_methods()?;
    // SAFETY: SQLite is not in use yet.
    let code = unsafe { ffi::sqlite3_initialize() };
    if code != ffi::SQLITE_OK {
        return None;
    }
    // SAFETY: SQLite is not in use: it was just initialized, only for this function.
    unsafe { ffi::sqlite3_shutdown() };
    let mut methods = mutex_methods()?;
    let original = (methods.xMutexEnter?, methods.xMutexLeave?);
    methods.xMutexEnter = Some(enter);
    methods.xMutexLeave = Some(leave);
    // SAFETY: SQLite copies the structure; it refuses if it is already in use.
    let code = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MUTEX, &raw mut methods) };
    if code != ffi::SQLITE_OK {
        return None;
    }
    let allocate = methods.xMutexAlloc?;
    // SAFETY: static mutexes are looked up, not allocated, and need no initialization.
    let generator = unsafe { allocate(ffi::SQLITE_MUTEX_STATIC_PRNG) };
    GENERATOR.store(generator, Ordering::Relaxed);
    Some(original)
}

fn mutex_methods() -> Option<ffi::sqlite3_mutex_methods> {
    // SAFETY: a structure of function pointers, all of which may be null.
    let mut methods: ffi::sqlite3_mutex_methods = unsafe { mem::zeroed() };
    // SAFETY: SQLite fills in the structure this option asks for.
    let code = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMUTEX, &raw mut methods) };
    (code == ffi::SQLITE_OK).then_some(methods)
}

/// Whether this is the mutex of the generator.
fn guards_generator(mutex: *mut ffi::sqlite3_mutex) -> bool {
    ptr::eq(mutex, GENERATOR.load(Ordering::Relaxed))
}

/// The platform's functions to enter and to leave a mutex. They are known whenever a mutex is used: no other thread can
/// initialize SQLite before [`install`] has ended.
fn original() -> Option<(MutexFunction, MutexFunction)> {
    ORIGINAL.get().copied().flatten()
}

unsafe extern "C" fn enter(mutex: *mut ffi::sqlite3_mutex) {
    if SEEDING.get() && guards_generator(mutex) {
        return;
    }
    if let Some((enter, _)) = original() {
        // SAFETY: SQLite's own argument is passed through.
        unsafe { enter(mutex) };
    }
    if guards_generator(mutex)
        && let Some(mut running) = RUNNING.get()
    {
        seed(running.next_seed());
        SEEDED.set(true);
        RUNNING.set(Some(running));
    }
}

unsafe extern "C" fn leave(mutex: *mut ffi::sqlite3_mutex) {
    if SEEDING.get() && guards_generator(mutex) {
        return;
    }
    if guards_generator(mutex) && SEEDED.replace(false) {
        seed(0);
    }
    if let Some((_, leave)) = original() {
        // SAFETY: SQLite's own argument is passed through.
        unsafe { leave(mutex) };
    }
}

/// Seeds the generator for the next draw; with 0 the seed comes from the operating system. The caller holds the
/// generator's mutex, and SQLite would enter it once more.
fn seed(seed: u32) {
    SEEDING.set(true);
    let (seed, database): (c_int, *mut ffi::sqlite3) = (seed.cast_signed(), ptr::null_mut());
    // SAFETY: these are the arguments that this control expects; the state it changes is read only under the mutex,
    // which is held.
    unsafe { ffi::sqlite3_test_control(ffi::SQLITE_TESTCTRL_PRNG_SEED, seed, database) };
    SEEDING.set(false);
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;
    use crate::testing::plain_connection;

    fn draw() -> u64 {
        let mut number = 0_u64;
        // SAFETY: SQLite fills in eight bytes.
        unsafe { ffi::sqlite3_randomness(8, (&raw mut number).cast()) };
        number
    }

    #[test]
    fn random_numbers_depend_only_on_key_and_position() {
        let connection = plain_connection();
        let draws = |key: u64| {
            let _determined = DeterministicRandom::begin(&connection, key, 0);
            (0..EQUAL_DRAWS * 3).map(|_| draw()).collect::<Vec<_>>()
        };
        thread::scope(|scope| {
            let others = scope.spawn(|| (0..20_000).map(|_| draw()).collect::<Vec<_>>());
            let first = draws(7);
            assert_eq!(first.chunk_by(|left, right| left == right).count(), 3);
            for _ in 0..200 {
                assert_eq!(draws(7), first);
            }
            assert_ne!(draws(8)[0], first[0]);
            let mut others = others.join().unwrap();
            others.sort_unstable();
            others.dedup();
            assert_eq!(others.len(), 20_000, "another thread drew from a seed of ours");
            assert!(first.iter().all(|number| others.binary_search(number).is_err()));
        });
        let free = [draw(), draw()];
        assert_ne!(free[0], free[1], "nothing is determined any more");
    }
}
