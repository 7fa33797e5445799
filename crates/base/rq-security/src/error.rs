//! The errors of this crate.
//!
//! Each message names the file and the reason, and can follow a caller's prefix such as `failed to get credential store: `.

use std::path::PathBuf;

/// Why a credentials, certificate, key or secret file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file cannot be opened or read.
    #[error("open {}: {reason}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        reason: String,
    },
    /// The file is larger than any sensible file of its kind.
    #[error("{} is larger than {limit_bytes} bytes", path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The maximum size.
        limit_bytes: u64,
    },
    /// The credentials file is not a JSON array of users.
    #[error("{}: {reason}", path.display())]
    BadUsers {
        /// The credentials file.
        path: PathBuf,
        /// What is wrong with it, and where.
        reason: String,
    },
    /// The credentials file is valid, except for passwords that are missing or probably not the intended ones.
    #[error("{}: {reason}", path.display())]
    UnsafePasswords {
        /// The credentials file.
        path: PathBuf,
        /// The users, and what is wrong with each.
        reason: String,
    },
    /// A password has the prefix of a hash but is not a valid hash.
    #[error("{}: password hash of user {username:?}: {reason}", path.display())]
    BadPasswordHash {
        /// The credentials file.
        path: PathBuf,
        /// The user it belongs to.
        username: String,
        /// What is wrong with it.
        reason: String,
    },
    /// A file holds no usable certificate.
    #[error("certificate {}: {reason}", path.display())]
    BadCertificate {
        /// The certificate file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// A file holds no usable private key.
    #[error("key {}: {reason}", path.display())]
    BadKey {
        /// The key file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Certificate and key are both readable but do not form a valid pair.
    #[error("certificate {} and key {}: {reason}", certificate.display(), key.display())]
    BadPair {
        /// The certificate file.
        certificate: PathBuf,
        /// The key file.
        key: PathBuf,
        /// What is wrong, for example that they do not match.
        reason: String,
    },
    /// No certificate authority is available to verify the peer.
    #[error("no CA certificate to verify peers with: {reason}")]
    NoAuthority {
        /// Why none could be loaded.
        reason: String,
    },
    /// A host is not a valid TLS server name.
    #[error("{name:?} is not a valid TLS server name: {reason}")]
    BadServerName {
        /// The host.
        name: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The file does not hold a valid cluster secret.
    #[error("cluster secret {}: {reason}", path.display())]
    BadSecret {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
}
