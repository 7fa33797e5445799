//! Arguments of the `app` commands that concern the stored files.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand, ValueHint};
use rq_mount_protocol::{
    directory::{SIZE_LIMITS, parse_name},
    patterns::check_pattern,
};

/// The subcommands of `rqctl app` that need no mount.
#[derive(Clone, Debug, Subcommand)]
pub enum AppData {
    /// Create an application's directory, empty or from existing files
    ///
    /// The first directory makes an empty cluster a cluster of directories, which rejects SQL writes. Stop the
    /// application before you use --from. An interrupted run leaves the original in place, and can be repeated.
    Create(AppCreate),
    /// Change the size limit of a directory, also while its application runs
    Resize {
        /// Name of the application
        #[arg(value_parser = parse_name)]
        name: String,
        /// New size limit, like 500MB or 2GiB
        #[arg(value_parser = size)]
        size: u64,
    },
    /// Write one consistent state of a directory to local files, also while its application runs
    ///
    /// Takes a new backup, unless --at or --from is given. With --from, no cluster is needed. TMPDIR needs space for the
    /// directories of all applications.
    Export {
        /// The state to export.
        #[command(flatten)]
        source: AppSource,
        /// New or empty directory, or a new file whose name ends with .tar
        #[arg(long, value_name = "DIR|FILE.tar", value_hint = ValueHint::AnyPath)]
        to: PathBuf,
    },
    /// Restore one application's directory, and restart that application
    ///
    /// The application runs until the restored copy is verified, so the nodes need space for both. Other applications
    /// continue. The current state is kept first, and the command that restores it is printed.
    #[command(group(ArgGroup::new("point").args(["at", "from"]).required(true).multiple(true)))]
    Restore {
        /// The state to restore.
        #[command(flatten)]
        source: AppSource,
        /// Create a new application with this name, and leave the original unchanged
        #[arg(long = "as", value_name = "OTHER", value_parser = parse_name)]
        other: Option<String>,
    },
    /// Stop an application and delete its directory
    Remove {
        /// Name of the application
        #[arg(value_parser = parse_name)]
        name: String,
    },
}

/// The arguments of `rqctl app create`.
#[derive(Args, Clone, Debug)]
pub struct AppCreate {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Copy this directory, verify the copy, and move the original to DIR.before-rq
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub from: Option<PathBuf>,
    /// Size limit, like 500MB or 2GiB [default: 1GB, or twice the source if that is more]
    #[arg(long, value_parser = size)]
    pub size: Option<u64>,
    /// Keep matching paths on the host, without replication: cache, 'app.log*' or data/tmp; may be repeated
    #[arg(long, value_name = "PATTERN", value_parser = |it: &str| check_pattern(it).map(|()| it.to_owned()))]
    pub local: Vec<String>,
}

/// A state of an application's directory.
#[derive(Args, Clone, Debug)]
pub struct AppSource {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Restore point: a time like 2026-11-20T10:00Z or "10m ago", an ID like tx5012, or the name of a hold
    #[arg(long, value_name = "TIME|HOLD")]
    pub at: Option<String>,
    /// Backup, directory of backups, or archive; a path or a URL [default with --at: the cluster's archive]
    #[arg(long, value_name = "SOURCE", value_hint = ValueHint::AnyPath)]
    pub from: Option<PathBuf>,
}

fn size(text: &str) -> Result<u64, &'static str> {
    let parse = || {
        let (number, unit) = text.split_at(
            text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len()),
        );
        let unit = unit.trim_start().to_ascii_lowercase();
        let unit = unit.strip_suffix('b').unwrap_or(&unit);
        let (prefix, base) = unit.strip_suffix('i').map_or((unit, 1000_u128), |it| (it, 1024));
        let (power, _) = (0..).zip(["", "k", "m", "g", "t"]).find(|it| it.1 == prefix)?;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let scaled = base.pow(power).checked_mul(format!("{whole}{fraction}").parse().ok()?)?;
        u64::try_from(scaled / 10_u128.checked_pow(fraction.len().try_into().ok()?)?).ok()
    };
    parse()
        .filter(|it| SIZE_LIMITS.contains(it))
        .ok_or("use a size from 1MB to 1024TiB, such as 500MB or 2GiB")
}
