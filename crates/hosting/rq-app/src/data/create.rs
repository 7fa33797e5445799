//! `app create`: copies a local directory into the cluster, and moves the original aside.

use rq_api::status::friendly_bytes;
use rq_command::Context;
use rq_compose::{Instance, OriginalContainers, Project};
use rq_health::applications::host_subcommand;
use rq_mount_protocol::directory::{AdminAction, Description, Inode, Publication, ROOT};
use rq_recovery::backup::catalog;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    signals::{self, Signal},
    terminal::{Danger, warn},
};
use rq_text::command_line;
use rustix::process::{getegid, geteuid};
use serde_json::json;

use super::{
    adoption::Adoption,
    local::{ASIDE, LocalFiles, processes_within},
    omissions,
    original::Original,
    remote::Remote,
    rollout,
    upload::StagedCopy,
    wal_space,
};
use crate::cli::AppCreate;

const DEFAULT_LIMIT: u64 = 1_000_000_000;
/// How many excluded paths, and how many other warnings of a kind, are printed.
const WARNINGS_MAX: usize = 10;

/// One run of the command.
struct Creation<'a> {
    context: &'a Context,
    args: &'a AppCreate,
    remote: Remote<'a>,
    /// The directory that an interrupted run has published.
    existing: Option<Description>,
    /// The Compose project, once it is resolved.
    project: Option<Project>,
}

/// `app create`.
pub(super) async fn create(context: &Context, args: &AppCreate) -> Result<(), Failure> {
    let (name, remote) = (&args.name, Remote::new(context, &args.name)?);
    let existing = remote.describe().await?;
    let original = args.from.as_deref().map(|path| Original::new(path, name, &args.local));
    // A run that was interrupted after publishing has left a directory that no host has taken over.
    let is_unused = existing.as_ref().is_some_and(|directory| {
        directory.id == directory.version.epoch && (directory.deployment != 0) == args.compose
    });
    let original = match (original.transpose(), &existing) {
        (Ok(Some(original)), Some(_)) if original.partial.is_dir() => {
            finish_move(context, name, &original)?;
            return finish_retirement(context, args, &remote).await.map(drop);
        }
        (original, None) => original?,
        (Ok(original @ Some(_)), _) if is_unused => original,
        _ if is_unused && finish_retirement(context, args, &remote).await? => {
            return context.done(
                &format!("{name} was already created; retired its original Compose file"),
                name,
                json!({ "name": name }),
            );
        }
        _ => return Err(remote.name_taken()),
    };
    let creation = Creation { context, args, remote, existing, project: None };
    match original {
        Some(original) if args.compose => Box::pin(creation.adopt_project(original)).await,
        original => creation.copy_directory(original.as_ref()).await,
    }
}

