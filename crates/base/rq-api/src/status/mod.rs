//! Encodes status documents: `/status` and `/debug/vars`.
//!
//! [`Status`] is the content of `/status`. This module sorts keys by bytes, writes numbers in full precision, and selects
//! parts by a path of keys.

mod document;
mod release;

use serde_json::Value;

pub use self::{document::*, release::Release};
use crate::json;

/// The `/status` text of a node whose log waits for disk space. It stores nothing, so it cannot help form a quorum.
pub const LOG_WAITS: &str = "the log waits for free space on disk";
/// Separates the entry from the reason in the impairment of a node that cannot apply an entry.
pub const NOT_APPLIED: &str = " could not be applied and is tried again: ";

/// The prefix of the impairment of a node with too little free space for writes. It still serves reads.
pub const WRITES_REFUSED: &str = "writes are refused: ";

/// The prefix of an impairment that different versions of SQLite cause.
pub const UPGRADING: &str = "upgrade in progress: ";
/// Like [`UPGRADING`], on a leader.
pub const UPGRADE_BLOCKS_WRITES: &str = "upgrade in progress: writes are ";
/// The prefix of the impairment for a transaction's slow statement. The transaction's ID follows.
pub const SLOW_TRANSACTION: &str = "transaction ";
/// The suffix of that impairment, and of the one for an entry that is taking long to apply.
pub const WRITES_WAIT: &str = ", and later writes wait for it";

/// The prefix of the impairment of a node that was removed from its cluster.
pub const REMOVED: &str = "removed from the cluster at ";
/// The prefix of the impairment of an empty node that has met a member with data.
pub const AWAITS_CLUSTER: &str = "waiting for the existing cluster: ";
/// The prefix of the impairment of a node that has excluded itself from its cluster.
pub const EXCLUDED: &str = "the node takes no part in its cluster any more: ";

/// Encodes a document, or the part of it that `key` selects. Only a whole document is indented.
///
/// `key` is a path of keys joined by dots, or empty for the whole document. A missing key gives `{}`. A path that
/// continues below a value that is not an object gives that value.
pub fn encode(document: &Value, key: &str, pretty: bool) -> Vec<u8> {
    let mut out = Vec::new();
    if key.is_empty() {
        json::write_value(&mut out, document);
        return json::finish(out, pretty);
    }
    match select(document, key) {
        Some(part) => json::write_value(&mut out, part),
        None => out.extend_from_slice(b"{}"),
    }
    out
}

/// The part of a document at a path of keys; `None` if a key is missing.
fn select<'a>(document: &'a Value, key: &str) -> Option<&'a Value> {
    let mut part = document;
    for name in key.split('.') {
        let Value::Object(entries) = part else { break };
        part = entries.get(name)?;
    }
    Some(part)
}

/// Encodes the maps of counters of `/debug/vars`, one a line, sorted by name. A key that is not
/// empty keeps only the map of that name.
pub fn encode_vars<'a>(vars: impl IntoIterator<Item = (&'a str, &'a Value)>, key: &str) -> Vec<u8> {
    let mut wanted: Vec<_> =
        vars.into_iter().filter(|(name, _)| key.is_empty() || *name == key).collect();
    wanted.sort_by_key(|(name, _)| name.as_bytes());
    let mut out = b"{\n".to_vec();
    for (index, (name, value)) in wanted.into_iter().enumerate() {
        if index > 0 {
            out.extend_from_slice(b",\n");
        }
        json::write_string(&mut out, name.as_bytes());
        out.extend_from_slice(b": ");
        json::write_value(&mut out, value);
    }
    out.extend_from_slice(b"\n}\n");
    out
}

/// Formats a size: `512 B`, `4.1 kB`, `83 MB`. Units are decimal, with one decimal place below ten.
pub fn friendly_bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    let mut unit = 0;
    let mut scale: u64 = 1;
    while bytes / scale >= 1000 && unit + 1 < UNITS.len() {
        unit += 1;
        scale *= 1000;
    }
    if unit == 0 {
        return format!("{bytes} B");
    }
    // Tenths, rounded half up; in 128 bits because the sum can exceed 64 bits.
    let tenths = (u128::from(bytes) * 20 + u128::from(scale)) / (u128::from(scale) * 2);
    if tenths < 100 {
        format!("{}.{} {}", tenths / 10, tenths % 10, UNITS[unit])
    } else {
        // Rounded a second time, half to even, to match rqlite's output.
        let (whole, rest) = (tenths / 10, tenths % 10);
        let up = rest > 5 || (rest == 5 && whole % 2 == 1);
        format!("{} {}", whole + u128::from(up), UNITS[unit])
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn text(bytes: Vec<u8>) -> String {
        String::from_utf8(bytes).expect("UTF-8")
    }

    #[test]
    fn paths_select_parts() {
        let document = json!({
            "node": {"uptime": "1s", "start": null},
            "b": [1, {"c": 2}],
            "a": {"z": 18_446_744_073_709_551_615_u64, "y": 1_700_000_000_000_000_001_i64, "x": 1.0, "w": -5},
            "": {"": 7},
        });
        for (key, expected) in [
            ("a", r#"{"w":-5,"x":1,"y":1700000000000000001,"z":18446744073709551615}"#),
            ("a.y", "1700000000000000001"),
            ("a.none", "{}"),
            ("none.a", "{}"),
            ("node.uptime", r#""1s""#),
            ("node.uptime.x.y", r#""1s""#),
            ("node.start", "null"),
            ("b.1", r#"[1,{"c":2}]"#),
            ("A", "{}"),
            ("a.", "{}"),
            (".", "7"),
        ] {
            assert_eq!(text(encode(&document, key, true)), expected, "{key:?}");
        }
        assert!(text(encode(&document, "", false)).starts_with(r#"{"":{"":7},"a":{"w":-5,"#));
        assert!(text(encode(&document, "", true)).starts_with("{\n    \"\": {\n        \"\": 7\n"));
    }

    #[test]
    fn counters_are_framed_one_map_a_line() {
        let (store, http) = (json!({"b": 1, "a": 0}), json!({"n": 2}));
        let vars = [("store", &store), ("http", &http)];
        assert_eq!(
            text(encode_vars(vars, "")),
            "{\n\"http\": {\"n\":2},\n\"store\": {\"a\":0,\"b\":1}\n}\n"
        );
        assert_eq!(text(encode_vars(vars, "http")), "{\n\"http\": {\"n\":2}\n}\n");
        assert_eq!(text(encode_vars(vars, "none")), "{\n\n}\n");
    }

    #[test]
    fn sizes_are_rounded_for_people() {
        for (bytes, friendly) in [
            (0, "0 B"),
            (999, "999 B"),
            (1000, "1.0 kB"),
            (4096, "4.1 kB"),
            (9949, "9.9 kB"),
            (9950, "10 kB"),
            (12_300, "12 kB"),
            (82_854_982, "83 MB"),
            (999_999, "1000 kB"),
            (1_000_000, "1.0 MB"),
            (u64::MAX, "18 EB"),
        ] {
            assert_eq!(friendly_bytes(bytes), friendly, "{bytes}");
        }
    }
}
