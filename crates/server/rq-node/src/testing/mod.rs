//! Tests of whole nodes and clusters: the [`simulator`], and the [`scenarios`] that run in it.

mod scenarios;
pub(crate) mod simulator;
