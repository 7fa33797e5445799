//! Draws the state of `top`. Everything fits into 80 columns.

use clap::ColorChoice;
use ratatui::{
    buffer::Buffer,
    layout::{
        Constraint::{Fill, Length},
        Layout, Rect,
    },
    style::{Color, Style, Stylize as _},
    text::Line,
    widgets::{
        Block, Borders, Paragraph, Row, StatefulWidget, Table, TableState, Widget as _, Wrap,
    },
};
use rq_admin::commands::activity::{
    format_seconds,
    sample::{Operation, Tone},
    statements,
};
use rq_health::Member;
use rq_terminal::terminal::{colours, printable};

use super::state::{Dialog, State, WINDOW};

const KEYS: &str = "↑↓ select  Tab other list  Enter plan  s sort  t totals  c cancel  q quit";
/// The age from which the verdict says how old it is.
const OUTDATED_SECONDS: u64 = 3;
const PROBLEMS_MAX: usize = 2;
/// The width of plain text, and the most statements in it.
const TEXT_COLUMNS: u16 = 100;
const TEXT_STATEMENTS: usize = 20;
/// The lines of a section above its rows: the title and the headings.
const HEADER_LINES: usize = 2;

/// A table below a title.
struct Section<'a> {
    title: String,
    headings: &'a [&'a str],
    rows: Vec<Vec<String>>,
    /// The text in place of a table without rows.
    placeholder: &'a str,
    selected: Option<usize>,
}

pub(super) fn draw(state: &State, buffer: &mut Buffer) {
    let verdict = verdict(state);
    let [nodes, statements, operations] = sections(state);
    let third = buffer.area.height / 3;
    let [verdict_area, nodes_area, body, footer] = Layout::vertical([
        Length(saturated(verdict.len())),
        Length(nodes.height().min(third + 2)),
        Fill(1),
        Length(1),
    ])
    .areas(buffer.area);
    Paragraph::new(verdict).render(verdict_area, buffer);
    nodes.draw(nodes_area, buffer);
    let prompt = match &state.dialog {
        Some(Dialog::Plan { sql, lines }) => {
            draw_details("Plan", lines, sql, body, buffer);
            "Press any key to return".to_owned()
        }
        Some(Dialog::Cancel(operation)) => {
            let [age, activity, node, user, client, sql] = operation_cells(operation);
            let lines = [
                format!("{activity} on node {node}, for {age}"),
                format!("User: {user}"),
                format!("Client: {client}"),
            ];
            draw_details("Cancel", &lines, &sql, body, buffer);
            format!("Cancel {}? Its client gets an error. [y/N]", operation.name)
        }
        dialog => {
            let [upper, lower] =
                Layout::vertical([Fill(1), Length(operations.height().min(third))]).areas(body);
            statements.draw(upper, buffer);
            operations.draw(lower, buffer);
            if let Some(Dialog::Notice(text)) = dialog { text.clone() } else { KEYS.to_owned() }
        }
    };
    line(&prompt).reversed().render(footer, buffer);
}

/// The screen without its keys and styles.
pub(super) fn as_text(state: &State) -> String {
    let mut text: String = verdict(state).iter().map(|line| line.to_string() + "\n").collect();
    let mut sections = sections(state);
    sections[1].rows.truncate(TEXT_STATEMENTS);
    for section in sections {
        let mut buffer = Buffer::empty(Rect::new(0, 0, TEXT_COLUMNS, section.height()));
        section.draw(buffer.area, &mut buffer);
        for mut cells in buffer.content.chunks(TEXT_COLUMNS.into()) {
            let mut row = String::new();
            while let Some(cell) = cells.first() {
                row.push_str(cell.symbol());
                // A wide character covers the next cell.
                cells = cells.get(Line::raw(cell.symbol()).width().max(1)..).unwrap_or_default();
            }
            text = text + row.trim_end() + "\n";
        }
    }
    text
}

fn verdict(state: &State) -> Vec<Line<'static>> {
    let verdict = &state.sample.verdict;
    let (headline, tone, details) = match &state.outage {
        Some(reason) => (
            "No node responds, so the figures are out of date. Trying again".to_owned(),
            Tone::Bad,
            vec![reason],
        ),
        None => (
            format!("{}: {}", verdict.state, verdict.detail),
            verdict.tone,
            verdict.problems.iter().map(|problem| &problem.what).collect(),
        ),
    };
    let color = match tone {
        _ if colours() == ColorChoice::Never => Color::Reset,
        Tone::Good => Color::Green,
        Tone::Warning => Color::Yellow,
        Tone::Bad => Color::Red,
    };
    let mut lines = match headline.split_once(": ").filter(|_| headline.len() > 80) {
        Some((summary, detail)) => vec![line(summary).bold().fg(color), line(detail)],
        None => vec![line(&headline).bold().fg(color)],
    };
    let age = state.sampled_at.elapsed().as_secs();
    if age >= OUTDATED_SECONDS {
        lines[0].spans.insert(0, format!("{age} s ago: ").reversed());
    }
    lines.extend(details.iter().take(PROBLEMS_MAX).map(|detail| line(&format!("! {detail}"))));
    lines.extend(
        (details.len() > PROBLEMS_MAX).then(|| line("! rqctl status shows further problems")),
    );
    lines
}

