//! Remembers who sent the recent writes, so that status can name the client of a slow one that has disconnected.

use std::{collections::VecDeque, fmt, net::SocketAddr, sync::Mutex};

use rq_sync::lock;

use crate::base::command::tag::Tag;

/// For how many writes the client is remembered.
const WRITES_MAX: usize = 8192;
/// The length at which a user's name is cut.
const USER_BYTES_MAX: usize = 64;

tokio::task_local! {
    static ADDRESS: Option<SocketAddr>;
}

/// Attributes the writes that `connection` makes in its own task to a client at `address`.
pub fn with_client_address<F: Future>(
    address: Option<SocketAddr>,
    connection: F,
) -> impl Future<Output = F::Output> {
    ADDRESS.scope(address, connection)
}

/// The address that [`with_client_address`] has set for the running task.
pub fn client_address() -> Option<SocketAddr> {
    ADDRESS.try_with(|address| *address).ok().flatten()
}

/// The sender of a write.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) user: Option<String>,
    pub(crate) address: Option<SocketAddr>,
}

impl Client {
    /// The client for which the current task works.
    pub(crate) fn current(user: Option<&str>) -> Self {
        let user = user.map(|name| name[..name.floor_char_boundary(USER_BYTES_MAX)].to_owned());
        Self { user, address: client_address() }
    }
}

/// The clients of the latest writes that this node has received.
#[derive(Debug, Default)]
pub(crate) struct RecentClients(Mutex<VecDeque<(Tag, Client)>>);

impl RecentClients {
    /// Records that the current task sends a write for `user`.
    pub(crate) fn record(&self, tag: Tag, user: Option<&str>) {
        let client = Client::current(user);
        let mut writes = lock(&self.0);
        if writes.len() == WRITES_MAX {
            writes.pop_front();
        }
        writes.push_back((tag, client));
    }

    pub(crate) fn find(&self, tag: Tag) -> Option<Client> {
        lock(&self.0).iter().rfind(|(known, _)| *known == tag).map(|(_, client)| client.clone())
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.user {
            Some(user) => write!(f, "user {}", user.escape_debug())?,
            None => f.write_str("a client")?,
        }
        self.address.map_or(Ok(()), |it| {
            write!(f, " at {}", SocketAddr::new(it.ip().to_canonical(), it.port()))
        })
    }
}
