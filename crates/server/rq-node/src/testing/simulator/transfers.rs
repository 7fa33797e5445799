//! Test databases, and a network on which a test decides the fate of each call.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    fs::File,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_sql::Statement;
use rq_sqlite::{
    Arrival, Budget, Database, Entry, EntryId, EntryRequest, FaultDisk, Image, Maintenance, Mode,
    NEWEST_RULES, Operation, PageSnapshot, Settings, WalSize, WriterOptions,
};
use rq_storage::{Execution, Files, RealFiles};
use rq_sync::lock;
use rq_transport::{Call, CallError, Handler, Lane, Network};
use tempfile::TempDir;

use crate::{
    base::free_space::DiskGauge,
    base::observe::metrics::Metrics,
    replication::snapshot::{
        Installer, Receiver, SnapshotSource, TransferError, TransferOptions, TransferSummary,
        Transfers,
    },
    state_machine::{
        apply::{Applier, ApplierParts, durability::Durability},
        health::Health,
        progress::Progress,
    },
    testing::simulator::{
        node::{no_changes, no_incoming_loads},
        seeded::Seeded,
        world::scratch_directory,
    },
};

/// The address of the receiver.
pub(crate) const TO: &str = "receiver:4002";

/// The database of a node, without the node.
pub(crate) struct Party {
    pub(crate) applier: Arc<Applier>,
    pub(crate) durability: Arc<Durability>,
    pub(crate) progress: Arc<Progress>,
    pub(crate) receiver: Receiver,
    wal: WalSize,
    /// The database's image after each entry.
    images: Mutex<BTreeMap<u64, Image>>,
    /// Mixed into the seed of each entry. That of the first entry determines the file ID.
    salt: u8,
    pub(crate) directory: TempDir,
}

/// Accepts every transfer except one with the header "stranger".
struct TestInstaller {
    applier: Arc<Applier>,
}

impl Installer for TestInstaller {
    fn admit(&self, header: &[u8]) -> Result<(), String> {
        if header == b"stranger" { Err("it is a stranger".to_owned()) } else { Ok(()) }
    }

    fn install(
        &self,
        closing: Bytes,
        arrival: Arrival,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        let applier = Arc::clone(&self.applier);
        Box::pin(async move {
            let expected = arrival.state.clone();
            assert_eq!(applier.install(arrival).await?, expected);
            Ok([b"installed, ".as_slice(), &closing].concat().into())
        })
    }
}

/// The directory of a sender or receiver.
pub(crate) struct Disk {
    pub(crate) files: Arc<dyn Files>,
    pub(crate) database: Option<Arc<FaultDisk>>,
}

impl Disk {
    pub(crate) fn real() -> Self {
        Self { files: Arc::new(RealFiles), database: None }
    }
}

impl Party {
    pub(crate) fn new() -> Self {
        Self::on(Disk::real(), Execution::Inline, scratch_directory())
    }

    pub(crate) fn on(disk: Disk, execution: Execution, directory: TempDir) -> Self {
        Self::open(disk, execution, directory).unwrap()
    }

    /// Opens the database in a directory as a node does.
    pub(crate) fn open(
        disk: Disk,
        execution: Execution,
        directory: TempDir,
    ) -> Result<Self, rq_sqlite::OpenError> {
        let path = |name: &str| directory.path().join(name);
        let options = rq_sqlite::Options {
            faults: disk.database,
            ..rq_sqlite::Options::new(path("db.sqlite"), path("scratch"))
        };
        let Database { writer, checkpointer, replacer, opened, .. } =
            Database::open(&options, WriterOptions::default())?;
        let progress = Arc::new(Progress::new(opened.state.applied));
        let health = Arc::new(Health::new(Arc::clone(&progress), DiskGauge::unlimited()));
        let wal = checkpointer.wal_size();
        let durability = Durability::new(checkpointer, Arc::clone(&health), execution);
        let durability = Arc::new(durability);
        let core = ApplierParts {
            history: crate::testing::simulator::node::no_history(),
            parking: crate::testing::simulator::node::parking(&path(""), &writer),
            commits: Arc::default(),
            writer,
            replacer,
            health: Arc::clone(&health),
            clock: Arc::new(Seeded::new(1, 0)),
            metrics: Arc::new(Metrics::default()),
            durability: Arc::clone(&durability),
            incoming_loads: no_incoming_loads(),
            changes: no_changes(),
        };
        let applier = Arc::new(Applier::start(core, execution).unwrap());
        let installer = TestInstaller { applier: Arc::clone(&applier) };
        let replacer = applier.replacer().clone();
        let gauge = DiskGauge::new(Arc::clone(&disk.files), &path(""), 0);
        let receiver = Receiver::new(
            disk.files,
            gauge,
            path("scratch"),
            replacer,
            execution,
            Box::new(installer),
        );
        let images = Mutex::default();
        Ok(Self { applier, durability, progress, receiver, wal, images, salt: 0, directory })
    }

