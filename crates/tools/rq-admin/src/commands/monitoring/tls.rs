//! `tls show`: the certificates of the members, as this client sees them.

use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use rq_client::{CertificateFacts, Client, Host};
use rq_command::{
    Context,
    survey::{MEMBER_TIMEOUT, MemberRequests as _, survey_any_release},
};
use rq_health::{
    Cluster, Member, Problem,
    certificates::{RENEWAL, describe_expiry, https_expiry},
    details::Certificate,
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
};
use serde_json::{Value, json};
use tokio::time::timeout;

/// How long the address of a member that is reached by relay may take to present a certificate.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(500);

const SECONDS_PER_DAY: i64 = 24 * 60 * 60;

/// The result of inspecting one host's certificate.
struct HostCertificates {
    /// The node ID, if known.
    node: String,
    host: String,
    /// The certificate chain, leaf first.
    chain: Vec<CertificateFacts>,
    /// The connection or verification error, if any.
    trouble: Option<String>,
}

/// `tls show`. Inspects each member. If the members cannot be listed, for example because a certificate has expired,
/// inspects the configured hosts.
#[crate::boxed(?Send)]
pub async fn show(context: &Context, min_days: u32) -> Result<(), Failure> {
    let client = context.client()?;
    let (mut hosts_certificates, internode) = match survey_any_release(&client).await {
        Ok(cluster) => {
            let members = cluster.members.iter().map(|member| inspect_member(&client, member));
            (join_all(members).await, internode_expiries(&cluster))
        }
        Err(failure) if failure.exit == Exit::Unauthorized => return Err(failure),
        Err(failure) => {
            context.say(&format!("cannot list the members: {}", failure.message));
            (Vec::new(), Vec::new())
        }
    };
    let is_tls_proxy =
        client.preferred_host().is_https() && first_to_expire(&hosts_certificates).is_none();
    if hosts_certificates.is_empty() || is_tls_proxy {
        let hosts =
            client.hosts().iter().map(|host| inspect(&client, "?".to_owned(), Ok(host.clone())));
        hosts_certificates.extend(join_all(hosts).await);
    }
    let now = Timestamp::now().as_second();
    let mut report = report(&hosts_certificates, now);
    for (node, until) in &internode {
        report
            .text
            .push_str(&format!("the internode certificate of node {node} expires at {until}\n"));
    }
    context.print(&report)?;
    if let Some(expiry_warning) =
        internode.iter().find_map(|end| internode_expiry_warning(end, now, min_days))
    {
        return Err(Failure::new(Exit::Invalid, format!("{expiry_warning}; {RENEWAL}")));
    }
    if first_to_expire(&hosts_certificates).is_none() && !internode.is_empty() {
        return Ok(());
    }
    check_validity(&hosts_certificates, now, min_days)
}

/// The expiry times of the members' internode certificates. Clients never see those certificates, so the times come
/// from the status.
fn internode_expiries(cluster: &Cluster) -> Vec<(String, Timestamp)> {
    let ends = cluster.members.iter().filter_map(|member| {
        Some((member.node.id.clone(), member.state.as_ref().ok()?.internode_expiry?))
    });
    ends.collect()
}

fn internode_expiry_warning(
    (node, until): &(String, Timestamp),
    now: i64,
    min_days: u32,
) -> Option<String> {
    let describe_expiry = describe_expiry(days_until(until.as_second(), now), min_days)?;
    Some(format!("the internode certificate of node {node} {describe_expiry}: {until}"))
}

/// Reports expiring certificates that the members' status does not show: those of rqlite, or of a proxy.
pub(crate) async fn problems(client: &Client, cluster: &Cluster) -> Vec<Problem> {
    let members = cluster.members.iter().filter(|member| member.api_url().starts_with("https:"));
    let hosts_certificates =
        members.map(|member| timeout(MEMBER_TIMEOUT, inspect_member(client, member)));
    let hosts_certificates = join_all(hosts_certificates).await.into_iter().flatten();
    let known = rq_health::problems(cluster);
    let problems = hosts_certificates.filter_map(|host| {
        let first = host.chain.iter().min_by_key(|it| it.valid_until)?;
        https_expiry(&host.node, &first.subject, Timestamp::from_second(first.valid_until).ok()?)
    });
    problems.filter(|problem| !known.contains(problem)).collect()
}

