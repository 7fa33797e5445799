//! A checker for strict serializability, of transactions that append to lists and read them whole.
//!
//! Every element is unique, so the final lists reveal who wrote each version and in which order. That yields the
//! dependencies between transactions without a search, as in Kingsbury and Alvaro's Elle. A history is strictly
//! serializable if every read saw a version that existed, and the dependencies and real time together have no cycle.
//!
//! A row with a generated ID is a list of one element, whose key is the ID that its client was shown ([`row_key`]).
//!
//! A transaction that was not committed counts as one that only read: what it saw must have been consistent too.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};

/// The lists of a database, by key.
pub type Lists = BTreeMap<u64, Vec<u64>>;

/// The key for a row of the table with this number. Such keys lie above those of ordinary lists.
pub fn row_key(table: u64, id: u64) -> u64 {
    ((table + 1) << 32) + id
}

/// A statement that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// Appended an element to the list with a key: `Append(key, element)`.
    Append(u64, u64),
    /// Read the list with a key.
    Read(u64, Vec<u64>),
}

/// What a client was told about its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was committed.
    Committed,
    /// It had no effect.
    Aborted,
    /// It may be committed at any time after it began, or never.
    Unknown,
}

/// A transaction as its client saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The client that ran it.
    pub client: u64,
    /// When its first request was sent.
    pub began: u64,
    /// When its last request ended.
    pub ended: u64,
    /// Its statements in order, without appends that failed or were rolled back to a savepoint.
    pub accesses: Vec<Access>,
    /// How it ended.
    pub outcome: Outcome,
}

impl Transaction {
    /// The keys and elements that it appended.
    pub fn appends(&self) -> impl Iterator<Item = (u64, u64)> {
        self.accesses.iter().filter_map(|access| match access {
            Access::Append(key, element) => Some((*key, *element)),
            Access::Read(..) => None,
        })
    }
}

/// Checks a history against the `stored` lists, which were read after all transactions had ended.
///
/// # Errors
/// The first anomaly that was found.
pub fn check(history: &[Transaction], stored: &Lists) -> Result<(), String> {
    let writers = writers(history, stored)?;
    let mut graph = Graph { predecessors: vec![Vec::new(); history.len()] };
    for versions in writers.values() {
        for pair in versions.windows(2) {
            graph.add(pair[0], pair[1], "overwritten by");
        }
    }
    for (reader, transaction) in history.iter().enumerate() {
        for (key, length) in versions_read(transaction, stored)? {
            let versions = writers.get(&key).map_or(&[][..], Vec::as_slice);
            if let Some(writer) = versions[..length].last() {
                graph.add(*writer, reader, "read by");
            }
            if let Some(writer) = versions.get(length) {
                graph.add(reader, *writer, "did not see");
            }
        }
    }
    graph.add_real_time(history);
    let Some(cycle) = graph.cycle() else { return Ok(()) };
    let lines = cycle.iter().filter_map(|(at, why)| Some(format!("{:?} {why}", history.get(*at)?)));
    Err(format!("no serial order exists:\n{}\nthe first", lines.collect::<Vec<_>>().join("\n")))
}

/// Returns the transaction that wrote each stored element. Checks that each took effect as its outcome says, and
/// completely, in order and once.
fn writers(history: &[Transaction], stored: &Lists) -> Result<BTreeMap<u64, Vec<usize>>, String> {
    let mut positions = HashMap::new();
    for (key, list) in stored {
        for (position, element) in list.iter().enumerate() {
            if positions.insert((*key, *element), position).is_some() {
                return Err(format!("element {element} was appended twice"));
            }
        }
    }
    let mut writer_of = HashMap::new();
    for (writer, transaction) in history.iter().enumerate() {
        let present = transaction.appends().filter(|it| positions.contains_key(it)).count();
        let is_complete = present == transaction.appends().count();
        let anomaly = match transaction.outcome {
            Outcome::Committed if !is_complete => "a committed write was lost",
            Outcome::Aborted if present > 0 => "an aborted write took effect",
            Outcome::Unknown if present > 0 && !is_complete => "a transaction took effect in part",
            _ if present > 0 && !is_in_order(transaction, &positions) => "writes were reordered",
            _ => {
                writer_of.extend(transaction.appends().map(|append| (append, writer)));
                continue;
            }
        };
        return Err(format!("{anomaly}: {transaction:?}"));
    }
    let writers_of = |(key, list): (&u64, &Vec<u64>)| {
        let writer = |element: &u64| {
            let found = writer_of.get(&(*key, *element)).copied();
            found.ok_or_else(|| format!("element {element} failed or was undone, but is stored"))
        };
        Ok((*key, list.iter().map(writer).collect::<Result<_, String>>()?))
    };
    stored.iter().map(writers_of).collect()
}

