//! Writes the users and secrets of a new cluster, and gives each host its copies and its certificate.

use std::{fs::DirBuilder, os::unix::fs::DirBuilderExt as _, path::Path};

use rq_terminal::failure::{Exit, Failure};

use super::replica;
use crate::setup::{
    authority::{Authority, CA_CERTIFICATE, CERTIFICATE_DAYS, generate_key},
    files,
    host::NewHost,
    users_file::{EVERYONE, USERS, UserEntry, UsersFile},
};

/// The users that get a password, and their permissions.
const ACCOUNTS: [(&str, &[&str]); 8] = [
    ("admin", &["all"]),
    ("app", &["query", "execute"]),
    ("app-host", &["app", "status"]),
    ("backup", &["backup", "status"]),
    ("monitor", &["status"]),
    ("mount", &["mount", "status"]),
    ("node", &["join", "status"]),
    (replica::USER, replica::PERMISSIONS),
];

/// The file name of the cluster secret.
pub(super) const SECRET: &str = "cluster.secret";

/// The file with the password with which voters join.
pub(super) const VOTER_PASSWORD: &str = "node.password";

/// Writes the passwords, the users file and the cluster secret.
pub(super) fn write_credentials(root: &Path, hosts_restore: bool) -> Result<(), Failure> {
    let generate = || rq_security::generate_password().map_err(|it| Failure::new(Exit::Failed, it));
    let mut users = UsersFile::default();
    for (name, permissions) in ACCOUNTS {
        let (password, hash) = generate()?;
        files::create(&root.join(format!("{name}.password")), &(password + "\n"), files::SECRET)?;
        // A restore of an application first takes a backup. Root on a node can read all data anyway.
        let extra: &[&str] = if hosts_restore && name == "app-host" { &["backup"] } else { &[] };
        users.entries.push(UserEntry::new(name, Some(&hash), &[permissions, extra].concat()));
    }
    // Load balancers check readiness without a password.
    users.entries.push(UserEntry::new(EVERYONE, None, &["ready"]));
    files::create(&root.join(USERS), &users.text(), files::SECRET)?;
    let secret = format!("{}{}\n", generate()?.0, generate()?.0);
    files::create(&root.join(SECRET), &secret, files::SECRET)
}

/// Writes everything that one node needs. `root` has the files that all nodes share, and the
/// `password_file` with which this node joins.
pub(super) fn write_host(
    directory: &Path,
    host: &NewHost,
    config: &str,
    authority: &Authority,
    root: &Path,
    password_file: &str,
) -> Result<(), Failure> {
    let names = std::slice::from_ref(&host.name);
    write_node_files(directory, &host.id, names, config, authority, root, password_file)
}

/// Writes a host directory whose certificate is valid for `names`.
pub(super) fn write_node_files(
    directory: &Path,
    common_name: &str,
    names: &[String],
    config: &str,
    authority: &Authority,
    root: &Path,
    password_file: &str,
) -> Result<(), Failure> {
    let created = DirBuilder::new().mode(0o700).create(directory);
    created.map_err(|error| files::failed("create", directory, &error))?;
    let create = |name: &str, text: &str, mode| files::create(&directory.join(name), text, mode);
    let key = generate_key()?;
    create(
        "node.pem",
        &authority.sign(common_name, names, &key, CERTIFICATE_DAYS)?.pem,
        files::PUBLIC,
    )?;
    create("node.key", &key.serialize_pem(), files::SECRET)?;
    create(CA_CERTIFICATE, &authority.pem, files::PUBLIC)?;
    for name in [USERS, SECRET, password_file] {
        create(name, &files::read(&root.join(name))?, files::SECRET)?;
    }
    create(files::CONFIG, config, files::PUBLIC)
}
