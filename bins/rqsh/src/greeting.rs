//! Finds a host that responds, and identifies the server.

use std::time::Duration;

use rq_api::{headers, paths, status::Release};
use rq_client::{Client, Effect, Error, Method, Request};
use rq_terminal::failure::{Exit, Failure};

use crate::{connection::Connection, server::Server};

/// How long a host may take to identify itself before the next one is tried.
const GREETING_TIMEOUT: Duration = Duration::from_secs(3);

impl Connection {
    /// Selects a host that responds, if there are several. A statement would wait much longer for an unreachable host,
    /// and a write sent to it could not be retried elsewhere.
    pub(crate) fn find_host(&self) {
        if self.client().hosts().len() > 1 {
            let client = self.client().with_silence_limit(GREETING_TIMEOUT);
            // Ignore errors: the first statement reports them.
            drop(self.wait(client.send(Request::get(paths::READYZ))));
        }
    }

    /// Returns the server program, and asks for it if it is not known yet. Returns `None` if no node responds.
    pub(crate) fn identify_server(&mut self) -> Option<Server> {
        // A node names itself in every response, so this needs no permission and no leader. A proxy
        // may respond in its place, and may pass on only the paths for SQL.
        for path in [paths::READYZ, paths::QUERY] {
            if self.server.is_some() {
                break;
            }
            let response = self.wait(self.client().send(Request::get(path))).ok()?;
            self.release = response.release();
            self.server = match self.release {
                Some(_) => Some(Server::Rq),
                None => response.headers().contains_key(headers::VERSION).then_some(Server::Rqlite),
            };
        }
        self.server
    }

    /// Identifies the server and returns a one-line description.
    ///
    /// # Errors
    /// No host responds, or the user may neither query nor execute.
    pub(crate) fn greeting(&mut self) -> Result<String, Failure> {
        let client = self.client().with_silence_limit(GREETING_TIMEOUT);
        let (line, server) = self.wait(greeting(&client))?;
        self.server = server;
        Ok(line)
    }
}

async fn greeting(client: &Client) -> Result<(String, Option<Server>), Failure> {
    let status = match client.status().await {
        Ok(status) => status,
        // A user without this permission may still be allowed to run statements.
        Err(Error::Unauthorized { host, user, reason }) => {
            for path in [paths::QUERY, paths::EXECUTE] {
                // Servers check the permission before the method, so this request has no effect.
                let probe =
                    Request { method: Method::DELETE, effect: Effect::Read, ..Request::get(path) };
                if client.send(probe).await?.status() != 401 {
                    return Ok((format!("connected to {host}"), None));
                }
            }
            let reason = reason
                .map(|_| "the user needs the permission query or execute, or a grant".to_owned());
            return Err(Failure::from(Error::Unauthorized { host, user, reason }));
        }
        Err(error @ Error::Unreachable(_)) => {
            let advice =
                "start a node with: rqd DIRECTORY; or specify another host: rqsh HOST:PORT";
            let reason = Failure::from(error).message;
            return Err(Failure::new(Exit::Unreachable, format!("{reason}\n{advice}")));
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

/// Whether the server's major or minor version is newer than the shell's.
fn is_newer(version: &str) -> bool {
    Release::parse(version) > Some(Release::CURRENT)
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
