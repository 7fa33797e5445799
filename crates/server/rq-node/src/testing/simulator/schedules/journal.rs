//! Checks the history of the clients in [`super::concurrent`].
//!
//! Each transaction appends its tag to a journal without learning its position, so that this write
//! causes no conflict. The final journal is the serial order. Every read must be true at the
//! position of its transaction, and every row must be stored with the ID that its client was shown.

use std::collections::{BTreeMap, BTreeSet};

/// A transaction as its client saw it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transaction {
    /// The group of journal entries that the transaction adds to.
    pub(crate) topic: i64,
    /// How many commits were acknowledged before the transaction began.
    pub(crate) predecessors: usize,
    /// Each topic that was read, with the number of other transactions in it.
    pub(crate) reads: Vec<(i64, i64)>,
    /// The tables that got one row each, with the row's ID if that was shown.
    pub(crate) rows: BTreeMap<&'static str, Option<i64>>,
    /// `None` if the client does not know the outcome.
    pub(crate) is_committed: Option<bool>,
}

/// What the clients did and saw.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    /// The transactions by their tags.
    pub(crate) transactions: BTreeMap<i64, Transaction>,
    /// The tags of the acknowledged commits, in the order of their acknowledgements.
    pub(crate) acknowledged: Vec<i64>,
    /// The number of acknowledged commits of concurrent transactions.
    pub(crate) concurrent_commits: u64,
    pub(crate) undos: u64,
}

/// A row in the final database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredRow {
    pub(crate) table: &'static str,
    pub(crate) id: i64,
    pub(crate) tag: i64,
}

impl Journal {
    /// Returns the first anomaly, given the tags in the final journal and the final rows.
    pub(crate) fn check(&self, order: &[i64], rows: &[StoredRow]) -> Result<(), String> {
        let mut committed = BTreeSet::new();
        let mut counts = BTreeMap::<i64, i64>::new();
        for tag in order {
            let transaction = &self.transactions[tag];
            let predecessors = &self.acknowledged[..transaction.predecessors];
            let is_stale = |(topic, count): &(i64, i64)| counts.get(topic).unwrap_or(&0) != count;
            let anomaly = if !committed.insert(*tag) {
                "was committed twice"
            } else if transaction.reads.iter().any(is_stale) {
                "has a read that was false at its commit"
            } else if predecessors.iter().any(|earlier| !committed.contains(earlier)) {
                "misses a commit that was acknowledged before it began"
            } else {
                *counts.entry(transaction.topic).or_default() += 1;
                continue;
            };
            return Err(format!("transaction {tag} {anomaly}: {transaction:?}"));
        }
        for (tag, transaction) in &self.transactions {
            let own: Vec<_> = rows.iter().filter(|row| row.tag == *tag).collect();
            if let Some(anomaly) = transaction.effect_anomaly(committed.contains(tag), &own) {
                return Err(format!("transaction {tag} {anomaly}: {transaction:?}, {own:?}"));
            }
        }
        Ok(())
    }
}

impl Transaction {
    fn effect_anomaly(&self, is_stored: bool, rows: &[&StoredRow]) -> Option<&'static str> {
        let mut tables: Vec<_> = rows.iter().map(|row| row.table).collect();
        tables.sort_unstable();
        let expected = if is_stored { self.rows.keys().copied().collect() } else { Vec::new() };
        if self.is_committed == Some(!is_stored) {
            Some("was told the wrong outcome")
        } else if tables != expected {
            Some("has missing or extra rows")
        } else if rows.iter().any(|row| self.rows[row.table].is_some_and(|id| id != row.id)) {
            Some("was shown another ID")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two overlapping transactions. The topic of each, and the ID of its row, equal its tag.
    fn anomaly(edit: fn(&mut Transaction), order: &[i64], rows: &[(i64, i64)]) -> String {
        let mut journal = Journal { acknowledged: vec![1, 2], ..Journal::default() };
        for tag in [1, 2] {
            let rows = BTreeMap::from([("plain", Some(tag))]);
            let mut transaction = Transaction {
                topic: tag,
                rows,
                is_committed: Some(true),
                ..Transaction::default()
            };
            edit(&mut transaction);
            journal.transactions.insert(tag, transaction);
        }
        let rows: Vec<_> =
            rows.iter().map(|&(tag, id)| StoredRow { table: "plain", id, tag }).collect();
        journal.check(order, &rows).err().unwrap_or_default()
    }

    const ROWS: &[(i64, i64)] = &[(1, 1), (2, 2)];

    #[test]
    fn write_skew_within_a_group_is_caught() {
        // Each was validated against the state before the group, where the other's topic is empty.
        let skewed = |member: &mut Transaction| member.reads.push((3 - member.topic, 0));
        for order in [[1, 2], [2, 1]] {
            assert!(anomaly(skewed, &order, ROWS).contains("false at its commit"));
        }
        let serial = |member: &mut Transaction| member.reads.push((1, member.topic - 1));
        assert_eq!(anomaly(serial, &[1, 2], ROWS), "");
    }

    #[test]
    fn doubled_lost_and_late_commits_are_caught() {
        assert!(anomaly(|_| {}, &[1, 2, 1], ROWS).contains("twice"));
        assert!(anomaly(|_| {}, &[1], &ROWS[..1]).contains("wrong outcome"));
        let aborted = |member: &mut Transaction| member.is_committed = Some(false);
        assert!(anomaly(aborted, &[1, 2], ROWS).contains("wrong outcome"));
        let sequential =
            |member: &mut Transaction| member.predecessors = (member.topic == 2).into();
        assert!(anomaly(sequential, &[2, 1], ROWS).contains("acknowledged before"));
    }

    #[test]
    fn a_different_id_and_an_overwritten_row_are_caught() {
        assert_eq!(anomaly(|_| {}, &[2, 1], ROWS), "");
        assert!(anomaly(|_| {}, &[2, 1], &[(2, 1), (1, 2)]).contains("another ID"));
        assert!(anomaly(|_| {}, &[1, 2], &[(2, 2)]).contains("missing or extra"));
    }
}
