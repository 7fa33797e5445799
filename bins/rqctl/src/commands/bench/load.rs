//! Sends requests over many connections, and counts their outcomes.
//!
//! The connections share one or a few threads, which never block on the terminal: the caller collects the counts every
//! second and prints them from its own thread.

use std::{
    mem,
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::{Duration, Instant},
};

use fastrand::Rng;
use rq_api::headers::LEVEL;
use rq_client::{Client, Direct, Error, Host};
use rq_sync::lock;
use rq_terminal::failure::{Exit, Failure};
use rustix::time::{ClockId, clock_gettime};
use tokio::{
    sync::mpsc,
    task::{JoinSet, yield_now},
    time::timeout_at,
};

use super::{
    connection::{Connection, Plain},
    outcome::{Outcome, RequestFailure},
    pace::{Pace, PreciseTimer},
    script::Script,
    tally::Tally,
};

/// How long a closed-loop connection waits after a failure, so that it does not flood a server that rejects requests
/// quickly.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(10);

/// The state that all connections of a benchmark run share.
pub(super) struct Load {
    scripts: Vec<Script>,
    /// The sum of the scripts' weights.
    weight: u32,
    targets: Vec<Target>,
    pace: Pace,
    /// The end of the warm-up: requests that start earlier are not counted.
    measured_from: Instant,
    extent: LoadLimits,
    /// Each thread's counts since they were last collected, one tally per script.
    tallies: Vec<Mutex<Vec<Tally>>>,
    first_failure: OnceLock<Failure>,
}

/// A host, and how to connect to it.
struct Target {
    host: Host,
    /// For plain HTTP: the address, and the request line and headers for each script.
    plain: Option<(Arc<Direct>, Arc<[String]>)>,
}

impl Target {
    fn new(client: &Client, host: &Host, scripts: &[Script]) -> Result<Self, Error> {
        let plain = match client.direct(host)? {
            None => None,
            Some(direct) => {
                let head = |script: &Script| {
                    let level = script.level.map(|level| format!("{LEVEL}: {level}\r\n"));
                    Ok(direct.head(&script.target)? + level.as_deref().unwrap_or_default())
                };
                let heads = scripts.iter().map(head).collect::<Result<Vec<_>, Error>>()?;
                Some((Arc::new(direct), heads.into()))
            }
        };
        Ok(Self { host: host.clone(), plain })
    }

    fn connect(&self, client: &Client, timeout: Duration) -> Connection {
        match &self.plain {
            Some((direct, heads)) => {
                Connection::Plain(Plain::new(Arc::clone(direct), Arc::clone(heads), timeout))
            }
            None => Connection::Client(client.clone()),
        }
    }
}

/// The concurrency and timeouts of a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoadLimits {
    /// The total number of connections.
    pub(super) connections: u32,
    /// The number of threads that share them.
    pub(super) threads: u32,
    /// The timeout for opening a connection.
    pub(super) connect_timeout: Duration,
    /// The timeout for a response, measured from the request's scheduled start.
    pub(super) response_timeout: Duration,
}

/// A handle to a running load.
pub(super) struct RunningLoad {
    pub(super) load: Arc<Load>,
    /// Receives the CPU time of each thread as it finishes.
    ended: mpsc::UnboundedReceiver<Duration>,
}

impl Load {
    /// Starts sending. The connections are spread evenly over the client's hosts.
    ///
    /// # Errors
    /// The client's settings are inconsistent.
    pub(super) fn begin(
        client: &Client,
        scripts: Vec<Script>,
        pace: Pace,
        measured_from: Instant,
        extent: LoadLimits,
    ) -> Result<RunningLoad, Failure> {
        let targets = client.hosts().iter().map(|host| Target::new(client, host, &scripts));
        let targets: Vec<Target> = targets.collect::<Result<_, _>>()?;
        let threads = extent.threads.min(extent.connections);
        let nothing = || Mutex::new(nothing(scripts.len()));
        let load = Arc::new(Self {
            weight: scripts.iter().map(|script| script.weight).sum(),
            targets,
            pace,
            measured_from,
            extent,
            tallies: (0..threads).map(|_| nothing()).collect(),
            first_failure: OnceLock::new(),
            scripts,
        });
        let (sender, ended) = mpsc::unbounded_channel();
        for thread in 0..threads {
            // A client's connections belong to the thread that opened them.
            let clients = load.targets.iter().map(|target| client.for_member(target.host.clone()));
            let clients = clients.collect::<Result<Vec<_>, _>>()?;
            let (load, sender) = (Arc::clone(&load), sender.clone());
            let numbers = (thread..extent.connections).step_by(threads as usize);
            thread::spawn(move || {
                // The receiver is gone if the load was cancelled.
                let _given_up = sender.send(load.run(thread as usize, &clients, numbers));
            });
        }
        Ok(RunningLoad { load, ended })
    }

