//! What passes between an [`Application`](super::Application) and the renewals of its lease.

use std::{path::Path, time::Duration};

use rq_mount_protocol::{Condition, Departure, Leases, Renewal};
use serde::{Deserialize, Serialize};

use crate::clock::BootTime;

/// Reported texts are cut to this length, so that no renewal is rejected for its size.
const TEXT_CHARACTERS_MAX: usize = 500;

/// What a renewal says about the exclusive lease; see [`Leases`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LeaseUpdate {
    pub(super) epoch: u64,
    /// When the renewal was sent.
    pub(super) sent: BootTime,
    pub(super) must_hand_over: bool,
    pub(super) is_revoked: bool,
}

impl LeaseUpdate {
    pub(crate) fn new(sent: BootTime, leases: &Leases) -> Self {
        let Leases { epoch, must_hand_over, is_revoked, .. } = *leases;
        Self { epoch, sent, must_hand_over, is_revoked }
    }
}

/// What a host tells the cluster; see [`Renewal`] and [`Condition`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// The last epoch whose command has exited, or will never start.
    pub(crate) ended_epoch: u64,
    pub(crate) alert: String,
    pub(super) fault: String,
    pub(crate) problem: String,
    pub(super) is_starting: bool,
    pub(super) last_failure: String,
    /// Whether a signal has asked this host to stop.
    pub(super) is_terminating: bool,
    /// Whether this host is about to leave.
    pub(crate) is_final: bool,
}

impl Standing {
    pub(crate) fn into_renewal(self, path: &Path, lease: Option<Duration>) -> Renewal {
        let [fault, problem, last_failure] = [self.fault, self.problem, self.last_failure]
            .map(|it| it.chars().take(TEXT_CHARACTERS_MAX).collect());
        Renewal {
            host: rustix::system::uname().nodename().to_string_lossy().into_owned(),
            path: path.display().to_string(),
            exclusive_ms: lease.and_then(|it| it.as_millis().try_into().ok()).unwrap_or(0),
            ended_epoch: self.ended_epoch,
            warning: self.alert,
            condition: Some(Box::new(Condition {
                fault,
                problem,
                is_starting: self.is_starting,
                last_failure,
            })),
            ..Renewal::default()
        }
    }

    pub(crate) fn departure(&self) -> Departure {
        Departure { failure: self.last_failure.clone(), is_requested: self.is_terminating }
    }
}
