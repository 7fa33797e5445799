//! The files of a cluster that `init`, `tls` and `user` write. None of this contacts a node.

pub(crate) mod authority;
pub(crate) mod environment_file;
pub(crate) mod files;
pub mod host;
pub(crate) mod users_file;
