//! Which records make an incident, and what the report says about it.

use rq_health::ImpairmentKind;

use super::{
    HOUR, LOOKUP, MINUTE, NIGHT, Node, SECOND, drop_index, elected, link_to, read, report,
    summaries,
};
use crate::{
    Blocker, Cause, Condition, Ending, Event, GapReason, Line, MemberRecords, Membership, Names,
    Period, Reader, Report, SchemaAction, ShapeTotals, Usage, Wait,
};

const STOP: Event = Event::Stop { is_failure: false };

fn texts(lines: &[Line]) -> Vec<&str> {
    lines.iter().map(|line| line.text.as_str()).collect()
}

#[test]
fn a_quiet_night_has_no_incident_and_loses_no_request_between_files() {
    let mut node = Node::start("a", 0, "boot");
    node.run(2 * HOUR);
    assert!(node.disk.len() > 3, "several files were begun");

    let report = report(&[&node]);
    assert_eq!((summaries(&report), &report.gaps[..]), (vec![], &[][..]));
    assert_eq!(report.charts.requests, [Some(10.0); 360]);
    assert_eq!(report.statements[0].usage, node.lookups);
}

#[test]
fn a_table_that_one_entry_replaces_does_not_look_lost() {
    let mut node = Node::start("a", 0, "boot");
    node.run(MINUTE);
    for action in [SchemaAction::Dropped, SchemaAction::Created] {
        let object_type = "table".to_owned();
        node.emit(Event::SchemaChange { index: 7, proposed_ms: MINUTE, action, object_type });
    }
    node.run(MINUTE);

    let texts: Vec<_> = report(&[&node]).events.into_iter().map(|line| line.text).collect();
    assert_eq!(texts[texts.len() - 2..], ["entry 7 dropped a table", "entry 7 created a table"]);
}

#[test]
fn a_schema_change_is_named_only_if_it_concerns_the_statement_and_its_steps_rose() {
    for (table, steps, is_named) in
        [("orders", 5000, true), ("customer_notes", 5000, false), ("orders", 500, false)]
    {
        let mut node = Node::start("a", 0, "boot");
        drop_index(node.run(10 * MINUTE), table);
        (node.steps_per_lookup, node.microseconds_per_step) = (steps, 1_000_000 / steps);
        node.run(HOUR).suffer(Condition::OVERLOADED, 5 * MINUTE).run(MINUTE);

        let report = report(&[&node]);
        let change = ", after entry 5012 dropped the index by_customer of orders";
        assert_eq!(
            summaries(&report),
            [format!("a was overloaded{}", if is_named { change } else { "" })]
        );
        let statement = report.incidents[0].statement.as_ref().unwrap();
        assert_eq!(statement.sql.as_deref(), Some(LOOKUP));
        let rise = statement
            .slowdown
            .as_ref()
            .map(|it| (it.before.steps_per_run(), it.after.steps_per_run()));
        assert_eq!(rise, (steps == 5000).then_some((100.0, 5000.0)));
    }
}

#[test]
fn a_dropped_index_is_named_rather_than_a_later_step_of_its_migration() {
    let mut node = Node::start("a", 0, "boot");
    drop_index(node.run(10 * MINUTE), "orders");
    let event = Event::SchemaChange {
        index: 5013,
        proposed_ms: 10 * MINUTE,
        action: SchemaAction::Altered,
        object_type: "table".to_owned(),
    };
    let table = Some("orders".to_owned());
    node.journal.add_event(
        node.uptime_ms,
        event,
        Names { object: table.clone(), table, ..Names::default() },
    );
    (node.steps_per_lookup, node.microseconds_per_step) = (5000, 200);
    node.run(HOUR).suffer(Condition::OVERLOADED, 5 * MINUTE).run(MINUTE);

    let summary = "a was overloaded, after entry 5012 dropped the index by_customer of orders";
    assert_eq!(summaries(&report(&[&node])), [summary]);
}

#[test]
fn none_of_several_dropped_indexes_is_blamed_alone() {
    let mut node = Node::start("a", 0, "boot");
    drop_index(node.run(10 * MINUTE), "orders");
    drop_index(&mut node, "orders");
    (node.steps_per_lookup, node.microseconds_per_step) = (5000, 200);
    node.run(HOUR).suffer(Condition::OVERLOADED, 5 * MINUTE).run(MINUTE);

    let summary = &report(&[&node]).incidents[0].summary;
    assert!(summary.ends_with("of orders, and 1 similar change before it"), "{summary}");
}

