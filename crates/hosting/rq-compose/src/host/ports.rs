//! Checks that a host could publish a project's ports, which the engine finds out only when it starts a container.

use std::{
    fs, io,
    net::{IpAddr, UdpSocket},
};

use rq_terminal::failure::Failure;

use crate::{
    docker::refusal,
    engine::Container,
    model::{items, text},
    project::Project,
};

/// The states of a listening TCP socket and of an unconnected UDP socket in `/proc/net`.
const LISTENING: [(&str, &str); 2] = [("tcp", "0A"), ("udp", "07")];

/// Checks that each address of a port is this host's own, or one of the `floating` addresses.
pub(super) fn check_addresses(project: &Project, floating: &[IpAddr]) -> Result<(), Failure> {
    let is_foreign = |address: &IpAddr| {
        !floating.contains(address)
            && UdpSocket::bind((*address, 0))
                .is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
    };
    let Some(address) = project.published_addresses().into_iter().find(is_foreign) else {
        return Ok(());
    };
    Err(refusal(format!(
        "a port is published on {address}, which this host does not have; omit that address or use the floating one, and run rqctl app deploy"
    )))
}

/// Checks that nothing has taken a port. Binding the port as a test could fail a takeover at that moment.
pub(super) fn check_unused(project: &Project, containers: &[Container]) -> Result<(), Failure> {
    for (protocol, state) in LISTENING {
        let tables = ["", "6"].map(|family| {
            fs::read_to_string(format!("/proc/net/{protocol}{family}")).unwrap_or_default()
        });
        let sockets =
            tables.iter().flat_map(|table| table.lines()).filter_map(|line| listener(line, state));
        let published = containers
            .iter()
            .filter(|container| container.is_running())
            .flat_map(|container| items(&container.0["Ports"]))
            .filter(|port| port["Type"] == protocol)
            .filter_map(|port| {
                Some((text(&port["IP"]).parse().ok()?, port["PublicPort"].as_u64()?))
            });
        if let Some(port) = conflict(project, protocol, &Vec::from_iter(sockets.chain(published))) {
            return Err(refusal(format!(
                "the port {port}/{protocol} is in use; stop the program or container that has it, or publish another port"
            )));
        }
    }
    Ok(())
}

fn conflict(project: &Project, protocol: &str, taken: &[(IpAddr, u64)]) -> Option<u64> {
    let ports = project
        .active_services()
        .filter(|(_, service)| crate::model::replicas(service) > 0)
        .flat_map(|(_, service)| items(&service["ports"]));
    ports.filter(|port| port["protocol"].as_str().unwrap_or("tcp") == protocol).find_map(|port| {
        let (wanted, number) =
            (text(&port["host_ip"]).parse::<IpAddr>().ok(), text(&port["published"]).parse().ok()?);
        let overlaps = |address: IpAddr| {
            wanted.is_none_or(|wanted| {
                wanted == address
                    || wanted.is_ipv4() == address.is_ipv4()
                        && (wanted.is_unspecified() || address.is_unspecified())
            })
        };
        taken.iter().any(|(address, used)| *used == number && overlaps(*address)).then_some(number)
    })
}

/// Parses a line of `/proc/net`, whose addresses are 32-bit words in the machine's byte order.
fn listener(line: &str, state: &str) -> Option<(IpAddr, u64)> {
    let mut fields = line.split_whitespace();
    let (digits, port) = fields.nth(1)?.split_once(':')?;
    fields.nth(1).filter(|actual| *actual == state)?;
    let words = (0..digits.len())
        .step_by(8)
        .filter_map(|start| u32::from_str_radix(digits.get(start..start + 8)?, 16).ok());
    let bytes: Vec<u8> = words.flat_map(u32::to_ne_bytes).collect();
    let address = <[u8; 4]>::try_from(&bytes[..])
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from));
    Some((address.ok()?.to_canonical(), u64::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_port_is_taken_only_on_an_overlapping_address() {
        let socket = UdpSocket::bind("127.0.0.77:0").unwrap();
        let published = socket.local_addr().unwrap().port().to_string();
        for (address, is_taken) in
            [("", true), ("0.0.0.0", true), ("127.0.0.77", true), ("127.0.0.78", false)]
        {
            let port = json!({ "host_ip": address, "published": published, "protocol": "udp" });
            let model = json!({ "services": { "dns": { "ports": [port] } } });
            assert_eq!(
                check_unused(&Project { model, ..Project::default() }, &[]).is_err(),
                is_taken,
                "{address}"
            );
        }
    }
}
