//! Layer 2: applies committed entries to the database. Knows nothing of other nodes.

pub(crate) mod apply;
pub(crate) mod backup;
pub(crate) mod cdc;
pub(crate) mod current_entry;
pub(crate) mod damage;
pub(crate) mod disk_usage;
mod disk_wait;
pub(crate) mod engine;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod parking;
pub(crate) mod progress;
pub(crate) mod spare_tracker;

use std::sync::Arc;

/// What this layer offers to the higher ones.
pub(crate) struct StateLayer {
    pub(crate) engine: Arc<engine::Engine>,
    pub(crate) progress: Arc<progress::Progress>,
    pub(crate) health: Arc<health::Health>,
    pub(crate) space: Arc<disk_usage::DiskSpace>,
    pub(crate) copier: backup::DatabaseCopier,
    pub(crate) changes: Arc<cdc::Changes>,
    pub(crate) history: Arc<history::History>,
}
