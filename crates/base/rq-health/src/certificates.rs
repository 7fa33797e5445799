//! Reports certificates that expire soon.

use jiff::Timestamp;
use rq_text::counted;

use crate::{Check, Cluster, Problem, Severity};

/// A certificate is reported this many days before it expires.
pub const EXPIRY_DAYS: u32 = 14;

/// The advice for an expiring certificate.
pub const RENEWAL: &str = "replace it: rqctl runbook certificates";

/// Describes an expiry in `days`, if that is fewer than `min_days`.
pub fn describe_expiry(days: i64, min_days: u32) -> Option<String> {
    match days {
        days if days >= i64::from(min_days) => None,
        ..0 => Some("has expired".to_owned()),
        0 => Some("expires within a day".to_owned()),
        days => Some(format!("expires in {}", counted(days, "day"))),
    }
}

/// Reports a certificate in the HTTPS chain of a node, if it expires soon.
pub fn https_expiry(node: &str, subject: &str, expires: Timestamp) -> Option<Problem> {
    expiry(&format!("a certificate of node {node}"), &format!("{subject}, "), expires)
}

fn expiry(name: &str, subject: &str, expires: Timestamp) -> Option<Problem> {
    let days = expires.duration_since(Timestamp::now()).as_secs().div_euclid(24 * 60 * 60);
    let what = format!("{name} {}: {subject}{expires}", describe_expiry(days, EXPIRY_DAYS)?);
    let severity = if days < 1 { Severity::Critical } else { Severity::Warning };
    Some(Problem::new(what, RENEWAL).rated(Check::Certificates, severity))
}

pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let states =
        cluster.members.iter().filter_map(|it| Some((&it.node.id, it.state.as_ref().ok()?)));
    let https = states.clone().filter_map(|(id, state)| {
        let chain = state.details.https_chain()?.iter();
        let ends = chain.filter_map(|it| Some((it.expires?, it.subject.as_str())));
        let (expires, subject) = ends.min()?;
        https_expiry(id, subject, expires)
    });
    let internode = states.filter_map(|(id, state)| {
        expiry(&format!("the internode certificate of node {id}"), "", state.internode_expiry?)
    });
    https.chain(internode).collect()
}
