//! Tests the frame reader with fragmented, corrupt and incomplete input.

use std::{
    cmp::min,
    io,
    pin::Pin,
    task::{Context, Poll},
};

use rq_text::peer::PeerFailure;
use tokio::io::{AsyncRead, ReadBuf};

use super::*;
use crate::tcp::{
    counters::Counters,
    frame::{Frame, FrameError, FrameLimits, FrameReader, HEADER_BYTES, Kind, Outgoing, Side},
    limits::{READ_BYTES, TRUSTED_BYTES_MAX},
    meter::Meter,
};

/// The longest payload accepted here.
const PAYLOAD_MAX: usize = 300_000;
const CALLS: FrameLimits = FrameLimits { side: Side::Server, payload_bytes_max: PAYLOAD_MAX };

/// Returns bytes in chunks of random size, followed by the end of the stream or by nothing.
struct RandomChunks<'a> {
    bytes: &'a [u8],
    rng: &'a mut Rng,
}

impl AsyncRead for RandomChunks<'_> {
    fn poll_read(
        self: Pin<&mut Self>,
        _context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let magnitude = [2, 30, 1000, 100_000][this.rng.below(4)];
        let count = min(1 + this.rng.below(magnitude), buffer.remaining());
        let (chunk, rest) = this.bytes.split_at(min(count, this.bytes.len()));
        buffer.put_slice(chunk);
        this.bytes = rest;
        Poll::Ready(Ok(()))
    }
}

fn meter() -> Meter {
    Meter::new(Counters::default().lane(Lane::Append).clone())
}

async fn bytes_of(frames: &[Frame]) -> Vec<u8> {
    let (mut outgoing, mut bytes) = (Outgoing::default(), Vec::new());
    for frame in frames {
        outgoing.push(frame.clone());
    }
    let announced = outgoing.len();
    outgoing.write_to(&mut bytes, &meter()).await.unwrap();
    assert_eq!((bytes.len(), outgoing.len()), (announced, 0));
    bytes
}

fn frames(rng: &mut Rng) -> Vec<Frame> {
    let count = 1 + rng.below(20);
    (0..count)
        .map(|call| match rng.below(5) {
            0 => Frame::empty(Kind::Ping),
            magnitude => {
                let length = rng.below([1, 100, 20_000, PAYLOAD_MAX + 1][magnitude - 1]);
                let byte = u8::try_from(rng.below(256)).unwrap();
                let payload = Bytes::from(vec![byte; length]);
                Frame { kind: Kind::Request, call: call as u64, payload }
            }
        })
        .collect()
}

/// Reads until the first error.
async fn read(bytes: &[u8], rng: &mut Rng) -> (Vec<Frame>, FrameError) {
    let mut reader = FrameReader::new(RandomChunks { bytes, rng }, CALLS);
    let mut frames = Vec::new();
    loop {
        match reader.next(&meter()).await {
            Ok(frame) => frames.push(frame),
            Err(error) => return (frames, error),
        }
    }
}

#[tokio::test]
async fn frames_survive_fragmentation_and_corruption_is_detected() {
    let mut rng = Rng::new();
    for _ in 0..60 {
        let sent = frames(&mut rng);
        let mut bytes = bytes_of(&sent).await;
        let (received, end) = read(&bytes, &mut rng).await;
        assert!(matches!(end, FrameError::Closed), "{end}");
        assert_eq!(received, sent);

        let cut = rng.below(bytes.len());
        let (received, end) = read(&bytes[..cut], &mut rng).await;
        assert_eq!(received, sent[..received.len()]);
        assert!(matches!(end, FrameError::Closed | FrameError::Broken(_)), "{end}");

        let place = rng.below(bytes.len());
        bytes[place] ^= 1 << rng.below(8);
        let (received, end) = read(&bytes, &mut rng).await;
        assert!(received.len() < sent.len());
        assert_eq!(received, sent[..received.len()]);
        assert!(matches!(end, FrameError::Malformed(_)), "{end}");
    }
}

#[tokio::test]
async fn random_bytes_are_rejected_without_allocating() {
    let mut rng = Rng::new();
    for _ in 0..2000 {
        let length = rng.below(400);
        let noise: Vec<_> = (0..length).map(|_| rng.below(256).to_le_bytes()[0]).collect();
        let mut reader = FrameReader::new(RandomChunks { bytes: &noise, rng: &mut rng }, CALLS);
        assert!(reader.next(&meter()).await.is_err());
        assert!(reader.capacity() <= 2 * READ_BYTES);
    }
}

/// An arbitrary header with a valid checksum.
fn header(kind: u8, marks: [u8; 3], length: u32) -> Vec<u8> {
    let mut bytes = vec![kind, marks[0], marks[1], marks[2]];
    bytes.extend(length.to_le_bytes());
    bytes.extend(7_u64.to_le_bytes());
    bytes.extend(0_u32.to_le_bytes());
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    assert_eq!(bytes.len(), HEADER_BYTES);
    bytes
}

