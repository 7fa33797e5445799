//! The arguments of `history` and `undo`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};
use jiff::{
    Timestamp, ZonedDateTime,
    civil::{DateTime, Time},
};
use rq_archive::At;
use rq_history::{WriteId, document::Criteria};

/// The conditions that choose writes.
#[derive(Args, Clone, Debug, Default)]
pub struct WriteFilters {
    /// Only writes at or after this time, like 10:00, 1h for one hour ago, or 2026-11-20T10:00Z. Without a zone, local time
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub since: Option<Timestamp>,
    /// Only writes at or before this time
    #[arg(long, value_name = "TIME", value_parser = end_time)]
    pub until: Option<Timestamp>,
    /// Only the changes to this table; may be repeated
    #[arg(long = "table", value_name = "NAME")]
    pub tables: Vec<String>,
    /// Only the writes of this user
    #[arg(long, value_name = "USER")]
    pub by: Option<String>,
    /// Only writes that changed at least this many rows
    #[arg(long, value_name = "COUNT")]
    pub min_rows: Option<u64>,
    /// Only writes with the same statements as this write, with any values
    #[arg(long, value_name = "ID")]
    pub like: Option<WriteId>,
    /// Only writes that precede this write
    #[arg(long, value_name = "ID")]
    pub before: Option<WriteId>,
}

/// The arguments of `history`.
#[derive(Args, Clone, Debug)]
pub struct History {
    /// The subcommand, if any.
    #[command(subcommand)]
    pub command: Option<HistoryCommand>,
    /// The writes to list.
    #[command(flatten)]
    pub list: HistoryList,
}

/// The arguments of a list of writes.
#[derive(Args, Clone, Debug, Default)]
pub struct HistoryList {
    /// The conditions.
    #[command(flatten)]
    pub filters: WriteFilters,
    /// Show the changes of one row of --table: its primary key, with commas between the parts, or else its row ID
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    pub row: Option<String>,
    /// List only migrations, with what each changed and lost
    #[arg(long, conflicts_with = "row")]
    pub schema: bool,
    /// Maximum number of writes, newest first; 0 means all [default: 50 in a table, otherwise all]
    #[arg(long, value_name = "COUNT")]
    pub limit: Option<usize>,
}

/// The subcommands of `history`.
#[derive(Clone, Debug, Subcommand)]
pub enum HistoryCommand {
    /// Show one write with its rows
    Show {
        /// ID of the write, like 5012.3
        id: WriteId,
        /// Maximum number of rows
        #[arg(long, value_name = "COUNT", default_value_t = 100)]
        rows: usize,
    },
    /// Permanently erase the writes up to a time from the history of all members
    Forget {
        /// Time of the last write to erase, like now, 10:00 or 2026-11-20T10:00Z. Without a zone, local time
        #[arg(long, value_name = "TIME", value_parser = end_time)]
        until: Timestamp,
    },
}

/// The arguments of `undo`.
#[derive(Args, Clone, Debug)]
pub struct Undo {
    /// IDs of the writes, like 5012.3; rqctl history lists them
    #[arg(value_name = "ID")]
    pub ids: Vec<WriteId>,
    /// The conditions.
    #[command(flatten)]
    pub filters: WriteFilters,
    /// Leave this column of updated rows as it is now, like updated_at or orders.updated_at; may be repeated
    #[arg(long = "keep-column", value_name = "NAME")]
    #[expect(clippy::doc_markdown, reason = "the comment is the help")]
    pub keep_columns: Vec<String>,
    /// Also revert the values that later writes have set again without changing them, as many ORMs do
    #[arg(long)]
    pub ignore_reassignments: bool,
    /// Revert the other rows if some are in conflict with later writes, and save the skipped rows to a file
    #[arg(long)]
    pub skip_conflicts: bool,
    /// Directory for the file of skipped rows [default: the current directory if it is writable, or the temporary one]
    #[arg(long, value_name = "DIR", requires = "skip_conflicts", value_hint = ValueHint::DirPath)]
    pub skipped_dir: Option<PathBuf>,
    /// When rolling a migration back, keep the tables and columns that it added in new tables, if later writes changed them
    #[arg(long, conflicts_with = "tables")]
    pub set_aside: bool,
    /// When rolling a migration back, give the rows that were inserted later this value in a dropped column: a SQL literal, or plain text; may be repeated
    #[arg(long, value_name = "TABLE.COLUMN=VALUE", value_parser = column_value, conflicts_with = "tables", allow_hyphen_values = true)]
    pub fill: Vec<(String, String)>,
    /// Put the lost rows and values of one --table into a new table with this name, and change nothing else
    #[arg(long = "as", value_name = "COPY", requires = "tables", conflicts_with_all = ["keep_columns", "skip_conflicts"])]
    pub copy: Option<String>,
}

