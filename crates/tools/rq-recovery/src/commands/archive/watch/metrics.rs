//! `archive watch --metrics-addr`: serves the metrics of each archive, under the names that `rqd` uses.

use std::{future::pending, io, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use rq_archive::Status;
use rq_terminal::failure::{Exit, Failure};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};

use super::monitor::{Monitor, WatchState, lag};
use crate::backup::catalog;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_BYTES_MAX: u64 = 16 << 10;
/// Further clients wait until a request has ended.
const CONNECTIONS_MAX: usize = 16;

/// The name of a metric after `rq_archive_`, its help, and its value.
type Metric = (&'static str, &'static str, fn(&Status) -> f64);

const METRICS: [Metric; 11] = [
    ("files_total", "Files that were uploaded.", |status| status.files as f64),
    ("bytes_total", "Bytes that were uploaded.", |status| status.bytes as f64),
    ("snapshots_total", "Snapshots that were uploaded.", |status| status.snapshots as f64),
    ("gaps_total", "Times that changes got no restore points of their own.", |status| {
        status.gaps as f64
    }),
    ("failures_total", "Failed attempts to write or prune the archive.", |status| {
        status.failures as f64
    }),
    ("writing", "Whether the database is being archived.", |status| {
        (status.writing && status.error.is_none()).into()
    }),
    ("lag_seconds", "Age of the oldest change that is not archived yet.", |status| {
        lag(status).as_secs_f64()
    }),
    ("waiting_bytes", "Size on disk of the changes that are not archived yet.", |status| {
        status.waiting_bytes as f64
    }),
    ("lost_windows", "Time ranges that cannot be restored.", |status| status.lost.len() as f64),
    (
        "proved_timestamp_seconds",
        "Time up to which all changes have passed a restore test.",
        verified_until,
    ),
    ("proof_failed", "Whether the last restore test failed.", |status| {
        status.proof.error.is_some().into()
    }),
];

const STALLED_HEADER: &str = "# HELP rq_job_stalled Whether work of this kind is due, and has not \
    advanced for 60 seconds.\n# TYPE rq_job_stalled gauge\n";

pub(super) async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, Failure> {
    let Some(address) = address else { return Ok(None) };
    let bound = TcpListener::bind(address).await;
    bound
        .map(Some)
        .map_err(|error| Failure::new(Exit::Failed, format!("--metrics-addr {address}: {error}")))
}

/// Serves requests. `watched` labels the metrics of a single file.
pub(super) async fn serve(listener: Option<TcpListener>, monitor: &Monitor, watched: &Path) -> ! {
    let Some(listener) = listener else { pending::<!>().await };
    let file_name = watched.file_name().unwrap_or_default().display().to_string();
    let mut requests = JoinSet::new();
    loop {
        if requests.len() == CONNECTIONS_MAX {
            requests.join_next().await;
        }
        match listener.accept().await {
            Ok((stream, _)) => drop(requests.spawn(timeout(
                REQUEST_TIMEOUT,
                respond(stream, monitor.state(), file_name.clone()),
            ))),
            // The process may have run out of descriptors.
            Err(_) => sleep(Duration::from_secs(1)).await,
        }
    }
}

async fn respond(
    mut stream: TcpStream,
    state: Arc<WatchState>,
    file_name: String,
) -> io::Result<()> {
    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).lines();
    let request = lines.next_line().await?.unwrap_or_default();
    while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
    let (status, body) = if request.split([' ', '?']).take(2).eq(["GET", "/metrics"]) {
        ("200 OK", render(&state, &file_name))
    } else {
        ("404 Not Found", "use GET /metrics\n".to_owned())
    };
    let headers = "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\nConnection: close";
    let response =
        format!("HTTP/1.1 {status}\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await
}

fn render(state: &WatchState, file_name: &str) -> String {
    let label = |name: &str| {
        let name = if name.is_empty() { file_name } else { name };
        name.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
    };

    let mut text = String::new();
    for (metric, help, value) in METRICS {
        let kind = if metric.ends_with("_total") { "counter" } else { "gauge" };
        text.push_str(&format!(
            "# HELP rq_archive_{metric} {help}\n# TYPE rq_archive_{metric} {kind}\n"
        ));
        for (name, file) in &state.files {
            let label = label(name);
            let value = value(&file.archive);
            text.push_str(&format!("rq_archive_{metric}{{database=\"{label}\"}} {value}\n"));
        }
        for name in state.unreadable.iter().filter(|_| metric == "writing") {
            text.push_str(&format!("rq_archive_{metric}{{database=\"{}\"}} 0\n", label(name)));
        }
    }

    text.push_str(STALLED_HEADER);
    for (name, file) in &state.files {
        for (kind, is_stalled) in state.stalls(&file.archive) {
            let labels = format!("database=\"{}\",kind=\"{kind}\"", label(name));
            text.push_str(&format!("rq_job_stalled{{{labels}}} {}\n", u8::from(is_stalled)));
        }
    }
    text
}

/// An idle database is not tested again, and must not look overdue.
fn verified_until(status: &Status) -> f64 {
    let time = if status.is_verified() {
        status.behind_since.or(Some(catalog::now()))
    } else {
        status.proof.time
    };
    time.unwrap_or_default().as_second() as f64
}
