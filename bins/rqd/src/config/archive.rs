//! Checks the flags of the archive, and the keys that it shares with automatic backups.

use std::{ops::RangeInclusive, path::Path, time::Duration};

use rq_archive::{Archive, At, OWNER_POLL_INTERVAL, Settings, Tiers};
use rq_blob::encryption::{Identities, Recipients, is_named_as_encrypted};
use rq_text::duration::{GoDuration, ambiguous_minutes};

use super::{ConfigError, duration_or_never};
use crate::cli::{Cli, variables::ARCHIVE_POLL};

/// The valid intervals at which an owner looks for challenges.
const POLL_RANGE: RangeInclusive<Duration> = Duration::from_millis(200)..=Duration::from_hours(1);

/// The node's archive settings.
#[derive(Clone, Debug)]
pub struct ArchiveConfig {
    /// The archive that this node writes while it is the leader.
    pub write: Option<Archive>,
    /// Intervals, retention and limits.
    pub settings: Settings,
    /// The archive to restore into a new cluster.
    pub restore: Option<Archive>,
    /// The archive that this node serves instead of its own database.
    pub follow: Option<Archive>,
    /// The point that is restored or served.
    pub at: Option<At>,
    /// That point as the operator wrote it.
    pub at_text: String,
    /// The newest restore point that the operator agrees to give up for it, or an empty text.
    pub given_up: String,
    /// The keys to which the archive and automatic backups are encrypted.
    pub recipients: Recipients,
    /// The keys with which they are decrypted.
    pub identities: Identities,
}

fn poll_interval(text: &str) -> Result<Duration, ConfigError> {
    if text.is_empty() {
        return Ok(OWNER_POLL_INTERVAL);
    }
    let interval = text.parse::<GoDuration>().ok().and_then(|parsed| parsed.positive());
    interval.filter(|interval| POLL_RANGE.contains(interval)).ok_or_else(|| {
        ConfigError::fatal(format!(
            "the environment variable {ARCHIVE_POLL} must be a duration from 200ms to 1h, such as 3s"
        ))
    })
}

impl ArchiveConfig {
    pub(super) fn check(cli: &Cli, directory: &Path) -> Result<Self, ConfigError> {
        let own = &cli.own;
        let wrong = |flag: &str, text: &str, why: &dyn std::fmt::Display| {
            // Inline settings may hold a secret under any misspelt key.
            let text = if text.trim_start().starts_with('{') {
                "{…}".to_owned()
            } else {
                rq_text::without_credentials(text)
            };
            ConfigError::fatal(format!("invalid value {text:?} for -{flag}: {why}"))
        };
        let recipients = Recipients::parse(own.encrypt_to.split(',').filter(|it| !it.is_empty()))
            .map_err(|error| ConfigError::fatal(format!("-encrypt-to: {error}")))?;
        let identities = (!own.identity.is_empty())
            .then(|| Identities::read(Path::new(&own.identity)))
            .transpose();
        let identities = identities
            .map_err(|error| ConfigError::fatal(format!("-identity: {error}")))?
            .unwrap_or_default();
        let open = |flag, url: &str| {
            let opened = (!url.is_empty()).then(|| Archive::open(url)).transpose();
            let opened = opened.map_err(|error| wrong(flag, url, &error.for_url()))?;
            Ok::<_, ConfigError>(
                opened.map(|archive| archive.with_keys(recipients.clone(), identities.clone())),
            )
        };
        let tiers = |flag, text: &str| text.parse().map_err(|why| wrong(flag, text, &why));
        let keep = match ambiguous_minutes("-archive-keep", &own.archive_keep) {
            Some(_) => Tiers::FOREVER,
            None => tiers("archive-keep", &own.archive_keep)?,
        };
        let interval = duration_or_never("archive-interval", own.archive_interval)?;
        let at = (!own.archive_at.is_empty()).then(|| own.archive_at.parse()).transpose();
        let this = Self {
            write: open("archive", &own.archive)?,
            settings: Settings {
                interval: interval.ok_or_else(|| {
                    ConfigError::fatal("-archive-interval must be greater than 0")
                })?,
                levels: tiers("archive-levels", &own.archive_levels)?,
                keep: Some(keep),
                proof_interval: duration_or_never(
                    "archive-proof-interval",
                    own.archive_proof_interval,
                )?,
                poll_interval: poll_interval(&cli.variables.archive_poll)?,
                spool_bytes: if own.limit_archive_bytes == 0 {
                    u64::MAX
                } else {
                    own.limit_archive_bytes
                },
                scratch: directory.join("scratch"),
            },
            restore: open("restore-from", &own.restore_from)?,
            follow: open("follow-archive", &own.follow_archive)?,
            at: at.map_err(|why| wrong("archive-at", &own.archive_at, &why))?,
            at_text: own.archive_at.trim().to_owned(),
            given_up: cli.variables.archive_give_up.trim().to_owned(),
            recipients,
            identities,
        };
        this.check_conflicts(cli).map(|()| this)
    }

    /// Whether a new cluster writes the archive from which it is restored.
    pub(crate) fn continues_source(&self) -> bool {
        let both = self.write.as_ref().zip(self.restore.as_ref());
        both.is_some_and(|(written, source)| written.to_string() == source.to_string())
    }

    /// Refuses flags that contradict each other.
    fn check_conflicts(&self, cli: &Cli) -> Result<(), ConfigError> {
        if self.at.is_some() && self.restore.is_none() && self.follow.is_none() {
            return Err(ConfigError::fatal("-archive-at needs -restore-from or -follow-archive"));
        }
        if self.write.as_ref().is_some_and(|archive| !archive.can_read_own_files()) {
            return Err(ConfigError::fatal(
                "-archive with -encrypt-to needs -identity with the private key of one of the recipients: a node reads the archive to continue it and to test restores",
            ));
        }
        if !self.recipients.is_empty()
            && self.write.is_none()
            && cli.services.auto_backup.is_empty()
        {
            return Err(ConfigError::fatal(
                "-encrypt-to needs -archive or -auto-backup; it does not encrypt the data directory, or backups that clients request",
            ));
        }
        if self.recipients.is_empty() && is_named_as_encrypted(&cli.own.archive) {
            return Err(ConfigError::fatal(
                "the name of -archive ends in .age, but the archive would be in plain text: set -encrypt-to, or choose another name",
            ));
        }
        if self.restore.is_some() && !cli.services.auto_restore.is_empty() {
            return Err(ConfigError::fatal("-restore-from and -auto-restore cannot be combined"));
        }
        let of_members = [
            ("archive", &cli.own.archive),
            ("restore-from", &cli.own.restore_from),
            ("auto-backup", &cli.services.auto_backup),
            ("auto-restore", &cli.services.auto_restore),
            ("cdc-config", &cli.services.cdc_config),
            ("join", &cli.cluster.join),
            ("disco-mode", &cli.cluster.disco_mode),
        ];
        match of_members.iter().find(|(_, value)| self.follow.is_some() && !value.is_empty()) {
            Some((flag, _)) => Err(ConfigError::fatal(format!(
                "-follow-archive cannot be combined with -{flag}: such a node only serves reads from the archive"
            ))),
            None => Ok(()),
        }
    }
}
