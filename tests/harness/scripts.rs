//! Random SQL scripts, and the data that each may leave according to `sqlite3 -bail`.

use std::{
    io::Write as _,
    process::{Command, Stdio},
};

use serde_json::{Value, json};

use crate::Random;

/// Returns all data that a script can change, as one text.
pub const STATE: &str = "SELECT format('%s / %s / %s', \
    (SELECT group_concat(format('%s:%s', id, name)) FROM main.owners), \
    (SELECT group_concat(format('%s:%s', id, owner)) FROM main.items), \
    (SELECT group_concat(quote(text)) FROM main.journal))";

const OWNERS: &str = "(id INTEGER PRIMARY KEY, name)";

/// What a passage of a script may do that a tool need not accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trait {
    /// Nothing: every entrance must run it.
    Sound,
    /// It deletes a parent, which a tool refuses if that could cascade.
    DeletesParent,
    /// It needs a temporary object after its transaction, which `sequence` refuses.
    KeepsTemporary,
    /// It leaves a new orphan.
    Orphans,
}

/// A passage of a script. `#` stands for a number that no other passage has.
///
/// A failure may leave the data from before or after a passage, and from each `|` within it.
type Passage = (Trait, &'static str);

const PASSAGES: &[Passage] = &[
    (Trait::Sound, "INSERT INTO journal VALUES (#); | INSERT INTO journal VALUES ('a;b');"),
    (
        Trait::Sound,
        "INSERT INTO items VALUES (#, #); INSERT INTO items VALUES (#0, 1); INSERT INTO owners VALUES (#, 'late');",
    ),
    (
        Trait::Sound,
        "BEGIN; INSERT INTO items VALUES (#, #); INSERT INTO owners VALUES (#, 'within'); COMMIT;",
    ),
    (
        Trait::Sound,
        "BEGIN; INSERT INTO items VALUES (#, #); COMMIT; INSERT INTO owners VALUES (#, 'after');",
    ),
    (
        Trait::Sound,
        "BEGIN; DELETE FROM journal; SELECT count(*) FROM journal; ROLLBACK; | SELECT 1;",
    ),
    (
        Trait::Sound,
        "SAVEPOINT a; INSERT INTO journal VALUES (#); SAVEPOINT b; DELETE FROM journal; ROLLBACK TO b; RELEASE a;",
    ),
    (Trait::Sound, "BEGIN; SELECT count(*) FROM owners; SELECT count(*) FROM items; END;"),
    (
        Trait::Sound,
        "INSERT INTO owners (name) VALUES ('new'); | INSERT INTO items (owner) VALUES (last_insert_rowid());",
    ),
    (
        Trait::Sound,
        "INSERT INTO owners (name) VALUES ('new'); | BEGIN; UPDATE journal SET text = #; \
         INSERT INTO journal VALUES (last_insert_rowid()); COMMIT;",
    ),
    (Trait::Sound, "UPDATE owners SET name = #; | INSERT INTO journal VALUES (changes());"),
    (
        Trait::Sound,
        "BEGIN; PRAGMA \"case_sensitive_like\" = ON; COMMIT; INSERT INTO journal VALUES ('a' LIKE 'A');",
    ),
    (Trait::Sound, "PRAGMA case_sensitive_like = OFF; INSERT INTO journal VALUES ('a' LIKE 'A');"),
    (Trait::Sound, "PRAGMA foreign_keys = OFF;"),
    (Trait::Sound, "VACUUM;"),
    (
        Trait::Sound,
        "CREATE TABLE new OWNERS; INSERT INTO new SELECT id, # FROM owners; DROP TABLE owners; ALTER TABLE new RENAME TO owners;",
    ),
    (
        Trait::Sound,
        "BEGIN; PRAGMA foreign_keys = ON; CREATE TABLE new OWNERS; INSERT INTO new SELECT * FROM owners; \
         DROP TABLE owners; ALTER TABLE new RENAME TO owners; COMMIT;",
    ),
    (
        Trait::Sound,
        "CREATE TABLE new ITEMS; INSERT INTO new SELECT * FROM items; DROP TABLE items; ALTER TABLE new RENAME TO items;",
    ),
    (
        Trait::Sound,
        "DROP TABLE IF EXISTS owners; CREATE TABLE owners OWNERS; DROP TABLE IF EXISTS items; CREATE TABLE items ITEMS; \
         INSERT INTO items VALUES (#, 1); INSERT INTO owners VALUES (1, #);",
    ),
    (
        Trait::Sound,
        "DELETE FROM items; INSERT INTO items VALUES (#, 1); INSERT INTO items VALUES (#0, 1);",
    ),
    (
        Trait::Sound,
        "BEGIN; CREATE TEMP TABLE journal (text); DELETE FROM journal; COMMIT; DROP TABLE journal;",
    ),
    (
        Trait::DeletesParent,
        "CREATE TABLE copy AS SELECT * FROM owners; DELETE FROM owners; INSERT INTO owners SELECT id, # FROM copy; DROP TABLE copy;",
    ),
    (
        Trait::KeepsTemporary,
        "BEGIN; CREATE TEMP TABLE journal AS SELECT # AS text; COMMIT; DELETE FROM journal; DROP TABLE temp.journal;",
    ),
    (
        Trait::KeepsTemporary,
        "CREATE TEMP TABLE stage (a); INSERT INTO stage VALUES (#); INSERT INTO journal SELECT a FROM stage; DROP TABLE stage;",
    ),
    (
        Trait::KeepsTemporary,
        "CREATE TEMP TRIGGER audit AFTER INSERT ON owners BEGIN INSERT INTO journal VALUES (new.id); END; \
         INSERT INTO owners VALUES (#, 'audited'); DROP TRIGGER audit;",
    ),
];

/// The passages that fail, or leave an orphan.
const FAULTY_PASSAGES: &[Passage] = &[
    (Trait::Sound, "INSERT INTO journal VALUES (#); | INSERT INTO owners VALUES (1, 'twice');"),
    (Trait::Sound, "BEGIN; DELETE FROM journal; INSERT INTO missing VALUES (1); COMMIT;"),
    (Trait::Sound, "COMMIT;"),
    (Trait::Orphans, "INSERT INTO items VALUES (#, 404);"),
    (Trait::Orphans, "INSERT INTO items VALUES (#, 99); INSERT INTO journal VALUES (#);"),
    (Trait::Orphans, "BEGIN; DELETE FROM journal; INSERT INTO items VALUES (#, 404); COMMIT;"),
    (
        Trait::Orphans,
        "DELETE FROM items; INSERT INTO items VALUES (#, 1); INSERT INTO items VALUES (#0, 404); UPDATE journal SET text = 1;",
    ),
    (
        Trait::Orphans,
        "INSERT INTO items VALUES (#, 1); | CREATE TABLE new OWNERS; INSERT INTO new SELECT * FROM owners WHERE id > 1; \
         DROP TABLE owners; ALTER TABLE new RENAME TO owners;",
    ),
];

/// A script, and what may become of it.
#[derive(Debug)]
pub struct RandomScript {
    /// The statements that create the tables anew, with foreign keys off. One item is an orphan from the start.
    pub setup: String,
    /// The script.
    pub sql: String,
    /// Whether the tools must not refuse it.
    pub is_ordinary: bool,
    /// Whether a session must not refuse it either.
    pub suits_session: bool,
    /// The [`STATE`] in which `sqlite3` ends, unless it fails.
    pub result: Option<String>,
    /// Those in which a failure has lost nothing.
    pub safe_states: Vec<String>,
}

impl RandomScript {
    /// Generates a script, and runs it in `sqlite3`.
    pub fn new(random: &mut Random) -> Self {
        let action = *random.pick(&[
            "",
            "",
            "DEFERRABLE INITIALLY DEFERRED",
            "ON DELETE RESTRICT",
            "ON DELETE CASCADE",
        ]);
        let items = format!("(id INTEGER PRIMARY KEY, owner REFERENCES owners {action})");
        let setup = format!(
            "PRAGMA foreign_keys = OFF; DROP TABLE IF EXISTS items; DROP TABLE IF EXISTS owners; DROP TABLE IF EXISTS journal;
             DROP TABLE IF EXISTS new; DROP TABLE IF EXISTS copy;
             CREATE TABLE owners {OWNERS}; CREATE TABLE items {items}; CREATE TABLE journal (text);
             INSERT INTO owners VALUES (1, 'a'), (2, 'b'); INSERT INTO items VALUES (1, 1), (2, 2), (3, 99);
             INSERT INTO journal VALUES ('first');"
        );

        let mut passages: Vec<_> = (0..=random.below(4)).map(|_| *random.pick(PASSAGES)).collect();
        if random.below(3) == 0 {
            passages.insert(random.index(passages.len() + 1), *random.pick(FAULTY_PASSAGES));
        }
        let has = |wanted| passages.iter().any(|(found, _)| *found == wanted);
        let texts = passages.iter().zip(1..).map(|((_, text), number)| {
            text.replace('#', &(number * 1001).to_string())
                .replace("OWNERS", OWNERS)
                .replace("ITEMS", &items)
        });
        let marked = texts.collect::<Vec<_>>().join(" | ").replace("; ", ";\n");

        let (safe_states, has_succeeded) = states_in_sqlite3(&setup, &marked);
        Self {
            sql: marked.replace("| ", "") + "\n",
            is_ordinary: has_succeeded
                && !has(Trait::Orphans)
                && !(has(Trait::DeletesParent) && action.contains("CASCADE")),
            suits_session: has_succeeded && !has(Trait::KeepsTemporary),
            result: safe_states.last().filter(|_| has_succeeded).cloned(),
            safe_states,
            setup,
        }
    }

    /// Judges the outcome of a run: the same data as in `sqlite3`, a refusal without loss, or a fault.
    ///
    /// # Errors
    /// The description of a fault.
    pub fn judge(
        &self,
        has_succeeded: bool,
        must_succeed: bool,
        state: &str,
    ) -> Result<(), &'static str> {
        match (has_succeeded, self.result.as_deref()) {
            (true, Some(result)) if result == state => Ok(()),
            (true, Some(_)) => Err("the data differs from that of sqlite3"),
            (true, None) => Err("the script fails in sqlite3"),
            (false, _) if must_succeed => Err("an ordinary script is refused"),
            (false, _) if self.safe_states.iter().any(|safe| safe == state) => Ok(()),
            (false, _) => Err("the failure has lost data"),
        }
    }

    /// The script for a test in another language.
    pub fn to_json(&self) -> Value {
        json!({
            "setup": self.setup,
            "sql": self.sql,
            "stateQuery": STATE,
            "isOrdinary": self.is_ordinary,
            "result": self.result,
            "safeStates": self.safe_states,
        })
    }
}

/// Runs a script up to its first error. Returns the state at its start, at each `|` and at its end, and whether it has succeeded.
fn states_in_sqlite3(setup: &str, marked: &str) -> (Vec<String>, bool) {
    let report = format!("\n.print state\n{STATE};\n");
    let script = format!("{setup}{report}{}{report}", marked.replace('|', &report));
    let mut sqlite3 = Command::new("sqlite3")
        .arg("-bail")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("sqlite3 is installed");
    sqlite3.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = sqlite3.wait_with_output().unwrap();

    let text = String::from_utf8(output.stdout).unwrap();
    let states = text.split("state\n").skip(1).filter_map(|rest| rest.lines().next());
    (states.map(str::to_owned).collect(), output.status.success())
}
