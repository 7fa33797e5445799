//! A workload of interactive transactions that append to lists and read them, checked for strict serializability.
//!
//! Locking and concurrent transactions are mixed, and both also insert rows with generated IDs.
//!
//! Its clients are careless on purpose: they stall, switch nodes, and ignore failed statements before they commit.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex, MutexGuard, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use serde_json::json;

use super::{
    Caller, Done, RequestOutcome, Stream, StreamError, Workload,
    workload::{call_until_done, until_done},
};
use crate::{
    Random, Request,
    linearizability::{Clock, Verdict},
    serializability::{Access, Lists, Outcome, Transaction, check, row_key},
};

/// The number of lists in use at a time. Few lists cause many conflicts.
const ACTIVE_LISTS: u64 = 6;

/// The number of elements after which one list is retired and another begun, so that reads stay short.
const ELEMENTS_PER_LIST: u64 = 100;

const BEGINS: [&str; 6] = [
    "BEGIN",
    "BEGIN IMMEDIATE",
    "BEGIN READONLY",
    "BEGIN READONLY",
    "BEGIN CONCURRENT",
    "BEGIN CONCURRENT",
];

const SCHEMA: &str = "CREATE TABLE appended(k INTEGER PRIMARY KEY, v TEXT NOT NULL);
    CREATE TABLE generated_0(id INTEGER PRIMARY KEY, v TEXT);
    CREATE TABLE generated_1(id INTEGER PRIMARY KEY AUTOINCREMENT, v TEXT);
    CREATE VIEW triggering AS SELECT '' AS v;
    CREATE TRIGGER generating INSTEAD OF INSERT ON triggering BEGIN INSERT INTO generated_0(v) VALUES(new.v); END";

/// The workload; see the module documentation.
#[derive(Debug)]
pub struct Transactions {
    stall: Duration,
    clock: Clock,
    next: AtomicU64,
    history: Mutex<Vec<Transaction>>,
    /// How often each error occurred.
    errors: Mutex<BTreeMap<String, u64>>,
    stored: OnceLock<Lists>,
}

impl Transactions {
    /// Creates a workload whose clients sometimes pause for `stall` in the middle of a transaction.
    pub fn new(stall: Duration) -> Self {
        Self {
            stall,
            clock: Clock::start(),
            next: AtomicU64::new(0),
            history: Mutex::default(),
            errors: Mutex::default(),
            stored: OnceLock::new(),
        }
    }

    /// Appends to a list with a script that runs on a copy of the database, which then replaces the database. Returns
    /// whether that succeeded.
    pub fn load(&self, caller: &mut Caller, random: &mut Random) -> bool {
        // The savepoint is what keeps the script from running as an ordinary write.
        let request = |sql| Request::post("/db/load", format!("SAVEPOINT s; {sql}; RELEASE s;"));
        self.append_by_request(caller, u64::MAX, random, request)
    }

    fn history(&self) -> MutexGuard<'_, Vec<Transaction>> {
        self.history.lock().expect("no client panics while it records")
    }

    fn record(&self, client: u64, began: u64, accesses: Vec<Access>, outcome: Outcome) -> bool {
        let ended = self.clock.now();
        self.history().push(Transaction { client, began, ended, accesses, outcome });
        outcome == Outcome::Committed
    }

    fn count_error(&self, text: &str) {
        let kind = text.chars().filter(|it| !it.is_ascii_digit()).take(120).collect();
        *self.errors.lock().expect("no client panics while it counts").entry(kind).or_default() +=
            1;
    }

    fn key(&self, random: &mut Random) -> u64 {
        self.next.load(Ordering::Relaxed) / ELEMENTS_PER_LIST + random.below(ACTIVE_LISTS)
    }

    /// Returns a new append and its statement.
    fn append(&self, random: &mut Random) -> (Access, String) {
        let (key, element) = (self.key(random), self.next.fetch_add(1, Ordering::Relaxed));
        let sql = format!(
            "INSERT INTO appended VALUES({key}, '{element} ') ON CONFLICT DO UPDATE SET v = v || excluded.v"
        );
        (Access::Append(key, element), sql)
    }

    /// Appends to a list with one request of the HTTP API.
    fn append_by_request(
        &self,
        caller: &mut Caller,
        client: u64,
        random: &mut Random,
        request: impl FnOnce(String) -> Request,
    ) -> bool {
        let ((append, sql), began) = (self.append(random), self.clock.now());
        let outcome = match caller.call(&request(sql)) {
            RequestOutcome::Done(_) => Outcome::Committed,
            RequestOutcome::NotDone(_) => Outcome::Aborted,
            RequestOutcome::Unknown(_) => Outcome::Unknown,
        };
        self.record(client, began, vec![append], outcome)
    }

    /// Runs a transaction, and adds its statements to `accesses`. An error means that it was abandoned before COMMIT.
    fn transact(
        &self,
        caller: &mut Caller,
        random: &mut Random,
        accesses: &mut Vec<Access>,
    ) -> Result<Outcome, Abandoned> {
        let mut session = TransactionStream { workload: self, caller, stream: Stream::default() };
        let begin = *random.pick(&BEGINS);
        session.run(begin)?.ok_or(Abandoned)?;
        for _ in 0..2 + random.below(4) {
            match random.below(40) {
                0 => thread::sleep(self.stall),
                1..4 => session.caller.turn(),
                4..6 => {
                    session.run("SAVEPOINT s")?.ok_or(Abandoned)?;
                    session.run(&self.append(random).1)?;
                    session.run("ROLLBACK TO s")?.ok_or(Abandoned)?;
                }
                _ => {}
            }
            if begin.ends_with("READONLY") || random.below(2) == 0 {
                let key = self.key(random);
                let list = session.run(&format!("SELECT v FROM appended WHERE k = {key}"))?;
                accesses.extend(list.map(|list| Access::Read(key, elements(&list))));
            } else if random.below(3) == 0 {
                accesses.extend(session.insert_row(random)?);
            } else {
                let (append, sql) = self.append(random);
                accesses.extend(session.run(&sql)?.map(|_| append));
            }
        }
        if random.below(10) == 0 {
            return session.run("ROLLBACK").map(|_| Outcome::Aborted);
        }
        Ok(match session.execute("COMMIT") {
            Ok(_) => Outcome::Committed,
            Err(StreamError::Statement { code, .. }) if code != "OUTCOME_UNKNOWN" => {
                Outcome::Aborted
            }
            Err(_) => Outcome::Unknown,
        })
    }
}

