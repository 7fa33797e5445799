//! `user`: lists and edits the users in a file.

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
};

use rq_command::Context;
use rq_sql::grants::{ALL_TABLES, Grant, TableGrants};
use rq_terminal::{
    failure::{Exit, Failure},
    password_prompt::ask_password,
    previous_passwords,
    report::{Report, table},
    settings::read_password,
};
use serde_json::json;

use super::init::{distribution, replica};
use crate::{
    cli::{NewPassword, User, UserCommand, UserPermissions},
    setup::{
        files,
        users_file::{self, EVERYONE, UserEntry, UsersFile},
    },
};

/// What an edit does.
struct Edit<'a> {
    /// The user whom it concerns.
    user: &'a str,
    /// The change, to follow "This" in a dry run.
    plan: String,
    /// The change, once it is made.
    done: String,
    /// The source of the user's new password, if the edit sets one.
    password: Option<&'a NewPassword>,
}

/// The files that an edit has written.
struct Written {
    /// Whether the users file was created.
    is_new_file: bool,
    /// Whether the user was created.
    is_new_user: bool,
    /// The users file, followed by its copies.
    users: Vec<PathBuf>,
    /// The files that hold the user's password.
    passwords: Vec<PathBuf>,
}

/// `user`.
pub(super) fn run(context: &Context, User { command, file }: &User) -> Result<(), Failure> {
    if !file.exists() && !matches!(command, UserCommand::Add { .. } | UserCommand::Set { .. }) {
        let message = format!("{} does not exist: name the users file with --file", file.display());
        return Err(Failure::new(Exit::NotFound, message));
    }

    // `set` needs the password already to find out whether anything differs.
    let given = match command {
        UserCommand::Set { name, password, .. } if name != EVERYONE => {
            password_from_file(context, password)?
        }
        _ => None,
    };
    let old = read(command, file)?;
    let mut users = old.clone();
    let Some(edit) = apply(&mut users, command, file, given.as_deref())? else {
        return context.print(&list(users));
    };
    if users == old && edit.password.is_none() {
        return report_unchanged(context, edit.user);
    }
    check_permissions(&mut users, edit.user)?;
    if edit.password.is_none() && replica::exists_in(files::parent(file)) {
        replica::refuse_plain_password(&mut users, edit.user, file)?;
    }
    if !context.agree(&format!("This {} in {}", edit.plan, file.display()), None, &[])? {
        return Ok(());
    }
    let obtain = |source| new_password(context, edit.user, source, given.as_deref());
    let password = edit.password.map(obtain).transpose()?;

    // The edit is repeated under the lock, which must not be held while a prompt waits. Another
    // command may have made some or all of the change meanwhile.
    let _lock = users_file::lock(file)?;
    let mut old = read(command, file)?;
    let mut users = old.clone();
    let repeated = apply(&mut users, command, file, given.as_deref())?;
    let Some(edit) = repeated.filter(|edit| users != old || edit.password.is_some()) else {
        return report_unchanged(context, edit.user);
    };
    check_permissions(&mut users, edit.user)?;
    let password =
        edit.password.map(|source| password.map_or_else(|| obtain(source), Ok)).transpose()?;
    if let Some(((_, hash), entry)) = password.as_ref().zip(users.find(edit.user)) {
        entry.set_password(hash);
    }

    let mut written = Written {
        is_new_file: !file.exists(),
        is_new_user: old.find(edit.user).is_none(),
        users: users.write(file)?,
        passwords: Vec::new(),
    };
    if let Some((password, _)) = &password {
        keep_previous_password(file, old, edit.user)?;
        written.passwords = users_file::update_password_files(&written.users, edit.user, password)?;
    }
    let is_generated = edit.password.is_some_and(|source| source.generate);
    let generated =
        password.as_ref().filter(|_| is_generated).map(|(password, _)| password.as_str());
    report(context, &edit, &written, generated)?;

    // A node ignores the change for as long as it refuses the password of another user.
    UsersFile::read(file, false).map(drop).map_err(|failure| {
        let message = format!("the change is saved, but nodes still refuse {}", failure.message);
        Failure::new(failure.exit, message)
    })
}

