//! Reads the names, types and labels of the metrics from the source code. A running node would omit
//! those of the features that it does not use.

use std::collections::BTreeMap;

use super::{Interface, identifiers};

/// Reads the catalog of the metrics, and the code that collects their samples.
pub(super) fn parse(code: &str) -> Interface {
    let mut interface = Interface::default();
    // A row of the catalog begins with a line like `READY: Gauge "rq_ready"`.
    let mut metric_of_constant = BTreeMap::new();
    for line in code.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        if words.len() == 3 && ["Counter", "Gauge", "Histogram"].contains(&words[1]) {
            let metric = words[2].trim_matches('"');
            metric_of_constant.insert(words[0].trim_end_matches(':'), metric);
            interface.offer(&format!("{metric} of type {}", words[1]));
        }
    }
    // A call like `out.add(catalog::APP_STATE, &[name, ("state", state)], true)` has its labels in
    // pairs, some of which an earlier `let` has defined.
    let mut labels_of_variable: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for statement in code.split(';') {
        if let Some((_, arguments)) = statement.split_once(".add(") {
            let metric = identifiers(arguments).find_map(|word| metric_of_constant.get(word));
            let Some(metric) = metric else { continue };
            let mut labels = label_names(arguments);
            for word in identifiers(arguments) {
                labels.extend(labels_of_variable.get(word).cloned().unwrap_or_default());
            }
            for label in labels {
                interface.offer(&format!("{metric}, label {label}"));
            }
        } else if let Some((_, definition)) = statement.rsplit_once("let ") {
            let variable = identifiers(definition).next().unwrap();
            labels_of_variable.insert(variable, label_names(definition));
        }
    }
    interface
}

/// Reads the metrics of `rqctl`. Each is a pair like `("size_bytes", "Size of …")`, and its command
/// adds a prefix and a label.
pub(super) fn parse_tools(code: &str) -> Interface {
    let mut interface = Interface::default();
    // Without white space, the layout of the code does not matter.
    let code: String = code.split_whitespace().collect();
    let mut metrics = Vec::new();
    for pair in code.split("(\"").skip(1) {
        let name = identifiers(pair).next().unwrap();
        let Some(help) = pair[name.len()..].strip_prefix("\",\"") else { continue };
        if help.starts_with(|first: char| first.is_ascii_uppercase() || first.is_ascii_digit()) {
            // Several commands may define the same metric.
            metrics.push(name);
            let count = metrics.iter().filter(|other| **other == name).count();
            interface.offer(&format!("metric {name} (definition {count})"));
        }
    }
    for job in code.split("metric_prefix:\"rq_").skip(1) {
        let (_, label) = job.split_once("label:(\"").unwrap();
        interface.offer(&format!("prefix rq_{}", identifiers(job).next().unwrap()));
        interface.offer(&format!("label {}", identifiers(label).next().unwrap()));
    }
    interface
}

/// Returns the names in pairs like `("state", state)`.
fn label_names(code: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for pair in code.split("(\"").skip(1) {
        if let Some((name, rest)) = pair.split_once('"')
            && rest.starts_with(',')
        {
            names.push(name);
        }
    }
    names
}