impl Creation<'_> {
    async fn copy_directory(&self, original: Option<&Original>) -> Result<(), Failure> {
        let mut files = original.map_or_else(|| Ok(empty()), Original::scan)?;
        if let Some(original) = original {
            omissions::refuse_undecided(self.args, &original.path, &mut files)?;
        }
        warn_about(&files);
        original.into_iter().for_each(warn_about_working_directories);
        let plan = format!("This creates {}", self.describe(&files, original, "moves")?);
        if !self.context.agree(&plan, None, &self.remote.requests())? {
            return Ok(());
        }
        let _postponed = interruption::postpone();
        self.publish(&files, original, None).await?;
        original.map_or(Ok(()), |original| original.retire(&self.args.name))?;
        let directory = original.map_or("DIR".into(), |original| original.path.to_string_lossy());
        let command =
            self.context.command(&["app", host_subcommand(), &self.args.name, &directory]);
        self.report(&files, original, &format!("{command} -- COMMAND")).await
    }

    async fn adopt_project(mut self, mut original: Original) -> Result<(), Failure> {
        let (context, args, remote) = (self.context, self.args, &self.remote);
        // Discarding a copy that does not exist checks the permission, before the project is stopped.
        remote.administer(AdminAction::Discard(0)).await?;
        let (adoption, imports) = Adoption::plan(context, args, &original.path)?;
        self.project = Some(adoption.deployment.project.clone());
        let listing = format!("{}\n{}", imports.describe(Some(&original.path)), adoption.notes());
        let mut question = format!(
            "This {} {}, and moves the original folder to {}",
            adoption.verb(),
            args.name,
            original.aside.display()
        );
        if context.global.dry_run {
            question = format!("{listing}\n{question}");
        } else {
            context.say(&listing);
        }
        if !context.agree(&question, Some(&Danger::Moderate), &remote.requests())? {
            return Ok(());
        }
        original.imports = Some(imports);

        // No signal may leave the project stopped, not even a repeated one.
        Signal::ALL.into_iter().for_each(signals::survive);
        let _postponed = interruption::postpone();

        let copying = async {
            let files = adoption.stop().and_then(|()| original.scan())?;
            warn_about(&files);
            Box::pin(self.publish(&files, Some(&original), Some(&adoption))).await.map(|()| files)
        };
        let files = copying.await.map_err(|failure| adoption.abandon(failure))?;
        original.retire(&args.name)?;
        OriginalContainers::retire_files(&adoption.deployment.project, &original.aside)?;
        let directory = original.path.to_string_lossy();
        let advice = format!(
            "{}\n{}.\nThe originals of the replicated volumes and paths are kept, but no longer used. Once the project runs, enter its folder again: {}",
            context.command(&["app", host_subcommand(), &args.name, &directory, "--compose"]),
            Instance::hosted(adoption.deployment, &args.name, &original.path).backup_advice(),
            command_line(&["cd", &directory])
        );
        self.report(&files, Some(&original), &advice).await
    }

    fn limit(&self, files: &LocalFiles) -> Result<u64, Failure> {
        match (&self.existing, self.args.size, files.tree.used()) {
            (Some(existing), ..) => Ok(existing.space.limit),
            (None, Some(size), used) if used > size => Err(Failure::new(
                Exit::Refused,
                format!("the files need {}; choose a larger --size", friendly_bytes(used)),
            )),
            (None, size, used) => {
                Ok(size.unwrap_or_else(|| DEFAULT_LIMIT.max(2 * used) + self.wal_space(files)))
            }
        }
    }

    fn wal_space(&self, files: &LocalFiles) -> u64 {
        wal_space::needed(files, self.project.iter().flat_map(Project::commands))
    }

    /// Continues a sentence after "creates" or "created". `verb` is "moves" or "moved".
    fn describe(
        &self,
        files: &LocalFiles,
        original: Option<&Original>,
        verb: &str,
    ) -> Result<String, Failure> {
        let moved = original
            .map(|original| format!(", and {verb} the original to {}", original.aside.display()));
        let (name, limit) = (&self.args.name, friendly_bytes(self.limit(files)?));
        Ok(format!(
            "{name} with {} and a size limit of {limit}{}",
            files.tree.summary(),
            moved.unwrap_or_default()
        ))
    }

    /// Copies, verifies and publishes the files, or verifies what an interrupted run has published.
    async fn publish(
        &self,
        files: &LocalFiles,
        original: Option<&Original>,
        adoption: Option<&Adoption>,
    ) -> Result<(), Failure> {
        let Self { context, args, remote, existing, .. } = self;
        let mut staged = StagedCopy::new(context, remote, &files.tree, files);
        let copying = async {
            if let Some(existing) = existing {
                staged
                    .equals(existing.version)
                    .await?
                    .then_some(())
                    .ok_or_else(|| remote.name_taken())?;
                return adoption.map_or(Ok(()), Adoption::disable);
            }
            let deployment = adoption.map(|adoption| adoption.record.clone());
            let copy = staged.upload(self.limit(files)?, args.local.clone(), deployment).await?;
            original.map_or(Ok(()), |original| original.check_unchanged(files))?;
            adoption.map_or(Ok(()), Adoption::disable)?;
            remote
                .administer(AdminAction::Publish(Publication { copy, replaces: None }))
                .await
                .map(drop)
        };
        interruption::set_remainder("no local file was changed; run the command again");
        let result = unless_stopped(copying).await;
        staged.discard_if_failed(result).await
    }

    async fn report(
        &self,
        files: &LocalFiles,
        original: Option<&Original>,
        command: &str,
    ) -> Result<(), Failure> {
        self.remote.warn_about_space().await;
        let wal_space = self.wal_space(files);
        if self.limit(files)? < files.tree.used() + wal_space {
            warn(&format!(
                "the WAL of a database server can need {} beyond its data, and the server fails at the size limit; raise the limit with rqctl app resize",
                friendly_bytes(wal_space)
            ));
        } else if wal_space > 0 {
            self.context.say(&format!(
                "the size limit includes {} for the WAL of a database server",
                friendly_bytes(wal_space)
            ));
        }
        let (name, aside) =
            (&self.args.name, original.map(|original| original.aside.display().to_string()));
        let text = format!(
            "created {}\nOn each host, run: {command}",
            self.describe(files, original, "moved")?
        );
        self.context.done(&text, name, json!({ "name": name, "limit_bytes": self.limit(files)?, "used_bytes": files.tree.used(), "original": aside }))
    }
}

