//! Places the paths of the host that containers bind.

use std::{
    fs::File,
    io::Read as _,
    path::{Component, Path, PathBuf},
};

use serde_json::{Value, json};

use super::{Place, Planner, Source, Usage, volumes::local_device};
use crate::{
    layout::{is_in_data_directories, within_data},
    model::{items, path, text},
    project::relocate,
};

/// Holds the replicated paths from outside the folder, each under its original path.
const PATHS: &str = "./.rq/paths";
/// Why a socket, a device or one of the following paths stays on the host.
pub(super) const SYSTEM: &str = "part of the system";
/// These paths belong to the host, with everything below them.
const SYSTEM_TREES: &str = "/proc /sys /dev /run /var/run /boot /bin /sbin /lib /lib64 /usr/bin /usr/sbin /usr/lib /usr/lib64 \
    /usr/local/bin /usr/share/zoneinfo /usr/share/fonts /etc/ssl/certs /tmp/.X11-unix /var/log/journal /var/lib/docker/containers";
/// These paths belong to the host, but an application may keep its data below them.
const SYSTEM_PATHS: &str = "/ /etc /home /media /mnt /tmp /usr /usr/src /var /var/lib /var/log /var/tmp /var/lib/docker \
    /var/lib/docker/volumes /etc/group /etc/hostname /etc/hosts /etc/localtime /etc/machine-id /etc/os-release /etc/passwd \
    /etc/resolv.conf /etc/shadow /etc/timezone /var/lib/rq-compose";

/// What the planner must know about a path.
pub struct PathFacts {
    /// The path without symbolic links.
    pub resolved: PathBuf,
    /// What is there.
    pub kind: PathKind,
}

/// The kinds of files that the planner tells apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PathKind {
    /// A directory, another regular file, or nothing.
    Ordinary,
    /// A SQLite database.
    Database,
    /// A socket, a device or a named pipe.
    Special,
}

/// Examines a path on this host. The folder is now in `directory`, but paths within it are expressed below `origin`.
pub fn examine(path: &Path, origin: &Path, directory: &Path) -> PathFacts {
    const LINKS_MAX: usize = 40;
    let (mut pending, mut resolved, mut links) = (path.to_owned(), PathBuf::new(), 0);
    // Unlike `canonicalize`, this follows a link whose target only another host has.
    while let Some(component) = pending.components().next() {
        if component == Component::ParentDir {
            resolved.pop();
        } else if component != Component::CurDir {
            resolved.push(component);
        }
        pending = pending.components().skip(1).collect();
        if let Ok(target) = relocate(&resolved, origin, directory).read_link()
            && links < LINKS_MAX
        {
            resolved.pop();
            (pending, links) = (target.join(pending), links + 1);
        }
    }
    let (actual, mut header) = (relocate(&resolved, origin, directory), [0; 16]);
    let kind = match actual.metadata() {
        Ok(metadata) if metadata.is_file() && !is_system_path(&actual) => {
            drop(File::open(&actual).and_then(|mut file| file.read_exact(&mut header)));
            let is_named_so =
                ["sqlite", "sqlite3"].map(|name| Some(name.as_ref())).contains(&actual.extension());
            if is_named_so || header == *b"SQLite format 3\0" {
                PathKind::Database
            } else {
                PathKind::Ordinary
            }
        }
        Ok(metadata) if !metadata.is_dir() => PathKind::Special,
        _ => PathKind::Ordinary,
    };
    PathFacts { resolved: relocate(&resolved, directory, origin), kind }
}

pub(crate) fn is_system_path(path: &Path) -> bool {
    SYSTEM_TREES.split(' ').any(|tree| path.starts_with(tree))
        || SYSTEM_PATHS.split(' ').any(|system| path == Path::new(system))
}

fn replicated_place(path: &Path) -> PathBuf {
    relocate(path, Path::new("/"), Path::new(PATHS))
}

