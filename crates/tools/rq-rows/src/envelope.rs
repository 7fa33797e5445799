//! Finds the rows in a JSON file that wraps them in an object, as in `{"data": [...]}`.

use std::io::BufRead;

use crate::{FileError, FileFormat, FormatOptions, reader::ROW_BYTES_MAX};

/// The keys under which web APIs commonly return their rows.
const USUAL_KEYS: [&str; 5] = ["data", "rows", "records", "results", "value"];

/// How many keys of the object are examined, and how many bytes of each.
const KEYS_MAX: usize = 1000;

/// How a column begins in the JSON that pandas writes by default.
const PANDAS_COLUMN: &[u8] = b"{\"0\":";

/// A member of the top-level object.
struct Member {
    key: String,
    /// The offset of its value, and the value's first significant bytes.
    offset: u64,
    start: Vec<u8>,
}

/// The object at the start of a file.
#[derive(Default)]
struct Outline {
    members: Vec<Member>,
    is_multiline: bool,
    is_closed: bool,
    /// Whether more JSON follows it.
    is_followed: bool,
}

/// Points the form at the array of rows, if the file is one object that wraps them. An object on one line may also be a
/// single row, so it needs better evidence.
pub(crate) fn find_rows(
    form: &mut FileFormat,
    source: impl BufRead,
    told: &FormatOptions,
) -> Result<(), FileError> {
    if told.json_key.as_deref() == Some("") || form.is_exact && told.json_key.is_none() {
        return Ok(());
    }
    let outline = outline(source, ROW_BYTES_MAX)?;
    let members = if outline.is_followed { &[][..] } else { &outline.members };
    let arrays: Vec<_> = members
        .iter()
        .filter(|member| matches!(member.start[..], [b'[', b'{' | b']', ..]))
        .collect();
    let names = || arrays.iter().map(|it| format!("{:?}", it.key)).collect::<Vec<_>>().join(", ");
    let chosen = if let Some(key) = &told.json_key {
        let others =
            if arrays.is_empty() { String::new() } else { format!("; it has {}", names()) };
        let reason =
            format!("the file is not one object with an array of objects under {key:?}{others}");
        arrays.iter().find(|member| member.key == *key).ok_or_else(|| FileError::line(1, reason))?
    } else {
        let usual: Vec<_> = arrays.iter().filter(|it| USUAL_KEYS.contains(&&*it.key)).collect();
        let is_column =
            |it: &Member| told.columns.iter().any(|name| name.eq_ignore_ascii_case(&it.key));
        let may_be_row = form.is_named_lines || members.iter().all(is_column);
        let has_rows = usual.iter().any(|it| it.start[1] == b'{');
        if !has_rows && holds_table(members, may_be_row, form.is_named_lines) {
            return Err(FileError::line(1, crate::NOT_OBJECTS));
        }
        match (&arrays[..], &usual[..]) {
            _ if may_be_row && !outline.is_multiline => return Ok(()),
            (_, [only]) => *only,
            ([only], _) if outline.is_multiline || members.len() == 1 => only,
            ([_, ..], _) if outline.is_multiline => {
                let reason = format!("the rows may be under {}: choose with --json-key", names());
                return Err(FileError::line(1, reason));
            }
            ([_, ..], _) if outline.is_closed => {
                form.notes.push(format!(
                    "the object is read as one row; use --json-key to read the rows under {}",
                    names()
                ));
                return Ok(());
            }
            _ => return Ok(()),
        }
    };
    if !outline.is_closed {
        return Err(FileError::line(1, "the object is not closed; the file may be cut off"));
    }
    (form.is_list, form.list_offset) = (true, Some(chosen.offset));
    if told.json_key.is_none() {
        let rest = if members.len() > 1 { ", and the other keys are ignored" } else { "" };
        form.notes.push(format!(
            "the rows are read from the key {:?}{rest}; use --json-key KEY for another, or --json-key '' for one row",
            chosen.key
        ));
    }
    Ok(())
}

