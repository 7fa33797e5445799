//! Resolves host names, and falls back to their last known addresses when DNS fails or is slow.
//!
//! The application that fails over may be the DNS server, so neither nodes nor hosts may depend on DNS. But addresses are
//! reassigned, so **a remembered address is only a guess**:
//!
//! - No request goes to a guess before the peer there has been identified ([`guess`]).
//! - A [`Listener`] on a guess moves when DNS reports another address, and a guess that cannot be bound is not an error.
//!
//! Only addresses are remembered, so TLS still verifies the name.

mod names;

pub mod guess;
mod listener;

pub use listener::Listener;
pub use names::{
    expect_cluster, expected_cluster, lookup, needs_dns, prefetch, remember_in, remembered, save,
};
