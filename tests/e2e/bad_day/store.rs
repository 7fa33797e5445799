//! The store of the archive and of the backups: a directory, or a bucket where relays are needed.

use std::{fs, path::PathBuf, sync::Arc};

use rq_tests::free_addresses;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use super::relay::{Relay, Traffic};
use crate::buckets::s3_server::{KEY_ID, SECRET, Server};

pub(super) enum Store {
    Directory(PathBuf),
    Bucket(Box<Bucket>),
}

pub(super) struct Bucket {
    for_nodes: Relay,
    for_commands: Relay,
    _server: Server,
    _runtime: Runtime,
}

impl Store {
    pub(super) fn directory(path: PathBuf) -> Self {
        for name in ["archive", "backups"] {
            fs::create_dir_all(path.join(name)).unwrap();
        }
        Self::Directory(path)
    }

    /// Starts a bucket. Only the requests of commands belong to `traffic`.
    pub(super) fn bucket(traffic: &Arc<Traffic>) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let server = runtime.block_on(Server::start());
        let target = server.address.trim_start_matches("http://");
        let addresses = free_addresses();
        Self::Bucket(Box::new(Bucket {
            for_nodes: Relay::start(&addresses.0, target, &Arc::default()),
            for_commands: Relay::start(&addresses.1, target, traffic),
            _server: server,
            _runtime: runtime,
        }))
    }

    pub(super) fn url(&self) -> String {
        match self {
            Self::Directory(path) => path.display().to_string(),
            Self::Bucket(_) => "s3://backups".to_owned(),
        }
    }

    /// The value of `-auto-backup`.
    pub(super) fn automatic_backups(&self) -> Value {
        let (kind, place) = match self {
            Self::Directory(path) => {
                ("file", json!({ "dir": path.join("backups"), "name": "automatic.sqlite" }))
            }
            Self::Bucket(_) => {
                ("s3", json!({ "bucket": "backups", "path": "backups/automatic.sqlite" }))
            }
        };
        json!({ "type": kind, "interval": "10s", "sub": place })
    }

    pub(super) fn variables_of_nodes(&self) -> Vec<(String, String)> {
        self.variables(|bucket| &bucket.for_nodes)
    }

    pub(super) fn variables_of_commands(&self) -> Vec<(String, String)> {
        self.variables(|bucket| &bucket.for_commands)
    }

    fn variables(&self, relay: fn(&Bucket) -> &Relay) -> Vec<(String, String)> {
        let Self::Bucket(bucket) = self else { return Vec::new() };
        let endpoint = format!("http://{}", relay(bucket).address());
        let variables = [
            ("AWS_ACCESS_KEY_ID", KEY_ID),
            ("AWS_SECRET_ACCESS_KEY", SECRET),
            ("AWS_ENDPOINT_URL", &endpoint),
            ("AWS_REGION", "eu-west-1"),
        ];
        variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec()
    }

    /// Makes a directory fail, or a bucket hang.
    pub(super) fn impair(&self) {
        match self {
            Self::Directory(path) => {
                // A path below a regular file is unusable even for root.
                fs::rename(path, path.with_extension("away")).unwrap();
                fs::write(path, "").unwrap();
            }
            Self::Bucket(bucket) => bucket.set_hung(true),
        }
    }

    pub(super) fn repair(&self) {
        match self {
            Self::Directory(path) => {
                fs::remove_file(path).unwrap();
                fs::rename(path.with_extension("away"), path).unwrap();
            }
            Self::Bucket(bucket) => bucket.set_hung(false),
        }
    }
}

impl Bucket {
    fn set_hung(&self, is_hung: bool) {
        self.for_nodes.set_hung(is_hung);
        self.for_commands.set_hung(is_hung);
    }
}
