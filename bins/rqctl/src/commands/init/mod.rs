//! `init`: writes the files of a secure cluster, and a profile for its administrator.
//!
//! Everything is written into a hidden directory and then renamed, so a failure leaves no partial cluster or host.

mod backups;
pub(super) mod config;
mod credentials;
pub(super) mod distribution;
mod installation;
mod kubernetes;
mod neighbors;
pub(super) mod replica;
pub(super) mod service;

use std::{
    env,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{self, Path, PathBuf},
};

use rq_admin::commands::members::forming;
use rq_blob::OpenError;
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    profile::Profiles,
    report::Report,
    settings::Settings,
    terminal::{self, Danger},
};
use rq_text::{command_line, counted};
use serde_json::{Value, json};
use tempfile::TempDir;

use self::{
    config::{ExistingHost, KEY_FILES},
    credentials::{VOTER_PASSWORD, write_credentials, write_host},
    neighbors::Neighbors,
    service::Service,
};
use crate::{
    cli::Init,
    setup::{
        authority::{Authority, CA_CERTIFICATE, CA_DAYS},
        files,
        host::NewHost,
        users_file::USERS,
    },
};

/// What `--add` has changed besides the new host directories.
#[derive(Default)]
struct Addition {
    /// The Raft addresses of all voters, including the new ones.
    voters: Vec<String>,
    /// The files that have changed for the existing nodes.
    updated_files: Vec<PathBuf>,
}

/// `init`.
pub(super) fn run(context: &Context, mut args: Init) -> Result<(), Failure> {
    if !context.global.settings.hosts.is_empty() {
        let message = "init takes its hosts as arguments, not with --host: rqctl init db1 db2 db3";
        return Err(Failure::new(Exit::Usage, message));
    }

    let default_name = if args.apps { "apps" } else { "prod" };
    args.name = args.given_name.as_deref().unwrap_or(default_name).to_owned();
    let args = &args;
    let directory = args.dir.clone().unwrap_or_else(|| PathBuf::from(&args.name));
    if args.kubernetes {
        return create_for_kubernetes(context, args, &directory);
    }
    if args.add { add(context, args, &directory) } else { create(context, args, &directory) }
}

/// Writes a new cluster.
fn create(context: &Context, args: &Init, directory: &Path) -> Result<(), Failure> {
    let neighbors = Neighbors::load(None)?;
    let port = if args.instance { neighbors.free_port(&args.nodes) } else { None };
    let args = &with_default_port(args, port);
    let Init { nodes, name, .. } = args;
    check_distinct(nodes, Vec::new())?;
    files::refuse_existing(directory, "use --add for more hosts, or another --name or --dir")?;
    refuse_existing_profiles(&new_profiles(args, None, directory))?;
    let is_local = nodes.iter().all(NewHost::is_loopback);
    let archive =
        args.archive.as_deref().map(|text| archive_location(text, is_local)).transpose()?;

    neighbors.warn_about_hosts(nodes, !args.instance && !is_local);
    let count = counted(nodes.len(), "node");
    let plan = format!("This creates {} for {count}, and profile {name}", directory.display());
    if !agree_to_create(context, &plan, &neighbors, archive.as_deref())? {
        return Ok(());
    }
    let whole = absolute(directory)?;
    publish(directory, new_profiles(args, archive.as_deref(), &whole), |root| {
        write_cluster(args, archive.as_deref(), root, &whole)
    })?;

    if nodes.len() < 3 {
        terminal::warn(&format!("a cluster of {count} cannot tolerate a failure; that takes 3"));
    }
    if args.instance && nodes.iter().any(|host| host.advertised()[0].ends_with(":4001")) {
        terminal::warn(
            "the service rqd uses the ports 4001 and 4002 too; beside it, name the hosts without a port",
        );
    }
    let text = summary(args, directory, "a directory for each node", archive.as_deref());
    print(context, args, &new_service(args), directory, text, &Addition::default())
}

/// The same arguments, with `port` for the hosts that have none.
fn with_default_port(args: &Init, port: Option<u16>) -> Init {
    let mut args = args.clone();
    if let Some(port) = port {
        args.nodes = args.nodes.iter().map(|host| host.or_port(port)).collect();
    }
    args
}

