//! The dot commands that run scripts, programs or single statements, and those that manage the session.

use std::{
    collections::HashMap,
    io::{self, Write as _},
    path::Path,
    process::Command,
};

use rq_client::{Parameter, Statement};
use rq_sql::{script::Carryover, split};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::print,
};
use tempfile::NamedTempFile;

use super::{
    arguments::{Arguments, not_applicable},
    edit::edited,
    settings::find_level,
};
use crate::{
    parameters::{self, bind},
    schema::Schema,
    shell::Shell,
    sql::{self, StatementEffect},
};

/// `.exit`.
pub(super) fn exit(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let code = match arguments.one()? {
        None => 0,
        Some(code) => {
            code.parse().map_err(|_| arguments.wrong("an exit code is a number from 0 to 255"))?
        }
    };
    shell.scripts.exit_code = Some(code);
    Ok(())
}

/// `.print`.
pub(super) fn print_text(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    // A write fails if the user quits the pager early, which is not an error.
    drop(writeln!(shell.target, "{}", arguments.words.join(" ")));
    shell.target.finish()
}

/// `.shell`.
pub(super) fn shell(_shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let command = arguments.text("the command")?;
    let status = Command::new("sh").args(["-c", command]).status();
    let failed = |reason: String| Failure::new(Exit::Failed, format!("{command:?}: {reason}"));
    match status.map_err(|error| failed(error.to_string()))? {
        status if status.success() => Ok(()),
        status => Err(failed(status.to_string())),
    }
}

/// `.read`.
pub(super) fn read(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let path = &arguments.path()?;
    let Some(command) = path.strip_prefix('|') else { return shell.run_file(Path::new(path)) };
    shell.run_script(path, output_of(command)?)
}

/// Runs a program to completion and returns its output. The output of a failed program is discarded: it could be
/// truncated, for example before the WHERE of a DELETE.
pub(super) fn output_of(command: &str) -> Result<NamedTempFile, Failure> {
    let run = || {
        let file = NamedTempFile::new()?;
        let status = Command::new("sh").args(["-c", command]).stdout(file.reopen()?).status()?;
        if status.success() { Ok(file) } else { Err(io::Error::other(status.to_string())) }
    };
    run().map_err(|error| {
        Failure::new(Exit::Failed, format!("{command:?}: {error}; its output was discarded"))
    })
}

/// `.at`.
pub(super) fn at(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let text = arguments.text("the level")?;
    let (level, text) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    let level = find_level(level)?;
    if sql::effect(text) != StatementEffect::Reads {
        return Err(arguments.wrong("read levels apply only to queries: SELECT, VALUES or EXPLAIN"));
    }
    shell.expect_no_temporary("at", text)?;
    shell.run_immediately(bind(text.trim(), &shell.session.parameters)?, level)
}

/// `.explain`.
pub(super) fn explain(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let last = shell.last.text.clone();
    let text = if arguments.rest.is_empty() && !last.is_empty() {
        &last
    } else {
        arguments.text("the statement")?
    };
    let plan = shell.plan(text)?;
    drop(shell.target.write_all(plan.as_bytes()));
    shell.target.finish()
}

/// `.tx`.
pub(super) fn tx(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let words: Vec<_> = arguments.words.iter().map(String::as_str).collect();
    let Some(transaction) = &mut shell.session.transaction else {
        return Err(not_applicable("no transaction is open; BEGIN opens one"));
    };
    let statements = &mut transaction.statements;
    match words.as_slice() {
        [] | ["list"] => {
            let numbered = statements.iter().enumerate();
            let lines =
                numbered.map(|(index, statement)| format!("{}: {}\n", index + 1, statement.sql));
            print(lines.collect::<String>().as_bytes())
        }
        ["drop", number] => {
            let index = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
            let Some(index) = index.filter(|index| *index < statements.len()) else {
                let message = format!(
                    "statement {number} does not exist; the transaction has {}",
                    statements.len()
                );
                return Err(not_applicable(&message));
            };
            statements.remove(index);
            shell.scripts.places.clear();
            shell.rerun()
        }
        ["save", path] => {
            let text = format!("BEGIN;\n{}COMMIT;\n", script(statements));
            std::fs::write(path, text).map_err(|error| {
                Failure::new(Exit::Failed, format!("{path} cannot be written: {error}"))
            })
        }
        ["try"] => {
            let statements = statements.clone();
            shell.dry_run(&statements)
        }
        ["retry"] if transaction.live.is_none() => {
            shell.say("the statements are queued; COMMIT runs them");
            Ok(())
        }
        ["retry"] => shell.rerun(),
        ["edit"] => {
            let before = statements.clone();
            let Some(text) = edited(&lines(&before))? else { return Ok(()) };
            shell.session.transaction.get_or_insert_default().statements =
                rebind(shell, &before, &text)?;
            shell.scripts.places.clear();
            shell.rerun()
        }
        _ => Err(arguments.wrong("invalid arguments")),
    }
}