#[tokio::test]
async fn invalid_headers_are_rejected_before_allocating() {
    let mut rng = Rng::new();
    let max = u32::try_from(PAYLOAD_MAX).unwrap();
    let rows = [
        ("one byte too long", header(1, [0; 3], max + 1), "announced a frame of 300001 bytes"),
        ("as long as can be said", header(1, [0; 3], u32::MAX), "announced a frame of 4294967295"),
        ("a ping with a payload", header(4, [0; 3], 1), "announced a frame of 1 bytes"),
        ("an answer to the accepter", header(2, [0; 3], 0), "other direction"),
        ("a pong to the accepter", header(5, [0; 3], 0), "other direction"),
        ("no kind", header(0, [0; 3], 0), "unknown frame type"),
        ("an unknown kind", header(7, [0; 3], 0), "unknown frame type"),
        ("a cancellation with a payload", header(6, [0; 3], 1), "announced a frame of 1 bytes"),
        ("marks", header(1, [0, 1, 0], 0), "unknown header flags"),
    ];
    for (name, bytes, expected) in rows {
        let (received, error) = read(&bytes, &mut rng).await;
        assert_eq!(received, [], "{name}");
        assert!(error.to_string().contains(expected), "{name}: {error}");
    }
}

#[tokio::test]
async fn memory_grows_with_received_bytes_not_the_announced_length() {
    let mut rng = Rng::new();
    let huge = FrameLimits { side: Side::Server, payload_bytes_max: 1 << 30 };
    let mut bytes = header(1, [0; 3], 1 << 30);
    for sent in [0, 1, 100_000, 3_000_000] {
        bytes.resize(HEADER_BYTES + sent, 0);
        let chunks = RandomChunks { bytes: &bytes, rng: &mut rng };
        let mut reader = FrameReader::new(chunks, huge);
        assert!(reader.next(&meter()).await.is_err(), "it ends too early");
        let capacity = reader.capacity();
        assert!(capacity <= 3 * sent + 3 * READ_BYTES, "{sent} came, {capacity} taken");
    }
}

/// Snapshot pages arrive in many frames of equal size, which should not each cause reallocation.
#[tokio::test]
async fn memory_is_preallocated_up_to_the_largest_earlier_frame() {
    let mut rng = Rng::new();
    let huge = FrameLimits { side: Side::Server, payload_bytes_max: 1 << 30 };
    for (before, announced) in [
        (1_000_000, 1_000_000_u32),
        (1_000_000, 200_000_000),
        (100_000, 90_000),
        (TRUSTED_BYTES_MAX + 1_000_000, 200_000_000),
    ] {
        let payload = Bytes::from(vec![7; before]);
        let mut bytes = bytes_of(&[Frame { kind: Kind::Request, call: 1, payload }]).await;
        bytes.extend(header(1, [0; 3], announced));
        bytes.push(0);
        let chunks = RandomChunks { bytes: &bytes, rng: &mut rng };
        let mut reader = FrameReader::new(chunks, huge);
        assert_eq!(reader.next(&meter()).await.unwrap().payload.len(), before);
        assert!(reader.capacity() <= 3 * READ_BYTES, "nothing is held between two frames");
        assert!(reader.next(&meter()).await.is_err(), "it ends too early");
        let expected = before.min(TRUSTED_BYTES_MAX).min(usize::try_from(announced).unwrap());
        let capacity = reader.capacity();
        let most = expected + 3 * READ_BYTES;
        assert!((expected..=most).contains(&capacity), "{capacity} after {before}");
    }
}

#[tokio::test]
async fn a_reader_that_is_interrupted_loses_nothing() {
    use tokio::io::AsyncWriteExt as _;
    let mut rng = Rng::new();
    let sent = frames(&mut rng);
    let bytes = bytes_of(&sent).await;
    let (mut writer, source) = tokio::io::duplex(1000);
    let expected = sent.len();
    let writing = tokio::spawn(async move {
        for chunk in bytes.chunks(777) {
            writer.write_all(chunk).await.unwrap();
            tokio::task::yield_now().await;
        }
        writer
    });
    let mut reader = FrameReader::new(source, CALLS);
    let (meter, mut received) = (meter(), Vec::new());
    while received.len() < expected {
        tokio::select! {
            biased;
            frame = reader.next(&meter) => received.push(frame.unwrap()),
            () = tokio::task::yield_now() => {}
        }
    }
    assert_eq!(received, sent);
    drop(writing.await.unwrap());
}

#[test]
fn refusal_reasons_are_truncated() {
    use crate::tcp::{frame::Refusal, limits::REASON_BYTES_MAX};
    let long = "ä".repeat(REASON_BYTES_MAX);
    for refusal in [Refusal::NotStarted, Refusal::Started] {
        for reason in ["", "why", &long] {
            let frame = Frame::refusal(1, refusal, reason);
            assert!(frame.payload.len() <= REASON_BYTES_MAX);
            let (kind, PeerFailure { text, .. }) = frame.refused();
            assert_eq!(kind, refusal);
            assert!(
                reason.starts_with(&text) && text.len() >= reason.len().min(REASON_BYTES_MAX - 2)
            );
        }
    }
    let odd = Frame { kind: Kind::Refusal, call: 1, payload: Bytes::from_static(b"\x09a\nb\xff") };
    assert_eq!(odd.refused(), (Refusal::Started, "ab\u{fffd}".into()));
    let empty = Frame { kind: Kind::Refusal, call: 1, payload: Bytes::new() };
    assert_eq!(empty.refused(), (Refusal::Started, "".into()));
}
