//! Reads the commands of the matrix from `rows.txt`, whose header describes the fields.

use std::fs;

use rq_tests::binaries;

use super::condition::Condition;

/// A command, and what to expect of it.
#[derive(Debug, Default)]
pub(super) struct Row {
    pub(super) name: String,
    pub(super) is_alone: bool,
    pub(super) replaces_database: bool,
    pub(super) layout: Layout,
    pub(super) setup: String,
    pub(super) prepare: String,
    pub(super) run: String,
    pub(super) points: Vec<String>,
    pub(super) done: Option<String>,
    pub(super) clean: Option<String>,
    pub(super) prints: Option<String>,
    pub(super) exit_codes: Vec<i32>,
    /// The exit codes that are allowed under a condition.
    failures: Vec<(Condition, i32)>,
    pub(super) skips: Vec<Condition>,
}

/// The cluster that a row needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Layout {
    #[default]
    Usual,
    /// A fourth node starts together with the command.
    Joining,
    /// Without an archive, a restore saves the current data in a local file.
    WithoutArchive,
    /// One node, without an archive.
    SingleNode,
}

impl Layout {
    pub(super) fn has_archive(self) -> bool {
        matches!(self, Self::Usual | Self::Joining)
    }
}

impl Row {
    /// The command of `rqctl` that the row covers.
    pub(super) fn rqctl_command(&self) -> Option<&str> {
        self.name.split(':').next().filter(|command| *command != "rqsh")
    }

    /// The exit codes with which the command may fail under `condition`, beyond the usual ones.
    pub(super) fn failures_under(&self, condition: Condition) -> Vec<i32> {
        let failures = self.failures.iter().filter(|(other, _)| *other == condition);
        failures.map(|(_, code)| *code).collect()
    }

    fn set(&mut self, field: &str, value: &str) {
        match (field, value) {
            ("is", "alone") => self.is_alone = true,
            ("is", "a replacement") => (self.is_alone, self.replaces_database) = (true, true),
            ("cluster", "joining") => self.layout = Layout::Joining,
            ("cluster", "without archive") => self.layout = Layout::WithoutArchive,
            ("cluster", "single node") => self.layout = Layout::SingleNode,
            ("setup", _) => self.setup += &format!("{value}\n"),
            ("prepare", _) => self.prepare += &format!("{value}\n"),
            ("run", _) => value.clone_into(&mut self.run),
            ("done", _) => self.done = Some(value.to_owned()),
            ("clean", _) => self.clean = Some(value.to_owned()),
            ("prints", _) => self.prints = Some(value.to_owned()),
            ("points", _) => self.points.extend(value.split(", ").map(str::to_owned)),
            ("exits", _) => {
                self.exit_codes = value.split(' ').map(|code| code.parse().unwrap()).collect();
            }
            ("fails", _) => {
                for failure in value.split(' ') {
                    let (name, code) = failure.split_once('=').expect("CONDITION=CODE");
                    self.failures.push((Condition::from_name(name), code.parse().unwrap()));
                }
            }
            ("skips", _) => self.skips = value.split(' ').map(Condition::from_name).collect(),
            _ => panic!("row {}: unknown field {field}: {value}", self.name),
        }
    }
}

pub(super) fn all() -> Vec<Row> {
    let text = fs::read_to_string(binaries::tests_root().join("e2e/bad_day/rows.txt")).unwrap();
    let mut rows = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(name) = line.strip_prefix("== ") {
            rows.push(Row { name: name.to_owned(), exit_codes: vec![0], ..Row::default() });
        } else {
            let (field, value) =
                line.split_once(": ").unwrap_or_else(|| panic!("no field: {line}"));
            rows.last_mut().unwrap().set(field, value);
        }
    }
    for row in &rows {
        assert!(!row.points.is_empty(), "row {} has no points", row.name);
        assert!(row.is_alone || row.layout == Layout::Usual, "row {} must be alone", row.name);
    }
    rows
}
