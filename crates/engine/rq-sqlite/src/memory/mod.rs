//! Wraps SQLite's allocator: distinguishes out-of-memory from allocations that are refused, and limits memory per
//! statement.
//!
//! SQLite reports the same `SQLITE_NOMEM` in three cases: the allocator has no memory left; a single allocation would
//! exceed 2³¹ − 257 bytes; a statement exceeds the limit set here. The first is a local failure. The others are
//! results, the same on all nodes, and the entry would be retried forever if they were taken for the first. Only the
//! first comes from the allocator itself. So all calls to SQLite's allocator pass through this module, which counts
//! failed ones for the thread that made them.
//!
//! While an [`Account`] is open, its thread's allocations are counted, and refused beyond a limit. Without that, a few
//! hundred bytes of SQL could use up all memory: through nested subqueries whose expressions are substituted into each
//! other, or through a row of many long values that are each within the limit.
//!
//! On the writer a refusal is a result, so it must depend on nothing but the statement and the database:
//!
//! - While a statement is compiled, it is charged everything it requests, whatever it frees.
//!   Where the entry's limit is the lower one, it is charged for those of its own allocations that it holds.
//! - While it runs, it is charged for the values it holds that are larger than a page. This excludes the page cache.
//!   The cache's hash tables may be large too, but SQLite marks those allocations as optional (*benign*), and they are
//!   not charged either. From rules 8 on, a statement that runs the compiler is charged for that too.

#![expect(unsafe_code, reason = "replaces SQLite's allocator by one that counts")]

pub(crate) mod large_blocks;
pub(crate) mod large_writes;

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    ffi::{c_int, c_void},
    ptr,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use rusqlite::ffi;

use crate::{
    error::SqliteError,
    limits::meter,
    memory::{
        large_blocks::release_if_large,
        large_writes::{LargeWrite, available_to_reads},
    },
};

/// An upper bound on the page cache's overhead for each page, in bytes.
const PAGE_OVERHEAD_BYTES: usize = 4096;

/// What an allocation costs beyond its size. A list of values consists of very small allocations.
pub(crate) const ALLOCATION_OVERHEAD_BYTES: usize = 64;

/// The default limit, in bytes, for the large values that a running statement of the writer holds together: eight of
/// the longest values. An entry may set a lower one.
pub const DEFAULT_MEMORY: u64 = 1 << 30;

/// The maximum memory that one read may hold, in bytes.
const READ_BYTES_MAX: u64 = 1 << 30;

/// The maximum memory that all reads together may hold, in bytes.
static ALL_READS_BYTES_MAX: AtomicU64 = AtomicU64::new(2 << 30);

/// The unit, in bytes, in which a read updates the common total [`READS_HELD`].
const READS_ACCOUNTING_UNIT: u64 = 1 << 20;

/// A read that holds at most this many bytes never yields to a write.
const SMALL_READ_BYTES: u64 = 4 << 20;

/// After a statement that was charged more than this, freed memory is returned to the operating system.
const TRIM_THRESHOLD_BYTES: u64 = 32 << 20;

/// The memory that all reads hold together, each rounded to whole units.
static READS_HELD: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static FAILED_ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
    static LEDGER: Ledger = const { Ledger::closed() };
    static SHOULD_TRIM_HEAP: Cell<bool> = const { Cell::new(false) };
    /// Set once an account of [`Charge::Values`] is that of a large write.
    static LARGE_WRITE: Cell<Option<LargeWrite>> = const { Cell::new(None) };
    /// The allocations charged to an account of [`Charge::Values`].
    static VALUES: RefCell<BTreeSet<usize>> = const { RefCell::new(BTreeSet::new()) };
}

/// Limits the memory that all reads of this process may hold together, in bytes.
pub fn limit_reads(max_bytes: u64) {
    ALL_READS_BYTES_MAX.store(max_bytes, Ordering::Relaxed);
}

/// The limit that [`limit_reads`] has set.
pub(crate) fn all_reads_bytes_max() -> u64 {
    ALL_READS_BYTES_MAX.load(Ordering::Relaxed)
}