/// Like [`Context::agree`]. Warns and asks if the archive is another cluster's.
fn agree_to_create(
    context: &Context,
    plan: &str,
    neighbors: &Neighbors,
    archive: Option<&str>,
) -> Result<bool, Failure> {
    let Some(conflict) = archive.and_then(|location| neighbors.archive_conflict(location)) else {
        return context.agree(plan, None, &[]);
    };
    terminal::warn(&conflict);
    context.agree(&format!("{plan}, with that archive"), Some(&Danger::Moderate), &[])
}

/// Writes a new cluster for Kubernetes.
fn create_for_kubernetes(context: &Context, args: &Init, directory: &Path) -> Result<(), Failure> {
    let archive = args.archive.as_deref().map(|text| archive_location(text, false)).transpose()?;
    let deployment = kubernetes::Deployment::new(args, archive)?;
    let archive = deployment.archive.as_deref();
    files::refuse_existing(directory, "choose another --name or --dir")?;
    let [(name, administrator), ..] = new_profiles(args, archive, &absolute(directory)?);
    let profiles = [(
        name.clone(),
        Settings { hosts: vec![kubernetes::FORWARDED_URL.to_owned()], ..administrator },
    )];
    refuse_existing_profiles(&profiles)?;
    let (shown, namespace) = (directory.display(), &deployment.namespace);
    let plan = format!("This creates {shown} for the namespace {namespace}, and profile {name}");
    if !agree_to_create(context, &plan, &Neighbors::load(None)?, archive)? {
        return Ok(());
    }
    publish(directory, profiles, |root| deployment.write(root))?;
    let manifests = directory.join(kubernetes::MANIFESTS);
    let text = summary(args, directory, "the manifests for three nodes", archive)
        + &deployment.next_steps(&manifests);
    let data = json!({
        "directory": shown.to_string(),
        "profile": name,
        "namespace": namespace,
        "manifests": manifests.display().to_string(),
    });
    context.print_change(&Report { data, names: vec![name], text })
}

