//! One table per rule of the syntax.

use super::*;

fn parsed(args: &[&str]) -> Cli {
    parse(args.iter().map(OsString::from)).unwrap_or_else(|stop| panic!("{args:?}: {stop:?}"))
}

fn stopped(args: &[&str]) -> ParseStop {
    match parse(args.iter().map(OsString::from)) {
        Ok(_) => panic!("{args:?} was accepted"),
        Err(stop) => stop,
    }
}

fn misuse(args: &[&str]) -> String {
    match stopped(args) {
        ParseStop::Invalid(text) => text,
        ParseStop::Help => panic!("{args:?} asked for help"),
    }
}

#[test]
fn flags_take_one_or_two_dashes_and_a_value_after_equals_or_space() {
    for args in [
        &["-http-addr", "h:1", "d"][..],
        &["--http-addr", "h:1", "d"],
        &["-http-addr=h:1", "d"],
        &["--http-addr=h:1", "d"],
    ] {
        let cli = parsed(args);
        assert_eq!(cli.http.http_addr, "h:1", "{args:?}");
        assert_eq!(cli.args, ["d"], "{args:?}");
    }
    assert_eq!(parsed(&["-http-addr", "-x", "d"]).http.http_addr, "-x", "whatever it looks like");
    assert_eq!(parsed(&["-auth", "--", "d"]).services.auth, "--");
    assert_eq!(parsed(&["-auth=a=b", "d"]).services.auth, "a=b");
    assert_eq!(parsed(&["-auth=", "d"]).services.auth, "");
    assert_eq!(parsed(&["-auth", "", "d"]).services.auth, "");
    assert_eq!(parsed(&["-join", "a,b,c", "d"]).cluster.join, "a,b,c");
}

#[test]
fn booleans_take_a_value_only_after_equals() {
    for word in ["1", "t", "T", "true", "TRUE", "True"] {
        assert!(parsed(&[&format!("-fk={word}"), "d"]).sqlite.fk.0, "{word}");
    }
    for word in ["0", "f", "F", "false", "FALSE", "False"] {
        let cli = parsed(&[&format!("--raft-shutdown-stepdown={word}"), "d"]);
        assert!(!cli.raft.raft_shutdown_stepdown.0, "{word}");
    }
    for word in ["yes", "tRUE", "2", "", " true"] {
        assert_eq!(
            misuse(&[&format!("-fk={word}"), "d"]),
            format!("invalid boolean value {word:?} for -fk: parse error")
        );
    }
    let cli = parsed(&["-fk", "true", "-write-queue-tx"]);
    assert!(cli.sqlite.fk.0 && !cli.queue.write_queue_tx.0);
    assert_eq!(cli.args, ["true", "-write-queue-tx"], "true is the data directory");
}

