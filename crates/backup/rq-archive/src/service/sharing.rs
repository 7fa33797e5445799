//! Checks that the application can write the files that this process would create for its database.
//!
//! Whoever opens a database first creates its `-wal` and `-shm` files. SQLite gives them the mode of
//! the database, but its owner and group only when it runs as root. Existing files prove nothing,
//! because the application deletes them whenever it closes the database.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path, sync::LazyLock};

use rustix::process::{getegid, geteuid};

use crate::Error;

const GROUP_WRITE: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;
const SET_GROUP_ID: u32 = 0o2000;

/// Whether SQLite gives new files to the owner of their database. Root in a container may lack
/// `CAP_CHOWN`, which is the lowest bit of the capabilities.
static CHANGES_OWNERS: LazyLock<bool> = LazyLock::new(|| {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let field = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let capabilities = field.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    geteuid().is_root() && capabilities.is_none_or(|bits| bits & 1 == 1)
});

/// What is known of the user and the groups with which the application runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplicationUser {
    /// The application may be anyone who can write the database.
    Unknown,
    /// This process starts the application.
    Inherited,
}

/// Fails if opening the database could lock out a user who can write it now.
pub(super) fn check_sharing(database: &Path, application: ApplicationUser) -> Result<(), Error> {
    // Opening the database reports a missing file.
    let (Ok(file), Some(Ok(directory))) =
        (database.metadata(), database.parent().map(Path::metadata))
    else {
        return Ok(());
    };
    if *CHANGES_OWNERS || file.mode() & OTHERS_WRITE != 0 {
        return Ok(());
    }
    let (user, group) = (file.uid(), file.gid());
    let inherits_group = cfg!(target_os = "macos") || directory.mode() & SET_GROUP_ID != 0;
    let new_group = if inherits_group { directory.gid() } else { getegid().as_raw() };
    let group_writes = file.mode() & GROUP_WRITE != 0;
    // A child can write whatever this process creates, unless it starts as root and changes its user.
    let is_same_user = application == ApplicationUser::Inherited && !geteuid().is_root();
    if is_same_user && (user == geteuid().as_raw() || (group_writes && new_group == group)) {
        return Ok(());
    }
    // An owner who can create the WAL only through the directory's group must be in that group. The
    // account files do not show the groups that a container gets, such as an `fsGroup`.
    let depends_on_group = directory.uid() != user
        && directory.gid() == group
        && directory.mode() & (GROUP_WRITE | OTHERS_WRITE) == GROUP_WRITE;
    let serves_owner = user == geteuid().as_raw()
        || user == 0
        || (group_writes && new_group == group && (depends_on_group || is_member(user, group)));
    // An application that writes through the group needs the directory too, to create the WAL.
    let needs_group = group_writes && directory.mode() & (GROUP_WRITE | OTHERS_WRITE) != 0;
    if serves_owner && (new_group == group || !needs_group) {
        return Ok(());
    }
    Err(Error::OtherOwner { user, group })
}

fn is_member(user: u32, group: u32) -> bool {
    let (user, group) = (user.to_string(), group.to_string());
    // A user without an account, as in a container, is assumed to have the group of the same number.
    let Some((name, primary_group)) = find_account("/etc/passwd", &user) else {
        return user == group;
    };
    primary_group == group
        || find_account("/etc/group", &group)
            .is_some_and(|(_, members)| members.split(',').any(|member| member == name))
}

/// The first and the fourth field of the line with this ID: the name, and the group or the members.
fn find_account(file: &str, id: &str) -> Option<(String, String)> {
    fs::read_to_string(file).ok()?.lines().find_map(|line| {
        match line.split(':').collect::<Vec<_>>()[..] {
            [name, _, found, groups, ..] if found == id => {
                Some((name.to_owned(), groups.to_owned()))
            }
            _ => None,
        }
    })
}
