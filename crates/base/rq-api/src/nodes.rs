//! Encodes and decodes the responses of `/nodes` and `GET /leader`.

use std::{collections::BTreeMap, time::Duration};

use serde::Deserialize;

use crate::{duration::GoDuration, json, latency::Latency, params::NodesVersion};

/// A member of the cluster, and the result of contacting it.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// Its node ID.
    pub id: String,
    /// Its internode address.
    pub address: String,
    /// Whether it votes.
    pub is_voter: bool,
    /// The result of contacting it.
    pub contact: Contact,
    /// A warning for the operator; empty if there is none.
    pub warning: String,
}

/// The result of contacting a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Contact {
    /// It responded.
    Reached {
        /// Its API address as a URL.
        api_url: String,
        /// The version it reports; an empty one is shown as `unknown`.
        version: String,
        /// Whether it is the leader.
        is_leader: bool,
        /// Its response time.
        elapsed: Duration,
    },
    /// It did not respond.
    Failed {
        /// The error message.
        error: String,
    },
}

/// A node's replication and disk state, included on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The last entry it knows to be committed.
    pub commit_index: u64,
    /// Free bytes on its data disk, if known.
    pub free_bytes: Option<u64>,
}

/// The codes of the errors of unreachable nodes, by node ID. rqlite sends none.
pub type ErrorCodes = BTreeMap<String, Vec<String>>;

/// Encodes a list of nodes: an object keyed by id, or an object with a list; sorted by id in both. A node's replication
/// and disk state is included if given.
///
/// Reachable nodes with an entry in `latencies` get `rtt` and `clock_skew`, and those in `codes` get `error_codes`.
pub fn encode(
    nodes: &[(Node, Option<Condition>)],
    latencies: &BTreeMap<String, Latency>,
    codes: &ErrorCodes,
    version: NodesVersion,
    pretty: bool,
) -> Vec<u8> {
    let mut sorted: Vec<_> = nodes.iter().collect();
    sorted.sort_by_key(|(node, _)| node.id.as_bytes());
    let mut out = match version {
        NodesVersion::Legacy => b"{".to_vec(),
        NodesVersion::Two => b"{\"nodes\":[".to_vec(),
    };
    for (place, (node, condition)) in sorted.into_iter().enumerate() {
        if place > 0 {
            out.push(b',');
        }
        if version == NodesVersion::Legacy {
            json::write_string(&mut out, node.id.as_bytes());
            out.push(b':');
        }
        write_node(&mut out, node, *condition, latencies.get(&node.id), codes);
    }
    out.extend_from_slice(match version {
        NodesVersion::Legacy => b"}",
        NodesVersion::Two => b"]}",
    });
    json::finish(out, pretty)
}

/// Encodes one node, as the response of `GET /leader`.
pub fn encode_leader(node: &Node, pretty: bool) -> Vec<u8> {
    let mut out = Vec::new();
    write_node(&mut out, node, None, None, &ErrorCodes::new());
    json::finish(out, pretty)
}

/// Decodes a list of nodes in either form, and the codes of their errors.
///
/// # Errors
/// The body has neither form.
pub fn decode(body: &[u8]) -> Result<(Vec<Node>, ErrorCodes), serde_json::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum List {
        Two { nodes: Vec<Received> },
        Legacy(BTreeMap<String, Received>),
    }
    let nodes = match serde_json::from_slice(body)? {
        List::Two { nodes } => nodes,
        List::Legacy(nodes) => nodes.into_values().collect(),
    };
    let codes = nodes
        .iter()
        .filter_map(|node| Some((node.id.clone(), node.error_codes.clone()?)))
        .collect();
    Ok((nodes.into_iter().map(Node::from).collect(), codes))
}

/// Decodes the response of `GET /leader`.
///
/// # Errors
/// The body does not describe a node.
pub fn decode_leader(body: &[u8]) -> Result<Node, serde_json::Error> {
    serde_json::from_slice::<Received>(body).map(Node::from)
}