/// Splits edited text into statements. Unchanged ones keep their bound values and need no new confirmation.
fn rebind(shell: &Shell, before: &[Statement], edited: &str) -> Result<Vec<Statement>, Failure> {
    let mut by_text: HashMap<&str, (Vec<&Statement>, usize)> = HashMap::new();
    for statement in before {
        by_text.entry(bare(&statement.sql)).or_default().0.push(statement);
    }
    let (mut statements, mut has_new_bindings) = (Vec::new(), false);
    for parsed in split::statements(edited).filter(|parsed| !parsed.is_empty) {
        let text = parsed.text.trim();
        if let Some((earlier, used)) = by_text.get_mut(bare(text)) {
            statements.push(earlier[*used % earlier.len()].clone());
            *used += 1;
        } else {
            let statement = bind(text, &shell.session.parameters)?;
            shell.confirm_statement(&statement)?;
            has_new_bindings |= !statement.parameters.is_empty();
            statements.push(statement);
        }
    }
    for (text, (earlier, used)) in by_text {
        let is_current = |one: &&Statement| {
            bind(&one.sql, &shell.session.parameters)
                .is_ok_and(|now| now.parameters == one.parameters)
        };
        if has_new_bindings && used == 0 && !earlier.iter().all(is_current) {
            return Err(not_applicable(&format!(
                "{text} was queued with values that differ from the current parameters, and editing it would lose \
                 them: write the values into it. Nothing was changed"
            )));
        }
        let differ = earlier.iter().any(|one| one.parameters != earlier[0].parameters);
        if differ && used != 0 && used != earlier.len() {
            return Err(not_applicable(&format!(
                "{text} was queued {} times with different values, and the editor does not show which is which: \
                 remove one with .tx drop, or type another. Nothing was changed",
                earlier.len()
            )));
        }
    }
    Ok(statements)
}

/// Joins statements, with a `;` after each.
fn lines(statements: &[Statement]) -> String {
    statements.iter().map(|statement| format!("{};\n", bare(&statement.sql))).collect()
}

/// Formats statements as a script, with `.param set` lines for their bound values.
fn script(statements: &[Statement]) -> String {
    let mut text = String::new();
    for statement in statements {
        for (index, Parameter { name, value }) in statement.parameters.iter().enumerate() {
            let name = name.clone().unwrap_or_else(|| (index + 1).to_string());
            text.push_str(&format!(".param set {name} {}\n", parameters::show(value)));
        }
        text.push_str(&lines(std::slice::from_ref(statement)));
    }
    text
}

/// Strips a statement's trailing `;`.
fn bare(sql: &str) -> &str {
    sql.trim_end().trim_end_matches(';')
}

/// `.connect`.
pub(super) fn connect(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let name = arguments.one()?.ok_or_else(|| arguments.wrong("the host is missing"))?;
    if shell.session.transaction.is_some() {
        return Err(not_applicable("a transaction is open; COMMIT or ROLLBACK ends it"));
    }
    if arguments.name == "open" && Path::new(name).is_file() {
        return Err(not_applicable(&format!(
            "rqsh connects to clusters, not files; .load {name} replaces the database with that file"
        )));
    }
    let before = (shell.connection.client().clone(), shell.access.clone(), shell.connection.server);
    let client = shell.access.client_for(name)?;
    shell.connection.change(client);
    match shell.connection.greeting() {
        Ok(greeting) => shell.say(&greeting),
        Err(failure) => {
            shell.connection.change(before.0);
            (shell.access, shell.connection.server) = (before.1, before.2);
            return Err(failure);
        }
    }
    if let Some(level) = shell.access.settings.level {
        shell.options.level = level.into();
        shell.options.freshness = None;
    }
    shell.connection.request_members();
    shell.session.pragmas.clear();
    shell.session.carryover = Carryover::default();
    shell.session.foreign_keys.review = None;
    shell.session.last_index = None;
    *shell.schema.get() = Schema::default();
    shell.refresh_schema();
    Ok(())
}

/// `.conninfo`.
pub(super) fn conninfo(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    let greeting = shell.connection.greeting()?;
    let user = shell.access.user.as_deref().unwrap_or("anonymous");
    let profile = shell.access.settings.profile.as_deref().unwrap_or("none");
    let production = if shell.access.settings.production { ", production" } else { "" };
    let tls = if shell.connection.client().preferred_host().is_https() { "yes" } else { "no" };
    let level = shell.options.level.name();
    // Without the status permission, leave out the index and show the rest.
    let status = shell.connection.wait(shell.connection.client().status()).ok();
    let applied = status.and_then(|status| status.store).map(|store| store.raft.applied_index);
    let applied = applied.filter(|index| *index > 0);
    let applied = applied.map_or_else(String::new, |index| format!("applied index: {index}\n"));
    let text = format!(
        "{greeting}\nuser: {user}\nprofile: {profile}{production}\nTLS: {tls}\nread level: {level}\n{applied}"
    );
    print(text.as_bytes())
}
