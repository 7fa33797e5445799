//! How far a job has come, and the text of that for `--resume`.

use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use rq_history::WriteId;
use rq_terminal::failure::{Exit, Failure};
use serde::{Deserialize, Serialize};

use super::{key::Key, queries::TableKey};

const CHECKSUM_BYTES: usize = 6;

/// Everything that a later run needs to continue a job.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) job: u64,
    /// The keys that are left; `None` once the job is complete.
    pub(super) range: Option<KeyRange>,
    /// The version of the schema under which the keys were read.
    #[serde(rename = "schema")]
    pub(super) schema_version: i64,
    /// If the key is the row ID, the index of a log entry after which the keys were still valid.
    #[serde(default, rename = "index", skip_serializing_if = "Option::is_none")]
    pub(super) valid_at_index: Option<u64>,
    /// The first batch that is known to have changed rows.
    #[serde(rename = "write")]
    pub(super) first_write: Option<WriteId>,
    /// The number of batches that are known to have changed rows, in all runs.
    pub(super) batches: u64,
    /// With `--as-it-runs`, how many of the rows that the plan has counted are left to change.
    #[serde(default, rename = "left", skip_serializing_if = "Option::is_none")]
    pub(super) rows_left: Option<u64>,
}

/// A range of keys that includes its end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct KeyRange {
    pub(super) start: Key,
    /// Whether the row at `start` is done.
    #[serde(rename = "after")]
    pub(super) excludes_start: bool,
    pub(super) end: Key,
}

impl Position {
    pub(super) fn job_id(&self) -> String {
        format!("{:012x}", self.job)
    }

    /// Records that all rows up to `key` are done.
    pub(super) fn advance(&mut self, key: Key) {
        let range = self.range.take().filter(|range| range.end != key);
        self.range = range.map(|range| KeyRange { start: key, excludes_start: true, ..range });
    }

    /// Records that a batch has changed, or may have changed, this many rows.
    pub(super) fn count_changed(&mut self, rows: u64) {
        self.rows_left = self.rows_left.map(|left| left.saturating_sub(rows));
    }

    /// The value of `--resume`. Its checksum ties it to the statement and the table's key.
    pub(super) fn encode(&self, sql: &str, key: &TableKey) -> String {
        let mut bytes = serde_json::to_vec(self).expect("a position is valid JSON");
        bytes.extend(checksum(&bytes, sql, key));
        URL_SAFE_NO_PAD.encode(bytes)
    }

    pub(super) fn decode(text: &str, sql: &str, key: &TableKey) -> Result<Self, Failure> {
        let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
        let (json, expected) = bytes.split_at(bytes.len().saturating_sub(CHECKSUM_BYTES));
        match serde_json::from_slice(json) {
            Ok(position) if checksum(json, sql, key) == expected => Ok(position),
            _ => Err(Failure::new(
                Exit::Usage,
                "--resume: the position is incomplete, or belongs to another statement or primary \
                 key; copy the whole command that the last run printed",
            )),
        }
    }
}

fn checksum(json: &[u8], sql: &str, key: &TableKey) -> Vec<u8> {
    let subject =
        format!("{}\0{}\0{}", sql.trim(), key.columns.join("\0"), key.collations.join("\0"));
    digest(&SHA256, &[json, subject.as_bytes()].concat()).as_ref()[..CHECKSUM_BYTES].to_vec()
}
