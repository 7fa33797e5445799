//! `report`: tells what happened in the cluster during a period, from the records of its members.

mod files;
mod text;

use std::time::Duration;

use jiff::Timestamp;
use rq_api::paths;
use rq_client::{Client, Error, Request};
use rq_command::{
    Context,
    survey::{MemberRequests as _, list_members},
};
use rq_recorder::{Incident, MemberRecords, Period, Reader, Report};
use rq_terminal::{
    failure::{Exit, Failure},
    report, terminal,
};
use serde_json::json;

use crate::cli::{self, PastTime};

const DEFAULT_PERIOD_MS: i64 = 24 * 60 * 60 * 1000;
/// How far `--at` reaches in each direction.
const AT_MARGIN_MS: i64 = 15 * 60 * 1000;
/// How long `status` waits for the last incident.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// `report`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &cli::Report) -> Result<(), Failure> {
    let period = period(args, Timestamp::now())?;
    let is_brief = context.global.output == report::Format::Table;
    let mut stored = Vec::new();
    for path in &args.directories {
        stored.extend(files::read(path, &|| Reader::new(period, is_brief))?);
    }

    let live = async { request_from_any_member(&context.client()?, period, is_brief).await };
    let report = match live.await {
        live if stored.is_empty() => live?,
        Ok(live) => Report::new(period, combine(stored, live.members)),
        Err(failure) => {
            context.say(&format!("The report has only the records of --dir: {}", failure.message));
            Report::new(period, combine(stored, Vec::new()))
        }
    };

    context.print(&report::Report {
        text: text::render(&report),
        names: report.incidents.iter().map(|incident| incident.summary.clone()).collect(),
        data: json!(report),
    })
}

/// The last incident of the past day that is over, for `status`; `None` also after any failure.
pub(super) async fn last_incident(client: &Client) -> Option<Incident> {
    let until_ms = Timestamp::now().as_millisecond();
    let period = Period { since_ms: until_ms - DEFAULT_PERIOD_MS, until_ms };
    let timeout = format!("&timeout={}ms", STATUS_TIMEOUT.as_millis());
    let request = request(client, period, true, &timeout);
    let report = tokio::time::timeout(STATUS_TIMEOUT, request).await.ok()?.ok()?;
    report.incidents.into_iter().rfind(|incident| !incident.is_ongoing)
}

/// The line with which `status` mentions an incident.
pub(super) fn status_line(incident: &Incident) -> String {
    let time = text::time(incident.period.since_ms);
    format!("\nLast incident, at {time}: {}. See rqctl report\n", incident.summary)
}

fn period(args: &cli::Report, now: Timestamp) -> Result<Period, Failure> {
    let past = |it: PastTime| it.yesterday.unwrap_or(it.time).as_millisecond();
    let at_ms = args.at.map(past);
    let since_ms = at_ms.map(|at_ms| at_ms - AT_MARGIN_MS).or(args.since.map(past));

    // At 10:00, the period from 09:00 until 11:00 is that of today.
    let end = |it: PastTime| {
        if Some(past(it)) > since_ms { past(it) } else { it.time.as_millisecond() }
    };
    let present_ms = now.as_millisecond();
    let until_ms = at_ms.map(|at_ms| at_ms + AT_MARGIN_MS).or(args.until.map(end));
    let until_ms = until_ms.map_or(present_ms, |until_ms| until_ms.min(present_ms));

    let since_ms = since_ms.unwrap_or(until_ms - DEFAULT_PERIOD_MS);
    if since_ms >= until_ms {
        let message = if since_ms >= present_ms {
            "the period is in the future"
        } else {
            "the period is empty: it must begin before --until"
        };
        return Err(Failure::new(Exit::Usage, message));
    }
    Ok(Period { since_ms, until_ms })
}

/// Requests the report from the client's host, or from another member if that host has no recorder.
async fn request_from_any_member(
    client: &Client,
    period: Period,
    is_brief: bool,
) -> Result<Report, Failure> {
    let refusal = match request(client, period, is_brief, "").await {
        Err(failure) if failure.exit == Exit::Incompatible => failure,
        result => return result,
    };
    let members = list_members(client).await.map(|cluster| cluster.members).unwrap_or_default();
    for member in members.iter().filter_map(|member| member.client(client).ok()) {
        if let Ok(report) = request(&member, period, is_brief, "").await {
            return Ok(report);
        }
    }
    Err(refusal)
}

/// Requests the report from the client's host. `parameters` are appended to the query string.
async fn request(
    client: &Client,
    period: Period,
    is_brief: bool,
    parameters: &str,
) -> Result<Report, Failure> {
    let time = |time_ms| Timestamp::from_millisecond(time_ms).unwrap_or(Timestamp::MIN);
    let target = format!(
        "{}?members&since={}&until={}&brief={is_brief}{parameters}",
        paths::RECORDER,
        time(period.since_ms),
        time(period.until_ms)
    );
    let body = async { client.send(Request::get(target)).await?.accept().await?.bytes().await };
    let body = body.await.map_err(|error| match error {
        Error::Refused { status: 404, .. } => Failure::new(
            Exit::Incompatible,
            "the server has no recorder; rqctl status shows its version",
        ),
        error => Failure::from(error),
    })?;
    serde_json::from_slice(&body)
        .map_err(|error| Failure::new(Exit::Failed, format!("the report is malformed: {error}")))
}

/// Adds the members that have responded to the stored recordings. A running node knows its own
/// records best.
fn combine(stored: Vec<MemberRecords>, mut live: Vec<MemberRecords>) -> Vec<MemberRecords> {
    let cluster = |members: &[MemberRecords]| {
        members.iter().find_map(|member| member.recording.as_ref()?.membership.cluster.clone())
    };
    if cluster(&stored).zip(cluster(&live)).is_some_and(|(stored, live)| stored != live) {
        terminal::warn("the running cluster is not that of --dir, so its records are left out");
        live.clear();
    }

    let (mut members, missing): (Vec<_>, Vec<_>) =
        live.into_iter().partition(|it| it.recording.is_some());
    for member in stored.into_iter().chain(missing) {
        if members.iter().all(|known| known.id != member.id) {
            members.push(member);
        }
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_never_reaches_into_the_future() {
        let minute = |minutes: i64| Timestamp::from_second(minutes * 60).unwrap();
        let dated = |minutes| Some(PastTime { time: minute(minutes), yesterday: None });
        let upcoming = |minutes| {
            Some(PastTime { time: minute(minutes), yesterday: Some(minute(minutes - 1440)) })
        };
        let period = |since, until, at| {
            let args = cli::Report { since, until, at, directories: Vec::new() };
            let period = period(&args, minute(2000)).map_err(|failure| failure.exit)?;
            assert!(period.until_ms <= minute(2000).as_millisecond());
            Ok((period.since_ms / 60_000, period.until_ms / 60_000))
        };
        assert_eq!(period(None, None, None), Ok((560, 2000)));
        assert_eq!(period(None, dated(1500), None), Ok((60, 1500)));
        assert_eq!(period(None, None, dated(100)), Ok((85, 115)));
        assert_eq!(period(None, None, dated(1995)), Ok((1980, 2000)));
        assert_eq!(period(dated(2001), None, None), Err(Exit::Usage));

        assert_eq!(period(None, None, upcoming(2100)), Ok((645, 675)));
        assert_eq!(period(upcoming(2100), None, None), Ok((660, 2000)));
        assert_eq!(period(upcoming(2100), upcoming(2160), None), Ok((660, 720)));
        assert_eq!(period(dated(1940), upcoming(2060), None), Ok((1940, 2000)));
    }
}
