//! Describes the columns of the result being encoded: types, keys, conversions.
//!
//! Its buffers are reused for every result, so that a result costs no allocation once they have grown.

use std::ops::Range;

use rq_sql::{Column, ValueRef};

use super::Options;
use crate::json;

/// How values of a column are converted, besides by their storage class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conversion {
    /// No conversion.
    Plain,
    /// Integers as `true` or `false`.
    Boolean,
    /// Integers and texts as dates.
    Date,
}

struct ColumnInfo {
    /// The type within `Columns::types`.
    type_name: Range<usize>,
    /// The name as a JSON string within `Columns::keys`.
    key: Range<usize>,
    conversion: Conversion,
    /// Whether BLOBs are returned as text.
    textual: bool,
    /// Whether the column has a declared type. An expression has none.
    is_declared: bool,
    /// Whether the type was changed to `blob`, so that texts are returned as BLOBs too.
    is_binary: bool,
}

#[derive(Default)]
pub(super) struct Columns {
    states: Vec<ColumnInfo>,
    types: String,
    keys: Vec<u8>,
    /// The columns sorted by name, keeping only the last of duplicates. Filled for associative rows.
    order: Vec<usize>,
}

impl Columns {
    /// Takes the columns of the next result.
    pub(super) fn set(&mut self, columns: &[Column], options: &Options) {
        let qualify = options.qualify_columns;
        self.states.clear();
        self.types.clear();
        self.keys.clear();
        self.order.clear();
        for column in columns {
            let type_start = self.types.len();
            lower(&mut self.types, column.declared_type.as_deref().unwrap_or_default());
            let type_name = type_start..self.types.len();
            let key_start = self.keys.len();
            match column.table.as_deref().filter(|_| qualify) {
                Some(table) => {
                    let name = format!("{table}.{}", column.name);
                    json::write_string(&mut self.keys, name.as_bytes());
                }
                None => json::write_string(&mut self.keys, column.name.as_bytes()),
            }
            let declared = &self.types[type_name.clone()];
            self.states.push(ColumnInfo {
                conversion: match declared {
                    _ if options.exact => Conversion::Plain,
                    "boolean" => Conversion::Boolean,
                    "date" | "datetime" | "timestamp" => Conversion::Date,
                    _ => Conversion::Plain,
                },
                textual: is_textual(declared),
                is_declared: !declared.is_empty(),
                is_binary: false,
                type_name,
                key: key_start..self.keys.len(),
            });
        }
        if options.associative {
            self.sort(columns, qualify);
        }
    }

    fn sort(&mut self, columns: &[Column], qualify: bool) {
        let name = |&index: &usize| {
            let column = &columns[index];
            let table = column.table.as_deref().filter(|_| qualify);
            let prefix = table.into_iter().flat_map(|table| table.bytes().chain(*b"."));
            prefix.chain(column.name.bytes())
        };
        self.order.extend(0..columns.len());
        self.order.sort_by(|a, b| name(a).cmp(name(b)));
        // Keep the last of duplicate names, which are still in their original order.
        self.order.reverse();
        self.order.dedup_by(|a, b| name(a).eq(name(b)));
        self.order.reverse();
    }

    /// Infers the types of untyped columns from the first row.
    pub(super) fn infer(&mut self, row: &[ValueRef<'_>]) {
        for (state, value) in self.states.iter_mut().zip(row) {
            if !state.type_name.is_empty() {
                continue;
            }
            let (inferred, textual) = match value {
                ValueRef::Null => continue,
                ValueRef::Integer(_) => ("integer", false),
                ValueRef::Real(_) => ("real", false),
                ValueRef::Text(_) | ValueRef::Blob(_) => ("text", true),
            };
            let start = self.types.len();
            self.types.push_str(inferred);
            state.type_name = start..self.types.len();
            state.textual = textual;
        }
    }

    /// Whether a value of this column would be returned as text, and lose bytes. Concatenating BLOBs gives a text,
    /// so the texts of expressions count too.
    pub(super) fn would_lose_bytes(&self, index: usize, value: ValueRef<'_>) -> bool {
        let Some(state) = self.states.get(index).filter(|state| !state.is_binary) else {
            return false;
        };
        match value {
            ValueRef::Blob(bytes) if state.textual => str::from_utf8(bytes).is_err(),
            ValueRef::Text(bytes) if !state.is_declared => str::from_utf8(bytes).is_err(),
            _ => false,
        }
    }

    /// Changes the type of a column to `blob`.
    pub(super) fn make_binary(&mut self, index: usize) {
        let start = self.types.len();
        self.types.push_str("blob");
        let state = &mut self.states[index];
        state.type_name = start..self.types.len();
        state.textual = false;
        state.is_binary = true;
    }

    pub(super) fn is_binary(&self, index: usize) -> bool {
        self.states[index].is_binary
    }

    pub(super) fn is_empty(&self) -> bool {
        self.states.is_empty()
    }

    pub(super) fn count(&self) -> usize {
        self.states.len()
    }

    /// The columns of associative rows, in the order of their keys.
    pub(super) fn order(&self) -> &[usize] {
        &self.order
    }

    /// The name as a JSON string.
    pub(super) fn key(&self, index: usize) -> &[u8] {
        &self.keys[self.states[index].key.clone()]
    }

    /// The type, in lower case.
    pub(super) fn type_name(&self, index: usize) -> &str {
        &self.types[self.states[index].type_name.clone()]
    }

    pub(super) fn conversion(&self, index: usize) -> Conversion {
        self.states[index].conversion
    }

    pub(super) fn is_textual(&self, index: usize) -> bool {
        self.states[index].textual
    }
}

/// Appends a text in lower case, character by character.
fn lower(out: &mut String, text: &str) {
    if text.is_ascii() {
        let start = out.len();
        out.push_str(text);
        out[start..].make_ascii_lowercase();
    } else {
        out.extend(text.chars().flat_map(char::to_lowercase));
    }
}

/// Whether BLOBs in a column of this type are returned as text.
fn is_textual(type_name: &str) -> bool {
    const PREFIXES: [&str; 6] =
        ["varchar", "varying character", "nchar", "native character", "nvarchar", "clob"];
    matches!(type_name, "" | "text" | "json")
        || PREFIXES.iter().any(|prefix| type_name.starts_with(prefix))
}
