//! Deletes UDP flows from the kernel's connection tracking.
//!
//! The first packet of a flow decides where all its packets go. So a client that has sent to a port before Docker
//! published that port never reaches the container, as long as the client keeps sending.

use std::{io, net::IpAddr};

use netlink_packet_core::{
    DecodeError, DefaultNla, EmitWriter, Emitable, EncodeError, NLA_F_NESTED, NLM_F_ACK,
    NLM_F_DUMP, NetlinkDeserializable, NetlinkHeader, NetlinkMessagePayload, Nla as _,
    NlasIterator, parse_ip,
};
use rustix::net::netlink::NETFILTER;

use super::netlink;

/// The message types and attributes of `linux/netfilter/nfnetlink_conntrack.h`.
const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const ORIGINAL_TUPLE: u16 = 1;
const IPV4_DESTINATION: [u16; 2] = [1, 2];
const IPV6_DESTINATION: [u16; 2] = [1, 4];
const PROTOCOL: [u16; 2] = [2, 1];
const DESTINATION_PORT: [u16; 2] = [2, 3];
const UDP: u8 = 17;
/// The size of `struct nfgenmsg`, which begins with the address family.
const HEADER_BYTES: usize = 4;

/// Deletes the flows to these ports on this host's own addresses.
pub fn forget_udp_flows(ports: &[u16]) -> io::Result<()> {
    let addresses = netlink::list()?;
    for flow in netlink::exchange::<Flow>(Some(NETFILTER), FlowRequest::List, NLM_F_DUMP)? {
        if let Some((address, port)) = flow.udp_destination()
            && ports.contains(&port)
            && addresses.iter().any(|own| own.address == address)
        {
            let tuple = DefaultNla::new(ORIGINAL_TUPLE | NLA_F_NESTED, flow.tuple);
            // The flow may have expired meanwhile.
            drop(netlink::exchange::<Flow>(
                Some(NETFILTER),
                FlowRequest::Delete { family: flow.family, tuple },
                NLM_F_ACK,
            ));
        }
    }
    Ok(())
}

struct Flow {
    family: u8,
    /// The encoded addresses and ports of the first packet.
    tuple: Vec<u8>,
}

impl Flow {
    fn udp_destination(&self) -> Option<(IpAddr, u16)> {
        let field = |[outer, inner]: [u16; 2]| attribute(&attribute(&self.tuple, outer)?, inner);
        let address =
            parse_ip(&field(IPV4_DESTINATION).or_else(|| field(IPV6_DESTINATION))?).ok()?;
        let port = u16::from_be_bytes(field(DESTINATION_PORT)?.try_into().ok()?);
        (field(PROTOCOL)? == [UDP]).then_some((address, port))
    }
}

fn attribute(attributes: &[u8], kind: u16) -> Option<Vec<u8>> {
    let found = NlasIterator::new(attributes).ok()?.find(|found| found.kind_bare() == kind)?;
    Some(found.value().to_vec())
}

impl NetlinkDeserializable for Flow {
    fn deserialize(_: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let (&[family, ..], attributes) =
            payload.split_first_chunk::<HEADER_BYTES>().ok_or("a truncated flow")?;
        Ok(Self { family, tuple: attribute(attributes, ORIGINAL_TUPLE).unwrap_or_default() })
    }
}

enum FlowRequest {
    List,
    Delete { family: u8, tuple: DefaultNla },
}

impl NetlinkMessagePayload for FlowRequest {
    fn message_type(&self) -> u16 {
        match self {
            Self::List => GET,
            Self::Delete { .. } => DELETE,
        }
    }
}

impl Emitable for FlowRequest {
    fn emit_value(&self, out: &mut EmitWriter<'_>) -> Result<(), EncodeError> {
        match self {
            Self::List => out.append_zeroed(HEADER_BYTES),
            Self::Delete { family, tuple } => {
                out.append(&[*family, 0, 0, 0]);
                tuple.emit_nested(out)
            }
        }
    }
}
