//! `profile`: manages named connection settings.

use std::path::{Path, PathBuf, absolute};

use rq_api::params::Level;
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    profile::Profiles,
    report::{Report, table},
    settings::Settings,
};
use rq_text::command_line;
use serde_json::json;

use crate::cli::Profile;

/// Says how to use a profile that was just saved.
fn saved_message(name: &str) -> String {
    let quoted = command_line(&[name]);
    format!(
        "profile {name} was saved; use it with --profile {quoted} or rqctl profile use {quoted}"
    )
}

/// `profile`.
pub(super) fn run(context: &Context, command: Profile) -> Result<(), Failure> {
    let known = Profiles::load()?;
    // Edit only the user's own profiles: system-wide ones belong to the administrator.
    let old = Profiles::own()?;
    let mut own = old.clone();
    let (name, change, done) = match command {
        Profile::List => return context.print(&list(&known)),
        Profile::Set { name, level, production, fk, store, encrypt_to } => {
            let identity = context.global.identity.clone().map(whole);
            let settings = Settings {
                level,
                production,
                fk: fk.choice,
                store,
                identity,
                encrypt_to: recipients(encrypt_to)?,
                ..context.global.settings.clone()
            }
            .expand_url()?;
            if settings == Settings::default() {
                let message = "nothing to save: add connection flags such as --host and --user";
                return Err(Failure::new(Exit::Usage, message));
            }
            refuse_credentials(&settings)?;
            let done = saved_message(&name);
            let settings = Settings {
                password_file: settings.password_file.map(whole),
                ca: settings.ca.map(whole),
                cert: settings.cert.map(whole),
                key: settings.key.map(whole),
                ..settings
            };
            let before = known.profiles.get(&name).cloned().unwrap_or_default();
            own.profiles.insert(name.clone(), settings.or(before));
            (name, "set", done)
        }
        Profile::Use { name: None, .. } => (
            own.current.take().unwrap_or_default(),
            "unused",
            "there is no default profile now".to_owned(),
        ),
        Profile::Use { name: Some(name), .. } => {
            known.get(&name)?;
            let done = format!("profile {name} is now the default when no host is given");
            own.current = Some(name.clone());
            (name, "used", done)
        }
        Profile::Remove { name } => {
            known.get(&name)?;
            if own.profiles.remove(&name).is_none() {
                let message = format!(
                    "profile {name} is system-wide; an administrator can remove it from rq/config.toml in \
                     /etc/xdg or XDG_CONFIG_DIRS"
                );
                return Err(Failure::new(Exit::Refused, message));
            }
            own.current.take_if(|current| *current == name);
            let done = format!("profile {name} was removed");
            (name, "removed", done)
        }
    };
    let data = json!({ "profile": name, "change": change });
    if own == old {
        return context.done(&done, &name, data);
    }
    let plan = format!("This changes {name} in the profiles file");
    if !context.agree(&plan, None, &[])? {
        return Ok(());
    }
    own.save()?;
    context.changed(&done, &name, data, &undo(&old, &own, &name))
}

/// The commands that undo a change to one profile.
fn undo(old: &Profiles, new: &Profiles, name: &str) -> String {
    let line = |verb, name| command_line(&["rqctl", "profile", verb, name]);
    let (before, after) = (old.profiles.get(name), new.profiles.get(name));
    let mut lines = Vec::new();
    if before != after {
        // Remove it first: `set` alone would keep the added settings.
        lines.extend(after.map(|_| line("remove", name)));
        lines.extend(
            before.map(|settings| {
                format!("{} {}", line("set", name), command_line(&settings.flags()))
            }),
        );
    }
    if old.current != new.current || old.current.as_deref() == Some(name) {
        lines.push(line("use", old.current.as_deref().unwrap_or("--none")));
    }
    lines.join(" && ")
}

/// Makes a path absolute, except `-`, which means standard input.
fn whole(path: PathBuf) -> PathBuf {
    if path == Path::new("-") { path } else { absolute(&path).unwrap_or(path) }
}

fn list(profiles: &Profiles) -> Report {
    let is_current = |name: &String| profiles.current.as_ref() == Some(name);
    let rows = profiles.profiles.iter().map(|(name, settings)| {
        let mark = if is_current(name) { "*" } else { "" };
        let user = settings.user.clone().unwrap_or_default();
        let level = settings.level.map_or("", |level| Level::from(level).name());
        let production = if settings.production { "yes" } else { "" };
        let hosts = settings.hosts.join(",");
        vec![mark.to_owned(), name.clone(), hosts, user, level.to_owned(), production.to_owned()]
    });
    let data = profiles.profiles.iter().map(|(name, settings)| {
        json!({ "name": name, "current": is_current(name), "settings": settings })
    });
    Report {
        text: table(&["", "PROFILE", "HOSTS", "USER", "LEVEL", "PRODUCTION"], rows),
        data: data.collect(),
        names: profiles.profiles.keys().cloned().collect(),
    }
}

/// Passwords belong in a file that the profile refers to.
fn refuse_credentials(settings: &Settings) -> Result<(), Failure> {
    for host in &settings.hosts {
        if settings.address(host)?.1.is_some() {
            let message =
                "a profile cannot store credentials in a URL: use --user and --password-file";
            return Err(Failure::new(Exit::Usage, message));
        }
    }
    Ok(())
}

/// Checks the recipients, and makes the paths among them absolute.
fn recipients(values: Vec<String>) -> Result<Vec<String>, Failure> {
    rq_blob::encryption::Recipients::parse(values.iter().map(String::as_str))
        .map_err(|error| Failure::new(Exit::Usage, format!("--encrypt-to: {error}")))?;
    let absolute = |value: String| {
        let path = whole(value.trim().into());
        if path.exists() { path.display().to_string() } else { value }
    };
    Ok(values.into_iter().map(absolute).collect())
}