/// A client left its transaction without ending it.
struct Abandoned;

/// The stream of one transaction.
struct TransactionStream<'a> {
    workload: &'a Transactions,
    caller: &'a mut Caller,
    stream: Stream,
}

impl TransactionStream<'_> {
    fn execute(&mut self, sql: &str) -> Result<String, StreamError> {
        let result = self.stream.execute(self.caller, sql);
        if let Err(StreamError::Statement { message, .. } | StreamError::Broken(message)) = &result
        {
            self.workload.count_error(message);
        }
        result
    }

    /// Inserts a row with a generated ID, directly or through a trigger; `None` if that failed.
    fn insert_row(&mut self, random: &mut Random) -> Result<Option<Access>, Abandoned> {
        let (table, element) =
            (random.below(2), self.workload.next.fetch_add(1, Ordering::Relaxed));
        let id = if table == 0 && random.below(2) == 0 {
            if self.run(&format!("INSERT INTO triggering VALUES({element})"))?.is_none() {
                return Ok(None);
            }
            Some(
                self.run(&format!("SELECT id FROM generated_0 WHERE v = {element}"))?
                    .ok_or(Abandoned)?,
            )
        } else {
            self.run(&format!("INSERT INTO generated_{table}(v) VALUES({element}) RETURNING id"))?
        };
        Ok(id.map(|id| {
            Access::Append(row_key(table, id.parse().expect("the row has an ID")), element)
        }))
    }

    /// Runs a statement; `None` if it failed and the stream continues.
    fn run(&mut self, sql: &str) -> Result<Option<String>, Abandoned> {
        match self.execute(sql) {
            Ok(value) => Ok(Some(value)),
            Err(StreamError::Statement { .. }) => Ok(None),
            Err(StreamError::Broken(_)) => Err(Abandoned),
        }
    }
}

fn elements(list: &str) -> Vec<u64> {
    list.split_whitespace().map(|word| word.parse().expect("numbers were appended")).collect()
}

impl Workload for Transactions {
    fn prepare(&self, caller: &mut Caller) {
        let create = json!([SCHEMA]).to_string();
        call_until_done(caller, &[Request::post("/db/execute", create)]);
    }

    fn step(&self, caller: &mut Caller, client: u64, random: &mut Random) -> bool {
        if random.below(5) == 0 {
            let request = |sql| Request::post("/db/execute", json!([sql]).to_string());
            return self.append_by_request(caller, client, random, request);
        }
        let (began, mut accesses) = (self.clock.now(), Vec::new());
        let outcome = self.transact(caller, random, &mut accesses).unwrap_or(Outcome::Aborted);
        self.record(client, began, accesses, outcome)
    }

    fn read_all(&self, caller: &mut Caller) {
        let rows = [0, 1].map(|table| {
            format!(" UNION ALL SELECT {} + id, v FROM generated_{table}", row_key(table, 0))
        });
        let query = format!("SELECT k, v FROM appended{}", rows.concat());
        let read = Request::post("/db/query?level=linearizable", json!([query]).to_string());
        until_done(|| {
            let RequestOutcome::Done(response) = caller.call(&read) else { return false };
            let rows = response.json()["results"][0]["values"].take();
            let rows: Vec<(u64, String)> = serde_json::from_value(rows).expect("keys and lists");
            self.stored.set(rows.iter().map(|(key, list)| (*key, elements(list))).collect()).is_ok()
        });
    }

    fn verdict(&self) -> Verdict {
        let stored = self.stored.get().expect("all lists were read at the end");
        check(&self.history(), stored).map_or_else(Verdict::Violation, |()| Verdict::Linearizable)
    }

    fn summary(&self) -> String {
        let count = |outcome| self.history().iter().filter(|it| it.outcome == outcome).count();
        let [committed, aborted, unknown] =
            [Outcome::Committed, Outcome::Aborted, Outcome::Unknown].map(count);
        let errors = self.errors.lock().expect("no client panics while it counts");
        format!(
            "transactions: {committed} committed, {aborted} aborted, {unknown} unknown; errors: {errors:#?}"
        )
    }

    /// Counts only committed transactions of several statements.
    fn done(&self) -> BTreeMap<u64, Done> {
        let mut done = BTreeMap::<u64, Done>::new();
        for transaction in self.history().iter() {
            if transaction.outcome == Outcome::Committed && transaction.accesses.len() > 1 {
                let Done { reads, writes } = done.entry(transaction.client).or_default();
                *(if transaction.appends().next().is_none() { reads } else { writes }) += 1;
            }
        }
        done
    }
}