#[test]
fn a_statement_that_has_hardly_run_is_not_blamed_for_an_overload() {
    let mut node = Node::start("a", 0, "boot");
    node.run(HOUR).suffer(Condition::OVERLOADED, 5 * MINUTE).run(MINUTE);

    let incident = &report(&[&node]).incidents[0];
    assert_eq!(incident.statement, None);
    assert!(incident.advice.contains("shorten the transactions"), "{}", incident.advice);
}

#[test]
fn a_statement_that_fails_at_once_is_listed_beside_many_costly_ones() {
    let texts: Vec<_> = (0..100).map(|table| format!("SELECT a FROM t{table}")).collect();
    let shape = |sql, usage| ShapeTotals { sql, has_compiled: true, usage };
    let costly = Usage { runs: 50, time_us: 9000, steps: 900, errors: 0 };
    let failing = Usage { runs: 3, time_us: 1, steps: 0, errors: 3 };

    // Each interval has other costly statements, so that every list of statements overflows.
    let mut node = Node::start("a", 0, "boot");
    for texts in texts.chunks(25) {
        let mut shapes: Vec<_> = texts.iter().map(|sql| shape(sql, costly)).collect();
        shapes.push(shape("INSERT INTO t0 (note) VALUES (?)", failing));
        node.run(30 * SECOND);
        node.journal.add_statements(node.uptime_ms, &shapes);
    }

    let statements = report(&[&node]).statements;
    let last = statements.last().unwrap();
    assert_eq!(last.sql.as_deref(), Some("INSERT INTO t0 (note) VALUES (?)"), "{statements:?}");
}

#[test]
fn an_election_is_explained_only_by_the_old_leader() {
    let elect = |cause: Option<Cause>| {
        let [mut old, mut new] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
        old.run(HOUR);
        if let Some(cause) = cause {
            old.emit(Event::Succession { term: 7, cause });
        }
        old.run(SECOND).emit(elected(8, "b", "a")).run(MINUTE);
        new.run(HOUR).emit(Event::Succession { term: 7, cause: Cause::LeaderSilent });
        new.emit(elected(8, "b", "a")).run(MINUTE);
        (old, new)
    };
    let moved = "leadership moved from a to b (term 8)";

    let (old, new) = elect(Some(Cause::DiskStalled));
    assert_eq!(
        summaries(&report(&[&old, &new])),
        [format!("{moved}, because the disk of a stalled")]
    );
    let without_old = format!("{moved}; cause unknown, because the records of a are missing");
    assert_eq!(summaries(&report(&[&new])), [without_old]);

    let (old, new) = elect(None);
    assert_eq!(summaries(&report(&[&old, &new])), [format!("{moved}; cause unknown")]);
    let (old, new) = elect(Some(Cause::Requested));
    assert_eq!(summaries(&report(&[&old, &new])), [""; 0]);
}

#[test]
fn a_broken_link_is_an_incident_unless_its_member_was_shut_down() {
    let [mut one, mut other] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
    one.run(10 * MINUTE).suffer(link_to("b"), 20 * MINUTE).run(30 * MINUTE);
    one.suffer(link_to("b"), 3 * MINUTE).run(MINUTE);
    other.run(10 * MINUTE).emit(STOP).restart(20 * MINUTE, "later").run(HOUR);

    let report = report(&[&one, &other]);
    assert_eq!(summaries(&report), ["a could not reach b"]);
    assert_eq!(
        report.incidents[0].period,
        Period::between(HOUR + SECOND, HOUR + 3 * MINUTE + SECOND)
    );
    assert_eq!(report.gaps[0].text, "b has no records: it was shut down");
}

#[test]
fn a_link_that_breaks_soon_after_a_restart_is_an_incident() {
    let [mut one, mut other] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
    one.run(10 * MINUTE + 25 * SECOND).suffer(link_to("b"), 20 * SECOND).run(HOUR);
    other.run(10 * MINUTE).emit(STOP).restart(SECOND, "boot").run(HOUR);
    assert_eq!(summaries(&report(&[&one, &other])), ["a could not reach b"]);
}

#[test]
fn an_upgrade_from_a_release_without_records_is_a_gap_and_no_incident() {
    let mut upgraded = Node::start("a", 0, "boot");
    upgraded
        .run(10 * MINUTE)
        .emit(elected(8, "a", "b"))
        .suffer(link_to("b"), 20 * SECOND)
        .run(HOUR);
    let mut last = Node::start("b", 10 * MINUTE + 20 * SECOND, "boot");
    last.emit(elected(8, "a", "b")).run(HOUR);

    let report = report(&[&upgraded, &last]);
    assert_eq!(summaries(&report), [""; 0]);
    assert!(report.events.iter().any(|line| line.text.ends_with("before the records of b begin")));
    assert_eq!(report.gaps.len(), 1);
}

