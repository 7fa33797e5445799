//! Sends and receives Ethernet frames on a network interface.

use std::{
    io,
    net::IpAddr,
    os::fd::{AsRawFd as _, OwnedFd},
    time::{Duration, Instant},
};

use nix::{
    ifaddrs::getifaddrs,
    net::if_::InterfaceFlags,
    sys::socket::{LinkAddr, MsgFlags, bind, sendto},
};
use rustix::net::{
    AddressFamily, Protocol, RecvFlags, SocketFlags, SocketType, eth, recv, socket_with,
    sockopt::{Timeout, set_socket_timeout},
};

use super::frames::{self, HardwareAddress};

/// How many probes are sent, and how long each waits for an answer.
const PROBES: usize = 3;
const PROBE_WAIT: Duration = Duration::from_millis(200);
/// `ARPHRD_ETHER`, which Wi-Fi, bridges, bonds and VLANs have too.
const ETHERNET: u16 = 1;

/// A socket for whole frames.
pub(super) struct PacketSocket(OwnedFd);

impl PacketSocket {
    /// Opens a socket that receives nothing.
    pub(super) fn for_sending() -> io::Result<Self> {
        Self::open(None)
    }

    fn open(protocol: Option<Protocol>) -> io::Result<Self> {
        Ok(Self(socket_with(
            AddressFamily::PACKET,
            SocketType::RAW,
            SocketFlags::CLOEXEC,
            protocol,
        )?))
    }
}

/// A network interface.
pub(super) struct Link {
    pub(super) name: String,
    flags: InterfaceFlags,
    address: LinkAddr,
    hardware: HardwareAddress,
}

impl Link {
    /// Finds an interface by its index. On a tunnel, nothing would tell the other machines that an address has moved.
    pub(super) fn find(index: u32) -> io::Result<Self> {
        let link = getifaddrs()?.find_map(|entry| {
            let address = *entry.address?.as_link_addr()?;
            let hardware = address
                .addr()
                .filter(|_| address.ifindex() == index as usize && address.hatype() == ETHERNET)?;
            Some(Self { name: entry.interface_name, flags: entry.flags, address, hardware })
        });
        link.ok_or_else(|| io::Error::other("the subnet of --address is not on an Ethernet interface; use --takeover-command or a proxy"))
    }

    pub(super) fn is_running(&self) -> bool {
        self.flags.contains(InterfaceFlags::IFF_RUNNING)
    }

    /// Tells the neighbors that this interface has the address.
    pub(super) fn announce(&self, socket: &PacketSocket, address: IpAddr) -> io::Result<()> {
        self.send(socket, &frames::announcement(self.hardware, address))
    }

    /// Returns the hardware address of a neighbor that has the address.
    pub(super) fn probe(&self, address: IpAddr) -> io::Result<Option<HardwareAddress>> {
        let socket =
            PacketSocket::open(Some(if address.is_ipv4() { eth::ARP } else { eth::IPV6 }))?;
        bind(socket.0.as_raw_fd(), &self.address)?;
        set_socket_timeout(&socket.0, Timeout::Recv, Some(PROBE_WAIT / 4))?;
        let mut frame = [0; 128];
        for _ in 0..PROBES {
            self.send(&socket, &frames::probe(self.hardware, address))?;
            let start = Instant::now();
            while start.elapsed() < PROBE_WAIT {
                if let Ok((length, _)) = recv(&socket.0, &mut frame[..], RecvFlags::empty())
                    && let Some(owner) = frames::claimant(&frame[..length], address)
                {
                    return Ok(Some(owner));
                }
            }
        }
        Ok(None)
    }

    fn send(&self, socket: &PacketSocket, frame: &[u8]) -> io::Result<()> {
        sendto(socket.0.as_raw_fd(), frame, &self.address, MsgFlags::MSG_DONTWAIT)?;
        Ok(())
    }
}
