//! `.watch`: repeats a query at an interval.

use std::{io::Write as _, time::Duration};

use rq_client::Statement;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::printable,
};

use super::{arguments::Arguments, compare::Rows};
use crate::{
    parameters::bind,
    shell::Shell,
    sql::{self, StatementEffect},
};

/// The default polling interval.
const INTERVAL: Duration = Duration::from_secs(2);

/// The shortest polling interval, which limits the load on the server.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The options before the statement.
struct WatchOptions {
    interval: Duration,
    /// How many times to run the query.
    count: u64,
    until_empty: bool,
    /// Whether to print only the added and removed rows.
    shows_changes: bool,
}

/// `.watch`.
pub(super) fn watch(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let (options, text) = read(arguments)?;
    let last = shell.last.text.clone();
    let text = if text.is_empty() { last.as_str() } else { text };
    if text.is_empty() {
        return Err(arguments.wrong("the statement is missing"));
    }
    if sql::effect(text) != StatementEffect::Reads {
        return Err(arguments.wrong("only queries can be watched"));
    }
    text.clone_into(&mut shell.last.text);
    let statement = bind(text, &shell.session.parameters)?;
    shell.target.use_pager(None);
    shell.target.repaint(!options.shows_changes);
    let watched = poll(shell, &options, &statement);
    shell.target.repaint(false);
    shell.target.use_pager(shell.options.pager.clone());
    // Ctrl-C is the normal way to stop watching.
    watched.or_else(|ended| if ended.exit == Exit::Interrupted { Ok(()) } else { Err(ended) })
}

/// Parses the leading options, and returns them with the statement.
fn read<'a>(arguments: &Arguments<'a>) -> Result<(WatchOptions, &'a str), Failure> {
    let mut text = arguments.rest;
    let mut options = WatchOptions {
        interval: INTERVAL,
        count: u64::MAX,
        until_empty: false,
        shows_changes: false,
    };
    loop {
        let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim_start();
        if let Ok(seconds) = first.trim_end_matches('s').parse::<f64>() {
            let given = Duration::try_from_secs_f64(seconds);
            let given = given.map_err(|_| arguments.wrong("invalid interval"))?;
            options.interval = given.max(INTERVAL_MIN);
            text = rest;
        } else if first == "--until-empty" {
            (options.until_empty, text) = (true, rest);
        } else if first == "--diff" {
            (options.shows_changes, text) = (true, rest);
        } else if first == "--count" {
            let (number, rest) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            let given = number.parse().ok().filter(|count| *count > 0);
            options.count = given.ok_or_else(|| arguments.wrong("--count needs a number"))?;
            text = rest.trim_start();
        } else {
            break;
        }
    }
    Ok((options, text))
}

fn poll(shell: &mut Shell, options: &WatchOptions, statement: &Statement) -> Result<(), Failure> {
    let mut before = Rows::default();
    for round in 1.. {
        let is_empty = if options.shows_changes {
            let now = Rows::of(&shell.committed_rows(statement.clone(), shell.options.level)?);
            let changes = now.only(&before, "+", usize::MAX) + &before.only(&now, "-", usize::MAX);
            // A write fails if the user quits the pager early, which is not an error.
            drop(shell.target.write_all(printable(&changes).as_bytes()));
            shell.target.finish()?;
            before = now;
            before.count() == 0
        } else {
            shell.run_immediately(statement.clone(), shell.options.level)?;
            shell.last.result.as_ref().is_some_and(|saved| saved.rows.is_empty())
        };
        if shell.target.is_abandoned() || round == options.count || options.until_empty && is_empty
        {
            break;
        }
        if shell.target.viewport().is_some() && !options.shows_changes {
            let now = jiff::ZonedDateTime::now();
            let seconds = options.interval.as_secs_f64();
            shell.say(&format!("at {}, every {seconds} s; Ctrl-C stops", now.strftime("%T")));
        }
        shell.connection.wait(async {
            tokio::time::sleep(options.interval).await;
            Ok::<_, Failure>(())
        })?;
    }
    Ok(())
}
