//! Facts about this process and its machine, as `/status` and `/debug/vars` show them.
//!
//! Everything here is read from the kernel on each request, without blocking. What a system does not provide stays zero
//! or empty.

use std::{fs, path::Path, thread::available_parallelism, time::Duration};

use if_addrs::{IfAddr, Interface, get_if_addrs};
use rustix::time::{ClockId, clock_gettime};
use serde_json::{Map, Value, json};

/// The `os` section of `/status`.
pub(crate) fn os() -> Value {
    let executable = std::env::current_exe().unwrap_or_default();
    json!({
        "pid": std::process::id(),
        "ppid": rustix::process::getppid().map_or(0, |pid| pid.as_raw_nonzero().get()),
        "page_size": rustix::param::page_size(),
        "executable": executable.to_string_lossy(),
        "hostname": rustix::system::uname().nodename().to_string_lossy(),
    })
}

/// The `runtime` section of `/status`, with the key names of Go's runtime.
pub(crate) fn runtime(toolchain: &str) -> Value {
    let cpus = available_parallelism().map_or(1, usize::from);
    json!({
        "GOARCH": architecture(),
        "GOOS": operating_system(),
        "GOMAXPROCS": cpus,
        "num_cpu": cpus,
        "num_goroutine": number_in_status("Threads:"),
        "version": toolchain,
        "kubernetes_hint": std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
    })
}

/// The architecture under Go's name for it.
pub fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// The operating system under Go's name for it.
pub fn operating_system() -> &'static str {
    match std::env::consts::OS {
        "macos" => "darwin",
        other => other,
    }
}

/// The `memstats` section of `/debug/vars`. Fields of Go's runtime that have no equivalent here are zero.
pub(crate) fn memory() -> Value {
    let kilobytes = |key| number_in_status(key).saturating_mul(1024);
    let resident = resident_bytes();
    let peak = kilobytes("VmHWM:");
    let heap = kilobytes("VmData:");
    json!({
        "Alloc": resident,
        "TotalAlloc": peak,
        "Sys": kilobytes("VmSize:"),
        "Lookups": 0,
        "Mallocs": 0,
        "Frees": 0,
        "HeapAlloc": resident,
        "HeapSys": heap,
        "HeapIdle": heap.saturating_sub(resident),
        "HeapInuse": resident,
        "HeapReleased": 0,
        "HeapObjects": 0,
        "StackInuse": kilobytes("VmStk:"),
        "StackSys": kilobytes("VmStk:"),
        "MSpanInuse": 0,
        "MSpanSys": 0,
        "MCacheInuse": 0,
        "MCacheSys": 0,
        "BuckHashSys": 0,
        "GCSys": 0,
        "OtherSys": 0,
        "NextGC": 0,
        "LastGC": 0,
        "PauseTotalNs": 0,
        "PauseNs": [],
        "PauseEnd": [],
        "NumGC": 0,
        "NumForcedGC": 0,
        "GCCPUFraction": 0,
        "EnableGC": false,
        "DebugGC": false,
        "BySize": [],
    })
}

/// The process's resource usage.
pub(crate) struct Usage {
    pub(crate) resident_bytes: u64,
    pub(crate) open_files: usize,
    /// The soft limit on open files; `None` if unlimited.
    pub(crate) open_files_max: Option<u64>,
    /// CPU time since the start.
    pub(crate) cpu: Duration,
}

/// What this process uses at the moment.
pub(crate) fn usage() -> Usage {
    let descriptors = if cfg!(target_os = "linux") { "/proc/self/fd" } else { "/dev/fd" };
    Usage {
        resident_bytes: resident_bytes(),
        open_files: fs::read_dir(descriptors).map_or(0, Iterator::count),
        open_files_max: rustix::process::getrlimit(rustix::process::Resource::Nofile).current,
        cpu: clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default(),
    }
}

