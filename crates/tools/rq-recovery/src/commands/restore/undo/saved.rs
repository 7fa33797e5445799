//! The restore point or backup from which a restore can be undone.

use rq_archive::Archive;
use rq_command::{Context, Location};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::Cleanup,
};

use crate::{
    backup::catalog::{self, BackupFile},
    commands::archive::{compare::HeldPoint, store::blocking},
};

/// Introduces the undo of a replacement whose outcome is unknown.
const UNDO_IN_DOUBT: &str = "If the data was replaced, this undoes it";

/// The data that is about to be replaced. The user learns of it only if the replacement may have happened.
///
/// Dropping it removes the data, so signals must be postponed from the replacement until [`Self::conclude`].
pub struct SavedData {
    place: SavedPlace,
    /// The command that restores the data.
    undo: String,
    /// Removes the data, unless it has been announced.
    removal: Cleanup,
}

/// Where the data was saved.
#[derive(Clone)]
pub(super) enum SavedPlace {
    Point { archive: Box<Archive>, url: String, txid: u64, hold: HeldPoint },
    Backup(Location),
}

impl SavedData {
    /// The undo consists of `command`, the arguments that name `place`, and `flags`.
    pub(super) fn new(
        context: &Context,
        place: SavedPlace,
        command: &[&str],
        flags: &[&str],
    ) -> Self {
        let source = match &place {
            SavedPlace::Point { url, txid, .. } => {
                vec![url.clone(), "--at".to_owned(), format!("tx{txid}")]
            }
            SavedPlace::Backup(path) => vec![path.to_string()],
        };
        let source: Vec<_> = source.iter().map(String::as_str).collect();
        Self {
            removal: Cleanup::new(
                "the saved data is not needed, but was not removed",
                place.clone().remove(),
            ),
            place,
            undo: context.command(&[command, &source, flags].concat()),
        }
    }

    /// Returns the command that undoes a replacement. If the replacement has certainly failed, removes the saved data.
    ///
    /// # Errors
    /// The error of the replacement, with the undo if its outcome is unknown.
    #[crate::boxed(?Send)]
    pub async fn conclude(
        saved: Option<Self>,
        context: &Context,
        replaced: Result<(), Failure>,
    ) -> Result<Option<String>, Failure> {
        let Some(saved) = saved else { return replaced.map(|()| None) };
        match replaced {
            Ok(()) => Ok(Some(saved.announce(context))),
            Err(failure)
                if failure.exit.is_signal()
                    || matches!(failure.exit, Exit::OutcomeUnknown | Exit::TimedOut) =>
            {
                Err(with_undo(failure, Some(&saved.announce(context))))
            }
            Err(failure) => {
                saved.discard().await;
                Err(failure)
            }
        }
    }

    pub(super) async fn discard(mut self) {
        self.removal.run().await;
    }

    fn announce(mut self, context: &Context) -> String {
        self.removal.dismiss();
        context.say_despite_quiet(&match &self.place {
            SavedPlace::Point { hold, .. } => {
                format!("the current data is kept as {}", hold.description)
            }
            SavedPlace::Backup(path) => format!("the current data is kept in {path}"),
        });
        // `--quiet` hides the final report, but the way back must reach a script's log.
        if context.global.quiet {
            context.say_despite_quiet(&format!("To undo: {}", self.undo));
        }
        self.undo.clone()
    }
}

impl SavedPlace {
    /// Removes the backup, or the hold on the restore point.
    async fn remove(self) -> Result<(), Failure> {
        match self {
            Self::Point { archive, hold, .. } => {
                blocking(&archive, move |archive| archive.unhold(&hold.name)).await
            }
            Self::Backup(path) => catalog::remove(&BackupFile::find(&path).await?).await,
        }
    }
}

/// Adds the undo to a failure after which the data may have been replaced.
pub(crate) fn with_undo(mut failure: Failure, undo: Option<&str>) -> Failure {
    failure.message.extend(undo.map(|undo| format!("\n{UNDO_IN_DOUBT}: {undo}")));
    failure
}
