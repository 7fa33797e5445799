//! `.report`: tells what happened in the cluster during a period.

use rq_admin::{cli::Report, commands::monitoring::report};
use rq_terminal::failure::Failure;

use super::{admin::run, arguments::Arguments};
use crate::shell::Shell;

/// `.report`.
pub(super) fn report(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: Report| report::run(context, &args).await)
}
