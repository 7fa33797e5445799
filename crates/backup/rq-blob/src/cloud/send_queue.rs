//! Observes the progress of a request's body.
//!
//! The HTTP client does not report that progress, and its writes would not show it either: the
//! kernel accepts megabytes at once, which can take minutes to leave on a slow link. So the send
//! queues of this process's connections to the server are compared from time to time.

use std::{collections::BTreeSet, fs, path::PathBuf, time::Duration};

use crate::{Step, timeout};

/// The longest time between two samples. Most requests end before the first.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// Awaits a request to `url` that has a body, and advances the current step while data leaves.
pub(super) async fn while_sending<T>(url: &str, request: impl Future<Output = T>) -> T {
    let port = reqwest::Url::parse(url).ok().and_then(|url| url.port_or_known_default());
    let interval =
        timeout::get().map_or(SAMPLE_INTERVAL, |timeout| SAMPLE_INTERVAL.min(timeout / 4));
    let mut request = Box::pin(request);
    let mut previous = BTreeSet::new();
    loop {
        if let Ok(response) = tokio::time::timeout(interval, &mut request).await {
            return response;
        }
        match tokio::task::spawn_blocking(move || sample(port?)).await {
            Ok(Some(queues)) if queues == previous => continue,
            Ok(Some(queues)) => previous = queues,
            // Only Linux shows the queues. Elsewhere, only the request's own timeout applies.
            Ok(None) | Err(_) => {}
        }
        Step::current().advance();
    }
}

/// The sockets of this process that have unacknowledged data for `port`, each with its amount.
fn sample(port: u16) -> Option<BTreeSet<(PathBuf, u64)>> {
    let mut table = fs::read_to_string("/proc/self/net/tcp").ok()?;
    table.push_str(&fs::read_to_string("/proc/self/net/tcp6").unwrap_or_default());
    let descriptors = fs::read_dir("/proc/self/fd").ok()?.flatten();
    let own: BTreeSet<_> = descriptors.filter_map(|entry| entry.path().read_link().ok()).collect();
    let queues = table.lines().filter_map(|line| parse_queue(line, port));
    Some(queues.filter(|(socket, _)| own.contains(socket)).collect())
}

/// Parses a line of `/proc/net/tcp`. Names the socket as the link of its descriptor does.
fn parse_queue(line: &str, port: u16) -> Option<(PathBuf, u64)> {
    let fields: Vec<_> = line.split_whitespace().collect();
    let [_, _, remote, _, queues, _, _, _, _, inode, ..] = fields[..] else { return None };
    let remote_port = u16::from_str_radix(remote.rsplit_once(':')?.1, 16).ok()?;
    let bytes = u64::from_str_radix(queues.split_once(':')?.0, 16).ok()?;
    (remote_port == port && bytes > 0).then(|| (format!("socket:[{inode}]").into(), bytes))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::{
        io::Write as _,
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[test]
    fn data_that_the_server_has_not_taken_is_seen() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let mut client = TcpStream::connect(address).unwrap();
        assert_eq!(sample(address.port()).unwrap().len(), 0);

        client.set_nonblocking(true).unwrap();
        while client.write(&[0; 4096]).is_ok() {}
        assert_eq!(sample(address.port()).unwrap().len(), 1);
    }
}
