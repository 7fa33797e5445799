//! The password file, `$XDG_CONFIG_HOME/rq/passwords`, which must be readable only by its owner.
//!
//! Each line holds a comma-separated list of hosts, a user, and the password, which extends to the end of the line:
//! `db1:4001,db2:4001 bob secret`. `*` matches all hosts. A line applies only if it lists every host that may be
//! contacted, so that a password is never sent to another host.

use std::os::unix::fs::PermissionsExt as _;

use rq_client::Host;

use crate::{
    directories::folder,
    failure::{Exit, Failure},
};

/// Finds the password of a user.
///
/// # Errors
/// The file cannot be read, or is readable by other users.
pub(crate) fn find(hosts: &[Host], user: &str) -> Result<Option<String>, Failure> {
    let Some(path) = folder().map(|folder| folder.join("passwords")).filter(|path| path.exists())
    else {
        return Ok(None);
    };
    let wrong = |reason: String| Failure::new(Exit::Usage, format!("{}: {reason}", path.display()));
    let data = path.metadata().map_err(|error| wrong(error.to_string()))?;
    if data.permissions().mode() & 0o077 != 0 {
        let advice = format!(
            "it is readable by other users, so it was not used: chmod 600 {}",
            rq_text::command_line(&[path.to_string_lossy()])
        );
        return Err(wrong(advice));
    }
    let text = rq_text::read_file(&path).map_err(|error| wrong(error.to_string()))?;
    Ok(search(&text, hosts, user))
}

fn search(text: &str, hosts: &[Host], user: &str) -> Option<String> {
    text.lines().find_map(|line| {
        let (names, rest) = line.trim_start().split_once(char::is_whitespace)?;
        let (named, password) = rest.trim_start().split_once(char::is_whitespace)?;
        let names: Vec<_> =
            names.split(',').filter_map(|name| Some(Host::parse(name).ok()?.0)).collect();
        let is_meant = line.trim_start().starts_with("* ")
            || hosts.iter().all(|host| names.iter().any(|name| name.is_same_address(host)));
        (is_meant && named == user).then(|| password.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_applies_only_to_the_hosts_on_its_line() {
        let text = "# hosts user password\na:1,b bob x y\n* eve z\n";
        for (hosts, user, expected) in [
            (vec!["a:1"], "bob", Some("x y")),
            (vec!["https://b:4001", "http://a:1/pre"], "bob", Some("x y")),
            (vec!["a:1", "c:1"], "bob", None),
            (vec!["a:2"], "bob", None),
            (vec!["c:1"], "eve", Some("z")),
            (vec!["a:1"], "user", None),
        ] {
            let parsed: Vec<Host> =
                hosts.iter().map(|host| host.parse().expect("an address")).collect();
            assert_eq!(search(text, &parsed, user).as_deref(), expected, "{hosts:?} {user}");
        }
    }
}