/// Whether this thread's read holds memory that a large write needs.
pub(crate) fn must_yield_to_write() -> bool {
    large_writes::is_running()
        && charged() > SMALL_READ_BYTES
        && READS_HELD.load(Ordering::Relaxed) > available_to_reads(all_reads_bytes_max())
}

/// The number of failed allocations in this thread's SQLite calls so far. Compare two readings.
pub(crate) fn failed_allocations() -> u64 {
    FAILED_ALLOCATIONS.get()
}

/// Whether the allocator ran out of memory since [`failed_allocations`] returned `before`. Returns true if the counting
/// allocator is not installed, which is safe because the node then retries.
pub(crate) fn allocation_failed_since(before: u64) -> bool {
    !matches!(ORIGINAL.get(), Some(Some(_))) || failed_allocations() != before
}

/// Which allocations are charged to an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Charge {
    /// Everything requested, up to `max_bytes` bytes; what is freed stays charged. When an allocation grows, its growth is
    /// charged.
    Requested {
        /// The limit in bytes.
        max_bytes: u64,
    },
    /// Large values that are held.
    Values {
        /// The smallest size that counts as large, in bytes.
        large: usize,
        /// The limit on the total size of the large values, in bytes.
        max_bytes: u64,
        /// The bytes that each value is charged in addition to its size.
        overhead: usize,
    },
    /// Everything that is held, up to [`READ_BYTES_MAX`], and up to [`ALL_READS_BYTES_MAX`] for all such accounts together.
    Held,
    /// Like [`Self::Held`], with another limit for this account and for all such accounts together.
    HeldUpTo {
        /// The limit in bytes.
        max_bytes: u64,
    },
}

impl Charge {
    /// Charges a SQL dump. It counts among the reads, and may exceed their limit because it must be
    /// able to read the largest row.
    pub(crate) fn dump() -> Self {
        let reads = all_reads_bytes_max();
        Self::HeldUpTo { max_bytes: reads.saturating_add(crate::limits::LONGEST_TEXT as u64) }
    }

    /// Charges the large values of a statement, in a database of this page size, up to `max_bytes` bytes; 0 means the
    /// default.
    pub(crate) fn values(page_size: usize, max_bytes: u64) -> Self {
        let max_bytes = if max_bytes == 0 { DEFAULT_MEMORY } else { max_bytes };
        Self::Values { large: page_size + PAGE_OVERHEAD_BYTES, max_bytes, overhead: 0 }
    }
}

/// Charges the allocations of this thread's SQLite calls until it is dropped. A thread has at most one.
pub(crate) struct Account(());

impl Account {
    /// Opens an account with nothing charged to it.
    pub(crate) fn open(charge: Charge) -> Self {
        LEDGER.with(|ledger| {
            debug_assert_eq!(ledger.charge.get(), None, "an account is open");
            ledger.charge.set(Some(charge));
            ledger.charged.set(0);
            ledger.peak.set(0);
            ledger.max_bytes.set(match charge {
                Charge::Requested { max_bytes }
                | Charge::HeldUpTo { max_bytes }
                | Charge::Values { max_bytes, .. } => max_bytes,
                Charge::Held => READ_BYTES_MAX,
            });
            ledger.has_refused.set(false);
        });
        Self(())
    }

    /// Makes an account of [`Charge::Values`] count the compiler's small allocations too.
    pub(crate) fn with_compiler(self, counts_compiler: bool) -> Self {
        LEDGER.with(|ledger| ledger.counts_compiler.set(counts_compiler));
        self
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        LEDGER.with(|ledger| {
            ledger.charge.set(None);
            ledger.counts_compiler.set(false);
            if ledger.has_values.take() {
                VALUES.with_borrow_mut(BTreeSet::clear);
            }
            let shared = ledger.shared.take();
            if shared > 0 {
                READS_HELD.fetch_sub(shared, Ordering::Relaxed);
            }
            if large_writes::is_large(ledger.peak.get()) {
                LARGE_WRITE.set(None);
            }
            if ledger.peak.get() >= TRIM_THRESHOLD_BYTES {
                SHOULD_TRIM_HEAP.set(true);
            }
        });
    }
}

