//! `app`: creates, resizes, exports, restores and removes the directories of applications.
//!
//! A `tree` of files comes from a `local` directory, or is `stored` in a backup. `upload` copies a tree into the cluster,
//! and `export` writes one to local files. `adoption`, `imports`, `rollout` and `leaving` add what a Compose project needs.

mod adoption;
mod create;
mod deploy;
mod export;
mod imports;
mod leaving;
pub(crate) mod list;
mod local;
mod omissions;
mod original;
mod patterns;
mod remote;
mod restore;
mod rollout;
mod stored;
mod suspension;
mod tar_writer;
mod tree;
mod upload;
mod wal_space;

use std::{cmp::Reverse, collections::BTreeMap};

use rq_api::status::friendly_bytes;
use rq_command::Context;
use rq_mount_protocol::directory::{AdminAction, FileType};
use rq_terminal::{failure::Failure, terminal::Danger};
use serde_json::json;

pub(super) use self::patterns::{describe_patterns, local_patterns};
use self::remote::Remote;
use crate::cli::AppData;

/// How many paths [`largest_paths`] returns.
const LARGEST_PATHS: usize = 10;

/// Runs a subcommand of `app`.
pub(crate) async fn run(context: &Context, command: &AppData) -> Result<(), Failure> {
    match command {
        AppData::Create(args) => Box::pin(create::create(context, args)).await,
        AppData::Deploy(args) => Box::pin(deploy::deploy(context, args)).await,
        AppData::Resize { name, size } => resize(context, name, *size).await,
        AppData::SetLocal { name, patterns, .. } => {
            patterns::set_local(context, name, patterns).await
        }
        AppData::Export { source, to } => Box::pin(export::export(context, source, to)).await,
        AppData::Restore { source, other } => {
            Box::pin(restore::restore(context, source, other.as_deref())).await
        }
        AppData::Remove { name } => remove(context, name).await,
    }
}

async fn resize(context: &Context, name: &str, size: u64) -> Result<(), Failure> {
    let remote = Remote::new(context, name)?;
    let before = remote.existing().await?.space.limit;
    let change = format!(
        "the size limit of {name} from {} to {}",
        friendly_bytes(before),
        friendly_bytes(size)
    );
    if !context.agree(&format!("This changes {change}"), None, &remote.requests())? {
        return Ok(());
    }
    remote.administer(AdminAction::Resize(size)).await?;
    remote.warn_about_space().await;
    let undo = context.command(&["app", "resize", name, &before.to_string()]);
    context.changed(
        &format!("changed {change}"),
        name,
        json!({ "name": name, "limit_bytes": size }),
        &undo,
    )
}

async fn remove(context: &Context, name: &str) -> Result<(), Failure> {
    let remote = Remote::new(context, name)?;
    let current = remote.existing().await?;
    let stop = current
        .active_host
        .map(|host| format!(", and stops the application on {host}"))
        .unwrap_or_default();
    let change = format!(
        "This deletes all files of {name} ({}){stop}. Only a backup or the archive can bring them back",
        friendly_bytes(current.space.used)
    );
    if !context.agree(&change, Some(&Danger::Severe(name.to_owned())), &remote.requests())? {
        return Ok(());
    }
    if !stop.is_empty() {
        remote.stop_application().await?;
    }
    remote.administer(AdminAction::Remove(current.id)).await?;
    let text = format!(
        "{name} was removed; to reuse its mount points, run chattr -i and chmod u+w on them"
    );
    context.done(&text, name, json!({ "name": name, "removed": true }))
}

/// The largest paths in the first two levels of a directory, with their sizes. A subdirectory ends with a slash.
pub(crate) async fn largest_paths(
    context: &Context,
    name: &str,
) -> Result<Vec<(String, u64)>, Failure> {
    let remote = Remote::new(context, name)?;
    let tree = remote.tree(remote.existing().await?.version).await?;
    let mut sizes = BTreeMap::<String, u64>::new();
    for (path, inode) in tree.walk().filter(|it| it.1.file_type() == Some(FileType::Regular)) {
        let mut prefix = String::new();
        for part in path.to_string_lossy().split_inclusive('/').take(2) {
            prefix.push_str(part);
            *sizes.entry(prefix.clone()).or_default() += inode.size;
        }
    }
    let mut paths = Vec::from_iter(sizes);
    paths.sort_by_key(|it| Reverse(it.1));
    paths.truncate(LARGEST_PATHS);
    Ok(paths)
}