/// Reads the users file for a command. A missing file has no users.
fn read(command: &UserCommand, file: &Path) -> Result<UsersFile, Failure> {
    let repairs_passwords = matches!(
        command,
        UserCommand::List | UserCommand::Passwd { .. } | UserCommand::Remove { .. }
    );
    if file.exists() { UsersFile::read(file, repairs_passwords) } else { Ok(UsersFile::default()) }
}

/// Makes the change, except for a new password. Returns `None` for a command that changes nothing.
/// `given` is the password that `set` has read from a file.
fn apply<'a>(
    users: &mut UsersFile,
    command: &'a UserCommand,
    file: &Path,
    given: Option<&str>,
) -> Result<Option<Edit<'a>>, Failure> {
    let (user, plan, done, password) = match command {
        UserCommand::List => return Ok(None),
        UserCommand::Add { name, grant, password } => {
            return add(users, name, grant, password).map(Some);
        }
        UserCommand::Set { name, grant, password } => {
            let Some(entry) = users.find(name) else {
                return add(users, name, grant, password).map(Some);
            };
            return Ok(Some(set(entry, name, grant, password, given)));
        }
        UserCommand::Remove { name, if_exists } => {
            if !if_exists {
                existing(users, name, file)?;
            }
            users.entries.retain(|entry| entry.name() != name);
            (name, format!("removes user {name}"), format!("user {name} was removed"), None)
        }
        UserCommand::Passwd { name, .. } if name == EVERYONE => {
            return Err(Failure::new(Exit::Usage, "the user * is everyone, and has no password"));
        }
        UserCommand::Passwd { name, password } => {
            existing(users, name, file)?;
            let done = format!("the password of {name} was changed");
            (name, format!("changes the password of {name}"), done, Some(password))
        }
        UserCommand::Grant(change) | UserCommand::Revoke(change) => {
            let (name, is_grant) = (&change.name, matches!(command, UserCommand::Grant(_)));
            let held = change_permissions(existing(users, name, file)?, change, is_grant)?;
            let plan = format!("sets the permissions of {name} to {held}");
            (name, plan, format!("the permissions of {name} are now: {held}"), None)
        }
    };
    Ok(Some(Edit { user, plan, done, password }))
}

fn add<'a>(
    users: &mut UsersFile,
    name: &'a str,
    permissions: &[String],
    password: &'a NewPassword,
) -> Result<Edit<'a>, Failure> {
    if name.is_empty() || name.contains(|c: char| c == ':' || c.is_control()) {
        let message = "a user name must not be empty, or contain a colon or a control character";
        return Err(Failure::new(Exit::Usage, message));
    }
    if users.find(name).is_some() {
        let message =
            format!("user {name} already exists; use rqctl user set, passwd, grant or revoke");
        return Err(Failure::new(Exit::Refused, message));
    }
    let permissions: Vec<_> = permissions.iter().map(String::as_str).collect();
    users.entries.push(UserEntry::new(name, None, &permissions));

    let done = match permissions.as_slice() {
        [] => format!("user {name} was added, with no permissions yet: rqctl user grant"),
        _ => format!("user {name} was added, with permissions {}", permissions.join(", ")),
    };
    let password = (name != EVERYONE).then_some(password);
    Ok(Edit { user: name, plan: format!("adds user {name}"), done, password })
}

/// Makes an existing user match the permissions and the password, as far as they are given.
fn set<'a>(
    entry: &mut UserEntry,
    name: &'a str,
    permissions: &[String],
    source: &'a NewPassword,
    given: Option<&str>,
) -> Edit<'a> {
    let mut changes = Vec::new();
    let held = entry.permissions();
    let keys =
        |names: &[String]| names.iter().map(|name| permission_key(name)).collect::<HashSet<_>>();
    let has_permissions = keys(&held) == keys(permissions);
    if !permissions.is_empty() && !has_permissions {
        entry.set_permissions(permissions);
        changes.push(format!("the permissions {}", permissions.join(", ")));
    }

    let password = given.is_some_and(|given| !entry.has_password(given)).then_some(source);
    if password.is_some() {
        changes.push("a new password".to_owned());
    }

    let changes = changes.join(" and ");
    let plan = format!("gives user {name} {changes}");
    Edit { user: name, plan, done: format!("user {name} now has {changes}"), password }
}

/// The permission to join as a read replica has two names, and the names in a grant ignore case.
fn is_same_permission(a: &str, b: &str) -> bool {
    permission_key(a) == permission_key(b)
}

