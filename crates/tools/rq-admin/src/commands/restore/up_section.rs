//! Restricts the script of `load` or `rehearse` to what [`UpSections`] selects from it.

use rq_rows::migration::{ReadAhead, UpSections};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::{Context, backup::input::BackupInput};

/// Restricts a migration file to its Up sections, and says so.
///
/// # Errors
/// The sections of the script are uncertain.
pub(crate) fn without_down_sections(
    context: &Context,
    script: BackupInput,
) -> Result<BackupInput, Failure> {
    let sections = UpSections::open(script.reader, &script.name, ReadAhead::Full, warn)
        .map_err(|refusal| Failure::new(Exit::Invalid, format!("{refusal}. Nothing was run")))?;
    if let Some(notice) = sections.notice() {
        context.say_despite_quiet(&notice);
    }
    let length = script.length.filter(|_| sections.is_unchanged());
    Ok(BackupInput { reader: Box::new(sections), length, ..script })
}