#[cfg(not(target_os = "macos"))]
fn resident_bytes() -> u64 {
    number_in_status("VmRSS:").saturating_mul(1024)
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "calls libproc, which rustix does not wrap")]
fn resident_bytes() -> u64 {
    // SAFETY: the structure consists of integers.
    let mut task: libc::proc_taskinfo = unsafe { std::mem::zeroed() };
    let size = libc::c_int::try_from(size_of_val(&task)).expect("the structure is small");
    let process = rustix::process::getpid().as_raw_nonzero().get();
    // SAFETY: the call writes at most `size` bytes, to `task`.
    let written = unsafe {
        libc::proc_pidinfo(process, libc::PROC_PIDTASKINFO, 0, (&raw mut task).cast(), size)
    };
    if written == size { task.pti_resident_size } else { 0 }
}

/// The `network` section of `/status`.
pub(crate) fn network() -> Value {
    let mut interfaces = Map::new();
    for interface in get_if_addrs().unwrap_or_default() {
        let entry = interfaces.entry(interface.name.clone()).or_insert_with(|| {
            json!({
                "flags": interface_flags(&interface.name),
                "hardware_address": interface_attribute(&interface.name, "address"),
                "addresses": [],
            })
        });
        if let Some(Value::Array(addresses)) = entry.get_mut("addresses") {
            addresses.push(json!({ "address": address_of(&interface) }));
        }
    }
    json!({ "interfaces": interfaces })
}

fn address_of(interface: &Interface) -> String {
    let (address, prefix) = match &interface.addr {
        IfAddr::V4(address) => (address.ip.to_string(), address.prefixlen),
        IfAddr::V6(address) => (address.ip.to_string(), address.prefixlen),
    };
    format!("{address}/{prefix}")
}

/// The flags of an interface by Go's names for them.
fn interface_flags(name: &str) -> String {
    const NAMES: [(u64, &str); 6] = [
        (0x1, "up"),
        (0x2, "broadcast"),
        (0x8, "loopback"),
        (0x10, "pointtopoint"),
        (0x1000, "multicast"),
        (0x40, "running"),
    ];
    let text = interface_attribute(name, "flags");
    let bits = u64::from_str_radix(text.trim_start_matches("0x"), 16).unwrap_or(0);
    let held: Vec<&str> =
        NAMES.iter().filter(|(bit, _)| bits & bit != 0).map(|(_, name)| *name).collect();
    if held.is_empty() { "0".to_owned() } else { held.join("|") }
}

/// Reads an attribute of a network interface from sysfs; an alias has those of its device.
fn interface_attribute(name: &str, attribute: &str) -> String {
    let device = name.split(':').next().unwrap_or(name);
    let path = Path::new("/sys/class/net").join(device).join(attribute);
    fs::read_to_string(path).unwrap_or_default().trim().to_owned()
}

/// Reads a number from `/proc/self/status`.
fn number_in_status(key: &str) -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    number_after(&status, key)
}

fn number_after(status: &str, key: &str) -> u64 {
    status
        .lines()
        .find_map(|line| line.strip_prefix(key))
        .and_then(|rest| rest.split_whitespace().next())
        .and_then(|number| number.parse().ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_found_in_a_status() {
        let status = "Name:\trqd\nVmRSS:\t   1234 kB\nThreads:\t7\n";
        assert_eq!(number_after(status, "VmRSS:"), 1234);
        assert_eq!(number_after(status, "Threads:"), 7);
        assert_eq!(number_after(status, "VmHWM:"), 0);
    }

    #[test]
    fn memory_cpu_time_and_open_files_are_counted() {
        assert!(usage().resident_bytes > 1 << 20);
        assert!(usage().cpu > Duration::ZERO);
        assert!(usage().open_files > 0);
    }

    #[test]
    fn every_fact_has_a_value() {
        let os = os();
        assert_eq!(os["pid"], std::process::id());
        assert!(os["page_size"].as_u64().is_some_and(|size| size >= 4096), "{os}");
        assert!(runtime("rustc")["num_cpu"].as_u64().is_some_and(|cpus| cpus >= 1));
        assert!(network()["interfaces"].is_object());
        assert!(memory()["HeapInuse"].is_u64());
    }
}
