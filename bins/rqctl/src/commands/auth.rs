//! `auth`: checks permissions, and manages passwords in the keyring.

use rq_api::{headers, paths};
use rq_client::{Client, Effect, Method, Options, Request};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    keyring,
    report::{Report, table},
    settings::Settings,
    terminal::warn,
};
use serde_json::json;

/// Each permission, with a path that requires only that permission and a method that the path does not support. Servers
/// check the permission before the method, so the status (401 or 405) reveals it without side effects.
const PROBES: [(&str, &str, Method); 9] = [
    ("status", paths::STATUS, Method::POST),
    ("ready", paths::READYZ, Method::POST),
    ("query", paths::QUERY, Method::DELETE),
    ("execute", paths::EXECUTE, Method::GET),
    ("backup", paths::BACKUP, Method::POST),
    ("load", paths::LOAD, Method::GET),
    ("snapshot", paths::SNAPSHOT, Method::GET),
    ("leader-ops", paths::LEADER, Method::DELETE),
    ("remove", paths::REMOVE, Method::GET),
];

/// How far a permission is granted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    Denied,
    /// The user has grants instead of the permission.
    Restricted,
    Allowed,
}

/// What the probes have found.
struct ProbeResult {
    found: Vec<(&'static str, Extent)>,
    /// Whether a refusal has named the missing permission, which rq does only for the right password.
    is_logged_in: bool,
}

/// Checks which permissions are granted.
async fn permissions(client: &Client) -> Result<ProbeResult, Failure> {
    client.prefer_ready_host().await;
    let (mut found, mut is_logged_in) = (Vec::new(), false);
    for (permission, path, method) in PROBES {
        let request = Request { method, effect: Effect::Read, ..Request::get(path) };
        let response = client.send(request).await?;
        let is_restricted =
            response.headers().get(headers::DETAIL).is_some_and(|it| it == headers::RESTRICTED);
        let extent = match response.status().as_u16() {
            401 => {
                is_logged_in |= response.headers().contains_key(headers::DETAIL);
                Extent::Denied
            }
            405 if is_restricted => Extent::Restricted,
            405 => Extent::Allowed,
            _ => {
                // Prefer the response's own error, which is more specific.
                response.accept().await?;
                let message =
                    format!("unexpected response from {path}; cannot determine permissions");
                return Err(Failure::new(Exit::Incompatible, message));
            }
        };
        found.push((permission, extent));
    }
    Ok(ProbeResult { found, is_logged_in })
}

/// `auth check`. Fails if the login has failed, or if there is no permission at all.
pub(super) async fn check(context: &Context) -> Result<(), Failure> {
    let client = context.client()?;
    let ProbeResult { found, is_logged_in } = permissions(&client).await?;
    // A wrong password still gets the anonymous permissions.
    let is_unproven = match client.anonymous().filter(|_| !is_logged_in) {
        Some(anonymous) => permissions(&anonymous).await?.found == found,
        None => false,
    };
    let allowed: Vec<_> = found
        .iter()
        .filter(|(_, extent)| *extent == Extent::Allowed)
        .map(|(name, _)| (*name).to_owned())
        .collect();
    let row = |(name, extent): &(&str, Extent)| {
        let answer = match extent {
            Extent::Denied => "no",
            Extent::Restricted => "within its grants",
            Extent::Allowed => "yes",
        };
        vec![(*name).to_owned(), answer.to_owned()]
    };
    let data = |(name, extent): &(&str, Extent)| {
        let mut data = json!({ "permission": name, "allowed": *extent == Extent::Allowed });
        if *extent == Extent::Restricted {
            data["restricted"] = json!(true);
        }
        data
    };
    context.print(&Report {
        data: found.iter().map(data).collect(),
        text: table(&["PERMISSION", "ALLOWED"], found.iter().map(row)),
        names: allowed,
    })?;
    let denied = found.iter().filter(|(_, extent)| *extent == Extent::Denied).count();
    let message = if denied == found.len() && is_logged_in {
        "the password is right, but the user has none of these permissions"
    } else if denied == found.len() {
        "the credentials are missing or wrong: they grant no permissions"
    } else if is_unproven && denied > 0 {
        "the login has failed: the user or the password is wrong, and these are the permissions of anonymous clients"
    } else {
        if is_unproven {
            warn(
                "the password was not checked, because anonymous clients have these permissions too",
            );
        }
        return Ok(());
    };
    Err(Failure::new(Exit::Unauthorized, message))
}

/// `auth login`.
pub(super) async fn login(context: &Context) -> Result<(), Failure> {
    let settings = Settings { skips_keyring: true, ..context.settings()? };
    let options = settings.options(context.limits())?;
    let credentials = options.credentials.clone().ok_or_else(no_user)?;
    let (client, user) = (Client::new(options.clone())?, &credentials.user);
    // A wrong password still gets the anonymous permissions, so compare with those.
    let open = permissions(&Client::new(Options { credentials: None, ..options })?).await?;
    if permissions(&client).await?.found == open.found {
        let message = format!(
            "the password for {user} is wrong, or grants nothing beyond anonymous access; it was not saved"
        );
        return Err(Failure::new(Exit::Unauthorized, message));
    }
    if !context.agree(&format!("This saves the password for {user} in the keyring"), None, &[])? {
        return Ok(());
    }
    for host in client.hosts() {
        keyring::store(host, user, &credentials.password)?;
    }
    let text = format!("the password for {user} was saved in the keyring");
    context.changed(&text, user, json!({ "user": user }), &context.command(&["auth", "logout"]))
}

/// `auth logout`.
pub(super) fn logout(context: &Context) -> Result<(), Failure> {
    let settings = context.settings()?;
    let (hosts, in_url) = settings.addresses()?;
    let user = &settings.user.or(in_url.map(|credentials| credentials.user)).ok_or_else(no_user)?;
    if !context.agree(
        &format!("This removes the password for {user} from the keyring"),
        None,
        &[],
    )? {
        return Ok(());
    }
    let mut was_kept = false;
    for host in &hosts {
        was_kept |= keyring::clear(host, user)?;
    }
    let data = json!({ "user": user, "changed": was_kept });
    if !was_kept {
        return context.done(
            &format!("the keyring has no password for {user} on these hosts"),
            user,
            data,
        );
    }
    let text = format!("the password for {user} was removed from the keyring");
    context.changed(&text, user, data, &context.command(&["auth", "login"]))
}

fn no_user() -> Failure {
    Failure::new(Exit::Usage, "specify a user with --user, or use a profile that has one")
}