/// Returns memory to the operating system if a statement of this thread used much. Call it after its values are freed;
/// otherwise the allocator would keep the memory for this thread.
pub(crate) fn trim_heap() {
    if SHOULD_TRIM_HEAP.replace(false) {
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        // SAFETY: `malloc_trim` is thread-safe and releases only memory that is already free.
        unsafe {
            libc::malloc_trim(0)
        };
    }
}

/// Whether an allocation was refused because this thread's account was exhausted, since the account was opened or its
/// limit was lowered ([`LoweredLimit`]).
pub(crate) fn has_refused() -> bool {
    LEDGER.with(|ledger| ledger.has_refused.get())
}

/// The error for a statement that was refused memory.
pub(crate) fn refused() -> SqliteError {
    let message = "out of memory: a value or intermediate result is too large".to_owned();
    SqliteError { code: ffi::SQLITE_TOOBIG, message }
}

impl SqliteError {
    /// Reclassifies an out-of-memory error. If the allocator has not failed since [`failed_allocations`] returned
    /// `failed_before`, SQLite refused the size, which it does on all nodes alike.
    pub(crate) fn with_refused_size(self, failed_before: u64) -> Self {
        if self.primary() != ffi::SQLITE_NOMEM || allocation_failed_since(failed_before) {
            return self;
        }
        refused()
    }
}

/// Lowers the limit of this thread's account, until it is dropped.
pub(crate) struct LoweredLimit {
    max_bytes: u64,
}

impl LoweredLimit {
    /// Allows `more` bytes beyond what is charged now.
    pub(crate) fn to(more: u64) -> Self {
        LEDGER.with(|ledger| {
            let max_bytes = ledger.max_bytes.get();
            ledger.max_bytes.set(max_bytes.min(ledger.charged.get().saturating_add(more)));
            ledger.has_refused.set(false);
            Self { max_bytes }
        })
    }
}

impl Drop for LoweredLimit {
    fn drop(&mut self) {
        LEDGER.with(|ledger| ledger.max_bytes.set(self.max_bytes));
    }
}

/// Charges nothing to this thread's account until it is dropped: for work that other members may not do.
pub(crate) struct UnchargedScope(Option<Charge>);

impl UnchargedScope {
    /// Begins work that must free only what it allocates itself.
    pub(crate) fn begin() -> Self {
        Self(LEDGER.with(|ledger| ledger.charge.take()))
    }
}

impl Drop for UnchargedScope {
    fn drop(&mut self) {
        LEDGER.with(|ledger| ledger.charge.set(self.0));
    }
}

/// What is charged to this thread's account, in bytes; 0 if none is open.
pub(crate) fn charged() -> u64 {
    LEDGER.with(|ledger| ledger.charge.get().map_or(0, |_| ledger.charged.get()))
}

/// The most that was charged to this thread's account at any time, in bytes.
pub(crate) fn peak() -> u64 {
    LEDGER.with(|ledger| ledger.peak.get())
}

/// The account of a thread.
struct Ledger {
    charge: Cell<Option<Charge>>,
    charged: Cell<u64>,
    /// The highest number of bytes charged so far.
    peak: Cell<u64>,
    max_bytes: Cell<u64>,
    /// How much of the charged memory is included in [`READS_HELD`].
    shared: Cell<u64>,
    has_refused: Cell<bool>,
    /// Whether [`VALUES`] may hold allocations of this account.
    has_values: Cell<bool>,
    /// Whether the current allocation is optional for SQLite.
    is_benign: Cell<bool>,
    /// See [`Account::with_compiler`].
    counts_compiler: Cell<bool>,
}

impl Ledger {
    const fn closed() -> Self {
        Self {
            charge: Cell::new(None),
            charged: Cell::new(0),
            peak: Cell::new(0),
            max_bytes: Cell::new(0),
            shared: Cell::new(0),
            has_refused: Cell::new(false),
            has_values: Cell::new(false),
            is_benign: Cell::new(false),
            counts_compiler: Cell::new(false),
        }
    }

