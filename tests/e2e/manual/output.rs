//! Compares the output that a document shows with the output that a command printed.
//!
//! Data must match exactly, except for timestamps. A report for people must match word for word, except for times,
//! durations, hashes, IDs, restore points, free space and the measurements in the table of nodes. A document marks anything
//! else that varies with `…`, which stands for any text within a line or, on a line of its own, for any number of
//! lines.

const PLACEHOLDER: &str = "…";

/// Numbers with at least this many digits are timestamps or sequence numbers, which differ on every run.
const TIMESTAMP_DIGITS: usize = 10;

/// Hashes and IDs have at least this many hexadecimal digits.
const ID_DIGITS: usize = 16;

/// The units of durations and of free space. The examples' own files are smaller, so their sizes are compared.
const VARYING_UNITS: [&str; 5] = ["µs", "ms", "s", "GB", "TB"];

/// Whether `shown` is what `command` printed.
pub(super) fn matches(command: &str, shown: &str, printed: &str) -> bool {
    if !prints_a_report(command) {
        return without_timestamps(shown) == without_timestamps(printed);
    }
    let lines = |text: &str| text.lines().map(normalize).collect::<Vec<_>>();
    let shown: Vec<_> = lines(shown).iter().map(|line| without_measurements(line)).collect();
    lines_match(&shown, &lines(printed))
}

/// Replaces the measurements in a node's row of `rqctl status` with the placeholder.
fn without_measurements(line: &str) -> String {
    match line.split(' ').collect::<Vec<_>>()[..] {
        [node, role, "rq", version, _, .., address] if address.starts_with("http") => {
            format!("{node} {role} rq {version} {PLACEHOLDER} {address}")
        }
        _ => line.to_owned(),
    }
}

/// Whether the command prints text for people: an error, or the default output of `rqctl`.
fn prints_a_report(command: &str) -> bool {
    let is_data =
        command.starts_with("rqctl api ") || command.contains(" -o ") && !command.contains("$(");
    let is_rqctl = command.starts_with("rqctl ") || command.contains(" sudo rqctl ");
    command.contains("|| echo") || is_rqctl && !is_data
}

fn lines_match(shown: &[String], printed: &[String]) -> bool {
    let Some((first, rest)) = shown.split_first() else { return printed.is_empty() };
    if first == PLACEHOLDER {
        return (0..=printed.len()).any(|skipped| lines_match(rest, &printed[skipped..]));
    }
    printed.first().is_some_and(|line| line_matches(first, line))
        && lines_match(rest, &printed[1..])
}

fn line_matches(shown: &str, printed: &str) -> bool {
    let Some((prefix, rest)) = shown.split_once(PLACEHOLDER) else { return shown == printed };
    let Some(tail) = printed.strip_prefix(prefix) else { return false };
    (0..=tail.len()).filter_map(|start| tail.get(start..)).any(|tail| line_matches(rest, tail))
}

/// Masks the values that differ between runs, and removes the padding that depends on their widths.
fn normalize(line: &str) -> String {
    let is_unit = |word: &str| VARYING_UNITS.contains(&word.trim_end_matches(','));
    let mut words = line.split_whitespace().peekable();
    let mut normalized = Vec::new();
    while let Some(word) = words.next() {
        let unit = word.trim_start_matches(|c: char| c.is_ascii_digit() || "+-.".contains(c));
        let is_quantity = word.contains(|c: char| c.is_ascii_digit())
            && (is_unit(unit) || unit.is_empty() && words.next_if(|next| is_unit(next)).is_some());
        normalized.push(if is_quantity { "QUANTITY".to_owned() } else { mask(word) });
    }
    normalized.join(" ")
}

/// Masks a time, a restore point, a hash or an ID in a word.
fn mask(word: &str) -> String {
    let precedes_digit = |marker: &str| {
        word.split(marker).skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    if precedes_digit("T") || precedes_digit("tx") {
        return word.replace(|c: char| c.is_ascii_digit(), "");
    }
    let id = word.split(|c: char| !c.is_ascii_hexdigit()).find(|run| run.len() >= ID_DIGITS);
    id.map_or_else(|| word.to_owned(), |id| word.replace(id, "ID"))
}

fn without_timestamps(text: &str) -> String {
    let numbers = text.split(|c: char| !c.is_ascii_digit());
    let timestamps = numbers.filter(|number| number.len() >= TIMESTAMP_DIGITS);
    timestamps.fold(text.to_owned(), |text, timestamp| text.replacen(timestamp, "TIMESTAMP", 1))
}

#[test]
fn data_matches_exactly_except_for_timestamps() {
    assert!(matches("curl", r#"{"at":1795168800000,"n":2}"#, r#"{"at":1795168899999,"n":2}"#));
    assert!(!matches("curl", r#"{"n":2}"#, r#"{"n":3}"#));
    assert!(!matches("rqctl node list -o name", "1\n2", "1\n2\n3"));
}

#[test]
fn a_report_differs_only_in_varying_values_and_placeholders() {
    for (shown, printed, expected) in [
        ("tx2 of 2026-12-27T00:34:00Z, 1 s old", "tx10 of 2027-01-01T10:00:00Z, 12 s old", true),
        ("--confirm=700680ada7355bf9", "--confirm=1dd4e58de373ea3e", true),
        ("24 GB  -1ms", "1.2 TB +10ms", true),
        ("node … leads", "node 2 leads", true),
        ("a\n…\nd\n…", "a\nb\nc\nd", true),
        ("a … d", "a b\nc d", false),
        ("1 leader rq 0.5.0 7 0 http://a", "1 leader rq 0.5.0 9 1 http://a", true),
        ("1 leader rq 0.5.0 7 0 http://a", "1 follower rq 0.5.0 7 0 http://a", false),
        ("8.2 kB", "37 kB", false),
        ("exit code 6", "exit code 8", false),
        ("ready", "ready\nwarning", false),
        ("ready", "", false),
    ] {
        assert_eq!(matches("rqctl status", shown, printed), expected, "{shown} and {printed}");
    }
}
