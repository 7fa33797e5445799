//! Why a node cannot work with a peer.
//!
//! A [`PeerFailure`] reaches other nodes and the tools as a text and the codes of its kinds.
//! rqlite sends no codes, so a few kinds are recognized by its phrases.

/// An error's text for people, and its kinds for programs.
#[derive(Clone, Debug, Default, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct PeerFailure {
    /// The message.
    pub text: String,
    /// The known causes. An error that quotes another has the kinds of both.
    pub kinds: Vec<PeerErrorKind>,
}

impl PeerFailure {
    /// Creates a failure of these kinds.
    pub fn new(text: impl Into<String>, kinds: &[PeerErrorKind]) -> Self {
        Self { text: text.into(), kinds: kinds.to_vec() }
    }

    /// Reads what a peer has sent. `codes` is `None` for rqlite. Unknown codes,
    /// which a later release may send, are ignored.
    pub fn received(text: String, codes: Option<&[String]>) -> Self {
        let kinds = CODES.iter().filter(|(kind, code)| match codes {
            Some(codes) => codes.iter().any(|received| received == code),
            None => kind.is_in_rqlite_message(&text),
        });
        Self { kinds: kinds.map(|(kind, _)| *kind).collect(), text }
    }

    /// The codes to send beside the text.
    pub fn codes(&self) -> Vec<String> {
        let own = CODES.iter().filter(|(kind, _)| self.is(*kind));
        own.map(|(_, code)| (*code).to_owned()).collect()
    }

    /// Whether the failure is of this kind.
    pub fn is(&self, kind: PeerErrorKind) -> bool {
        self.kinds.contains(&kind)
    }

    /// Puts the peer's address before the text.
    #[must_use]
    pub fn at(self, address: &str) -> Self {
        Self { text: format!("{address}: {}", self.text), ..self }
    }

    /// Appends the reason why the leader's last contact with the peer failed.
    pub fn add_earlier_refusal(&mut self, refusal: &Self) {
        let combined = PeerError::EarlierRefusal { error: &self.text, refusal: &refusal.text };
        self.kinds.extend(combined.kinds().iter().chain(&refusal.kinds));
        self.text = combined.to_string();
    }
}

impl From<PeerError<'_>> for PeerFailure {
    fn from(error: PeerError<'_>) -> Self {
        Self::new(error.to_string(), error.kinds())
    }
}

impl From<String> for PeerFailure {
    fn from(text: String) -> Self {
        Self::new(text, &[])
    }
}

impl From<&str> for PeerFailure {
    fn from(text: &str) -> Self {
        Self::new(text, &[])
    }
}

/// An error about a peer whose cause matters to its receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum PeerError<'a> {
    #[error("it has lost entries that it had acknowledged")]
    LostEntries,
    #[error("it has diverged from the cluster")]
    Diverged,
    #[error("its disk is full")]
    DiskFull,
    #[error("Raft is not running on that node")]
    RaftStopped,
    #[error(
        "node {name} holds data of cluster {theirs}, but this is cluster {ours}; list nodes of its \
         own cluster in -join. Only if its data is no longer needed, move its data directory aside"
    )]
    ForeignData { name: &'a str, theirs: &'a str, ours: &'a str },
    #[error(
        "the request is for Raft ID {requested:016x}, but this is node {name} with Raft ID \
         {actual:016x}"
    )]
    WrongRaftId { name: &'a str, requested: u64, actual: u64 },
    #[error(
        "node {name} runs a version that is too old for this cluster (it supports apply rules up \
         to {supported}, and the cluster uses {required}): install the version of rqd that the \
         other nodes run, and start it without -stay-compatible"
    )]
    OldRules { name: &'a str, supported: u32, required: u32 },
    #[error("{address} answers as node {name}")]
    OtherNode { address: &'a str, name: &'a str },
    #[error("{address} answers as a node of cluster {cluster}")]
    OtherCluster { address: &'a str, cluster: &'a str },
    #[error(
        "{address} answers as a node of cluster {cluster}, which was recovered from this cluster"
    )]
    Successor { address: &'a str, cluster: &'a str },
    #[error(
        "{address} answers as a node of cluster {cluster}, from which this cluster was recovered"
    )]
    Predecessor { address: &'a str, cluster: &'a str },
    #[error("{error}; at its last contact with the leader: {refusal}")]
    EarlierRefusal { error: &'a str, refusal: &'a str },
    #[error("the peer is still starting")]
    Starting,
    #[error("the peer rejected this node: {0}")]
    Rejected(&'a str),
    #[error("incompatible internode protocol versions")]
    ProtocolVersion,
    #[error("the peer serves HTTP: this is not an internode address")]
    ServesHttp,
    #[error("the peer does not speak the internode protocol")]
    ForeignProtocol,
    #[error("it requires a cluster secret (-cluster-secret-file)")]
    SecretRequired,
    #[error("it has no cluster secret, but this node has one (-cluster-secret-file)")]
    SecretUnexpected,
    #[error("the cluster secrets differ (-cluster-secret-file)")]
    SecretsDiffer,
    #[error("the peer does not know the cluster secret")]
    SecretUnproven,
    #[error("cannot resolve the host name")]
    UnresolvedName,
    #[error("the host name has no address")]
    NoAddress,
    #[error("it has too many connections")]
    TooManyConnections,
    #[error("too many requests are queued")]
    TooManyQueued,
    #[error("too many requests got no response")]
    TooManyUnanswered,
}

