//! Notices a variable `TZ` that the C library does not know, and so takes for UTC.

use std::{env, fs, path::Path};

use crate::{config::Config, refusals::has_no_cluster};

/// The names that mean UTC, in any case, and with or without the prefix `Etc/`.
const UTC_NAMES: [&str; 10] =
    ["utc", "uct", "gmt", "greenwich", "universal", "zulu", "z", "gmt0", "gmt+0", "gmt-0"];

/// Where the C library finds the zones, unless `TZDIR` is set.
const ZONE_DIRECTORY: &str = "/usr/share/zoneinfo";

/// The zone of the system, which is UTC without this file.
const SYSTEM_ZONE: &str = "/etc/localtime";

/// The value of `TZ`, if it names no zone on this machine. A temporary node of `rqctl` has none.
pub(super) fn unknown() -> Option<String> {
    let value = env::var_os("TZ")?.to_string_lossy().into_owned();
    if env::var_os("RQ_TEMPORARY_NODE").is_some() || !rq_node::Zone::of_machine().is_utc() {
        return None;
    }
    let name = value.strip_prefix(':').unwrap_or(&value);
    let directory = env::var_os("TZDIR").filter(|path| !path.is_empty());
    let file = Path::new(&directory.unwrap_or_else(|| ZONE_DIRECTORY.into())).join(name);
    let lowercase = name.to_ascii_lowercase();
    let is_known = ["", SYSTEM_ZONE].contains(&name)
        || UTC_NAMES.contains(&lowercase.strip_prefix("etc/").unwrap_or(&lowercase))
        || is_posix_rule(name)
        || (file.is_file() && fs::read(&file).is_ok_and(|bytes| bytes.starts_with(b"TZif")));
    (!is_known).then_some(value)
}

/// Whether a text begins with the abbreviation of a zone and its offset, like `WET0` or `<+00>0`.
fn is_posix_rule(text: &str) -> bool {
    let (abbreviation, rest) = match text.strip_prefix('<') {
        Some(quoted) => quoted.split_once('>').unwrap_or_default(),
        None => text.split_at(text.bytes().take_while(u8::is_ascii_alphabetic).count()),
    };
    let offset = rest.strip_prefix(['+', '-']).unwrap_or(rest);
    abbreviation.len() >= 3 && offset.starts_with(|first: char| first.is_ascii_digit())
}

/// Fails if the zone is unknown.
pub(super) fn check() -> Result<(), String> {
    unknown().map_or(Ok(()), |name| {
        Err(format!(
            "TZ={name} is no time zone on this machine, and would mean UTC: correct the name, install the package tzdata, \
             or unset TZ"
        ))
    })
}

/// Refuses an unknown zone on an empty node. A member must not stay down for it.
pub(super) fn check_at_start(config: &Config) -> Result<(), String> {
    match check() {
        Err(problem) if !has_no_cluster(&config.data_directory) => {
            tracing::warn!("{problem}. Until then, the cluster keeps its zone");
            Ok(())
        }
        result => result,
    }
}
