//! Finds out how much memory this process may use: that of the machine, or its container's limit.

use std::{env, fs, path::Path, process::Command};

/// Limits from this value up mean "unlimited", which cgroups v1 reports as a number near the maximum.
const UNLIMITED: u64 = 1 << 60;

/// Returns the memory available to this process, in bytes; `None` if the system does not report it.
///
/// `rqctl rehearse` lowers the amount with `RQ_LEADER_MEMORY_BYTES`, so that its temporary node
/// refuses what the real leader would. Unlike a flag, the variable is ignored by an older `rqd`.
pub(crate) fn available() -> Option<u64> {
    let leader_memory = env::var("RQ_LEADER_MEMORY_BYTES").ok().and_then(|text| parse_limit(&text));
    system_limit().into_iter().chain(leader_memory).min()
}

/// The lowest of the machine's memory and the limits of this process's control groups.
fn system_limit() -> Option<u64> {
    if cfg!(target_os = "macos") {
        let output = Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
        return String::from_utf8_lossy(&output.stdout).trim().parse().ok();
    }
    let read = |path: &Path| fs::read_to_string(path).ok();
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| total(&text));
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let groups = groups.lines().filter_map(|line| least(line, &read));
    groups.chain(machine).min()
}

/// Parses the machine's total memory from `/proc/meminfo`.
fn total(text: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes * 1024)
}

/// The lowest limit of a control group and of those above it, by its line in `/proc/self/cgroup`. In a container the
/// path may be that of the host, and only the root can be seen.
fn least(line: &str, read: &impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let mut fields = line.splitn(3, ':');
    let (_, controllers, path) = (fields.next()?, fields.next()?, fields.next()?);
    let (root, files): (_, &[&str]) = match controllers {
        // Above `memory.high`, the kernel throttles the process until it is unusable.
        "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
        names if names.split(',').any(|name| name == "memory") => {
            ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes", "memory.stat"])
        }
        _ => return None,
    };
    let group = Path::new(path.trim_start_matches('/'));
    let paths = group
        .ancestors()
        .flat_map(|group| files.iter().map(move |file| Path::new(root).join(group).join(file)));
    paths.filter_map(|path| parse_limit(&read(&path)?)).min()
}

/// Parses a file with one limit, or `memory.stat`, which has the limit that cgroups v1 inherit even
/// from groups that a container cannot see.
fn parse_limit(text: &str) -> Option<u64> {
    let inherited = text.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    inherited.unwrap_or(text).trim().parse().ok().filter(|limit| *limit < UNLIMITED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limit_counts() {
        let files = [
            ("/sys/fs/cgroup/a/soft/memory.high", "134217728\n"),
            ("/sys/fs/cgroup/memory/task/memory.stat", "cache 0\nhierarchical_memory_limit 4096\n"),
            ("/sys/fs/cgroup/a/memory.max", "max\n"),
            ("/sys/fs/cgroup/a/b/memory.max", "536870912\n"),
            ("/sys/fs/cgroup/a/b/c/memory.max", "1073741824\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n"),
            ("/sys/fs/cgroup/memory/x/memory.limit_in_bytes", "9223372036854771712\n"),
        ];
        let read = |path: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == path)?;
            Some(found.1.to_owned())
        };
        for (line, expected) in [
            ("0::/a/b/c", Some(512 << 20)),
            ("0::/a", None),
            ("0::/a/soft", Some(128 << 20)),
            ("4:memory:/task", Some(4096)),
            ("0::/", None),
            ("4:memory:/x", Some(256 << 20)),
            ("4:cpu,memory:/of/the/host", Some(256 << 20)),
            ("4:cpu:/x", None),
            ("nonsense", None),
        ] {
            assert_eq!(least(line, &read), expected, "{line}");
        }
        assert_eq!(total("MemTotal:       1024 kB\nMemFree: 1 kB\n"), Some(1 << 20));
    }

    #[test]
    fn the_available_memory_is_detected() {
        assert!(available().is_some_and(|bytes| bytes > 1 << 24));
    }
}