/// Whether the members of an object may be a whole table, in a layout other than an array of objects.
fn holds_table(members: &[Member], may_be_row: bool, is_named_lines: bool) -> bool {
    let all_begin = |start: &[u8]| {
        !members.is_empty() && members.iter().all(|member| member.start.starts_with(start))
    };
    if is_named_lines {
        return all_begin(PANDAS_COLUMN);
    }
    let has = |start: &[u8]| members.iter().any(|member| member.start.starts_with(start));
    let is_empty = members.iter().all(|member| member.start.starts_with(b"[]"));

    // Each member is a column or a row, or one member is an array of rows.
    all_begin(b"{") || all_begin(b"[") && !has(b"[{") && !is_empty || has(b"[[") && !may_be_row
}

/// Scans the first object without holding its values. It stops at unreadable text, which the reader reports later.
///
/// # Errors
/// A member, or an element of one, has more than `row_bytes_max` bytes.
fn outline(source: impl BufRead, row_bytes_max: usize) -> Result<Outline, FileError> {
    let mut outline = Outline::default();
    let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
    // The key being read, with its quotes; `None` within a value.
    let mut key = Some(Vec::new());
    let mut line = 1;
    let mut row_bytes = 0;
    for (offset, byte) in (0..).zip(source.bytes().map_while(Result::ok)) {
        line += usize::from(byte == b'\n');
        if !is_quoted && byte.is_ascii_whitespace() {
            outline.is_multiline |= depth > 0 && matches!(byte, b'\n' | b'\r');
            continue;
        }
        if depth == 0 && (outline.is_closed || byte != b'{') {
            outline.is_followed = true;
            break;
        }

        // Only a comma of the object or of one of its arrays can end a row.
        row_bytes = if byte == b',' && !is_quoted && depth <= 2 { 0 } else { row_bytes + 1 };
        if row_bytes > row_bytes_max {
            return Err(FileError::line(
                line,
                "the row has more than 128 MiB; a quote or a } may be missing",
            ));
        }

        match (&mut key, outline.members.last_mut()) {
            (Some(key), _) if (is_quoted || byte == b'"') && key.len() < KEYS_MAX => key.push(byte),
            (None, Some(member)) if member.start.len() < PANDAS_COLUMN.len() => {
                member.offset = if member.start.is_empty() { offset } else { member.offset };
                member.start.push(byte);
            }
            _ => {}
        }
        match byte {
            _ if is_quoted => {
                is_quoted = is_escaped || byte != b'"';
                is_escaped = !is_escaped && byte == b'\\';
            }
            b'"' => is_quoted = true,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => {
                depth -= 1;
                outline.is_closed = depth == 0;
            }
            b',' if depth == 1 => key = Some(Vec::new()),
            b':' if depth == 1 && outline.members.len() < KEYS_MAX => {
                let key =
                    serde_json::from_slice(&key.take().unwrap_or_default()).unwrap_or_default();
                outline.members.push(Member { key, offset, start: Vec::new() });
            }
            _ => {}
        }
    }
    Ok(outline)
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufReader, Read as _};

    use super::*;

    #[test]
    fn the_scan_ends_at_the_first_row_that_is_too_long() {
        for (start, filler) in [
            (r#"{"a":""#, b','),
            (r#"{""#, b'x'),
            (r#"{"a":"#, b'1'),
            (r#"{"a":"#, b'['),
            (r#"{"data":[{"a":""#, b'x'),
        ] {
            let mut rest = io::repeat(filler).take(1_000_000);
            let source = BufReader::new(start.as_bytes().chain(&mut rest));
            assert!(outline(source, 1000).is_err(), "{start}");
            assert!(rest.limit() > 990_000, "{start}: {} bytes are left", rest.limit());
        }

        let rows = format!(r#"{{"data":[{}{{}}]}}"#, r#"{"a":1,"b":2},"#.repeat(1000));
        assert!(outline(rows.as_bytes(), 1000).is_ok_and(|outline| outline.is_closed));
    }
}