/// Inspects the certificates at a member's address. If the member is reached only by relay, takes them from its status.
async fn inspect_member(client: &Client, member: &Member) -> HostCertificates {
    let node = member.node.id.clone();
    let member_client = match member.client(client) {
        Ok(member_client) => member_client,
        Err(failure) => return inspect(client, node, Err(failure.message)).await,
    };
    let host = member.api_url().parse::<Host>().map_err(|error| error.to_string());
    let presented = Box::pin(inspect(client, node.clone(), host));
    let chain = reported_chain(member).unwrap_or_default();
    if chain.is_empty() || !member_client.is_relayed().await {
        return presented.await;
    }
    match timeout(HANDSHAKE_TIMEOUT, presented).await {
        // An untrusted certificate may be the reason for the relay.
        Ok(presented) if !presented.chain.is_empty() && presented.trouble.is_some() => presented,
        _ => HostCertificates { node, host: member.api_url().to_owned(), chain, trouble: None },
    }
}

/// The certificate chain in a member's status.
fn reported_chain(member: &Member) -> Option<Vec<CertificateFacts>> {
    let read = |certificate: &Certificate| {
        Some(CertificateFacts {
            subject: certificate.subject.clone(),
            issuer: certificate.issuer.clone(),
            names: certificate.names.clone(),
            valid_from: certificate.valid_from?.as_second(),
            valid_until: certificate.expires?.as_second(),
        })
    };
    member.details()?.https_chain()?.iter().map(read).collect()
}

async fn inspect(client: &Client, node: String, host: Result<Host, String>) -> HostCertificates {
    let nothing = |host: String, trouble: String| HostCertificates {
        node: node.clone(),
        host,
        chain: Vec::new(),
        trouble: Some(trouble),
    };
    let host = match host {
        Ok(host) => host,
        Err(trouble) => return nothing(String::new(), trouble),
    };
    let name = host.to_string();
    if !host.is_https() {
        return nothing(name, "it does not use TLS".to_owned());
    }
    match client.certificates(host).await {
        Ok((chain, error)) => HostCertificates {
            trouble: error.map(|error| error.to_string()),
            node,
            host: name,
            chain,
        },
        Err(error) => nothing(name, error.to_string()),
    }
}

fn days_left(certificate: &CertificateFacts, now: i64) -> i64 {
    days_until(certificate.valid_until, now)
}

fn days_until(end: i64, now: i64) -> i64 {
    (end - now).div_euclid(SECONDS_PER_DAY)
}

fn date(second: i64) -> String {
    Timestamp::from_second(second).map_or_else(|_| "?".to_owned(), |at| at.to_string())
}

fn report(hosts_certificates: &[HostCertificates], now: i64) -> Report {
    let mut rows = Vec::new();
    let mut text = String::new();
    for HostCertificates { node, host, chain, trouble } in hosts_certificates {
        for (depth, certificate) in chain.iter().enumerate() {
            let first = |text: &str| if depth == 0 { text.to_owned() } else { String::new() };
            rows.push(vec![
                first(node),
                first(host),
                certificate.subject.clone(),
                certificate.names.join(", "),
                certificate.issuer.clone(),
                date(certificate.valid_until),
                days_left(certificate, now).to_string(),
            ]);
        }
        if let Some(trouble) = trouble {
            text.push_str(&format!("\n! node {node}: {trouble}\n"));
        }
    }
    let header = ["NODE", "HOST", "CERTIFICATE", "FOR", "ISSUED BY", "EXPIRES", "DAYS LEFT"];
    let certificate = |certificate: &CertificateFacts| {
        json!({
            "subject": certificate.subject,
            "names": certificate.names,
            "issuer": certificate.issuer,
            "valid_from": date(certificate.valid_from),
            "valid_until": date(certificate.valid_until),
            "days_left": days_left(certificate, now),
        })
    };
    let data = |hosts_certificates: &HostCertificates| {
        json!({
            "node": hosts_certificates.node,
            "host": hosts_certificates.host,
            "chain": hosts_certificates.chain.iter().map(certificate).collect::<Vec<Value>>(),
            "trouble": hosts_certificates.trouble,
        })
    };
    let rows = if rows.is_empty() { String::new() } else { table(&header, rows) };
    Report {
        data: hosts_certificates.iter().map(data).collect(),
        names: hosts_certificates
            .iter()
            .map(|hosts_certificates| hosts_certificates.node.clone())
            .collect(),
        text: format!("{rows}{text}"),
    }
}

