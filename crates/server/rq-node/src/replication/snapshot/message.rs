//! The requests and responses of a snapshot transfer. Each type is its own protobuf definition.
//!
//! Every request names its transfer and round, so that the receiver can recognize delayed requests. Field numbers are
//! never reused. Invalid bytes cause an error, and every count is validated before memory is allocated for it.

use bytes::Bytes;
use prost::{
    Message as _,
    encoding::{WireType, encode_key, encode_varint},
};
use rq_sqlite::{
    EntryId, MaintenanceTimes, MountState, OLDEST_RULES, Skips, StoredState, checksum_of_page,
};

use super::{CHUNK_BYTES_MAX, RANGE_PAGES_MAX};

/// The maximum size of a request without its pages and page numbers.
const HEAD_BYTES_MAX: usize = 128;
/// The maximum encoded size of a page number.
const NUMBER_BYTES_MAX: usize = 5;
/// The size of a checksum, which is encoded as a little-endian `u128`.
const CHECKSUM_BYTES: usize = 16;
/// The tag of [`Body::Pages`].
const PAGES_TAG: u32 = 6;
/// The tag of [`Pages::data`].
const DATA_TAG: u32 = 2;

/// Identifies a transfer. The sender chooses it at random.
pub(super) type TransferId = [u8; 16];

/// A request from the sender of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TransferRequest {
    pub(super) transfer: TransferId,
    pub(super) round: u32,
    pub(super) body: Body,
}

/// The operation of a request. A new tag must also be listed in [`RequestMessage`].
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub(super) enum Body {
    /// Starts a transfer. The response is [`TransferResponse::Ready`].
    #[prost(message, tag = "3")]
    Offer(Offer),
    /// Starts a round that reads from a fixed state of the database. The response is [`TransferResponse::Done`].
    #[prost(message, tag = "4")]
    Hold(Hold),
    /// Compares page checksums. The response is [`TransferResponse::Differ`].
    #[prost(message, tag = "5")]
    Compare(Compare),
    /// Stores pages. The response is [`TransferResponse::Done`].
    #[prost(message, tag = "6")]
    Pages(Pages),
    /// Verifies and installs the snapshot. The response is [`TransferResponse::Installed`].
    #[prost(message, tag = "7")]
    Finish(Finish),
    /// Announces a transfer that waits for a free slot on the sender. The response is [`TransferResponse::Done`].
    #[prost(message, tag = "8")]
    Announce(Announcement),
}

/// Announces a snapshot that will be offered later.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Announcement {
    /// Identifies sender and receiver; opaque to this module.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) header: Bytes,
    /// The applied index.
    #[prost(uint64, tag = "2")]
    pub(super) index: u64,
}

/// Describes the snapshot that the sender wants to transfer.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Offer {
    /// Identifies sender and receiver; opaque to this module.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) header: Bytes,
    /// The sender's term. An offer with a higher term replaces a transfer in progress.
    #[prost(uint64, tag = "2")]
    pub(super) term: u64,
    #[prost(uint32, tag = "3")]
    pub(super) page_size: u32,
    #[prost(uint32, tag = "4")]
    pub(super) page_count: u32,
    /// The applied index.
    #[prost(uint64, tag = "5")]
    pub(super) index: u64,
}

/// The size of the database state that the sender holds for a round.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Hold {
    #[prost(uint32, tag = "1")]
    pub(super) page_count: u32,
}

/// The checksums of a range of pages.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Compare {
    /// The number of the first page.
    #[prost(uint32, tag = "1")]
    pub(super) first: u32,
    #[prost(bytes = "vec", tag = "2")]
    checksums: Vec<u8>,
}

/// A chunk of pages.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Pages {
    /// The page numbers, in ascending order.
    #[prost(uint32, repeated, tag = "1")]
    pub(super) numbers: Vec<u32>,
    /// The concatenated contents of the pages.
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) data: Bytes,
    /// Whether `data` is compressed.
    #[prost(bool, tag = "3")]
    pub(super) compressed: bool,
    /// The sum of the pages' checksums; see [`checksum_bytes`].
    #[prost(bytes = "vec", tag = "4")]
    pub(super) checksum: Vec<u8>,
}

/// Builds a [`Body::Pages`] request in place. The buffer reserves space for the header, so the pages are not copied again.
pub(super) struct PagesDraft {
    /// The bytes reserved for the header.
    reserved: usize,
    buffer: Vec<u8>,
}

