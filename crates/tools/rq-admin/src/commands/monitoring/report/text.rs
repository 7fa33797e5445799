//! Lays out a report for a terminal, with all times in the local time zone.

use jiff::{Timestamp, tz::TimeZone};
use rq_recorder::{Charts, Incident, Line, Period, Report, Slowdown, StatementCost, Usage};
use rq_terminal::report::table;
use rq_text::counted;

use crate::commands::{
    activity::{format_count, format_seconds},
    history::text::local_time,
};

/// The width of a chart, in characters.
const CHART_COLUMNS: usize = 48;
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// How many lines of one list are shown. JSON has all of them.
const LINES_MAX: usize = 30;
const STATEMENTS_MAX: usize = 5;
const HIDDEN_STATEMENT: &str =
    "(no text: it never compiled, was not stored, or needs the permission query)";

pub(super) fn render(report: &Report) -> String {
    let mut sections = vec![vec![heading(report)], charts(&report.charts, report.period)];
    sections.extend(report.incidents.iter().map(incident));
    sections.push(titled("Gaps, in which an incident may be hidden:", lines(&report.gaps)));
    sections.push(titled("Other events:", lines(&report.events)));
    sections.push(titled("Costliest statements:", statements(&report.statements)));
    sections.push(titled("Statements that failed:", failed_statements(&report.statements)));
    if !report.routine.is_empty() {
        sections.push(vec![format!("Routine: {} succeeded.", report.routine.join(", "))]);
    }

    sections.retain(|section| !section.is_empty());
    sections.iter().map(|section| section.join("\n") + "\n").collect::<Vec<_>>().join("\n")
}

/// Formats a time, with its date unless that is today.
pub(super) fn time(time_ms: i64) -> String {
    local_time(Timestamp::from_millisecond(time_ms).unwrap_or_default())
}

/// Formats a period, without repeating the date.
fn interval(since_ms: i64, until_ms: i64) -> String {
    let since = time(since_ms);
    let until = time(until_ms);
    match (since.split_once(' '), until.split_once(' ')) {
        _ if since == until => since,
        (Some((first_day, _)), Some((day, end))) if first_day == day => format!("{since} to {end}"),
        (Some(_), None) => format!("{since} to today {until}"),
        _ => format!("{since} to {until}"),
    }
}

fn heading(report: &Report) -> String {
    let Period { since_ms, until_ms } = report.period;
    let end = Timestamp::from_millisecond(until_ms).unwrap_or_default();
    let zone = end.to_zoned_datetime(TimeZone::system()).strftime("%Z").to_string();
    let incidents = match report.incidents.len() {
        0 => "No incident".to_owned(),
        count => counted(count, "incident"),
    };

    let missing = report.members.iter().filter(|member| member.recording.is_none());
    let missing: Vec<_> = missing.map(|member| member.id.as_str()).collect();
    let coverage = if !missing.is_empty() {
        format!("The records of {} are missing.", missing.join(", "))
    } else if !report.gaps.is_empty() {
        "The records have gaps.".to_owned()
    } else {
        format!("The records of {} are complete.", counted(report.members.len(), "member"))
    };
    format!("{incidents} from {} {zone}. {coverage}", interval(since_ms, until_ms))
}

fn charts(charts: &Charts, period: Period) -> Vec<String> {
    if charts.requests.iter().all(|rate| rate.is_none_or(|rate| rate == 0.0)) {
        return Vec::new();
    }
    let shares = charts.failures.iter().zip(&charts.requests);
    let shares: Vec<_> =
        shares.map(|(failed, all)| Some((*failed)? / (*all)?.max(f64::MIN_POSITIVE))).collect();

    let row = |name: &str, points: &[Option<f64>], format: fn(f64) -> String| {
        let peak = points.iter().flatten().copied().fold(0.0, f64::max);
        format!(" {name:<9} {}  {}", sparkline(points, peak), format(peak))
    };
    let start = time(period.since_ms);
    let width = CHART_COLUMNS.saturating_sub(start.len());
    vec![
        format!(" {:<9} {start}{:>width$}  peak", "", time(period.until_ms)),
        row("requests", &charts.requests, |rate| format!("{rate:.*}/s", usize::from(rate < 10.0))),
        row("p99", &charts.p99, format_seconds),
        row("5xx", &shares, |share| match share * 100.0 {
            percent if percent > 0.0 && percent < 1.0 => "<1 %".to_owned(),
            percent => format!("{percent:.0} %"),
        }),
    ]
}

/// Draws the highest point of each column. A column without samples is blank.
fn sparkline(points: &[Option<f64>], peak: f64) -> String {
    let column = |column: usize| {
        let start = column * points.len() / CHART_COLUMNS;
        let end = ((column + 1) * points.len() / CHART_COLUMNS).max(start + 1);
        let highest = points.get(start..end)?.iter().flatten().copied().reduce(f64::max)?;
        let levels = (1..=7_u8).filter(|level| highest * 7.0 > peak * (f64::from(*level) - 0.5));
        Some(BARS[levels.count()])
    };
    (0..CHART_COLUMNS).map(|it| column(it).unwrap_or(' ')).collect()
}