/// Renames the original Compose files, after a run that had moved their folder. Returns whether there were any.
async fn finish_retirement(
    context: &Context,
    args: &AppCreate,
    remote: &Remote<'_>,
) -> Result<bool, Failure> {
    if !args.compose || context.global.dry_run {
        return Ok(false);
    }
    let project = rollout::current(remote).await?.1.project;
    let origin = &project.invocation.origin;
    let beside = format!("{}{ASIDE}", origin.display());
    Ok(OriginalContainers::retire_files(&project, beside.as_ref())?
        || OriginalContainers::retire_files(&project, &origin.join(ASIDE))?)
}

/// Moves the remaining files aside, after a run that had created the application.
fn finish_move(context: &Context, name: &str, original: &Original) -> Result<(), Failure> {
    let aside = original.aside.display().to_string();
    if !context.agree(&format!("This moves the rest of the original to {aside}"), None, &[])? {
        return Ok(());
    }
    original.retire(name)?;
    let text = format!("{name} was already created; moved the rest of the original to {aside}");
    context.done(&text, name, json!({ "name": name, "original": aside }))
}

/// A directory without files, which belongs to this user.
fn empty() -> LocalFiles {
    let (mut files, now) =
        (LocalFiles::default(), catalog::now().as_nanosecond().try_into().unwrap_or_default());
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    files.tree.inodes.insert(
        ROOT,
        Inode {
            id: ROOT,
            mode: 0o040_755,
            uid,
            gid,
            links: 1,
            mtime: now,
            ctime: now,
            ..Inode::default()
        },
    );
    files
}

/// Such a process is no reason to refuse, because it is often the operator's shell.
fn warn_about_working_directories(original: &Original) {
    for process in processes_within(&original.path).take(WARNINGS_MAX) {
        warn(&format!(
            "the working directory of {process} is among these files; if that process is the application, stop it first"
        ));
    }
}

fn warn_about(files: &LocalFiles) {
    let links = files.outward_links.iter().map(|(link, target)| {
        format!(
            "{} links to {}, which is outside the directory and is not replicated",
            link.display(),
            target.display()
        )
    });
    let warnings: Vec<_> = links.chain(files.warnings.iter().cloned()).collect();
    warnings.iter().take(WARNINGS_MAX).for_each(|it| warn(it));
    if warnings.len() > WARNINGS_MAX {
        warn(&format!("{} more such warnings are omitted", warnings.len() - WARNINGS_MAX));
    }
    if !files.excluded.is_empty() {
        let mut names: Vec<_> =
            files.excluded.iter().take(WARNINGS_MAX).map(|it| it.display().to_string()).collect();
        if files.excluded.len() > WARNINGS_MAX {
            names.push(format!("and {} more", files.excluded.len() - WARNINGS_MAX));
        }
        warn(&format!(
            "--local excludes these paths, so the application must be able to start without their contents: {}",
            names.join(", ")
        ));
    }
    let sees_owners =
        geteuid().is_root() || files.tree.inodes.values().all(|it| it.uid == geteuid().as_raw());
    if !(files.tree.entries.is_empty() || sees_owners && cfg!(target_os = "linux")) {
        warn(
            "this user cannot see every process that may use the files; make sure that the application is stopped",
        );
    }
}