/// Ends a transfer, and describes the state of the database that was sent.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Finish {
    #[prost(bytes = "vec", tag = "1")]
    checksum: Vec<u8>,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    /// Passed to the installer; opaque to this module.
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) closing: Bytes,
    /// The encoded membership. This field and the following ones are ignored if the database stores its state in a
    /// table.
    #[prost(bytes = "vec", optional, tag = "5")]
    membership: Option<Vec<u8>>,
    #[prost(uint64, tag = "6")]
    membership_term: u64,
    #[prost(uint64, tag = "7")]
    membership_index: u64,
    #[prost(uint32, tag = "8")]
    rules: u32,
    #[prost(uint64, tag = "60")]
    mounts_version: u64,
    #[prost(bytes = "vec", tag = "61")]
    mounts: Vec<u8>,
    /// The text of the zone.
    #[prost(string, tag = "70")]
    zone: String,
    #[prost(int64, optional, tag = "90")]
    forgotten_until_ms: Option<i64>,
    /// See [`MaintenanceTimes::vacuum_ms`].
    #[prost(int64, optional, tag = "100")]
    vacuum_ms: Option<i64>,
    /// See [`MaintenanceTimes::optimize_ms`].
    #[prost(int64, optional, tag = "101")]
    optimize_ms: Option<i64>,
    /// See [`Skips::indexes`].
    #[prost(uint64, repeated, tag = "40")]
    skipped: Vec<u64>,
    /// See [`Skips::known_from`].
    #[prost(uint64, tag = "41")]
    skips_known_from: u64,
    /// See [`Skips::cancelled`].
    #[prost(uint64, repeated, tag = "42")]
    cancelled: Vec<u64>,
}

/// The receiver's response. A new tag must also be listed in [`ResponseMessage`].
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub(super) enum TransferResponse {
    /// The offer is accepted.
    #[prost(message, tag = "1")]
    Ready(Ready),
    /// The request succeeded.
    #[prost(message, tag = "2")]
    Done(()),
    /// A bitmap of the pages that differ. The first page is the lowest bit of the first byte.
    #[prost(bytes = "bytes", tag = "3")]
    Differ(Bytes),
    /// The snapshot is installed. The bytes are the installer's response.
    #[prost(bytes = "bytes", tag = "4")]
    Installed(Bytes),
    /// The request failed.
    #[prost(message, tag = "5")]
    Refused(RefusedRequest),
}

/// Accepts an offer.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Ready {
    /// How many pages the receiver already has. Only these are worth comparing.
    #[prost(uint32, tag = "1")]
    pub(super) pages: u32,
}

/// Why a request failed.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct RefusedRequest {
    #[prost(enumeration = "Refusal", required, tag = "1")]
    refusal: i32,
    /// An explanation for the log.
    #[prost(string, tag = "2")]
    pub(super) reason: String,
}

/// The kinds of failure. The first is the default, which also represents kinds that a newer version has added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub(crate) enum Refusal {
    /// The receiver failed.
    Failed = 5,
    /// Another transfer is in progress.
    Busy = 1,
    /// The receiver does not know this transfer, so it must be offered again.
    Unknown = 2,
    /// The request was corrupted in transit, and may be sent again.
    Damaged = 3,
    /// The receiver does not have enough free disk space.
    NoSpace = 4,
    /// The receiver does not accept a snapshot from this sender.
    NotAdmitted = 6,
    /// The received file does not match the sender's checksum.
    Mismatch = 7,
}

/// The outer message of a request.
#[derive(prost::Message)]
struct RequestMessage {
    #[prost(bytes = "bytes", tag = "1")]
    transfer: Bytes,
    #[prost(uint32, tag = "2")]
    round: u32,
    #[prost(oneof = "Body", tags = "3, 4, 5, 6, 7, 8")]
    body: Option<Body>,
}

/// The outer message of a response.
#[derive(prost::Message)]
struct ResponseMessage {
    #[prost(oneof = "TransferResponse", tags = "1, 2, 3, 4, 5")]
    response: Option<TransferResponse>,
}

impl TransferRequest {
    /// Encodes the request.
    pub(super) fn encode(self) -> Bytes {
        let transfer = Bytes::copy_from_slice(&self.transfer);
        RequestMessage { transfer, round: self.round, body: Some(self.body) }.encode_to_vec().into()
    }

    /// Decodes and validates a request.
    ///
    /// # Errors
    /// The bytes are not a valid request.
    pub(super) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = RequestMessage::decode(bytes).map_err(|error| error.to_string())?;
        let transfer = (&message.transfer[..]).try_into().map_err(|_| "invalid transfer ID")?;
        let body = message.body.ok_or("empty request")?;
        match &body {
            Body::Offer(offer) => validate_page_size(offer.page_size)?,
            Body::Compare(compare) => compare.validate()?,
            Body::Pages(pages) => pages.validate()?,
            Body::Finish(finish) => validate_checksum(&finish.checksum)?,
            Body::Hold(_) | Body::Announce(_) => {}
        }
        Ok(Self { transfer, round: message.round, body })
    }
}

