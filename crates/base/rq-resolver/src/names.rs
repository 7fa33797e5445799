//! Looks up host names, and stores their last known addresses.
//!
//! Like the system's resolver, this one serves the whole process. It remembers nothing until [`remember_in`] is called.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::{Duration, Instant},
};

use rq_sync::lock;
use tokio::sync::watch;

/// The result of a slower lookup is reused for as long as that lookup took, because its callers may have timed out.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);
/// How often [`prefetch`] repeats a lookup.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// The most names that are remembered. Beyond that, those that this process has not used are forgotten.
const NAMES_MAX: usize = 1024;

static RESOLVER: OnceLock<Arc<Resolver>> = OnceLock::new();
static EXPECTED_CLUSTER: Mutex<String> = Mutex::new(String::new());

/// Remembers addresses from now on, starting with those in `file`, which has the format of `/etc/hosts`. The file is
/// written once its directory exists. Only the first call has an effect.
pub fn remember_in(file: PathBuf) {
    RESOLVER.get_or_init(|| Resolver::open(file, system_lookup));
}

/// Writes the addresses that were learned before the file's directory existed.
pub fn save() {
    if let Some(resolver) = RESOLVER.get() {
        resolver.save();
    }
}

/// Learns a name's addresses in the background, and keeps them current if it is called regularly.
pub fn prefetch(name: &str) {
    if let Some(resolver) = resolver_for(name)
        && resolver.is_lookup_due(name, Instant::now())
    {
        resolver.start_lookup(name);
    }
}

/// Records the ID of the cluster that HTTP clients must find at a remembered address.
pub fn expect_cluster(id: &str) {
    id.clone_into(&mut lock(&EXPECTED_CLUSTER));
}

/// The ID that was last passed to [`expect_cluster`].
pub fn expected_cluster() -> Option<String> {
    Some(lock(&EXPECTED_CLUSTER).clone()).filter(|id| !id.is_empty())
}

/// Looks up `host:port`, and remembers the result. An IPv6 address may have brackets.
///
/// # Errors
/// The text has another form, or the name does not resolve.
pub async fn lookup(address: &str) -> io::Result<Vec<SocketAddr>> {
    let Some((resolver, name, port)) = parse(address) else {
        return Ok(tokio::net::lookup_host(address).await?.collect());
    };
    let addresses = resolver.resolve(name).await.map_err(io::Error::other)?;
    Ok(addresses.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
}

/// The last known addresses of `host:port`, for [`choose`](crate::guess::choose).
pub fn remembered(address: &str) -> Vec<SocketAddr> {
    let Some((resolver, name, port)) = parse(address) else { return Vec::new() };
    resolver.remembered(name).into_iter().flatten().map(|ip| SocketAddr::new(ip, port)).collect()
}

/// Whether `host` is a name whose addresses can change.
pub fn needs_dns(host: &str) -> bool {
    let is_name = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    is_name && host != "localhost" && host.parse::<IpAddr>().is_err()
}

/// Splits `host:port`, if the addresses of that host are remembered.
fn parse(address: &str) -> Option<(&'static Arc<Resolver>, &str, u16)> {
    let (name, port) = address.rsplit_once(':')?;
    Some((resolver_for(name)?, name, port.parse().ok()?))
}

/// The process's resolver, if `name` may need DNS.
fn resolver_for(name: &str) -> Option<&'static Arc<Resolver>> {
    RESOLVER.get().filter(|_| needs_dns(name))
}

fn system_lookup(name: &str) -> LookupResult {
    let addresses = (name, 0).to_socket_addrs().map_err(|error| error.to_string())?;
    Ok(addresses.map(|address| address.ip()).collect())
}

type LookupResult = Result<Vec<IpAddr>, String>;

struct Resolver {
    file: PathBuf,
    lookup: fn(&str) -> LookupResult,
    names: Mutex<BTreeMap<String, KnownName>>,
    /// The contents of the file. Locked while the file is written.
    saved: Mutex<String>,
}

#[derive(Default)]
struct KnownName {
    addresses: Vec<IpAddr>,
    latest_lookup: Option<Lookup>,
    /// See [`SLOW_LOOKUP`].
    reusable_until: Option<Instant>,
}

#[derive(Clone)]
struct Lookup {
    began: Instant,
    /// `None` until the lookup has ended.
    result: watch::Receiver<Option<LookupResult>>,
}

impl Resolver {
    fn open(file: PathBuf, lookup: fn(&str) -> LookupResult) -> Arc<Self> {
        let saved = fs::read_to_string(&file).unwrap_or_default();
        let mut names = BTreeMap::<_, KnownName>::new();
        for (address, name) in saved.lines().filter_map(|line| line.split_once(' ')) {
            names.entry(name.to_owned()).or_default().addresses.extend(address.parse::<IpAddr>());
        }
        Arc::new(Self { file, lookup, names: names.into(), saved: saved.into() })
    }

