//! `recover`: inspects the surviving data directories after a permanent loss of quorum, and recovers from one of them.

use std::{
    env,
    fmt::Write as _,
    os::unix::process::CommandExt as _,
    path::{self, Path, PathBuf},
    process::Command,
};

use rq_admin::commands::members::repair;
use rq_command::{Context, Location};
use rq_recovery::commands::{
    archive::compare::{self, History, LogPosition},
    backup::ReferenceBackup,
};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::Progress,
    report::{Report, table_without},
    terminal::{Danger, warn},
};
use rq_text::command_line;
use serde_json::json;

use super::init::service::Service;
use super::void;
use crate::{
    cli::Recover,
    data_directory::{DataDirectory, DirectoryState, ListedMember, reader},
    setup::{environment_file, files},
};

/// The first of the steps after `recover run`.
const STOP_APPLICATIONS: &str = "1. Stop the applications. Their writes could reuse the IDs of rows that only the archive or a backup has";

/// `recover`.
pub(super) async fn run(context: &Context, command: &Recover) -> Result<(), Failure> {
    match command {
        Recover::Inspect { directories, backups, reader: named } => {
            adopt_service_environment(directories);
            let reader = reader(named.rqd.as_deref());
            let looks = directories.iter().map(|path| DataDirectory::read_from(path, &reader));
            let directories = looks.collect::<Result<Vec<_>, _>>()?;
            let mut compared_backup = None;
            if let Ok(best) = best(&directories) {
                match compare_with_stores(context, best, backups.as_ref()).await {
                    Ok(advice) => compared_backup = advice.compared_backup,
                    Err(failure) => warn(&ReferenceBackup::not_compared(&failure).what),
                }
            }
            inspect(context, &directories, compared_backup.as_deref())
        }
        Recover::Run { data_dir, raft_addr, copy_to, no_copy, backups, reader: named } => {
            adopt_service_environment(std::slice::from_ref(data_dir));
            let directory = DataDirectory::read_from(data_dir, &reader(named.rqd.as_deref()))?;
            let copy = match copy_to {
                _ if *no_copy => None,
                Some(place) => Some(place.clone()),
                None => Some(beside(data_dir)?),
            };
            let advice = compare_with_stores(context, &directory, backups.as_ref()).await?;
            recover(context, &directory, raft_addr.as_deref(), copy.as_deref(), advice)
        }
        Recover::Apply { index } => repair::apply(context, *index).await,
        Recover::Skip { index } => repair::skip(context, *index).await,
        Recover::Repair { from } => repair::repair(context, from).await,
        Recover::Void { data_dir, entry, reader: named } => {
            let directory = DataDirectory::read_from(data_dir, &reader(named.rqd.as_deref()))?;
            void::void(context, &directory, *entry)
        }
    }
}

/// Executes this program again with the environment file of the service that owns one of the
/// directories, because the keys of the archive's bucket are there. Variables that are already set
/// keep their values.
fn adopt_service_environment(directories: &[PathBuf]) {
    let file = directories.iter().find_map(|directory| {
        Some(Service::installed_for(&path::absolute(directory).ok()?)?.environment_file())
    });
    // Without the keys, the comparison with the archive fails, and says so.
    let Some(text) = file.and_then(|file| files::read(Path::new(&file)).ok()) else { return };
    let mut missing = environment_file::parse(&text);
    missing.retain(|name, _| env::var_os(name).is_none());
    if missing.is_empty() {
        return;
    }

    // Changing the environment of a process that has threads is unsound.
    let error = match env::current_exe() {
        Ok(program) => Command::new(program).args(env::args_os().skip(1)).envs(missing).exec(),
        Err(error) => error,
    };
    warn(&format!("the environment file of the service was not applied: {error}"));
}

/// The commands that recover the writes that a data directory lacks.
#[derive(Default)]
struct RestoreAdvice {
    archive: Option<String>,
    backup: Option<String>,
    /// The backup with which the directory was compared.
    compared_backup: Option<String>,
}

