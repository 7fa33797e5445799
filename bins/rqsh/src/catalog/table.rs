//! The table of all dot commands. Commands that rqlite's shell also has keep its names.

/// A dot command.
#[derive(Debug)]
pub(crate) struct Command {
    /// Selects the handler.
    pub(crate) id: CommandId,
    /// The name, without the dot.
    pub(crate) name: &'static str,
    /// The command's aliases.
    pub(crate) aliases: &'static [&'static str],
    /// The synopsis of the arguments.
    pub(crate) arguments: &'static str,
    /// A one-line description.
    pub(crate) help: &'static str,
    /// The kind of arguments, for parsing and completion.
    pub(crate) takes: ArgumentKind,
}

/// The kind of arguments that a command takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ArgumentKind {
    /// Nothing that can be completed.
    Nothing,
    /// One of these words.
    Words(&'static [&'static str]),
    /// An output mode.
    Mode,
    /// A file.
    File,
    /// A file, then a table.
    FileAndTable,
    /// A table.
    Table,
    /// A node ID.
    Node,
    /// A profile.
    Profile,
    /// The name of a saved query, or a subcommand of `.query`.
    Query,
    /// The name of a dot command.
    Command,
    /// SQL, which is not split into words.
    Sql,
    /// Arbitrary text, which is not split into words.
    Text,
}

impl Command {
    /// Whether its argument is raw text instead of a list of words.
    pub(crate) fn takes_text(&self) -> bool {
        matches!(self.takes, ArgumentKind::Sql | ArgumentKind::Text)
    }
}

const SWITCH: ArgumentKind = ArgumentKind::Words(&["on", "off"]);

/// The names of read levels.
pub(crate) const LEVELS: &[&str] = &["none", "weak", "linearizable", "strong", "auto"];

/// Builds the table from rows of ID, names, argument synopsis, argument kind and help.
macro_rules! commands {
    ($($id:ident $name:literal $(or $other:literal)* ($arguments:literal) $takes:expr, $help:literal;)*) => {
        /// Identifies a dot command. The compiler checks that the dispatcher has a handler for each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum CommandId {
            $($id),*
        }

        /// All commands, in the order of the help.
        pub(crate) static COMMANDS: &[Command] = &[$(Command {
            id: CommandId::$id,
            name: $name,
            aliases: &[$($other),*],
            arguments: $arguments,
            help: $help,
            takes: $takes,
        }),*];
    };
}