#[test]
fn an_outage_is_an_incident_even_if_no_request_fails() {
    let mut node = Node::start("a", 0, "boot");
    node.suffer(Condition::NoLeader, MINUTE).run(10 * MINUTE);
    node.suffer(Condition::NoLeader, 10 * SECOND).emit(Event::Pause { duration_ms: 3000 });
    node.run(10 * MINUTE).suffer(Condition::NoLeader, MINUTE).run(10 * MINUTE);
    node.emit(Event::Pause { duration_ms: 20_000 }).run(MINUTE);
    assert_eq!(
        summaries(&report(&[&node])),
        ["a knew no leader", "the process of a did not run for 20.0 s"]
    );
}

#[test]
fn a_member_that_was_removed_during_the_period_is_missing() {
    let of = |ids: &[&str]| Membership {
        voters: ids.iter().map(|id| (*id).to_owned()).collect(),
        ..Membership::default()
    };
    let mut node = Node::start("a", 0, "boot");
    node.journal.set_membership(0, of(&["a", "b"]));
    node.run(HOUR).journal.set_membership(HOUR, of(&["a"]));
    assert_eq!(report(&[node.run(HOUR)]).gaps[0].text, "b is missing: its records were not read");

    let later = read(&node.files(), Period::between(HOUR + MINUTE, 2 * HOUR));
    assert!(!later.earlier_members.contains("b"));
}

#[test]
fn a_crash_loop_is_one_incident_that_begins_with_the_first_crash() {
    let mut node = Node::start("a", 0, "boot");
    node.run(30 * MINUTE);
    for term in 0..20 {
        let election = Event::Leader { term, leader: "a".to_owned(), previous: None };
        node.restart(5 * SECOND, "boot").run(SECOND).emit(election).run(9 * SECOND);
    }
    node.run(30 * MINUTE).restart(MINUTE, "another");

    let report = report(&[&node]);
    assert_eq!(
        summaries(&report),
        ["a ended abruptly (20 times)", "a ended abruptly, and its host restarted"]
    );
    let timeline = &report.incidents[0].timeline;
    assert_eq!(timeline[0].time_ms, 30 * MINUTE);
    assert_eq!(timeline[0].details, ["it had run for 30 min at its last record"]);
    let expected = [
        "a ended abruptly",
        "a ended abruptly",
        "a ended abruptly",
        "a ended abruptly (17 more times)",
        "a started, with version 1",
        "a became the leader (term 19)",
    ];
    assert_eq!(texts(timeline), expected);
}

#[test]
fn thresholds_separate_incidents_from_noise() {
    let mut node = Node::start("a", 0, "boot");
    for (waited_ms, failures_per_second) in [(5000, 0.1), (5001, 0.0), (1000, 0.2)] {
        let wait = Wait {
            blocker: Blocker::Transaction,
            held_ms: 6000,
            idle_ms: 0,
            waited_ms,
            writes: 2,
            ending: Ending::Committed,
        };
        node.run(10 * MINUTE).emit(Event::WritesWaited(wait)).run(10 * MINUTE);
        node.failures_per_second = failures_per_second;
        node.run(5 * MINUTE).failures_per_second = 0.0;
    }
    let report = report(&[&node]);
    let [wait, failures] = summaries(&report)[..] else { panic!("{:?}", report.incidents) };
    assert_eq!(wait, "writes waited up to 5.0 s for a transaction");
    assert!(failures.ends_with("requests to a failed"), "{failures}");
}

#[test]
fn a_step_of_the_clock_is_neither_an_incident_nor_a_gap_nor_a_change_of_rate() {
    for step_ms in [20 * MINUTE, -20 * MINUTE] {
        let mut node = Node::start("a", 0, "boot");
        node.run(HOUR).journal.check_clock(HOUR, HOUR + step_ms);
        node.run(30 * MINUTE);

        let report = report(&[&node]);
        assert_eq!((summaries(&report), &report.gaps[..]), (vec![], &[][..]));
        assert!(report.events.iter().any(|line| line.text.starts_with("the clock of a was set")));
        assert!(report.charts.requests.iter().flatten().all(|rate| *rate == 10.0));
    }
}

