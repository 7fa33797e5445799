//! The tabular output modes, in which each column is as wide as its widest value.
//!
//! The first rows are buffered to measure the columns. Beyond [`HELD_ROWS_MAX`] or [`HELD_BYTES_MAX`], rows are
//! streamed, so that memory stays bounded; a wider value then overflows its column or, on a terminal, widens it. On a
//! terminal, text is truncated to fit but numbers never are, and a table that cannot fit at all is shown in line mode.
//! A result that fits the screen when wrapped is wrapped instead, between words.

use std::{
    borrow::Cow,
    io::{self, Write},
};

use rq_api::results::Cell;
use rq_terminal::terminal::printable;
use unicode_segmentation::UnicodeSegmentation as _;

use super::{
    Layout, Viewport,
    mode::{Mode, Style},
    text::Text,
    value::{Column, display},
    width,
};

/// The maximum number of buffered rows.
const HELD_ROWS_MAX: usize = 10_000;

/// The maximum size of the buffered text.
const HELD_BYTES_MAX: usize = 8 << 20;

/// The minimum column width; below it, line mode is easier to read.
const WIDTH_MIN: usize = 8;

/// The lines of a table other than its rows: the header and three rules.
const FRAME_LINES: usize = 4;

/// The width of the longest word for which a wrapped column is widened. Longer ones, such as URLs, may be split.
const WORD_MAX: usize = 30;

