//! Why a node cannot work with a peer.
//!
//! These errors reach other nodes and the tools only as text, often inside another message.
//! [`PeerError`] writes that text, and [`PeerErrorKind::is_in`] recognizes it. Released versions
//! send and expect the same phrases, so those must not change.

/// An error about a peer whose text is interpreted by its receiver.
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
         other nodes run"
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
    /// Whether `message` reports or quotes an error of this kind.
    pub fn is_in(self, message: &str) -> bool {
        let phrases: &[&str] = match self {
            Self::OutdatedData => &["lost entries", "diverged"],
            Self::DiskFull => &["disk is full"],
            Self::RaftStopped => &["Raft is not running on that node"],
            Self::ForeignData => &["holds data of cluster"],
            Self::WrongRaftId => &["is for Raft ID"],
            Self::Version => &["apply rules", "protocol versions"],
            Self::OtherNode => &[" answers as node "],
            Self::OtherCluster => &[" answers as a node of cluster "],
            Self::Successor => &[", which was recovered from this cluster"],
            Self::Predecessor => &[", from which this cluster was recovered"],
            Self::EarlierRefusal => &["; at its last contact with the leader: "],
            Self::Starting => &["still starting"],
            Self::NotOpen => &["not open"],
            Self::Rejected => &["the peer rejected this node"],
            Self::ForeignProtocol => &["serves HTTP", "internode protocol"],
            Self::Secret => &["cluster secret"],
            Self::Dns => &["cannot resolve", "has no address"],
            Self::Overloaded => &["too many"],
            Self::Clock => &["'s clock", "check the clocks", "CertificateExpired"],
            Self::Tls => &["certificate", "TLS"],
            Self::ConnectionRefused => &["refused"],
        };
        phrases.iter().any(|phrase| message.contains(phrase))
    }
}

#[cfg(test)]
mod tests {
    use super::{PeerError, PeerErrorKind as Kind};

    #[test]
    fn each_error_is_recognized_as_its_kinds_and_no_other() {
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
                &[Kind::EarlierRefusal, Kind::ConnectionRefused],
            ),
            (PeerError::Starting, &[Kind::Starting]),
            (PeerError::Rejected("it requires TLS"), &[Kind::Rejected, Kind::Tls]),
            (PeerError::ProtocolVersion, &[Kind::Version, Kind::ForeignProtocol]),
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
            for kind in cases.iter().flat_map(|(_, kinds)| *kinds) {
                assert_eq!(kind.is_in(&message), expected.contains(kind), "{kind:?}: {message}");
            }
        }
    }
}
