//! Finds the mounts of rq in the `mountinfo` file of Linux.

use std::{ffi::OsString, os::unix::ffi::OsStringExt as _, path::PathBuf};

/// The source that the mount table shows for our mounts.
pub const SOURCE: &str = "rq";

/// One of our mounts, or a bind mount of one of its files.
#[derive(Debug, PartialEq, Eq)]
pub struct MountEntry {
    /// The device number, which is the same in all namespaces.
    pub device: String,
    /// The path inside the file system: `/`, or that of the bound file.
    pub root: PathBuf,
    /// The mount point.
    pub point: PathBuf,
}

/// Parses a line of the table; `None` for any other file system.
pub fn parse_mount(line: &str) -> Option<MountEntry> {
    let (place, file_system) = line.split_once(" - ")?;
    let mut fields = place.split(' ').skip(2);
    (file_system.starts_with("fuse") && file_system.split(' ').nth(1) == Some(SOURCE))
        .then_some(())?;
    let device = fields.next()?.to_owned();
    Some(MountEntry { device, root: unescape(fields.next()?)?, point: unescape(fields.next()?)? })
}

/// Decodes the octal escapes of the mount table.
fn unescape(field: &str) -> Option<PathBuf> {
    let mut parts = field.split('\\');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(3)?;
        bytes.push(u8::from_str_radix(code, 8).ok()?);
        bytes.extend(rest.as_bytes());
    }
    Some(OsString::from_vec(bytes).into())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn only_our_mounts_are_read_from_the_table() {
        let entry =
            parse_mount(r"61 25 0:52 /app.db /srv/my\040app/a\134b rw shared:1 - fuse.rq rq rw")
                .unwrap();
        assert_eq!((&entry.device[..], entry.root.to_str()), ("0:52", Some("/app.db")));
        assert_eq!(entry.point, Path::new(r"/srv/my app/a\b"));
        assert_eq!(parse_mount("61 25 0:52 / /mnt rw - fuse.sshfs host: rw"), None);
    }
}