    async fn resolve(self: &Arc<Self>, name: &str) -> LookupResult {
        if let Some(known) = lock(&self.names).get(name)
            && known.reusable_until.is_some_and(|end| Instant::now() < end)
        {
            return Ok(known.addresses.clone());
        }
        let mut result = self.start_lookup(name).result;
        let result = result.wait_for(Option::is_some).await.ok().and_then(|result| result.clone());
        result.unwrap_or_else(|| Err("cannot start a thread for the lookup".to_owned()))
    }

    fn remembered(&self, name: &str) -> Option<Vec<IpAddr>> {
        Some(lock(&self.names).get(name)?.addresses.clone())
            .filter(|addresses| !addresses.is_empty())
    }

    /// Whether the name's addresses are unknown or may be outdated. A host may not connect to a node until a failover,
    /// when DNS can no longer report that the node has moved.
    fn is_lookup_due(&self, name: &str, now: Instant) -> bool {
        let is_old = |lookup: &Lookup| now >= lookup.began + REFRESH_INTERVAL;
        lock(&self.names).get(name).is_none_or(|known| {
            known.addresses.is_empty() || known.latest_lookup.as_ref().is_none_or(is_old)
        })
    }

    /// Returns the name's running lookup, or starts one. So a DNS server that hangs costs one thread per name.
    fn start_lookup(self: &Arc<Self>, name: &str) -> Lookup {
        let mut names = lock(&self.names);
        if names.len() >= NAMES_MAX {
            names.retain(|_, known| known.latest_lookup.is_some() && !known.addresses.is_empty());
        }
        let latest = &mut names.entry(name.to_owned()).or_default().latest_lookup;
        if let Some(lookup) = latest
            && lookup.result.borrow().is_none()
            && lookup.result.has_changed().is_ok()
        {
            return lookup.clone();
        }
        let (sender, result) = watch::channel(None);
        let (resolver, name) = (Arc::clone(self), name.to_owned());
        // If the thread does not start, the dropped sender reports that.
        drop(thread::Builder::new().name("lookup".to_owned()).spawn(move || {
            let began = Instant::now();
            let result = (resolver.lookup)(&name);
            if let Ok(addresses) = &result {
                let (mut names, duration) = (lock(&resolver.names), began.elapsed());
                let known = names.entry(name).or_default();
                known.addresses.clone_from(addresses);
                known.reusable_until = (duration > SLOW_LOOKUP).then(|| Instant::now() + duration);
            }
            sender.send_replace(Some(result));
            resolver.save();
        }));
        latest.insert(Lookup { began: Instant::now(), result }).clone()
    }

    /// Writes the file if it is outdated. After a failure, the next lookup tries again.
    fn save(&self) {
        let mut saved = lock(&self.saved);
        let mut lines = Vec::new();
        for (name, known) in lock(&self.names).iter() {
            lines.extend(known.addresses.iter().map(|address| format!("{address} {name}\n")));
        }
        // DNS servers rotate the order of addresses.
        lines.sort();
        let text = lines.concat();
        if text != *saved && replace_file(&self.file, &text).is_ok() {
            *saved = text;
        }
    }
}

/// Replaces a file durably. A mount has two processes that write the same file.
fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    let partial = path.with_extension(format!("{}.partial", std::process::id()));
    let mut file = File::create(&partial)?;
    file.write_all(text.as_bytes())
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&partial, path))
        .inspect_err(|_| drop(fs::remove_file(&partial)))?;
    path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> LookupResult {
        Ok(vec![[127, 0, 0, last].into()])
    }

    #[tokio::test]
    async fn remembered_addresses_are_refreshed() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("addresses");
        fs::write(&file, "127.0.0.1 a\n").unwrap();
        let resolver = Resolver::open(file, |_| address(2));
        assert!(resolver.is_lookup_due("unknown", Instant::now()));
        assert!(resolver.is_lookup_due("a", Instant::now()));

        let Lookup { began, mut result } = resolver.start_lookup("a");
        result.wait_for(Option::is_some).await.unwrap();
        assert_eq!(resolver.remembered("a"), address(2).ok());
        assert!(!resolver.is_lookup_due("a", began));
        assert!(resolver.is_lookup_due("a", began + REFRESH_INTERVAL));
    }

    #[tokio::test]
    async fn addresses_survive_a_restart_without_dns() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("addresses");
        fs::write(&file, "damaged\nalso damaged\n").unwrap();
        let working = Resolver::open(file.clone(), |_| address(1));
        assert_eq!(working.resolve("a").await, address(1));
        working.save();

        let failing = Resolver::open(file.clone(), |_| Err("down".to_owned()));
        assert_eq!(failing.resolve("a").await, Err("down".to_owned()));
        assert_eq!(failing.remembered("a"), address(1).ok());
        assert_eq!(failing.remembered("damaged"), None);
        assert_eq!(failing.resolve("damaged").await, Err("down".to_owned()));

        let hanging = Resolver::open(file.clone(), |_| {
            loop {
                thread::park();
            }
        });
        assert_eq!(hanging.remembered("a"), address(1).ok());
        assert_eq!(hanging.start_lookup("a").began, hanging.start_lookup("a").began);

        let moved = Resolver::open(file, |_| address(2));
        moved.start_lookup("a").result.wait_for(Option::is_some).await.unwrap();
        assert_eq!(moved.resolve("a").await, address(2));
    }
}
