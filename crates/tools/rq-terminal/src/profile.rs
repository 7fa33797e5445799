//! Connection profiles. The user's are in `$XDG_CONFIG_HOME/rq/config.toml`; system-wide ones are in `rq/config.toml`
//! under the directories of `$XDG_CONFIG_DIRS`, or under `/etc/xdg`. Subdirectories of a system-wide `rq` may have such
//! files too; each applies to the users who can read it.

use std::{
    collections::BTreeMap,
    env, fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use toml_edit::{DocumentMut, Item, Table, TableLike, Value};

pub use crate::directories::folder;
use crate::{
    failure::{Exit, Failure},
    settings::Settings,
};

/// The name of the profile file in each directory.
const FILE: &str = "config.toml";

/// The profiles of one file, or of all files merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Profiles {
    /// The name of the profile in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    /// The profiles by name.
    pub profiles: BTreeMap<String, Settings>,
}

impl Profiles {
    /// Reads all files; any may be missing. The user's profile overrides a system-wide one with the same name.
    ///
    /// # Errors
    /// A file cannot be read or parsed.
    pub fn load() -> Result<Self, Failure> {
        let mut all = Self::own()?;
        for file in shared_folders().iter().flat_map(|folder| shared_files(folder)) {
            let Self { current, profiles } = Self::read(&file)?;
            all.current = all.current.or(current);
            for (name, settings) in profiles {
                all.profiles.entry(name).or_insert(settings);
            }
        }
        Ok(all)
    }

    /// Reads only the user's file, the one that [`Self::save`] replaces.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub fn own() -> Result<Self, Failure> {
        path().map_or_else(|| Ok(Self::default()), |path| Self::read(&path))
    }

    fn read(path: &Path) -> Result<Self, Failure> {
        let wrong = |reason: String| {
            Failure::new(Exit::Usage, format!("{}: {}", path.display(), reason.trim_end()))
        };
        match fs::read_to_string(path) {
            Ok(text) => toml::from_str(&text).map_err(|error| wrong(error.to_string())),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(wrong(error.to_string())),
        }
    }

    /// Atomically replaces the user's file, and makes it readable only by its owner.
    ///
    /// # Errors
    /// The file cannot be written; the old one is then unchanged.
    pub fn save(&self) -> Result<(), Failure> {
        let path = path().ok_or_else(|| {
            Failure::new(Exit::Usage, "no directory for profiles: set HOME or XDG_CONFIG_HOME")
        })?;
        let text = toml::to_string(self).expect("profiles contain only strings and lists");
        let text = edited(&rq_text::read_file(&path).unwrap_or_default(), &text);
        let folder = path.parent().expect("the path has a parent");
        let write = || {
            fs::create_dir_all(folder)?;
            let mut file = tempfile::NamedTempFile::new_in(folder)?;
            file.write_all(text.as_bytes())?;
            file.as_file().sync_all()?;
            file.persist(&path).map_err(|error| error.error)
        };
        write().map(drop).map_err(|error| {
            Failure::new(Exit::Failed, format!("cannot write {}: {error}", path.display()))
        })
    }

    /// Returns a profile's settings, with the profile name filled in and an `rq://` URL expanded.
    ///
    /// # Errors
    /// No profile has this name.
    pub fn settings(&self, name: &str) -> Result<Settings, Failure> {
        Settings { profile: Some(name.to_owned()), ..self.get(name)?.clone() }.expand_url()
    }

    /// Returns a profile as it is stored.
    ///
    /// # Errors
    /// No profile has this name.
    pub fn get(&self, name: &str) -> Result<&Settings, Failure> {
        self.profiles.get(name).ok_or_else(|| {
            let known: Vec<_> = self.profiles.keys().map(String::as_str).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            let advice = sudo_advice().map(|advice| format!("; {advice}")).unwrap_or_default();
            Failure::new(
                Exit::NotFound,
                format!("unknown profile {name:?}; available: {known}{advice}"),
            )
        })
    }
}

impl Settings {
    /// Resolves the effective settings. In order of precedence: flags, the named profile, the environment, the current
    /// profile. The current profile is ignored if hosts are given, so that its password is never sent to another host.
    ///
    /// # Errors
    /// The profiles cannot be read, or the named one does not exist.
    pub fn resolve(flags: &Self, profile: Option<&str>) -> Result<Self, Failure> {
        let settings = flags.clone().expand_url()?;
        if let Some(name) = profile {
            return settings
                .or(Profiles::load()?.settings(name)?)
                .or(Self::from_environment()?)
                .expand_url();
        }
        let settings = settings.or(Self::from_environment()?).expand_url()?;
        if !settings.hosts.is_empty() {
            return Ok(settings);
        }
        let profiles = Profiles::load()?;
        match &profiles.current {
            Some(name) => Ok(settings.or(profiles.settings(name)?)),
            None => Ok(settings),
        }
    }
}

