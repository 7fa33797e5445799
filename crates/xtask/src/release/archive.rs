//! A `.tar.gz` archive with `bin/` and `share/`, which can be unpacked into any prefix.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};
use tar::{Builder, HeaderMode};

use super::{VERSION, packages};
use crate::{cli::Processor, failure::Failure};

/// The name of the archive for `linux` or `macos`.
pub(crate) fn file_name(system: &str, processor: Processor) -> String {
    format!("rq-{VERSION}-{system}-{}.tar.gz", processor.name())
}

/// Makes the archive for this machine's operating system.
pub(crate) fn make(
    processor: Processor,
    programs: &Path,
    work: &Path,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    packages::stage_prefix(programs, work, packages::ZSH)?;
    let name = file_name(std::env::consts::OS, processor);
    let path = directory.join(&name);
    let compress = || {
        let mut tar = Builder::new(GzEncoder::new(File::create(&path)?, Compression::default()));
        tar.mode(HeaderMode::Deterministic);
        append_files(&mut tar, work, Path::new(name.trim_end_matches(".tar.gz")))?;
        tar.into_inner()?.finish()
    };
    compress().map_err(Failure::system(format!("writing {}", path.display())))?;
    Ok(path)
}

/// Appends the files below `source` in a fixed order. Directories get no entries, so unpacking does
/// not change the owner or mode of an existing one, such as `/usr/local/bin`.
fn append_files(tar: &mut Builder<GzEncoder<File>>, source: &Path, name: &Path) -> io::Result<()> {
    if !source.is_dir() {
        return tar.append_path_with_name(source, name);
    }
    let mut entries = fs::read_dir(source)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        append_files(tar, &entry.path(), &name.join(entry.file_name()))?;
    }
    Ok(())
}
