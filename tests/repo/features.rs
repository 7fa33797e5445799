//! README's two commands compile each crate only once.

use std::collections::BTreeSet;

use rq_tests::binaries::cargo;

/// The lines that `cargo tree` prints: a package and its features in each.
pub(crate) fn tree(arguments: &[&str]) -> BTreeSet<String> {
    let mut command = cargo();
    command.args(["tree", "--locked", "--prefix=none", "--color=never", "--format={p} {f}"]);
    let output = command.args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_feature_dev_gives_the_programs_the_features_of_the_tests() {
    let tested = tree(&["--workspace"]);
    let run = tree(&["--features=dev", "--edges=no-dev"]);
    let different: Vec<_> =
        run.difference(&tested).filter(|line| !line.starts_with("dev-features ")).collect();
    assert!(
        different.is_empty(),
        "the tests enable more features of {different:#?}; add the cause to crates/dev-features"
    );
}
