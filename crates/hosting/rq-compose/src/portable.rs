//! Rewrites the output of `docker compose config` in a form that every supported Compose reads with the same meaning.
//!
//! The output is not always valid input, even for the version that has printed it.

use serde_json::{Value, json};

use crate::model::{items_mut, members, members_mut, section_mut, text};

/// Rewrites a model. A second call changes nothing.
pub(crate) fn rewrite(model: &mut Value) {
    for (_, service) in section_mut(model, "services") {
        rewrite_container(service);
    }
}

/// Spells out `create_host_path`, whose absence means true in the output of some versions and false in that of others.
pub(crate) fn state_bind_defaults(model: &mut Value, creates_host_path: bool) {
    for (_, service) in section_mut(model, "services") {
        let mounts = service.get_mut("volumes").into_iter().flat_map(items_mut);
        for options in mounts.filter_map(|mount| mount.get_mut("bind")?.as_object_mut()) {
            options.entry("create_host_path").or_insert(json!(creates_host_path));
        }
    }
}

/// Rewrites a service, a build section or a hook.
fn rewrite_container(container: &mut Value) {
    for (key, value) in members_mut(container) {
        match key.as_str() {
            "build" => rewrite_container(value),
            "pre_start" => items_mut(value).for_each(rewrite_container),
            "devices" => items_mut(value).for_each(rewrite_device),
            "secrets" | "configs" => {
                items_mut(value).filter_map(|file| file.get_mut("mode")).for_each(rewrite_mode);
            }
            "ulimits" => members_mut(value).for_each(|(_, limit)| rewrite_limit(limit)),
            "blkio_config" => members_mut(value)
                .flat_map(|(_, devices)| items_mut(devices))
                .for_each(lowercase_keys),
            // Compose reads a negative size only as a number.
            "mem_limit" | "mem_reservation" | "mem_swappiness" | "memswap_limit" | "shm_size"
                if *value == "-1" =>
            {
                *value = json!(-1);
            }
            _ => {}
        }
    }
}

/// Older versions know only the short syntax.
fn rewrite_device(device: &mut Value) {
    let parts: Vec<_> = match device.as_str() {
        Some(short) => short.split(':').collect(),
        None => ["source", "target", "permissions"].map(|key| text(&device[key])).into(),
    };
    let part = |index: usize| parts.get(index).copied().filter(|part| !part.is_empty());
    let Some(source) = part(0).filter(|_| parts.iter().all(|part| !part.contains(':'))) else {
        return;
    };
    *device = match (part(1).unwrap_or(source), part(2).unwrap_or("rwm")) {
        (target, "rwm") if target == source => json!(source),
        (target, permissions) => json!(format!("{source}:{target}:{permissions}")),
    };
}

/// Newer versions print an octal string, which older ones read as a decimal number.
fn rewrite_mode(mode: &mut Value) {
    if let Ok(number) = u32::from_str_radix(text(mode), 8) {
        *mode = json!(number);
    }
}

/// The output omits a limit of 0.
fn rewrite_limit(limit: &mut Value) {
    if let Some(limits) = limit.as_object_mut() {
        for key in ["soft", "hard"] {
            limits.entry(key).or_insert(json!(0));
        }
    }
}

fn lowercase_keys(object: &mut Value) {
    *object = members(object).map(|(key, value)| (key.to_lowercase(), value.clone())).collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_each_version_becomes_the_same_input() {
        let device =
            |source, target| json!([{ "source": source, "target": target, "permissions": "rwm" }]);
        for (key, printed, expected) in [
            ("devices", device("/dev/a", "/dev/b"), json!(["/dev/a:/dev/b:rwm"])),
            ("devices", json!(["/dev/a:/dev/b"]), json!(["/dev/a:/dev/b:rwm"])),
            ("devices", device("vendor/gpu=all", "vendor/gpu=all"), json!(["vendor/gpu=all"])),
            ("devices", device("/dev/pci-0:1", "/dev/b"), device("/dev/pci-0:1", "/dev/b")),
            ("secrets", json!([{ "mode": "0400" }, {}]), json!([{ "mode": 256 }, {}])),
            ("configs", json!([{ "mode": "0440" }]), json!([{ "mode": 288 }])),
            (
                "ulimits",
                json!({ "a": { "hard": 5 }, "b": -1 }),
                json!({ "a": { "soft": 0, "hard": 5 }, "b": -1 }),
            ),
            (
                "build",
                json!({ "ulimits": { "a": {} } }),
                json!({ "ulimits": { "a": { "soft": 0, "hard": 0 } } }),
            ),
            ("memswap_limit", json!("-1"), json!(-1)),
            (
                "blkio_config",
                json!({ "weight": 1, "a": [{ "Path": "/A" }] }),
                json!({ "weight": 1, "a": [{ "path": "/A" }] }),
            ),
            ("environment", json!({ "mem_limit": "-1" }), json!({ "mem_limit": "-1" })),
        ] {
            let mut model = json!({ "services": { "web": { key: printed } } });
            for _ in 0..2 {
                rewrite(&mut model);
                assert_eq!(model["services"]["web"][key], expected);
            }
        }
    }
}
