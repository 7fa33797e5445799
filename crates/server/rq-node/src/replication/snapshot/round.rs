//! One round of a transfer: compares all pages and sends those that differ, or sends all pages or
//! the recently written ones without comparing.
//!
//! Several calls are in flight at once, so that reading, sending and storing overlap. Pages known
//! to differ are sent before further ranges are compared, so that the list of them stays short.

use std::{collections::VecDeque, sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use rq_sqlite::{PageReadError, PageReader, PageSet, PageSnapshot, StoredState, checksum_of_page};
use rq_sync::lock;
use tokio::{task::JoinSet, time::Instant};

use super::{
    TransferError,
    message::{Body, Compare, Hold, PagesDraft, TransferResponse},
    send::{OutgoingTransfer, index, unexpected_response},
};

/// Maximum number of calls in flight.
const CALLS_MAX: usize = 4;
/// Maximum number of comparison calls in flight; the others send pages.
const COMPARES_MAX: usize = 2;
/// Bytes by which the WAL may grow while the first round is held: a few times its growth between two checkpoints. The
/// whole database is sent in that round, and saving a second round is not worth a larger WAL.
const FIRST_WAL_GROWTH_MAX: u64 = 64 * 1024 * 1024;
/// A first round that takes longer than this stays held only if hardly anything is written, because a second round is
/// cheap in comparison.
const FIRST_HOLD_TIME: Duration = Duration::from_secs(10);
/// Bytes by which the WAL may grow in a first round that exceeds [`FIRST_HOLD_TIME`]. With much more, checkpoints would
/// keep failing until it ends.
const LONG_WAL_GROWTH_MAX: u64 = 4 * 1024 * 1024;

/// The state and findings of one round.
pub(super) struct Round {
    pub(super) number: u64,
    /// Whether the round runs under one read transaction. May end before the round does.
    pub(super) in_transaction: bool,
    pub(super) page_count: u32,
    /// The applied state of the database when the round began.
    pub(super) state: StoredState,
    /// The number of pages that differed and were sent.
    pub(super) differing: u64,
    /// The sum of the checksums of all pages.
    pub(super) checksum: u128,
    /// Whether far fewer pages differed than in the previous round.
    pub(super) shrinks: bool,
    pub(super) duration: Duration,
    /// The last page to compare. Later pages are sent without comparison, because the receiver lacks them.
    comparable: u32,
    /// The only pages that this round sends. Such a round compares nothing, and is never held.
    selection: Option<PageSet>,
    /// The next page to compare, or to send without comparison.
    next: u64,
    wal_bytes_at_begin: u64,
    started_at: Instant,
    page_size: usize,
    pending: VecDeque<DifferingRange>,
    calls: JoinSet<Result<CompletedCall, TransferError>>,
    comparisons_in_flight: usize,
}

/// A range with pages that are to be sent.
struct DifferingRange {
    first: u32,
    bitmap: Bytes,
    /// The number of bits of `bitmap` that have been processed.
    next_bit: u32,
    /// Whether the checksums of the range's pages are part of the sum already.
    is_in_checksum: bool,
}

/// A completed call.
enum CompletedCall {
    Compared { first: u32, bitmap: Bytes },
    Stored,
}

impl Round {
    /// Begins a round. A held round runs in a single read transaction.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub(super) async fn begin(
        sending: &mut OutgoingTransfer<'_>,
        number: u64,
        in_transaction: bool,
        comparable: u32,
        selection: Option<PageSet>,
    ) -> Result<Self, TransferError> {
        sending.source.in_transaction = true;
        let snapshot = sending.read(PageReader::begin).await?;
        if !in_transaction {
            sending.source.release();
        }
        let running = &sending.running;
        running.index.store(index(&snapshot), Ordering::Relaxed);
        let PageSnapshot { state, page_count, .. } = snapshot;
        let applied = state.applied.unwrap_or_default();
        if applied.term > sending.term {
            return Err(TransferError::Deposed { reached: applied.term, sent: sending.term });
        }
        // Checked within the transaction, if the round is held: a load that ends now ends the round too.
        if sending.incoming_loads.needed_from().is_some_and(|needed| needed < applied.index) {
            return Err(TransferError::Loading);
        }
        running.round.store(number, Ordering::Relaxed);
        running.page_count.store(page_count.into(), Ordering::Relaxed);
        running.pages_seen.store(0, Ordering::Relaxed);
        let round = Self {
            number,
            in_transaction,
            page_count,
            state,
            differing: 0,
            checksum: 0,
            shrinks: true,
            duration: Duration::ZERO,
            // After the first round the receiver has all that is worth comparing.
            comparable: if number == 1 { comparable } else { u32::MAX },
            selection,
            next: 1,
            wal_bytes_at_begin: sending.wal.bytes(),
            started_at: Instant::now(),
            page_size: usize::try_from(snapshot.page_size).expect("32 bits fit"),
            pending: VecDeque::new(),
            calls: JoinSet::new(),
            comparisons_in_flight: 0,
        };
        if in_transaction {
            match sending.wire.call(round.wire_number(), Body::Hold(Hold { page_count })).await? {
                TransferResponse::Done(()) => {}
                other => return Err(unexpected_response(&other)),
            }
        }
        Ok(round)
    }

    /// Runs the round to completion.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub(super) async fn run(
        &mut self,
        sending: &mut OutgoingTransfer<'_>,
    ) -> Result<(), TransferError> {
        loop {
            if self.calls.len() < CALLS_MAX {
                if !self.pending.is_empty() {
                    self.send_chunk(sending).await?;
                    continue;
                }
                if self.next <= u64::from(self.page_count)
                    && self.comparisons_in_flight < COMPARES_MAX
                {
                    self.begin_range(sending).await?;
                    continue;
                }
            }
            let Some(called) = self.calls.join_next().await else { return Ok(()) };
            let called = match called {
                Ok(called) => called?,
                Err(error) => return Err(TransferError::Network(error.to_string())),
            };
            if let CompletedCall::Compared { first, bitmap } = called {
                self.comparisons_in_flight -= 1;
                let next_bit = 0;
                self.pending.push_back(DifferingRange {
                    first,
                    bitmap,
                    next_bit,
                    is_in_checksum: true,
                });
            }
            self.release_if_costly(sending);
        }
    }

    /// Releases the transaction of a held round if the WAL grows too much. The round continues as an ordinary one.
    fn release_if_costly(&mut self, sending: &mut OutgoingTransfer<'_>) {
        let grown = sending.wal.bytes().saturating_sub(self.wal_bytes_at_begin);
        let max_pages = match self.number {
            1 if self.started_at.elapsed() > FIRST_HOLD_TIME => LONG_WAL_GROWTH_MAX,
            1 => FIRST_WAL_GROWTH_MAX,
            _ => u64::MAX,
        };
        if self.in_transaction && grown > max_pages.min(sending.transfers.options.wal_growth_max) {
            self.in_transaction = false;
            sending.source.release();
        }
    }

    /// Begins the next range: has it compared, or sends all of it or its selected pages.
    async fn begin_range(
        &mut self,
        sending: &mut OutgoingTransfer<'_>,
    ) -> Result<(), TransferError> {
        let first = u32::try_from(self.next).expect("not beyond the last page");
        let pages_left = self.page_count - first + 1;
        let known = self.comparable.saturating_sub(first - 1);
        let max_pages = sending.transfers.range_pages_max();
        let count = pages_left.min(max_pages).min(if known == 0 { u32::MAX } else { known });
        self.next += u64::from(count);
        sending.running.pages_seen.fetch_add(count.into(), Ordering::Relaxed);
        if let Some(selection) = &self.selection {
            self.pending.push_back(DifferingRange::selected(first, count, selection));
            return Ok(());
        }
        if known == 0 {
            self.pending.push_back(DifferingRange::all(first, count));
            return Ok(());
        }
        let checksums = sending.read(move |reader| reader.checksums(first, count)).await?;
        if checksums.is_empty() {
            // The database has become smaller meanwhile.
            return Ok(());
        }
        self.checksum = checksums.iter().fold(self.checksum, |sum, one| sum.wrapping_add(*one));
        let compared = checksums.len();
        let request =
            sending.wire.encode(self.wire_number(), Body::Compare(Compare::new(first, &checksums)));
        sending.transfers.throttle.admit(request.len()).await;
        self.comparisons_in_flight += 1;
        let wire = sending.wire.clone();
        self.calls.spawn(async move {
            match wire.call_encoded(request).await? {
                TransferResponse::Differ(bitmap) if bitmap.len() == compared.div_ceil(8) => {
                    Ok(CompletedCall::Compared { first, bitmap })
                }
                other => Err(unexpected_response(&other)),
            }
        });
        Ok(())
    }

    /// Sends the next pages that differ.
    async fn send_chunk(
        &mut self,
        sending: &mut OutgoingTransfer<'_>,
    ) -> Result<(), TransferError> {
        let options = sending.transfers.options;
        let max_pages = (sending.transfers.message_bytes_max() / self.page_size).max(1);
        let Some((numbers, is_in_checksum)) = self.next_numbers(max_pages) else { return Ok(()) };
        let (page_size, level) = (self.page_size, options.compression);
        let (transfer, round) = (sending.wire.transfer, self.wire_number());
        let chunk =
            sending.read(move |reader| read_chunk(reader, &numbers, page_size, level)).await?;
        let Some(Chunk { numbers, draft, compressed, checksum }) = chunk else { return Ok(()) };
        if !is_in_checksum {
            self.checksum = self.checksum.wrapping_add(checksum);
        }
        let count = numbers.len() as u64;
        self.differing += count;
        let request = draft.encode(transfer, round, numbers, compressed, checksum);
        let bytes = request.len() as u64;
        sending.transfers.throttle.admit(request.len()).await;
        sending.running.pages_sent.fetch_add(count, Ordering::Relaxed);
        sending.running.bytes_sent.fetch_add(bytes, Ordering::Relaxed);
        let mut counters = lock(&sending.transfers.counters);
        counters.pages += count;
        counters.bytes += bytes;
        drop(counters);
        let wire = sending.wire.clone();
        self.calls.spawn(async move {
            match wire.call_encoded(request).await? {
                TransferResponse::Done(()) => Ok(CompletedCall::Stored),
                other => Err(unexpected_response(&other)),
            }
        });
        Ok(())
    }

    /// The next numbers to be sent, from one range, and whether their checksums are part of the sum.
    fn next_numbers(&mut self, max_pages: usize) -> Option<(Vec<u32>, bool)> {
        while let Some(differing) = self.pending.front_mut() {
            let numbers = differing.take(max_pages);
            let is_in_checksum = differing.is_in_checksum;
            if differing.is_over() {
                self.pending.pop_front();
            }
            if !numbers.is_empty() {
                return Some((numbers, is_in_checksum));
            }
        }
        None
    }

    fn wire_number(&self) -> u32 {
        u32::try_from(self.number).unwrap_or(u32::MAX)
    }
}

