//! The result of a request does not depend on which requests share its entry.
//!
//! `RQ_SEED` is the first seed, and `RQ_FUZZ_SEEDS` the number of seeds.

use std::env;

use rq_sql::{ErrorKind, Outcome, SqlError, Statement};
use rq_sqlite::{Budget, EntryRequest, Mode, RULES_5, RequestOutcome, SessionState, Settings};

use crate::{
    fuzz::grammar::Grammar,
    harness::{Engine, Item, execute, unified},
    hostile::Rng,
};

/// Creates a table as in a file of an application that has its own tokenizer.
const UNKNOWN_TOKENIZER: &str = "CREATE VIRTUAL TABLE f3 USING fts5 (a, b, c, tokenize=ascii); PRAGMA writable_schema = ON; \
     UPDATE sqlite_schema SET sql = replace(sql, 'ascii', 'icu') WHERE name = 'f3'";

/// Random values depend on the position in the entry. The others describe the connection, or the layout of the file.
const INCOMPARABLE: [&str; 9] = [
    "random",
    "9223372036854775807",
    "EXPLAIN",
    "cache_size",
    "_list",
    "_count",
    "_data",
    "_idx",
    "_segdir",
];

fn results(outcome: RequestOutcome) -> (Option<String>, Vec<Outcome>) {
    // The two kinds have one error code. The first is also reported if the statement made a full-text index flush.
    let merge_kinds = |outcome| match outcome {
        Outcome::Error(error) if error.kind == ErrorKind::ConstraintKept => {
            Outcome::Error(SqlError { kind: ErrorKind::Constraint, ..error })
        }
        outcome => outcome,
    };
    (
        outcome.error.map(|error| error.message),
        outcome.results.into_iter().map(|result| merge_kinds(result.outcome)).collect(),
    )
}

fn request(grammar: &Grammar, dice: &mut Rng) -> EntryRequest {
    let modes = [Mode::Execute, Mode::Unified, Mode::Session(SessionState::default())];
    let mode = modes[usize::try_from(dice.below(3)).unwrap()];
    let transaction = dice.chance(15);
    let texts = (0..=dice.below(4)).map(|_| grammar.statement(dice));
    let texts = texts.filter(|sql| !INCOMPARABLE.iter().any(|word| sql.contains(word)));
    EntryRequest { mode, transaction, statements: texts.map(Statement::new).collect() }
}

#[test]
fn each_request_of_a_batch_has_the_result_that_it_has_alone() {
    let number = |name, default| env::var(name).map_or(default, |it| it.parse::<u64>().unwrap());
    let grammar = Grammar::new();
    let first = number("RQ_SEED", 1);
    for seed in first..first + number("RQ_FUZZ_SEEDS", 8) {
        let mut dice = Rng::new(seed);
        let [mut together, mut alone] = [(); 2].map(|()| {
            let mut engine = Engine::new();
            engine.execute(&grammar.alternatives("schema"));
            if seed % 2 == 0 {
                engine.execute(&[UNKNOWN_TOKENIZER]);
            }
            engine
        });
        for _ in 0..25 {
            let budget = Budget { steps: 200_000, pages: 200, memory: 32 << 20 };
            let settings = Settings { foreign_keys: dice.chance(50), budget };
            let item =
                |requests: &[EntryRequest]| Item { settings, ..Item::requests(requests.to_vec()) };
            let batch: Vec<_> =
                (0..2 + dice.below(6)).map(|_| request(&grammar, &mut dice)).collect();
            for (position, outcome) in
                together.apply(&item(&batch)).requests.into_iter().enumerate()
            {
                let expected = alone.apply(&item(&batch[position..=position])).requests.remove(0);
                assert_eq!(
                    results(outcome),
                    results(expected),
                    "seed {seed}, request {position} of {batch:?}"
                );
            }
        }
    }
}

#[test]
fn a_write_with_an_unknown_tokenizer_fails_alone_from_rules_6_on() {
    let mut engine = Engine::new();
    let schema = Item::requests(vec![execute(&["CREATE TABLE orders (a)", UNKNOWN_TOKENIZER])]);
    engine.apply(&Item { rules: RULES_5, ..schema });
    let (order, search) = ("INSERT INTO orders VALUES (1)", "INSERT INTO f3 (a) VALUES ('a')");
    let batch = Item::requests(vec![
        execute(&[order]),
        execute(&[search, order]),
        unified(&["SELECT count(*) FROM f3", order]),
    ]);
    let old = engine.apply(&Item { rules: RULES_5, ..batch.clone() });
    assert!(old.requests.iter().all(|request| request.error.is_some()), "{old:?}");
    let outcomes: Vec<_> =
        engine.apply(&batch).requests.into_iter().flat_map(|it| results(it).1).collect();
    let errors: Vec<_> = outcomes
        .iter()
        .map(
            |outcome| if let Outcome::Error(error) = outcome { error.message.as_str() } else { "" },
        )
        .collect();
    assert_eq!(errors, ["", "no such tokenizer: icu", "", "", ""]);
}
