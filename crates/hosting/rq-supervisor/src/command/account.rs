//! Resolves users and groups, and changes to them.

use std::{ffi::CString, io, process::Command};

use nix::unistd::{self, Gid, Group, Uid, User};
use rustix::thread::{
    CapabilitySet, CapabilitySets, capability_is_in_ambient_set,
    configure_capability_in_ambient_set, set_capabilities, set_keep_capabilities,
};

use crate::{Error, ErrorKind};

/// A user and a group.
pub struct Account {
    /// The user ID.
    pub user: Uid,
    /// The ID of the primary group.
    pub group: Gid,
    /// The entry in the user database; a numeric ID needs none.
    entry: Option<User>,
}

impl Account {
    /// Resolves `USER[:GROUP]`, by names or numbers.
    pub fn find(text: &str) -> Result<Self, Error> {
        let unknown = |what, name| {
            Error::new(
                ErrorKind::Usage,
                format!("this host has no {what} {name:?}; give a name or a numeric ID"),
            )
        };
        let (name, group) =
            text.split_once(':').map_or((text, None), |(user, group)| (user, Some(group)));
        let number = name.parse().ok().map(Uid::from_raw);
        let entry = number.map_or_else(|| User::from_name(name), User::from_uid).ok().flatten();
        let user =
            number.or(entry.as_ref().map(|it| it.uid)).ok_or_else(|| unknown("user", name))?;
        let group = match group {
            None => entry.as_ref().map_or(Gid::from_raw(user.as_raw()), |it| it.gid),
            Some(name) => {
                let by_name = || Some(Group::from_name(name).ok()??.gid);
                name.parse()
                    .ok()
                    .map(Gid::from_raw)
                    .or_else(by_name)
                    .ok_or_else(|| unknown("group", name))?
            }
        };
        Ok(Self { user, group, entry })
    }

    /// Makes this process run as the account, and sets the variables that describe it.
    pub(super) fn assume(&self, command: &mut Command) -> io::Result<()> {
        if !Uid::effective().is_root() {
            return Ok(());
        }
        match &self.entry {
            Some(entry) => {
                unistd::initgroups(&CString::new(entry.name.as_str())?, self.group)?;
                command
                    .env("HOME", &entry.dir)
                    .env("USER", &entry.name)
                    .env("LOGNAME", &entry.name);
            }
            None => unistd::setgroups(&[])?,
        }
        unistd::setgid(self.group)?;
        change_user(self.user)
    }
}

/// Changes from root to `user`, and keeps the ambient capabilities, which `setuid` alone would clear. `CAP_SYS_ADMIN` is
/// not kept: that capability was granted for mounting.
fn change_user(user: Uid) -> io::Result<()> {
    let kept: CapabilitySet = (0..u64::BITS)
        .map(|bit| CapabilitySet::from_bits_retain(1 << bit))
        .filter(|it| {
            *it != CapabilitySet::SYS_ADMIN && capability_is_in_ambient_set(*it) == Ok(true)
        })
        .collect();
    if kept.is_empty() || user.is_root() {
        return Ok(unistd::setuid(user)?);
    }
    set_keep_capabilities(true)?;
    unistd::setuid(user)?;
    set_capabilities(None, CapabilitySets { effective: kept, permitted: kept, inheritable: kept })?;
    Ok(kept.iter().try_for_each(|it| configure_capability_in_ambient_set(it, true))?)
}
