//! Connects to the cluster named by flags, environment or a profile, and to others with `.connect`.

use std::time::Duration;

use rq_api::paths;
use rq_client::{Client, Effect, Error, Method, Request, TimeLimits};
use rq_terminal::{
    failure::{Exit, Failure},
    profile::Profiles,
    settings::Settings,
};

use crate::shell::Shell;

/// How long a server may be silent: longer than it lets any statement run.
const SILENCE_MAX: Duration = Duration::from_secs(11 * 60);

/// How long a host may take to say who it is before the next one is asked.
const GREETING_MAX: Duration = Duration::from_secs(3);

/// The programs that may answer.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Server {
    Rq,
    Rqlite,
}

/// How to reach clusters.
#[derive(Clone, Debug)]
pub(crate) struct Access {
    /// The connection flags.
    pub(crate) flags: Settings,
    /// The profile that was named.
    pub(crate) profile: Option<String>,
    /// How long a connection may take.
    pub(crate) connect: Duration,
    /// How long a statement may take in all.
    pub(crate) total: Option<Duration>,
    /// The settings used to connect.
    pub(crate) settings: Settings,
    /// The user of the connection.
    pub(crate) user: Option<String>,
}

impl Access {
    /// Gives a client for the cluster that was named from outside.
    ///
    /// # Errors
    /// The settings do not go together, or a password is missing.
    pub(crate) fn client(&mut self) -> Result<Client, Failure> {
        let settings = Settings::resolve(&self.flags, self.profile.as_deref())?;
        self.make(&settings)
    }

    /// Gives a client for a profile, or for hosts with commas between them.
    ///
    /// # Errors
    /// As [`Access::client`].
    pub(crate) fn client_of(&mut self, name: &str) -> Result<Client, Failure> {
        let profiles = Profiles::load()?;
        if profiles.profiles.contains_key(name) {
            let settings = Settings::resolve(&Settings::default(), Some(name))?;
            return self.make(&settings);
        }
        // Command-line flags apply to every connection; a profile's password is never sent to other hosts.
        let hosts = name.split(',').map(str::to_owned).collect();
        let settings = Settings::resolve(&Settings { hosts, ..self.flags.clone() }, None)?;
        self.make(&settings)
    }

    /// The name of the profile in use, if its data matters.
    pub(crate) fn production(&self) -> Option<&str> {
        self.settings.profile.as_deref().filter(|_| self.settings.production)
    }

    fn make(&mut self, settings: &Settings) -> Result<Client, Failure> {
        let limits = TimeLimits { connect: self.connect, silence: SILENCE_MAX, total: self.total };
        let options = settings.options(limits)?;
        let user = options.credentials.as_ref().map(|credentials| credentials.user.clone());
        let client = Client::new(options)?;
        // Update these only on success: otherwise the old connection and its confirmations still apply.
        (self.settings, self.user) = (settings.clone(), user);
        Ok(client)
    }
}

impl Shell {
    /// Finds a host that answers, if there are several. A statement has more patience with a silent one, and a write
    /// that was sent to it could go nowhere else.
    pub(crate) fn find_host(&self) {
        if self.connection.client().hosts().len() > 1 {
            let client = self.connection.client().with_silence_limit(GREETING_MAX);
            // Ignore errors: the first statement reports them.
            drop(self.connection.wait(client.send(Request::get(paths::READYZ))));
        }
    }

    /// Finds out who answers, in a line.
    ///
    /// # Errors
    /// No host answers, or the credentials permit no statement.
    pub(crate) fn greeting(&mut self) -> Result<String, Failure> {
        let client = self.connection.client().with_silence_limit(GREETING_MAX);
        let (line, server) = self.connection.wait(greeting(&client))?;
        self.server = server;
        Ok(line)
    }
}

async fn greeting(client: &Client) -> Result<(String, Option<Server>), Failure> {
    let status = match client.status().await {
        Ok(status) => status,
        // A user without this permission may still be allowed to run statements.
        Err(Error::Unauthorized { host, user }) => {
            for path in [paths::QUERY, paths::EXECUTE] {
                // Servers check the permission before the method, so nothing is done.
                let probe =
                    Request { method: Method::DELETE, effect: Effect::Read, ..Request::get(path) };
                if client.send(probe).await?.status() != 401 {
                    return Ok((format!("connected to {host}"), None));
                }
            }
            let advice = if user.is_none() { "\nname a user with: rqsh -u NAME" } else { "" };
            let mut failure = Failure::from(Error::Unauthorized { host, user });
            failure.message.push_str(advice);
            return Err(failure);
        }
        Err(error @ Error::Unreachable(_)) => {
            let advice = "start a node with: rqd DIRECTORY; or name another host: rqsh HOST:PORT";
            return Err(Failure::new(Exit::Unreachable, format!("{error}\n{advice}")));
        }
        Err(error) => return Err(error.into()),
    };
    let newer = if is_newer(&status.build.rq) { ", newer than this shell" } else { "" };
    let (version, store) = (status.build.name() + newer, status.store.unwrap_or_default());
    let (node, state) = (store.node_id, store.raft.state.to_lowercase());
    let host = client.preferred_host();
    let server = if status.build.rq.is_empty() { Server::Rqlite } else { Server::Rq };
    let who = if node.is_empty() { "starting".to_owned() } else { format!("node {node}, {state}") };
    Ok((format!("connected to {host} ({version}, {who})"), Some(server)))
}

/// Whether a server's version has more to offer than this program knows.
fn is_newer(version: &str) -> bool {
    let parts = |version: &str| {
        let numbers = version.trim_start_matches('v').split('.').map(str::parse::<u32>);
        numbers.take(2).collect::<Result<Vec<_>, _>>().unwrap_or_default()
    };
    parts(version) > parts(env!("CARGO_PKG_VERSION"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_release_is_newer() {
        let own = env!("CARGO_PKG_VERSION");
        for (version, expected) in
            [(own, false), ("v999.0.1", true), ("0.0.9", false), ("dev", false)]
        {
            assert_eq!(is_newer(version), expected, "{version}");
        }
    }
}
