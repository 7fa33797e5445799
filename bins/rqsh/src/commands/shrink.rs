//! `.shrink`: returns the free pages of the database to the file system.

use rq_admin::{cli::Shrink, commands::shrink};
use rq_terminal::failure::Failure;

use super::{admin::run, arguments::Arguments};
use crate::shell::Shell;

/// `.shrink`.
pub(super) fn shrink(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: Shrink| shrink::run(context, &args).await)
}
