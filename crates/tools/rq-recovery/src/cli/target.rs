//! The value of `--at`, which is the same in every command.

use std::str::FromStr;

use rq_archive::At;

/// A restore point as the user names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// A time, a Raft index, the ID of a restore point, or `latest`.
    Point(At),
    /// A word that may be the name of a hold. Only the archive can tell.
    Hold {
        /// The name of the hold.
        name: String,
        /// What to write instead if there is no such hold, because the word may be an incomplete time.
        advice: String,
    },
}

impl FromStr for RecoveryTarget {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match (text.parse(), hold_name(text)) {
            (Ok(at), _) => Ok(Self::Point(at)),
            (Err(advice), Ok(name)) => Ok(Self::Hold { name, advice }),
            (Err(advice), Err(_)) => Err(advice),
        }
    }
}

/// Checks the name of a hold.
pub(super) fn hold_name(text: &str) -> Result<String, &'static str> {
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    let is_valid = is_plain && (1..=100).contains(&text.len());
    is_valid.then(|| text.to_owned()).ok_or("use up to 100 letters, digits, - and _")
}