/// A node as decoded from JSON.
#[derive(Deserialize)]
struct Received {
    id: String,
    #[serde(default)]
    api_addr: String,
    #[serde(default)]
    addr: String,
    #[serde(default)]
    version: String,
    voter: bool,
    reachable: bool,
    leader: bool,
    #[serde(default)]
    time: f64,
    #[serde(default)]
    error: String,
    error_codes: Option<Vec<String>>,
    #[serde(default)]
    warning: String,
}

impl From<Received> for Node {
    fn from(node: Received) -> Self {
        let contact = if node.reachable {
            let elapsed = Duration::try_from_secs_f64(node.time).unwrap_or_default();
            let (api_url, version, is_leader) = (node.api_addr, node.version, node.leader);
            Contact::Reached { api_url, version, is_leader, elapsed }
        } else {
            Contact::Failed { error: node.error }
        };
        let (address, is_voter, warning) = (node.addr, node.voter, node.warning);
        Self { id: node.id, address, is_voter, contact, warning }
    }
}

/// Writes one node. Empty strings and a time of zero are omitted, except for the version.
fn write_node(
    out: &mut Vec<u8>,
    node: &Node,
    condition: Option<Condition>,
    latency: Option<&Latency>,
    codes: &ErrorCodes,
) {
    let (api_url, version, is_leader, elapsed, error) = match &node.contact {
        Contact::Reached { api_url, version, is_leader, elapsed } => {
            let version = if version.is_empty() { "unknown" } else { version };
            (api_url.as_str(), version, *is_leader, *elapsed, "")
        }
        Contact::Failed { error } => ("", "", false, Duration::ZERO, error.as_str()),
    };
    let reached = matches!(node.contact, Contact::Reached { .. });
    out.push(b'{');
    for (key, text) in [("id", node.id.as_str()), ("api_addr", api_url), ("addr", &node.address)] {
        if !text.is_empty() {
            write_text(out, key, text);
            out.push(b',');
        }
    }
    write_text(out, "version", version);
    for (key, value) in [("voter", node.is_voter), ("reachable", reached), ("leader", is_leader)] {
        out.push(b',');
        write_key(out, key);
        out.extend_from_slice(if value { b"true" } else { b"false" });
    }
    if !elapsed.is_zero() {
        out.push(b',');
        write_key(out, "time");
        json::write_real(out, elapsed.as_secs_f64());
        out.push(b',');
        write_text(out, "time_s", &GoDuration::from(elapsed).to_string());
    }
    let latency = latency.filter(|_| reached);
    let rtt = latency.map(|latency| latency.rtt);
    let clock_skew = latency.and_then(|latency| latency.clock_skew);
    for (key, seconds) in [("rtt", rtt), ("clock_skew", clock_skew)] {
        if let Some(seconds) = seconds {
            out.push(b',');
            write_key(out, key);
            json::write_real(out, seconds);
        }
    }
    let index = condition.map(|condition| condition.commit_index);
    let free = condition.and_then(|condition| condition.free_bytes);
    for (key, number) in [("commit_index", index), ("free_bytes", free)] {
        if let Some(number) = number {
            out.push(b',');
            write_key(out, key);
            json::write_unsigned(out, number);
        }
    }
    for (key, text) in [("error", error), ("warning", &node.warning)] {
        if !text.is_empty() {
            out.push(b',');
            write_text(out, key, text);
        }
    }
    if let Some(codes) = codes.get(&node.id) {
        out.push(b',');
        write_key(out, "error_codes");
        out.extend_from_slice(serde_json::json!(codes).to_string().as_bytes());
    }
    out.push(b'}');
}

fn write_key(out: &mut Vec<u8>, key: &str) {
    json::write_string(out, key.as_bytes());
    out.push(b':');
}