/// Returns the profile name in `RQ_PROFILE`. It is ignored if the command line gives a host that is not in that
/// profile, so that its password is never sent to another host.
///
/// # Errors
/// The profiles cannot be read, or the named one does not exist.
pub fn from_environment(flags: &Settings) -> Result<Option<String>, Failure> {
    let Some(name) = env::var("RQ_PROFILE").ok().filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    let (profile, mut flags) = (Profiles::load()?.settings(&name)?, flags.clone().expand_url()?);
    flags.tls = flags.tls.or(profile.tls);
    let known: Vec<_> =
        profile.hosts.iter().filter_map(|host| Some(profile.address(host).ok()?.0)).collect();
    let is_known = |host: &String| flags.address(host).is_ok_and(|(host, _)| known.contains(&host));
    Ok(flags.hosts.iter().all(is_known).then_some(name))
}

/// The advice for a user without a profile, if this machine has a system-wide profile that the user cannot read.
pub fn sudo_advice() -> Option<String> {
    let is_denied = |file: &PathBuf| {
        fs::File::open(file)
            .is_err_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied)
    };
    let file = shared_folders().iter().flat_map(|folder| service_files(folder)).find(is_denied)?;
    Some(format!("root has a profile in {}, so use sudo", file.display()))
}

fn path() -> Option<PathBuf> {
    Some(folder()?.join(FILE))
}

/// The system-wide configuration directories, highest precedence first.
fn shared_folders() -> Vec<PathBuf> {
    let folders = env::var_os("XDG_CONFIG_DIRS").filter(|folders| !folders.is_empty());
    let folders = folders.unwrap_or_else(|| "/etc/xdg".into());
    env::split_paths(&folders).map(|folder| folder.join("rq")).collect()
}

/// The profile files that the subdirectories of a system-wide directory may have.
fn service_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries.map(|entry| entry.path().join(FILE)).collect();
    files.sort();
    files
}

/// The file of a system-wide directory, followed by the readable files of its subdirectories.
fn shared_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = service_files(folder);
    files.retain(|file| fs::File::open(file).is_ok());
    files.insert(0, folder.join(FILE));
    files
}

/// Edits the document `old` so that it has the values of `new`, and keeps its comments and layout.
fn edited(old: &str, new: &str) -> String {
    // The comments at the top describe the file, so they outlive the item that follows them.
    let is_comment = |line: &&str| line.trim().is_empty() || line.trim_start().starts_with('#');
    let heading: String = old.split_inclusive('\n').take_while(is_comment).collect();
    let mut document: DocumentMut = old[heading.len()..].parse().unwrap_or_default();

    let new: DocumentMut = new.parse().expect("serialized profiles are valid TOML");
    update(document.as_table_mut(), new.as_table());
    let line_end = if heading.is_empty() || heading.ends_with('\n') { "" } else { "\n" };
    format!("{heading}{line_end}{document}")
}

/// Gives `table` the keys and values of `new`. An unchanged value keeps its text.
fn update(table: &mut dyn TableLike, new: &Table) {
    let keys: Vec<_> = table.iter().map(|(key, _)| key.to_owned()).collect();
    for key in keys.iter().filter(|key| !new.contains_key(key)) {
        table.remove(key);
    }

    let parsed = |value: &Value| value.clone().decorated("", "").to_string().parse::<toml::Value>();
    for (key, item) in new {
        match (table.get_mut(key), item) {
            (Some(old), Item::Table(new)) if old.is_table_like() => {
                update(old.as_table_like_mut().expect("the item is a table"), new);
            }
            (Some(Item::Value(old)), Item::Value(new)) => {
                if parsed(old) != parsed(new) {
                    let comments = old.decor().clone();
                    *old = new.clone();
                    *old.decor_mut() = comments;
                }
            }
            (_, Item::Table(new)) => {
                // A clone would keep its position in the other document.
                let mut added = Table::new();
                added.set_implicit(new.is_implicit());
                update(&mut added, new);
                table.insert(key, Item::Table(added));
            }
            _ => drop(table.insert(key, item.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_keeps_the_comments_of_the_remaining_items() {
        let old = "# mine\n[p.a] # first\n# who\nuser = 'a#b' # old\nhosts = [\n 'x', # near\n]\n\n# gone\n[p.b]\nuser = 'b'\n# end\n";
        let new = "[p.a]\nhosts = [\"x\"]\nuser = \"c\"\n\n[p.c]\nuser = \"b\"\n";
        let expected = "# mine\n[p.a] # first\n# who\nuser = \"c\" # old\nhosts = [\n 'x', # near\n]\n\n[p.c]\nuser = \"b\"\n# end\n";
        assert_eq!(edited(old, new), expected);
    }

    #[test]
    fn an_edit_gives_the_new_values_whatever_the_old_layout() {
        let new = "current = \"b\"\n[p.a]\nuser = \"x\"\n[p.b]\nhosts = [\"h\"]\n[p.empty]\n";
        for old in
            ["", "# only", "p = { a = { user = 'y' } }", "p.a.user = 'y'", "[p]\r\nz = {}\r\n"]
        {
            let text = edited(old, new);
            assert_eq!(text.parse::<toml::Table>(), new.parse(), "{text}");
        }
    }
}