/// Says how a directory compares with its archive and its backups. Fails only if `backups` is unusable.
async fn compare_with_stores(
    context: &Context,
    directory: &DataDirectory,
    backups: Option<&Location>,
) -> Result<RestoreAdvice, Failure> {
    let mut advice = RestoreAdvice::default();
    let Some(contents) = directory.contents.as_ref().ok().filter(|it| it.obstacle().is_none())
    else {
        return Ok(advice);
    };
    let (term, index) = contents.last;
    let history = History::of_log(LogPosition { cluster: contents.cluster.clone(), index, term });
    if let Some((url, comparison)) =
        compare::with_directory(context, &directory.path, &history).await
    {
        if comparison.relation.lacks_nothing() {
            context.say(&comparison.text);
        } else {
            warn(&comparison.text);
        }
        advice.archive = Some(comparison.relation.archive_advice(&url));
    }
    if let Some(backup) = ReferenceBackup::find(context, backups).await? {
        let finding = backup.compare(&history, "this node");
        advice.compared_backup = Some(backup.path);
        if finding.advice.is_empty() {
            context.say(&finding.what);
        } else {
            warn(&finding.what);
            advice.backup = Some(finding.advice);
        }
    }
    Ok(advice)
}

fn inspect(
    context: &Context,
    directories: &[DataDirectory],
    compared_backup: Option<&str>,
) -> Result<(), Failure> {
    let best = best(directories);
    let is_best =
        |directory: &DataDirectory| best.as_ref().is_ok_and(|best| std::ptr::eq(*best, directory));
    let header = [
        "",
        "DIRECTORY",
        "NODE",
        "CLUSTER",
        "TERM",
        "LAST ENTRY",
        "APPLIED",
        "LAST WRITE",
        "MEMBERS",
    ];
    let rows = directories.iter().map(|directory| row(directory, is_best(directory)));
    let mut text = table_without(&["CLUSTER", "APPLIED"], &header, rows);
    for directory in directories {
        let obstacle = match &directory.contents {
            Ok(contents) => contents.obstacle(),
            Err(error) => Some(error.clone()),
        };
        if let Some(obstacle) = obstacle {
            write!(text, "\n! {}: {obstacle}\n", directory.path.display())
                .expect("writing to a String cannot fail");
        }
    }
    let pending: Vec<_> = directories.iter().filter_map(DataDirectory::pending_recovery).collect();
    for file in &pending {
        let file = file.display();
        write!(text, "\n! {file} is pending: that node forms a new cluster without the others at its next start. To start \
             the old cluster, remove the file first\n")
            .expect("writing to a String cannot fail");
    }
    if let Ok(best) = &best {
        let path = best.path.display().to_string();
        let sudo = if env::var_os("SUDO_USER").is_some() { "sudo " } else { "" };
        let command =
            sudo.to_owned() + &command_line(&["rqctl", "recover", "run", "--data-dir", &path]);
        let first = if pending.is_empty() { "" } else { "remove that file, " };
        let advice = match majority(best, directories) {
            Some((found, voters)) => format!(
                "\nThese are {found} of {voters} voters, a majority: {first}start them with their usual flags, \
                 and nothing is lost.\nOnly if that is impossible, recover from {path}\n  → {command}\n"
            ),
            None => format!("\nThe best directory to recover from is {path}\n  → {command}\n"),
        };
        text.push_str(&advice);
    }
    let data = directories.iter().map(|directory| {
        let mut data = directory.data();
        data["best"] = json!(is_best(directory));
        data["compared_backup"] = json!(compared_backup.filter(|_| is_best(directory)));
        data["recovery_pending"] = json!(directory.pending_recovery().is_some());
        data
    });
    let name = |directory: &DataDirectory| directory.path.display().to_string();
    context.print(&Report {
        data: data.collect(),
        // For scripts: the directory to recover from.
        names: best.iter().map(|best| name(best)).collect(),
        text,
    })?;
    best.map(drop)
}