    /// Whether an account of [`Charge::Values`] is charged for a new allocation.
    fn counts_value(&self, bytes: usize, large: usize) -> bool {
        (bytes >= large || (self.counts_compiler.get() && meter::is_compiling()))
            && !self.is_benign.get()
    }

    /// Charges an allocation that grows or shrinks from `old` to `new` bytes; false if it is refused.
    fn charge(&self, charge: Charge, old: usize, new: usize) -> bool {
        let freed_bytes =
            if matches!(charge, Charge::Requested { .. }) { old.min(new) } else { old };
        let charged = self.charged.get().saturating_sub(freed_bytes as u64);
        let charged = charged.saturating_add(new as u64);
        let is_too_much = new > freed_bytes && charged > self.max_bytes.get();
        let total_max = match charge {
            Charge::Held if charged <= SMALL_READ_BYTES => Some(all_reads_bytes_max()),
            Charge::Held => Some(available_to_reads(all_reads_bytes_max())),
            Charge::HeldUpTo { max_bytes } => Some(max_bytes),
            Charge::Requested { .. } | Charge::Values { .. } => None,
        };
        if is_too_much || total_max.is_some_and(|total_max| !self.share(charged, total_max)) {
            self.has_refused.set(true);
            return false;
        }
        if matches!(charge, Charge::Values { .. }) && large_writes::is_large(charged) {
            LARGE_WRITE.set(Some(LargeWrite::begin()));
        }
        self.charged.set(charged);
        self.peak.set(self.peak.get().max(charged));
        true
    }

    /// Updates the total of all reads with what this one holds now; false if that exceeds their limit.
    fn share(&self, charged: u64, total_max: u64) -> bool {
        let (shared, portions) = (self.shared.get(), charged - charged % READS_ACCOUNTING_UNIT);
        if portions == shared {
            return true;
        }
        if portions > shared {
            let more = portions - shared;
            if READS_HELD.fetch_add(more, Ordering::Relaxed).saturating_add(more) > total_max {
                READS_HELD.fetch_sub(more, Ordering::Relaxed);
                return false;
            }
        } else {
            READS_HELD.fetch_sub(shared - portions, Ordering::Relaxed);
        }
        self.shared.set(portions);
        true
    }
}

type Allocate = unsafe extern "C" fn(c_int) -> *mut c_void;
type Free = unsafe extern "C" fn(*mut c_void);
type Resize = unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void;
type Hook = unsafe extern "C" fn();
type Size = unsafe extern "C" fn(*mut c_void) -> c_int;

/// SQLite's own allocator.
#[derive(Clone, Copy)]
struct OriginalAllocator {
    allocate: Allocate,
    free: Free,
    resize: Resize,
    size: Size,
}

/// The original allocator; `None` if it could not be replaced.
static ORIGINAL: OnceLock<Option<OriginalAllocator>> = OnceLock::new();

/// Installs the counting allocator in this process' SQLite. Must come before any other call into SQLite; later calls
/// have no effect.
pub(crate) fn install() {
    ORIGINAL.get_or_init(|| {
        // SAFETY: a structure of function pointers, all of which may be null.
        let mut methods: ffi::sqlite3_mem_methods = unsafe { std::mem::zeroed() };
        // SAFETY: SQLite fills in the structure this option asks for.
        let code = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods) };
        let original = OriginalAllocator {
            allocate: methods.xMalloc?,
            free: methods.xFree?,
            resize: methods.xRealloc?,
            size: methods.xSize?,
        };
        methods.xMalloc = Some(count_allocate);
        methods.xFree = Some(count_free);
        methods.xRealloc = Some(count_resize);
        if code != ffi::SQLITE_OK {
            return None;
        }
        let hooks: (Hook, Hook) = (begin_benign, end_benign);
        let option = ffi::SQLITE_TESTCTRL_BENIGN_MALLOC_HOOKS;
        // SAFETY: the option takes two functions, which SQLite calls before and after optional allocations.
        unsafe { ffi::sqlite3_test_control(option, hooks.0, hooks.1) };
        // SAFETY: SQLite copies the structure; it refuses if it is already in use.
        let code = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw mut methods) };
        (code == ffi::SQLITE_OK).then_some(original)
    });
}