#[test]
fn a_start_before_an_incident_is_not_in_its_timeline() {
    let mut node = Node::start("a", 0, "boot");
    node.run(20 * SECOND).restart(SECOND, "boot").run(MINUTE);
    let report = report(&[&node]);
    assert_eq!(
        texts(&report.incidents[0].timeline),
        ["a ended abruptly", "a started, with version 1"]
    );
    assert_eq!(texts(&report.events), ["a started, with version 1"]);
}

#[test]
fn a_statement_that_waits_for_a_stalled_disk_is_not_blamed() {
    for (stall_ms, is_blamed) in [(20 * SECOND, false), (2 * SECOND, true)] {
        let mut node = Node::start("a", 0, "boot");
        node.run(10 * MINUTE).microseconds_per_step = 10_000;
        let slow_entry = Condition::Impaired { kind: ImpairmentKind::SlowEntry };
        node.conditions = vec![(slow_entry, 0), (Condition::OVERLOADED, 0)];
        node.run(22 * SECOND - stall_ms).suffer(Condition::WriteWaitsForDisk, stall_ms);
        let names = Names { statement: Some(LOOKUP.to_owned()), ..Names::default() };
        let wait = Wait {
            blocker: Blocker::Transaction,
            held_ms: 22_000,
            idle_ms: 0,
            waited_ms: 21_000,
            writes: 2,
            ending: Ending::Committed,
        };
        for event in [Event::SlowStatement { duration_ms: 22_000 }, Event::WritesWaited(wait)] {
            node.journal.add_event(node.uptime_ms, event, names.clone());
        }

        let report = report(&[node.run(MINUTE)]);
        let [incident] = &report.incidents[..] else { panic!("{:?}", report.incidents) };
        assert_eq!(
            incident.summary == "the disk of a stalled while a write was applied",
            !is_blamed
        );
        assert_eq!(incident.statement.is_some(), is_blamed);
        for blame in [LOOKUP, "a long time to apply", "for a transaction"] {
            assert_eq!(incident.timeline.iter().any(|line| line.text.contains(blame)), is_blamed);
        }
    }
}

#[test]
fn a_condition_is_dated_when_it_began() {
    let mut node = Node::start("a", 0, "boot");
    node.run(10 * MINUTE).suffer_since(link_to("b"), 30 * SECOND, HOUR).run(MINUTE);
    let expected = Period::between(10 * MINUTE - 29 * SECOND, 70 * MINUTE + SECOND);
    assert_eq!(report(&[&node]).incidents[0].period, expected);

    // The headers of later files have the same beginning.
    let files = node.files();
    assert_eq!(read(&files[2..], NIGHT).spans[0].period, expected);
}

#[test]
fn the_work_before_an_overload_does_not_count_as_part_of_it() {
    let mut node = Node::start("a", 0, "boot");
    node.microseconds_per_step = 10_000;
    node.run(10 * MINUTE + 50 * SECOND).suffer_since(Condition::OVERLOADED, 2000, 3 * SECOND);
    let report = report(&[node.run(MINUTE)]);
    assert!(report.incidents[0].statement.as_ref().unwrap().usage.runs < 10);
}

#[test]
fn a_member_that_has_announced_its_shutdown_is_no_incident_while_it_is_down() {
    let mut witness = Node::start("a", 0, "boot");
    witness.run(10 * MINUTE).emit(elected(8, "a", "b"));
    witness.suffer(Condition::MemberStopped { member: "b".to_owned() }, 3 * HOUR);
    let mut latecomer = Node::start("c", HOUR, "boot");
    latecomer.suffer(link_to("b"), 2 * HOUR);
    let without_records = report(&[&witness, &latecomer]);
    assert_eq!(summaries(&without_records), [""; 0]);
    assert!(texts(&without_records.events).contains(&"a could not reach b, which had shut down"));

    // The member's own records decide, also if the link stays broken beyond the period.
    let with_records = |has_stopped| {
        let mut member = Node::start("b", 0, "boot");
        member.run(10 * MINUTE);
        if has_stopped {
            member.emit(STOP);
        }
        let mut reader = Reader::new(NIGHT, true);
        for file in member.files() {
            reader.read(&file.samples, &file.texts);
        }
        let member = MemberRecords::new("b".to_owned(), Ok(reader.finish(false)));
        Report::new(NIGHT, vec![witness.records(), member])
    };
    assert_eq!(summaries(&with_records(true)), [""; 0]);
    assert_eq!(summaries(&with_records(false)), ["b ended abruptly, unless it is still running"]);
}

