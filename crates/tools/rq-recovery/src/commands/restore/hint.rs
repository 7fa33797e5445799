//! Names the `diff` command that shows what a restore would discard.

use rq_command::Context;
use rq_terminal::report::Format;

/// `source` has the arguments that name exactly the chosen backup or restore point.
pub(crate) fn diff_hint(context: &Context, source: &[String], tables: &[String]) -> String {
    // The cluster is the old side, so that the rows which the restore discards count as deleted.
    let mut words = vec!["diff", "cluster"];
    words.extend(source.iter().map(|word| match word.as_str() {
        "cluster" => "./cluster",
        "--at" => "--to-at",
        word => word,
    }));
    words.extend(tables.iter().flat_map(|table| ["--table", table]));
    format!("To see what would be lost: {}", context.command(&words))
}

/// Prints the hint for a user who has yet to confirm.
pub(super) fn say_before_confirmation(context: &Context, source: &[String], tables: &[String]) {
    if context.consent.confirm.is_none() && context.global.output == Format::Table {
        context.say(&diff_hint(context, source, tables));
    }
}
