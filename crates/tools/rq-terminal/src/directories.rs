//! The directory of the user's configuration files.

use std::{env, path::PathBuf};

/// Returns the user's configuration directory: `$XDG_CONFIG_HOME/rq` or `~/.config/rq`.
pub fn folder() -> Option<PathBuf> {
    let folder = |name| env::var_os(name).filter(|folder| !folder.is_empty()).map(PathBuf::from);
    let config = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")));
    Some(config?.join("rq"))
}
