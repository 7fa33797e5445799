//! Reads the status of the previous release and of rqlite, and documents with values of the wrong type.

use serde_json::{Value, json};

use super::Details;
use crate::MemberStatus;

/// Every key that [`Details`] has, as 0.12.0 spells it.
const PREVIOUS_RELEASE: &str = include_str!("details-0.12.0.json");

fn previous_release() -> Value {
    serde_json::from_str(PREVIOUS_RELEASE).unwrap()
}

/// A renamed field would still compile on both sides, but would not read the status of older nodes.
#[test]
fn every_key_of_the_previous_release_is_read_and_written_unchanged() {
    let (details, unreadable) = Details::read(&previous_release());
    assert_eq!(unreadable, [""; 0]);
    assert_eq!(json!(details), previous_release());
    assert_eq!(MemberStatus::read(&previous_release()).unreadable, [""; 0]);
}

#[test]
fn any_value_of_another_type_is_reported() {
    fn pointers(value: &Value, pointer: &str, found: &mut Vec<String>) {
        let children: Vec<(String, &Value)> = match value {
            Value::Object(entries) => entries.iter().map(|(key, it)| (key.clone(), it)).collect(),
            Value::Array(items) => (0..).map(|index| index.to_string()).zip(items).collect(),
            _ => Vec::new(),
        };
        for (key, child) in children {
            pointers(child, &format!("{pointer}/{key}"), found);
        }
        found.push(pointer.to_owned());
    }

    let mut all = Vec::new();
    pointers(&previous_release(), "", &mut all);
    // These hold values of any type.
    all.retain(|pointer| !pointer.starts_with("/disco") && !pointer.starts_with("/setup/limits/"));
    assert!(all.len() > 150, "{}", all.len());

    for pointer in all {
        let mut document = previous_release();
        let value = document.pointer_mut(&pointer).unwrap();
        *value = if value.is_boolean() { json!(7) } else { json!(true) };
        assert_ne!(MemberStatus::read(&document).unreadable, [""; 0], "{pointer}");
    }
}

#[test]
fn rqlite_may_give_the_keys_other_types() {
    let status = MemberStatus::read(&json!({
        "build": { "version": "v10.2.7" },
        "node": { "start_time": "2026-01-02T03:04:05.123456789+01:00" },
        "mux": { "tls": "disabled" },
        "extensions": { "names": null },
        "store": { "raft": { "term": "4", "applied_index": 7 }, "election_timeout": "1s" },
        "cdc": { "stalled_seconds": "none" },
    }));
    assert_eq!((status.applied_index, &status.impairments[..]), (7, &[][..]));
    assert_eq!(status.details.store.unwrap().election_timeout.as_deref(), Some("1s"));
}
