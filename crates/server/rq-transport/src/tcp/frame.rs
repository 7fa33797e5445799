//! The frame format, used in both directions after the handshake.
//!
//! ```text
//! kind u8 | 0 u8 | 0 u16 | length u32 | call u64 | checksum of payload u32 | checksum of the preceding 20 bytes u32
//! payload, `length` bytes
//! ```
//! Numbers are little-endian, checksums CRC-32C. Input is not trusted: the header is checked before
//! it is used, and memory is allocated for bytes received, not for bytes announced.

use std::{collections::VecDeque, io, io::IoSlice};

use bytes::{Buf, BufMut as _, Bytes, BytesMut};
use rq_text::peer::{PeerError, PeerFailure};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::{
    limits::{COPIED_BYTES_MAX, READ_BYTES, REASON_BYTES_MAX, TRUSTED_BYTES_MAX},
    meter::Meter,
};

/// The size of a frame header.
pub(crate) const HEADER_BYTES: usize = 24;
/// A larger payload does not share its allocation with other frames.
const LARGE_BYTES: usize = 4 * READ_BYTES;

/// The reason in the refusal of a node that has no handler yet. The caller matches on this text.
pub(crate) const STARTING_REASON: &str = "it does not answer calls yet";

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A request from the client.
    Request,
    /// The response to a request.
    Response,
    /// Sent instead of a response. The payload is a [`Refusal`] and an explanation.
    Refusal,
    /// The client checks that the server is alive.
    Ping,
    /// The response to a ping. The server also sends it while a large request arrives.
    Pong,
    /// The client cancels a call, and ignores its response.
    Cancel,
}

/// The state of a request that gets no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The request was not passed to a handler.
    NotStarted,
    /// The request was passed to a handler and may have been executed.
    Started,
}

/// One frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: Kind,
    /// The ID of the call; zero for pings and pongs.
    pub(crate) call: u64,
    pub(crate) payload: Bytes,
}

/// Which frame types and sizes a reader accepts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameLimits {
    /// Determines whether requests or responses are expected.
    pub(crate) side: Side,
    /// The maximum size of a request or response.
    pub(crate) payload_bytes_max: usize,
}

/// An end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The side that opened the connection.
    Client,
    /// The side that accepted the connection.
    Server,
}

/// Why no more frames can be read.
#[derive(Debug, Error)]
pub(crate) enum FrameError {
    /// The peer closed the connection between two frames.
    #[error("the peer closed the connection")]
    Closed,
    /// The connection broke.
    #[error("the connection broke: {0}")]
    Broken(#[from] io::Error),
    /// The peer sent an invalid frame.
    #[error("the peer sent an invalid frame: {0}")]
    Malformed(&'static str),
    /// The peer announced a frame that is too large for the lane.
    #[error("the peer announced a frame of {length} bytes, but the limit is {max} bytes")]
    TooLong {
        /// The announced size.
        length: usize,
        /// The maximum size.
        max: usize,
    },
}

impl Kind {
    fn code(self) -> u8 {
        match self {
            Self::Request => 1,
            Self::Response => 2,
            Self::Refusal => 3,
            Self::Ping => 4,
            Self::Pong => 5,
            Self::Cancel => 6,
        }
    }

    fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            1 => Self::Request,
            2 => Self::Response,
            3 => Self::Refusal,
            4 => Self::Ping,
            5 => Self::Pong,
            6 => Self::Cancel,
            _ => return None,
        })
    }
}

impl Frame {
    /// Creates a frame without a payload.
    pub(crate) fn empty(kind: Kind) -> Self {
        Self { kind, call: 0, payload: Bytes::new() }
    }

    /// Creates the frame that cancels a call.
    pub(crate) fn cancel(call: u64) -> Self {
        Self { call, ..Self::empty(Kind::Cancel) }
    }

    /// Creates the frame that refuses a call.
    pub(crate) fn refusal(call: u64, refusal: Refusal, reason: &str) -> Self {
        let mut end = reason.len().min(REASON_BYTES_MAX - 1);
        while !reason.is_char_boundary(end) {
            end -= 1;
        }
        let mut payload = BytesMut::with_capacity(end + 1);
        payload.put_u8(match refusal {
            Refusal::NotStarted => 1,
            Refusal::Started => 2,
        });
        payload.put_slice(&reason.as_bytes()[..end]);
        Self { kind: Kind::Refusal, call, payload: payload.freeze() }
    }