/// The borders and separators of rows and horizontal rules.
struct Frame {
    left: &'static str,
    between: &'static str,
    right: &'static str,
    line: &'static str,
    /// The left end, junction and right end of the top, header and bottom rules; `None` omits a rule.
    rules: [Option<[&'static str; 3]>; 3],
}

const BOX: Frame = Frame {
    left: "│ ",
    between: " │ ",
    right: " │",
    line: "─",
    rules: [Some(["┌─", "─┬─", "─┐"]), Some(["├─", "─┼─", "─┤"]), Some(["└─", "─┴─", "─┘"])],
};

const TABLE: Frame = Frame {
    left: "| ",
    between: " | ",
    right: " |",
    line: "-",
    rules: [Some(["+-", "-+-", "-+"]), Some(["+-", "-+-", "-+"]), Some(["+-", "-+-", "-+"])],
};

const COLUMN: Frame = Frame {
    left: "",
    between: "  ",
    right: "",
    line: "-",
    rules: [None, Some(["", "  ", ""]), None],
};

const MARKDOWN: Frame = Frame {
    left: "| ",
    between: " | ",
    right: " |",
    line: "-",
    rules: [None, Some(["|-", "-|-", "-|"]), None],
};

/// Writes rows as a table.
pub(crate) struct Table {
    style: Style,
    columns: Vec<Column>,
    /// The available area, if the table must fit a terminal.
    viewport: Option<Viewport>,
    held: Vec<Vec<Cell>>,
    held_bytes: usize,
    state: LayoutPhase,
    is_truncated: bool,
}

enum LayoutPhase {
    /// Rows are being buffered.
    Measuring,
    /// The widths are known.
    Writing(Vec<usize>),
    /// There are too many columns for the terminal.
    Vertical(Box<Text>),
}

impl Table {
    /// Creates the formatter for a result.
    pub(crate) fn new(style: Style, columns: Vec<Column>, viewport: Option<Viewport>) -> Self {
        let viewport = viewport.filter(|_| style.mode != Mode::Markdown);
        let (held, state) = (Vec::new(), LayoutPhase::Measuring);
        Self { style, columns, viewport, held, held_bytes: 0, state, is_truncated: false }
    }

    fn frame(&self) -> &'static Frame {
        match self.style.mode {
            Mode::Table => &TABLE,
            Mode::Column => &COLUMN,
            Mode::Markdown => &MARKDOWN,
            _ => &BOX,
        }
    }

    /// Formats a value as lines.
    fn lines(&self, cell: &Cell) -> Vec<String> {
        let text = display(cell, self.style.null.as_deref().unwrap_or("NULL"));
        self.clean(&text)
    }

    fn clean(&self, text: &str) -> Vec<String> {
        let text = printable(text).replace('\t', "    ");
        if self.style.mode == Mode::Markdown {
            return vec![markdown(&text)];
        }
        text.split('\n').map(str::to_owned).collect()
    }

    /// Computes the column widths, writes the buffered rows, and switches to streaming.
    fn flush_measured(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let header = self.header();
        let mut widths: Vec<_> = header.iter().map(|(lines, _)| widest(lines)).collect();
        let mut least = vec![WIDTH_MIN; widths.len()];
        let held = std::mem::take(&mut self.held);
        for row in &held {
            measure(&self.cells(row), &mut widths, &mut least);
        }
        for (width, chosen) in widths.iter_mut().zip(&self.style.widths) {
            *width = usize::from(chosen.unsigned_abs()).max(*width);
        }
        let natural = widths.clone();
        let available = self.width_for_values();
        let fits = available.is_none_or(|available| fit(&mut widths, &least, available));
        if let Some((viewport, available)) =
            self.viewport.zip(available).filter(|_| fits && widths != natural)
            && (self.style.wraps || held.len() + FRAME_LINES <= viewport.lines)
        {
            let mut wrapped = natural.clone();
            if !fit(&mut wrapped, &self.word_widths(&held, least), available) {
                wrapped.clone_from(&widths);
            }
            self.style.wraps |= self.wrapped_height(&held, &wrapped) <= viewport.lines;
            if self.style.wraps {
                widths = wrapped;
            }
        }
        if !fits {
            let style = Style { mode: Mode::Line, ..self.style.clone() };
            let mut vertical = Box::new(Text::new(style, self.columns.clone()));
            for row in held {
                vertical.row(out, self.folded(row))?;
            }
            self.state = LayoutPhase::Vertical(vertical);
            return Ok(());
        }
        self.rule(out, 0, &widths)?;
        if self.style.has_header || self.style.mode == Mode::Markdown {
            self.write(out, &header, &widths)?;
            self.rule(out, 1, &widths)?;
        }
        // Rules between rows distinguish them from the lines of a wrapped value.
        let is_ruled = self.style.wraps && self.viewport.is_some() && widths != natural;
        for (number, row) in held.iter().enumerate() {
            if is_ruled && number > 0 {
                self.rule(out, 1, &widths)?;
            }
            self.write(out, &self.cells(row), &widths)?;
        }
        self.state = LayoutPhase::Writing(widths);
        Ok(())
    }

    /// Returns the lines of each column's heading, like [`Self::cells`].
    fn header(&self) -> Vec<(Vec<String>, bool)> {
        let heading = |column: &Column| match column.type_name.as_str() {
            name if name.is_empty() || !self.style.shows_types => self.clean(&column.name),
            name => self.clean(&format!("{}\n{}", column.name, name.to_uppercase())),
        };
        self.columns.iter().map(|column| (heading(column), false)).collect()
    }

    /// Grows the minimum widths to fit each column's longest word.
    fn word_widths(&self, rows: &[Vec<Cell>], mut least: Vec<usize>) -> Vec<usize> {
        for cells in rows.iter().map(|row| self.cells(row)).chain([self.header()]) {
            for ((lines, _), least) in cells.iter().zip(&mut least) {
                let words = lines.iter().flat_map(|line| line.split(' ')).map(width);
                *least = words.filter(|word| *word <= WORD_MAX).fold(*least, usize::max);
            }
        }
        least
    }

    /// Wraps the strings of a row for line mode, which a pager would cut off and a terminal would break anywhere.
    fn folded(&self, row: Vec<Cell>) -> Vec<Cell> {
        let names = self.columns.iter().map(|column| width(&column.name)).max().unwrap_or(0);
        let available =
            self.viewport.map_or(0, |it| it.columns.saturating_sub(names + " = ".len()));
        let fold = |cell| match cell {
            Cell::Text(text) if available >= WORD_MAX => {
                let lines: Vec<_> =
                    text.split('\n').flat_map(|line| wrap(line, available)).collect();
                Cell::Text(lines.join("\n"))
            }
            other => other,
        };
        row.into_iter().map(fold).collect()
    }

    /// The height of the table if its values are wrapped.
    fn wrapped_height(&self, rows: &[Vec<Cell>], widths: &[usize]) -> usize {
        let height = |row: &Vec<Cell>| {
            let cells = row.iter().zip(widths).map(|(cell, wanted)| {
                self.lines(cell).iter().map(|line| wrap(line, *wanted).len()).sum::<usize>()
            });
            cells.max().unwrap_or(1) + 1
        };
        rows.iter().map(height).sum::<usize>() + FRAME_LINES
    }

    /// The terminal width that remains for values after the borders.
    fn width_for_values(&self) -> Option<usize> {
        let frame = self.frame();
        let around = width(frame.left) + width(frame.right);
        let between = width(frame.between) * self.columns.len().saturating_sub(1);
        Some(self.viewport?.columns.saturating_sub(around + between))
    }

    /// Returns the lines of each value in a row, and whether the value is a number.
    fn cells(&self, row: &[Cell]) -> Vec<(Vec<String>, bool)> {
        let is_number = |cell: &Cell| matches!(cell, Cell::Integer(_) | Cell::Real(_));
        row.iter().map(|cell| (self.lines(cell), is_number(cell))).collect()
    }

    /// Writes a row that was not measured. If it needs wider columns and they fit the terminal, widens them below a new
    /// rule.
    fn write_late(
        &mut self,
        out: &mut dyn Write,
        row: &[Cell],
        mut widths: Vec<usize>,
    ) -> io::Result<()> {
        let cells = self.cells(row);
        if let Some(available) = self.width_for_values() {
            let (mut wider, mut least) = (widths.clone(), widths.clone());
            measure(&cells, &mut wider, &mut least);
            if fit(&mut wider, &least, available) && wider != widths {
                self.rule(out, 1, &wider)?;
                self.state = LayoutPhase::Writing(wider.clone());
                widths = wider;
            }
        }
        self.write(out, &cells, &widths)
    }

    /// Writes the lines of a row. Numbers are right-aligned.
    fn write(
        &mut self,
        out: &mut dyn Write,
        cells: &[(Vec<String>, bool)],
        widths: &[usize],
    ) -> io::Result<()> {
        let frame = self.frame();
        let mut fitted = Vec::with_capacity(cells.len());
        for ((lines, is_number), &wanted) in cells.iter().zip(widths) {
            let wanted = if *is_number { usize::MAX } else { wanted };
            fitted.push(lines.iter().flat_map(|line| self.fit(line, wanted)).collect::<Vec<_>>());
        }
        let height = fitted.iter().map(Vec::len).max().unwrap_or(1);
        let mut line = String::new();
        for index in 0..height {
            frame.left.clone_into(&mut line);
            for (number, (lines, &wanted)) in fitted.iter().zip(widths).enumerate() {
                if number > 0 {
                    line.push_str(frame.between);
                }
                let text = lines.get(index).map_or("", AsRef::as_ref);
                let pad = " ".repeat(wanted.saturating_sub(width(text)));
                let aligns_right = cells[number].1
                    || self.style.widths.get(number).is_some_and(|width| *width < 0);
                line.extend(if aligns_right { [&pad, text] } else { [text, &pad] });
            }
            line.push_str(frame.right);
            writeln!(out, "{}", line.trim_end())?;
        }
        Ok(())
    }

    /// Wraps or truncates a line to its column's width, if the table must fit a terminal.
    fn fit<'a>(&mut self, line: &'a str, wanted: usize) -> Vec<Cow<'a, str>> {
        if self.viewport.is_none() || width(line) <= wanted {
            return vec![line.into()];
        }
        if self.style.wraps {
            return wrap(line, wanted).into_iter().map(Cow::Owned).collect();
        }
        self.is_truncated = true;
        vec![cut(line, wanted).into()]
    }

    fn rule(&self, out: &mut dyn Write, which: usize, widths: &[usize]) -> io::Result<()> {
        let frame = self.frame();
        let Some([left, between, right]) = frame.rules[which] else { return Ok(()) };
        let lines: Vec<_> = widths.iter().map(|width| frame.line.repeat(*width)).collect();
        writeln!(out, "{left}{}{right}", lines.join(between))
    }
}