fn refuse_existing_profiles(profiles: &[(String, Settings)]) -> Result<(), Failure> {
    let existing = Profiles::load()?.profiles;
    if let Some((name, _)) = profiles.iter().find(|(name, _)| existing.contains_key(name)) {
        let message = format!(
            "profile {name} already exists, and is never overwritten; choose another --name, or: rqctl profile remove {name}"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    Ok(())
}

/// Creates `directory` with the files of `write`, and saves the profiles. After a failure, neither exists.
fn publish(
    directory: &Path,
    new_profiles: impl IntoIterator<Item = (String, Settings)>,
    write: impl FnOnce(&Path) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let staging = staging(files::parent(directory))?;
    let root = staging.path();
    write(root)?;
    hide_from_git(root)?;
    let mut profiles = Profiles::own()?;
    for (name, settings) in new_profiles {
        profiles.profiles.insert(name, Settings { fk: Some(true), ..settings });
    }
    fs::rename(root, directory).map_err(|error| files::failed("create", directory, &error))?;
    profiles.save().map(drop).inspect_err(|_| drop(fs::rename(directory, root)))
}

/// Keeps `git add` from staging anything in a directory.
fn hide_from_git(directory: &Path) -> Result<(), Failure> {
    let text = "# This directory has keys and passwords, and may get backups and data.\n*\n";
    files::create(&directory.join(".gitignore"), text, files::PUBLIC)
}

/// Describes the directory of a new cluster, and warns if the cluster has no archive.
fn summary(args: &Init, directory: &Path, contents: &str, archive: Option<&str>) -> String {
    let (shown, name) = (directory.display(), &args.name);
    if archive.is_none() {
        terminal::warn("no --archive: the cluster will have no point-in-time recovery");
    }
    let mut text = format!(
        "Created {shown}/ with {contents}, and the profile {name}.\n\
         Passwords are in {shown}/USER.password, for the users admin, app, app-host, backup, monitor and mount.\n\
         Keep {shown}/ safe and off the nodes: its ca.key can issue certificates for the cluster.\n"
    );
    if let Some(archive) = archive {
        text.push_str(&format!(
            "The nodes will archive to {}\n\
             If an archive already exists there, the new cluster restores it and takes it over.\n",
            rq_text::without_credentials(archive)
        ));
    }
    if args.instance {
        text.push_str(
            "Give each instance its own memory limit and disk space: rqctl manual databases\n",
        );
    }
    if args.encrypt {
        text.push_str(&format!(
            "Keep a copy of {shown}/{} elsewhere: nothing can be restored without it.\n",
            KEY_FILES[0]
        ));
    }
    text
}

fn new_service(args: &Init) -> Service<'_> {
    Service { instance: args.instance.then_some(&args.name) }
}

/// Whether the nodes run from their host directories on this machine, without the packages.
fn runs_in_place(args: &Init, service: &Service<'_>) -> bool {
    service.instance.is_none() && args.nodes.iter().all(NewHost::is_loopback)
}

/// Writes all files into `root`, which will be renamed to the absolute path `directory`.
fn write_cluster(
    args: &Init,
    archive: Option<&str>,
    root: &Path,
    directory: &Path,
) -> Result<(), Failure> {
    let Init { nodes, name, encrypt, .. } = args;
    let authority = Authority::create(root, &format!("{name}-ca"), CA_DAYS)?;
    write_credentials(root, args.apps)?;
    backups::write(args, root, directory)?;
    let service = new_service(args);
    let packaged = service.data_directory();
    let data = args.data_dir.as_deref().unwrap_or(if runs_in_place(args, &service) {
        "data"
    } else {
        &packaged
    });
    for host in nodes {
        let path = root.join(&host.id);
        write_host(
            &path,
            host,
            &config::for_new(host, nodes, data, archive, *encrypt),
            &authority,
            root,
            VOTER_PASSWORD,
        )?;
        for key in KEY_FILES.iter().filter(|_| *encrypt) {
            files::copy(&root.join(key), &path.join(key))?;
        }
        if !runs_in_place(args, &service) {
            installation::write_files(&path)?;
        }
        if args.apps {
            let [(_, administrator), .., (name, host)] =
                new_profiles(args, archive, Path::new(&service.config_directory()));
            let settings = Settings { user: host.user, ..administrator };
            installation::write_profile(&path, root, &service, (name, settings))?;
        }
    }
    Ok(())
}

/// Writes more hosts into the directory of an existing cluster.
fn add(context: &Context, args: &Init, directory: &Path) -> Result<(), Failure> {
    let existing = files::host_directories(directory);
    kubernetes::refuse_more_hosts(&existing)?;
    let existing =
        existing.iter().map(|it| ExistingHost::read(it)).collect::<Result<Vec<_>, _>>()?;
    let existing_voters = || existing.iter().filter(|host| !host.is_replica());
    let Some(first) = existing_voters().next() else {
        let message = format!(
            "{} has no host directories: give --add the --name or --dir of an earlier init",
            directory.display()
        );
        return Err(Failure::new(Exit::NotFound, message));
    };
    refuse_other_profile(context, args, directory)?;

    // On the new hosts too, port 4001 may belong to the service `rqd`.
    let own_port = NewHost::at(&first.advertised[0]).map(|host| host.port());
    let args = &with_default_port(args, first.service().instance.and(own_port));
    for host in &args.nodes {
        let advice = "to replace a lost node, copy that directory to the new machine";
        files::refuse_existing(&directory.join(&host.id), advice)?;
    }
    check_distinct(&args.nodes, existing.iter().flat_map(|it| it.advertised.clone()).collect())?;
    let authority = Authority::open(directory)?;
    let profiles = Profiles::own()?;
    Neighbors::load(Some(&directory.join(CA_CERTIFICATE)))?.warn_about_hosts(&args.nodes, false);
    let mut plan = format!("This adds {} to {}", counted_hosts(args), directory.display());
    if args.replica && replica::lacks_user(directory)? {
        plan.push_str(&format!(", and the user {} to its {USERS}", replica::USER));
    }
    if !context.agree(&plan, None, &[])? {
        return Ok(());
    }

    let mut addition = Addition {
        voters: existing_voters().map(|host| host.advertised[1].clone()).collect(),
        updated_files: if args.replica { replica::add_user(directory)? } else { Vec::new() },
    };
    let model = if args.replica { first.to_replica() } else { first.clone() };
    write_added_hosts(args, directory, &model, &addition.voters, &authority)?;

    let mut args = args.clone();
    let mut text = add_to_profiles(profiles, &mut args, directory)?;
    if !args.replica {
        addition.voters.extend(args.nodes.iter().map(|host| host.advertised()[1].clone()));
    }
    if !addition.updated_files.is_empty() {
        text.push_str(&format!(
            "Replicas join as the new user {}. First copy {} to every node; they need no restart{}\n",
            replica::USER,
            directory.join(USERS).display(),
            distribution::commands(&addition.updated_files)
        ));
    }
    print(context, &args, &first.service(), directory, text, &addition)
}

/// Writes the directories of hosts that have the settings of `model`, and join through `voters`.
fn write_added_hosts(
    args: &Init,
    directory: &Path,
    model: &ExistingHost,
    voters: &[String],
    authority: &Authority,
) -> Result<(), Failure> {
    let password_file = if args.replica { replica::PASSWORD } else { VOTER_PASSWORD };
    let staging = staging(directory)?;
    for host in &args.nodes {
        let (staged, path) = (staging.path().join(&host.id), directory.join(&host.id));
        let config = model.for_added(host, voters);
        write_host(&staged, host, &config, authority, directory, password_file)?;
        model.copy_named_files(&staged)?;
        // The cluster's directory may be from a release that wrote no such file.
        hide_from_git(&staged)?;
        if !runs_in_place(args, &model.service()) {
            installation::write_files(&staged)?;
        }

        // Root's profile may take backups, and change all applications.
        let profile = model.directory.join(installation::PROFILE);
        if profile.exists() && !args.replica {
            files::copy(&profile, &staged.join(installation::PROFILE))?;
        }
        files::inherit_owner(&staged, &path)
            .and_then(|()| fs::rename(&staged, &path))
            .map_err(|error| files::failed("create", &path, &error))?;
    }
    Ok(())
}

fn counted_hosts(args: &Init) -> String {
    counted(args.nodes.len(), if args.replica { "read replica" } else { "node" })
}

/// Refuses to extend the default directory while `--profile` or `RQ_PROFILE` selects another cluster.
fn refuse_other_profile(context: &Context, args: &Init, directory: &Path) -> Result<(), Failure> {
    let is_selected = context.global.profile.is_some() || env::var_os("RQ_PROFILE").is_some();
    if !is_selected || args.dir.is_some() || args.given_name.is_some() {
        return Ok(());
    }
    let Settings { profile: Some(profile), ca: Some(authority), .. } = context.settings()? else {
        return Ok(());
    };

    // A CA file without host directories may be a bundle, which names no cluster.
    let is_same = fs::read(&authority).ok() == fs::read(directory.join(CA_CERTIFICATE)).ok();
    if is_same || files::host_directories_of(&authority).is_empty() {
        return Ok(());
    }

    let own_directory = files::parent(&authority).display().to_string();
    let message = format!(
        "the profile {profile} is for another cluster than the directory {}; to add hosts to that \
         profile's cluster, repeat the command with {}",
        directory.display(),
        command_line(&["--dir", &own_directory])
    );
    Err(Failure::new(Exit::Usage, message))
}

/// Adds new voters to the cluster's profiles, sets `args.name` to the main one, and returns the
/// report of `--add`.
fn add_to_profiles(
    mut profiles: Profiles,
    args: &mut Init,
    directory: &Path,
) -> Result<String, Failure> {
    let shown = directory.display();
    let count = counted_hosts(args);
    let mut text = format!("Added {count} to {shown}/.\n");
    let authority = fs::canonicalize(directory.join(CA_CERTIFICATE)).ok();
    let uses_authority =
        |it: &Settings| it.ca.as_ref().and_then(|ca| ca.canonicalize().ok()) == authority;
    let mut extended = Vec::new();
    for (name, profile) in profiles.profiles.iter_mut().filter(|(_, it)| uses_authority(it)) {
        profile.hosts.extend(args.nodes.iter().map(url));
        extended.push((*name != args.name, profile.user.as_deref() != Some("admin"), name.clone()));
    }
    // The cluster's own profile comes first.
    extended.sort();
    let names: Vec<_> = extended.into_iter().map(|(.., name)| name).collect();
    if let Some((name, others)) = names.split_first() {
        args.name.clone_from(name);

        // The profiles would send their passwords to a replica, which also knows no archive.
        if args.replica {
            return Ok(text);
        }
        let others = if others.is_empty() {
            String::new()
        } else {
            format!(" (also to {})", others.join(", "))
        };
        text = format!("Added {count} to {shown}/ and to the profile {name}{others}.\n");
        profiles.save()?;
    }
    Ok(text)
}

/// Checks that no two nodes share an ID or an address. `taken` are the addresses of existing nodes.
fn check_distinct(nodes: &[NewHost], mut taken: Vec<String>) -> Result<(), Failure> {
    for host in nodes {
        // Some file systems ignore case.
        for name in host.advertised().into_iter().chain([host.id.to_lowercase()]) {
            if taken.contains(&name) {
                let message = format!(
                    "two nodes would have {name}; nodes on one machine need their own IDs and two ports each, \
                     like a=localhost:4001 b=localhost:4003"
                );
                return Err(Failure::new(Exit::Usage, message));
            }
            taken.push(name);
        }
    }
    Ok(())
}

/// Returns a URL unchanged, and makes a path absolute: relative to `rqd.toml`, each node would have its own archive.
/// `is_local` says whether the nodes run on this machine.
fn archive_location(text: &str, is_local: bool) -> Result<String, Failure> {
    check_archive_url(text)
        .map_err(|error| Failure::new(Exit::Usage, format!("--archive: {error}")))?;
    if text.contains("://") || text.starts_with("${") || text.starts_with('/') {
        return Ok(text.to_owned());
    }
    if !is_local || text.is_empty() || text.contains(':') || text.starts_with('~') {
        let message = format!(
            "--archive {text} is neither a URL like s3://BUCKET/PREFIX nor the absolute path of a directory that all hosts share"
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    Ok(absolute(Path::new(text))?.display().to_string())
}

/// Rejects a URL with which no node would start. Variables and inline JSON are left to the nodes.
fn check_archive_url(text: &str) -> Result<(), OpenError> {
    let Some((scheme, rest)) = text.split_once("://") else { return Ok(()) };
    if scheme == "file" || text.contains('{') {
        return Ok(());
    }
    rq_blob::with_absolute_paths(text).ok_or(OpenError::Scheme)??;
    if rest.is_empty() || rest.starts_with(['/', '?']) {
        return Err(OpenError::Missing("bucket"));
    }
    Ok(())
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    path::absolute(path).map_err(|error| files::failed("locate", path, &error))
}

/// Creates a hidden directory that only its owner can read.
fn staging(parent: &Path) -> Result<TempDir, Failure> {
    let mode = Permissions::from_mode(0o700);
    let created =
        tempfile::Builder::new().prefix(".rqctl-init-").permissions(mode).tempdir_in(parent);
    created.map_err(|error| files::failed("write to", parent, &error.kind().into()))
}

fn url(host: &NewHost) -> String {
    format!("https://{}", host.advertised()[0])
}

/// The profiles of a new cluster, with their names. `directory` is absolute.
fn new_profiles(args: &Init, archive: Option<&str>, directory: &Path) -> [(String, Settings); 4] {
    let Init { nodes, name, .. } = args;
    // Only the nodes can expand a variable in the URL.
    let store = archive.filter(|url| !url.contains("${")).map(str::to_owned);
    let [identity, recipient] = KEY_FILES.map(|file| args.encrypt.then(|| directory.join(file)));
    let encrypting = |user| Settings {
        encrypt_to: recipient.iter().map(|path| path.display().to_string()).collect(),
        ..profile(nodes, directory, user)
    };
    [
        (name.clone(), Settings { store, identity, ..encrypting("admin") }),
        (backups::profile_name(name), encrypting("backup")),
        (format!("{name}-mount"), profile(nodes, directory, "mount")),
        (format!("{name}-app-host"), profile(nodes, directory, "app-host")),
    ]
}

/// A user's connection settings. `directory` is absolute.
fn profile(nodes: &[NewHost], directory: &Path, user: &str) -> Settings {
    Settings {
        hosts: nodes.iter().map(url).collect(),
        user: Some(user.to_owned()),
        password_file: Some(directory.join(format!("{user}.password"))),
        ca: Some(directory.join(CA_CERTIFICATE)),
        production: true,
        ..Settings::default()
    }
}

/// The variables with the usual credentials of the store at a URL.
fn bucket_keys(url: &str) -> Option<&'static str> {
    match url.split_once("://")?.0 {
        "s3" => Some("AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION"),
        "gs" => Some("GOOGLE_APPLICATION_CREDENTIALS"),
        "az" => Some("AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY"),
        _ => None,
    }
}

/// Prints `text`, followed by the next steps.
fn print(
    context: &Context,
    args: &Init,
    service: &Service<'_>,
    directory: &Path,
    mut text: String,
    addition: &Addition,
) -> Result<(), Failure> {
    let Init { nodes, name, .. } = args;
    let quoted = |path: PathBuf| command_line(&[path.display().to_string()]);
    if let Some(keys) = args.archive.as_deref().and_then(bucket_keys) {
        let place = if runs_in_place(args, service) {
            "the environment of each node".to_owned()
        } else {
            format!("{} on each host", service.environment_file())
        };
        text.push_str(&format!("Before the nodes start, put the bucket's keys into {place}: {keys}. For other credentials, see rqctl manual stores\n"));
    }
    if runs_in_place(args, service) {
        text.push_str("\n1. Start each node in a terminal of its own:\n");
        for host in nodes {
            let config = quoted(directory.join(&host.id).join(files::CONFIG));
            text.push_str(&format!("   rqd -config {config}\n"));
        }
    } else {
        text.push_str(
            "\n1. Install the rq package on each host, then copy its files and start it:\n",
        );
        for host in nodes {
            let (source, name) = (quoted(directory.join(&host.id)), &host.name);
            let target = if name.contains(':') { format!("[{name}]") } else { name.clone() };
            text.push_str(&format!(
                "   scp -rp {source} {target}:rq-init && {}\n",
                distribution::remote_command(
                    name,
                    &installation::command(&directory.join(&host.id))?
                )
            ));
        }
    }
    text.push_str(&format!("2. Check the cluster:\n   rqctl doctor --profile {name}\n"));
    if args.add && !args.replica {
        text.push_str(&format!(
            "3. So that the cluster can form again after losing all disks, {}\n   \
             Do that once the new nodes have joined, also in {}/, and omit hosts that were removed.\n",
            forming::advice(&addition.voters),
            directory.display()
        ));
    } else if !args.add {
        text.push_str(&format!(
            "3. Schedule a nightly backup to {} on this machine:\n   (crontab -l; cat {}) | crontab -\n",
            quoted(directory.join("backups/")),
            quoted(directory.join(backups::CRONTAB))
        ));
    }
    if args.apps && !args.add {
        // Root may also have the profile of another cluster.
        let profile =
            service.instance.map(|name| format!(" --profile {name}-app-host")).unwrap_or_default();
        text.push_str(&format!(
            "4. Stop an application, and move it onto the cluster. Repeat the second command on each server:\n   \
             sudo rqctl app create NAME --from DIR{profile}\n   \
             sudo rqctl app enable NAME DIR --address IP{profile} -- COMMAND\n",
        ));
    }
    let names = nodes.iter().map(|host| host.id.clone()).collect();
    context.print_change(&Report { data: report_data(args, directory, addition), names, text })
}

fn report_data(args: &Init, directory: &Path, addition: &Addition) -> Value {
    let shown = |path: &Path| path.display().to_string();
    let node = |host: &NewHost| {
        json!({
            "id": host.id,
            "url": url(host),
            "directory": shown(&directory.join(&host.id)),
            "voter": !args.replica,
        })
    };
    json!({
        "directory": shown(directory),
        "profile": args.name,
        "nodes": Vec::from_iter(args.nodes.iter().map(node)),
        "updated_files": Vec::from_iter(addition.updated_files.iter().map(|path| shown(path))),
    })
}