/// Returns the number of voters found among the directories and the total number, if those found are a majority.
fn majority(best: &DataDirectory, directories: &[DataDirectory]) -> Option<(usize, usize)> {
    let own = best.contents.as_ref().ok()?;
    let voters: Vec<_> = own.members.iter().filter(|member| member.is_voter).collect();
    // Match the incarnation too: a node's earlier directory may lack writes it has acknowledged since.
    let is_of = |contents: &DirectoryState, member: &ListedMember| {
        contents.cluster == own.cluster
            && contents.node == member.id
            && contents.incarnation == member.incarnation
            && contents.obstacle().is_none()
    };
    let is_here = |member: &ListedMember| {
        let mut contents =
            directories.iter().filter_map(|directory| directory.contents.as_ref().ok());
        contents.any(|contents| is_of(contents, member))
    };
    let found = voters.iter().filter(|member| is_here(member)).count();
    (found > voters.len() / 2).then_some((found, voters.len()))
}

fn row(directory: &DataDirectory, is_best: bool) -> Vec<String> {
    let mark = if is_best { "*" } else { "" };
    let mut row = vec![mark.to_owned(), directory.path.display().to_string()];
    let Ok(contents) = &directory.contents else {
        row.extend(["?"; 7].map(str::to_owned));
        return row;
    };
    row.extend([contents.node.clone(), contents.cluster.clone()]);
    if contents.in_use.is_some() {
        row.extend(["?"; 5].map(str::to_owned));
        return row;
    }
    let members = contents.members.iter().map(|member| match member.is_voter {
        true => member.id.clone(),
        false => format!("{} (replica)", member.id),
    });
    row.extend([
        contents.last.0.to_string(),
        contents.last.1.to_string(),
        contents.applied.map_or_else(|| "?".to_owned(), |applied| applied.to_string()),
        contents.written_at.split('.').next().unwrap_or_default().to_owned(),
        members.collect::<Vec<_>>().join(", "),
    ]);
    row
}

