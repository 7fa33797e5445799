//! What passes between a [`Supervisor`](super::Supervisor) and the renewals of its lease. The protocol's empty texts and
//! its epoch 0 become `None` here.

use std::{net::IpAddr, path::Path, time::Duration};

use rq_mount_protocol::{Condition, Departure, Leases, Renewal};
use serde::{Deserialize, Serialize};

use crate::{
    clock::BootTime,
    lifecycle::{Grant, Instruction},
};

/// Reported texts are cut to this length, so that no renewal is rejected for its size.
const TEXT_CHARACTERS_MAX: usize = 500;

/// What the response to a renewal says about the application; see [`Leases`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeaseUpdate {
    /// When the renewal was sent.
    pub(super) sent: BootTime,
    pub(super) grant: Option<Grant>,
    /// `None` for a mount that does not compete for the exclusive lease.
    pub(super) view: Option<Box<LeaderView>>,
}

/// See [`rq_mount_protocol::Briefing`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LeaderView {
    pub(super) refusal: Option<String>,
    pub(super) obstacle: Option<String>,
    pub(super) warnings: Vec<String>,
    pub(super) addresses: Vec<IpAddr>,
    pub(super) previous_host: String,
    pub(super) last_end: String,
}

impl LeaseUpdate {
    /// Interprets the response to a renewal that was sent at `sent`.
    pub fn new(sent: BootTime, leases: &Leases) -> Self {
        let instruction = match leases {
            Leases { is_revoked: true, .. } => Instruction::Kill,
            Leases { must_hand_over: true, .. } => Instruction::Stop,
            _ => Instruction::Run,
        };
        let view = leases.briefing.clone().map(|briefing| LeaderView {
            refusal: briefing.refusal,
            obstacle: briefing.obstacle,
            warnings: briefing.warnings,
            addresses: briefing.addresses.iter().filter_map(|text| text.parse().ok()).collect(),
            previous_host: briefing.previous_host,
            last_end: briefing.last_end,
        });
        let grant = (leases.epoch > 0).then_some(Grant { epoch: leases.epoch, sent, instruction });
        Self { sent, grant, view: view.map(Box::new) }
    }
}

/// What a host tells the cluster; see [`Renewal`] and [`Condition`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of the wire format")]
pub struct Standing {
    /// The last epoch whose command has exited, or will never start.
    pub ended_epoch: Option<u64>,
    /// A problem of a mount that the cluster's status must show.
    pub alert: Option<String>,
    /// Why the running application does not work.
    pub problem: Option<String>,
    /// Whether this host is about to leave.
    pub is_final: bool,
    /// Whether the supervisor may be granted the lease.
    pub is_admitted: bool,
    /// Why another host should run the application.
    pub fault: Option<String>,
    /// Whether the application has yet to start, or to become healthy.
    pub is_starting: bool,
    pub(super) last_failure: Option<String>,
    pub(super) takeover_failure: Option<String>,
    pub(super) addresses: Vec<IpAddr>,
    pub(super) is_new: bool,
    pub(super) is_maintenance: bool,
    /// Whether a signal has asked this host to stop.
    pub(super) is_terminating: bool,
}

impl Standing {
    /// The supervisor's part of a renewal, for the files at `path`.
    pub fn into_renewal(self, path: &Path, lease: Option<Duration>) -> Renewal {
        let text = |text: Option<String>| {
            text.unwrap_or_default().chars().take(TEXT_CHARACTERS_MAX).collect()
        };
        Renewal {
            host: host_name(),
            path: path.display().to_string(),
            exclusive_ms: lease.and_then(|lease| lease.as_millis().try_into().ok()).unwrap_or(0),
            ended_epoch: self.ended_epoch.unwrap_or(0),
            warning: self.alert.unwrap_or_default(),
            is_ready: self.is_admitted,
            condition: Some(Box::new(Condition {
                fault: text(self.fault),
                problem: text(self.problem),
                is_starting: self.is_starting,
                last_failure: text(self.last_failure),
                takeover_failure: text(self.takeover_failure),
                addresses: self
                    .addresses
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join(" "),
                is_new: self.is_new,
                is_maintenance: self.is_maintenance,
                project: None,
            })),
            ..Renewal::default()
        }
    }

    /// Why this host leaves.
    pub fn departure(&self) -> Departure {
        Departure {
            failure: self.last_failure.clone().unwrap_or_default(),
            is_requested: self.is_terminating,
        }
    }
}

pub(super) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
