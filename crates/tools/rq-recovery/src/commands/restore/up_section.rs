//! Restricts the script of `load` or `rehearse` to what [`UpSections`] selects from it.

use rq_rows::migration::{ReadAhead, UpSections};
use rq_terminal::failure::{Exit, Failure};

use crate::backup::input::BackupInput;

/// Restricts a migration file to its Up sections. Also returns what the user must be told about that.
///
/// # Errors
/// The sections of the script are uncertain.
pub fn without_down_sections(
    script: BackupInput,
) -> Result<(BackupInput, Option<String>), Failure> {
    let sections = UpSections::open(script.reader, &script.name, ReadAhead::Full)
        .map_err(|refusal| Failure::new(Exit::Invalid, format!("{refusal}. Nothing was run")))?;
    let notice = sections.notice();
    let length = script.length.filter(|_| sections.is_unchanged());
    Ok((BackupInput { reader: Box::new(sections), length, ..script }, notice))
}