impl PeerError<'_> {
    /// The kinds of this error, without those of a text that it quotes.
    pub fn kinds(self) -> &'static [PeerErrorKind] {
        use PeerErrorKind as Kind;

        match self {
            Self::LostEntries | Self::Diverged => &[Kind::OutdatedData],
            Self::DiskFull => &[Kind::DiskFull],
            Self::RaftStopped => &[Kind::RaftStopped],
            Self::ForeignData { .. } => &[Kind::ForeignData],
            Self::WrongRaftId { .. } => &[Kind::WrongRaftId],
            Self::OldRules { .. } | Self::ProtocolVersion => &[Kind::Version],
            Self::OtherNode { .. } => &[Kind::OtherNode],
            Self::OtherCluster { .. } => &[Kind::OtherCluster],
            Self::Successor { .. } => &[Kind::OtherCluster, Kind::Successor],
            Self::Predecessor { .. } => &[Kind::OtherCluster, Kind::Predecessor],
            Self::EarlierRefusal { .. } => &[Kind::EarlierRefusal],
            Self::Starting => &[Kind::Starting],
            Self::Rejected(_) => &[Kind::Rejected],
            Self::ServesHttp | Self::ForeignProtocol => &[Kind::ForeignProtocol],
            Self::SecretRequired
            | Self::SecretUnexpected
            | Self::SecretsDiffer
            | Self::SecretUnproven => &[Kind::Secret],
            Self::UnresolvedName | Self::NoAddress => &[Kind::Dns],
            Self::TooManyConnections | Self::TooManyQueued | Self::TooManyUnanswered => {
                &[Kind::Overloaded]
            }
        }
    }
}

/// What a message says about a peer. A message that quotes another has several kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerErrorKind {
    /// The peer's data directory is an older or different copy.
    OutdatedData,
    /// The peer's disk is full.
    DiskFull,
    /// The peer's Raft has stopped.
    RaftStopped,
    /// The peer has tried to join with the data of another cluster.
    ForeignData,
    /// The peer has a new data directory.
    WrongRaftId,
    /// The peer runs an incompatible version.
    Version,
    /// Another node has the peer's address.
    OtherNode,
    /// The peer belongs to another cluster, related or not.
    OtherCluster,
    /// The peer's cluster was recovered from this cluster.
    Successor,
    /// This cluster was recovered from the peer's cluster.
    Predecessor,
    /// The leader has recorded why its last contact with the peer failed.
    EarlierRefusal,
    /// The peer does not handle calls yet.
    Starting,
    /// The peer's store is not open.
    NotOpen,
    /// The peer has rejected the handshake.
    Rejected,
    /// Another program has the peer's address.
    ForeignProtocol,
    /// The nodes do not share a cluster secret.
    Secret,
    /// The peer's host name does not resolve.
    Dns,
    /// The peer has too many connections or requests.
    Overloaded,
    /// A certificate is outside its validity period, by the clock of either node.
    Clock,
    /// TLS has failed. The text may come from the TLS library.
    Tls,
    /// Nothing listens at the peer's address. The text comes from the operating system.
    ConnectionRefused,
}

impl PeerErrorKind {
    /// Whether rqlite's `message` reports an error of this kind.
    fn is_in_rqlite_message(self, message: &str) -> bool {
        let phrases: &[&str] = match self {
            Self::NotOpen => &["not open"],
            Self::Overloaded => &["too many"],
            Self::Tls => &["certificate", "TLS"],
            Self::ConnectionRefused => &["refused"],
            _ => &[],
        };
        phrases.iter().any(|phrase| message.contains(phrase))
    }
}