fn is_in_order(transaction: &Transaction, positions: &HashMap<(u64, u64), usize>) -> bool {
    let mut last = HashMap::new();
    transaction.appends().all(|append| {
        let position = positions[&append];
        last.insert(append.0, position).is_none_or(|before| before < position)
    })
}

/// Returns the key and the length of each version that a transaction read, without its own appends.
fn versions_read(transaction: &Transaction, stored: &Lists) -> Result<Vec<(u64, usize)>, String> {
    let all_own: HashSet<_> = transaction.appends().map(|(_, element)| element).collect();
    let (mut own, mut versions) = (Lists::new(), Vec::new());
    for access in &transaction.accesses {
        match access {
            Access::Append(key, element) => own.entry(*key).or_default().push(*element),
            Access::Read(key, list) => {
                let version = list.strip_suffix(own.entry(*key).or_default().as_slice());
                let version = version.filter(|it| !it.iter().any(|it| all_own.contains(it)));
                let Some(version) = version else {
                    return Err(format!("a read contradicts its own writes: {transaction:?}"));
                };
                if !stored.get(key).map_or(&[][..], Vec::as_slice).starts_with(version) {
                    return Err(format!("a read saw uncommitted data: {transaction:?}"));
                }
                versions.push((*key, version.len()));
            }
        }
    }
    Ok(versions)
}

/// The order that transactions must have. Its first vertices are the transactions, and the others are points in time.
struct Graph {
    /// For each vertex, the vertices that must come before it, and why.
    predecessors: Vec<Vec<(usize, &'static str)>>,
}

impl Graph {
    fn add(&mut self, before: usize, after: usize, why: &'static str) {
        if before != after {
            self.predecessors[after].push((before, why));
        }
    }

    /// Orders each transaction after all that ended before it began. A chain of their ends keeps the edges linear.
    fn add_real_time(&mut self, history: &[Transaction]) {
        const WHY: &str = "ended before";
        let known = (0..history.len()).filter(|at| history[*at].outcome != Outcome::Unknown);
        let mut by_end: Vec<_> = known.collect();
        by_end.sort_by_key(|at| history[*at].ended);
        let first = history.len();
        for (rank, transaction) in by_end.iter().enumerate() {
            self.predecessors.push(vec![(*transaction, WHY)]);
            if rank > 0 {
                self.add(first + rank - 1, first + rank, WHY);
            }
        }
        for (at, transaction) in history.iter().enumerate() {
            let earlier = by_end.partition_point(|it| history[*it].ended < transaction.began);
            if earlier > 0 {
                self.add(first + earlier - 1, at, WHY);
            }
        }
    }

    /// Returns a cycle: each vertex, and why it comes before the next.
    fn cycle(&self) -> Option<Vec<(usize, &'static str)>> {
        let mut is_acyclic = vec![false; self.predecessors.len()];
        let mut depth_on_path = vec![None; self.predecessors.len()];
        for start in 0..self.predecessors.len() {
            // A depth-first search backwards. Each step has a vertex, and how many of its predecessors were taken.
            let mut path = vec![(start, 0)];
            while let Some(&(vertex, taken)) = path.last() {
                let depth = path.len() - 1;
                depth_on_path[vertex] = Some(depth);
                let Some(&(before, _)) = self.predecessors[vertex].get(taken) else {
                    (is_acyclic[vertex], depth_on_path[vertex]) = (true, None);
                    path.pop();
                    continue;
                };
                path[depth].1 += 1;
                if let Some(depth) = depth_on_path[before] {
                    let edges = path[depth..].iter().rev();
                    return Some(edges.map(|(at, n)| self.predecessors[*at][n - 1]).collect());
                }
                if !is_acyclic[before] {
                    path.push((before, 0));
                }
            }
        }
        None
    }
}