impl Compare {
    pub(super) fn new(first: u32, checksums: &[u128]) -> Self {
        let words: Vec<_> = checksums.iter().map(|checksum| checksum.to_le_bytes()).collect();
        Self { first, checksums: words.into_flattened() }
    }

    /// One checksum per page.
    pub(super) fn checksums(&self) -> Vec<u128> {
        self.checksums.as_chunks().0.iter().map(|word| u128::from_le_bytes(*word)).collect()
    }

    fn validate(&self) -> Result<(), String> {
        let (words, rest) = self.checksums.as_chunks::<CHECKSUM_BYTES>();
        let (first, count) = (self.first, u32::try_from(words.len()).unwrap_or(u32::MAX));
        let in_range = (1..=RANGE_PAGES_MAX).contains(&count) && first.checked_add(count).is_some();
        if first == 0 || !rest.is_empty() || !in_range {
            return Err(format!("invalid page range: {count} checksums from page {first}"));
        }
        Ok(())
    }
}

impl Pages {
    fn validate(&self) -> Result<(), String> {
        let Self { numbers, data, checksum, .. } = self;
        let ascends = numbers.windows(2).all(|pair| pair[0] < pair[1]);
        let from_one = numbers.first().is_some_and(|first| *first > 0);
        let fits = numbers.len() <= CHUNK_BYTES_MAX / 512 && data.len() <= CHUNK_BYTES_MAX;
        if !ascends || !from_one || !fits {
            return Err(format!("invalid chunk: {} pages in {} bytes", numbers.len(), data.len()));
        }
        validate_checksum(checksum)
    }
}

impl Finish {
    /// Creates the request. `checksum` is the result of [`Self::checksum_with`].
    pub(super) fn new(checksum: u128, state: StoredState, closing: Bytes) -> Self {
        let EntryId { term, index } = state.applied.unwrap_or_default();
        let (origin, membership) = state.membership.unzip();
        let EntryId { term: membership_term, index: membership_index } = origin.unwrap_or_default();
        let (checksum, rules) = (checksum_bytes(checksum), state.rules);
        Self {
            checksum,
            term,
            index,
            closing,
            membership,
            membership_term,
            membership_index,
            skipped: state.skips.indexes.into_iter().collect(),
            skips_known_from: state.skips.known_from,
            cancelled: state.skips.cancelled.into_iter().collect(),
            rules,
            mounts_version: state.mounts.version,
            mounts: state.mounts.bytes,
            zone: state.zone.to_string(),
            forgotten_until_ms: state.forgotten_until_ms,
            vacuum_ms: state.maintenance.vacuum_ms,
            optimize_ms: state.maintenance.optimize_ms,
        }
    }

    /// The checksum of the snapshot.
    pub(super) fn checksum(&self) -> u128 {
        self.checksum.first_chunk().map_or(0, |bytes| u128::from_le_bytes(*bytes))
    }

    /// The applied entry, membership and apply rules of the snapshot.
    pub(super) fn state(&self) -> StoredState {
        let origin = EntryId { term: self.membership_term, index: self.membership_index };
        StoredState {
            applied: Some(EntryId { term: self.term, index: self.index }),
            membership: self.membership.clone().map(|bytes| (origin, bytes)),
            skips: Skips {
                indexes: self.skipped.iter().copied().collect(),
                known_from: self.skips_known_from,
                cancelled: self.cancelled.iter().copied().collect(),
            },
            rules: self.rules,
            forgotten_until_ms: self.forgotten_until_ms,
            maintenance: MaintenanceTimes {
                vacuum_ms: self.vacuum_ms,
                optimize_ms: self.optimize_ms,
            },
            mounts: MountState { version: self.mounts_version, bytes: self.mounts.clone() },
            // A malformed zone fails the checksum.
            zone: self.zone.parse().unwrap_or_default(),
        }
    }

