//! A PRAGMA with a syntax error, which SQLite alone would put into effect.

use rq_sql::{Outcome, Rights, Statement, Value};
use rq_sqlite::{
    CancelFlag, RULES_5, RULES_6, ReadLimits, SessionState, TransactionStep, Transcript,
};

use crate::harness::{Ends, Engine, Item, UNLIMITED, unified};

const MALFORMED: &str = "PRAGMA recursive_triggers = 1 oops";
const READ: &str = "PRAGMA recursive_triggers";

fn is_on(outcome: &Outcome) -> bool {
    let Outcome::Rows(rows) = outcome else { panic!("{outcome:?}") };
    rows.rows == [[Value::Integer(1)]]
}

#[test]
fn it_takes_effect_only_in_entries_before_rules_6_and_never_in_a_revalidation() {
    let mut engine = Engine::new();
    let step = |sql| TransactionStep {
        statement: Statement::new(sql),
        clock_ms: 0,
        seed: [0; 16],
        ids: Vec::new(),
    };
    for rules in [RULES_5, RULES_6] {
        let applied =
            engine.apply(&Item { rules, ..Item::requests(vec![unified(&[MALFORMED, READ])]) });
        assert_eq!(is_on(&applied.requests[0].results[1].outcome), rules == RULES_5);

        let limits = ReadLimits {
            rights: Rights::Unrestricted,
            deadline: None,
            cancel: CancelFlag::default(),
            step_allowance: None,
        };
        let mut transcript = Transcript::new(1, SessionState::default(), false);
        let snapshot =
            engine.parts().readers.snapshot(&transcript, None, &limits).unwrap().unwrap();
        transcript.push(snapshot.query(step(MALFORMED), &limits, &mut Ends::default()).unwrap());
        let writer = &mut engine.parts().writer;
        writer.begin_dry_run(transcript, None, UNLIMITED, &limits.cancel).unwrap();
        assert!(!is_on(&writer.dry_run_step(step(READ), &limits.cancel).unwrap().result.outcome));
    }
}
