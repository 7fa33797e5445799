//! Serves the hosts of applications: mounts of the database, replicated directories, and the leases of both.

pub(crate) mod directory;
pub(crate) mod leases;
pub(crate) mod mount;