#[test]
fn the_records_of_one_follower_tell_a_planned_transfer_from_a_forced_one() {
    for (cause, incidents) in [(Cause::Requested, 0), (Cause::Drained, 0), (Cause::DiskStalled, 1)]
    {
        let mut follower = Node::start("c", 0, "boot");
        follower.run(HOUR).emit(Event::Succession { term: 7, cause }).emit(elected(8, "b", "a"));
        let report = report(&[follower.run(MINUTE)]);
        assert_eq!(report.incidents.len(), incidents);
        assert!(!format!("{report:?}").contains("cause unknown"));
    }
}

#[test]
fn a_transfer_that_failed_does_not_excuse_a_later_election() {
    let mut follower = Node::start("c", 0, "boot");
    follower.run(HOUR).emit(Event::Succession { term: 7, cause: Cause::Requested });
    follower.run(20_000).emit(elected(8, "b", "a"));
    assert_eq!(report(&[follower.run(MINUTE)]).incidents.len(), 1);
}

#[test]
fn the_run_of_a_release_without_records_is_no_shutdown_and_hides_no_abrupt_end() {
    let gaps = |has_stopped| {
        let mut node = Node::start("a", 0, "boot");
        node.run(10 * MINUTE);
        if has_stopped {
            node.emit(STOP);
        }
        let next = Node::start_after(Some(11 * MINUTE), "a", HOUR, "boot");
        let gaps = read(&[node.files(), next.files()].concat(), NIGHT).gaps;
        gaps.iter().map(|gap| (gap.reason, gap.period.until_ms)).collect::<Vec<_>>()
    };
    assert_eq!(gaps(true), [(GapReason::Unrecorded, HOUR)]);
    assert_eq!(gaps(false), [(GapReason::AbruptEnd, 11 * MINUTE), (GapReason::Unrecorded, HOUR)]);
}

#[test]
fn a_large_migration_does_not_bury_other_events() {
    let mut node = Node::start("a", 0, "boot");
    for number in 0..30 {
        drop_index(node.run(SECOND), &format!("t{number}"));
    }
    let report = report(&[node.run(MINUTE)]);
    let last = "20 more changes of the schema; see rqctl history --schema";
    assert_eq!(texts(&report.events).last(), Some(&last));
}

#[test]
fn a_statement_that_waited_for_a_paused_process_is_not_blamed() {
    let mut node = Node::start("a", 0, "boot");
    node.run(MINUTE).emit(Event::Pause { duration_ms: 8000 });
    let report = report(&[node.emit(Event::SlowStatement { duration_ms: 8400 }).run(MINUTE)]);
    assert_eq!(summaries(&report), ["the process of a did not run for 8.0 s"]);
    assert!(!format!("{:?}", report.incidents).contains("statement took"), "{report:?}");
}

#[test]
fn skew_and_a_short_pause_are_mentioned_but_are_no_incident() {
    let mut node = Node::start("a", 0, "boot");
    node.run(MINUTE).suffer(Condition::ClockSkew { member: "b".to_owned() }, HOUR);
    let report = report(&[node.emit(Event::Pause { duration_ms: 5000 })]);
    assert_eq!(summaries(&report), [""; 0]);
    let expected = [
        "the clocks of a and b differed by more than a second",
        "the process of a did not run for 5.0 s",
    ];
    assert_eq!(texts(&report.events)[1..], expected);
}

#[test]
fn a_period_that_ends_now_includes_the_sample_that_its_request_takes() {
    let mut node = Node::start("a", 0, "boot");
    let files = node.run(MINUTE).files();
    for (until_ms, requests) in [(MINUTE - 200, 600.0), (MINUTE - 9000, 500.0)] {
        let series = read(&files, Period::between(0, until_ms)).series;
        assert_eq!(series.values().flatten().sum::<f64>(), requests);
    }
}

#[test]
fn a_run_of_failed_logins_is_an_event_and_a_typing_error_is_none() {
    let mut node = Node::start("a", 0, "boot");
    node.run(10 * MINUTE).failed_logins += 2.0;
    for pause_ms in [HOUR, MINUTE, MINUTE] {
        node.run(pause_ms).failed_logins += 100.0;
    }

    let report = report(&[node.run(MINUTE)]);
    assert!(report.incidents.is_empty());
    let [_start, line] = &report.events[..] else { panic!("{:?}", report.events) };
    assert_eq!(line.text, "a refused 300 requests with a wrong user name or password");
    assert_eq!((line.time_ms, line.until_ms), (70 * MINUTE, Some(72 * MINUTE + 10 * SECOND)));
}