impl Layout for Table {
    fn begin(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }

    fn row(&mut self, out: &mut dyn Write, row: Vec<Cell>) -> io::Result<()> {
        let row =
            if matches!(self.state, LayoutPhase::Vertical(_)) { self.folded(row) } else { row };
        if let LayoutPhase::Vertical(text) = &mut self.state {
            return text.row(out, row);
        }
        if let LayoutPhase::Writing(widths) = &self.state {
            return self.write_late(out, &row, widths.clone());
        }
        let bytes = |cell: &Cell| match cell {
            Cell::Text(text) => text.len(),
            Cell::Blob(bytes) | Cell::InvalidText(bytes) => bytes.len() * 2,
            _ => 8,
        };
        self.held_bytes += row.iter().map(bytes).sum::<usize>();
        self.held.push(row);
        if self.held.len() >= HELD_ROWS_MAX || self.held_bytes > HELD_BYTES_MAX {
            self.flush_measured(out)?;
        }
        Ok(())
    }

    fn end(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if matches!(self.state, LayoutPhase::Measuring) {
            self.flush_measured(out)?;
        }
        match &self.state {
            LayoutPhase::Writing(widths) => self.rule(out, 2, widths),
            LayoutPhase::Measuring | LayoutPhase::Vertical(_) => Ok(()),
        }
    }

