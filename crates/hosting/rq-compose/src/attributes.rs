//! Finds the attributes that name further images or start further containers, and those among them that rq cannot handle.

use serde_json::Value;

use crate::model::{items, members, text};

/// The top-level keys that start nothing but services. A model runs only if a service names it.
const SECTIONS: [&str; 8] =
    ["name", "version", "services", "networks", "volumes", "secrets", "configs", "models"];
/// The hooks that run in a service's own container, and the hook whose containers rq pins and fences.
const HOOKS: [&str; 3] = ["post_start", "pre_stop", "pre_start"];
/// The attributes whose keys the user chooses, or that have no effect on a host.
const FREE_FORM: [&str; 12] = [
    "annotations",
    "build",
    "depends_on",
    "develop",
    "environment",
    "extra_hosts",
    "labels",
    "networks",
    "options",
    "storage_opt",
    "sysctls",
    "ulimits",
];

/// The images of a service's hooks and mounts, as the model names them.
pub(crate) fn further_images(service: &Value) -> impl Iterator<Item = &str> {
    let mounts = items(&service["volumes"]).filter(|mount| mount["type"] == "image");
    items(&service["pre_start"])
        .filter_map(|hook| hook["image"].as_str())
        .chain(mounts.map(|mount| text(&mount["source"])))
}

/// Names the first attribute whose images rq could not pin, or whose containers rq could not stop with the lease.
pub(crate) fn unhandled(model: &Value) -> Option<String> {
    let section =
        members(model).find(|(key, _)| !SECTIONS.contains(&key.as_str()) && !key.starts_with("x-"));
    section.map(|(key, _)| format!("the section {key}")).or_else(|| {
        members(&model["services"]).find_map(|(name, service)| {
            let (key, _) = members(service).find(|(key, value)| is_unhandled(key, value))?;
            Some(format!("the attribute {key} of the service {name}"))
        })
    })
}

fn is_unhandled(key: &str, value: &Value) -> bool {
    match key {
        "image" | "volumes" => false,
        "provider" | "models" => !value.is_null(),
        // The plan has only the mounts that a hook inherits from its service.
        "pre_start" => {
            items(value).any(|hook| ["volumes", "build"].iter().any(|key| !hook[key].is_null()))
        }
        _ if key.starts_with("pre_") || key.starts_with("post_") => {
            !HOOKS.contains(&key) || names_image(key, value)
        }
        _ => names_image(key, value),
    }
}

fn names_image(key: &str, value: &Value) -> bool {
    !FREE_FORM.contains(&key)
        && !key.starts_with("x-")
        && (key.split('_').any(|word| ["image", "images", "containers"].contains(&word))
            || items(value).any(|item| names_image("", item))
            || members(value).any(|(key, member)| names_image(key, member)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_images_and_containers_are_found() {
        for (key, value, expected) in [
            ("pre_start", json!([{ "image": "tool" }]), false),
            ("post_start", json!([{ "environment": { "image": "a" } }]), false),
            ("volumes", json!([{ "type": "image", "image": { "subpath": "a" } }]), false),
            ("depends_on", json!({ "image": {} }), false),
            ("x-notes", json!({ "image": "a" }), false),
            ("future_limit", json!(1), false),
            ("models", json!({ "chat": null }), true),
            ("provider", json!({ "type": "cloud" }), true),
            ("pre_start", json!([{ "volumes": [{}] }]), true),
            ("pre_stop", json!([{ "image": "tool" }]), true),
            ("post_stop", json!([{ "command": "a" }]), true),
            ("sidecars", json!({ "log": { "image": "tool" } }), true),
        ] {
            let model = json!({ "x-a": 1, "services": { "web": { "image": "web", key: value } } });
            assert_eq!(
                unhandled(&model),
                expected.then(|| format!("the attribute {key} of the service web"))
            );
        }
        assert_eq!(unhandled(&json!({ "jobs": {} })).unwrap(), "the section jobs");
    }
}