    /// Decodes a refusal. An unknown code counts as started, which is the safe assumption.
    pub(crate) fn refused(&self) -> (Refusal, PeerFailure) {
        let refusal = match self.payload.first() {
            Some(1) => Refusal::NotStarted,
            _ => Refusal::Started,
        };
        let reason = String::from_utf8_lossy(self.payload.get(1..).unwrap_or_default());
        if reason == STARTING_REASON {
            return (refusal, PeerError::Starting.into());
        }
        (refusal, reason.replace(char::is_control, "").into())
    }

    /// The encoded size of the frame.
    pub(crate) fn wire_bytes(&self) -> usize {
        HEADER_BYTES + self.payload.len()
    }

    fn header(&self) -> [u8; HEADER_BYTES] {
        let length = u32::try_from(self.payload.len()).expect("payloads are smaller than 4 GiB");
        let mut header = [0; HEADER_BYTES];
        header[0] = self.kind.code();
        header[4..8].copy_from_slice(&length.to_le_bytes());
        header[8..16].copy_from_slice(&self.call.to_le_bytes());
        header[16..20].copy_from_slice(&crc32c::crc32c(&self.payload).to_le_bytes());
        let checksum = crc32c::crc32c(&header[..20]);
        header[20..].copy_from_slice(&checksum.to_le_bytes());
        header
    }
}

/// A validated frame header.
#[derive(Clone, Copy, Debug)]
struct Header {
    kind: Kind,
    call: u64,
    length: usize,
    checksum: u32,
}

impl Header {
    fn parse(bytes: &[u8], accepted: FrameLimits) -> Result<Self, FrameError> {
        let number =
            |at: usize| bytes[at..at + 4].iter().rev().fold(0, |n, b| n << 8 | u32::from(*b));
        if crc32c::crc32c(&bytes[..20]) != number(20) {
            return Err(FrameError::Malformed("header checksum mismatch"));
        }
        if bytes[1..4] != [0; 3] {
            return Err(FrameError::Malformed("unknown header flags"));
        }
        let kind = Kind::from_code(bytes[0]).ok_or(FrameError::Malformed("unknown frame type"))?;
        let call = u64::from(number(8)) | u64::from(number(12)) << 32;
        let length = usize::try_from(number(4)).unwrap_or(usize::MAX);
        let max = match (kind, accepted.side) {
            (Kind::Request, Side::Server) | (Kind::Response, Side::Client) => {
                accepted.payload_bytes_max
            }
            (Kind::Refusal, Side::Client) => REASON_BYTES_MAX,
            (Kind::Ping | Kind::Cancel, Side::Server) | (Kind::Pong, Side::Client) => 0,
            _ => {
                return Err(FrameError::Malformed("the frame type belongs to the other direction"));
            }
        };
        if length > max {
            return Err(FrameError::TooLong { length, max });
        }
        Ok(Self { kind, call, length, checksum: number(16) })
    }
}

/// Reads frames.
///
/// - [`FrameReader::next`] is cancel-safe.
/// - The buffer holds at most about three times the bytes received of the current frame, or the size of the largest
///   earlier frame, up to [`TRUSTED_BYTES_MAX`]. The latter avoids reallocation when a snapshot arrives in many frames
///   of equal size.
#[derive(Debug)]
pub(crate) struct FrameReader<R> {
    source: R,
    accepted: FrameLimits,
    buffer: BytesMut,
    header: Option<Header>,
    /// The size of the largest complete payload so far, up to [`TRUSTED_BYTES_MAX`].
    trusted: usize,
    /// Whether the meter is timing the current frame.
    is_timed: bool,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(crate) fn new(source: R, accepted: FrameLimits) -> Self {
        Self {
            source,
            accepted,
            buffer: BytesMut::new(),
            header: None,
            trusted: 0,
            is_timed: false,
        }
    }

    /// Waits for a whole frame. After an error nothing more can be read.
    pub(crate) async fn next(&mut self, meter: &Meter) -> Result<Frame, FrameError> {
        loop {
            if let Some(frame) = self.parse(meter)? {
                return Ok(frame);
            }
            self.reserve();
            let count = self.source.read_buf(&mut self.buffer).await?;
            meter.received(count);
            if count == 0 {
                let is_between = self.buffer.is_empty() && self.header.is_none();
                return Err(if is_between {
                    FrameError::Closed
                } else {
                    FrameError::Broken(io::ErrorKind::UnexpectedEof.into())
                });
            }
        }
    }