/// Returns the certificate that expires first.
fn first_to_expire(
    hosts_certificates: &[HostCertificates],
) -> Option<(&HostCertificates, &CertificateFacts)> {
    let all = hosts_certificates.iter().flat_map(|hosts_certificates| {
        hosts_certificates.chain.iter().map(move |certificate| (hosts_certificates, certificate))
    });
    all.min_by_key(|(_, certificate)| certificate.valid_until)
}

/// Describes the first certificate that has expired, or will within `min_days`.
fn expiry_warning(
    hosts_certificates: &[HostCertificates],
    now: i64,
    min_days: u32,
) -> Option<String> {
    let (first, certificate) = first_to_expire(hosts_certificates)?;
    let describe_expiry = describe_expiry(days_left(certificate, now), min_days)?;
    let (node, subject, date) = (&first.node, &certificate.subject, date(certificate.valid_until));
    Some(format!("a certificate of node {node} {describe_expiry}: {subject}, {date}"))
}

/// Checks that the certificates are valid and trusted.
///
/// # Errors
/// A certificate has expired, expires soon or is not trusted, or no host presents one.
fn check_validity(
    hosts_certificates: &[HostCertificates],
    now: i64,
    min_days: u32,
) -> Result<(), Failure> {
    if first_to_expire(hosts_certificates).is_none() {
        let message = "no host presented a certificate: use https:// in --host";
        return Err(Failure::new(Exit::NotFound, message));
    }
    if let Some(expiry_warning) = expiry_warning(hosts_certificates, now, min_days) {
        return Err(Failure::new(Exit::Invalid, format!("{expiry_warning}; {RENEWAL}")));
    }
    match hosts_certificates.iter().find_map(|hosts_certificates| {
        hosts_certificates.trouble.as_ref().filter(|_| !hosts_certificates.chain.is_empty())
    }) {
        Some(trouble) => Err(Failure::new(Exit::Unreachable, trouble.clone())),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_earliest_expiry_decides() {
        let hosts_certificates = |days: &[i64], trouble: Option<&str>| HostCertificates {
            node: "1".to_owned(),
            host: String::new(),
            chain: days
                .iter()
                .map(|days| CertificateFacts {
                    valid_until: 1000 + days * SECONDS_PER_DAY,
                    ..CertificateFacts::default()
                })
                .collect(),
            trouble: trouble.map(str::to_owned),
        };
        for (all, min_days, expected) in [
            (
                vec![hosts_certificates(&[30, 400], None), hosts_certificates(&[], Some("silent"))],
                30,
                None,
            ),
            (vec![hosts_certificates(&[30, 400], None)], 31, Some(Exit::Invalid)),
            (vec![hosts_certificates(&[400, 3], None)], 7, Some(Exit::Invalid)),
            (vec![hosts_certificates(&[-1], None)], 0, Some(Exit::Invalid)),
            (vec![hosts_certificates(&[30], Some("not believed"))], 0, Some(Exit::Unreachable)),
            (vec![hosts_certificates(&[], Some("silent"))], 0, Some(Exit::NotFound)),
        ] {
            let judged = check_validity(&all, 1000, min_days);
            assert_eq!(judged.err().map(|failure| failure.exit), expected, "{min_days}");
        }
    }
}
