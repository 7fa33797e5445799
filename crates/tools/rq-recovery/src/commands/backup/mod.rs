//! `backup`: creates, lists, verifies and prunes backups.

mod age;
mod compare;
mod create;
mod drill;
mod encryption;
mod exclude;
mod extract;
mod inventory;
mod job;
mod keygen;
mod pin;
mod prune;
pub mod store;
mod verify;

pub use compare::ReferenceBackup;
pub(super) use create::save_unchecked;
pub use create::{create, find_tables};
pub use drill::load_into;
pub(super) use extract::save_tables;
use rq_command::Context;
use rq_terminal::failure::Failure;

use crate::cli::{Backup, BackupDrill, BackupPrune};

/// `backup`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: &Backup) -> Result<(), Failure> {
    match command {
        Backup::Create(args) => create(context, args).await,
        Backup::List { place } => inventory::list(context, &context.locate(place)).await,
        Backup::Show { copy } => inventory::show(context, &context.locate(copy)).await,
        Backup::Verify { copy, sample, all, fail_older_than } if *all || sample.is_some() => {
            verify::several(context, &context.locate(copy), *sample, *fail_older_than).await
        }
        Backup::Verify { copy, fail_older_than, .. } => {
            verify::verify(context, &context.locate(copy), *fail_older_than).await
        }
        Backup::Prune(args) => {
            prune::prune(
                context,
                &BackupPrune { place: context.locate(&args.place), ..args.clone() },
            )
            .await
        }
        Backup::Pin { copy } => pin::set(context, &context.locate(copy), true).await,
        Backup::Unpin { copy } => pin::set(context, &context.locate(copy), false).await,
        Backup::Drill(args) => {
            drill::drill(
                context,
                &BackupDrill { source: context.locate(&args.source), ..args.clone() },
            )
            .await
        }
        Backup::Keygen { file } => keygen::keygen(context, file),
    }
}
