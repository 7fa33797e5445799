//! Tests of a whole node, both multi-threaded and simulated.
//!
//! | module | shows |
//! |---|---|
//! | [`conformance`] | log and state machine are what openraft expects |
//! | [`simulation`] | one seed, one history: a node runs the same way twice |
//! | [`crash`] | promises P1, P2, P3 at crashes at any file operation |
//! | [`interrupted_loads`], [`interrupted_changes`] | loads and the change store survive a crash or an error at any file operation |
//! | [`behaviour`], [`opening`], [`bounds`], [`full_disk`] | what clients and operators see of a node |
//! | [`differential`] | a session behaves like a SQLite connection |
//! | [`recovery`] | a node is recovered after a lost quorum, once, whatever interrupts it |
//! | [`cluster`] | several nodes in one process form, forward, follow and change |
//! | [`schedules`] | what a whole cluster promises, through thousands of seeded schedules of faults |
//! | [`addresses`] | members find each other after their IP addresses are reassigned |
//! | [`snapshot`] | a snapshot on its way arrives, whatever happens to the way, the sender, the receiver |
//! | [`undo`] | an undo happens whole and at most once, and loses no later write, under seeded faults |
//! | [`scripted`] | the exact outcome of chosen schedules |
//! | [`replay`] | what is applied late takes bounded memory and keeps nobody from the writer |
//! | [`waiting`], [`workers`] | what waits ends and is bounded, and nobody waits on an async worker |

mod addresses;
mod behaviour;
mod bounds;
mod cluster;
mod conformance;
mod crash;
mod differential;
mod full_disk;
mod interrupted_changes;
mod interrupted_loads;
mod opening;
mod recovery;
mod replay;
mod schedules;
mod scripted;
mod simulation;
mod snapshot;
mod undo;
mod waiting;
mod wire_format;
mod workers;
