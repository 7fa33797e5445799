//! Fixes of faults in SQLite 3.55.0. `src/c/fixes.h` and `src/c/fixes.c` have the code that they call.
//!
//! A fix of a result, and any other that can change the effect, the steps or the pages of an entry,
//! applies from rules 12 on. A fix of a crash or of undefined behavior applies under all rules.
//!
//! No fix may depend on the rules while the schema is parsed, or change the size of a structure:
//! connections keep their schema when the rules change, and allocations count against an entry's limit.
//!
//! The build fails if a function or a text is not found. `tests/apply/fixes` has the cases.

mod crashes;
mod full_text;
mod planner;
mod statements;
mod values;

use std::{collections::HashMap, ops::Range};

/// A change to one function or structure. Its text must occur there exactly once.
struct Fix {
    definition: &'static str,
    text: &'static str,
    placement: Placement,
    code: &'static str,
}

/// Where the code of a fix goes, relative to its text.
enum Placement {
    Before,
    After,
    Instead,
}

const fn before(definition: &'static str, text: &'static str, code: &'static str) -> Fix {
    Fix { definition, text, placement: Placement::Before, code }
}

const fn after(definition: &'static str, text: &'static str, code: &'static str) -> Fix {
    Fix { definition, text, placement: Placement::After, code }
}

const fn replace(definition: &'static str, text: &'static str, code: &'static str) -> Fix {
    Fix { definition, text, placement: Placement::Instead, code }
}

/// Applies all fixes to the amalgamation. Line numbers are preserved.
pub(crate) fn apply(source: &str) -> String {
    let definitions = definitions(source);
    let fixes =
        [planner::FIXES, statements::FIXES, values::FIXES, full_text::FIXES, crashes::FIXES];
    let mut edits: Vec<_> = fixes
        .into_iter()
        .flatten()
        .map(|fix| (fix.locate(source, &definitions), fix.code))
        .collect();
    edits.sort_by_key(|(range, _)| (range.start, range.end));

    let mut fixed = String::with_capacity(source.len());
    let mut copied = 0;
    for (range, code) in edits {
        fixed.extend([&source[copied..range.start], " ", code, " "]);
        copied = range.end;
    }
    fixed + &source[copied..]
}

impl Fix {
    /// The part of the source that the code replaces. It is empty for an insertion.
    fn locate(&self, source: &str, definitions: &Definitions<'_>) -> Range<usize> {
        let Self { definition, text, .. } = self;
        let mut offsets = Vec::new();
        for range in definitions.get(definition).into_iter().flatten() {
            let matches = source[range.clone()].match_indices(text);
            offsets.extend(matches.map(|(offset, _)| range.start + offset));
        }
        let [start] = offsets[..] else {
            panic!("{definition} must contain `{text}` once, not {} times", offsets.len())
        };

        let end = start + text.len();
        match self.placement {
            Placement::Before => start..start,
            Placement::After => end..end,
            Placement::Instead => start..end,
        }
    }
}

/// For each name of a function or structure, the parts of the source that declare or define it.
type Definitions<'a> = HashMap<&'a str, Vec<Range<usize>>>;

/// Divides the source at each line that begins a function or a structure.
fn definitions(source: &str) -> Definitions<'_> {
    let mut definitions = Definitions::new();
    let mut current = ("", 0);
    let mut offset = 0;
    for line in source.split_inclusive('\n') {
        if let Some(name) = defined_name(line) {
            definitions.entry(current.0).or_default().push(current.1..offset);
            current = (name, offset);
        }
        offset += line.len();
    }
    definitions
}

/// The name of the function or structure that begins in this line, if one does.
fn defined_name(line: &str) -> Option<&str> {
    if let Some(rest) = line.strip_prefix("struct ") {
        return rest.strip_suffix(" {\n");
    }
    if !line.starts_with("static ") && !line.starts_with("SQLITE_") {
        return None;
    }
    let (head, _) = line.split_once('(')?;
    head.rsplit([' ', '*']).next()
}
