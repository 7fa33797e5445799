//! The architecture of the workspace as tests: allowed dependencies, third-party sources and licenses, and module
//! comments.
//!
//! A new dependency between crates, or a second user of a heavy library, deliberately requires a change to the tables
//! here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use rq_tests::{
    binaries::{tests_root, workspace_root},
    metadata::packages,
};
use serde_json::Value;

use crate::imports;

/// The directories of the command-line tools and their libraries.
const TOOLS: &[&str] = &[
    "bins/rqctl",
    "bins/rqsh",
    "crates/tools/rq-admin",
    "crates/tools/rq-command",
    "crates/tools/rq-import",
    "crates/tools/rq-recovery",
    "crates/tools/rq-terminal",
    "crates/hosting/rq-app",
];

/// The folders of `crates/`. A crate uses only the crates of its own folder and of earlier ones.
const FOLDERS: [&str; 6] = ["base", "engine", "backup", "server", "tools", "hosting"];

/// For each workspace package, the workspace packages that it may depend on.
const EDGES: &[(&str, &[&str])] = &[
    ("xtask", &["rq-tests"]),
    ("dev-features", &["rq-node", "rq-sqlite-source"]),
    ("rq-sql", &[]),
    ("rq-sync", &[]),
    ("rq-resolver", &[]),
    ("rq-text", &[]),
    ("rq-storage", &["rq-text"]),
    ("rq-security", &["rq-sql", "rq-text"]),
    ("rq-api", &["rq-sql", "rq-text"]),
    ("rq-health", &["rq-api", "rq-history", "rq-mount-protocol", "rq-text"]),
    ("rq-compression", &[]),
    ("rq-blob", &["rq-compression", "rq-text"]),
    // `rq-api` and `rq-health` are for the tests of these two.
    ("rq-backup", &["rq-api", "rq-blob", "rq-health", "rq-storage", "rq-text"]),
    ("rq-archive", &["rq-api", "rq-blob", "rq-health", "rq-sqlite", "rq-storage", "rq-text"]),
    ("rq-outbound", &["rq-security", "rq-text"]),
    ("rq-discovery", &["rq-outbound", "rq-text"]),
    ("rq-cdc", &["rq-api", "rq-outbound", "rq-sql", "rq-text"]),
    ("rq-otlp", &["rq-api", "rq-outbound"]),
    ("rq-rows", &["rq-sql", "rq-text"]),
    ("rq-history", &["rq-sql"]),
    ("rq-recorder", &["rq-health", "rq-history", "rq-sql", "rq-text"]),
    ("rq-undo", &["rq-history", "rq-sql"]),
    ("rq-sqlite", &["rq-history", "rq-sql", "rq-text", "rq-sqlite-source", "rq-undo"]),
    ("rq-sqlite-source", &[]),
    ("rq-transport", &["rq-resolver", "rq-security", "rq-text"]),
    (
        "rq-node",
        &[
            "rq-api",
            "rq-compression",
            "rq-health",
            "rq-history",
            "rq-mount-protocol",
            "rq-recorder",
            "rq-sql",
            "rq-sqlite",
            "rq-storage",
            "rq-security",
            "rq-text",
            "rq-transport",
            "rq-undo",
        ],
    ),
    ("rq-hrana", &["rq-api", "rq-sql", "rq-security", "rq-node"]),
    (
        "rq-http",
        &[
            "rq-history",
            "rq-recorder",
            "rq-resolver",
            "rq-mount-protocol",
            "rq-api",
            "rq-health",
            "rq-hrana",
            "rq-sql",
            "rq-security",
            "rq-node",
            "rq-text",
        ],
    ),
    ("rq-client", &["rq-resolver", "rq-api", "rq-security", "rq-sql"]),
    (
        "rqd",
        &[
            "rq-resolver",
            "rq-blob",
            "rq-archive",
            "rq-backup",
            "rq-discovery",
            "rq-health",
            "rq-http",
            "rq-node",
            "rq-cdc",
            "rq-otlp",
            "rq-outbound",
            "rq-security",
            "rq-text",
        ],
    ),
    ("rq-mount-protocol", &[]),
    ("rq-directory", &["rq-client", "rq-mount-protocol"]),
    ("rq-supervisor", &["rq-resolver", "rq-client", "rq-mount-protocol", "rq-text"]),
    ("rq-terminal", &["rq-client", "rq-api", "rq-text"]),
    ("rq-compose", &["rq-supervisor", "rq-terminal", "rq-text"]),
    (
        "rq-directory-host",
        &[
            "rq-client",
            "rq-compose",
            "rq-terminal",
            "rq-directory",
            "rq-mount-protocol",
            "rq-supervisor",
        ],
    ),
    ("rq-mount", &["rq-client", "rq-mount-protocol", "rq-sqlite", "rq-supervisor"]),
    // Imports and recovery do not use each other, so that they compile in parallel.
    (
        "rq-command",
        &[
            "rq-api",
            "rq-blob",
            "rq-client",
            "rq-health",
            "rq-sql",
            "rq-sqlite",
            "rq-terminal",
            "rq-text",
        ],
    ),
    (
        "rq-import",
        &[
            "rq-api",
            "rq-blob",
            "rq-client",
            "rq-command",
            "rq-rows",
            "rq-sql",
            "rq-terminal",
            "rq-text",
        ],
    ),
    (
        "rq-recovery",
        &[
            "rq-api",
            "rq-archive",
            "rq-backup",
            "rq-blob",
            "rq-client",
            "rq-command",
            "rq-health",
            "rq-mount-protocol",
            "rq-outbound",
            "rq-rows",
            "rq-sql",
            "rq-sqlite",
            "rq-terminal",
            "rq-text",
        ],
    ),
    (
        "rq-admin",
        &[
            "rq-api",
            "rq-archive",
            "rq-blob",
            "rq-client",
            "rq-command",
            "rq-health",
            "rq-history",
            "rq-mount-protocol",
            "rq-recorder",
            "rq-recovery",
            "rq-rows",
            "rq-sql",
            "rq-sqlite",
            "rq-storage",
            "rq-terminal",
            "rq-text",
            "rq-undo",
        ],
    ),
    (
        "rq-app",
        &[
            "rq-admin",
            "rq-command",
            "rq-recovery",
            "rq-api",
            "rq-backup",
            "rq-blob",
            "rq-client",
            "rq-compose",
            "rq-directory-host",
            "rq-health",
            "rq-mount",
            "rq-mount-protocol",
            "rq-sql",
            "rq-sqlite",
            "rq-supervisor",
            "rq-terminal",
            "rq-text",
        ],
    ),
    // `rq-sqlite` is for its tests.
    (
        "rqctl",
        &[
            "rq-app",
            "rq-directory-host",
            "rq-mount",
            "rq-supervisor",
            "rq-admin",
            "rq-command",
            "rq-import",
            "rq-recovery",
            "rq-health",
            "rq-blob",
            "rq-terminal",
            "rq-client",
            "rq-api",
            "rq-security",
            "rq-sql",
            "rq-sqlite",
            "rq-text",
        ],
    ),
    (
        "rqsh",
        &[
            "rq-history",
            "rq-admin",
            "rq-command",
            "rq-import",
            "rq-recovery",
            "rq-blob",
            "rq-terminal",
            "rq-client",
            "rq-api",
            "rq-rows",
            "rq-sql",
            "rq-text",
        ],
    ),
    (
        "rq-tests",
        &[
            "rqd",
            "rqctl",
            "rqsh",
            "rq-archive",
            "rq-api",
            "rq-client",
            "rq-discovery",
            "rq-hrana",
            "rq-mount-protocol",
            "rq-node",
            "rq-security",
            "rq-sql",
            "rq-storage",
            "rq-terminal",
        ],
    ),
];

