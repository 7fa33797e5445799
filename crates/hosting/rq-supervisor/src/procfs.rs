//! Reads what `/proc` says about processes and mounts. None of it sends a request to a FUSE file system.

use std::{collections::HashMap, fs, path::Path, sync::LazyLock};

pub use rq_mount_protocol::mount_table::{MountEntry, SOURCE};
use rq_mount_protocol::{mount_table::parse_mount, rehearsal::Mark};

/// Whether `/proc` uses the process IDs of this process's namespace.
static IS_OURS: LazyLock<bool> = LazyLock::new(|| {
    fs::read_link("/proc/self").is_ok_and(|link| link == Path::new(&std::process::id().to_string()))
});

/// Our mounts as a process sees them; `process` is an ID or `self`.
pub fn mounts(process: &str) -> Vec<MountEntry> {
    let table = fs::read(format!("/proc/{process}/mountinfo")).unwrap_or_default();
    String::from_utf8_lossy(&table).lines().filter_map(parse_mount).collect()
}

/// Our topmost mount at this path, if there is one.
pub fn mount_at(path: &Path) -> Option<MountEntry> {
    mounts("self").into_iter().rfind(|entry| entry.point == path)
}

/// The process that a thread belongs to; 0 if it is not visible, as in another container.
pub fn process_of(thread: u32) -> u32 {
    status_field(thread, "Tgid:").unwrap_or(0)
}

/// The mark of the rehearsal that a process or thread belongs to, if any.
pub fn rehearsal_mark(thread: u32) -> Option<Mark> {
    let limits = fs::read_to_string(format!("/proc/{thread}/limits")).ok().filter(|_| *IS_OURS)?;
    Mark::from_limits(&limits)
}

/// The children of this process.
pub fn children() -> Vec<u32> {
    children_by_parent().remove(&std::process::id()).unwrap_or_default()
}

/// The descendants of this process, each after its parent.
pub fn descendants() -> Vec<u32> {
    let mut children = children_by_parent();
    let mut found = children.remove(&std::process::id()).unwrap_or_default();
    let mut visited = 0;
    while let Some(parent) = found.get(visited).copied() {
        found.extend(children.remove(&parent).unwrap_or_default());
        visited += 1;
    }
    found
}

/// The IDs of all visible processes.
pub(crate) fn processes() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().filter(|_| *IS_OURS).flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Whether a process exists, and is not merely waiting to be collected.
pub(crate) fn is_alive(process: u32) -> bool {
    fs::read(format!("/proc/{process}/status"))
        .is_ok_and(|status| !String::from_utf8_lossy(&status).contains("\nState:\tZ"))
}

fn children_by_parent() -> HashMap<u32, Vec<u32>> {
    let mut children: HashMap<u32, Vec<u32>> = HashMap::new();
    for process in processes() {
        if let Some(parent) = status_field(process, "PPid:") {
            children.entry(parent).or_default().push(process);
        }
    }
    children
}

/// Whether a process has the file at this path open; `None` without the permission to check.
pub fn has_open(process: u32, path: &Path) -> Option<bool> {
    let mut descriptors = fs::read_dir(format!("/proc/{process}/fd")).ok()?.flatten();
    Some(descriptors.any(|entry| fs::read_link(entry.path()).is_ok_and(|link| link == path)))
}

fn status_field(thread: u32, name: &str) -> Option<u32> {
    let status = fs::read(format!("/proc/{thread}/status")).ok().filter(|_| *IS_OURS)?;
    String::from_utf8_lossy(&status)
        .lines()
        .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}

/// The signals that this process ignores. The lowest bit is signal 1.
pub(crate) fn ignored_signals() -> u128 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

/// Whether this process is in the foreground group of its terminal.
pub fn is_in_foreground() -> bool {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields: Vec<&str> =
        stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    matches!(fields[..], [_, _, group, _, _, foreground, ..] if group == foreground)
}
