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
    pub(super) needs_new_node: bool,
    pub(super) setup: String,
    pub(super) prepare: String,
    pub(super) run: String,
    pub(super) done: Option<String>,
    pub(super) exit_codes: Vec<i32>,
    pub(super) fails_under: Vec<Condition>,
}

impl Row {
    /// The command of `rqctl` that the row covers.
    pub(super) fn rqctl_command(&self) -> Option<&str> {
        self.name.split(':').next().filter(|command| *command != "rqsh")
    }

    fn set(&mut self, field: &str, value: &str) {
        match (field, value) {
            ("is", "alone") => self.is_alone = true,
            ("is", "a replacement") => (self.is_alone, self.replaces_database) = (true, true),
            ("is", "a join") => (self.is_alone, self.needs_new_node) = (true, true),
            ("setup", _) => self.setup += &format!("{value}\n"),
            ("prepare", _) => self.prepare += &format!("{value}\n"),
            ("run", _) => value.clone_into(&mut self.run),
            ("done", _) => self.done = Some(value.to_owned()),
            ("exits", _) => {
                self.exit_codes = value.split(' ').map(|code| code.parse().unwrap()).collect();
            }
            ("fails", _) => self.fails_under = value.split(' ').map(Condition::from_name).collect(),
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
    rows
}
