//! Fuzz targets for the messages of directories.

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _,
    directory::{
        AdminAction, AdminCall, Batch, Contents, DirectoryCall, DirectoryOutcome, DirectoryReply,
        Entry, Extent, FileRange, Inode, Metadata, Operation, ReadRequest, Staging, TakeOver,
        Truncation, Version,
    },
};
use rq_transport::fuzzing::Decoder;

use super::{
    batch::statements,
    schema::{ControlRow, Row},
};
use crate::serving::hosting::mount::fuzzing::reencode;

pub(crate) const DECODERS: [Decoder; 2] = [
    Decoder { name: "directory call", memory_factor: 256, reencode: translate, samples: calls },
    Decoder {
        name: "directory reply",
        memory_factor: 128,
        reencode: reencode::<DirectoryReply>,
        samples: replies,
    },
];

const VERSION: Version = Version { epoch: 7, serial: 300 };

/// Decodes and validates a call, and builds the statements of a batch.
fn translate(bytes: &Bytes) -> Result<Bytes, String> {
    let call = DirectoryCall::parse(bytes.clone())?;
    if let Some(Operation::Write(batch)) = &call.operation {
        statements(&ControlRow::parse(Row(Vec::new().into_iter())), batch, 0);
    }
    Ok(call.encode_to_vec().into())
}

fn batch() -> Batch {
    Batch {
        grant: 3,
        base: VERSION,
        removals: vec![4, 500],
        truncations: vec![Truncation { inode: 2, size: 9 }],
        inodes: vec![Inode {
            id: 3,
            mode: 0o120_777,
            size: 1,
            target: "a".into(),
            ..Inode::default()
        }],
        entries: vec![Entry { parent: 1, name: "name".into(), inode: 3 }],
        extents: vec![Extent {
            inode: 2,
            offset: 16_380,
            data: "two chunks".into(),
            is_padded: true,
        }],
    }
}

fn calls() -> Vec<Bytes> {
    let staging = Staging {
        id: 7,
        limit: 1 << 30,
        bytes: 512,
        local_patterns: vec!["*.log".into()],
        deployment: None,
    };
    let operations = [
        Operation::Write(batch()),
        Operation::TakeOver(TakeOver { grant: 3, epoch: 7 }),
        Operation::Read(ReadRequest {
            version: VERSION,
            ranges: vec![FileRange { inode: 2, offset: 5, length: 9 }],
        }),
        Operation::Admin(AdminCall { action: Some(AdminAction::Stage(staging)), expiry_ms: 0 }),
    ];
    let call = |it| DirectoryCall { cluster: "cluster".into(), host: 1, operation: Some(it) };
    operations.map(|it| call(it).encode_to_vec().into()).into()
}

fn replies() -> Vec<Bytes> {
    let Batch { inodes, entries, .. } = batch();
    let outcomes = [
        DirectoryOutcome::Metadata(Metadata { inodes, entries, cursor: "next".into() }),
        DirectoryOutcome::Contents(Contents { serial: 300, ranges: vec!["bytes".into()] }),
    ];
    outcomes.map(|it| DirectoryReply { outcome: Some(it) }.encode_to_vec().into()).into()
}