    /// Combines the sum of all page checksums with the state, unless the pages themselves contain the state.
    pub(super) fn checksum_with(pages: u128, state: &StoredState) -> u128 {
        if state.rules <= OLDEST_RULES {
            return pages;
        }
        let mut bytes = u64::from(state.rules).to_le_bytes().to_vec();
        let (from, membership) = state.membership.clone().unzip();
        for EntryId { term, index } in [state.applied, from].into_iter().flatten() {
            bytes.extend([term.to_le_bytes(), index.to_le_bytes()].as_flattened());
        }
        bytes.extend(membership.unwrap_or_default());
        if !state.mounts.is_unused() {
            bytes.extend(state.mounts.version.to_le_bytes());
            bytes.extend(&state.mounts.bytes);
        }
        if !state.zone.is_utc() {
            bytes.extend(state.zone.to_string().into_bytes());
        }
        // Page numbers start at 1, so 0 is free for the state.
        pages.wrapping_add(checksum_of_page(0, &bytes))
    }
}

impl PagesDraft {
    /// Creates a draft with capacity for `count` pages of `page_size` bytes.
    pub(super) fn new(count: usize, page_size: usize) -> Self {
        let reserved = HEAD_BYTES_MAX + count * NUMBER_BYTES_MAX;
        let mut buffer = Vec::with_capacity(reserved + count * page_size);
        buffer.resize(reserved, 0);
        Self { reserved, buffer }
    }

    /// Appends page data.
    pub(super) fn push(&mut self, data: &[u8]) {
        self.buffer.extend_from_slice(data);
    }

    /// The page data so far.
    pub(super) fn data(&self) -> &[u8] {
        &self.buffer[self.reserved..]
    }

    /// Replaces the page data, for example with its compressed form.
    pub(super) fn replace(&mut self, data: &[u8]) {
        self.buffer.truncate(self.reserved);
        self.push(data);
    }

    /// Encodes the request. It decodes to the same value as the result of [`TransferRequest::encode`], but the page data comes
    /// last.
    pub(super) fn encode(
        self,
        transfer: TransferId,
        round: u32,
        numbers: Vec<u32>,
        compressed: bool,
        checksum: u128,
    ) -> Bytes {
        let Self { reserved, mut buffer } = self;
        let data_bytes = buffer.len() - reserved;
        let checksum = checksum_bytes(checksum);
        let mut pages = Pages { numbers, data: Bytes::new(), compressed, checksum }.encode_to_vec();
        encode_key(DATA_TAG, WireType::LengthDelimited, &mut pages);
        encode_varint(data_bytes as u64, &mut pages);
        let transfer = Bytes::copy_from_slice(&transfer);
        let mut head = RequestMessage { transfer, round, body: None }.encode_to_vec();
        encode_key(PAGES_TAG, WireType::LengthDelimited, &mut head);
        encode_varint((pages.len() + data_bytes) as u64, &mut head);
        head.append(&mut pages);
        let begin = reserved
            .checked_sub(head.len())
            .expect("enough bytes are reserved for the longest header");
        buffer[begin..reserved].copy_from_slice(&head);
        Bytes::from(buffer).slice(begin..)
    }
}

impl TransferResponse {
    pub(super) fn refused(refusal: Refusal, reason: impl Into<String>) -> Self {
        Self::Refused(RefusedRequest { refusal: refusal.into(), reason: reason.into() })
    }

    /// Encodes the response.
    pub(super) fn into_bytes(self) -> Bytes {
        ResponseMessage { response: Some(self) }.encode_to_vec().into()
    }

    /// Decodes a response.
    ///
    /// # Errors
    /// The bytes are not a valid response.
    pub(super) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = ResponseMessage::decode(bytes).map_err(|error| error.to_string())?;
        message.response.ok_or_else(|| "empty response".to_owned())
    }
}

/// Encodes a checksum.
pub(super) fn checksum_bytes(checksum: u128) -> Vec<u8> {
    checksum.to_le_bytes().to_vec()
}

fn validate_checksum(bytes: &[u8]) -> Result<(), String> {
    match bytes.len() {
        CHECKSUM_BYTES => Ok(()),
        length => Err(format!("invalid checksum length: {length}")),
    }
}

