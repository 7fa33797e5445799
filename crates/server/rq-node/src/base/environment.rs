//! The interfaces between a node and its machine: clock, randomness, files, network, and threads.
//!
//! A node uses the clock, randomness and the disk only through these. With the real ones it runs on
//! threads and the machine's disk. With simulated ones a whole node runs on one thread from one
//! seed, and a failing run can be repeated.

use std::{cell::RefCell, fmt::Debug, sync::Arc, time::Duration};

use rq_storage::{Execution, Files, RealFiles};
use rq_transport::{Network, NoNetwork};

use crate::base::sqlite_version::SqliteVersion;

/// Gives the cost of a statement from the text of its shape. A simulation uses this instead of the
/// measured time, which would make the order of admission differ between runs.
pub(crate) type FixedCosts = fn(&str) -> Duration;

/// The wall clock.
pub trait Clock: Send + Sync + Debug {
    /// Milliseconds since 1970. May step back, as on any machine.
    fn now_ms(&self) -> i64;
}

/// The source of every random number of a node.
pub trait Entropy: Send + Sync + Debug {
    /// Fills the buffer with random bytes.
    fn fill(&self, buffer: &mut [u8]);
}

/// The clock, randomness, files and network that a node uses. Simulations replace them.
#[derive(Clone, Debug)]
pub struct Environment {
    /// The wall clock, read when an entry is proposed.
    pub clock: Arc<dyn Clock>,
    /// The source of entry seeds and of random IDs.
    pub entropy: Arc<dyn Entropy>,
    /// The files of log, vote and identity.
    pub files: Arc<dyn Files>,
    /// The file layer beneath SQLite; `None` is the machine's own.
    pub database_files: Option<Arc<rq_sqlite::FaultDisk>>,
    /// Whether flusher, applier and checkpointer have threads of their own or run inline.
    pub execution: Execution,
    /// The number of cores, which decides how many reads run at once.
    pub cores: usize,
    /// What statements cost in a simulation; `None` if their time is measured.
    pub fixed_costs: Option<FixedCosts>,
    /// The transport to the other nodes.
    pub network: Arc<dyn Network>,
    /// The newest rules by which entries are applied here: [`rq_sqlite::NEWEST_RULES`], except in
    /// tests and with `-stay-compatible`.
    pub rules: u32,
    /// The version of SQLite, as in `SQLITE_VERSION_NUMBER`: that of the library, except in tests.
    pub sqlite_number: u32,
    /// The time zone of the machine. SQL uses the zone that the cluster has recorded instead.
    pub zone: rq_sqlite::Zone,
    /// Whether `zone` is UTC only because the machine lacks the configured zone. The node then votes for none.
    pub is_zone_unknown: bool,
    /// Identifies the machine's current boot. Without an ID, every start counts as a reboot.
    pub boot_id: Option<String>,
    /// Makes entries fail or crash the node.
    #[cfg(test)]
    pub(crate) world: Option<Arc<crate::testing::simulator::world::World>>,
}

impl Environment {
    /// The machine's own clock, randomness and files, with threads; no network.
    pub fn real() -> Self {
        Self {
            clock: Arc::new(SystemClock),
            entropy: Arc::new(SystemEntropy),
            files: Arc::new(RealFiles),
            database_files: None,
            execution: Execution::Threads,
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            fixed_costs: None,
            network: Arc::new(NoNetwork),
            rules: rq_sqlite::NEWEST_RULES,
            sqlite_number: rq_sqlite::sqlite_version()
                .split('.')
                .fold(0, |number, part| number * 1000 + part.parse().unwrap_or(0)),
            zone: rq_sqlite::Zone::of_machine(),
            is_zone_unknown: false,
            boot_id: boot_id(),
            #[cfg(test)]
            world: None,
        }
    }

    /// The version of SQLite that runs SQL on this node.
    pub(crate) fn sqlite(&self) -> SqliteVersion {
        SqliteVersion::decode(self.rules, self.sqlite_number)
    }

    /// [`Self::sqlite`], as this node announces it beside its rules.
    pub(crate) fn sqlite_field(&self) -> u32 {
        self.sqlite().encode(self.rules)
    }

    /// A random duration below `limit`.
    pub(crate) fn random_below(&self, limit: Duration) -> Duration {
        let mut bytes = [0; 4];
        self.entropy.fill(&mut bytes);
        limit.mul_f64(f64::from(u32::from_le_bytes(bytes)) / f64::from(u32::MAX))
    }
}

/// Identifies the current boot of the machine, if the system has a boot ID.
pub(crate) fn boot_id() -> Option<String> {
    let id = if cfg!(target_os = "macos") {
        std::process::Command::new("/usr/sbin/sysctl")
            .args(["-n", "kern.bootsessionuuid"])
            .output()
            .ok()?
            .stdout
    } else {
        std::fs::read("/proc/sys/kernel/random/boot_id").ok()?
    };
    Some(String::from_utf8(id).ok()?.trim().to_owned()).filter(|id| !id.is_empty())
}

/// The machine's wall clock.
#[derive(Debug)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_ms(&self) -> i64 {
        #[expect(clippy::disallowed_methods, reason = "this is the clock seam")]
        let now = std::time::SystemTime::now();
        match now.duration_since(std::time::UNIX_EPOCH) {
            Ok(since) => i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
            Err(before) => i64::try_from(before.duration().as_millis()).map_or(i64::MIN, |ms| -ms),
        }
    }
}

/// The machine's randomness (`getrandom`).
#[derive(Debug)]
pub struct SystemEntropy;

/// How many random bytes a thread requests at once. Each statement of a transaction needs 32.
const ENTROPY_REQUEST_BYTES: usize = 512;

thread_local! {
    /// The random bytes that the kernel has given to this thread, and that nobody has used yet.
    static UNUSED_ENTROPY: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

impl Entropy for SystemEntropy {
    fn fill(&self, buffer: &mut [u8]) {
        UNUSED_ENTROPY.with_borrow_mut(|unused| {
            if unused.len() < buffer.len() {
                unused.resize(buffer.len().max(ENTROPY_REQUEST_BYTES), 0);
                getrandom::fill(unused).expect("the kernel gives random bytes");
            }

            let remaining = unused.len() - buffer.len();
            buffer.copy_from_slice(&unused[remaining..]);
            unused.truncate(remaining);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn no_random_bytes_are_used_twice() {
        let mut seen = HashSet::new();
        for length in [16, 48, 0, 496, 512, 2048].repeat(20) {
            let mut buffer = vec![0; length];
            SystemEntropy.fill(&mut buffer);
            for block in buffer.chunks(16) {
                assert!(seen.insert(block.to_vec()), "{block:?} is repeated");
            }
        }
    }
}
