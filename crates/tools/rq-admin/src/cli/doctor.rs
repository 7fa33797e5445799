//! Arguments of `doctor`.

use std::time::Duration;

use clap::{
    Args, ValueHint,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use rq_command::Location;
use rq_health::{Check, Severity};
use rq_terminal::settings::duration;
use serde::de::DeserializeOwned;

/// The arguments of `rqctl doctor`.
#[derive(Args, Clone, Debug)]
pub struct Doctor {
    /// Lowest severity that gives exit code 8
    #[arg(long, value_name = "SEVERITY", value_parser = named::<Severity>(&["ok", "note", "warning", "critical"]), default_value = "warning")]
    pub fail_on: Severity,
    /// Maximum age of the last backup and of the last restore test
    #[arg(long, value_name = "TIME", default_value = "26h", value_parser = duration)]
    pub max_age: Duration,
    /// Directory or URL of backups to compare with. If given, its newest backup must have all writes, or satisfy --max-age
    /// [default: the profile's store]
    #[arg(long, value_name = "LOCATION", value_hint = ValueHint::DirPath)]
    pub backups: Option<Location>,
    /// Checks to leave out, separated by commas
    #[arg(long, value_name = "CHECK", value_parser = named::<Check>(Check::NAMES), value_delimiter = ',')]
    pub skip: Vec<Check>,
}

/// Parses one of `names` into the value that has this name in JSON.
fn named<T: DeserializeOwned + Clone + Send + Sync + 'static>(
    names: &[&'static str],
) -> impl TypedValueParser<Value = T> + use<T> {
    let values = names.iter().map(|name| PossibleValue::new(*name).hide(*name == "ok"));
    PossibleValuesParser::new(values).try_map(|name| serde_json::from_value::<T>(name.into()))
}
