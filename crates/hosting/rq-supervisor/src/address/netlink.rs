//! Lists, adds and deletes the addresses of interfaces. The kernel responds within the system call, so nothing waits.

use std::{io, net::IpAddr};

use libc::{
    IFA_ADDRESS, IFA_CACHEINFO, IFA_F_DEPRECATED, IFA_F_NODAD, IFA_F_NOPREFIXROUTE,
    IFA_F_PERMANENT, IFA_FLAGS, IFA_LOCAL, RTM_DELADDR, RTM_GETADDR, RTM_NEWADDR,
};
use netlink_packet_core::{
    DecodeError, DefaultNla, EmitWriter, Emitable, EncodeError, NLM_F_ACK, NLM_F_CREATE,
    NLM_F_DUMP, NLM_F_REPLACE, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkMessagePayload, NetlinkPayload, NlasIterator, parse_ip,
};
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

/// The kernel sends no larger datagram in a dump.
const DATAGRAM_BYTES_MAX: usize = 32 << 10;
/// The size of `struct ifaddrmsg`: the family, the prefix length, flags, the scope, and the index of the interface.
const HEADER_BYTES: usize = 8;

/// An address that an interface has.
pub(super) struct InterfaceAddress {
    pub(super) address: IpAddr,
    pub(super) prefix: u8,
    /// The index of the interface.
    pub(super) interface: u32,
    /// Whether the address is as [`replace`] adds it. An address from DHCP has a lifetime too, but is not deprecated.
    pub(super) is_floating: bool,
}

impl NetlinkDeserializable for InterfaceAddress {
    fn deserialize(_: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let (&[_, prefix, flags, _, index @ ..], attributes) =
            payload.split_first_chunk::<HEADER_BYTES>().ok_or("a truncated address")?;
        let find =
            |kind| NlasIterator::new(attributes).ok()?.find(|found| found.kind_bare() == kind);
        // IPv6 has a local address only on a point-to-point link, where the other attribute is the peer's address.
        let address = parse_ip(
            find(IFA_LOCAL).or_else(|| find(IFA_ADDRESS)).ok_or("an empty address")?.value(),
        )?;
        let is_floating = prefix == full_prefix(address)
            && u32::from(flags) & (IFA_F_DEPRECATED | IFA_F_PERMANENT) == IFA_F_DEPRECATED;
        Ok(Self { address, prefix, interface: u32::from_ne_bytes(index), is_floating })
    }
}

struct AddressRequest {
    kind: u16,
    family: AddressFamily,
    prefix: u8,
    interface: u32,
    attributes: Vec<DefaultNla>,
}

impl NetlinkMessagePayload for AddressRequest {
    fn message_type(&self) -> u16 {
        self.kind
    }
}

impl Emitable for AddressRequest {
    fn emit_value(&self, out: &mut EmitWriter<'_>) -> Result<(), EncodeError> {
        let family = self.family.as_raw().try_into().expect("the family is IPv4 or IPv6");
        out.append(&[family, self.prefix, 0, 0]);
        out.append(&self.interface.to_ne_bytes());
        self.attributes.emit_nested(out)
    }
}

pub(super) fn list() -> io::Result<Vec<InterfaceAddress>> {
    let dump = |family| {
        request(
            AddressRequest {
                kind: RTM_GETADDR,
                family,
                prefix: 0,
                interface: 0,
                attributes: Vec::new(),
            },
            NLM_F_DUMP,
        )
    };
    Ok(dump(AddressFamily::INET)?.into_iter().chain(dump(AddressFamily::INET6)?).collect())
}

/// Adds an address that expires after this many seconds, or restarts its lifetime.
pub(super) fn replace(address: IpAddr, interface: u32, seconds: u32) -> io::Result<()> {
    // The preferred and the valid lifetime, and two timestamps that the kernel ignores.
    let lifetimes = [0, seconds, 0, 0].map(u32::to_ne_bytes).concat();
    let mut message = message_for(RTM_NEWADDR, address, interface);
    message.attributes.push(DefaultNla::new(IFA_CACHEINFO, lifetimes));
    if address.is_ipv6() {
        message.attributes.push(DefaultNla::new(
            IFA_FLAGS,
            (IFA_F_NODAD | IFA_F_NOPREFIXROUTE).to_ne_bytes().into(),
        ));
    }
    request(message, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE).map(drop)
}

/// Deletes an address, which may have expired already.
pub(super) fn delete(address: IpAddr, interface: u32) -> io::Result<()> {
    match request(message_for(RTM_DELADDR, address, interface), NLM_F_ACK) {
        Err(error) if error.kind() != io::ErrorKind::AddrNotAvailable => Err(error),
        _ => Ok(()),
    }
}

fn full_prefix(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

fn message_for(kind: u16, address: IpAddr, interface: u32) -> AddressRequest {
    let (family, octets) = match address {
        IpAddr::V4(address) => (AddressFamily::INET, address.octets().to_vec()),
        IpAddr::V6(address) => (AddressFamily::INET6, address.octets().to_vec()),
    };
    let attributes =
        vec![DefaultNla::new(IFA_LOCAL, octets.clone()), DefaultNla::new(IFA_ADDRESS, octets)];
    AddressRequest { kind, family, prefix: full_prefix(address), interface, attributes }
}

/// Sends a request, and returns the addresses in the response.
fn request(message: AddressRequest, flags: u16) -> io::Result<Vec<InterfaceAddress>> {
    exchange(None, message, flags)
}

/// Sends a request to a subsystem, by default that of routing, and returns the messages of the response.
pub(super) fn exchange<R: NetlinkDeserializable>(
    subsystem: Option<net::Protocol>,
    message: impl NetlinkMessagePayload,
    flags: u16,
) -> io::Result<Vec<R>> {
    let socket = net::socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        SocketFlags::CLOEXEC | SocketFlags::NONBLOCK,
        subsystem,
    )?;

    let header = NetlinkHeader::new(NLM_F_REQUEST | flags, 0, 0);
    let mut encoded = Vec::new();
    NetlinkMessage::new(header, NetlinkPayload::InnerMessage(message))
        .emit(&mut encoded)
        .map_err(io::Error::other)?;
    net::send(&socket, &encoded, SendFlags::empty())?;

    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut messages = Vec::new();
    loop {
        let (length, _) = net::recv(&socket, &mut buffer[..], RecvFlags::empty())?;
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            let response = NetlinkMessage::deserialize(rest).map_err(io::Error::other)?;
            rest = rest
                .get((response.header.length as usize).next_multiple_of(4)..)
                .unwrap_or_default();
            match response.payload {
                NetlinkPayload::InnerMessage(message) => messages.push(message),
                NetlinkPayload::Error(error) if !error.is_ack() => return Err(error.to_io()),
                NetlinkPayload::Error(_) | NetlinkPayload::Done(_) => return Ok(messages),
                _ => {}
            }
        }
    }
}