fn validate_page_size(bytes: u32) -> Result<(), String> {
    if bytes.is_power_of_two() && (512..=65_536).contains(&bytes) {
        return Ok(());
    }
    Err(format!("invalid page size: {bytes}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requests() -> Vec<TransferRequest> {
        let bodies = [
            Body::Offer(Offer {
                header: Bytes::from_static(b"who"),
                term: 3,
                page_size: 4096,
                page_count: 7,
                index: 9,
            }),
            Body::Hold(Hold { page_count: 8 }),
            Body::Compare(Compare::new(5, &[u128::MAX, 0, 1 << 70])),
            Body::Pages(Pages {
                numbers: vec![1, 2, 9],
                data: Bytes::from_static(b"pages"),
                compressed: true,
                checksum: checksum_bytes(12),
            }),
            Body::Finish(Finish::new(
                1 << 100,
                StoredState {
                    skips: Skips { indexes: [3].into(), known_from: 2, ..Skips::default() },
                    applied: Some(EntryId { term: 2, index: 11 }),
                    membership: Some((EntryId { term: 1, index: 3 }, b"members".to_vec())),
                    rules: 2,
                    ..StoredState::default()
                },
                Bytes::from_static(b"end"),
            )),
        ];
        bodies.map(|body| TransferRequest { transfer: [7; 16], round: 2, body }).into()
    }

    #[test]
    fn messages_survive_encoding_and_decoding() {
        for request in requests() {
            assert_eq!(TransferRequest::decode(request.clone().encode()), Ok(request));
        }
        let refusal = |number| Refusal::try_from(number).unwrap();
        let refusals = (1..=7).map(|number| TransferResponse::refused(refusal(number), "a reason"));
        let bytes = Bytes::from_static(b"bytes");
        let responses = [
            TransferResponse::Ready(Ready { pages: 3 }),
            TransferResponse::Done(()),
            TransferResponse::Differ(bytes.clone()),
            TransferResponse::Installed(bytes),
        ];
        for response in responses.into_iter().chain(refusals) {
            assert_eq!(TransferResponse::decode(response.clone().into_bytes()), Ok(response));
        }
    }

    #[test]
    fn an_unknown_refusal_counts_as_a_failure() {
        let refused = RefusedRequest { refusal: 99, reason: String::new() };
        assert_eq!(refused.refusal(), Refusal::Failed);
    }

    #[test]
    fn a_draft_encodes_the_same_request_as_pages() {
        let most = CHUNK_BYTES_MAX / 512;
        let (highest, many) = (u32::MAX, u32::try_from(most).unwrap());
        let cases = [
            (vec![1], 65_536, false),
            (vec![1, 2, 9], 512, true),
            (vec![highest - 1, highest], 4096, false),
            ((highest - many + 1..=highest).collect(), 512, false),
        ];
        for (numbers, page_size, compressed) in cases {
            let mut draft = PagesDraft::new(numbers.len(), page_size);
            for number in &numbers {
                draft.push(&vec![number.to_le_bytes()[0]; page_size]);
            }
            if compressed {
                draft.replace(b"packed");
            }
            let data = Bytes::copy_from_slice(draft.data());
            let pages = Pages {
                numbers: numbers.clone(),
                data,
                compressed,
                checksum: checksum_bytes(u128::MAX),
            };
            let request =
                TransferRequest { transfer: [255; 16], round: u32::MAX, body: Body::Pages(pages) };
            let drafted = draft.encode([255; 16], u32::MAX, numbers, compressed, u128::MAX);
            assert_eq!(TransferRequest::decode(drafted), Ok(request));
        }
    }

    #[test]
    fn corrupt_messages_do_not_cause_a_panic() {
        for request in requests() {
            let bytes = request.encode();
            for length in 0..bytes.len() {
                drop(TransferRequest::decode(bytes.slice(..length)));
            }
            for at in 0..bytes.len() {
                let mut damaged = bytes.to_vec();
                damaged[at] ^= 0x81;
                drop(TransferResponse::decode(damaged.clone().into()));
                drop(TransferRequest::decode(damaged.into()));
            }
        }
    }

    #[test]
    fn invalid_counts_are_rejected() {
        let refused = |body: Body| {
            let request = TransferRequest { transfer: [1; 16], round: 1, body };
            assert!(TransferRequest::decode(request.clone().encode()).is_err(), "{request:?}");
        };
        let offer = |page_size| {
            let header = Bytes::new();
            Body::Offer(Offer { header, term: 1, page_size, page_count: 1, index: 1 })
        };
        for size in [0, 1, 511, 1000, 4097, 131_072] {
            refused(offer(size));
        }
        let most = usize::try_from(RANGE_PAGES_MAX).unwrap();
        refused(Body::Compare(Compare::new(1, &[])));
        refused(Body::Compare(Compare::new(0, &[1])));
        refused(Body::Compare(Compare::new(u32::MAX, &[1])));
        refused(Body::Compare(Compare::new(1, &vec![1; most + 1])));
        let pages = |numbers, length| {
            let data = vec![0; length].into();
            Body::Pages(Pages { numbers, data, compressed: false, checksum: checksum_bytes(0) })
        };
        refused(pages(vec![], 0));
        refused(pages(vec![0], 512));
        refused(pages(vec![2, 1], 1024));
        refused(pages(vec![2, 2], 1024));
        refused(pages(vec![1], CHUNK_BYTES_MAX + 1));
        refused(pages((1..=20_000).collect(), 512));
    }
}
