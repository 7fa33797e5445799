//! The user as whom the read replicas of `init --add --replica` join.
//!
//! A replica has the same users file as the voters. So that file must not hold, in plain text, a
//! password with which a node can join as a voter.

use std::path::{Path, PathBuf};

use rq_terminal::failure::{Exit, Failure};
use rq_text::command_line;

use crate::setup::{
    files,
    users_file::{self, USERS, UserEntry, UsersFile},
};

/// The name of the user.
pub(super) const USER: &str = "node-replica";
/// The permissions of the user.
pub(super) const PERMISSIONS: &[&str] = &["join-read-replica", "status"];
/// The file with the user's password.
pub(super) const PASSWORD: &str = "node-replica.password";

/// Whether the directory of a cluster has the host directory of such a replica.
pub(crate) fn exists_in(directory: &Path) -> bool {
    files::host_directories(directory).iter().any(|host| host.join(PASSWORD).exists())
}

/// Fails if the users file would show a replica's host how to join as a voter in the name of `user`.
pub(crate) fn refuse_plain_password(
    users: &mut UsersFile,
    user: &str,
    file: &Path,
) -> Result<(), Failure> {
    let is_revealed =
        |entry: &mut UserEntry| entry.may_join_as_voter() && entry.password_kind() == "plain";
    if !users.find(user).is_some_and(is_revealed) {
        return Ok(());
    }
    let message = format!(
        "read replicas would get the plain password of {user}, and could use it to join as voters. \
         Nothing was changed; first store its hash: {}",
        command_line(&["rqctl", "user", "passwd", user, "--file", &file.display().to_string()])
    );
    Err(Failure::new(Exit::Refused, message))
}

/// Checks that the users of a cluster are fit for replicas. Returns whether they lack the replicas'
/// user, as they do in a directory from 0.11.0.
pub(super) fn lacks_user(directory: &Path) -> Result<bool, Failure> {
    let file = directory.join(USERS);
    let mut users = UsersFile::read(&file, false)?;
    for entry in users.entries.clone() {
        refuse_plain_password(&mut users, entry.name(), &file)?;
    }
    let Some(entry) = users.find(USER) else {
        refuse_differing_copies(directory)?;
        return Ok(true);
    };

    let password_file = directory.join(PASSWORD);
    let password = files::read(&password_file).unwrap_or_default();
    let may_join = entry.permissions().iter().any(|it| it.starts_with("join-read-"));
    if may_join
        && !entry.may_join_as_voter()
        && entry.has_password(password.trim_end_matches(['\r', '\n']))
    {
        return Ok(false);
    }
    let message = format!(
        "the user {USER} needs the password in {}, and the permission join-read-replica without \
         join or all. To create it again, repeat this command after: {}",
        password_file.display(),
        command_line(&["rqctl", "user", "remove", USER, "--file", &file.display().to_string()])
    );
    Err(Failure::new(Exit::Refused, message))
}

/// Fails if a host has users of its own, which distributing the cluster's file would remove.
fn refuse_differing_copies(directory: &Path) -> Result<(), Failure> {
    let file = directory.join(USERS);
    let text = files::read(&file)?;
    let mut copies = files::host_directories(directory).into_iter().map(|host| host.join(USERS));
    let Some(copy) = copies.find(|copy| files::read(copy).is_ok_and(|it| it != text)) else {
        return Ok(());
    };
    let message = format!(
        "replicas need the new user {USER} on every node, but {} differs from {}. Nothing was \
         changed; first make both equal to the file that the nodes use",
        copy.display(),
        file.display()
    );
    Err(Failure::new(Exit::Refused, message))
}

/// Adds the replicas' user if it is missing. Returns the files that the existing nodes then need.
pub(super) fn add_user(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let file = directory.join(USERS);
    let _lock = users_file::lock(&file)?;
    if !lacks_user(directory)? {
        return Ok(Vec::new());
    }

    // The password is saved first, so that an interrupted command can be repeated.
    let (password, hash) =
        rq_security::generate_password().map_err(|reason| Failure::new(Exit::Failed, reason))?;
    let password_file = directory.join(PASSWORD);
    if !password_file.exists() {
        files::create(&password_file, "", files::SECRET)?;
    }
    let hosts = files::host_directories(directory);
    let copies: Vec<_> = hosts.iter().map(|host| host.join(USERS)).chain([file.clone()]).collect();
    let passwords = users_file::update_password_files(&copies, USER, &password)?;

    let mut users = UsersFile::read(&file, false)?;
    users.entries.push(UserEntry::new(USER, Some(&hash), PERMISSIONS));
    Ok([users.write(&file)?, passwords].concat())
}
