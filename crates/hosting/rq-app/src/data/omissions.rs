//! Refuses an `app create` without `--compose` that would leave data of the application behind.

use std::{fs, path::Path};

use rq_terminal::failure::{Exit, Failure};
use rq_text::command_line;

use super::local::{LocalFiles, refusal};
use crate::cli::AppCreate;

/// Every host has its own version of these paths, and of everything below them.
const SYSTEM_TREES: &str = "/proc /sys /dev/fd /dev/stdout /dev/stderr /bin /sbin /lib /lib64 /usr/bin /usr/sbin \
    /usr/lib /usr/lib64 /usr/libexec /usr/share /usr/local/bin /usr/local/lib /nix/store /run/systemd /etc/ssl/certs \
    /etc/hostname /etc/hosts /etc/localtime /etc/resolv.conf /etc/timezone";

/// Fails unless the user has decided about a Compose file in `root`, and about each link to data
/// outside it. Removes the links that need no warning from `files`.
pub(super) fn refuse_undecided(
    args: &AppCreate,
    root: &Path,
    files: &mut LocalFiles,
) -> Result<(), Failure> {
    if let Some(name) = rq_compose::default_files(root).first()
        && !args.no_compose
    {
        let choice = "this is a Compose project, whose volumes and images are not among these files. \
                      To replicate them too, add --compose. To copy only the files, add --no-compose";
        return Err(refusal(&root.join(name), choice));
    }

    // A value may name the link, its target, or a directory above the target.
    let mut kept = Vec::new();
    for value in &args.keep_on_host {
        let paths = [root.join(value), value.into()].into_iter().flat_map(fs::canonicalize);
        let leads_to = |path: &Path| files.outward_links.iter().any(|it| it.1.starts_with(path));
        let Some(path) = paths.into_iter().find(|path| leads_to(path)) else {
            let message = format!(
                "--keep-on-host {value} is not the target of a symbolic link; volumes and bound paths need --compose"
            );
            return Err(Failure::new(Exit::Usage, message));
        };
        kept.push(path);
    }
    files.outward_links.retain(|(link, target)| {
        !kept.iter().any(|path| target.starts_with(path))
            && !is_system_path(target)
            && !link.read_link().is_ok_and(|written| is_system_path(&written))
    });

    let mut refusals = Vec::new();
    for (link, target) in files.outward_links.iter().filter(|(_, target)| has_data(target)) {
        refusals.push(format!(
            "{} links to data outside the directory, which would be neither replicated nor backed up. \
             Replace the link with that data, or provide the data on each host and add {}",
            link.display(),
            command_line(&["--keep-on-host", &target.to_string_lossy()])
        ));
    }
    if refusals.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Refused, refusals.join("\n"))) }
}

fn is_system_path(path: &Path) -> bool {
    SYSTEM_TREES.split(' ').any(|tree| path.starts_with(tree))
}

/// Whether a path is a regular file, or a directory that is not known to be empty.
fn has_data(path: &Path) -> bool {
    let is_empty = || fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
    path.is_file() || (path.is_dir() && !is_empty())
}