impl WriteFilters {
    /// The criteria for the writes that meet these conditions, and have one of the IDs if any are given.
    pub fn criteria(&self, ids: &[WriteId]) -> Criteria {
        let Self { since, until, tables, by, min_rows, like, before } = self.clone();
        Criteria {
            ids: ids.to_vec(),
            since,
            until,
            tables,
            by,
            min_rows: min_rows.unwrap_or_default(),
            like,
            before,
        }
    }
}

fn column_value(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((column, value)) if column.contains('.') => Ok((column.to_owned(), value.to_owned())),
        _ => Err("use TABLE.COLUMN=VALUE, such as users.plan=free"),
    }
}

/// Parses what `--at` accepts as a time, and the local times that `history` prints.
pub(super) fn time(text: &str) -> Result<Timestamp, &'static str> {
    if text == "now" {
        return Ok(Timestamp::now());
    }
    if let Ok(At::Time(time)) = text.parse() {
        return Ok(time);
    }
    if let Some(time) = local_time(text.trim(), &ZonedDateTime::now()) {
        return Ok(time);
    }
    // The history has no future, so a duration means that long ago.
    match format!("{text} ago").parse() {
        Ok(At::Time(time)) if !text.contains(':') => Ok(time),
        _ => Err(
            "use a time such as 10:00, \"1 hour ago\", 2w, \"2026-11-20 10:00\" or 2026-11-20T10:00Z",
        ),
    }
}

/// Includes all of a whole second, because `history` prints no fractions.
pub(super) fn end_time(text: &str) -> Result<Timestamp, &'static str> {
    let time = time(text)?;
    Ok(if time.subsec_nanosecond() == 0 {
        Timestamp::new(time.as_second(), 999_999_999).unwrap_or(time)
    } else {
        time
    })
}

pub(super) fn local_time(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    // The general parser of a time of day would ignore an offset, and read `12` as noon.
    let of_day =
        || ["%H:%M", "%H:%M:%S%.f"].iter().find_map(|format| Time::strptime(format, text).ok());
    let local =
        text.parse::<DateTime>().ok().or_else(|| Some(now.date().to_datetime(of_day()?)))?;
    now.time_zone().to_timestamp(local).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_means_that_long_ago() {
        for (text, seconds) in [("1h", 3600), ("2w", 14 * 86_400), ("90 minutes", 5400)] {
            let before = Timestamp::now().as_second();
            let now = time(text).unwrap().as_second() + seconds;
            assert!((before..=Timestamp::now().as_second()).contains(&now), "{text}");
        }
        for text in ["", "12", "-1h", "25:00:00", "soon"] {
            assert!(time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_time_without_a_zone_is_local() {
        let now = "2026-12-31T12:00+02:00[+02:00]".parse().unwrap();
        for text in ["9:05", "09:05:00", "2026-12-31 09:05"] {
            assert_eq!(local_time(text, &now), "2026-12-31T07:05Z".parse().ok(), "{text}");
        }
        for text in ["", "12", "10:00+01:00", "25:00", "5012.3"] {
            assert_eq!(local_time(text, &now), None, "{text}");
        }
    }
}
