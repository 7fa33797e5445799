//! Recognizes a renamed column by its values.

use rq_history::row::is_identical;
use rq_sql::{Value, ValueRef};

/// Finds the dropped columns whose values have arrived whole in exactly one added column.
///
/// A column whose name still exists is no candidate, because a copy that shifts the values to the
/// neighboring columns would otherwise pass for a chain of renames.
#[derive(Debug)]
pub struct RenameSearch {
    columns: Vec<DroppedColumn>,
    row_count: u64,
}

#[derive(Debug)]
struct DroppedColumn {
    number: usize,
    /// The added columns that have had the same value in all rows so far.
    copies: Vec<usize>,
    first_value: Option<Value>,
    is_varied: bool,
}

impl RenameSearch {
    /// Begins a search. The caller chooses how the columns are numbered.
    pub fn new(dropped: &[usize], added: &[usize]) -> Self {
        let column = |number: &usize| DroppedColumn {
            number: *number,
            copies: added.to_vec(),
            first_value: None,
            is_varied: false,
        };
        Self { columns: dropped.iter().map(column).collect(), row_count: 0 }
    }

    /// Whether further rows can change the result.
    pub(crate) fn has_candidates(&self) -> bool {
        !self.columns.is_empty()
    }

    /// Adds a row. The functions return its value in a column, or `None` if that is unknown.
    pub fn add_row<'a>(
        &mut self,
        old_value: impl Fn(usize) -> Option<ValueRef<'a>>,
        new_value: impl Fn(usize) -> Option<ValueRef<'a>>,
    ) {
        self.row_count += 1;
        for column in &mut self.columns {
            let Some(old) = old_value(column.number) else { continue };
            let first = column.first_value.get_or_insert_with(|| old.to_owned());
            column.is_varied |= !is_identical(Value::as_ref(first), old);
            column.copies.retain(|copy| new_value(*copy).is_some_and(|new| is_identical(old, new)));
        }
        self.columns.retain(|column| !column.copies.is_empty());
    }

    /// Returns each renamed column with its successor. `default_of` returns the constant default of
    /// an added column.
    pub fn finish(self, default_of: impl Fn(usize) -> Option<Value>) -> Vec<(usize, usize)> {
        let mut renames = Vec::new();
        for column in &self.columns {
            let ([copy], Some(value)) = (&column.copies[..], &column.first_value) else { continue };
            // Two unrelated columns can have the same constant in all rows.
            let is_usual = default_of(*copy) == column.first_value
                || matches!(
                    value.as_ref(),
                    ValueRef::Null | ValueRef::Integer(0 | 1) | ValueRef::Text(b"")
                );
            let has_evidence = column.is_varied || (self.row_count == 1 && !is_usual);
            let sources = self.columns.iter().filter(|other| other.copies.contains(copy));
            if has_evidence && sources.count() == 1 {
                renames.push((column.number, *copy));
            }
        }
        renames
    }
}
