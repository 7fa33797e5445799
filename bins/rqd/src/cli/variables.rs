//! The settings that come from the environment.
//!
//! Earlier releases reject an unknown flag or key, but ignore a variable. So a variable can be set before an upgrade, and
//! stay during a downgrade.

use crate::goflag::Switch;

/// Makes a node refuse to serve a network without authentication. The image's entry point sets it.
pub(crate) const REQUIRE_AUTH: &str = "RQ_REQUIRE_AUTH";
/// Waives [`REQUIRE_AUTH`].
pub(crate) const ALLOW_ANONYMOUS: &str = "RQ_ALLOW_ANONYMOUS";
/// Waives the authentication of peers: none is required, and a cluster secret is optional.
pub(crate) const ALLOW_OPEN_RAFT: &str = "RQ_ALLOW_OPEN_RAFT";
/// Adds to `-http-allow-host`.
pub(crate) const HTTP_ALLOW_HOST: &str = "RQ_HTTP_ALLOW_HOST";
/// Adds to `-deterministic-functions`.
pub(crate) const DETERMINISTIC_FUNCTIONS: &str = "RQ_DETERMINISTIC_FUNCTIONS";
/// Confirms that `-archive-at` gives up the restore points up to the one that it names.
pub(crate) const ARCHIVE_GIVE_UP: &str = "RQ_ARCHIVE_GIVE_UP";
/// The interval at which the owner of an archive looks for challenges.
pub(crate) const ARCHIVE_POLL: &str = "RQ_ARCHIVE_POLL";

/// The values of the variables.
#[derive(Clone, Debug, Default)]
pub struct Variables {
    /// [`REQUIRE_AUTH`].
    pub(crate) requires_auth: bool,
    /// [`ALLOW_ANONYMOUS`].
    pub(crate) allows_anonymous: bool,
    /// [`ALLOW_OPEN_RAFT`].
    pub(crate) allows_open_raft: bool,
    /// [`HTTP_ALLOW_HOST`].
    pub(crate) http_allow_host: String,
    /// [`DETERMINISTIC_FUNCTIONS`].
    pub(crate) deterministic_functions: String,
    /// [`ARCHIVE_GIVE_UP`].
    pub(crate) archive_give_up: String,
    /// [`ARCHIVE_POLL`].
    pub(crate) archive_poll: String,
    /// The names of the boolean variables whose value is neither true nor false.
    pub(crate) invalid: Vec<&'static str>,
}

impl Variables {
    /// Reads the variables with `lookup`. An empty one counts as unset.
    pub(crate) fn read(lookup: impl Fn(&str) -> Option<String>) -> Self {
        let mut invalid = Vec::new();
        let mut is_true = |name: &'static str| {
            let Some(text) = lookup(name).filter(|text| !text.is_empty()) else { return false };
            let parsed = text.parse::<Switch>();
            if parsed.is_err() {
                invalid.push(name);
            }
            parsed == Ok(Switch(true))
        };
        Self {
            requires_auth: is_true(REQUIRE_AUTH),
            allows_anonymous: is_true(ALLOW_ANONYMOUS),
            allows_open_raft: is_true(ALLOW_OPEN_RAFT),
            http_allow_host: lookup(HTTP_ALLOW_HOST).unwrap_or_default(),
            deterministic_functions: lookup(DETERMINISTIC_FUNCTIONS).unwrap_or_default(),
            archive_give_up: lookup(ARCHIVE_GIVE_UP).unwrap_or_default(),
            archive_poll: lookup(ARCHIVE_POLL).unwrap_or_default(),
            invalid,
        }
    }
}
