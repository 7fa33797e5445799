//! The benchmark's inserts on Postgres.

use std::{fs, path::PathBuf, time::Duration};

use super::{
    super::{Bench, postgres::Postgres},
    Setup,
};
use crate::failure::Failure;

/// A Postgres server and its standbys, with the table for inserts.
pub(super) struct Baseline {
    _standbys: Vec<Postgres>,
    primary: Postgres,
    script: PathBuf,
}

impl Baseline {
    /// Starts as many servers as the setup has nodes. Returns `None` for a setup with added delays,
    /// or if Postgres is not installed.
    pub(super) fn start(bench: &mut Bench, setup: Setup) -> Result<Option<Self>, Failure> {
        if setup.has_delays() {
            return Ok(None);
        }
        let directory = |number| bench.directory.join(format!("postgres-{}-{number}", setup.nodes));
        let Some(primary) = Postgres::start(&directory(0))? else {
            bench.warnings.push(format!("PostgreSQL is not installed, so {setup:?} lacks it"));
            return Ok(None);
        };
        primary.execute("CREATE TABLE foo (id bigserial PRIMARY KEY, name text)")?;
        let script = bench.directory.join("insert.sql");
        fs::write(&script, "INSERT INTO foo(name) VALUES('fiona');")
            .map_err(Failure::system("writing a script"))?;
        let standbys =
            (1..setup.nodes).map(|number| primary.add_standby(&directory(number), Duration::ZERO));
        Ok(Some(Self { _standbys: standbys.collect::<Result<_, _>>()?, primary, script }))
    }

    /// Runs one round, and returns the inserts per second.
    pub(super) fn insert(&self, connections: u32, seconds: u64) -> Result<f64, Failure> {
        let flags = ["-n", "-c", &connections.to_string(), "-f", &self.script.to_string_lossy()];
        self.primary.pgbench(&flags, seconds)
    }
}
