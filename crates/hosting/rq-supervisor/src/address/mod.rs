//! The floating IP addresses of an application.
//!
//! An address is added with a lifetime, so the kernel removes it before the lease ends even if all our processes are
//! killed or frozen. The address has a full-length prefix and is deprecated, so it creates no route to the subnet, and
//! is never chosen as the source of this host's own connections.

mod flows;
mod frames;
mod link;
mod netlink;

use std::{io, net::IpAddr, thread, time::Duration};

use rustix::thread::{CapabilitySet, capabilities};

pub use self::flows::forget_udp_flows;
use self::{
    link::{Link, PacketSocket},
    netlink::InterfaceAddress,
};
use crate::{
    Error, ErrorKind,
    checks::usage,
    clock::{self, BootTime},
};

/// With a shorter lease, an address would expire during a leader election.
const LEASE_MIN: Duration = Duration::from_secs(5);
/// Addresses are announced with each renewal at first, and then at an interval.
const FIRST_ANNOUNCEMENTS: Duration = Duration::from_millis(1500);
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_secs(3);
/// How late the kernel may remove an expired address.
const EXPIRY_DELAY: Duration = Duration::from_secs(1);

/// The addresses that this host holds while it is active.
pub(crate) struct FloatingAddresses {
    addresses: Vec<IpAddr>,
    tenure: Option<Tenure>,
}

/// The time from adding the addresses until removing them.
struct Tenure {
    start: BootTime,
    end: BootTime,
    next_announcement: BootTime,
    socket: PacketSocket,
}

impl FloatingAddresses {
    pub(crate) fn new(addresses: Vec<IpAddr>) -> Self {
        Self { addresses, tenure: None }
    }

    /// Adds or replaces the addresses, and announces them if that is due. Returns false if too little time is left.
    pub(crate) fn hold(&mut self, until: BootTime) -> Result<bool, Error> {
        let now = clock::now();
        let tenure = match &mut self.tenure {
            Some(tenure) => tenure,
            none => none.insert(Tenure {
                start: now,
                end: until,
                next_announcement: now,
                socket: PacketSocket::for_sending()?,
            }),
        };
        tenure.end = until;
        let must_announce = now >= tenure.next_announcement;
        if must_announce && now >= tenure.start + FIRST_ANNOUNCEMENTS {
            tenure.next_announcement = now + ANNOUNCEMENT_INTERVAL;
        }
        let existing = netlink::list()?;
        let hold_one = |address: IpAddr| {
            let interface = choose_interface(address, &existing)?;
            let Ok(seconds @ 1..) = until.saturating_sub(clock::now()).as_secs().try_into() else {
                return Ok(false);
            };
            netlink::replace(address, interface, seconds).map_err(|error| {
                Error::new(ErrorKind::Local, format!("cannot add the address {address}: {error}"))
            })?;
            if must_announce {
                // A lost announcement is repeated, and `fault` reports an interface that is down.
                drop(Link::find(interface).and_then(|link| link.announce(&tenure.socket, address)));
            }
            Ok::<_, Error>(true)
        };
        // One failure must not let the other addresses expire.
        let results: Vec<_> = self.addresses.iter().copied().map(hold_one).collect();
        results.into_iter().try_fold(true, |are_held, is_held| Ok(is_held? && are_held))
    }

    /// Removes the addresses. After a failure, blocks until they have expired, because the lease is released next.
    pub(crate) fn release(&mut self) -> io::Result<()> {
        let Some(tenure) = self.tenure.take() else { return Ok(()) };
        remove(&self.addresses).inspect_err(|_| {
            thread::sleep((tenure.end + EXPIRY_DELAY).saturating_sub(clock::now()));
        })
    }
}

/// Removes these addresses from all interfaces, unless they are the host's own.
pub(crate) fn remove(addresses: &[IpAddr]) -> io::Result<()> {
    if addresses.is_empty() {
        return Ok(());
    }
    let mut held = netlink::list()?
        .into_iter()
        .filter(|entry| entry.is_floating && addresses.contains(&entry.address));
    held.try_for_each(|entry| netlink::delete(entry.address, entry.interface))
}

/// Checks what does not depend on the network, which may still be starting.
pub fn check_options(addresses: &[IpAddr], lease: Duration) -> Result<(), Error> {
    let is_special = |address: &&IpAddr| {
        address.is_loopback()
            || address.is_multicast()
            || address.is_unspecified()
            || matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
    };
    let needed = CapabilitySet::NET_ADMIN | CapabilitySet::NET_RAW;
    if addresses.is_empty() {
        Ok(())
    } else if let Some(address) = addresses.iter().find(is_special) {
        Err(usage(format!(
            "--address {address} cannot move between machines; choose a free address in the hosts' subnet"
        )))
    } else if addresses.len() > rq_mount_protocol::ADDRESSES_MAX {
        Err(usage(format!(
            "--address can be given at most {} times",
            rq_mount_protocol::ADDRESSES_MAX
        )))
    } else if lease < LEASE_MIN {
        Err(usage(format!("--address needs a --lease of at least {LEASE_MIN:?}")))
    } else if capabilities(None).is_ok_and(|sets| sets.effective.contains(needed)) {
        Ok(())
    } else {
        Err(usage("--address needs root, or the capabilities CAP_NET_ADMIN and CAP_NET_RAW"))
    }
}

