//! Describes a node's standing towards the archive to the operator.

use std::time::Duration;

use rq_text::{command_line, duration::GoDuration};

use super::status::Notice;
use crate::{
    Archive, Error,
    ownership::rules::{Contender, Refusal, Standing},
};

const SERVES_NOTHING: &str = "no node serves before this cluster owns the archive";
const REFUSES_WRITES: &str = "writes are refused, because a rebuild would lose them";
const NOT_ARCHIVED: &str = "new writes are not archived";

fn release(archive: &Archive) -> String {
    command_line(&["rqctl", "archive", "release", &archive.to_string()])
}

fn on_host(host: Option<&str>) -> String {
    host.map(|host| format!(" on host {host}")).unwrap_or_default()
}

fn consequence(contender: Contender) -> &'static str {
    match contender {
        Contender::Rebuild | Contender::Release => SERVES_NOTHING,
        Contender::Claimant => REFUSES_WRITES,
        Contender::Copy => NOT_ARCHIVED,
    }
}

/// The remedy for a cluster that only a release can give the archive.
fn change_or_release(archive: &Archive) -> String {
    format!(
        "if this is a test cluster, remove or change -archive here. Otherwise make sure that the other \
         one has stopped, and run: {}",
        release(archive)
    )
}

/// Describes a standing that keeps this node from writing the archive of `owner`.
pub(super) fn of_standing(archive: &Archive, owner: &str, standing: &Standing) -> Option<Notice> {
    let (problem, remedy) = match standing {
        Standing::Uncontested | Standing::Granted => return None,
        Standing::Waiting(contender, limit) => {
            (waiting(*contender, owner, *limit), "wait for the takeover".to_owned())
        }
        Standing::Overlapping(host, limit) => (
            format!("{SERVES_NOTHING}: {owner} still runs{}", on_host(host.as_deref())),
            format!(
                "if this is a test cluster, remove or change -archive here. If it replaces that one, stop \
                 that one; in Kubernetes, use strategy: Recreate. A single node that stops cleanly within {} \
                 passes the archive on. If this cluster still waits after the stop, run: {}",
                GoDuration::from(*limit),
                release(archive)
            ),
        ),
        Standing::Refused(contender, refusal) => {
            let cause = refused(*contender, owner, refusal);
            (format!("{}: {cause}", consequence(*contender)), change_or_release(archive))
        }
        Standing::Displaced => (
            format!("{REFUSES_WRITES}: the archive belongs to {owner}"),
            change_or_release(archive),
        ),
    };
    Some(Notice { problem, remedy })
}

fn waiting(contender: Contender, owner: &str, limit: Duration) -> String {
    let other = if contender == Contender::Copy { "the process that last wrote it" } else { owner };
    format!(
        "{}: this cluster takes the archive over within {}, unless {other} still runs",
        consequence(contender),
        GoDuration::from(limit)
    )
}

fn refused(contender: Contender, owner: &str, refusal: &Refusal) -> String {
    match (contender, refusal) {
        (Contender::Copy, Refusal::Answered { host }) => format!(
            "another copy of this cluster's data has written the archive{}",
            on_host(host.as_deref())
        ),
        (Contender::Copy, _) => {
            "another copy of this cluster's data wrote the archive last".to_owned()
        }
        (_, Refusal::Answered { host }) => format!(
            "the archive belongs to {owner}, which has run{} since this cluster started",
            on_host(host.as_deref())
        ),
        (_, Refusal::Marked { host }) => format!(
            "the archive belongs to {owner}, from which a cluster on host {host} has recently tried to take it"
        ),
        (_, Refusal::NoSigns) => {
            format!("the archive belongs to {owner}, which does not show whether it runs")
        }
    }
}

/// Tells the owner about its rival.
pub(super) fn of_mark(archive: &Archive, host: &str) -> Notice {
    Notice {
        problem: format!(
            "another cluster, on host {host}, has tried to take the archive over, so a rebuild of this \
             cluster would need a release"
        ),
        remedy: format!(
            "remove or change -archive on that host; this report ends some minutes after the last attempt. \
             If that cluster replaces this one, stop this one, and if it still waits, run: {}",
            release(archive)
        ),
    }
}

/// Reports that the note cannot be read or written.
pub(super) fn of_failure(is_owner: bool, error: &Error) -> Notice {
    let problem = match is_owner {
        true => "this cluster cannot show that it runs, so another could take the archive over",
        false => "this cluster cannot find out whether the owner of the archive runs",
    };
    Notice {
        problem: format!("{problem}: {error}"),
        remedy: "correct that cause, and test the store with rqctl store check; the node retries automatically"
            .to_owned(),
    }
}
