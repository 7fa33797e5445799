//! Fuzz targets for the messages of a snapshot transfer.

use bytes::Bytes;
use rq_sqlite::{EntryId, StoredState};

use super::message::{
    Announcement, Body, Compare, Finish, Hold, Offer, Pages, Ready, Refusal, TransferRequest,
    TransferResponse, checksum_bytes,
};
use rq_transport::fuzzing::Decoder;

pub(crate) const DECODERS: [Decoder; 2] = [
    Decoder { name: "snapshot request", memory_factor: 16, reencode: request, samples: requests },
    Decoder { name: "snapshot response", memory_factor: 8, reencode: response, samples: responses },
];

fn request(bytes: &Bytes) -> Result<Bytes, String> {
    TransferRequest::decode(bytes.clone()).map(TransferRequest::encode)
}

fn response(bytes: &Bytes) -> Result<Bytes, String> {
    TransferResponse::decode(bytes.clone()).map(TransferResponse::into_bytes)
}

fn requests() -> Vec<Bytes> {
    let header = Bytes::from_static(b"who");
    let pages = Pages {
        numbers: vec![1, 2, 900],
        data: Bytes::from_static(b"pages"),
        compressed: true,
        checksum: checksum_bytes(12),
    };
    let id = EntryId { term: 2, index: 11 };
    let membership = Some((id, b"members".to_vec()));
    let state = StoredState { applied: Some(id), membership, rules: 2, ..StoredState::default() };
    let bodies = [
        Body::Announce(Announcement { header: header.clone(), index: 9 }),
        Body::Offer(Offer { header, term: 3, page_size: 4096, page_count: 7, index: 9 }),
        Body::Hold(Hold { page_count: 8 }),
        Body::Compare(Compare::new(5, &[u128::MAX, 0, 1 << 70])),
        Body::Pages(pages),
        Body::Finish(Finish::new(1, state, Bytes::from_static(b"end"))),
    ];
    bodies.map(|body| TransferRequest { transfer: [7; 16], round: 2, body }.encode()).into()
}

fn responses() -> Vec<Bytes> {
    [
        TransferResponse::Ready(Ready { pages: 3 }),
        TransferResponse::Done(()),
        TransferResponse::Differ(Bytes::from_static(b"\x05")),
        TransferResponse::Installed(Bytes::from_static(b"vote")),
        TransferResponse::refused(Refusal::NoSpace, "a reason"),
    ]
    .map(TransferResponse::into_bytes)
    .into()
}
