//! The suites of the first tier that span several crates: the structure of the repository, generated files, fuzzing,
//! and a smoke test of the real programs.

#[path = "../support/deadline.rs"]
mod deadline;
#[path = "../support/default_signals.rs"]
mod default_signals;

mod features;
mod frozen;
mod fuzz;
mod generated;
mod imports;
mod layers;
mod manual;
mod notices;
mod smoke;

use std::fs;

/// A file that its tier's `main.rs` does not declare would never be compiled.
#[test]
fn every_suite_belongs_to_a_tier() {
    let root = rq_tests::binaries::tests_root();
    let suites = |directory: &str| -> Vec<String> {
        let entries = fs::read_dir(root.join(directory)).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter_map(|name| name.strip_suffix(".rs").map(str::to_owned)).collect()
    };
    assert_eq!(suites("."), [""; 0], "move these into repo/, e2e/ or external/");
    for tier in ["repo", "e2e", "external"] {
        let main = fs::read_to_string(root.join(tier).join("main.rs")).unwrap();
        for suite in suites(tier).iter().filter(|suite| *suite != "main") {
            assert!(main.contains(&format!("\nmod {suite};\n")), "{tier}/main.rs lacks {suite}");
        }
    }
}
