//! Connects to the cluster named by flags, environment or a profile, and to others with `.connect`.

use std::time::Duration;

use rq_client::{Client, TimeLimits};
use rq_terminal::{failure::Failure, profile::Profiles, settings::Settings};

/// The idle timeout of a connection. It exceeds the server's longest statement timeout.
const IDLE_TIMEOUT: Duration = Duration::from_secs(11 * 60);

/// The settings from which the shell builds its clients.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    /// The connection flags.
    pub(crate) flags: Settings,
    /// The profile given by `--profile` or `RQ_PROFILE`.
    pub(crate) profile: Option<String>,
    /// The connection timeout.
    pub(crate) connect: Duration,
    /// The overall timeout of a statement.
    pub(crate) total: Option<Duration>,
    /// The resolved settings of the current connection.
    pub(crate) settings: Settings,
    /// The authenticated user.
    pub(crate) user: Option<String>,
}

impl Connector {
    /// Builds a client for the cluster given by the flags, the environment or a profile.
    ///
    /// # Errors
    /// The settings conflict, or a password is missing.
    pub(crate) fn client(&mut self) -> Result<Client, Failure> {
        let settings = Settings::resolve(&self.flags, self.profile.as_deref())?;
        self.make(&settings)
    }

    /// Builds a client for a profile name or a comma-separated list of hosts.
    ///
    /// # Errors
    /// See [`Connector::client`].
    pub(crate) fn client_for(&mut self, name: &str) -> Result<Client, Failure> {
        let profiles = Profiles::load()?;
        if profiles.profiles.contains_key(name) {
            let settings = Settings::resolve(
                &Settings { fk: self.flags.fk, ..Settings::default() },
                Some(name),
            )?;
            return self.make(&settings);
        }
        // Command-line flags apply to every connection; a profile's password is never sent to other hosts.
        let hosts = name.split(',').map(str::to_owned).collect();
        let settings = Settings::resolve(&Settings { hosts, ..self.flags.clone() }, None)?;
        self.make(&settings)
    }

    /// The name of the current profile, if it is marked as production.
    pub(crate) fn production(&self) -> Option<&str> {
        self.settings.profile.as_deref().filter(|_| self.settings.production)
    }

    fn make(&mut self, settings: &Settings) -> Result<Client, Failure> {
        let limits = TimeLimits { connect: self.connect, silence: IDLE_TIMEOUT, total: self.total };
        let options = settings.options(limits)?;
        let user = options.credentials.as_ref().map(|credentials| credentials.user.clone());
        let client = Client::new(options)?.with_server_timeout(self.total.unwrap_or_default());
        // Update these only on success: otherwise the old connection and its confirmations still apply.
        (self.settings, self.user) = (settings.clone(), user);
        Ok(client)
    }
}
