//! `auth login` and `auth logout`, with a script that replaces `secret-tool`.

use super::*;

/// A fake `secret-tool` that stores each entry in a file named after its attributes.
const TOOL: &str = r#"#!/bin/sh
PATH=/usr/bin:/bin verb=$1
shift $(($# - 6))
entry=$(echo "$*" | tr / _)
case $verb in store) cat > "$entry";; lookup) cat "$entry";; clear) rm "$entry";; esac 2> /dev/null
"#;

/// Anyone may check readiness; bob, with the password `right`, has all permissions.
fn node(seen: &Seen) -> Vec<Step> {
    let may =
        seen.line.contains("/readyz") || seen.header("authorization") == Some("Basic Ym9iOnJpZ2h0");
    http_response(if may { "405 Method Not Allowed" } else { "401 Unauthorized" }, "")
}

#[test]
fn a_password_is_saved_only_if_correct_and_only_for_its_hosts() {
    let (home, own, other) = (home(), Server::start(node), Server::start(node));
    let expect = |verb, hosts: &str, password: Option<&str>, code, said| {
        let mut command = program(home.path(), &["auth", verb, "-u", "bob", "--host", hosts]);
        command.env("PATH", home.path()).envs(password.map(|text| ("RQ_PASSWORD", text)));
        let ended = Outcome::from(command.output().unwrap());
        assert!(ended.code == Some(code) && ended.stderr.contains(said), "{verb}: {ended:?}");
    };
    let (host, tool) = (&own.address, home.path().join("secret-tool"));
    fs::write(&tool, TOOL).unwrap();
    expect("login", host, Some("right"), 1, "libsecret");
    fs::set_permissions(tool, fs::Permissions::from_mode(0o700)).unwrap();
    expect("login", host, Some("wrong"), 4, "not saved");
    expect("check", host, None, 4, "no password");
    expect("login", host, Some("right"), 0, "auth logout");
    let earlier = own.seen().len();
    expect("check", host, None, 0, "");
    let saved = Some("Basic Ym9iOnJpZ2h0");
    assert!(own.seen()[earlier..].iter().any(|request| request.header("authorization") == saved));
    expect("check", &format!("{host},{}", other.address), None, 4, "no password");
    // The stored password is ignored, so a new one is required.
    expect("login", host, None, 4, "no password");
    expect("logout", host, None, 0, "removed from the keyring");
    expect("logout", host, None, 0, "has no password");
    expect("check", host, None, 4, "no password");
}