impl Planner<'_> {
    pub(super) fn resolve(&mut self, source: &Path) -> PathFacts {
        let history = &mut self.plan.history;
        let known = history.links.iter().rfind(|(link, _)| source.starts_with(link));
        if let Some(resolved) = known
            .map(|(link, target)| relocate(source, link, target))
            .filter(|path| history.replicates(&Source::Path(path.clone())))
        {
            let current = self.project.invocation.origin.join(replicated_place(&resolved));
            return PathFacts { kind: (self.examine)(&current).kind, resolved };
        }
        let facts = (self.examine)(source);
        if !source.starts_with(&self.project.invocation.origin) {
            history.links.insert(source.to_owned(), facts.resolved.clone());
        }
        facts
    }

    /// The path of the host that a mount binds, directly or through a volume.
    fn bound_path(&self, mount: &Value) -> Option<PathBuf> {
        match text(&mount["type"]) {
            "bind" => Some(path(&mount["source"]).to_owned()),
            "volume" => local_device(&self.project.model["volumes"][text(&mount["source"])])
                .map(Path::to_owned),
            _ => None,
        }
    }

    /// Why a path outside the folder stays on the host, even if a service writes to it.
    fn reason_for_host(&self, source: &Path, facts: &PathFacts) -> Option<&'static str> {
        if self.plan.history.keeps(&facts.resolved) {
            let is_shared = self.shared.iter().any(|shared| facts.resolved.starts_with(shared));
            Some(if is_shared { "shared propagation" } else { "--keep-on-host" })
        } else if facts.kind == PathKind::Special
            || is_system_path(source)
            || is_system_path(&facts.resolved)
        {
            Some(SYSTEM)
        } else if is_in_data_directories(&facts.resolved) {
            Some("mounted by rq")
        } else {
            None
        }
    }

    /// Rejects a bind of a link from the folder to a volume, because any container that writes the folder can make one.
    pub(super) fn reject_links_to_data(&self) -> Result<(), String> {
        let origin = &self.project.invocation.origin;
        let is_data = |path: &Path| {
            is_in_data_directories(path)
                || path.strip_prefix(origin).ok().and_then(within_data).is_some()
        };
        let mounts = self.project.services().flat_map(|(_, service)| items(&service["volumes"]));
        let link = mounts.filter_map(|mount| self.bound_path(mount)).find(|source| {
            source.starts_with(origin)
                && !is_data(source)
                && is_data(&(self.examine)(source).resolved)
        });
        let Some(link) = link else { return Ok(()) };
        Err(format!(
            "{} leads to the replicated volumes or paths; remove that symbolic link, and mount the volume or path itself if the service needs it",
            link.display()
        ))
    }

    /// Keeps the paths through which a container hands its own mounts to the host, as rclone and mergerfs do.
    pub(super) fn keep_shared_binds(&mut self) -> Result<(), String> {
        let project = self.project;
        let mounts = project.services().flat_map(|(_, service)| items(&service["volumes"]));
        for mount in mounts
            .filter(|mount| ["shared", "rshared"].contains(&text(&mount["bind"]["propagation"])))
        {
            let source = path(&mount["source"]);
            let resolved = self.resolve(source).resolved;
            if resolved.starts_with(&project.invocation.origin) {
                return Err(format!(
                    "{} is bound with shared propagation, but a mount in the folder cannot be replicated; bind a path outside the folder",
                    source.display()
                ));
            }
            let history = &mut self.plan.history;
            // The original of a path that is replicated already is outdated.
            let is_replicated = history.paths.iter().any(|root| root.starts_with(&resolved))
                || history.replicates(&Source::Path(resolved.clone()));
            if !is_replicated && !is_system_path(source) && !is_system_path(&resolved) {
                history.kept.insert(resolved.display().to_string());
                self.shared.push(resolved);
            }
        }
        Ok(())
    }

    /// Adds the writable paths outside the folder to the replicated ones.
    pub(super) fn choose_replicated_paths(&mut self) -> Result<(), String> {
        let (project, mut chosen) = (self.project, Vec::new());
        let origin = &project.invocation.origin;
        for (name, service) in project.services() {
            for mount in items(&service["volumes"]).filter(|mount| mount["read_only"] != true) {
                let Some(source) = self.bound_path(mount) else { continue };
                let (facts, shown) = (self.resolve(&source), source.display());
                let is_inside = facts.resolved.starts_with(origin);
                if facts.resolved.to_str().is_none() {
                    return Err(format!(
                        "{shown} leads to a path that is not valid UTF-8; rename that path"
                    ));
                } else if !is_inside && self.reason_for_host(&source, &facts).is_some() {
                    continue;
                } else if facts.kind == PathKind::Database {
                    return Err(format!(
                        "the service {name} binds the SQLite database {shown} as a single file, so its WAL or journal would stay in the container; bind the directory that contains the database"
                    ));
                } else if !is_inside && origin.starts_with(&facts.resolved) {
                    return Err(format!(
                        "the service {name} writes to {shown}, which contains the project's folder; use --keep-on-host {}, or bind less",
                        rq_text::command_line(&[source.to_string_lossy()])
                    ));
                }
                chosen.extend((!is_inside).then_some(facts.resolved));
            }
        }
        self.plan.history.paths.extend(chosen);
        Ok(())
    }

    /// Records the use of a path. Returns the path to bind instead, unless the source stays as it is.
    pub(super) fn place_path(&mut self, source: &Path, usage: Usage) -> Option<PathBuf> {
        let (facts, project) = (self.resolve(source), self.project);
        let (origin, resolved) = (&project.invocation.origin, &facts.resolved);
        if resolved.starts_with(origin) {
            return Some(relocate(resolved, origin, Path::new(".")));
        }
        self.unmatched.retain(|kept| !resolved.starts_with(kept));
        let reason = self.reason_for_host(source, &facts);
        // The order of the set puts the outermost path first.
        let root = self.plan.history.paths.iter().find(|root| resolved.starts_with(root)).cloned();
        if let Some(root) = root.filter(|_| reason.is_none()) {
            let place = Place::Replicated(replicated_place(&root));
            self.record(Source::Path(root), place, usage);
            return Some(replicated_place(resolved));
        }
        // A container could change a link within the folder, so the target is bound directly.
        let target =
            source.starts_with(origin).then(|| PathBuf::from(&*resolved.to_string_lossy()));
        let place = Place::Host(reason.unwrap_or("read-only").to_owned());
        // A reboot empties these trees, and Docker creates a missing directory.
        let is_transient = facts.kind == PathKind::Ordinary
            && ["/run", "/dev/shm"].iter().any(|tree| resolved.starts_with(tree));
        // A data directory, which a backup service may bind, exists only on the active host.
        let is_provided = is_transient || is_in_data_directories(resolved);
        let usage = Usage { is_active: usage.is_active && !is_provided, ..usage };
        self.record(Source::Path(target.clone().unwrap_or(source.to_owned())), place, usage);
        target
    }

    /// The additional mounts for a directory of which only a part is replicated.
    pub(super) fn nested_mounts(&mut self, mount: &Value, usage: Usage) -> Vec<Value> {
        let Some(source) = self.bound_path(mount).filter(|source| !is_system_path(source)) else {
            return Vec::new();
        };
        let (outer, history) = (self.resolve(&source).resolved, self.plan.history.clone());
        let mut mounts = Vec::new();
        for inner in history.kept_paths().chain(history.paths.iter().map(PathBuf::as_path)) {
            let is_replicated = |path: &Path| history.replicates(&Source::Path(path.to_owned()));
            let is_boundary = inner.parent().is_some_and(|parent| {
                parent.starts_with(&outer) && is_replicated(parent) != is_replicated(inner)
            });
            if !is_boundary {
                continue;
            }
            if is_replicated(inner) && !usage.is_writable {
                // Docker cannot create a mount point within a read-only mount.
                self.record(
                    Source::Path(inner.to_owned()),
                    Place::Host("only as a mount point".to_owned()),
                    usage,
                );
            }
            mounts.push(json!({
                "type": "bind",
                "source": self.place_path(inner, usage).unwrap_or(inner.to_owned()),
                "target": relocate(inner, &outer, path(&mount["target"])),
                "read_only": !usage.is_writable,
            }));
        }
        mounts
    }
}