/// Third-party libraries, and the only packages that may depend on them.
const OWNERS: &[(&str, &[&str])] = &[
    ("openraft", &["rq-node"]),
    // The archive's tests write to a database as another program would.
    ("rusqlite", &["rq-sqlite", "rq-node", "rq-archive", "rq-tests"]),
    ("libsqlite3-sys", &["rq-sqlite-source"]),
    ("axum", &["dev-features", "rq-http", "rq-tests", "xtask"]),
    // The tests of backups start a server.
    ("hyper", &["rq-http", "rq-backup", "rq-tests", "xtask"]),
    ("hyper-util", &["rq-http", "rq-backup", "rq-tests", "xtask"]),
    ("tower", &["rq-http"]),
    // rq-blob only selects its TLS features.
    ("reqwest", &["rq-client", "rq-blob", "rq-outbound", "rq-discovery", "rq-cdc", "rq-otlp"]),
    ("hickory-resolver", &["rq-discovery", "rq-tests"]),
    ("object_store", &["rq-blob"]),
    ("openssh-sftp-client", &["rq-blob"]),
    ("age", &["rq-blob"]),
    (
        "clap",
        &[
            "rqd",
            "rqctl",
            "rqsh",
            "rq-admin",
            "rq-command",
            "rq-import",
            "rq-recovery",
            "rq-app",
            "rq-terminal",
            "rq-tests",
            "xtask",
        ],
    ),
    ("fuser", &["rq-directory", "rq-mount"]),
    ("ratatui", &["rqctl"]),
    ("rustyline", &["rqsh"]),
    ("argon2", &["rq-security"]),
    ("x509-cert", &["rq-security"]),
    ("zstd", &["rq-compression", "rq-backup", "rq-node", "rqctl"]),
    ("prost", &["rq-history", "rq-mount-protocol", "rq-node", "rq-otlp", "rq-recorder", "rq-undo"]),
    ("mimalloc", &["rqd", "xtask"]),
    ("goldenscript", &["dev-features", "rq-sql", "rq-sqlite", "rq-storage", "rq-node", "rq-tests"]),
];

