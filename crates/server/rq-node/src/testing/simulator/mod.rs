//! The simulator: runs the production code with simulated time, disks and networks. Uses no scenario.
//!
//! | in reading order | provides |
//! |---|---|
//! | [`seeded`], [`watch`] | a clock, randomness and wake-ups that depend on the seed alone |
//! | [`node`] | one node, and requests to it |
//! | [`threads`] | real threads on the paused clock |
//! | [`world`], [`pause`], [`poison`] | faults: of disks, of processes and of entries |
//! | [`pace`] | appliers of unequal speed |
//! | [`versions`] | a fictitious next SQLite |
//! | [`workload`], [`history`] | requests with known effects, and a reference engine |
//! | [`switchboard`], [`cluster`] | several nodes on a network that can be partitioned |
//! | [`transfers`] | two databases, and a snapshot transfer between them |
//! | [`schedules`] | machines, clients, faults and invariants together |

pub(crate) mod cluster;
pub(crate) mod history;
pub(crate) mod node;
pub(crate) mod pace;
pub(crate) mod pause;
pub(crate) mod poison;
pub(crate) mod schedules;
pub(crate) mod seeded;
pub(crate) mod switchboard;
pub(crate) mod threads;
pub(crate) mod transfers;
pub(crate) mod versions;
pub(crate) mod volume;
pub(crate) mod watch;
pub(crate) mod workload;
pub(crate) mod world;
