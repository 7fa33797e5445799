//! The subcommands of `app`.

use clap::Subcommand;
use rq_admin::cli::AppData;

/// The arguments of `rqctl app`.
#[derive(Clone, Debug, Subcommand)]
pub enum App {
    /// The commands that concern the stored files.
    #[command(flatten)]
    Data(AppData),
}
