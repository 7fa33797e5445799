//! The benchmark's figures, their baselines and their thresholds.
//!
//! [`LINES`] defines the report. A missed threshold is reported, but is not an error.

use std::collections::HashMap;

use super::{
    samples::{Samples, median},
    table::Table,
};

/// A measured quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Figure {
    /// The POST throughput of the null server, by number of connections.
    NullPost(u32),
    /// The GET throughput of the null server with 64 connections.
    NullGet,
    /// Synced overwrites per second on the disk.
    DiskRate,
    /// The median latency of a synced overwrite.
    DiskMedian,
    /// The throughput of single-row inserts, by number of connections.
    Insert(u32),
    /// The median insert latency with one connection.
    InsertMedian,
    /// The median latency of a synced overwrite with CPU idle states disabled.
    AwakeDiskMedian,
    /// The median insert latency with one connection and CPU idle states disabled.
    AwakeInsertMedian,
    /// The throughput of single-row reads at level `none`, with 64 connections.
    ReadNone,
    /// The read throughput at level `linearizable`.
    ReadLinearizable,
    /// The read throughput at level `strong`.
    ReadStrong,
    /// The throughput of a named workload over `/db/*`, with 64 connections.
    Native(&'static str),
    /// The throughput of the same workload over Hrana.
    Hrana(&'static str),

    /// The duration of an interactive transaction, by number of statements.
    LongTransaction(u32),
    /// The time of a concurrent transaction with this many statements.
    LongConcurrent(u32),
    /// The resident memory that 10,000 idle sessions add.
    SessionMemory,
    /// Resident memory some seconds after the start.
    IdleMemory,
    /// The peak resident memory over all loads.
    PeakMemory,
    /// Resident memory after all loads.
    MemoryAfterLoad,
    /// The time from process start to readiness, with a new data directory.
    StartFirst,
    /// The startup time after `kill -9`, with an empty database.
    StartEmpty,
    /// The startup time after `kill -9` under load, with a large database.
    StartLarge,
    /// Ordered inserts into a table of a million rows, 64 connections.
    SmallTable,
    /// Ordered inserts into the large table.
    LargeTable,
    /// The throughput of single-row inserts on the leader of three nodes, by number of connections.
    ClusterInsert(u32),
    /// The throughput of linearizable single-row reads on the leader of three nodes, with 64 connections.
    ClusterReadLeader,
    /// The throughput of linearizable reads on a follower.
    ClusterReadFollower,
    /// The highest peak resident memory of the three nodes over all loads.
    ClusterPeakMemory,
    /// From `kill -9` of the leader to the next acknowledged write.
    Failover,
    /// The longest time without an acknowledged write while each of three nodes is restarted in turn.
    RestartGap,
    /// The longest time without an acknowledged write when the leader's disk hangs.
    HangGap,
    /// The speed of copying and syncing the large database.
    CopyRate,
    /// The speed at which a new node receives the large database, measured until it is ready.
    JoinRate,
    /// The peak resident memory of the joining node and of the leader.
    JoinMemory,
    /// The time until a node that joins over a slow link is ready.
    SlowJoin,
    /// The leader's write throughput during the slow join.
    SlowJoinWrites,
    /// The p99 write latency during the slow join.
    SlowJoinLatency,
    /// The p99 write latency before the slow join.
    BeforeJoinLatency,
    /// The leader's maximum WAL size during the slow join.
    SlowJoinWal,
    /// The leader's maximum log size during the slow join.
    SlowJoinLog,
    /// The resident memory of the leader before the join, under the same load.
    BeforeJoinMemory,
    /// The leader's peak resident memory during the slow join.
    SlowJoinLeaderMemory,
    /// The new node's peak resident memory during the slow join.
    SlowJoinMemory,
    /// From the start of the shell to its prompt.
    ShellPrompt,
    /// The time from a keystroke to its echo, with a schema of 5,000 tables.
    ShellKey,
    /// The latency of Tab completion with the same schema.
    ShellTab,
    /// A million rows through `curl`.
    CurlRows,
    /// The same rows as `sqlite3` prints them.
    PlainRows,
    /// The same rows as CSV.
    ShellRows,
    /// The peak resident memory of the shell while it prints ten million rows.
    ShellMemory,
}

/// The unit of a figure.
#[derive(Clone, Copy, Debug)]
enum Unit {
    PerSecond,
    BytesPerSecond,
    Microseconds,
    Seconds,
    Bytes,
}

/// The threshold that a figure's median, or each of its values, should meet.
#[derive(Clone, Copy, Debug)]
enum Threshold {
    /// At least this fraction of the baseline.
    AtLeastShare(f64),
    /// At most the baseline plus this amount.
    AtMostAbove(f64),
    /// At most this multiple of the baseline.
    AtMostTimes(f64),
    /// The median is at most this value.
    AtMost(f64),
    /// The median is below this value.
    Below(f64),
    /// Every value is at most this value.
    EachAtMost(f64),
    /// Every value is below this value.
    EachBelow(f64),
}

/// A line of the table.
struct Line {
    figure: Figure,
    name: &'static str,
    unit: Unit,
    compared_with: Option<(Figure, &'static str)>,
    threshold: Option<Threshold>,
}

const fn line(figure: Figure, name: &'static str, unit: Unit) -> Line {
    Line { figure, name, unit, compared_with: None, threshold: None }
}

impl Line {
    const fn to(mut self, figure: Figure, name: &'static str) -> Self {
        self.compared_with = Some((figure, name));
        self
    }

    const fn threshold(mut self, threshold: Threshold) -> Self {
        self.threshold = Some(threshold);
        self
    }
}

/// Every figure, in the order of the table.
const LINES: &[Line] = &[
    line(Figure::NullPost(1), "null server: POST, 1 connection", Unit::PerSecond),
    line(Figure::NullPost(16), "null server: POST, 16 connections", Unit::PerSecond),
    line(Figure::NullPost(64), "null server: POST, 64 connections", Unit::PerSecond),
    line(Figure::NullGet, "null server: GET, 64 connections", Unit::PerSecond),
    line(Figure::DiskRate, "disk: fdatasync of 4 KiB", Unit::PerSecond),
    line(Figure::DiskMedian, "disk: fdatasync, median", Unit::Microseconds),
    line(Figure::Insert(1), "inserts, 1 connection", Unit::PerSecond)
        .to(Figure::NullPost(1), "null POST"),
    line(Figure::InsertMedian, "inserts, 1 connection, median", Unit::Microseconds)
        .to(Figure::DiskMedian, "fdatasync")
        .threshold(Threshold::AtMostAbove(100.0)),
    line(
        Figure::AwakeDiskMedian,
        "disk: fdatasync, median, processors kept awake",
        Unit::Microseconds,
    ),
    line(
        Figure::AwakeInsertMedian,
        "inserts, 1 connection, median, kept awake",
        Unit::Microseconds,
    )
    .to(Figure::AwakeDiskMedian, "fdatasync")
    .threshold(Threshold::AtMostAbove(100.0)),
    line(Figure::Insert(16), "inserts, 16 connections", Unit::PerSecond)
        .to(Figure::NullPost(16), "null POST"),
    line(Figure::Insert(64), "inserts, 64 connections", Unit::PerSecond)
        .to(Figure::NullPost(64), "null POST")
        .threshold(Threshold::AtLeastShare(0.33)),
    line(Figure::ReadNone, "point reads (none), 64 connections", Unit::PerSecond)
        .to(Figure::NullGet, "null GET")
        .threshold(Threshold::AtLeastShare(0.50)),
    line(Figure::ReadLinearizable, "point reads (linearizable), 64 connections", Unit::PerSecond)
        .to(Figure::NullGet, "null GET")
        .threshold(Threshold::AtLeastShare(0.50)),
    line(Figure::ReadStrong, "point reads (strong), 64 connections", Unit::PerSecond)
        .to(Figure::NullGet, "null GET"),
    line(Figure::Native("insert"), "/db/*: inserts, 64 connections", Unit::PerSecond),
    line(Figure::Hrana("insert"), "Hrana: inserts, 64 connections", Unit::PerSecond)
        .to(Figure::Native("insert"), "/db/*")
        .threshold(Threshold::AtLeastShare(0.8)),
    line(Figure::Native("read"), "/db/*: point reads, 64 connections", Unit::PerSecond),
    line(Figure::Hrana("read"), "Hrana: point reads, 64 connections", Unit::PerSecond)
        .to(Figure::Native("read"), "/db/*")
        .threshold(Threshold::AtLeastShare(0.8)),
    line(Figure::Native("batch"), "/db/*: atomic batches of 5, 64 connections", Unit::PerSecond),
    line(Figure::Hrana("batch"), "Hrana: atomic batches of 5, 64 connections", Unit::PerSecond)
        .to(Figure::Native("batch"), "/db/*")
        .threshold(Threshold::AtLeastShare(0.8)),
    line(Figure::LongTransaction(1000), "transaction of 1,000 statements", Unit::Microseconds),
    line(Figure::LongTransaction(10_000), "transaction of 10,000 statements", Unit::Microseconds)
        .to(Figure::LongTransaction(1000), "1,000")
        .threshold(Threshold::AtMostTimes(12.0)),
    line(Figure::LongConcurrent(1000), "concurrent, 1,000 statements", Unit::Microseconds),
    line(Figure::LongConcurrent(10_000), "concurrent, 10,000 statements", Unit::Microseconds)
        .to(Figure::LongConcurrent(1000), "1,000")
        .threshold(Threshold::AtMostTimes(12.0)),
    line(Figure::SessionMemory, "memory of 10,000 idle sessions", Unit::Bytes)
        .threshold(Threshold::AtMost(50e6)),
    line(Figure::IdleMemory, "memory, idle", Unit::Bytes).threshold(Threshold::AtMost(60e6)),
    line(Figure::PeakMemory, "memory, peak under load", Unit::Bytes)
        .threshold(Threshold::AtMost(150e6)),
    line(Figure::MemoryAfterLoad, "memory, after load", Unit::Bytes),
    line(Figure::StartFirst, "start, no directory", Unit::Microseconds)
        .threshold(Threshold::Below(1e6)),
    line(Figure::StartEmpty, "start after kill -9, empty", Unit::Microseconds)
        .threshold(Threshold::Below(1e6)),
    line(Figure::StartLarge, "start after kill -9, large", Unit::Microseconds)
        .threshold(Threshold::Below(1e6)),
    line(Figure::SmallTable, "ordered inserts after a million rows", Unit::PerSecond),
    line(Figure::LargeTable, "ordered inserts into the large table", Unit::PerSecond)
        .to(Figure::SmallTable, "the small one")
        .threshold(Threshold::AtLeastShare(0.8)),
    line(Figure::ClusterInsert(1), "inserts, 3 nodes, 1 connection", Unit::PerSecond)
        .to(Figure::NullPost(1), "null POST"),
    line(Figure::ClusterInsert(16), "inserts, 3 nodes, 16 connections", Unit::PerSecond)
        .to(Figure::NullPost(16), "null POST"),
    line(Figure::ClusterInsert(64), "inserts, 3 nodes, 64 connections", Unit::PerSecond)
        .to(Figure::NullPost(64), "null POST")
        .threshold(Threshold::AtLeastShare(0.13)),
    line(Figure::ClusterReadLeader, "reads (linearizable), leader of 3", Unit::PerSecond)
        .to(Figure::NullGet, "null GET"),
    line(Figure::ClusterReadFollower, "reads (linearizable), follower of 3", Unit::PerSecond)
        .to(Figure::NullGet, "null GET"),
    line(Figure::ClusterPeakMemory, "memory, peak under load, any of 3", Unit::Bytes)
        .threshold(Threshold::AtMost(80e6)),
    line(Figure::Failover, "leader killed to next write", Unit::Microseconds)
        .threshold(Threshold::Below(2e6)),
    line(Figure::RestartGap, "no write in a rolling restart, longest", Unit::Microseconds)
        .threshold(Threshold::EachBelow(1e6)),
    line(Figure::HangGap, "leader's disk hung to next write", Unit::Microseconds)
        .threshold(Threshold::EachAtMost(2e6)),
    line(Figure::CopyRate, "copy of the large database", Unit::BytesPerSecond),
    line(Figure::JoinRate, "join to the large database", Unit::BytesPerSecond)
        .to(Figure::CopyRate, "copy")
        .threshold(Threshold::AtLeastShare(0.50)),
    line(Figure::JoinMemory, "memory, peak while joining", Unit::Bytes)
        .threshold(Threshold::AtMost(80e6)),
    line(Figure::SlowJoin, "join over 10 MB/s", Unit::Seconds),
    line(Figure::SlowJoinWrites, "writes meanwhile", Unit::PerSecond),
    line(Figure::SlowJoinLatency, "their 99th percentile", Unit::Microseconds)
        .to(Figure::BeforeJoinLatency, "before"),
    line(Figure::BeforeJoinLatency, "the same before the join", Unit::Microseconds),
    line(Figure::SlowJoinWal, "largest WAL of the leader", Unit::Bytes),
    line(Figure::SlowJoinLog, "largest log of the leader", Unit::Bytes),
    line(Figure::BeforeJoinMemory, "memory of the leader before", Unit::Bytes)
        .threshold(Threshold::AtMost(80e6)),
    line(Figure::SlowJoinLeaderMemory, "memory of the leader meanwhile, peak", Unit::Bytes)
        .to(Figure::BeforeJoinMemory, "before")
        .threshold(Threshold::AtMost(80e6)),
    line(Figure::SlowJoinMemory, "memory of the new node meanwhile, peak", Unit::Bytes)
        .threshold(Threshold::AtMost(80e6)),
    line(Figure::ShellPrompt, "shell: start to prompt", Unit::Microseconds)
        .threshold(Threshold::AtMost(50e3)),
    line(Figure::ShellKey, "shell: key to screen, 5,000 tables", Unit::Microseconds)
        .threshold(Threshold::EachAtMost(10e3)),
    line(Figure::ShellTab, "shell: Tab to names, 5,000 tables", Unit::Microseconds)
        .threshold(Threshold::EachAtMost(10e3)),
    line(Figure::PlainRows, "sqlite3 -json: a million rows", Unit::Microseconds),
    line(Figure::CurlRows, "curl: a million rows", Unit::Microseconds)
        .to(Figure::PlainRows, "sqlite3")
        .threshold(Threshold::AtMostTimes(1.4)),
    line(Figure::ShellRows, "shell: the same rows as CSV", Unit::Microseconds)
        .to(Figure::CurlRows, "curl")
        .threshold(Threshold::AtMostTimes(1.5)),
    line(Figure::ShellMemory, "shell: memory, peak, ten million rows", Unit::Bytes)
        .threshold(Threshold::AtMost(64e6)),
];

/// Everything measured so far.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    values: HashMap<Figure, Vec<f64>>,
    /// The values of the peer server.
    of_peer: HashMap<Figure, Vec<f64>>,
}

impl Figures {
    /// Records a value. A figure and its baseline must be recorded equally often, so that their nth values come from
    /// the same round.
    pub(crate) fn note(&mut self, figure: Figure, value: f64) {
        self.values.entry(figure).or_default().push(value);
    }

    /// Records the peer's value, measured directly after rqd's.
    pub(crate) fn note_peer(&mut self, figure: Figure, value: f64) {
        self.of_peer.entry(figure).or_default().push(value);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The peer's median, and rqd's median as a multiple of it.
    fn compare_with_peer(&self, line: &Line) -> Option<String> {
        let theirs = self.of_peer.get(&line.figure)?;
        let ratios =
            self.values(line.figure).iter().zip(theirs).map(|(ours, theirs)| ours / theirs);
        Some(format!("{:.2} × {}", median(ratios), line.unit.show(median(theirs.clone()))))
    }

    /// The values of a figure, in the order recorded.
    fn values(&self, figure: Figure) -> &[f64] {
        self.values.get(&figure).map_or(&[], Vec::as_slice)
    }

    /// The table of everything that was measured.
    pub(crate) fn table(&self) -> String {
        let mut heading =
            vec!["measure", "median", "min – max", "compared", "threshold", "verdict"];
        heading.extend((!self.of_peer.is_empty()).then_some("beside the peer"));
        let mut table = Table::new(&heading);
        for line in LINES {
            if let Some(row) = self.row(line) {
                table.push(row);
            }
        }
        table.render()
    }

    fn row(&self, line: &Line) -> Option<Vec<String>> {
        let values = self.values(line.figure);
        let samples: Samples = values.iter().copied().collect();
        let median = samples.median()?;
        let show = |value| line.unit.show(value);
        let worst = samples.largest()?;
        let range = format!("{} – {}", show(samples.smallest()?), show(worst));
        let compare = |combine: fn(f64, f64) -> f64| {
            let (baseline, name) = line.compared_with?;
            let pairs = values.iter().zip(self.values(baseline));
            let samples: Samples = pairs.map(|(value, other)| combine(*value, *other)).collect();
            Some((samples.median()?, name))
        };
        let share = compare(|value, other| value / other);
        let above = compare(|value, other| value - other);
        let compared = match (line.threshold, line.unit) {
            (Some(Threshold::AtMostAbove(_)), _) => {
                above.map(|(above, name)| format!("{name} {}", signed(above, line.unit)))
            }
            (_, Unit::PerSecond | Unit::BytesPerSecond) => {
                share.map(|(share, name)| format!("{:.1} % of {name}", share * 100.0))
            }
            (_, _) => share.map(|(share, name)| format!("{share:.1} × {name}")),
        };
        let (threshold, met) = match line.threshold {
            None => (String::new(), None),
            Some(Threshold::AtLeastShare(least)) => {
                (format!("≥ {:.0} %", least * 100.0), share.map(|(share, _)| share >= least))
            }
            Some(Threshold::AtMostAbove(most)) => {
                (format!("≤ {}", signed(most, line.unit)), above.map(|(above, _)| above <= most))
            }
            Some(Threshold::AtMostTimes(most)) => {
                (format!("≤ {most} ×"), share.map(|(share, _)| share <= most))
            }
            Some(Threshold::AtMost(most)) => (format!("≤ {}", show(most)), Some(median <= most)),
            Some(Threshold::Below(bound)) => (format!("< {}", show(bound)), Some(median < bound)),
            Some(Threshold::EachAtMost(most)) => {
                (format!("each ≤ {}", show(most)), Some(worst <= most))
            }
            Some(Threshold::EachBelow(bound)) => {
                (format!("each < {}", show(bound)), Some(worst < bound))
            }
        };
        let verdict = met.map(|met| if met { "met" } else { "MISSED" }).unwrap_or_default();
        Some(vec![
            line.name.to_owned(),
            show(median),
            range,
            compared.unwrap_or_default(),
            threshold,
            verdict.to_owned(),
            self.compare_with_peer(line).unwrap_or_default(),
        ])
    }
}

impl Unit {
    /// Formats a value with its unit.
    fn show(self, value: f64) -> String {
        match self {
            Self::PerSecond => format!("{}/s", thousands(value)),
            Self::BytesPerSecond => format!("{:.0} MB/s", value / 1e6),
            Self::Microseconds if value >= 10_000.0 => format!("{:.1} ms", value / 1000.0),
            Self::Microseconds => format!("{value:.0} µs"),
            Self::Seconds => format!("{value:.1} s"),
            Self::Bytes => format!("{:.1} MB", value / 1e6),
        }
    }
}

fn signed(value: f64, unit: Unit) -> String {
    let sign = if value < 0.0 { '−' } else { '+' };
    format!("{sign} {}", unit.show(value.abs()))
}

/// A whole number with its digits in groups of three.
pub(super) fn thousands(value: f64) -> String {
    let digits = format!("{value:.0}");
    let mut grouped = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(figures: &Figures, name: &str) -> String {
        let table = figures.table();
        let row = table.lines().find(|line| line.contains(name)).unwrap_or_default();
        row.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn ratios_are_taken_within_a_round() {
        let mut figures = Figures::default();
        // The machine became three times as fast between the rounds, but the ratio is unchanged.
        for (null, insert) in [(10_000.0, 4_000.0), (30_000.0, 12_000.0), (30_000.0, 9_000.0)] {
            figures.note(Figure::NullPost(64), null);
            figures.note(Figure::Insert(64), insert);
        }
        assert_eq!(
            row(&figures, "inserts, 64"),
            "| inserts, 64 connections | 9,000/s | 4,000/s – 12,000/s | 40.0 % of null POST | ≥ 33 % | met |"
        );
        for theirs in [2_000.0, 6_000.0, 1_000.0] {
            figures.note_peer(Figure::Insert(64), theirs);
        }
        assert!(row(&figures, "inserts, 64").ends_with("| met | 2.00 × 2,000/s |"));
    }

    #[test]
    fn thresholds_are_met_or_missed() {
        /// The recorded values, a part of a line's name, and the expected verdict.
        type Case = (&'static [(Figure, f64)], &'static str, &'static str);
        let cases: [Case; 14] = [
            (&[(Figure::NullPost(64), 100.0), (Figure::Insert(64), 32.0)], "inserts, 64", "MISSED"),
            (
                &[(Figure::DiskMedian, 100.0), (Figure::InsertMedian, 200.0)],
                "1 connection, m",
                "met",
            ),
            (
                &[(Figure::DiskMedian, 100.0), (Figure::InsertMedian, 201.0)],
                "1 connection, m",
                "MISSED",
            ),
            (&[(Figure::CurlRows, 2e6), (Figure::ShellRows, 3e6)], "as CSV", "met"),
            (&[(Figure::CurlRows, 2e6), (Figure::ShellRows, 3.1e6)], "as CSV", "MISSED"),
            (&[(Figure::StartEmpty, 999_000.0)], "-9, empty", "met"),
            (&[(Figure::StartEmpty, 1e6)], "-9, empty", "MISSED"),
            (&[(Figure::IdleMemory, 60e6)], "memory, idle", "met"),
            (&[(Figure::IdleMemory, 60.1e6)], "memory, idle", "MISSED"),
            (&[(Figure::SmallTable, 100.0), (Figure::LargeTable, 79.0)], "large table", "MISSED"),
            (&[(Figure::RestartGap, 0.0), (Figure::RestartGap, 999e3)], "rolling", "met"),
            // The median is small, but this threshold applies to every value.
            (
                &[(Figure::RestartGap, 0.0), (Figure::RestartGap, 1e6), (Figure::RestartGap, 0.0)],
                "rolling",
                "MISSED",
            ),
            (&[(Figure::HangGap, 2e6), (Figure::HangGap, 0.0)], "disk hung", "met"),
            (
                &[(Figure::HangGap, 0.0), (Figure::HangGap, 0.0), (Figure::HangGap, 2.1e6)],
                "disk hung",
                "MISSED",
            ),
        ];
        for (values, name, verdict) in cases {
            let mut figures = Figures::default();
            for (figure, value) in values {
                figures.note(*figure, *value);
            }
            let row = row(&figures, name);
            assert!(row.ends_with(&format!(" {verdict} |")), "{row}");
        }
    }

    #[test]
    fn unmeasured_figures_are_omitted() {
        assert_eq!(Figures::default().table().lines().count(), 2);
    }

    #[test]
    fn a_threshold_without_its_baseline_has_no_verdict() {
        let mut figures = Figures::default();
        figures.note(Figure::Insert(64), 5.0);
        assert_eq!(
            row(&figures, "inserts, 64"),
            "| inserts, 64 connections | 5/s | 5/s – 5/s | | ≥ 33 % | |"
        );
    }

    #[test]
    fn values_have_readable_units() {
        let cases = [
            (Unit::PerSecond, 999.4, "999/s"),
            (Unit::PerSecond, 1_234_567.0, "1,234,567/s"),
            (Unit::Microseconds, 812.4, "812 µs"),
            (Unit::Microseconds, 12_345.0, "12.3 ms"),
            (Unit::Bytes, 60e6, "60.0 MB"),
        ];
        for (unit, value, text) in cases {
            assert_eq!(unit.show(value), text);
        }
        assert_eq!(signed(-150.0, Unit::Microseconds), "− 150 µs");
    }
}
