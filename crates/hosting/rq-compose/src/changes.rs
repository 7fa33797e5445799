//! Compares deployments. The descriptions name attributes, but never their values.

use std::{collections::BTreeSet, path::Path};

use serde_json::{Value, json};

use crate::{
    images::{self, Pins},
    model::members,
    project::Project,
};

/// Compares a deployed project with the one that this host's Compose has just resolved in `directory`.
pub(crate) fn of_project(deployed: &Project, resolved: &Project, directory: &Path) -> Vec<String> {
    let lines = compare(deployed, resolved);
    if lines.is_empty() {
        return lines;
    }
    deployed.reprinted(directory).map_or(lines, |reprinted| compare(&reprinted, resolved))
}

fn compare(old: &Project, new: &Project) -> Vec<String> {
    let mut lines = Vec::new();
    for kind in ["service", "network", "volume", "secret", "config"] {
        let [before, after] = [old, new].map(|project| &project.model[format!("{kind}s")]);
        for name in changed_keys(before, after) {
            lines.push(match (&before[name], &after[name]) {
                (Value::Null, _) => format!("{kind} {name}: added"),
                (_, Value::Null) => format!("{kind} {name}: removed"),
                (before, after) => {
                    format!("{kind} {name}: changed {}", changed_keys(before, after).join(", "))
                }
            });
        }
    }
    for name in changed_keys(&json!(old.variables), &json!(new.variables)) {
        lines.push(format!("variable {name}: changed"));
    }
    for (what, before, after) in
        [("profiles", &old.profiles, &new.profiles), ("Compose files", &old.files, &new.files)]
    {
        if before != after {
            lines.push(format!(
                "{what}: [{}] instead of [{}]",
                after.join(", "),
                before.join(", ")
            ));
        }
    }
    lines
}

pub(crate) fn of_images<'a>(old: &'a Pins, new: &'a Pins) -> impl Iterator<Item = String> {
    new.iter().filter_map(|(key, after)| {
        let service = images::service_of(key);
        if service != key && old.values().all(|before| before.tag != after.tag) {
            return Some(format!("service {service}: pinned {} ({})", after.tag, after.short_id()));
        }
        let before = old.get(key).filter(|before| before.id != after.id)?;
        Some(format!(
            "service {service}: image {} ({}) instead of {} ({})",
            after.tag,
            after.short_id(),
            before.tag,
            before.short_id()
        ))
    })
}

fn changed_keys<'a>(before: &'a Value, after: &'a Value) -> Vec<&'a str> {
    let keys: BTreeSet<_> =
        members(before).chain(members(after)).map(|(key, _)| key.as_str()).collect();
    keys.into_iter().filter(|key| differ(&before[key], &after[key])).collect()
}

/// Ignores the defaults that only some versions of Compose print, because hosts may have different versions.
fn differ(before: &Value, after: &Value) -> bool {
    without_defaults(before.clone()) != without_defaults(after.clone())
}

fn without_defaults(value: Value) -> Value {
    const OPTIONAL: [&str; 7] =
        ["bind", "volume", "ipam", "resources", "placement", "environment", "deploy"];
    match value {
        Value::Array(items) => items.into_iter().map(without_defaults).collect(),
        Value::Object(members) => members
            .into_iter()
            .map(|(key, member)| (key, without_defaults(member)))
            .filter(|(key, member)| {
                key != "create_host_path"
                    && !(key == "count" && *member == -1)
                    && !(OPTIONAL.contains(&key.as_str()) && *member == json!({}))
            })
            .collect(),
        other => other,
    }
}
