//! The dot commands that behave differently in scripts when the program is installed as `rqlite`.

use rq_api::paths;
use rq_client::Statement;
use rq_terminal::{failure::Failure, terminal::print};

use super::{
    arguments::{Arguments, Handler},
    cluster,
};
use crate::{catalog::find, output::mode::Mode, shell::Shell, words::expand_home};

/// Runs the command as rqlite's shell would. Returns `None` if its behaviour is the same in both shells.
pub(super) fn run(shell: &mut Shell, name: &str, rest: &str) -> Option<Result<(), Failure>> {
    let sql = |shell: &mut Shell, sql: &str| {
        shell.run_immediately(Statement::new(sql), shell.options.level)
    };
    Some(match (name, rest) {
        ("tables", "") => {
            sql(shell, "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")
        }
        ("schema", "") => sql(shell, "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL"),
        ("indexes", "") => sql(shell, "SELECT sql FROM sqlite_schema WHERE type = 'index'"),
        ("nodes", _) => shell.print_part(paths::NODES, ""),
        ("leader", _) => shell.print_part(paths::LEADER, ""),
        ("status", key) => shell.print_part(paths::STATUS, key),
        // rqlite's `column` mode draws borders, like `table` here.
        ("mode", "") if shell.options.style.mode == Mode::Table => print(b"column\n"),
        ("mode", "column") => {
            shell.options.style.mode = Mode::Table;
            Ok(())
        }
        (_, "") => return None,
        ("backup", path) => {
            let words = vec![expand_home(path), "--force".to_owned()];
            delegate(shell, cluster::backup, name, words, "")
                .and_then(|()| print(b"backup file written successfully\n"))
        }
        ("dump", rest) => {
            let words = rest.split_whitespace().chain(["--force"]).map(expand_home).collect();
            delegate(shell, cluster::dump, name, words, "")
                .and_then(|()| print(b"SQL text file written successfully\n"))
        }
        ("restore", path) => replace(shell, cluster::load, "load", path)
            .and_then(|()| print(b"Database restored successfully.\n")),
        ("boot", path) => replace(shell, cluster::boot, name, path)
            .and_then(|()| print(b"Node booted successfully.\n")),
        ("demote", node) => delegate(shell, cluster::demote, name, vec![node.to_owned()], node),
        ("remove", node) => delegate(shell, cluster::remove, name, vec![node.to_owned()], node),
        _ => return None,
    })
}

/// Replaces the database with a file.
fn replace(shell: &mut Shell, handler: Handler, name: &str, path: &str) -> Result<(), Failure> {
    let leader = shell.connection.wait(shell.connection.client().leader())?;
    delegate(shell, handler, name, vec![expand_home(path)], &leader.id)
}

/// Runs the `rqsh` command `name`, with `confirmation` typed in advance: rqlite's shell never asks.
fn delegate(
    shell: &mut Shell,
    handler: Handler,
    name: &str,
    words: Vec<String>,
    confirmation: &str,
) -> Result<(), Failure> {
    let arguments = Arguments { command: find(name)?, name, words, rest: "" };
    shell.invocation.consent.confirm = Some(confirmation.to_owned());
    let result = handler(shell, &arguments);
    shell.invocation.consent.confirm = None;
    result
}
