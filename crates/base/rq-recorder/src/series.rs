//! The series of which a sample consists, and the names of those that a report interprets.
//!
//! A metric has its Prometheus name and labels. A histogram becomes `NAME_sum`, and a `NAME_range`
//! for each bucket, which does not include the lower buckets. A counter of `/debug/vars` is `MAP/KEY`.

/// The entries by which the slowest follower lags behind this leader.
pub const FOLLOWER_LAG: &str = "rq_follower_lag_entries";
/// The size of the database, including the pages that are only in the WAL so far.
pub const DATABASE_BYTES: &str = "rq_database_size_bytes";
/// The size of the WAL.
pub(crate) const WAL_BYTES: &str = "rq_wal_bytes";
/// The index of the last applied entry.
pub(crate) const APPLIED_INDEX: &str = "rq_raft_applied_index";
/// The requests with a wrong user name or password.
pub(crate) const FAILED_LOGINS: &str = "rq_http_failed_logins_total";

/// The endpoints that run SQL. Health checks are not among them.
const SQL_ENDPOINTS: [&str; 5] = ["execute", "query", "request", "hrana", "mount"];

/// The current value of one series.
#[derive(Clone, Debug, PartialEq)]
pub struct Measurement {
    /// The name of the series, with its labels.
    pub name: String,
    /// Whether the value is a total since the start, as opposed to a gauge.
    pub is_counter: bool,
    /// The value. Seconds are stored to the microsecond, and all else as whole numbers.
    pub value: f64,
}

/// What a series says about the requests that run SQL.
///
/// Only the node that a client has connected to counts its request, so the members' counts add up.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Requests {
    /// The series counts responses with a status below 500.
    Served,
    /// The series counts responses with a 5xx status.
    Failed,
    /// The series counts the requests in the latency bucket with this upper bound, in seconds.
    UpTo(f64),
}

impl Requests {
    pub(crate) fn of(series: &str) -> Option<Self> {
        if !SQL_ENDPOINTS.contains(&label(series, "endpoint")?) {
            return None;
        }
        match without_labels(series) {
            "rq_http_requests_total" if label(series, "status")? == "5xx" => Some(Self::Failed),
            "rq_http_requests_total" => Some(Self::Served),
            "rq_http_request_duration_seconds_range" => {
                label(series, "le")?.parse().ok().map(Self::UpTo)
            }
            _ => None,
        }
    }
}

/// Whether the charts of a report need the series.
pub(crate) fn is_charted(series: &str) -> bool {
    Requests::of(series).is_some() || [FOLLOWER_LAG, DATABASE_BYTES, WAL_BYTES].contains(&series)
}

/// Whether the values of the series are seconds, and so have fractions.
pub(crate) fn is_in_seconds(series: &str) -> bool {
    let name = without_labels(series);
    ["_seconds", "_seconds_total", "_seconds_sum"].iter().any(|unit| name.ends_with(unit))
}

fn without_labels(series: &str) -> &str {
    series.split_once('{').map_or(series, |(name, _)| name)
}

fn label<'a>(series: &'a str, name: &str) -> Option<&'a str> {
    let (_, labels) = series.strip_suffix('}')?.split_once('{')?;
    let value = labels.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
    Some(value.trim_matches('"'))
}
