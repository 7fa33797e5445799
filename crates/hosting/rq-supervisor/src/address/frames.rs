//! The Ethernet frames that announce and probe an address: ARP (RFC 5227) and neighbor discovery (RFC 4861). No I/O.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub(super) type HardwareAddress = [u8; 6];

const TYPE_ARP: [u8; 2] = [0x08, 0x06];
const TYPE_IPV6: [u8; 2] = [0x86, 0xdd];
/// The hardware and protocol types, the lengths of their addresses, and the operation.
const ARP_REQUEST: [u8; 8] = [0, 1, 0x08, 0, 6, 4, 0, 1];
const ICMPV6: u8 = 58;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// The flag that makes an advertisement replace a cached hardware address.
const OVERRIDE: u8 = 0x20;
/// The type and length of the option that holds the target's hardware address.
const TARGET_OPTION: [u8; 2] = [2, 1];
/// Receivers ignore neighbor discovery with any other hop limit.
const HOP_LIMIT: u8 = 255;
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const SOLICITED_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0);

/// A gratuitous ARP request, or an unsolicited neighbor advertisement.
pub(super) fn announcement(sender: HardwareAddress, address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => arp_request(sender, address, address),
        IpAddr::V6(address) => {
            let header = [ADVERTISEMENT, 0, 0, 0, OVERRIDE, 0, 0, 0];
            icmp_multicast(
                sender,
                address,
                ALL_NODES,
                [&header[..], &address.octets(), &TARGET_OPTION, &sender].concat(),
            )
        }
    }
}

/// A request that the owner of the address answers. Without a source address, the request changes no neighbor's cache.
pub(super) fn probe(sender: HardwareAddress, address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => arp_request(sender, Ipv4Addr::UNSPECIFIED, address),
        IpAddr::V6(address) => {
            let group = SOLICITED_NODES | Ipv6Addr::from_bits(address.to_bits() & 0xff_ffff);
            let header = [SOLICITATION, 0, 0, 0, 0, 0, 0, 0];
            icmp_multicast(
                sender,
                Ipv6Addr::UNSPECIFIED,
                group,
                [&header[..], &address.octets()].concat(),
            )
        }
    }
}

/// The sender of a frame, if the frame says that the sender has the address.
pub(super) fn claimant(frame: &[u8], address: IpAddr) -> Option<HardwareAddress> {
    let (ethernet, packet) = frame.split_at_checked(14)?;
    let is_claim = match address {
        IpAddr::V4(address) => {
            ethernet.ends_with(&TYPE_ARP) && packet.get(14..18)? == address.octets()
        }
        IpAddr::V6(address) => {
            let (header, message) = packet.split_at_checked(40)?;
            ethernet.ends_with(&TYPE_IPV6)
                && header[6] == ICMPV6
                && message.get(8..24)? == address.octets()
                && message[0] == ADVERTISEMENT
        }
    };
    ethernet[6..12].try_into().ok().filter(|_| is_claim)
}

fn arp_request(sender: HardwareAddress, source: Ipv4Addr, target: Ipv4Addr) -> Vec<u8> {
    let ethernet = [&[0xff; 6][..], &sender, &TYPE_ARP].concat();
    [&ethernet[..], &ARP_REQUEST, &sender, &source.octets(), &[0; 6], &target.octets()].concat()
}

fn icmp_multicast(
    sender: HardwareAddress,
    source: Ipv6Addr,
    group: Ipv6Addr,
    mut message: Vec<u8>,
) -> Vec<u8> {
    let length = u8::try_from(message.len()).expect("the messages are short");
    let addresses = [source.octets(), group.octets()].concat();
    let sum = checksum(&[&addresses[..], &[0, length, 0, ICMPV6], &message].concat());
    message[2..4].copy_from_slice(&sum.to_be_bytes());
    let ethernet = [&[0x33, 0x33], &group.octets()[12..], &sender, &TYPE_IPV6].concat();
    [&ethernet[..], &[6 << 4, 0, 0, 0, 0, length, ICMPV6, HOP_LIMIT], &addresses, &message].concat()
}

/// The Internet checksum of an even number of bytes.
fn checksum(bytes: &[u8]) -> u16 {
    !bytes.as_chunks().0.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*word));
        sum + u16::from(carry)
    })
}
