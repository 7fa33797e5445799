//! Fuzz targets for the messages of mounts.

use bytes::Bytes;
use rq_mount_protocol::{
    Action, Commit, Departure, Leases, Message, MountCall, MountReply, Origin, Outcome,
    PageStreamHeader, PageStreamReader, PagesRequest, Position, RejectionKind, Renewal,
};
use rq_transport::fuzzing::Decoder;

pub(crate) const DECODERS: [Decoder; 4] = [
    Decoder {
        name: "mount call",
        memory_factor: 8,
        reencode: reencode::<MountCall>,
        samples: calls,
    },
    Decoder {
        name: "mount reply",
        memory_factor: 64,
        reencode: reencode::<MountReply>,
        samples: replies,
    },
    Decoder {
        name: "pages request",
        memory_factor: 8,
        reencode: reencode::<PagesRequest>,
        samples: requests,
    },
    Decoder { name: "page stream", memory_factor: 8, reencode: stream, samples: streams },
];

const POSITION: Position = Position { term: 2, index: 300 };

pub(crate) fn reencode<M: Message + Default>(bytes: &Bytes) -> Result<Bytes, String> {
    M::decode(bytes.clone()).map(|it| it.encode_to_vec().into()).map_err(|it| it.to_string())
}

fn stream(bytes: &Bytes) -> Result<Bytes, String> {
    let mut reader = PageStreamReader::new(&bytes[..]).map_err(|it| it.to_string())?;
    let mut copy = reader.header.encode();
    while let Some((number, data)) = reader.next_page().map_err(|it| it.to_string())? {
        copy.extend(number.to_be_bytes());
        copy.extend(data);
    }
    copy.extend([0; 4]);
    Ok(copy.into())
}

fn origin() -> Origin {
    Origin { cluster: "c1".to_owned(), mount: 7, position: POSITION }
}

fn calls() -> Vec<Bytes> {
    let renewal = Renewal { host: "web-1".to_owned(), exclusive_ms: 5000, ..Renewal::default() };
    let commit = Commit { id: 1, epoch: 2, page_count: 3, records: Bytes::from_static(b"pages") };
    [
        Action::Renew(renewal),
        Action::Lock(50),
        Action::Commit(commit),
        Action::Leave(Departure::default()),
    ]
    .map(|action| MountCall { origin: origin(), action: Some(action) }.encode_to_vec().into())
    .into()
}

fn replies() -> Vec<Bytes> {
    let leases = Leases { members: vec!["http://a:4001".to_owned()], ..Leases::default() };
    [Outcome::Leases(leases), Outcome::Locked(9), Outcome::rejected(RejectionKind::Full, "why")]
        .map(|outcome| MountReply { outcome: Some(outcome) }.encode_to_vec().into())
        .into()
}

fn requests() -> Vec<Bytes> {
    let checksums = Some(Bytes::from_static(&[5; 16]));
    vec![
        PagesRequest { origin: origin(), min_index: 301, checksums, waits: true }
            .encode_to_vec()
            .into(),
    ]
}

fn streams() -> Vec<Bytes> {
    let header = PageStreamHeader { position: POSITION, page_size: 512, page_count: 9 }.encode();
    vec![[&header[..], &[0, 0, 0, 2], &[7; 512], &[0; 4]].concat().into()]
}