fn sections(state: &State) -> [Section<'_>; 3] {
    let (sample, selected) = (&state.sample, state.selected_row());
    let period = if state.shows_totals {
        "since the nodes started".to_owned()
    } else {
        format!("of the last {} s at most", WINDOW.as_secs())
    };
    [
        Section {
            title: "Nodes".to_owned(),
            headings: &["NODE", "ROLE", "BEHIND", "REQUESTS/S", "MEAN LATENCY"],
            rows: sample.cluster.members.iter().map(|member| node_cells(state, member)).collect(),
            placeholder: "The cluster has no members yet.",
            selected: None,
        },
        Section {
            title: format!(
                "Statements {period}, by {}",
                statements::HEADINGS[state.order as usize].to_lowercase()
            ),
            headings: &statements::HEADINGS,
            rows: state.statements.iter().map(statements::cells).collect(),
            placeholder: sample
                .statements_error
                .as_ref()
                .map_or("None.", |failure| &failure.message),
            selected: (selected < state.statements.len()).then_some(selected),
        },
        Section {
            title: "Running requests and open transactions".to_owned(),
            headings: &["AGE", "STATE", "NODE", "USER", "CLIENT", "STATEMENT"],
            rows: sample
                .operations
                .iter()
                .map(|operation| operation_cells(operation).into())
                .collect(),
            placeholder: if sample.statements_error.is_some() { "Unknown." } else { "None." },
            selected: selected.checked_sub(state.statements.len()),
        },
    ]
}

fn node_cells(state: &State, member: &Member) -> Vec<String> {
    let id = &member.node.id;
    let lag =
        state.sample.cluster.lag(member).map_or_else(|| "?".to_owned(), |lag| lag.to_string());
    let [rate, latency] = match (state.previous_traffic.get(id), state.sample.traffic.get(id)) {
        (Some(earlier), Some(later)) if later.requests > earlier.requests => {
            let requests = later.requests - earlier.requests;
            [
                format!("{:.0}", requests / (later.time - earlier.time).as_secs_f64()),
                format_seconds((later.seconds - earlier.seconds).max(0.0) / requests),
            ]
        }
        (Some(_), Some(_)) => ["0", "-"].map(str::to_owned),
        _ => ["?", "?"].map(str::to_owned),
    };
    vec![id.clone(), member.role_label().to_owned(), lag, rate, latency]
}

fn operation_cells(operation: &Operation) -> [String; 6] {
    let [user, client] = [&operation.user, &operation.client]
        .map(|name| name.clone().unwrap_or_else(|| "-".to_owned()));
    let sql = operation.sql.split_whitespace().collect::<Vec<_>>().join(" ");
    [
        format_seconds(operation.seconds),
        operation.state.clone(),
        operation.node.clone(),
        user,
        client,
        sql,
    ]
}

impl Section<'_> {
    fn height(&self) -> u16 {
        saturated(HEADER_LINES + self.rows.len())
    }

    fn draw(&self, area: Rect, buffer: &mut Buffer) {
        if self.rows.is_empty() {
            return Paragraph::new(line(self.placeholder))
                .wrap(Wrap { trim: false })
                .block(titled(&self.title))
                .render(area, buffer);
        }
        // The last column takes the remaining width.
        let widths =
            self.headings[..self.headings.len() - 1].iter().enumerate().map(|(column, heading)| {
                let widest = self
                    .rows
                    .iter()
                    .map(|row| line(&row[column]).width())
                    .fold(heading.len(), usize::max);
                Length(saturated(widest).min(area.width / 4))
            });
        let rows = self.rows.iter().map(|row| Row::new(row.iter().map(|cell| line(cell))));
        let table = Table::new(rows, widths.chain([Fill(1)]))
            .header(Row::new(self.headings.iter().copied()).bold())
            .column_spacing(2)
            .row_highlight_style(Style::new().reversed())
            .block(titled(&self.title));
        StatefulWidget::render(
            table,
            area,
            buffer,
            &mut TableState::new().with_selected(self.selected),
        );
    }
}

fn draw_details(title: &str, lines: &[String], sql: &str, area: Rect, buffer: &mut Buffer) {
    let lines: Vec<_> =
        lines.iter().map(|text| line(text).bold()).chain(["", sql].map(line)).collect();
    Paragraph::new(lines).wrap(Wrap { trim: false }).block(titled(title)).render(area, buffer);
}

fn titled(title: &str) -> Block<'static> {
    Block::new().borders(Borders::TOP).title(format!("── {title} "))
}

/// All text passes through here, because statements and names may hold control characters.
fn line(text: &str) -> Line<'static> {
    Line::raw(printable(text).replace(['\n', '\t'], " "))
}

fn saturated(count: usize) -> u16 {
    u16::try_from(count).unwrap_or(u16::MAX)
}