fn write_text(out: &mut Vec<u8>, key: &str, text: &str) {
    write_key(out, key);
    json::write_string(out, text.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode_plain(
        nodes: &[(Node, Option<Condition>)],
        version: NodesVersion,
        pretty: bool,
    ) -> Vec<u8> {
        encode(nodes, &BTreeMap::new(), &ErrorCodes::new(), version, pretty)
    }

    fn nodes() -> [Node; 2] {
        [
            Node {
                id: "b".into(),
                address: "b:4002".into(),
                is_voter: false,
                contact: Contact::Failed { error: "connection refused".into() },
                warning: String::new(),
            },
            Node {
                id: "a".into(),
                address: "a:4002".into(),
                is_voter: true,
                contact: Contact::Reached {
                    api_url: "http://a:4001".into(),
                    version: "v10.2.7".into(),
                    is_leader: true,
                    elapsed: Duration::from_nanos(378_200),
                },
                warning: "-fk differs".into(),
            },
        ]
    }

    const A: &str = r#"{"id":"a","api_addr":"http://a:4001","addr":"a:4002","version":"v10.2.7","voter":true,"reachable":true,"leader":true,"time":0.0003782,"time_s":"378.2µs","warning":"-fk differs"}"#;
    const B: &str = r#"{"id":"b","addr":"b:4002","version":"","voter":false,"reachable":false,"leader":false,"error":"connection refused"}"#;

    #[test]
    fn both_forms_are_sorted_and_leave_out_what_is_unknown() {
        let list = nodes().map(|node| (node, None));
        let encoded =
            |version| String::from_utf8(encode_plain(&list, version, false)).expect("UTF-8");
        assert_eq!(encoded(NodesVersion::Legacy), format!(r#"{{"a":{A},"b":{B}}}"#));
        assert_eq!(encoded(NodesVersion::Two), format!(r#"{{"nodes":[{A},{B}]}}"#));
        assert_eq!(encode_leader(&nodes()[1], false), A.as_bytes());
        assert_eq!(encode_plain(&[], NodesVersion::Legacy, true), b"{}");
        assert_eq!(encode_plain(&[], NodesVersion::Two, false), b"{\"nodes\":[]}");
    }

    #[test]
    fn latency_is_added_to_reachable_nodes_only() {
        let latencies = ["a", "b"].map(|id| (id.to_owned(), Latency::new(0.16, Some(-1.5)))).into();
        let list = nodes().map(|node| (node, None));
        let encoded = encode(&list, &latencies, &ErrorCodes::new(), NodesVersion::Two, false);
        let a = A.replace(r#","warning""#, r#","rtt":0.16,"clock_skew":-1.5,"warning""#);
        assert_eq!(String::from_utf8(encoded).expect("UTF-8"), format!(r#"{{"nodes":[{a},{B}]}}"#));
    }

    #[test]
    fn both_forms_are_decoded() {
        let [b, a] = nodes();
        for version in [NodesVersion::Legacy, NodesVersion::Two] {
            let list =
                nodes().map(|node| (node, Some(Condition { commit_index: 7, free_bytes: None })));
            let decoded = decode(&encode_plain(&list, version, false)).expect("a list of nodes").0;
            assert_eq!(decoded, [a.clone(), b.clone()]);
        }
        assert_eq!(decode_leader(A.as_bytes()).expect("a node"), a);
        assert_eq!(decode(b"{}").expect("no nodes").0, []);
        for bad in ["", "[]", "{\"nodes\":1}", "{\"a\":{}}", "<html>"] {
            assert!(decode(bad.as_bytes()).is_err(), "{bad}");
        }
    }

    #[test]
    fn nodes_are_indented_on_request() {
        let encoded = String::from_utf8(encode_leader(&nodes()[0], true)).expect("UTF-8");
        assert!(
            encoded.starts_with("{\n    \"id\": \"b\",\n    \"addr\": \"b:4002\","),
            "{encoded}"
        );
    }
}
