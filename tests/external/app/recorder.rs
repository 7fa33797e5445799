//! Records the batches between a host and its node, and replays them without the code of either.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    os::unix::ffi::OsStrExt as _,
    path::Path,
    sync::{Arc, Mutex},
    thread,
};

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _,
    directory::{Batch, DirectoryCall, DirectoryOutcome, DirectoryReply, Inode, Operation, ROOT},
};
use rq_tests::{Connection, Mount, Node, Request, app};
use rustix::fs::FileType;

use crate::mount::hosts;

/// The batches that the node has committed, by serial number.
type Batches = Arc<Mutex<BTreeMap<u64, Batch>>>;

/// Gets the serial number of each batch, and a function that passes the batch to the node and returns whether the node
/// reports a commit. Returns whether the host gets the response.
pub(super) type Interceptor = Arc<dyn Fn(u64, &mut dyn FnMut() -> bool) -> bool + Send + Sync>;

/// A mounted directory whose batches are recorded.
pub(super) struct Recorder {
    pub(super) host: Mount,
    batches: Batches,
    replica: Replica,
    _node: Node,
}

impl Recorder {
    pub(super) fn start() -> Self {
        Self::with_interceptor(Arc::new(|_, deliver| {
            deliver();
            true
        }))
    }

    pub(super) fn with_interceptor(interceptor: Interceptor) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let node = Node::builder().flags([&format!("-http-adv-addr={address}")]).start();
        let batches = Batches::default();
        let shared = (node.http_addr().to_owned(), Arc::clone(&batches), interceptor);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (node, batches, interceptor) = shared.clone();
                thread::spawn(move || relay(&client, &node, &batches, &interceptor));
            }
        });
        app::create(&hosts(&node), "recorded", &[]);
        batches.lock().unwrap().clear();
        let mut host = app::host(&[address], "recorded", &["--lease=8s", "--", "sleep", "1000"]);
        host.launch().wait_for("Mounted");
        Self { host, batches, replica: Replica::default(), _node: node }
    }

    /// The number of batches that the host can know to be committed.
    pub(super) fn count(&self) -> usize {
        // The response to a batch can overtake that to its predecessor.
        let batches = self.batches.lock().unwrap();
        let first = batches.keys().next().copied().unwrap_or(0);
        (first..).take_while(|serial| batches.contains_key(serial)).count()
    }

    /// Calls `check` with the length and the files of each prefix that has not been checked yet.
    pub(super) fn for_each_prefix(&mut self, mut check: impl FnMut(usize, &Path)) {
        while self.replica.applied < self.count() {
            let batch = self.batches.lock().unwrap().values().nth(self.replica.applied).cloned();
            self.replica.apply(batch.unwrap());
            let directory = tempfile::tempdir().unwrap();
            self.replica.extract(ROOT, directory.path());
            check(self.replica.applied, directory.path());
        }
    }
}

fn relay(
    mut client: &TcpStream,
    node: &str,
    batches: &Batches,
    interceptor: &Interceptor,
) -> io::Result<()> {
    client.set_nodelay(true)?;
    let (mut input, mut node) = (BufReader::new(client), Connection::open(node)?);
    loop {
        let lines = (&mut input).lines().map_while(Result::ok);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        let Some(start) = head.first() else { return Ok(()) };
        let length = head.iter().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        input.read_exact(&mut body)?;
        let words: Vec<_> = start.split(' ').collect();
        let request = Request::new(words[0], words[1], &body);
        let call = DirectoryCall::decode(&body[..]).unwrap_or_default();
        let mut response = None;
        if let Some(Operation::Write(batch)) = call.operation {
            let mut deliver = || {
                response = node.request(&request).ok();
                let reply = response
                    .as_ref()
                    .and_then(|response| DirectoryReply::decode(&response.body[..]).ok());
                let is_committed = matches!(
                    reply.and_then(|reply| reply.outcome),
                    Some(DirectoryOutcome::Committed(_))
                );
                if is_committed {
                    let earlier = batches.lock().unwrap().insert(batch.base.serial, batch.clone());
                    assert!(
                        earlier.is_none_or(|earlier| earlier == batch),
                        "a resent batch has changed"
                    );
                }
                is_committed
            };
            if !interceptor(batch.base.serial, &mut deliver) {
                return Ok(());
            }
        } else {
            response = Some(node.request(&request)?);
        }
        let Some(response) = response else { return Ok(()) };
        let mut head = vec![format!("HTTP/1.1 {} -", response.status)];
        head.extend(response.headers.iter().map(|(name, value)| format!("{name}: {value}")));
        let head = head.join("\r\n") + "\r\n\r\n";
        client.write_all(&[head.as_bytes(), &response.body].concat())?;
    }
}

#[derive(Default)]
struct Replica {
    applied: usize,
    inodes: BTreeMap<u32, (Inode, Vec<u8>)>,
    entries: BTreeMap<(u32, Bytes), u32>,
}

impl Replica {
    fn apply(&mut self, batch: Batch) {
        let index = |offset| usize::try_from(offset).unwrap();
        self.applied += 1;
        self.inodes.retain(|id, _| !batch.removals.contains(id));
        for truncation in batch.truncations {
            self.inodes.get_mut(&truncation.inode).unwrap().1.truncate(index(truncation.size));
        }
        for inode in batch.inodes {
            let (stored, data) = self.inodes.entry(inode.id).or_default();
            data.extend(vec![0; index(inode.size) - data.len()]);
            *stored = inode;
        }
        self.entries.extend(batch.entries.into_iter().map(|it| ((it.parent, it.name), it.inode)));
        self.entries.retain(|_, id| *id != 0);
        for extent in batch.extents {
            let (_, data) = self.inodes.get_mut(&extent.inode).unwrap();
            data[index(extent.offset)..][..extent.data.len()].copy_from_slice(&extent.data);
        }
    }

    fn extract(&self, parent: u32, directory: &Path) {
        for ((_, name), id) in self.entries.iter().filter(|(key, _)| key.0 == parent) {
            let (path, (inode, data)) = (directory.join(OsStr::from_bytes(name)), &self.inodes[id]);
            if FileType::from_raw_mode(inode.mode) == FileType::Directory {
                fs::create_dir(&path).unwrap();
                self.extract(*id, &path);
            } else {
                fs::write(path, data).unwrap();
            }
        }
    }
}