impl DifferingRange {
    /// All pages of a range.
    fn all(first: u32, count: u32) -> Self {
        let bits = usize::try_from(count).expect("32 bits fit");
        let mut bitmap = vec![0xff; bits.div_ceil(8)];
        if let Some(last) = bitmap.last_mut() {
            *last >>= bits.next_multiple_of(8) - bits;
        }
        Self { first, bitmap: bitmap.into(), next_bit: 0, is_in_checksum: false }
    }

    /// The pages of a range that are in `selection`.
    fn selected(first: u32, count: u32, selection: &PageSet) -> Self {
        let bits = usize::try_from(count).expect("32 bits fit");
        let mut bitmap = vec![0_u8; bits.div_ceil(8)];
        for (bit, number) in (0..bits).zip(first..) {
            if selection.contains(number) {
                bitmap[bit / 8] |= 1 << (bit % 8);
            }
        }
        Self { first, bitmap: bitmap.into(), next_bit: 0, is_in_checksum: false }
    }

    /// Takes the next page numbers, up to a maximum.
    fn take(&mut self, max_pages: usize) -> Vec<u32> {
        let mut numbers = Vec::new();
        while numbers.len() < max_pages && !self.is_over() {
            let byte = self.bitmap[usize::try_from(self.next_bit / 8).expect("32 bits fit")];
            if byte & (1 << (self.next_bit % 8)) != 0 {
                numbers.push(self.first.saturating_add(self.next_bit));
            }
            self.next_bit += 1;
        }
        numbers
    }

