//! Finds import cycles among the modules of a crate by scanning its source text.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// The path of a module or item from the crate root, such as `["output", "table"]`.
pub(crate) type ItemPath = Vec<String>;

/// Pairs of an importing and an imported module.
pub(crate) type Imports = BTreeSet<(ItemPath, ItemPath)>;

/// Returns the imports among the files under `src`, ignoring tests and comments.
///
/// A re-export is not an import: using a re-exported item counts as importing the module that defines it.
pub(crate) fn between_files(src: &Path) -> Imports {
    let mut modules = modules(src);
    let mut exports = BTreeMap::new();
    for (module, code) in &mut modules {
        for path in take_exports(code) {
            let alias = [&module[..], &path[path.len() - 1..]].concat();
            exports.insert(alias, absolute(module, &path));
        }
    }
    let defining_module = |mut path: ItemPath| {
        // Follow the re-exports, of which a chain cannot be longer than their number.
        for _ in 0..exports.len() {
            let mut prefixes = (1..=path.len()).map(|length| &path[..length]);
            let alias = prefixes.find(|prefix| !modules.contains_key(*prefix));
            let Some(original) = alias.and_then(|alias| exports.get(alias)) else { break };
            path = original.clone();
        }
        while !modules.contains_key(&path) {
            path.pop();
        }
        path
    };
    let mut imports = Imports::new();
    for (module, code) in &modules {
        let is_child =
            |name: &str| modules.contains_key(&[&module[..], &[name.to_owned()]].concat());
        let is_local = |name: &str| ["crate", "super", "self"].contains(&name) || is_child(name);
        for path in qualified_paths(code).filter(|path| is_local(&path[0])) {
            imports.insert((module.clone(), defining_module(absolute(module, &path))));
        }
    }
    imports.retain(|(from, to)| from != to);
    imports
}

/// Reduces imports to those between the modules at `depth`, where 1 is the top level.
pub(crate) fn at_depth(imports: &Imports, depth: usize) -> Imports {
    let top = |path: &ItemPath| Some(path.get(..depth)?.to_vec());
    let pairs = imports.iter().filter_map(|(from, to)| top(from).zip(top(to)));
    pairs.filter(|(from, to)| from != to).collect()
}

/// Lists the imports that are part of a cycle, or lie between two cycles.
pub(crate) fn in_cycles(mut imports: Imports) -> Vec<String> {
    // An import is in no cycle if nothing imports its source, or its target imports nothing.
    let mut before = Imports::new();
    while before != imports {
        before.clone_from(&imports);
        imports.retain(|(from, to)| {
            before.iter().any(|edge| edge.1 == *from) && before.iter().any(|edge| edge.0 == *to)
        });
    }
    imports.iter().map(|(from, to)| format!("{} -> {}", from.join("::"), to.join("::"))).collect()
}

/// Returns the code of each module under `src`, without its tests and comments.
pub(crate) fn modules(src: &Path) -> BTreeMap<ItemPath, String> {
    let mut modules = BTreeMap::new();
    read_modules(src, &[], &mut modules);
    modules
}

fn read_modules(directory: &Path, parent: &[String], modules: &mut BTreeMap<ItemPath, String>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        if name.starts_with("test") || name == "main" {
            continue;
        }
        let mut module = parent.to_vec();
        module.extend((!["mod", "lib"].contains(&name)).then(|| name.to_owned()));
        if path.is_dir() {
            read_modules(&path, &module, modules);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|line| *line != "mod tests {");
            let code: Vec<_> = lines.filter_map(|line| line.split("//").next()).collect();
            modules.insert(module, code.join("\n"));
        }
    }
}

/// Removes the `pub use` declarations from `code`, and returns the paths that they export.
fn take_exports(code: &mut String) -> Vec<ItemPath> {
    let mut paths = Vec::new();
    for keyword in ["\npub use ", "\npub(crate) use ", "\npub(super) use "] {
        while let Some(start) = code.find(keyword) {
            let end = start + code[start..].find(';').unwrap();
            paths.extend(expand(&code[start + keyword.len()..end]));
            code.replace_range(start..end, "");
        }
    }
    paths
}

/// Returns every path of at least two segments in `code`.
pub(crate) fn qualified_paths(code: &str) -> impl Iterator<Item = ItemPath> {
    let starts = code.match_indices("::").filter_map(|(end, _)| {
        let before = code[..end].trim_end_matches(is_identifier);
        (before.len() < end && !before.ends_with(':')).then_some(before.len())
    });
    starts.flat_map(|start| expand(&code[start..]))
}

/// Parses the path at the start of `text`. A group such as `a::{b::c, d}` yields `a::b::c` and `a::d`.
fn expand(text: &str) -> Vec<ItemPath> {
    let text = text.trim_start();
    let rest = text.trim_start_matches(|c| is_identifier(c) || c == ':');
    let head = &text[..text.len() - rest.len()];
    let prefix: ItemPath =
        head.split(':').filter(|name| !name.is_empty()).map(str::to_owned).collect();
    let Some(group) = rest.strip_prefix('{').filter(|_| head.ends_with("::")) else {
        return if prefix.is_empty() { Vec::new() } else { vec![prefix] };
    };
    let mut depth = 0;
    let members = group.split(';').next().unwrap().split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    members.flat_map(expand).map(|member| [&prefix[..], &member].concat()).collect()
}

/// Resolves a path that is written in `module`.
fn absolute(module: &[String], path: &[String]) -> ItemPath {
    let mut resolved = module.to_vec();
    for name in path {
        match name.as_str() {
            "crate" => resolved.clear(),
            "super" => drop(resolved.pop()),
            "self" => {}
            _ => resolved.push(name.clone()),
        }
    }
    resolved
}

fn is_identifier(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[test]
fn a_cycle_is_found_through_groups_and_re_exports() {
    let src = tempfile::tempdir().unwrap();
    fs::create_dir(src.path().join("a")).unwrap();
    for (file, code) in [
        ("lib.rs", "mod a;\nmod c;\npub use a::{b::B};"),
        ("a/mod.rs", "mod b;"),
        ("a/b.rs", "use crate::{c::{self, C}};"),
        ("c.rs", "// use crate::B;"),
    ] {
        fs::write(src.path().join(file), code).unwrap();
    }
    assert_eq!(in_cycles(between_files(src.path())), [""; 0]);
    fs::write(src.path().join("c.rs"), "fn f(_: super::B) {}").unwrap();
    assert_eq!(in_cycles(between_files(src.path())), ["a::b -> c", "c -> a::b"]);
    assert_eq!(in_cycles(at_depth(&between_files(src.path()), 1)), ["a -> c", "c -> a"]);
}