    /// Runs one thread's connections to the end, and returns the CPU time used.
    fn run(
        self: &Arc<Self>,
        thread: usize,
        clients: &[Client],
        numbers: impl Iterator<Item = u32>,
    ) -> Duration {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = match runtime {
            Ok(runtime) => runtime,
            Err(error) => {
                let failure =
                    Failure::new(Exit::Failed, format!("cannot start a sender thread: {error}"));
                self.first_failure.get_or_init(|| failure);
                return Duration::ZERO;
            }
        };
        runtime.block_on(async {
            let mut connections = JoinSet::new();
            for number in numbers {
                let index = number as usize % self.targets.len();
                let connection =
                    self.targets[index].connect(&clients[index], self.extent.connect_timeout);
                connections.spawn(Arc::clone(self).send(thread, connection));
            }
            connections.join_all().await;
        });
        Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
    }

    /// Sends requests sequentially on one connection.
    async fn send(self: Arc<Self>, thread: usize, mut connection: Connection) {
        let (mut timer, mut random) = (PreciseTimer::default(), Rng::new());
        while let Some(start) = self.pace.next() {
            timer.wait_until(start).await;
            let index = self.choose(&mut random);
            let script = &self.scripts[index];
            let deadline = start + self.extent.response_timeout;
            let ended = if Instant::now() < deadline {
                let statements = script.generate(&mut random);
                let sent = connection.run(index, script, &statements, &mut timer);
                timeout_at(deadline.into(), sent).await.ok()
            } else {
                // Many overdue requests may follow, so let the other connections read their responses.
                yield_now().await;
                None
            };
            let ended = ended.unwrap_or_else(|| {
                connection.close();
                Err(self.timed_out())
            });
            let is_done = ended.is_ok();
            self.note(thread, index, start, ended);
            if !is_done && !self.pace.is_open() {
                tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
            }
        }
    }

    /// Chooses a script at random, by weight.
    fn choose(&self, random: &mut Rng) -> usize {
        if self.scripts.len() == 1 {
            return 0;
        }
        let mut chosen = random.u32(..self.weight);
        let found = self.scripts.iter().position(|script| {
            let is_chosen = chosen < script.weight;
            chosen = chosen.saturating_sub(script.weight);
            is_chosen
        });
        found.unwrap_or_default()
    }

    fn timed_out(&self) -> RequestFailure {
        let message =
            format!("no response within {} s", self.extent.response_timeout.as_secs_f64());
        RequestFailure {
            outcome: Outcome::TimedOut,
            failure: Failure::new(Exit::TimedOut, message),
        }
    }

    fn note(
        &self,
        thread: usize,
        script: usize,
        start: Instant,
        ended: Result<(), RequestFailure>,
    ) {
        if start < self.measured_from {
            return;
        }
        let outcome = match ended {
            Ok(()) => Outcome::Done,
            Err(trouble) => {
                self.first_failure.get_or_init(|| trouble.failure);
                trouble.outcome
            }
        };
        lock(&self.tallies[thread])[script].note(outcome, start, Instant::now());
    }

    /// Takes the counts since the last call, one tally per script.
    pub(super) fn take(&self) -> Vec<Tally> {
        let mut sum = nothing(self.scripts.len());
        for tallies in &self.tallies {
            // Allocate before locking, because requests wait for the lock.
            let empty = nothing(self.scripts.len());
            let taken = mem::replace(&mut *lock(tallies), empty);
            for (sum, taken) in sum.iter_mut().zip(&taken) {
                sum.add(taken);
            }
        }
        sum
    }

    /// The scripts.
    pub(super) fn scripts(&self) -> &[Script] {
        &self.scripts
    }

    /// The scheduled start of the last request.
    pub(super) fn end(&self) -> Instant {
        self.pace.end()
    }

    /// The first failure after the warm-up.
    pub(super) fn first_failure(&self) -> Option<&Failure> {
        self.first_failure.get()
    }
}

impl RunningLoad {
    /// Waits for a thread to finish and returns its CPU time; `None` once all have finished.
    pub(super) async fn ended(&mut self) -> Option<Duration> {
        self.ended.recv().await
    }
}

impl Drop for RunningLoad {
    fn drop(&mut self) {
        self.load.pace.stop();
    }
}

fn nothing(scripts: usize) -> Vec<Tally> {
    (0..scripts).map(|_| Tally::new()).collect()
}
