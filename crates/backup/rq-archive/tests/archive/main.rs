//! The archive of a plain file, in a directory with fault injection. `RQ_SEED` seeds the randomized tests.

#![expect(clippy::unwrap_used, reason = "a helper of a test may panic like the test itself")]
#![expect(clippy::print_stdout, reason = "a test says with which seed it runs")]

mod cost;
mod damage;
mod encryption;
mod space;
mod store;
mod watcher;
mod writing;

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use rq_archive::{Archive, At, Catalog, Error, Pace, PlainFile, Service, Settings};
use rq_blob::encryption::{Identities, Recipients};
use rq_sqlite::{Journal, Readers};
use rusqlite::Connection;
use tempfile::TempDir;

use crate::store::FaultyStore;

const TIMEOUT: Duration = Duration::from_secs(120);

/// An application's database and its archive.
struct Fixture {
    program: Connection,
    store: Arc<FaultyStore>,
    /// Access to the archive that bypasses fault injection.
    archive: Archive,
    keys: (Recipients, Identities),
    settings: Settings,
    folder: TempDir,
}

impl Fixture {
    fn new(pragmas: &str) -> Self {
        let folder = TempDir::new().unwrap();
        let (file, place) = (folder.path().join("app.db"), folder.path().join("archive"));
        // This configures SQLite, which must happen before its first use.
        Readers::of_file(&file, folder.path()).unwrap();
        let program = Connection::open(file).unwrap();
        let schema =
            "CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE INDEX i ON t (substr(v, 1, 8))";
        program
            .execute_batch(&format!(
                "{pragmas}; PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; {schema}"
            ))
            .unwrap();
        program.busy_timeout(TIMEOUT).unwrap();
        let settings = Settings {
            interval: Duration::from_millis(5),
            levels: "50000d,50000d,50000d".parse().unwrap(),
            keep: None,
            proof_interval: None,
            poll_interval: rq_archive::OWNER_POLL_INTERVAL,
            spool_bytes: u64::MAX,
            scratch: folder.path().to_owned(),
        };
        let archive = Archive::open(place.to_str().unwrap()).unwrap();
        Self {
            program,
            store: FaultyStore::at(&place),
            archive,
            keys: Default::default(),
            settings,
            folder,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Sets the recipients and the identities, by the names of their keys. Keys are created on first use.
    fn use_keys(&mut self, recipients: &[&str], identities: &[&str]) {
        let read = |name: &&str, suffix| {
            let path = self.path(name);
            if !path.exists() {
                let (private, public) = Identities::generate();
                fs::write(&path, private)
                    .and(fs::write(path.with_extension("pub"), public))
                    .unwrap();
            }
            fs::read_to_string(path.with_extension(suffix)).unwrap()
        };
        let public: Vec<_> = recipients.iter().map(|name| read(name, "pub")).collect();
        let (file, private) =
            (self.path("identities"), identities.iter().map(|name| read(name, "")));
        fs::write(&file, private.collect::<String>()).unwrap();
        let identities = if identities.is_empty() {
            Identities::default()
        } else {
            Identities::read(&file).unwrap()
        };
        self.keys = (Recipients::parse(public.iter().map(String::as_str)).unwrap(), identities);
        self.archive = self.archive.clone().with_keys(self.keys.0.clone(), self.keys.1.clone());
    }

    /// Access to the archive with fault injection.
    fn faulty(&self) -> Archive {
        Archive::within(Arc::clone(&self.store) as _)
            .with_keys(self.keys.0.clone(), self.keys.1.clone())
    }

    /// Runs SQL and waits for its upload without hurrying it, as for a client that does not ask for `archived`.
    fn write_unhurried(&self, service: &Service, sql: &str) {
        let before = service.status().txid;
        self.program.execute_batch(sql).unwrap();
        wait(|| service.status().txid > before || service.has_ended());
    }

    fn start(&self) -> Service {
        let file = PlainFile::open(
            &self.path("app.db"),
            self.folder.path(),
            rq_archive::ApplicationUser::Unknown,
        )
        .unwrap();
        Service::start(self.faulty(), Arc::new(file), self.settings.clone())
    }

    /// Runs SQL and waits for the archive. Returns the txid and the content of the point.
    fn write(&self, service: &Service, sql: &str) -> (u64, String) {
        self.program.execute_batch(sql).unwrap();
        assert!(service.flush(TIMEOUT), "{:?}", service.status());
        (service.status().txid, content(&self.program))
    }

    fn catalog(&self) -> Catalog {
        self.archive.catalog().unwrap()
    }

    fn restored(&self, at: At) -> Result<String, Error> {
        let (mut catalog, file) = (self.catalog(), self.path("restored.db"));
        let txid = catalog.plan(at)?.point.txid;
        catalog.restore(txid, &file, Pace::Fast, &mut drop)?;
        Ok(content_of(&file))
    }

    fn read_through(&self, readers: &Readers) -> String {
        let file = self.path("exported.db");
        readers.export(Journal::Rollback, &mut fs::File::create(&file).unwrap()).unwrap();
        content_of(&file)
    }
}

const INSERT: &str = "INSERT INTO t (v) VALUES (randomblob(300))";

fn stop(service: &Service) {
    service.stop();
    wait(|| service.has_ended());
}

fn content(database: &Connection) -> String {
    let rows =
        "SELECT ifnull(group_concat(id || ':' || length(v) || hex(substr(v, -6))), '') FROM t";
    database.query_row(rows, [], |row| row.get(0)).unwrap()
}

fn content_of(file: &Path) -> String {
    rq_sqlite::check_file(file).unwrap();
    content(&Connection::open(file).unwrap())
}

fn random() -> fastrand::Rng {
    let seed = env::var("RQ_SEED").map_or(18, |seed| seed.parse().unwrap());
    println!("RQ_SEED={seed}");
    fastrand::Rng::with_seed(seed)
}

#[track_caller]
fn wait(mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < TIMEOUT, "timed out waiting for a condition");
        thread::sleep(Duration::from_millis(5));
    }
}
