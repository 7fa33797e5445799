//! `-print-config`: renders the effective settings as a configuration file, without secrets.

use std::path::Path;

use clap::{Arg, ArgMatches, parser::ValueSource};
use rq_text::REMOVED;
use serde_json::Value;

use crate::{
    cli,
    goflag::{self, Kind, Switch},
};

/// Renders all settings by topic. Those that have their default are comments. `secrets` are redacted wherever they occur.
pub(crate) fn render(matches: &ArgMatches, data_directory: &Path, secrets: &[String]) -> String {
    let command = cli::command();
    let directory = string(&data_directory.display().to_string(), &[]);
    let mut text = format!("{} = {directory}\n", super::DATA_DIRECTORY);
    for (heading, names) in cli::TOPICS {
        text.push_str(&format!("\n# {heading}\n"));
        for name in names.iter().filter(|name| !cli::COMMAND_LINE_ONLY.contains(name)) {
            let Some(flag) = super::find(&command, name) else { continue };
            let id = flag.get_id().as_str();
            let is_set = matches.value_source(id) == Some(ValueSource::CommandLine);
            let given = matches.get_raw(id).and_then(|mut values| values.next_back());
            let value = value(flag, &given.unwrap_or_default().to_string_lossy(), secrets);
            text.push_str(&format!("{}{name} = {value}\n", if is_set { "" } else { "#" }));
        }
    }
    text
}

fn value(flag: &Arg, text: &str, secrets: &[String]) -> toml::Value {
    let is_webhook = flag.get_long() == Some("cdc-config");
    let typed = match Kind::of(flag) {
        Kind::Bool => text.parse().ok().map(|Switch(switch)| switch.into()),
        Kind::Int | Kind::Uint | Kind::Size => goflag::parse_int(text).ok().map(Into::into),
        // Text that is not valid JSON cannot be searched for secrets.
        Kind::Text if cli::accepts_json(flag) && text.trim_start().starts_with('{') => {
            let mut json = serde_json::from_str(text).ok();
            if is_webhook && let Some(json) = &mut json {
                redact_url_paths(json);
            }
            json.and_then(|json| convert(&json, secrets)).or_else(|| Some(REMOVED.into()))
        }
        Kind::Text if is_webhook => Some(string(&rq_text::without_url_path(text), secrets)),
        Kind::Text if flag.get_long() == Some("heartbeat-url") && !text.is_empty() => {
            Some(REMOVED.into())
        }
        Kind::Text | Kind::Duration => None,
    };
    typed.unwrap_or_else(|| string(text, secrets))
}

/// Redacts the URLs among the values of an object, whatever their keys, which may be misspelled.
fn redact_url_paths(json: &mut Value) {
    for value in json.as_object_mut().into_iter().flat_map(|object| object.values_mut()) {
        if let Value::String(text) = value {
            *text = rq_text::without_url_path(text);
        }
    }
}

/// Converts JSON to TOML, which has no null.
fn convert(json: &Value, secrets: &[String]) -> Option<toml::Value> {
    Some(match json {
        Value::Null => return None,
        Value::Bool(switch) => (*switch).into(),
        Value::Number(number) => {
            number.as_i64().map(Into::into).or_else(|| number.as_f64().map(Into::into))?
        }
        Value::String(text) => string(text, secrets),
        Value::Array(items) => {
            toml::Value::Array(items.iter().filter_map(|item| convert(item, secrets)).collect())
        }
        Value::Object(object) => {
            let entries = object.iter().filter_map(|(key, value)| {
                let is_secret = rq_text::is_secret_key(key);
                Some((
                    key.clone(),
                    if is_secret { REMOVED.into() } else { convert(value, secrets)? },
                ))
            });
            toml::Value::Table(entries.collect())
        }
    })
}

fn string(text: &str, secrets: &[String]) -> toml::Value {
    let secrets = secrets.iter().filter(|secret| !secret.is_empty());
    let text = secrets.fold(text.to_owned(), |text, secret| text.replace(secret, REMOVED));
    rq_text::without_credentials(&text).replace("${", "$${").into()
}