    fn is_over(&self) -> bool {
        usize::try_from(self.next_bit / 8).expect("32 bits fit") >= self.bitmap.len()
    }
}

/// Pages to be sent.
struct Chunk {
    numbers: Vec<u32>,
    draft: PagesDraft,
    compressed: bool,
    /// The sum of the pages' checksums.
    checksum: u128,
}

/// Reads the pages to be sent, skipping those beyond the end of the database.
fn read_chunk(
    reader: &mut PageReader,
    numbers: &[u32],
    page_size: usize,
    level: Option<i32>,
) -> Result<Option<Chunk>, PageReadError> {
    let mut draft = PagesDraft::new(numbers.len(), page_size);
    let (mut found, mut checksum) = (Vec::with_capacity(numbers.len()), 0_u128);
    reader.read(numbers.iter().copied(), |number, page| {
        found.push(number);
        checksum = checksum.wrapping_add(checksum_of_page(number, page));
        draft.push(page);
    })?;
    if found.is_empty() {
        return Ok(None);
    }
    let smaller = level
        .and_then(|level| zstd::bulk::compress(draft.data(), level).ok())
        .filter(|compressed| compressed.len() < draft.data().len());
    if let Some(compressed) = &smaller {
        draft.replace(compressed);
    }
    let compressed = smaller.is_some();
    Ok(Some(Chunk { numbers: found, draft, compressed, checksum }))
}