/// A text that is equal for all spellings of a permission.
fn permission_key(name: &str) -> String {
    if name.starts_with("join-read-") {
        "join-read-".to_owned()
    } else if name.starts_with("app:") {
        name.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

/// Whether `held` is a grant on a table or a column that the grant `wider` includes.
fn is_part_of(held: &str, wider: &str) -> bool {
    let (Ok(Some(held)), Ok(Some(wider))) = (Grant::parse(held), Grant::parse(wider)) else {
        return false;
    };
    let has_table = wider.table == ALL_TABLES || wider.table == held.table;
    has_table && wider.column.is_none() && wider.privilege == held.privilege
}

/// Refuses permissions that would make the nodes reject the file.
fn check_permissions(users: &mut UsersFile, name: &str) -> Result<(), Failure> {
    let permissions = users.find(name).map(|entry| entry.permissions()).unwrap_or_default();
    rq_security::Grants::parse(permissions).map(drop).map_err(|reason| {
        Failure::new(Exit::Usage, format!("user {name} was not changed: {reason}"))
    })
}

fn existing<'a>(
    users: &'a mut UsersFile,
    name: &str,
    file: &Path,
) -> Result<&'a mut UserEntry, Failure> {
    let known: Vec<_> = users.entries.iter().map(UserEntry::name).collect();
    let message = format!("no user {name:?} in {}; it has: {}", file.display(), known.join(", "));
    users.find(name).ok_or_else(|| Failure::new(Exit::NotFound, message))
}

