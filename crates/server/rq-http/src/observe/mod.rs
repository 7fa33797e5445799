//! Monitoring: `/status`, `/metrics`, `/debug/vars`, and the counters behind them.

mod catalog;
pub(crate) mod collect;
pub(crate) mod debug;
mod details;
mod disk;
pub(crate) mod impairment;
pub(crate) mod latency;
pub(crate) mod metrics;
pub(crate) mod process;
pub(crate) mod scrape;
pub(crate) mod status;
pub(crate) mod traffic;
pub(crate) mod transactions;
mod verdict;
