//! Frame decoders and sample inputs for fuzzing.

use bytes::Bytes;
use futures_util::FutureExt as _;

use super::{
    counters::Counters,
    frame::{Frame, FrameLimits, FrameReader, Kind, Outgoing, Refusal, STARTING_REASON, Side},
    meter::Meter,
};
use crate::Lane;

/// A decoder under test, paired with its encoder.
#[derive(Clone, Copy, Debug)]
pub struct Decoder {
    /// The name of the message type.
    pub name: &'static str,
    /// The memory that decoding may use, as a multiple of the input size. The factor is small for input that is decoded
    /// before authorization. It is large where a two-byte element becomes a struct that is copied when its list grows,
    /// and again when it is encoded.
    pub memory_factor: u64,
    /// Decodes the bytes and encodes the result again, or returns the decoding error.
    pub reencode: fn(&Bytes) -> Result<Bytes, String>,
    /// Valid messages that re-encode to the same bytes.
    pub samples: fn() -> Vec<Bytes>,
}

/// The decoders of request and response frames.
pub const DECODERS: [Decoder; 2] = [
    Decoder { name: "request frames", memory_factor: 8, reencode: calls, samples: call_samples },
    Decoder {
        name: "response frames",
        memory_factor: 8,
        reencode: responses,
        samples: response_samples,
    },
];

fn calls(bytes: &Bytes) -> Result<Bytes, String> {
    reencode(bytes, Side::Server)
}

fn responses(bytes: &Bytes) -> Result<Bytes, String> {
    reencode(bytes, Side::Client)
}

/// Re-encodes the frames up to the first invalid one.
fn reencode(bytes: &[u8], side: Side) -> Result<Bytes, String> {
    let payload_bytes_max = Lane::Append.request_bytes_max();
    let mut reader = FrameReader::new(bytes, FrameLimits { side, payload_bytes_max });
    let meter = Meter::new(Counters::default().lane(Lane::Append).clone());
    let mut frames = Vec::new();
    // Reading from memory never blocks.
    while let Some(Ok(frame)) = reader.next(&meter).now_or_never() {
        frames.push(frame);
    }
    encoded(frames)
}

fn encoded(frames: Vec<Frame>) -> Result<Bytes, String> {
    let mut outgoing = Outgoing::default();
    for frame in frames {
        outgoing.push(frame);
    }
    let (mut bytes, meter) =
        (Vec::new(), Meter::new(Counters::default().lane(Lane::Append).clone()));
    let written = outgoing.write_to(&mut bytes, &meter).now_or_never();
    written.ok_or("the write blocked")?.map_err(|error| error.to_string())?;
    Ok(bytes.into())
}

fn one_each(frames: &[Frame]) -> Vec<Bytes> {
    let alone = frames.iter().map(|frame| vec![frame.clone()]);
    let sets = alone.chain([frames.to_vec()]);
    sets.map(|frames| encoded(frames).expect("writing to memory cannot fail")).collect()
}

fn call_samples() -> Vec<Bytes> {
    let payload = Bytes::from_static(b"what is asked");
    one_each(&[
        Frame { kind: Kind::Request, call: 1, payload },
        Frame::empty(Kind::Ping),
        Frame::cancel(u64::MAX),
        Frame { kind: Kind::Request, call: 2, payload: Bytes::new() },
    ])
}

fn response_samples() -> Vec<Bytes> {
    let payload = Bytes::from_static(b"what is answered");
    one_each(&[
        Frame { kind: Kind::Response, call: 1, payload },
        Frame::empty(Kind::Pong),
        Frame::refusal(2, Refusal::NotStarted, STARTING_REASON),
    ])
}