/// The code of each kind. These appear in `/nodes`, so they never change.
const CODES: &[(PeerErrorKind, &str)] = &[
    (PeerErrorKind::OutdatedData, "outdated_data"),
    (PeerErrorKind::DiskFull, "disk_full"),
    (PeerErrorKind::RaftStopped, "raft_stopped"),
    (PeerErrorKind::ForeignData, "foreign_data"),
    (PeerErrorKind::WrongRaftId, "wrong_raft_id"),
    (PeerErrorKind::Version, "version"),
    (PeerErrorKind::OtherNode, "other_node"),
    (PeerErrorKind::OtherCluster, "other_cluster"),
    (PeerErrorKind::Successor, "successor"),
    (PeerErrorKind::Predecessor, "predecessor"),
    (PeerErrorKind::EarlierRefusal, "earlier_refusal"),
    (PeerErrorKind::Starting, "starting"),
    (PeerErrorKind::NotOpen, "not_open"),
    (PeerErrorKind::Rejected, "rejected"),
    (PeerErrorKind::ForeignProtocol, "foreign_protocol"),
    (PeerErrorKind::Secret, "secret"),
    (PeerErrorKind::Dns, "dns"),
    (PeerErrorKind::Overloaded, "overloaded"),
    (PeerErrorKind::Clock, "clock"),
    (PeerErrorKind::Tls, "tls"),
    (PeerErrorKind::ConnectionRefused, "connection_refused"),
];

#[cfg(test)]
mod tests {
    use super::{PeerError, PeerErrorKind as Kind, PeerFailure};

    #[test]
    fn phrases_count_only_without_codes() {
        let text = "TLS-gateway:4002: too many open files";
        let kinds = |codes: Option<&[String]>| PeerFailure::received(text.to_owned(), codes).kinds;
        assert_eq!(kinds(None), [Kind::Overloaded, Kind::Tls]);
        assert_eq!(kinds(Some(&[])), []);
        assert_eq!(kinds(Some(&["dns".to_owned(), "future".to_owned()])), [Kind::Dns]);
    }

    #[test]
    fn each_error_arrives_with_its_kinds() {
        let (address, name, cluster) = ("db1:4002", "1", "9");
        let cases: &[(PeerError<'_>, &[Kind])] = &[
            (PeerError::LostEntries, &[Kind::OutdatedData]),
            (PeerError::Diverged, &[Kind::OutdatedData]),
            (PeerError::DiskFull, &[Kind::DiskFull]),
            (PeerError::RaftStopped, &[Kind::RaftStopped]),
            (PeerError::ForeignData { name, theirs: "8", ours: "9" }, &[Kind::ForeignData]),
            (PeerError::WrongRaftId { name, requested: 1, actual: 2 }, &[Kind::WrongRaftId]),
            (PeerError::OldRules { name, supported: 1, required: 2 }, &[Kind::Version]),
            (PeerError::OtherNode { address, name }, &[Kind::OtherNode]),
            (PeerError::OtherCluster { address, cluster }, &[Kind::OtherCluster]),
            (PeerError::Successor { address, cluster }, &[Kind::OtherCluster, Kind::Successor]),
            (PeerError::Predecessor { address, cluster }, &[Kind::OtherCluster, Kind::Predecessor]),
            (
                PeerError::EarlierRefusal { error: "Connection refused", refusal: "a reason" },
                &[Kind::EarlierRefusal],
            ),
            (PeerError::Starting, &[Kind::Starting]),
            (PeerError::Rejected("it requires TLS"), &[Kind::Rejected]),
            (PeerError::ProtocolVersion, &[Kind::Version]),
            (PeerError::ServesHttp, &[Kind::ForeignProtocol]),
            (PeerError::ForeignProtocol, &[Kind::ForeignProtocol]),
            (PeerError::SecretRequired, &[Kind::Secret]),
            (PeerError::SecretUnexpected, &[Kind::Secret]),
            (PeerError::SecretsDiffer, &[Kind::Secret]),
            (PeerError::SecretUnproven, &[Kind::Secret]),
            (PeerError::UnresolvedName, &[Kind::Dns]),
            (PeerError::NoAddress, &[Kind::Dns]),
            (PeerError::TooManyConnections, &[Kind::Overloaded]),
            (PeerError::TooManyQueued, &[Kind::Overloaded]),
            (PeerError::TooManyUnanswered, &[Kind::Overloaded]),
        ];
        for (error, expected) in cases {
            let message = error.to_string();
            let sent = PeerFailure::from(*error);
            assert_eq!(sent.kinds, *expected, "{message}");
            assert_eq!(PeerFailure::received(message.clone(), Some(&sent.codes())), sent);
        }
    }
}