    /// Gives a new database a file ID that differs from those of the other test databases, as a load would.
    pub(crate) fn after_load(self) -> Self {
        Self { salt: 1, ..self }
    }

    /// Applies statements as the next entry, and records the resulting image.
    pub(crate) fn apply(&self, sql: &[&str]) {
        self.enter(sql.iter().copied().map(Statement::new).collect(), None);
        self.remember();
    }

    pub(crate) fn vacuum(&self) {
        let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: None };
        self.enter(Vec::new(), Some(vacuum));
        self.remember();
    }

    pub(crate) fn remember(&self) {
        let image = self.image();
        lock(&self.images).insert(image.applied.unwrap().index, image);
    }

    fn enter(&self, statements: Vec<Statement>, maintenance: Option<Maintenance>) {
        let salt = self.salt;
        let applied = self.applier.with_writer(move |writer| {
            let index = writer.applied().map_or(1, |applied| applied.index + 1);
            let requests = [EntryRequest { mode: Mode::Execute, transaction: false, statements }];
            let operation =
                maintenance.as_ref().map_or(Operation::Batch(&requests), Operation::Maintenance);
            let budget = Budget { steps: 0, pages: 0, memory: 0 };
            let settings = Settings { foreign_keys: false, budget };
            let id = EntryId { term: 1, index };
            let mut seed = [salt; 16];
            seed[..8].copy_from_slice(&index.to_le_bytes());
            let rules = NEWEST_RULES;
            let entry = Entry {
                id,
                clock_ms: 0,
                seed,
                settings,
                rules,
                extensions: &[],
                floors: &[],
                space: None,
                operation,
            };
            writer.apply(&entry, true).unwrap();
            id
        });
        self.progress.set_applied(applied.unwrap(), 0);
    }

    /// Fills a table with rows that are incompressible.
    pub(crate) fn fill(&self, rows: u64) {
        self.grow(rows);
        self.remember();
    }

    /// Fills a table without recording the resulting image.
    pub(crate) fn grow(&self, rows: u64) {
        let entry = |sql: &str| self.enter(vec![Statement::new(sql)], None);
        entry("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, x)");
        let insert = format!(
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < {rows})
             INSERT INTO t (x) SELECT randomblob(1000) FROM c"
        );
        entry(&insert);
    }

    pub(crate) fn image(&self) -> Image {
        let image = self.durability.with_checkpointer(|checkpointer| checkpointer.image());
        image.expect("it is open").unwrap()
    }

    /// The database's image at an entry.
    pub(crate) fn image_at(&self, applied: EntryId) -> Image {
        lock(&self.images)[&applied.index].clone()
    }

    pub(crate) fn wal_size(&self) -> WalSize {
        self.wal.clone()
    }

    pub(crate) fn snapshot_source(&self) -> SnapshotSource {
        SnapshotSource {
            readers: self.applier.readers().clone(),
            wal: self.wal.clone(),
            incoming_loads: no_incoming_loads(),
            header: Bytes::from_static(b"leader"),
            term: 1,
            closing: Bytes::from_static(b"vote"),
        }
    }

    /// Copies the database into a file of another test node.
    pub(crate) fn copy_to(&self, other: &Self) -> Arrival {
        let path = other.directory.path().join("arrival");
        let file = File::create(&path).unwrap();
        let mut reader = self.applier.readers().page_reader().unwrap();
        let PageSnapshot { state, page_size, page_count } = reader.begin().unwrap();
        let write = |number: u32, page: &[u8]| {
            file.write_all_at(page, u64::from(number - 1) * u64::from(page_size)).unwrap();
        };
        reader.read(1..=page_count, write).unwrap();
        Arrival { path, state }
    }

    /// The file names in the scratch directory.
    pub(crate) fn scratch(&self) -> Vec<String> {
        let names = std::fs::read_dir(self.directory.path().join("scratch")).unwrap();
        names.map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned()).collect()
    }

    pub(crate) fn close(self) -> TempDir {
        assert!(self.applier.close(Duration::from_secs(10)));
        self.durability.close();
        self.applier.readers().close(Duration::from_secs(10));
        self.directory
    }
}

/// What the network does to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The request and its response arrive.
    Arrives,
    /// The request is lost.
    Lost,
    /// The request arrives, but its response is lost.
    ResponseLost,
    /// The request arrives with one byte changed, at this fraction of its length (in 256ths).
    Damaged(u8),
    /// The request arrives twice, the second time together with the next call.
    Late,
    /// The request is lost, but the sender gets a success response.
    Swallowed,
}

type Hook = Box<dyn FnMut(u64, &Call) -> Fate + Send>;

/// A network whose calls are handled by receivers in this process.
pub(crate) struct Wires {
    receivers: Mutex<HashMap<String, Receiver>>,
    hook: Mutex<Hook>,
    calls: AtomicU64,
    late: Mutex<Vec<Bytes>>,
    /// The shortest response so far, which means "done".
    shortest: Arc<Mutex<Option<Bytes>>>,
}

