//! A recorded zone gives the results of the machine from which it was taken.

use std::process::Command;

use super::*;
use crate::testing::{SplitMix, plain_connection, seed};

/// Set in the child processes, each of which has another zone.
const CHILD: &str = "RQ_TEST_ZONE_CHILD";

#[test]
fn a_recorded_zone_gives_the_results_of_the_c_library() {
    if std::env::var_os(CHILD).is_none() {
        let name = "local_time::tests::a_recorded_zone_gives_the_results_of_the_c_library";
        for zone in [
            "UTC",
            "XYZ-7:30",
            "CET-1CEST,M3.5.0,M10.5.0/3",
            "LHST-10:30LHDT-11,M10.1.0,M4.1.0",
            "America/Sao_Paulo",
            "Pacific/Apia",
            "Africa/Casablanca",
            "no such zone",
        ] {
            let mut child = Command::new(std::env::current_exe().unwrap());
            let output = child.args(["--exact", name]).env(CHILD, "1").env("TZ", zone).output();
            let output = String::from_utf8(output.unwrap().stdout).unwrap();
            assert!(output.contains("1 passed"), "{zone}: {output}");
        }
        return;
    }

    let zone: Zone = Zone::of_machine().to_string().parse().unwrap();
    let local_time = Arc::new(LocalTime::default());
    local_time.set_zone(zone.clone());
    let recorded = plain_connection();
    local_time.attach(&recorded).unwrap();
    let machine = plain_connection();

    // The seconds around each change, and random ones from 1900 to 2100.
    let mut random = SplitMix(seed());
    let around_changes =
        zone.changes.iter().flat_map(|change| [-3600, -1, 0, 3600].map(|step| change.time + step));
    let anywhere = (0..2000).map(|_| (random.next() % 6_300_000_000).cast_signed() - 2_200_000_000);
    let sql = "SELECT datetime(?1, 'unixepoch', 'localtime') || datetime(datetime(?1, 'unixepoch'), 'utc')";
    assert!(!local_time.is_used());
    for time in around_changes.chain(anywhere) {
        let [actual, expected]: [String; 2] = [&recorded, &machine]
            .map(|connection| connection.query_row(sql, [time], |row| row.get(0)).unwrap());
        assert_eq!(actual, expected, "at {time}");
    }
    assert!(local_time.is_used());
}

#[test]
fn zones_that_differ_in_the_past_agree_on_the_coming_year() {
    let day = |number: i64| number * DAY_SECONDS;
    let zone = |text: String| text.parse::<Zone>().unwrap();
    let old_data = zone(format!("0,{}:3600,{}:7200", day(10), day(500)));
    let new_data = zone(format!("3600,{}:7200,{}:0", day(500), day(900)));
    for (now, agree) in [(day(9), false), (day(10) + 5, true), (day(534), true), (day(535), false)]
    {
        let [old, new] = [&old_data, &new_data].map(|zone| zone.coming_year(now * 1000));
        assert_eq!(old == new, agree, "at {now}");
    }
}

#[test]
fn only_an_argument_of_a_date_function_is_a_modifier() {
    for (sql, expected) in [
        ("CREATE TABLE t (a DEFAULT (datetime('now', 'LocalTime')))", true),
        ("CREATE VIEW v AS SELECT strftime('%H', max(a, b) /* ) */, 'utc') FROM t", true),
        ("CREATE TABLE t (a DATETIME(6), zone DEFAULT 'UTC' CHECK (zone IN ('a', 'utc')))", false),
        ("CREATE VIEW v AS SELECT date(coalesce(a, 'utc')), 'localtime' FROM t", false),
    ] {
        assert_eq!(has_modifier(sql), expected, "{sql}");
    }
}

#[test]
fn a_malformed_record_is_refused() {
    assert_eq!("0".parse(), Ok(Zone::default()));
    for text in
        ["", "x", "0,", "0,5", "0,5:1,5:2", "0,5:1,4:2", "999999", "0,1:-9223372036854775808"]
    {
        assert_eq!(text.parse::<Zone>(), Err(MalformedZone), "{text}");
    }
}
