//! The file `NOTICES` has the license notices of every crate that is linked into a program.
//!
//! `UPDATE=1 cargo test --workspace --test repo notices` writes the file. The test is in the second
//! tier, because Cargo must download the crates of other platforms.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::{Path, PathBuf},
};

use rq_tests::binaries::{cargo, workspace_root};
use serde_json::Value;

use crate::features::tree;

const TARGETS: [&str; 6] = [
    "x86_64-unknown-linux-gnu",
    "aarch64-unknown-linux-gnu",
    "x86_64-unknown-linux-musl",
    "aarch64-unknown-linux-musl",
    "x86_64-apple-darwin",
    "aarch64-apple-darwin",
];

const INTRODUCTION: &str = "\
Notices of the software that rqd, rqctl and rqsh contain

This file is generated from the license files of each crate. [MIT terms] and
[Apache-2.0 terms] stand for the texts in the license of rq, which accompanies
this file. Where a crate offers a choice, rq does not choose the GPL.

SQLite is in the public domain.

The standard library of Rust: Copyright (c) The Rust Project Contributors.
[MIT terms]

musl, in the archives for Linux: Copyright (c) 2005-2020 Rich Felker, et al.
[MIT terms]
";

/// The texts that rq's own license has too: their placeholder, first words and last words. The
/// Apache license occurs with and without its appendix.
const COMMON_TEXTS: [(&str, &str, &str); 3] = [
    ("[MIT terms]", "Permission is hereby granted", "SOFTWARE."),
    ("[Apache-2.0 terms]", "TERMS AND CONDITIONS FOR USE", "limitations under the License."),
    ("[Apache-2.0 terms]", "TERMS AND CONDITIONS FOR USE", "END OF TERMS AND CONDITIONS"),
];

#[test]
fn tier2_the_notices_cover_every_linked_crate() {
    let own_license = fs::read_to_string(workspace_root().join("LICENSE")).unwrap();
    let mut crates_by_notice = BTreeMap::<String, BTreeSet<String>>::new();
    for package in linked_packages() {
        for notice in notices_of(&package, &own_license) {
            let name = package["name"].as_str().unwrap().to_owned();
            crates_by_notice.entry(notice).or_default().insert(name);
        }
    }
    let mut sections = BTreeSet::new();
    for (notice, crates) in crates_by_notice {
        let names = Vec::from_iter(crates).join("\n");
        sections.insert(format!("\n{}\n{names}\n\n{notice}\n", "=".repeat(80)));
    }
    let expected = INTRODUCTION.to_owned() + &String::from_iter(sections);
    let path = workspace_root().join("crates/server/rq-http/NOTICES");
    if env::var_os("UPDATE").is_some() {
        fs::write(&path, &expected).unwrap();
    }
    let is_current = fs::read_to_string(path).unwrap() == expected;
    assert!(is_current, "run UPDATE=1 cargo test --workspace --test repo notices");
}

fn linked_packages() -> Vec<Value> {
    let mut arguments = vec!["--edges=normal,no-proc-macro"];
    let mut metadata = cargo();
    metadata.args(["metadata", "--format-version=1", "--locked"]);
    for target in TARGETS {
        arguments.extend(["--target", target]);
        metadata.args(["--filter-platform", target]);
    }
    let linked = tree(&arguments);
    let output = metadata.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut packages = metadata["packages"].as_array().unwrap().clone();
    packages.retain(|package| {
        let [name, version] = ["name", "version"].map(|key| package[key].as_str().unwrap());
        let start = format!("{name} v{version} ");
        !package["source"].is_null() && linked.iter().any(|line| line.starts_with(&start))
    });
    packages
}

fn notices_of(package: &Value, own_license: &str) -> Vec<String> {
    let manifest = Path::new(package["manifest_path"].as_str().unwrap());
    let mut notices = Vec::new();
    for path in license_files(manifest.parent().unwrap()) {
        let text = String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
        // The test of the allowed licenses ensures that the GPL is only ever an alternative.
        if !text.trim_start().starts_with("GNU GENERAL PUBLIC LICENSE") {
            notices.push(abbreviate(&text, own_license));
        }
    }
    if notices.is_empty() {
        // The crate was published without its license file, so only its manifest names the holders.
        let [name, license] = ["name", "license"].map(|key| package[key].as_str().unwrap());
        assert!(license.contains("MIT"), "{name} has no text of its license, {license}");
        let authors = package["authors"].as_array().unwrap().iter();
        let names: Vec<_> =
            authors.filter_map(|author| author.as_str()?.split(" <").next()).collect();
        let holders =
            if names.is_empty() { format!("the authors of {name}") } else { names.join(", ") };
        notices.push(format!("Copyright (c) {holders}\n\n[MIT terms]"));
    }
    notices
}

/// Also finds the licenses of bundled C libraries and tables.
fn license_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().to_uppercase();
        let prefixes = ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"];
        if path.is_dir() && !name.starts_with('.') {
            files.extend(license_files(&path));
        } else if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
            files.push(path);
        }
    }
    files
}

/// Replaces the passages that equal those of rq's license word for word.
fn abbreviate(text: &str, own_license: &str) -> String {
    let mut text = text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    for (placeholder, first, last) in COMMON_TEXTS {
        if let Some(theirs) = passage(&text, first, last)
            && let Some(ours) = passage(own_license, first, last)
            && theirs.split_whitespace().eq(ours.split_whitespace())
        {
            text = text.replace(theirs, placeholder);
        }
    }
    text.trim().to_owned()
}

fn passage<'a>(text: &'a str, first: &str, last: &str) -> Option<&'a str> {
    let rest = &text[text.find(first)?..];
    Some(&rest[..rest.find(last)? + last.len()])
}
