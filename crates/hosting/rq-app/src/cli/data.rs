//! Arguments of the `app` commands that concern the stored files.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand, ValueHint};
use rq_command::Location;
use rq_mount_protocol::{
    directory::{SIZE_LIMITS, parse_name},
    patterns::check_pattern,
};
use rq_recovery::cli::RecoveryTarget;

/// The subcommands of `rqctl app` that need no mount.
#[derive(Clone, Debug, Subcommand)]
pub enum AppData {
    /// Create an application's directory, empty or from existing files
    ///
    /// The first directory makes an empty cluster a cluster of directories, which rejects SQL writes. Stop the
    /// application before you use --from. An interrupted run leaves the original in place, and can be repeated.
    Create(AppCreate),
    /// Apply a Compose project's edited files or new images, with a restore point
    ///
    /// Run this as root on the active host. It shows the changes, waits until a standby has the images, stops the project,
    /// keeps a restore point, starts the project, and waits until it is healthy. It prints the command that undoes the
    /// deployment, and never runs that command itself. Each wait lasts up to 5 minutes, or --timeout.
    Deploy(AppDeploy),
    /// Change the size limit of a directory, also while its application runs
    Resize {
        /// Name of the application
        #[arg(value_parser = parse_name)]
        name: String,
        /// New size limit, like 500MB or 2GiB
        #[arg(value_parser = size)]
        size: u64,
    },
    /// Replace the patterns of the paths that stay on the host, while the application is stopped
    ///
    /// The patterns apply to new files: a replicated file stays replicated until it is deleted. The current local files
    /// are lost, as in a failover.
    SetLocal {
        /// Name of the application
        #[arg(value_parser = parse_name)]
        name: String,
        /// All new patterns, as for "app create --local"
        #[arg(value_name = "PATTERN", value_parser = pattern, required_unless_present = "none")]
        patterns: Vec<String>,
        /// Remove all patterns
        #[arg(long, conflicts_with = "patterns")]
        none: bool,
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
    /// Size limit, like 500MB or 2GiB [default: 1GB, or twice the source if that is more, plus space for a database server's WAL]
    #[arg(long, value_parser = size)]
    pub size: Option<u64>,
    /// Keep matching paths on the host, without replication: cache, 'app.log*' or data/tmp; may be repeated
    #[arg(long, value_name = "PATTERN", value_parser = pattern)]
    pub local: Vec<String>,
    /// DIR is a Docker Compose project: stop it, copy its volumes and bound paths too, and pin its images. Needs root
    #[arg(long, requires = "from")]
    pub compose: bool,
    /// Copy only the files of DIR, although it has a Compose file, and leave out the project's volumes and images
    #[arg(long, requires = "from", conflicts_with = "compose")]
    pub no_compose: bool,
    /// Do not replicate this target of a symbolic link, or with --compose this bound path or volume, such as a media
    /// library. Each host must have it; may be repeated
    #[arg(long, value_name = "PATH|VOLUME", requires = "from")]
    pub keep_on_host: Vec<String>,
}

/// The arguments of `rqctl app deploy`.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct AppDeploy {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Pull the newest image of each tag
    #[arg(long)]
    pub pull: bool,
    /// Build the images of the services that have a build section
    #[arg(long)]
    pub build: bool,
    /// Do not wait until a standby can run the new deployment
    #[arg(long)]
    pub without_standby: bool,
    /// Move the volumes of an older project out of its folder, to /var/lib/rq-compose/NAME
    #[arg(long)]
    pub move_volumes: bool,
    /// Do not replicate this new bound path or volume. Each host must have it; may be repeated
    #[arg(long, value_name = "PATH|VOLUME")]
    pub keep_on_host: Vec<String>,
}

/// A state of an application's directory.
#[derive(Args, Clone, Debug)]
pub struct AppSource {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Restore point: a time like 2026-11-20T10:00Z or "10m ago", an ID like tx5012, or the name of a hold
    #[arg(long, value_name = "TIME|HOLD")]
    pub at: Option<RecoveryTarget>,
    /// Backup, directory of backups, or archive; a path or a URL [default with --at: the cluster's archive]
    #[arg(long, value_name = "SOURCE", value_hint = ValueHint::AnyPath)]
    pub from: Option<Location>,
}

fn pattern(text: &str) -> Result<String, String> {
    check_pattern(text).map(|()| text.to_owned())
}

fn size(text: &str) -> Result<u64, &'static str> {
    rq_text::size::parse(text)
        .ok()
        .filter(|bytes| SIZE_LIMITS.contains(bytes))
        .ok_or("use a size from 1MB to 1024TiB, such as 500MB or 2GiB")
}