    fn is_truncated(&self) -> bool {
        self.is_truncated
    }
}

/// Escapes a text for a Markdown table cell.
fn markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if c == '\n' {
            escaped.push_str("<br>");
            continue;
        }
        if matches!(c, '\\' | '|' | '<' | '&' | '`' | '*' | '[') {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

fn widest(lines: &[String]) -> usize {
    lines.iter().map(|line| width(line)).max().unwrap_or(0)
}

/// Grows `widths` to fit a row, and `least` to fit the row's numbers.
fn measure(cells: &[(Vec<String>, bool)], widths: &mut [usize], least: &mut [usize]) {
    for (((lines, is_number), width), least) in cells.iter().zip(widths).zip(least) {
        let needed = widest(lines);
        *width = needed.max(*width);
        if *is_number {
            *least = needed.max(*least);
        }
    }
}

/// Narrows the widest columns until all fit. Returns `false` if they would become narrower than `least`.
fn fit(widths: &mut [usize], least: &[usize], available: usize) -> bool {
    let narrowed = |width: usize, least: usize, limit: usize| width.min(limit.max(least));
    let sum = |limit| -> usize {
        widths.iter().zip(least).map(|(width, least)| narrowed(*width, *least, limit)).sum()
    };
    let (mut low, mut high) = (0, widths.iter().copied().max().unwrap_or(0));
    if sum(low) > available {
        return false;
    }
    while low < high {
        let middle = (low + high).div_ceil(2);
        if sum(middle) <= available {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    for (width, least) in widths.iter_mut().zip(least) {
        *width = narrowed(*width, *least, low);
    }
    true
}

/// Wraps a line, at word boundaries where possible.
fn wrap(text: &str, available: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    let mut used = 0;
    for word in text.split_inclusive(' ') {
        // The space after a word needs no room at the end of a line.
        let needed = |text: &str| width(text.trim_end_matches(' '));
        let parts: Vec<_> =
            if needed(word) <= available { vec![word] } else { word.graphemes(true).collect() };
        for part in parts {
            if used > 0 && needed(part) > 0 && used + needed(part) > available {
                lines.push(String::new());
                used = 0;
            }
            used += width(part);
            lines.last_mut().expect("there is one from the start").push_str(part);
        }
    }
    for line in &mut lines {
        line.truncate(line.trim_end_matches(' ').len());
    }
    lines
}

/// Truncates a line and marks the truncation.
fn cut(text: &str, available: usize) -> String {
    let mut short = String::new();
    let mut used = 0;
    for part in text.graphemes(true) {
        used += width(part);
        if used >= available {
            break;
        }
        short.push_str(part);
    }
    short + "…"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_widest_columns_become_narrower() {
        for (widths, available, expected) in [
            ([5, 100, 20], 60, Some([5, 35, 20])),
            ([5, 100, 20], 125, Some([5, 100, 20])),
            ([30, 30, 30], 24, Some([8, 8, 8])),
            ([30, 30, 30], 23, None),
            ([0, 0, 0], 0, Some([0, 0, 0])),
        ] {
            let mut fitted = widths;
            let fits = fit(&mut fitted, &[WIDTH_MIN; 3], available);
            assert_eq!(fits.then_some(fitted), expected, "{widths:?} in {available}");
        }
    }

    #[test]
    fn wrapping_loses_no_text() {
        assert_eq!(wrap("abcdef漢字x", 4), ["abcd", "ef漢", "字x"]);
        assert_eq!(wrap("漢字", 1), ["漢", "字"]);
        assert_eq!(wrap("one two three", 9), ["one two", "three"]);
        assert_eq!(wrap("three seven two", 5), ["three", "seven", "two"]);
    }

    fn shown(rows: impl Iterator<Item = (i64, String)>, columns: usize) -> String {
        shown_in(rows, Viewport { columns, lines: 0 })
    }

    fn shown_in(rows: impl Iterator<Item = (i64, String)>, available: Viewport) -> String {
        let columns = ["n", "t"].map(|name| Column::new(name.to_owned(), "")).to_vec();
        let (mut table, mut out) =
            (Table::new(Style::new(Mode::Table), columns, Some(available)), Vec::new());
        for (number, text) in rows {
            table.row(&mut out, vec![Cell::Integer(number), Cell::Text(text)]).unwrap();
        }
        table.end(&mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn numbers_are_never_truncated_and_streamed_rows_widen_columns() {
        let text = shown([(123_456_789_012, "x".repeat(50))].into_iter(), 27);
        assert!(text.contains("| 123456789012 | xxxxxxx… |"), "{text}");
        let early = std::iter::repeat_n((1, "a".to_owned()), HELD_ROWS_MAX);
        let late = [(1234, "wider".to_owned()), (1, "x".repeat(50)), (123_456, "a".to_owned())];
        let text = shown(early.chain(late), 20);
        let end = "+------+-------+\n| 1234 | wider |\n+------+-----------+\n|    1 | xxxxxxxx… |\n| 123456 | a         |\n";
        assert!(text.contains(end), "{}", &text[text.len() - 200..]);
    }

    #[test]
    fn a_short_result_is_wrapped_and_a_long_one_is_truncated() {
        let rows = |count| (1..=count).map(|n| (n, "one two three four".to_owned()));
        let available = Viewport { columns: 19, lines: 10 };
        let end =
            "| 1 | one two     |\n|   | three four  |\n+---+-------------+\n| 2 | one two     |\n";
        assert!(shown_in(rows(2), available).contains(end), "{}", shown_in(rows(2), available));
        assert!(shown_in(rows(3), available).contains("| 3 | one two th… |"));
        assert!(shown_in(rows(70), available).contains("| 70 | one two t… |"));
        let narrow = Viewport { columns: 10, ..available };
        assert!(shown_in(rows(70), narrow).contains("t = one two three four"));
    }

    fn shown_with(style: Style, row: &[&str], columns: usize) -> String {
        let names = row.iter().map(|_| Column::new("c".to_owned(), "text")).collect();
        let mut table = Table::new(style, names, Some(Viewport { columns, lines: 40 }));
        let mut out = Vec::new();
        table
            .row(&mut out, row.iter().map(|text| Cell::Text((*text).to_owned())).collect())
            .unwrap();
        table.end(&mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn wrapping_keeps_words_whole() {
        let text = shown_with(
            Style::new(Mode::Table),
            &["an internationalization", "a b c d e f g h i j k"],
            36,
        );
        assert!(text.contains("| internationalization |"), "{text}");
        let long = "seventeen ".repeat(9);
        let text = shown_with(Style::new(Mode::Table), &[long.as_str(); 5], 40);
        assert!(text.starts_with("c = seventeen seventeen seventeen\n    seventeen"), "{text}");
    }

    #[test]
    fn the_header_can_show_types() {
        let style = Style { shows_types: true, ..Style::new(Mode::Table) };
        assert_eq!(
            shown_with(style, &["a"], 80),
            "+------+\n| c    |\n| TEXT |\n+------+\n| a    |\n+------+\n"
        );
    }

    #[test]
    fn truncated_text_fits_its_column() {
        for (text, available, expected) in
            [("abcdef", 4, "abc…"), ("漢字漢字", 4, "漢…"), ("👩‍👩‍👧abc", 3, "👩‍👩‍👧…"), ("ab", 1, "…")]
        {
            assert_eq!(cut(text, available), expected);
            assert!(width(expected) <= available);
        }
    }
}