/// Checks that this host has an interface for each address.
pub fn check_interfaces(addresses: &[IpAddr]) -> Result<(), Error> {
    addresses.iter().try_for_each(|address| link_for(*address).map(drop))
}

/// Why clients could not reach one of the addresses on this host.
pub(crate) fn fault(addresses: &[IpAddr]) -> Option<String> {
    addresses.iter().find_map(|address| match link_for(*address) {
        Ok(link) if link.is_running() => None,
        Ok(link) => Some(format!("the interface {} of the address {address} is down", link.name)),
        Err(error) => Some(error.message),
    })
}

/// Returns the addresses for which another machine answers, each with that machine's hardware address.
pub(crate) fn probe(addresses: &[IpAddr]) -> Result<Vec<(IpAddr, String)>, Error> {
    let mut answers = Vec::new();
    for &address in addresses {
        let owner = link_for(address)?.probe(address).map_err(|error| {
            Error::new(
                ErrorKind::Local,
                format!("cannot check that the address {address} is free: {error}"),
            )
        })?;
        answers.extend(
            owner.map(|bytes| (address, bytes.map(|byte| format!("{byte:02x}")).join(":"))),
        );
    }
    Ok(answers)
}

fn link_for(address: IpAddr) -> Result<Link, Error> {
    Ok(Link::find(choose_interface(address, &netlink::list()?)?)?)
}

/// The index of the interface with the smallest subnet that contains the address.
fn choose_interface(address: IpAddr, existing: &[InterfaceAddress]) -> Result<u32, Error> {
    let own = existing.iter().filter(|entry| !entry.is_floating);
    let invalid = |problem: &str| usage(format!("--address {address} {problem}"));
    if own.clone().any(|entry| entry.address == address) {
        return Err(invalid(
            "is an address of this host itself; choose a free address in its subnet",
        ));
    }
    let candidates = own.filter(|entry| {
        entry.address.is_ipv4() == address.is_ipv4() && !entry.address.is_loopback()
    });
    let containing = candidates
        .clone()
        .filter(|entry| (bits(entry.address) ^ bits(address)) & !host_mask(entry) == 0);
    let Some(subnet) = containing.max_by_key(|entry| entry.prefix) else {
        let subnets: Vec<_> =
            candidates.map(|entry| format!("{}/{}", entry.address, entry.prefix)).collect();
        let subnets = if subnets.is_empty() {
            "none of that IP version".to_owned()
        } else {
            subnets.join(", ")
        };
        return Err(invalid(&format!(
            "is in no subnet of this host ({subnets}); on a routed network, use --takeover-command or a proxy"
        )));
    };
    let host_part = bits(address) & host_mask(subnet);
    if host_part == 0 || (address.is_ipv4() && host_part == host_mask(subnet)) {
        return Err(invalid("is the network or broadcast address of its subnet; choose another"));
    }
    Ok(subnet.interface)
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// The bits that are not part of the prefix.
fn host_mask(entry: &InterfaceAddress) -> u128 {
    let all = if entry.address.is_ipv4() { u32::MAX.into() } else { u128::MAX };
    all.checked_shr(entry.prefix.into()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_goes_to_its_smallest_subnet() {
        let existing = [
            ("10.0.0.1", 8, 1),
            ("10.1.1.1", 24, 2),
            ("fd00::1", 64, 3),
            ("fd01::1", 128, 3),
            ("10.1.1.50", 32, 4),
        ]
        .map(|(text, prefix, interface)| InterfaceAddress {
            address: text.parse().unwrap(),
            prefix,
            interface,
            is_floating: interface == 4,
        });
        let choose = |text: &str| choose_interface(text.parse().unwrap(), &existing);
        for (address, interface) in [("10.1.1.50", 2), ("10.1.2.255", 1), ("fd00::50", 3)] {
            assert_eq!(choose(address).unwrap(), interface);
        }
        for (address, problem) in [
            ("10.1.1.1", "itself"),
            ("fd01::1", "itself"),
            ("10.1.1.0", "broadcast"),
            ("10.1.1.255", "broadcast"),
            ("11.0.0.1", "no subnet"),
            ("fd01::2", "no subnet"),
            ("::10.1.1.2", "no subnet"),
        ] {
            assert!(choose(address).unwrap_err().message.contains(problem), "{address}");
        }
    }
}
