//! Transactions at the prompt, on a server that hangs or loses responses.

use crate::{
    deadline, home,
    prompt::{Terminal, interactive_node},
    server::{
        Server, Step,
        hrana::{reply, statement},
    },
};

/// Begins a transaction on a node that never responds to `slow;`, and responds to COMMIT with `commit`.
fn begin(home: &tempfile::TempDir, commit: Vec<Step>) -> (Server, Terminal) {
    let node = Server::start(move |seen| match statement(seen).as_deref() {
        None => interactive_node(seen),
        Some("slow;") => vec![Step::Hold],
        Some("COMMIT") => commit.clone(),
        Some(_) => reply(Some("b"), ""),
    });
    let mut terminal = Terminal::start(home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("BEGIN; INSERT INTO t VALUES (1);\r");
    terminal.expect("1 row affected");
    terminal.expect("tx(1)> ");
    (node, terminal)
}

fn statements(node: &Server) -> Vec<String> {
    node.seen().iter().filter_map(statement).collect()
}

#[test]
fn ctrl_c_aborts_the_transaction_and_exit_rolls_it_back() {
    let home = home();
    let (node, mut terminal) = begin(&home, Vec::new());
    terminal.type_keys("slow;\r");
    deadline::wait_until(|| statements(&node).iter().any(|sql| sql == "slow;"));
    terminal.type_keys("\x03");
    terminal.expect("The transaction is aborted");
    terminal.expect("tx(1) aborted> ");
    terminal.type_keys("COMMIT;\r");
    terminal.expect("COMMIT was not sent");
    terminal.expect("tx(1) aborted> ");
    terminal.type_keys(".tx retry\r");
    terminal.expect("1 row affected");
    terminal.expect("tx(1)!> ");
    terminal.type_keys(".connect elsewhere\r");
    terminal.expect("a transaction is open");
    terminal.expect("tx(1)!> ");
    terminal.type_keys(".exit\r");
    terminal.expect("1 statement was rolled back");
    assert_eq!(terminal.end(), Some(0));
    let sent = statements(&node);
    assert_eq!(sent.last().unwrap(), "ROLLBACK", "{sent:?}");
    assert!(!sent.iter().any(|sql| sql == "COMMIT"), "{sent:?}");
}

#[test]
fn a_lost_commit_is_not_repeated_or_reported_as_rolled_back() {
    let home = home();
    let (node, mut terminal) = begin(&home, Vec::new());
    terminal.type_keys("COMMIT;\r");
    terminal.expect("Check the data first");
    terminal.expect("tx(1)> ");
    terminal.type_keys("ROLLBACK;\r");
    terminal.expect("may have been committed");
    assert_eq!(statements(&node), ["BEGIN", "INSERT INTO t VALUES (1);", "COMMIT"]);
}