/// Chooses the most up-to-date directory, by term and index as in an election. On a tie, prefers a voter.
///
/// # Errors
/// No directory is usable, they belong to different clusters, or one is in use and may hold newer data.
fn best(directories: &[DataDirectory]) -> Result<&DataDirectory, Failure> {
    let in_use = |directory: &DataDirectory| directory.contents.as_ref().ok()?.in_use.clone();
    if let Some(in_use) = directories.iter().find_map(in_use) {
        let message = format!(
            "{in_use}. It may have newer data: stop it first. If the other nodes are only stopped, start them \
             instead, and nothing is lost{}",
            container_hint()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    let usable = || {
        directories.iter().filter_map(|directory| {
            let contents = directory.contents.as_ref().ok()?;
            contents.obstacle().is_none().then_some((directory, contents))
        })
    };
    let mut clusters: Vec<_> = usable().map(|(_, contents)| contents.cluster.as_str()).collect();
    clusters.sort_unstable();
    clusters.dedup();
    if clusters.len() > 1 {
        let message = format!(
            "the directories belong to {} clusters ({}): inspect one cluster at a time",
            clusters.len(),
            clusters.join(", ")
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    let votes = |contents: &DirectoryState| contents.own().is_some_and(|own| own.is_voter);
    // On a tie, choose the first.
    let best = usable().rev().max_by_key(|(_, contents)| (contents.last, votes(contents)));
    best.map(|(directory, _)| directory).ok_or_else(|| {
        Failure::new(Exit::NotFound, "no cluster can be recovered from these directories")
    })
}

/// The default location for the safety copy of a data directory.
fn beside(directory: &Path) -> Result<PathBuf, Failure> {
    let beside = |directory: &Path| {
        let mut name = directory.file_name()?.to_owned();
        name.push(".before-recovery");
        Some(directory.with_file_name(name))
    };
    // `.` has no file name, so resolve it first.
    let named = beside(directory).or_else(|| beside(&directory.canonicalize().ok()?));
    named.ok_or_else(|| {
        let message = format!("{}: use --copy-to to choose where to copy it", directory.display());
        Failure::new(Exit::Usage, message)
    })
}

/// Makes the safety copy of a data directory.
fn keep(context: &Context, directory: &Path, copy: &Path) -> Result<(), Failure> {
    let mut progress = Progress::begin("copying", None, context.progress());
    rq_recovery::backup::directory::copy(directory, copy, &mut progress).map_err(|error| {
        let message = format!(
            "{} was not copied to {}, and nothing was changed: {error}. Choose another location with --copy-to, \
             or use --no-copy",
            directory.display(),
            copy.display()
        );
        Failure::new(Exit::Failed, message)
    })
}

/// `recover run`.
fn recover(
    context: &Context,
    directory: &DataDirectory,
    address: Option<&str>,
    copy: Option<&Path>,
    restore_advice: RestoreAdvice,
) -> Result<(), Failure> {
    let path = directory.path.display();
    let refuse = |reason: String| Failure::new(Exit::Refused, reason);
    let contents = directory.contents()?;
    if let Some(in_use) = &contents.in_use {
        let advice = "If the other nodes are only stopped, start them instead, and nothing is lost";
        return Err(refuse(format!("{in_use}. {advice}{}", container_hint())));
    }
    if let Some(obstacle) = contents.obstacle() {
        return Err(refuse(format!("{path}: {obstacle}")));
    }
    let own = contents
        .own()
        .ok_or_else(|| refuse(format!("{path}: its own node is not among its members")))?;
    let voters = contents.members.iter().filter(|member| member.is_voter).count();
    if own.is_voter && voters == 1 && address.is_none() {
        let message = format!("node {} is its cluster's only voter: just start it", own.id);
        return Err(refuse(message));
    }
    let own =
        ListedMember { raft_addr: address.unwrap_or(&own.raft_addr).to_owned(), ..own.clone() };
    let others: Vec<_> = contents.members.iter().filter(|member| member.id != own.id).collect();
    if let Some(copy) = copy.filter(|copy| copy.exists()) {
        let state = if directory.path.join("raft/peers.json").exists() {
            "the recovery is already prepared: start the node. To prepare it again"
        } else {
            "an earlier recovery may have left it. To continue"
        };
        let copy = copy.display();
        return Err(refuse(format!(
            "{copy} exists; {state}, choose another location with --copy-to, or use --no-copy"
        )));
    }
    let danger = Danger::Severe(own.id.clone());
    if !context.agree(&warning(contents, &others), Some(&danger), &[])? {
        return Ok(());
    }
    if let Some(copy) = copy {
        keep(context, &directory.path, copy)?;
    }
    let file = json!([{ "id": own.id, "address": own.raft_addr, "non_voter": false }]);
    let file = directory.write_startup_file("peers.json", &file)?;
    let mut next = vec![STOP_APPLICATIONS.to_owned()];
    next.extend(if is_in_image() {
        container_steps(&own, restore_advice)
    } else {
        next_steps(&directory.path, &own, &others, restore_advice)
    });
    next.push("Finally, start the applications again".to_owned());
    let copied = copy
        .map(|copy| format!("The original directory was copied to {}.\n", copy.display()))
        .unwrap_or_default();
    let text = format!(
        "{copied}Wrote {}; to undo this, remove it before the node starts. Next steps:\n{}",
        file.display(),
        next.join("\n")
    );
    context.done(
        &text,
        &own.id,
        json!({ "node": own.id, "last_log_index": contents.last.1, "copy": copy, "file": file, "next": next }),
    )
}

fn warning(contents: &DirectoryState, others: &[&ListedMember]) -> String {
    if others.is_empty() {
        return format!("This restarts node {} as a new cluster at another address", contents.node);
    }
    let others: Vec<_> = others.iter().map(|member| member.id.as_str()).collect();
    let since = match contents.written_at.as_str() {
        "" => String::new(),
        at => format!(", written at {at}"),
    };
    format!(
        "This makes node {} a new single-node cluster with its data up to entry {}{since}. Later acknowledged \
         writes that exist only on {} are lost, and those nodes must never be started with their old data",
        contents.node,
        contents.last.1,
        others.join(", ")
    )
}

/// The commands that the operator should run next.
fn next_steps(
    directory: &Path,
    own: &ListedMember,
    others: &[&ListedMember],
    restore_advice: RestoreAdvice,
) -> Vec<String> {
    let http = |member: &ListedMember| {
        let (_, address) = member.api_url.split_once("://").unwrap_or_default();
        if address.is_empty() { "HOST:4001".to_owned() } else { address.to_owned() }
    };
    let start = |member: &ListedMember, more: &[&str]| {
        let http = http(member);
        let words =
            ["rqd", "-node-id", &member.id, "-http-addr", &http, "-raft-addr", &member.raft_addr];
        // The directory does not record the other flags. A command without them would start a node without
        // authentication.
        command_line(&[&words[..], &["OTHER-FLAGS"], more].concat())
    };
    let host = if own.api_url.starts_with("https://") { own.api_url.clone() } else { http(own) };
    let absolute = path::absolute(directory).unwrap_or_default();
    let service = Service::installed_for(&absolute);
    let mut steps = service.as_ref().map_or_else(|| vec![
        format!(
            "2. Start node {}. OTHER-FLAGS are its usual flags (-auth, TLS, -fk, backups), without -join and \
             -bootstrap-expect:",
            own.id
        ),
        format!("   {}", start(own, &[&directory.display().to_string()])),
        "3. Check that it is the leader. Add your usual profile or credentials:".to_owned(),
        format!("   {}", command_line(&["rqctl", "--host", &host, "status"])),
    ], |service| service_start_steps(service, own));
    steps.push("   If you use exclusive mounts, start them before any restore, and follow status: a cache may be newest".to_owned());
    // The archive is restored last, because it is usually newer.
    steps.extend(
        restore_advice.backup.map(|advice| format!("   Before applications write, {advice}")),
    );
    steps.extend([
        restore_advice.archive.map_or_else(
            || "   If the cluster has an archive, status says how to continue it".to_owned(),
            |advice| format!("   Before applications write, {advice}"),
        ),
        "   If you keep backups in a directory, accept the new cluster there once: rqctl backup create DIR/ --force".to_owned(),
        "   If you use -auto-restore, move the old cluster's backup NAME.of-CLUSTER away after the next automatic backup".to_owned(),
    ]);
    if let Some(service) = service.filter(|_| !others.is_empty()) {
        steps.extend(service_join_steps(&service, &absolute, own));
        return steps;
    }
    if !others.is_empty() {
        steps.push("4. Move the old directories of the other nodes aside, and join them, each with an EMPTY data directory (and with -join-as if you use -auth):".to_owned());
    }
    for other in others {
        let role = if other.is_voter { &[][..] } else { &["-raft-non-voter"] };
        let more = [&["-join", &own.raft_addr][..], role, &["NEW-DIRECTORY"]].concat();
        steps.push(format!("   {}", start(other, &more)));
    }
    steps
}

/// Whether this program runs in rq's container image.
fn is_in_image() -> bool {
    ["/bin/docker-entrypoint.sh", "/rqlite"].iter().all(|path| Path::new(path).exists())
}

/// A further sentence about a directory in use: a node cannot be stopped from inside its container.
fn container_hint() -> &'static str {
    if is_in_image() { ". For containers, see rqctl runbook lost-quorum-containers" } else { "" }
}

/// The next steps under Compose or Kubernetes, where all nodes share their flags.
fn container_steps(own: &ListedMember, advice: RestoreAdvice) -> Vec<String> {
    let mut steps = vec![
        format!("2. Give every node except {} an EMPTY volume", own.id),
        "3. Start all nodes with their usual flags, if those include -bootstrap-expect".to_owned(),
        "4. Follow rqctl status, and resume backups: rqctl runbook lost-quorum-containers"
            .to_owned(),
    ];
    let restores = advice.backup.into_iter().chain(advice.archive);
    steps.extend(restores.map(|advice| format!("   Before applications write, {advice}")));
    steps
}

/// The steps that start a recovered node of the packaged service.
fn service_start_steps(service: &Service<'_>, own: &ListedMember) -> Vec<String> {
    let mut steps = vec![
        format!(
            "2. Start node {}. If {}/rqd.toml has the key join but not bootstrap-expect, comment that line out until the other nodes have joined:",
            own.id,
            service.config_directory()
        ),
        format!("   sudo systemctl start {}", service.unit()),
        "3. Check that it is the leader. Run this step on your workstation, with the cluster's profile and the \
         bucket's keys:"
            .to_owned(),
    ];
    // `init` gives an instance and its profile the same name.
    steps.extend(service.instance.map(|name| format!("   export RQ_PROFILE={name}")));
    steps.push("   rqctl status".to_owned());
    steps
}

/// The step that lets the other nodes of the packaged service join.
fn service_join_steps(service: &Service<'_>, directory: &Path, own: &ListedMember) -> [String; 2] {
    let unit = service.unit();
    let data = command_line(&[directory.to_string_lossy().trim_end_matches('/')]);
    // The directory itself stays, because it may be a mount point or have a project quota.
    [
        format!(
            "4. On each other machine, check that the key join lists {}. If {data} is a volume, \
             also check that its files fit on the parent file system. Then move the old data aside, \
             and start the node:",
            own.raft_addr
        ),
        format!(
            "   sudo systemctl stop {unit} && sudo mkdir -p {data} && sudo find {data}/ -mindepth 1 -maxdepth 1 \
             -exec mv -t \"$(sudo mktemp -d {data}.old.XXXX)\" {{}} + && sudo systemctl start {unit}"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory(name: &str, cluster: &str, last: (u64, u64), votes: bool) -> DataDirectory {
        let own = ListedMember { id: name.to_owned(), is_voter: votes, ..ListedMember::default() };
        let contents = DirectoryState {
            node: name.to_owned(),
            cluster: cluster.to_owned(),
            last,
            members: vec![own],
            is_member: true,
            ..DirectoryState::default()
        };
        DataDirectory { path: name.into(), contents: Ok(contents) }
    }

    #[test]
    fn a_replaced_directory_does_not_count_as_a_voter() {
        let listed = |(id, incarnation): (&str, &str)| ListedMember {
            id: id.to_owned(),
            incarnation: incarnation.to_owned(),
            is_voter: true,
            ..ListedMember::default()
        };
        let of = |node: &str, incarnation: &str, is_member| {
            let mut directory = directory(node, "c", (2, 9), true);
            let contents = directory.contents.as_mut().unwrap();
            contents.members = [("1", "a"), ("2", "b"), ("3", "new")].map(listed).to_vec();
            contents.incarnation = incarnation.to_owned();
            contents.is_member = is_member;
            directory
        };
        for (other, found) in [
            (of("3", "new", true), Some((2, 3))),
            (of("3", "old", true), None),
            (of("3", "new", false), None),
        ] {
            let all = [of("1", "a", true), other];
            assert_eq!(majority(&all[0], &all), found);
        }
    }

    #[test]
    fn the_best_directory_would_win_an_election() {
        let mut running = directory("running", "c", (9, 99), true);
        running.contents.as_mut().unwrap().in_use = Some("in use".to_owned());
        let mut replaced = directory("replaced", "c", (9, 99), true);
        replaced.contents.as_mut().unwrap().is_member = false;
        let broken = DataDirectory { path: "broken".into(), contents: Err("broken".to_owned()) };
        let mut all = vec![
            directory("long", "c", (2, 50), true),
            directory("replica", "c", (3, 20), false),
            directory("voter", "c", (3, 20), true),
            directory("short", "c", (3, 19), true),
            replaced,
            broken,
        ];
        assert_eq!(best(&all).unwrap().path, Path::new("voter"));
        assert_eq!(best(&all[4..]).unwrap_err().exit, Exit::NotFound);
        all.push(directory("stranger", "d", (1, 1), true));
        assert_eq!(best(&all).unwrap_err().exit, Exit::Refused);
        all.pop();
        all.push(running);
        assert_eq!(best(&all).unwrap_err().exit, Exit::Refused);
    }
}