fn incident(incident: &Incident) -> Vec<String> {
    let Period { since_ms, until_ms } = incident.period;
    let when = if incident.is_ongoing {
        format!("Since {}", time(since_ms))
    } else {
        interval(since_ms, until_ms)
    };
    let mut text = vec![format!("{when}  {}", incident.summary)];

    // The summary may say all that a single line would.
    match &incident.timeline[..] {
        [only] if only.text == incident.summary => {
            text.extend(only.details.iter().map(|detail| format!("  {detail}")));
        }
        timeline => text.extend(lines(timeline)),
    }
    if let Some(statement) = &incident.statement {
        text.push(format!(
            "  During the overload, one statement took {:.0} % of the time:",
            statement.share * 100.0
        ));
        text.push(format!("    {}", statement.sql.as_deref().unwrap_or(HIDDEN_STATEMENT)));
        text.extend(costs(statement));
    }
    text.push(format!("  Next: {}", incident.advice));
    text
}

/// The cost of each run of a statement, before and after its slowdown if it had one.
fn costs(statement: &StatementCost) -> Vec<String> {
    let row = |name: &str, usage: Usage| {
        vec![
            name.to_owned(),
            format_count(usage.runs),
            steps_per_run(usage),
            format_seconds(usage.mean_seconds()),
        ]
    };
    let rows = match &statement.slowdown {
        Some(slowdown) => vec![row("before", slowdown.before), row("after", slowdown.after)],
        None => vec![row("meanwhile", statement.usage)],
    };
    let table = table(&["", "RUNS", "STEPS/RUN", "MEAN"], rows);
    let mut text: Vec<_> = table.lines().map(|line| format!("   {line}")).collect();
    if statement.slowdown.as_ref().is_some_and(|slowdown| slowdown.persists) {
        text.push("  The statement was still slow when it was last recorded.".to_owned());
    }
    text
}

fn statements(statements: &[StatementCost]) -> Vec<String> {
    let shown = &statements[..statements.len().min(STATEMENTS_MAX)];
    if shown.is_empty() {
        return Vec::new();
    }
    let rows = shown.iter().map(|StatementCost { sql, usage, share, .. }| {
        vec![
            format_seconds(usage.seconds()),
            format!("{:.0} %", share * 100.0),
            format_count(usage.runs),
            format_seconds(usage.mean_seconds()),
            steps_per_run(*usage),
            sql.as_deref().unwrap_or(HIDDEN_STATEMENT).to_owned(),
        ]
    });
    let table = table(&["TIME", "SHARE", "RUNS", "MEAN", "STEPS/RUN", "STATEMENT"], rows);
    let mut text: Vec<_> = table.lines().map(|line| format!(" {line}")).collect();

    for (rank, statement) in (1..).zip(shown) {
        if let Some(slowdown @ Slowdown { before, after, .. }) = &statement.slowdown {
            let change = slowdown.describe_change();
            let change = change.map(|change| format!(", after {change}")).unwrap_or_default();
            let rise = format!("from {} to {}", steps_per_run(*before), steps_per_run(*after));
            text.push(format!("  The steps per run of statement {rank} rose {rise}{change}."));
        }
    }
    text
}

/// Lists the statements with the most errors. An error of SQL has the status 200, and so makes no incident.
fn failed_statements(statements: &[StatementCost]) -> Vec<String> {
    let mut failed: Vec<_> = statements.iter().filter(|it| it.usage.errors > 0).collect();
    failed.sort_by_key(|statement| std::cmp::Reverse(statement.usage.errors));
    let line = |StatementCost { sql, usage, .. }: &StatementCost| {
        let runs = counted(usage.runs, "run");
        format!("  {} of {runs}: {}", usage.errors, sql.as_deref().unwrap_or(HIDDEN_STATEMENT))
    };
    failed.into_iter().take(STATEMENTS_MAX).map(line).collect()
}

fn steps_per_run(usage: Usage) -> String {
    format_count(usage.steps / usage.runs.max(1))
}

/// Lists lines with their times. A long list loses its middle.
fn lines(lines: &[Line]) -> Vec<String> {
    let omitted = lines.len().saturating_sub(LINES_MAX);
    let mut text = Vec::new();
    for (position, line) in lines.iter().enumerate() {
        if omitted > 0 && position == LINES_MAX / 2 {
            text.push(format!("  … {omitted} more; choose a shorter period, or use -o json"));
        }
        if !(LINES_MAX / 2..LINES_MAX / 2 + omitted).contains(&position) {
            let when = interval(line.time_ms, line.until_ms.unwrap_or(line.time_ms));
            text.push(format!("  {when}  {}", line.text));
            text.extend(line.details.iter().map(|detail| format!("      {detail}")));
        }
    }
    text
}

fn titled(title: &str, mut lines: Vec<String>) -> Vec<String> {
    if !lines.is_empty() {
        lines.insert(0, title.to_owned());
    }
    lines
}
