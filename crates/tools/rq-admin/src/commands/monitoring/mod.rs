//! Reports the state of a cluster, and changes nothing.

pub mod diag;
pub mod doctor;
pub mod health;
mod overload;
pub mod report;
pub mod status;
pub mod tls;