#[test]
fn numbers_accept_base_prefixes_and_check_their_range() {
    assert_eq!(parsed(&["-raft-snap", "0x10", "d"]).raft.raft_snap, 16);
    assert_eq!(parsed(&["-raft-snap=1_000", "d"]).raft.raft_snap, 1000);
    assert_eq!(parsed(&["-db-max-ro-conns", "-0b11", "d"]).sqlite.db_max_ro_conns, -3);
    for (args, expected) in [
        (&["-raft-snap", "x"][..], r#"invalid value "x" for flag -raft-snap: parse error"#),
        (&["--raft-snap=-1"], r#"invalid value "-1" for flag -raft-snap: parse error"#),
        (&["-raft-snap="], r#"invalid value "" for flag -raft-snap: parse error"#),
        (
            &["-raft-snap", "18446744073709551616"],
            r#"invalid value "18446744073709551616" for flag -raft-snap: value out of range"#,
        ),
        (&["-join-attempts=1.5"], r#"invalid value "1.5" for flag -join-attempts: parse error"#),
    ] {
        assert_eq!(misuse(args), expected);
    }
}

#[test]
fn durations_use_go_syntax() {
    let parse = |text: &str| parsed(&["-raft-snap-int", text, "d"]).raft.raft_snap_int.to_string();
    assert_eq!(parse("1.5h"), "1h30m0s");
    assert_eq!(parse("0"), "0s");
    assert_eq!(parse("-5s"), "-5s");
    for text in ["1w", "5", "x"] {
        assert_eq!(
            misuse(&["-raft-snap-int", text]),
            format!(
                "invalid value {text:?} for flag -raft-snap-int: parse error: expected a duration such as 500ms, 5s or 1h30m"
            )
        );
    }
}

#[test]
fn choices_are_checked() {
    assert_eq!(parsed(&["-log-format=JSON", "d"]).own.log_format, crate::cli::LogFormat::Json);
    assert_eq!(
        misuse(&["-log-format", "xml"]),
        r#"invalid value "xml" for flag -log-format: must be one of text, json"#
    );
}

#[test]
fn the_last_occurrence_of_a_flag_wins() {
    let cli = parsed(&["-fk", "-raft-snap=1", "-fk=false", "--raft-snap", "2", "d"]);
    assert!(!cli.sqlite.fk.0);
    assert_eq!(cli.raft.raft_snap, 2);
}

#[test]
fn flags_end_at_the_first_positional_argument() {
    for (args, expected) in [
        (&["d", "-fk"][..], &["d", "-fk"][..]),
        (&["--", "-fk"], &["-fk"]),
        (&["-", "-fk"], &["-", "-fk"]),
        (&["--", "--", "x"], &["--", "x"]),
        (&["", "-fk"], &["", "-fk"]),
        (&["d", "--"], &["d", "--"]),
        (&["d", "--undefined", "-h"], &["d", "--undefined", "-h"]),
    ] {
        let cli = parsed(args);
        assert_eq!(cli.args, expected, "{args:?}");
        assert!(!cli.sqlite.fk.0, "{args:?}");
    }
}

#[test]
fn the_first_invalid_argument_is_reported() {
    for (args, expected) in [
        (&["-x"][..], "flag provided but not defined: -x"),
        (&["--x=1", "d"], "flag provided but not defined: -x"),
        (&["-raft-timeout", "1s"], "flag provided but not defined: -raft-timeout"),
        (&["-words", "d"], "flag provided but not defined: -words"),
        (&["-FK", "d"], "flag provided but not defined: -FK; did you mean -fk?"),
        (&["-raft", "d"], "flag provided but not defined: -raft; did you mean -raft-addr?"),
        (&["-http-adr"], "flag provided but not defined: -http-adr; did you mean -http-addr?"),
        (&["--node_id"], "flag provided but not defined: -node_id; did you mean -node-id?"),
        (&["-port", "80"], "flag provided but not defined: -port; did you mean -http-addr?"),
        (&["-tls-key"], "flag provided but not defined: -tls-key; did you mean -http-key?"),
        (&["-jion"], "flag provided but not defined: -jion; did you mean -join?"),
        (&["-auth"], "flag needs an argument: -auth"),
        (&["-fk", "--auth"], "flag needs an argument: -auth"),
        (&["---fk"], "bad flag syntax: ---fk"),
        (&["-=x"], "bad flag syntax: -=x"),
        (&["--=x"], "bad flag syntax: --=x"),
        (&["-raft-snap=x", "-x"], "invalid value \"x\" for flag -raft-snap: parse error"),
        (&["-x", "-h"], "flag provided but not defined: -x"),
    ] {
        assert_eq!(misuse(args), expected, "{args:?}");
    }
}

#[test]
fn help_is_asked_for_in_several_ways() {
    for args in [&["-h"][..], &["--h"], &["-help"], &["--help"], &["-fk", "-h", "-x"], &["-h=1"]] {
        assert_eq!(stopped(args), ParseStop::Help, "{args:?}");
    }
}

#[test]
fn only_the_data_directory_may_be_invalid_utf_8() {
    use std::os::unix::ffi::OsStringExt as _;
    let word = |bytes: &[u8]| OsString::from_vec(bytes.to_vec());
    let cli = parse([word(b"/data/\xff")]).unwrap();
    assert_eq!(cli.args, [word(b"/data/\xff")]);
    assert!(matches!(parse([word(b"-\xff")]), Err(ParseStop::Invalid(_))));
    assert!(matches!(parse([word(b"-auth"), word(b"\xff")]), Err(ParseStop::Invalid(_))));
}