    /// The size of the buffer, in bytes.
    #[cfg(test)]
    pub(crate) fn capacity(&self) -> usize {
        self.buffer.capacity()
    }

    fn parse(&mut self, meter: &Meter) -> Result<Option<Frame>, FrameError> {
        let header = match self.header {
            Some(header) => header,
            None if self.buffer.len() < HEADER_BYTES => return Ok(None),
            None => {
                let header = Header::parse(&self.buffer[..HEADER_BYTES], self.accepted)?;
                self.buffer.advance(HEADER_BYTES);
                *self.header.insert(header)
            }
        };
        if self.buffer.len() < header.length {
            if !self.is_timed {
                self.is_timed = true;
                meter.frame_began(header.length);
            }
            return Ok(None);
        }
        let payload = self.buffer.split_to(header.length).freeze();
        self.header = None;
        self.trusted = self.trusted.max(header.length.min(TRUSTED_BYTES_MAX));
        if self.is_timed {
            self.is_timed = false;
            meter.frame_ended();
        }
        if header.length > LARGE_BYTES {
            // Copy the remaining bytes, or they would keep this payload's allocation alive.
            self.buffer = BytesMut::from(&*self.buffer);
        }
        if crc32c::crc32c(&payload) != header.checksum {
            return Err(FrameError::Malformed("payload checksum mismatch"));
        }
        Ok(Some(Frame { kind: header.kind, call: header.call, payload }))
    }

    /// Grows the buffer for the missing bytes, but by no more than has already arrived of this frame or an earlier one.
    fn reserve(&mut self) {
        let needed = self.header.map_or(HEADER_BYTES, |header| header.length);
        let missing = needed.saturating_sub(self.buffer.len());
        let additional = missing.min(self.buffer.len().max(self.trusted)).max(READ_BYTES);
        let spare = self.buffer.capacity() - self.buffer.len();
        let enough = if self.header.is_some() { missing.min(additional) } else { READ_BYTES / 4 };
        if spare < enough {
            self.buffer.reserve(additional);
        }
    }
}

/// A queue of outgoing frames, stored as chunks so that large payloads are not copied.
#[derive(Debug, Default)]
pub(crate) struct Outgoing {
    chunks: VecDeque<Bytes>,
    /// Small frames that are being combined into the next chunk.
    gathered: BytesMut,
    bytes: usize,
}

impl Outgoing {
    /// Adds a frame at the end.
    pub(crate) fn push(&mut self, frame: Frame) {
        self.bytes += frame.wire_bytes();
        self.gathered.put_slice(&frame.header());
        if frame.payload.len() <= COPIED_BYTES_MAX {
            self.gathered.put_slice(&frame.payload);
        } else {
            self.finish_chunk();
            self.chunks.push_back(frame.payload);
        }
    }

    /// The bytes not yet written.
    pub(crate) fn len(&self) -> usize {
        self.bytes
    }

    fn finish_chunk(&mut self) {
        if !self.gathered.is_empty() {
            self.chunks.push_back(self.gathered.split().freeze());
        }
    }

    /// Writes all frames. After an error, [`Outgoing::len`] returns the number of unwritten bytes.
    pub(crate) async fn write_to<W>(&mut self, sink: &mut W, meter: &Meter) -> io::Result<()>
    where
        W: AsyncWrite + Unpin,
    {
        self.finish_chunk();
        let written = self.write_chunks(sink, meter).await;
        meter.write_ended();
        written
    }

    async fn write_chunks<W>(&mut self, sink: &mut W, meter: &Meter) -> io::Result<()>
    where
        W: AsyncWrite + Unpin,
    {
        meter.write_began();
        while self.has_remaining() {
            let count = sink.write_buf(self).await?;
            if count == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            meter.sent(count);
        }
        sink.flush().await
    }
}

impl Buf for Outgoing {
    fn remaining(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }

    fn chunk(&self) -> &[u8] {
        self.chunks.front().map_or(&[], |chunk| chunk)
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let mut count = 0;
        for (slice, chunk) in slices.iter_mut().zip(&self.chunks) {
            *slice = IoSlice::new(chunk);
            count += 1;
        }
        count
    }

    fn advance(&mut self, mut count: usize) {
        self.bytes -= count;
        while let Some(chunk) = self.chunks.front_mut() {
            if chunk.len() > count {
                chunk.advance(count);
                return;
            }
            count -= chunk.len();
            self.chunks.pop_front();
        }
        assert_eq!(count, 0, "advanced past the end of the buffer");
    }
}
