//! Changes the members of a cluster and their roles.

mod add;
mod drain;
pub mod forming;
pub mod leader;
mod membership;
pub mod node;
mod rating;
mod remove;
pub mod repair;
mod roll;
mod roll_baseline;
mod roll_command;
mod roll_findings;
mod vote;
