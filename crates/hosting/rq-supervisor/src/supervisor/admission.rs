//! The checks that need the leader's first response, before this host competes for the lease.
//!
//! Only an address that the cluster does not know is probed. A known address is answered by the active host, and a
//! takeover never waits for a probe.

use std::{
    net::IpAddr,
    thread::{self, JoinHandle},
    time::Duration,
};

use super::standing::LeaseUpdate;
use crate::{
    CommandOptions, Error, ErrorKind, address,
    clock::{self, BootTime},
};

/// For how long an admitted host tells the leader that its options are new. The record of the process that it replaces
/// becomes outdated meanwhile.
const NEW_TIME: Duration = Duration::from_secs(3);

/// How far the checks are.
pub(super) enum Admission {
    Unchecked,
    /// A thread looks for other machines that use the addresses.
    Probing(JoinHandle<Result<Vec<(IpAddr, String)>, Error>>),
    /// These addresses were answered from these hardware addresses, perhaps by a host that started at the same time.
    Probed {
        time: BootTime,
        answers: Vec<(IpAddr, String)>,
    },
    Admitted {
        time: BootTime,
    },
}

impl Admission {
    pub(super) fn new(options: &CommandOptions) -> Self {
        if options.addresses.is_empty() && !options.is_maintenance {
            Self::admitted()
        } else {
            Self::Unchecked
        }
    }

    fn admitted() -> Self {
        Self::Admitted { time: clock::now() }
    }

    pub(super) fn is_complete(&self) -> bool {
        matches!(self, Self::Admitted { .. })
    }

    pub(super) fn is_recent(&self) -> bool {
        matches!(self, Self::Admitted { time } if clock::now() < *time + NEW_TIME)
    }

    /// Takes the next step after a renewal. An error ends this host.
    pub(super) fn advance(
        &mut self,
        options: &CommandOptions,
        update: &LeaseUpdate,
    ) -> Result<(), Error> {
        if let Some(refusal) = update.view.as_ref().and_then(|view| view.refusal.as_ref()) {
            return Err(Error::new(ErrorKind::Refused, refusal));
        }
        let is_unknown = |address: &IpAddr| {
            update.view.as_ref().is_some_and(|view| !view.addresses.contains(address))
        };
        *self = match std::mem::replace(self, Self::Unchecked) {
            Self::Unchecked => {
                address::check_interfaces(&options.addresses)?;
                let unknown: Vec<_> =
                    options.addresses.iter().copied().filter(is_unknown).collect();
                if unknown.is_empty() {
                    Self::admitted()
                } else {
                    Self::Probing(
                        thread::Builder::new()
                            .name("rq-probe".to_owned())
                            .spawn(move || address::probe(&unknown))?,
                    )
                }
            }
            Self::Probing(probe) if probe.is_finished() => Self::Probed {
                time: clock::now(),
                answers: probe.join().expect("the probe does not panic")?,
            },
            Self::Probed { time, answers } if update.sent > time => {
                if let Some((address, owner)) =
                    answers.iter().find(|(address, _)| is_unknown(address))
                {
                    let message = format!(
                        "--address {address} is in use by the machine {owner}; choose a free address"
                    );
                    return Err(Error::new(ErrorKind::Refused, message));
                }
                Self::admitted()
            }
            unchanged => unchanged,
        };
        Ok(())
    }
}