impl Wires {
    /// A network on which everything arrives at the receiver.
    pub(crate) fn to(receiver: &Party) -> Arc<Self> {
        let receivers = HashMap::from([(TO.to_owned(), receiver.receiver.clone())]);
        Arc::new(Self {
            receivers: Mutex::new(receivers),
            hook: Mutex::new(Box::new(|_, _| Fate::Arrives)),
            calls: AtomicU64::new(0),
            late: Mutex::default(),
            shortest: Arc::default(),
        })
    }

    /// Sets the function that decides the fate of each later call from its number, starting at 0.
    pub(crate) fn decide(&self, hook: impl FnMut(u64, &Call) -> Fate + Send + 'static) {
        self.calls.store(0, Ordering::Relaxed);
        *lock(&self.hook) = Box::new(hook);
    }

    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }
}

impl Network for Wires {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        assert_eq!(call.lane, Lane::Bulk);
        assert!(call.request.len() <= Lane::Bulk.request_bytes_max());
        let number = self.calls.fetch_add(1, Ordering::Relaxed);
        let fate = (lock(&self.hook))(number, &call);
        let late = std::mem::take(&mut *lock(&self.late));
        let receiver = lock(&self.receivers)[&call.to].clone();
        let request = match fate {
            Fate::Damaged(part) => {
                let mut bytes = call.request.to_vec();
                let at = bytes.len() * usize::from(part) / 256;
                bytes[at] ^= 0x10;
                bytes.into()
            }
            _ => call.request,
        };
        if fate == Fate::Late {
            lock(&self.late).push(request.clone());
        }
        let shortest = Arc::clone(&self.shortest);
        Box::pin(async move {
            for request in late {
                drop(receiver.handle(request).await);
            }
            match fate {
                Fate::Lost => Err(CallError::NotSent("the wire is cut".into())),
                Fate::ResponseLost => {
                    drop(receiver.handle(request).await);
                    Err(CallError::NoResponse("the response is lost".to_owned()))
                }
                Fate::Swallowed => {
                    Ok(lock(&shortest).clone().expect("an earlier call got a response"))
                }
                Fate::Arrives | Fate::Damaged(_) | Fate::Late => {
                    let reply = receiver.handle(request).await;
                    let mut shortest = lock(&shortest);
                    if shortest.as_ref().is_none_or(|before| reply.len() < before.len()) {
                        *shortest = Some(reply.clone());
                    }
                    Ok(reply)
                }
            }
        })
    }

    fn listen(&self, _answerer: Option<Arc<dyn Handler>>) {}
}

impl fmt::Debug for Wires {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Wires").finish_non_exhaustive()
    }
}

/// Options with messages so small that small databases need many.
pub(crate) fn small() -> TransferOptions {
    TransferOptions { chunk_bytes: 5 * 4096, ..TransferOptions::default() }
}

pub(crate) fn transfers(options: TransferOptions) -> Transfers {
    // Two senders must not generate the same transfer ID.
    static SENDERS: AtomicU64 = AtomicU64::new(0);
    let seed = SENDERS.fetch_add(1, Ordering::Relaxed);
    Transfers::new(options, Execution::Inline, Arc::new(Seeded::new(seed, 0)))
}

/// Sends a database with small messages.
pub(crate) async fn send(
    source: &Party,
    wires: &Arc<Wires>,
) -> Result<TransferSummary, TransferError> {
    send_with(source, wires, small()).await
}

pub(crate) async fn send_with(
    source: &Party,
    wires: &Arc<Wires>,
    options: TransferOptions,
) -> Result<TransferSummary, TransferError> {
    let network = Arc::clone(wires) as Arc<dyn Network>;
    let never = std::future::pending::<()>();
    transfers(options).send(&network, TO, source.snapshot_source(), never).await
}

/// Asserts that the receiver has the sender's image as of the entry sent, and no leftover files.
pub(crate) fn check(source: &Party, target: &Party, sent: &TransferSummary) {
    assert_eq!(sent.response, Bytes::from_static(b"installed, vote"));
    assert_eq!(target.progress.applied(), sent.applied);
    assert_eq!(target.progress.durable(), Some(sent.applied));
    let (image, expected) = (target.image(), source.image_at(sent.applied));
    assert_eq!(image.differing_pages(&expected), Vec::<usize>::new());
    assert_eq!(image, expected);
    assert!(!target.scratch().iter().any(|name| name.starts_with("incoming")));
    assert_eq!(target.receiver.status(), None);
    let length = std::fs::metadata(database(target.directory.path())).unwrap().len();
    assert!(length >= sent.page_count * 512);
}

fn database(directory: &Path) -> std::path::PathBuf {
    directory.join("db.sqlite")
}