unsafe extern "C" fn count_allocate(bytes: c_int) -> *mut c_void {
    let Some(Some(original)) = ORIGINAL.get() else { return ptr::null_mut() };
    if !charge(0, bytes) {
        return ptr::null_mut();
    }
    // SAFETY: SQLite's own argument is passed through to its own allocator.
    let memory = unsafe { (original.allocate)(bytes) };
    record_large_value(memory, bytes);
    track_allocation(memory)
}

unsafe extern "C" fn count_free(memory: *mut c_void) {
    let Some(Some(original)) = ORIGINAL.get() else { return };
    if !matches!(LEDGER.with(|ledger| ledger.charge.get()), None | Some(Charge::Requested { .. })) {
        // SAFETY: SQLite frees only memory that this allocator returned.
        charge(unsafe { charged_size(original, memory) }, 0);
    }
    // SAFETY: SQLite frees only memory that this allocator returned, and never a null pointer.
    let bytes = bytes_of(unsafe { (original.size)(memory) });
    // SAFETY: the allocation has this size, and SQLite no longer needs its content.
    unsafe { release_if_large(memory.cast(), bytes) };
    // SAFETY: SQLite's own argument is passed through to its own allocator.
    unsafe { (original.free)(memory) };
}

unsafe extern "C" fn count_resize(memory: *mut c_void, bytes: c_int) -> *mut c_void {
    let Some(Some(original)) = ORIGINAL.get() else { return ptr::null_mut() };
    // SAFETY: SQLite resizes only memory that this allocator returned.
    let old = unsafe { charged_size(original, memory) };
    if !charge(old, bytes) {
        record_large_value(memory, old);
        return ptr::null_mut();
    }
    // SAFETY: SQLite's own arguments are passed through to its own allocator.
    let memory = unsafe { (original.resize)(memory, bytes) };
    record_large_value(memory, bytes);
    track_allocation(memory)
}

/// The size that was charged to this thread's account for an allocation, in bytes. A large value is also removed from
/// [`VALUES`].
///
/// # Safety
/// `memory` is null or was allocated by SQLite's allocator.
unsafe fn charged_size(original: &OriginalAllocator, memory: *mut c_void) -> c_int {
    let (charge, counts_compiler) =
        LEDGER.with(|ledger| (ledger.charge.get(), ledger.counts_compiler.get()));
    if memory.is_null() || charge.is_none() {
        return 0;
    }
    // SAFETY: `memory` comes from SQLite's allocator.
    let size = unsafe { (original.size)(memory) };
    match charge {
        Some(Charge::Values { large, .. }) if bytes_of(size) < large && !counts_compiler => 0,
        Some(Charge::Values { .. }) => {
            let is_charged = VALUES.with_borrow_mut(|values| values.remove(&memory.addr()));
            if is_charged { size } else { 0 }
        }
        _ => size,
    }
}

/// Records a charged allocation in [`VALUES`], if it is a large value.
fn record_large_value(memory: *mut c_void, bytes: c_int) {
    if !memory.is_null()
        && let Some(Charge::Values { large, .. }) = LEDGER.with(|ledger| ledger.charge.get())
        && bytes > 0
        && LEDGER.with(|ledger| ledger.counts_value(bytes_of(bytes), large))
    {
        VALUES.with_borrow_mut(|values| values.insert(memory.addr()));
        LEDGER.with(|ledger| ledger.has_values.set(true));
    }
}

/// Charges this thread's account, if it has one; false if memory is refused.
fn charge(old: c_int, new: c_int) -> bool {
    LEDGER.with(|ledger| match ledger.charge.get() {
        None => true,
        Some(charge @ Charge::Values { large, overhead, .. }) => {
            let is_counted = ledger.counts_value(bytes_of(new), large);
            let overhead =
                if ledger.counts_compiler.get() { ALLOCATION_OVERHEAD_BYTES } else { overhead };
            let cost = |size| if size > 0 { bytes_of(size) + overhead } else { 0 };
            ledger.charge(charge, cost(old), if is_counted { cost(new) } else { 0 })
        }
        Some(charge) => ledger.charge(charge, bytes_of(old), bytes_of(new)),
    })
}

