//! Changes the members of a cluster and their roles.

mod add;
mod drain;
pub mod leader;
mod membership;
pub mod node;
pub mod repair;
mod vote;