/// Grants or revokes permissions, and returns the resulting ones as text.
fn change_permissions(
    entry: &mut UserEntry,
    UserPermissions { name, permissions }: &UserPermissions,
    is_grant: bool,
) -> Result<String, Failure> {
    let mut held = entry.permissions();
    for permission in permissions {
        if !is_grant {
            held.retain(|it| !is_same_permission(it, permission) && !is_part_of(it, permission));
        } else if !held.iter().any(|held| is_same_permission(held, permission)) {
            held.push(permission.clone());
        }
    }
    if !is_grant && held.iter().any(|held| held == "all") {
        let message = format!(
            "{name} has the permission all, which includes every other: revoke all, then grant what is needed"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    if !is_grant {
        check_revoked(name, &held, permissions)?;
    }
    if held != entry.permissions() {
        entry.set_permissions(&held);
    }
    Ok(if held.is_empty() { "none".to_owned() } else { held.join(", ") })
}

/// Refuses to report a grant as revoked while the user's remaining permissions still cover it.
fn check_revoked(name: &str, held: &[String], revoked: &[String]) -> Result<(), Failure> {
    let grants = |names: &[String]| -> Vec<Grant> {
        names.iter().filter_map(|name| Grant::parse(name).ok()?).collect()
    };
    let mut remaining = TableGrants::default();
    remaining.extend(grants(held));
    remaining.has_query = held.iter().any(|held| held == "query");

    let has_execute = held.iter().any(|held| held == "execute");
    let is_covered = |Grant { privilege, table, column }: &Grant| {
        let column = column.as_deref().unwrap_or_default();
        has_execute || remaining.covers_column(*privilege, table, column)
    };
    match grants(revoked).into_iter().find(is_covered) {
        Some(grant) => Err(Failure::new(
            Exit::Refused,
            format!(
                "{name} has a wider permission that includes {grant}; list what the user should \
                 keep with rqctl user set {name} --grant. It has: {}",
                held.join(", ")
            ),
        )),
        None => Ok(()),
    }
}

/// Returns the password and its hash. `given` is the password, if it has already been read.
fn new_password(
    context: &Context,
    user: &str,
    source: &NewPassword,
    given: Option<&str>,
) -> Result<(String, String), Failure> {
    let failed = |reason: String| Failure::new(Exit::Failed, reason);
    if source.generate {
        return rq_security::generate_password().map_err(failed);
    }
    let password = match given {
        Some(password) => password.to_owned(),
        None => password_from_file(context, source)?.map_or_else(|| prompt(user), Ok)?,
    };
    if password.is_empty() {
        return Err(Failure::new(Exit::Usage, "the password is empty; nothing was changed"));
    }
    let hash = rq_security::hash_password(&password).map_err(failed)?;
    Ok((password, hash))
}

/// Reads the password, if the command names a file for it.
fn password_from_file(context: &Context, source: &NewPassword) -> Result<Option<String>, Failure> {
    if source.generate {
        return Ok(None);
    }
    let file = source.password_from.as_ref().or(context.global.settings.password_file.as_ref());
    file.map(|file| read_password(file)).transpose()
}

fn prompt(user: &str) -> Result<String, Failure> {
    let ask = |label: &str| {
        ask_password(label).map_err(|failure| {
            if failure.exit != Exit::Unauthorized {
                return failure;
            }
            let message = format!("no password for {user}: use --generate or --password-from FILE");
            Failure::new(Exit::Usage, message)
        })
    };
    let password = ask(user)?;
    if !password.is_empty() && password != ask(&format!("{user}, again"))? {
        return Err(Failure::new(Exit::Usage, "the passwords differ; nothing was changed"));
    }
    Ok(password)
}

/// Keeps the password in `USER.password`, with which a profile connects until the nodes have the new one. The tools
/// find that out by requesting the status, so it works only for users with that permission.
fn keep_previous_password(
    users_file: &Path,
    mut users: UsersFile,
    user: &str,
) -> Result<(), Failure> {
    let current = files::join(files::parent(users_file), &format!("{user}.password"));
    let permissions = users.find(user).map(|entry| entry.permissions()).unwrap_or_default();
    if user.contains('/')
        || !current.is_file()
        || !permissions.iter().any(|it| it == "all" || it == "status")
    {
        return Ok(());
    }
    let previous = previous_passwords::file_of(&current);
    let line = format!("{}\n", files::read(&current)?.lines().next().unwrap_or_default());
    match files::read(&previous) {
        Ok(earlier) => files::replace(&previous, &(line + &earlier)),
        Err(_) => files::create(&previous, &line, files::SECRET),
    }
}

fn report_unchanged(context: &Context, user: &str) -> Result<(), Failure> {
    context.done(
        "nothing to change",
        user,
        json!({ "user": user, "changed": false, "created": false }),
    )
}

/// Reports the change. Standard output gets only a generated password, so that it can be redirected to a file.
fn report(
    context: &Context,
    edit: &Edit<'_>,
    written: &Written,
    generated: Option<&str>,
) -> Result<(), Failure> {
    let shown = |paths: &[PathBuf]| -> Vec<String> {
        paths.iter().map(|path| path.display().to_string()).collect()
    };
    let (paths, passwords) = (shown(&written.users), shown(&written.passwords));
    let (done, file) = (&edit.done, &paths[0]);
    let mut text = if written.is_new_file {
        format!(
            "{done}\n{file} is a NEW file with only this user. To edit an existing one instead, name it with --file"
        )
    } else {
        let commands = distribution::commands(&[&written.users[..], &written.passwords].concat());
        format!("{done}\nCopy {file} to every node; they need no restart{commands}")
    };
    if !passwords.is_empty() {
        text.push_str(&format!(
            "\nThe password was also written to {}; update any copies",
            passwords.join(", ")
        ));
    }
    let data = json!({
        "user": edit.user,
        "changed": true,
        "created": written.is_new_user,
        "file_created": written.is_new_file,
        "files": paths,
        "password_files": passwords,
        "password": generated,
    });
    let Some(password) = generated else { return context.done(&text, edit.user, data) };
    context.say(&format!("{text}\nThe generated password:"));
    context.print(&Report { data, names: vec![password.to_owned()], text: format!("{password}\n") })
}

fn list(UsersFile { mut entries }: UsersFile) -> Report {
    // Of several entries with one name, the last one counts.
    let mut seen = HashSet::new();
    entries.reverse();
    entries.retain(|entry| seen.insert(entry.name().to_owned()));
    entries.reverse();

    let row = |entry: &UserEntry| {
        vec![
            entry.name().to_owned(),
            entry.password_kind().to_owned(),
            entry.permissions().join(", "),
        ]
    };
    let data = |entry: &UserEntry| json!({ "name": entry.name(), "password": entry.password_kind(), "permissions": entry.permissions() });
    Report {
        text: table(&["USER", "PASSWORD", "PERMISSIONS"], entries.iter().map(row)),
        data: entries.iter().map(data).collect(),
        names: entries.iter().map(|entry| entry.name().to_owned()).collect(),
    }
}
