//! Tells numbers with commas from lists. In a comma-separated file, `"1,2"` is more often a list than 1.2.

use rq_rows::number::{self, Mark, Reading};

/// What the commas in a column's numbers suggest.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commas {
    /// The first value with a comma, and its line.
    pub(crate) first: Option<(String, usize)>,
    /// Whether a value is implausible as a list, and needs this decimal separator; indexed by [`Mark`].
    proves: [bool; 2],
    /// Whether a value is valid only with this decimal separator.
    needs: [bool; 2],
    /// The number of values with a comma, and of those with two digits after it.
    count: usize,
    cents: usize,
    /// The length of the first group in the first value, and whether it varies.
    first_group: usize,
    is_varied: bool,
    /// Whether a value like 1,234 has a short first group.
    has_thousands: bool,
}

impl Commas {
    /// Records a text that parses as a number.
    pub(crate) fn note(&mut self, text: &str, line: usize) {
        let Some((first, rest)) = text.split_once(',') else { return };
        if self.first.is_none() {
            (self.first, self.first_group) = (Some((text.to_owned(), line)), first.len());
        }
        self.count += 1;
        self.cents += usize::from(rest.len() == 2);
        self.is_varied |= first.len() != self.first_group;
        let is_item =
            |item: &str| !item.starts_with('0') && item.bytes().all(|byte| byte.is_ascii_digit());
        let is_list = text.split(',').all(is_item);
        match number::read(text) {
            Some(Reading::Only(mark, _)) => {
                self.needs[mark as usize] = true;
                self.proves[mark as usize] |= !is_list || mark == Mark::Point && first.len() < 3;
            }
            _ => self.has_thousands |= !is_list || first.len() < 3,
        }
    }

    /// Whether the column shows that its file uses this decimal separator. Amounts such as 1,50 and 12,99 do.
    pub(crate) fn proves(&self, mark: Mark) -> bool {
        self.proves[mark as usize]
            || mark == Mark::Comma && self.cents == self.count && self.is_varied
    }

    /// Whether the values are lists, given the decimal separators that the file's columns prove.
    pub(crate) fn are_lists(&self, is_proven: impl Fn(Mark) -> bool) -> bool {
        let fits = |mark: Mark| is_proven(mark) && !self.needs[mark.other() as usize];
        let are_grouped = self.has_thousands && !self.needs[Mark::Comma as usize];
        self.count > 0 && !fits(Mark::Point) && !fits(Mark::Comma) && !are_grouped
    }
}