fn bytes_of(size: c_int) -> usize {
    usize::try_from(size).unwrap_or_default()
}

unsafe extern "C" fn begin_benign() {
    LEDGER.with(|ledger| ledger.is_benign.set(true));
}

unsafe extern "C" fn end_benign() {
    LEDGER.with(|ledger| ledger.is_benign.set(false));
}

fn track_allocation(memory: *mut c_void) -> *mut c_void {
    if memory.is_null() {
        FAILED_ALLOCATIONS.set(FAILED_ALLOCATIONS.get() + 1);
    }
    memory
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::BareDatabase;

    #[test]
    fn only_failed_allocations_are_counted_and_they_are_local_failures() {
        let before = failed_allocations();
        let mut something = 0_u8;
        track_allocation((&raw mut something).cast());
        assert_eq!(failed_allocations(), before);
        track_allocation(ptr::null_mut());
        assert_eq!(failed_allocations(), before + 1);
        assert!(allocation_failed_since(before));
    }
    const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, x);
        CREATE VIRTUAL TABLE f USING fts5(x);
        WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)
        INSERT INTO t (x) SELECT hex(zeroblob(i % 20 * 1000)) FROM n";

    /// The smallest limit under which a statement behaves as it does without one, and its outcome.
    fn least(bare: &BareDatabase, before: &str, sql: &str) -> (u64, usize) {
        let connection = &bare.parts.writer.connection;
        let run = |max_bytes: u64| {
            connection.execute_batch(before).unwrap();
            connection.execute_batch("BEGIN").unwrap();
            let mut statement = connection.prepare(sql).unwrap();
            let account = Account::open(Charge::values(4096, 0));
            let narrowed = LoweredLimit::to(max_bytes);
            let ran = statement.execute([]);
            let refused = has_refused();
            drop((narrowed, account, statement));
            // When it runs out of memory, SQLite may roll back the transaction automatically.
            if !connection.is_autocommit() {
                connection.execute_batch("ROLLBACK").unwrap();
            }
            assert_eq!(ran.is_err(), refused, "{sql}: {ran:?}");
            ran
        };
        let rows = run(DEFAULT_MEMORY).unwrap();
        let (mut short, mut enough) = (0, DEFAULT_MEMORY);
        while enough - short > 1 {
            let middle = short.midpoint(enough);
            *(if run(middle).is_ok() { &mut enough } else { &mut short }) = middle;
        }
        (enough, rows)
    }

    /// This ensures that the memory limit stops a statement on all nodes or on none.
    #[test]
    fn tier2_memory_charged_for_values_does_not_depend_on_the_cache() {
        let (cold, warm) = (BareDatabase::with(SCHEMA).reopen(), BareDatabase::with(SCHEMA));
        let forget = "PRAGMA shrink_memory";
        let remember = "SELECT sum(length(x)) FROM t; BEGIN; UPDATE t SET x = x || 1; ROLLBACK";
        for sql in [
            "UPDATE t SET x = x || hex(zeroblob(300000)) WHERE id % 100 = 7",
            "INSERT INTO t (x) SELECT group_concat(x) FROM t WHERE id < 100",
            "INSERT INTO t (x) SELECT x FROM t WHERE id < 200 ORDER BY x DESC LIMIT 20",
            "INSERT INTO f (x) SELECT replace(x, '0000', 'word ') FROM t WHERE id % 50 = 9",
            "UPDATE t SET x = zeroblob(50000) WHERE id < 300",
            "DELETE FROM t",
        ] {
            let found = least(&warm, remember, sql);
            assert_eq!(found, least(&cold, forget, sql), "{sql}");
            assert!(found.0 > 10_000 || !sql.contains("zeroblob(300000)"), "{sql}: {found:?}");
        }
    }
}