/// Crates that have no async runtime and no networking.
const SYNCHRONOUS: &[&str] =
    &["rq-history", "rq-recorder", "rq-sql", "rq-storage", "rq-sqlite", "rq-undo", "rq-api"];

/// The libraries that a synchronous crate must not depend on.
const ASYNCHRONOUS: &[&str] =
    &["tokio", "futures-util", "hyper", "axum", "http", "tower", "socket2"];

/// The allowed licenses. An SPDX expression must have one alternative that uses only these.
const LICENCES: &[&str] = &[
    "0BSD",
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "CC0-1.0",
    "CDLA-Permissive-2.0",
    "ISC",
    "MIT",
    "MIT-0",
    "Unicode-3.0",
    "Unlicense",
    "Zlib",
];

fn crate_folders() -> impl Iterator<Item = PathBuf> {
    FOLDERS.iter().map(|folder| workspace_root().join("crates").join(folder))
}

/// The packages of this workspace.
fn workspace_packages() -> BTreeMap<&'static str, &'static Value> {
    packages()
        .filter(|package| package["source"].is_null())
        .map(|package| (package["name"].as_str().unwrap(), package))
        .collect()
}

/// The dependencies in a package's manifest, including dev and build dependencies.
fn dependencies(package: &'static Value) -> BTreeSet<&'static str> {
    let dependencies = package["dependencies"].as_array().unwrap().iter();
    dependencies.map(|dependency| dependency["name"].as_str().unwrap()).collect()
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let workspace_packages = workspace_packages();
    let known: BTreeSet<_> = EDGES.iter().map(|(name, _)| *name).collect();
    let found: BTreeSet<_> = workspace_packages.keys().copied().collect();
    assert_eq!(found, known, "packages of the workspace and of the table differ");
    for (name, allowed) in EDGES {
        let inner: Vec<_> = dependencies(workspace_packages[name])
            .into_iter()
            .filter(|name| known.contains(name))
            .collect();
        for dependency in inner {
            // Any crate may use rq-sync. A crate depends on itself to enable a feature for its own tests.
            assert!(
                dependency == *name || dependency == "rq-sync" || allowed.contains(&dependency),
                "{name} may not depend on {dependency}"
            );
        }
    }
}

/// The position in [`FOLDERS`] of a package's folder. The programs, the tests and `xtask` follow all folders.
fn folder_rank(name: &str) -> usize {
    crate_folders().position(|folder| folder.join(name).exists()).unwrap_or(FOLDERS.len())
}

#[test]
fn each_folder_uses_only_earlier_folders() {
    for (name, allowed) in EDGES {
        for dependency in *allowed {
            assert!(
                folder_rank(dependency) <= folder_rank(name),
                "{name} uses {dependency}, which is in a later folder"
            );
        }
    }
}

#[test]
fn the_shell_and_the_server_use_no_hosting_crate() {
    for (name, allowed) in EDGES.iter().filter(|(name, _)| ["rqsh", "rqd"].contains(name)) {
        for dependency in *allowed {
            assert!(folder_rank(dependency) < folder_rank("rq-app"), "{name} uses {dependency}");
        }
    }
}

#[test]
fn the_table_of_edges_has_no_cycle() {
    let mut below: BTreeSet<&str> = BTreeSet::new();
    let mut remaining: Vec<_> = EDGES.to_vec();
    while !remaining.is_empty() {
        let before = remaining.len();
        remaining.retain(|(name, allowed)| {
            let ready = allowed.iter().all(|dependency| below.contains(dependency));
            if ready {
                below.insert(name);
            }
            !ready
        });
        assert!(remaining.len() < before, "a cycle among {remaining:?}");
    }
}

#[test]
fn heavy_libraries_have_one_owner() {
    for (name, package) in workspace_packages() {
        for dependency in dependencies(package) {
            let owners = OWNERS.iter().find(|(library, _)| *library == dependency);
            if let Some((_, owners)) = owners {
                assert!(owners.contains(&name), "{name} may not name {dependency}");
            }
        }
    }
}

/// A workspace build unifies Cargo features and `cargo install` of one program does not, so a feature would make the
/// installed program differ from the tested one.
#[test]
fn the_command_line_tools_have_no_cargo_features() {
    let workspace_packages = workspace_packages();
    for name in [
        "rqctl",
        "rqsh",
        "rq-admin",
        "rq-command",
        "rq-import",
        "rq-recovery",
        "rq-app",
        "rq-terminal",
    ] {
        let features = workspace_packages[name]["features"].as_object().unwrap();
        assert!(features.is_empty(), "{name} has the features {features:?}");
    }
}

#[test]
fn synchronous_crates_have_no_async_dependencies() {
    let workspace_packages = workspace_packages();
    for name in SYNCHRONOUS {
        for dependency in dependencies(workspace_packages[name]) {
            assert!(!ASYNCHRONOUS.contains(&dependency), "{name} may not name {dependency}");
        }
    }
}

#[test]
fn all_dependencies_come_from_crates_io() {
    for package in packages() {
        let Some(source) = package["source"].as_str() else { continue };
        let name = &package["name"];
        assert!(
            source.starts_with("registry+") && source.ends_with("/crates.io-index"),
            "{name} comes from {source}"
        );
    }
}

#[test]
fn every_licence_is_allowed() {
    for package in packages() {
        let name = &package["name"];
        let licence = package["license"]
            .as_str()
            .unwrap_or_else(|| panic!("{name} does not state its licence"));
        // Only the build script of the tests' S3 server uses this crate, so no program contains it.
        let is_exempt = name == "colored" && licence == "MPL-2.0";
        assert!(is_exempt || is_allowed(licence), "{name}: {licence}");
    }
}

/// The license file contains both licenses, and Git ignores the data directory of the README's node.
#[test]
fn the_license_file_is_complete_and_node_data_is_ignored() {
    let read = |name: &str| fs::read_to_string(workspace_root().join(name)).unwrap();
    let licence = read("LICENSE");
    for sentence in [
        "MIT License",
        "Permission is hereby granted",
        "Apache License",
        "END OF TERMS AND CONDITIONS",
    ] {
        assert!(licence.contains(sentence), "LICENSE lacks {sentence:?}");
    }
    for (name, package) in workspace_packages() {
        assert_eq!(package["license"], "MIT OR Apache-2.0", "{name}");
    }
    // The README starts its node inside the checkout.
    assert!(read("README.md").contains("./rq-data") && read(".gitignore").contains("/rq-data\n"));
}

fn is_allowed(expression: &str) -> bool {
    let expression = expression.replace('/', " OR ").replace(['(', ')'], "");
    // Parentheses are dropped, so AND binds more tightly than OR. An SPDX expression is accepted if every license of
    // one alternative is allowed.
    expression.split(" OR ").any(|alternative| {
        alternative.split(" AND ").all(|licence| LICENCES.contains(&licence.trim()))
    })
}

#[test]
fn manifests_are_complete() {
    for (name, package) in workspace_packages() {
        for key in ["description", "license"] {
            assert!(package[key].is_string(), "{name} lacks {key}");
        }
        let manifest = fs::read_to_string(package["manifest_path"].as_str().unwrap()).unwrap();
        assert!(manifest.contains("[lints]\nworkspace = true"), "{name} has lints of its own");
        assert!(!manifest.contains("path = \"../"), "{name} names a crate by its path");
    }
}

/// Every Rust file of the workspace.
fn sources() -> Vec<PathBuf> {
    let mut files = Vec::new();
    for folder in ["bins", "crates", "tests"] {
        collect(&workspace_root().join(folder), &mut files);
    }
    assert!(files.len() > 50, "the sources were not found");
    files
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

#[test]
fn top_level_modules_import_each_other_without_a_cycle() {
    for name in ["crates/engine/rq-sqlite"].iter().chain(TOOLS) {
        let edges = imports::at_depth(&imports_of(name), 1);
        assert_eq!(imports::in_cycles(edges), [""; 0], "{name} has an import cycle");
    }
}

#[test]
fn each_layer_of_the_node_uses_only_lower_layers() {
    // `fuzzing` exports the decoders of all layers to tests.
    let layers = ["base", "state_machine", "replication", "serving", "control", "api", "fuzzing"];
    let rank = |module: &str| {
        let rank = layers.iter().position(|layer| *layer == module);
        rank.unwrap_or_else(|| panic!("the module {module} of rq-node is in no layer"))
    };
    let edges = imports_of("crates/server/rq-node");
    for (from, to) in imports::at_depth(&edges, 1) {
        assert!(rank(&from[0]) > rank(&to[0]), "{from:?} may not use {to:?}");
    }
    // The parts of `hosting` count separately: writes call its hooks, and its mounts and directories use writes.
    let ungroup =
        |path: imports::ItemPath| path.into_iter().filter(|name| name != "hosting").collect();
    let edges = edges.into_iter().map(|(from, to)| (ungroup(from), ungroup(to))).collect();
    assert_eq!(imports::in_cycles(imports::at_depth(&edges, 2)), [""; 0]);
}

/// Lists the imports by which the core of `rq-node` bypasses the interface of hosting.
fn bypasses_of_hosting(edges: &imports::Imports) -> Vec<String> {
    // The modules that define `Hosting` and `WriteHooks`.
    let interface = ["serving::hosting", "serving::hosting::write_hooks"];
    let mut bypasses = Vec::new();
    for (from, to) in edges {
        let (from, to) = (from.join("::"), to.join("::"));
        // The node's entry points for hosting take and return its types.
        let is_core = !from.starts_with("serving::hosting") && from != "api::node::hosting";
        if is_core && to.starts_with("serving::hosting") && !interface.contains(&to.as_str()) {
            bypasses.push(format!("{from} -> {to}"));
        }
    }
    bypasses
}

#[test]
fn the_core_of_the_node_uses_only_the_interface_of_hosting() {
    assert_eq!(bypasses_of_hosting(&imports_of("crates/server/rq-node")), [""; 0]);
    // While the submodules are private, the compiler rejects the paths that the scan could miss.
    let path = workspace_root().join("crates/server/rq-node/src/serving/hosting/mod.rs");
    for line in fs::read_to_string(path).unwrap().lines() {
        assert!(!(line.starts_with("pub") && line.contains(" mod ")), "hosting has {line}");
    }
}

#[test]
fn a_bypass_of_hosting_is_found_through_a_re_export() {
    let src = tempfile::tempdir().unwrap();
    fs::create_dir_all(src.path().join("serving/hosting")).unwrap();
    for (file, code) in [
        ("lib.rs", "mod serving;"),
        ("serving/mod.rs", "mod hosting;\nmod read;\nmod write;"),
        ("serving/hosting/mod.rs", "mod leases;\npub(crate) use self::leases::LeaseTable;"),
        ("serving/hosting/leases.rs", "struct LeaseTable;"),
        ("serving/read.rs", "use crate::serving::hosting::Hosting;"),
        ("serving/write.rs", "use crate::serving::hosting::LeaseTable;"),
    ] {
        fs::write(src.path().join(file), code).unwrap();
    }
    let bypasses = bypasses_of_hosting(&imports::between_files(src.path()));
    assert_eq!(bypasses, ["serving::write -> serving::hosting::leases"]);
}

#[test]
fn the_simulator_uses_no_scenario() {
    let mut files = Vec::new();
    collect(&workspace_root().join("crates/server/rq-node/src/testing/simulator"), &mut files);
    for path in files {
        assert!(!fs::read_to_string(&path).unwrap().contains("scenarios::"), "{}", path.display());
    }
}

#[test]
fn the_files_of_the_command_line_tools_import_each_other_without_a_cycle() {
    for name in TOOLS {
        assert_eq!(imports::in_cycles(imports_of(name)), [""; 0], "{name} has an import cycle");
    }
}

fn imports_of(package_directory: &str) -> imports::Imports {
    let edges = imports::between_files(&workspace_root().join(package_directory).join("src"));
    assert!(edges.len() > 10, "the imports of {package_directory} were not found");
    edges
}

#[test]
fn every_file_starts_with_a_module_comment() {
    for path in sources() {
        let text = fs::read_to_string(&path).unwrap();
        let first = text.lines().next().unwrap_or_default();
        // Require at least two words.
        let says = first.strip_prefix("//! ").is_some_and(|words| words.split(' ').count() >= 2);
        assert!(says, "{} begins with {first:?}", path.display());
    }
}

#[test]
fn no_test_is_switched_off() {
    // Split in two, so that this file passes the check.
    let marks = [concat!("#[", "ignore"), concat!("todo", "!("), concat!("unimplemented", "!(")];
    for path in sources() {
        let text = fs::read_to_string(&path).unwrap();
        for mark in marks {
            assert!(!text.contains(mark), "{} contains {mark}", path.display());
        }
    }
}

fn readme_of(folder: &Path) -> String {
    fs::read_to_string(folder.join("README.md")).unwrap()
}

#[test]
fn the_map_shows_every_crate() {
    let others = ["crates", "bins"].map(|name| readme_of(&workspace_root().join(name))).concat();
    let pages: Vec<_> = crate_folders().map(|folder| readme_of(&folder)).chain([others]).collect();
    let map = pages.concat();
    for name in workspace_packages().keys() {
        let is_listed = pages[folder_rank(name)].contains(&format!("`{name}`"));
        assert!(is_listed, "the README of its folder does not mention `{name}`");
    }
    let is_name = |word: &&str| {
        let mut letters = word.strip_prefix("rq-").unwrap_or_default().chars();
        !word.ends_with('-')
            && word.starts_with("rq-")
            && letters.all(|letter| letter.is_ascii_lowercase())
    };
    for word in map.split('`').filter(is_name) {
        let exists = workspace_packages().contains_key(word);
        assert!(exists, "a README mentions {word}, which does not exist");
    }
}

/// The directories whose code may read the system clock through jiff. None of them applies an entry, or runs in the
/// simulation of a node.
const READERS_OF_THE_CLOCK: &[&str] = &[
    "bins",
    "crates/backup/rq-archive",
    "crates/backup/rq-backup",
    "crates/backup/rq-blob",
    "crates/base/rq-health",
    "crates/hosting/rq-app",
    "crates/server/rq-discovery",
    "crates/server/rq-http",
    "crates/server/rq-otlp",
    "crates/tools",
    "crates/xtask",
    "tests",
];

/// `.clippy.toml` bans only the standard library's clock. To list jiff's there, each of these crates would have to
/// allow the lint, and with it all other banned methods.
#[test]
fn only_the_outer_crates_read_the_clock_of_jiff() {
    let may_read = |path: &Path| {
        READERS_OF_THE_CLOCK.iter().any(|folder| path.starts_with(workspace_root().join(folder)))
    };
    for path in sources().into_iter().filter(|path| !may_read(path)) {
        let code = fs::read_to_string(&path).unwrap();
        for clock in ["Timestamp::now", "ZonedDateTime::now"] {
            assert!(!code.contains(clock), "{} must get the time as an argument", path.display());
        }
    }
}

#[test]
fn each_invariant_names_code_that_enforces_it() {
    let pages: Vec<_> = crate_folders().map(|folder| readme_of(&folder)).collect();
    let sections = pages
        .iter()
        .map(|page| page.split("\n## ").find(|section| section.starts_with("Invariants")).unwrap());
    let code: String = sources().iter().map(|path| fs::read_to_string(path).unwrap()).collect();
    for invariant in sections.flat_map(|section| section.split("\n- ").skip(1)) {
        let (_, means) = invariant.split_once("Enforced by").expect(invariant);
        for name in means.split('`').skip(1).step_by(2) {
            let is_file = crate_folders().any(|folder| folder.join(name).exists());
            assert!(
                is_file || name.split("::").all(|part| code.contains(part)),
                "{name} does not exist"
            );
        }
    }
}

#[test]
fn crates_are_named_after_their_directories() {
    let mut folders = BTreeSet::new();
    for parent in crate_folders().chain(["crates", "bins"].map(|name| workspace_root().join(name)))
    {
        for entry in fs::read_dir(parent).unwrap() {
            let path = entry.unwrap().path();
            if path.join("Cargo.toml").exists() {
                folders.insert(path.file_name().unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    let mut names: BTreeSet<_> =
        workspace_packages().keys().map(|name| (*name).to_owned()).collect();
    names.remove("rq-tests");
    assert_eq!(folders, names, "a crate is named as its folder");
    assert!(tests_root().ends_with("tests"));
}