commands! {
    Help "help" or "?" or "h" ("[WORD]") ArgumentKind::Command, "List the commands, explain one, or search the manual";
    Exit "exit" or "quit" or "q" ("[CODE]") ArgumentKind::Nothing, "Exit, optionally with an exit code";
    Tables "tables" or "dt" ("[PATTERN]") ArgumentKind::Table, "List tables and views; % and _ in the pattern are wildcards";
    Schema "schema" ("[NAME] [--indent]") ArgumentKind::Table, "Print the CREATE statements of all objects or of some; % in the name is a wildcard";
    Describe "describe" or "d" ("[TABLE]") ArgumentKind::Table, "Show a table's columns, indexes, foreign keys and triggers; without a table, list all with row counts and sizes";
    Indexes "indexes" or "indices" or "di" ("[TABLE]") ArgumentKind::Table, "List the indexes";
    Fkey "fkey" ("[TABLE]") ArgumentKind::Table, "List the foreign keys";
    Refresh "refresh" ("") ArgumentKind::Nothing, "Reload the table and column names used for completion";
    Lint "lint" ("") ArgumentKind::Nothing, "Find unindexed or violated foreign keys, and tables that need ANALYZE";
    Read "read" or "i" ("FILE | '|COMMAND'") ArgumentKind::File, "Run a script from a file or a program's output; within a script, the path may be relative to that script";
    At "at" ("LEVEL SQL") ArgumentKind::Sql, "Run one query at another read level, outside any open transaction";
    Explain "explain" ("[SQL]") ArgumentKind::Sql, "Show the query plan of a statement, or of the last one";
    Param "param" or "parameter" ("[set NAME VALUE | unset NAME | clear]") ArgumentKind::Words(&["set", "unset", "clear", "list"]), "Show and set the bind parameters :name, @name, $name and ?1";
    Tx "tx" ("[list | try | retry | edit | drop NUMBER | save FILE]") ArgumentKind::Words(&["list", "try", "retry", "edit", "drop", "save"]), "List, edit or rerun the statements since BEGIN";
    Edit "edit" or "e" ("[FILE]") ArgumentKind::File, "Edit the last statement or a file in $VISUAL or $EDITOR, then run it";
    Batch "batch" ("[--dry-run] [--for TIME] ... SQL") ArgumentKind::Sql, "Run a large UPDATE or DELETE in batches, so that other writes continue; .batch --help lists all flags";
    Watch "watch" ("[SECONDS] [--count NUMBER] [--until-empty] [--diff] [SQL]") ArgumentKind::Sql, "Repeat a query, or the last one, until Ctrl-C, a number of times, or until it returns no rows; --diff prints added and removed rows";
    Query "query" ("[NAME [[VARIABLE=]VALUE ...] | save NAME | drop NAME]") ArgumentKind::Query, "List or run saved queries, or save the last statement under a name";
    Diff "diff" ("[levels] SQL") ArgumentKind::Sql, "Compare a query's result on every node, or at every level, to find replication lag or divergence";
    Mode "mode" ("[MODE [TABLE]]") ArgumentKind::Mode, "Show or set the output mode; auto selects it from the terminal or the file extension";
    Expanded "expanded" or "x" ("[on | off]") SWITCH, "Switch between one value per line and tables";
    Headers "headers" or "header" ("[on | off]") SWITCH, "Print column names";
    Types "types" ("[on | off]") SWITCH, "Show column types in the header of tables";
    NullValue "nullvalue" ("[TEXT]") ArgumentKind::Nothing, "Set the text printed for NULL; without TEXT, use each mode's default";
    Separator "separator" ("TEXT") ArgumentKind::Nothing, "Set the field separator for .import and the modes list, csv, tsv and quote, until the next .mode";
    Width "width" ("[NUMBER ...]") ArgumentKind::Nothing, "Set the minimum widths of the columns of tables; a negative width aligns to the right";
    Wrap "wrap" ("[on | off]") SWITCH, "Wrap values that are too wide for the terminal instead of truncating them";
    MaxRows "maxrows" ("[NUMBER | off]") ArgumentKind::Nothing, "Limit the number of rows shown on a terminal; .last shows all";
    Defuse "defuse" ("[on | off]") SWITCH, "Escape csv and tsv values that a spreadsheet would evaluate as formulas";
    Exact "exact" ("[on | off]") SWITCH, "Write csv, tsv and json so that an import restores the type of every value";
    Nest "nest" ("[on | off]") SWITCH, "In json and ndjson, nest values that are JSON objects or arrays instead of quoting them";
    Last "last" ("[MODE]") ArgumentKind::Mode, "Print the last result again, without truncation";
    Chart "chart" ("[COLUMN]") ArgumentKind::Nothing, "Draw the last result as a bar chart";
    Crosstab "crosstab" ("") ArgumentKind::Nothing, "Pivot the last result on its second column";
    Output "output" or "o" ("[FILE | '|COMMAND' | stderr]") ArgumentKind::File, "Send results to a file or program, or back to the terminal";
    Once "once" ("FILE | '|COMMAND'") ArgumentKind::File, "Send the next result to a file or program";
    Tee "tee" ("[FILE | off]") ArgumentKind::File, "Copy results to a file; in tabular modes, also the input and its outcome";
    Pager "pager" ("[COMMAND | off]") ArgumentKind::Nothing, "Set the pager for long results";
    Level "level" or "consistency" ("[none | weak | linearizable | strong | auto] [--freshness TIME [--strict]]") ArgumentKind::Words(LEVELS), "Show or set the read consistency level";
    Timer "timer" or "timing" ("[on | off | json]") ArgumentKind::Words(&["on", "off", "json"]), "Print a timing breakdown for each statement";
    Changes "changes" ("[on | off]") SWITCH, "Print the last insert ID";
    Eqp "eqp" ("[on | off]") SWITCH, "Show the query plan of each statement before it runs";
    Echo "echo" ("[on | off]") SWITCH, "Print each statement before it runs";
    Bail "bail" ("[on | off]") SWITCH, "Stop scripts at their first error";
    ForceWrites "forcewrites" ("[on | off]") SWITCH, "Send every statement as a write";
    BlobArray "blobarray" ("[on | off]") SWITCH, "Accepted for compatibility with rqlite; has no effect";
    Timeout "timeout" ("MILLISECONDS") ArgumentKind::Nothing, "Accepted for compatibility with sqlite3; has no effect, because writes wait on the server";
    Keys "keys" ("[emacs | vi]") ArgumentKind::Words(&["emacs", "vi"]), "Select the key bindings of the prompt";
    Prompt "prompt" ("[TEXT | off]") ArgumentKind::Nothing, "Set the prompt; it may contain {profile}, {user}, {host}, {node}, {role}, {level}, {read-only}, {tx} and {state}";
    History "history" or "s" ("[NUMBER] [TEXT]") ArgumentKind::Nothing, "Show the last NUMBER history entries (default: 20) with timestamps, optionally only those that contain TEXT";
    Log "log" ("[FILE | off]") ArgumentKind::File, "Log each statement with its time and outcome to a file";
    Print "print" ("TEXT") ArgumentKind::Nothing, "Print text to the current output";
    Shell "shell" or "system" or "!" ("COMMAND") ArgumentKind::Text, "Run an operating system command";
    Show "show" ("") ArgumentKind::Nothing, "Show all settings";
    Connect "connect" or "open" or "c" ("HOST | PROFILE") ArgumentKind::Profile, "Connect to another cluster";
    ConnInfo "conninfo" ("") ArgumentKind::Nothing, "Show the current connection";
    Status "status" ("[KEY]") ArgumentKind::Nothing, "Show the cluster's status, or one key of the node's status";
    Report "report" ("[--since TIME] [--at TIME] ...") ArgumentKind::Nothing, "Show the cluster's incidents and their causes; .report --help lists all flags";
    Nodes "nodes" ("[all]") ArgumentKind::Nothing, "List the members of the cluster";
    Leader "leader" ("") ArgumentKind::Nothing, "Show the leader";
    Ready "ready" ("") ArgumentKind::Nothing, "Check whether the cluster is ready";
    Stepdown "stepdown" ("[NODE]") ArgumentKind::Node, "Transfer leadership";
    Promote "promote" ("NODE") ArgumentKind::Node, "Make a read replica a voter";
    Demote "demote" ("NODE") ArgumentKind::Node, "Make a voter a read replica";
    Remove "remove" ("NODE") ArgumentKind::Node, "Remove a node from the cluster permanently";
    Shrink "shrink" ("[--dry-run] [--for TIME] ...") ArgumentKind::Nothing, "Return the free pages of the database to the file system; .shrink --help lists all flags";
    Snapshot "snapshot" ("[--node NODE | ENTRIES]") ArgumentKind::Nothing, "Take a snapshot and truncate the Raft log, keeping ENTRIES entries if given";
    Reap "reap" ("") ArgumentKind::Nothing, "Remove old snapshots";
    Expvar "expvar" ("[KEY]") ArgumentKind::Nothing, "Show the counters of a node";
    Extensions "extensions" ("") ArgumentKind::Nothing, "List the loaded SQLite extensions";
    Web "web" ("") ArgumentKind::Nothing, "Open the web console of the current host in a browser, or in $BROWSER";
    Sysdump "sysdump" ("FILE") ArgumentKind::File, "Write diagnostics from all members to a file";
    Import "import" ("FILE TABLE [--dry-run] [--create] [--existing skip|update] [--rejects FILE] [--no-header] ...") ArgumentKind::FileAndTable, "Insert the rows of a CSV, TSV or JSON file into a table; .import --help lists all flags";
    Writes "writes" ("[TABLE [KEY]]") ArgumentKind::Table, "List the cluster's recent writes, those to a table, or the changes of one row";
    Undo "undo" ("[ID]") ArgumentKind::Nothing, "Revert this shell's last write, or the one with this ID; later writes stay";
    Backup "backup" ("FILE [--force] [--vacuum] [--compress] [--node NODE] [--encrypt-to KEY]") ArgumentKind::File, "Back up the database to a SQLite file";
    Dump "dump" ("[FILE [TABLE,TABLE]] [--force]") ArgumentKind::File, "Dump the database or some tables as SQL, to the output or a file";
    Restore "restore" ("FILE [--at TIME] [--identity FILE]") ArgumentKind::File, "Restore the database from a backup or an archive";
    Load "load" ("FILE") ArgumentKind::File, "Replace the database with a SQLite file, or run a SQL script";
    Boot "boot" ("FILE [--at TIME] [--identity FILE]") ArgumentKind::File, "Initialize a single-node cluster from a SQLite file";
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The commands of rqlite's shell.
    const RQLITE_COMMANDS: &str = "backup blobarray boot changes consistency demote dump exit expvar extensions forcewrites help indexes leader mode \
                             nodes output promote quit read ready reap remove restore schema show snapshot status stepdown sysdump tables timer web";

    #[test]
    fn names_are_unique_and_include_all_rqlite_commands() {
        let mut names = BTreeSet::new();
        for command in COMMANDS {
            for name in std::iter::once(&command.name).chain(command.aliases) {
                assert!(names.insert(*name), "two commands are called {name}");
            }
            assert!(!command.help.ends_with('.'), "{}", command.name);
        }
        for name in RQLITE_COMMANDS.split_whitespace() {
            assert!(names.contains(name), "there is no {name}");
        }
    }
}
