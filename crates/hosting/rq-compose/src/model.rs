//! The output of `docker compose config`. It stays JSON, so that attributes which this program does not know survive.

use std::{path::Path, time::Duration};

use rq_text::duration::GoDuration;
use serde_json::Value;

/// The members of an object; none for any other value.
pub(crate) fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

pub(crate) fn members_mut(value: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    value.as_object_mut().into_iter().flatten()
}

/// The members of a top-level section. Unlike indexing, this does not create the section.
pub(crate) fn section_mut<'a>(
    model: &'a mut Value,
    name: &str,
) -> impl Iterator<Item = (&'a String, &'a mut Value)> + use<'a> {
    model.get_mut(name).into_iter().flat_map(members_mut)
}

/// The items of an array; none for any other value.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(crate) fn items_mut(value: &mut Value) -> impl Iterator<Item = &mut Value> {
    value.as_array_mut().into_iter().flatten()
}

/// A string; empty for any other value.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn path(value: &Value) -> &Path {
    Path::new(text(value))
}

pub(crate) fn duration(value: &Value) -> Option<Duration> {
    text(value).parse::<GoDuration>().ok()?.to_std()
}

pub(crate) fn remove(object: &mut Value, key: &str) {
    if let Some(members) = object.as_object_mut() {
        members.shift_remove(key);
    }
}

/// Edits all strings within a value, except the keys.
pub(crate) fn edit_strings(value: &mut Value, edit: &impl Fn(&mut String)) {
    match value {
        Value::String(string) => edit(string),
        Value::Array(items) => items.iter_mut().for_each(|item| edit_strings(item, edit)),
        Value::Object(members) => {
            members.values_mut().for_each(|member| edit_strings(member, edit));
        }
        _ => {}
    }
}

/// Formats a value as one line of YAML, in which Compose interpolates nothing.
pub(crate) fn literal(mut value: Value) -> String {
    edit_strings(&mut value, &|string| *string = string.replace('$', "$$"));
    // Unlike JSON, YAML rejects these characters in a string, or reads them as line breaks.
    let needs_escape =
        |character: char| character.is_control() || "\u{2028}\u{2029}\u{feff}".contains(character);
    let mut line = String::new();
    for character in value.to_string().chars() {
        if needs_escape(character) {
            line.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            line.push(character);
        }
    }
    line
}

/// The number of containers of a service.
pub(crate) fn replicas(service: &Value) -> u64 {
    service["scale"].as_u64().or(service["deploy"]["replicas"].as_u64()).unwrap_or(1)
}

/// The directory that a local volume with these driver options binds.
pub(crate) fn bound_device(options: &Value) -> Option<&Path> {
    let is_bind = text(&options["o"]).split(',').any(|option| ["bind", "rbind"].contains(&option));
    is_bind.then(|| path(&options["device"]))
}

/// When a container is started again after it has exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestartPolicy {
    Never,
    /// `always` and `unless-stopped`, which differ only when the engine restarts.
    Always,
    OnFailure {
        /// 0 means no limit.
        attempts: u64,
    },
}

impl RestartPolicy {
    /// As in Compose, `deploy.restart_policy` overrides `restart`, and its delay and window have no effect.
    pub(crate) fn of(service: &Value) -> Self {
        let (policy, short) = (&service["deploy"]["restart_policy"], text(&service["restart"]));
        let (condition, attempts) = match short.split_once(':') {
            _ if policy.is_object() => {
                (text(&policy["condition"]), policy["max_attempts"].as_u64())
            }
            Some((condition, attempts)) => (condition, attempts.parse().ok()),
            None => (short, None),
        };
        match condition {
            "always" | "unless-stopped" | "any" => Self::Always,
            "on-failure" => Self::OnFailure { attempts: attempts.unwrap_or(0) },
            _ => Self::Never,
        }
    }
}
