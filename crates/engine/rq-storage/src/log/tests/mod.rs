//! Tests of the log: its content, rejected calls, damage detection, and waiting for space.

mod allocation;
mod behaviour;
mod damage;
mod faults;
