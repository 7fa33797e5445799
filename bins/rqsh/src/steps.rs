//! Says what a dot command means for the transactions of its script.

use rq_sql::{quote_identifier, script::Survey};

use crate::{
    catalog::CommandId,
    script::{Item, ItemKind},
    words::split_words,
};

/// Whether the earlier statements of a script must be committed before an item.
pub(crate) fn needs_commit(item: &Item) -> bool {
    use CommandId as Id;
    match item.command() {
        None => item.kind == ItemKind::Statement && Survey::needs_commit(&item.text),
        Some((Id::Read, arguments)) => arguments.contains('|'),
        // These flags do not work within a transaction.
        Some((Id::Import, arguments)) => {
            arguments.contains("--rejects") || arguments.contains("--fk")
        }
        // No statement can continue after the failure of its transaction.
        Some((Id::Bail, arguments)) => arguments != "on",
        Some((command, _)) => {
            may_change_schema(command)
                || matches!(
                    command,
                    Id::At
                        | Id::Backup
                        | Id::Batch
                        | Id::Diff
                        | Id::Dump
                        | Id::Query
                        | Id::Shrink
                        | Id::Snapshot
                        | Id::Tx
                        | Id::Watch
                        | Id::Writes
                )
        }
    }
}

/// Whether a command can change the schema in ways that the script does not show.
pub(crate) fn may_change_schema(command: CommandId) -> bool {
    use CommandId as Id;
    matches!(
        command,
        Id::Boot | Id::Connect | Id::Edit | Id::Load | Id::Restore | Id::Shell | Id::Undo
    )
}

/// A text that needs the same temporary objects and counters as a command, and writes if the command does.
pub(crate) fn as_statement(command: CommandId, arguments: &str) -> String {
    match command {
        // Any of the words may be the table.
        CommandId::Import => {
            let words = split_words(arguments).unwrap_or_default();
            let names: Vec<_> = words.iter().map(|word| quote_identifier(word)).collect();
            format!("INSERT INTO {}", names.join(", "))
        }
        CommandId::Param => format!("SELECT {}", arguments.replace('"', " ")),
        CommandId::Explain => format!("EXPLAIN {arguments}"),
        _ => String::new(),
    }
}
