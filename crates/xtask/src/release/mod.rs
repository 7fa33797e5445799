//! Builds the release artifacts: Debian and RPM packages, container images, an SBOM and checksums.
//!
//! Every format contains the same three programs: linked dynamically in the packages, and statically in the image. The
//! other files come from `bins/rqd/package/`, `man/` and `completions/`.

mod contents;
mod image;
mod packages;
mod programs;
mod tool;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use rq_tests::binaries::workspace_root;

use crate::{
    cli::{Form, Processor, ReleaseArguments},
    failure::Failure,
    output,
};

/// The version of everything in the workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The programs that are published.
const PROGRAMS: [&str; 3] = ["rqd", "rqctl", "rqsh"];

impl Processor {
    /// The architecture's name in Debian and container images.
    fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    /// The architecture's name in compilers, the kernel and RPM.
    fn machine(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64",
            Self::Arm64 => "aarch64",
        }
    }
}

/// Builds the requested artifacts, and prints the path of each.
pub(crate) fn run(arguments: &ReleaseArguments) -> Result<(), Failure> {
    let processors =
        arguments.processor.map_or(vec![Processor::Amd64, Processor::Arm64], |one| vec![one]);
    let forms = arguments.form.map_or(vec![Form::Deb, Form::Rpm, Form::Image], |one| vec![one]);
    // The build takes long, so check its prerequisites first.
    for form in &forms {
        match form {
            Form::Deb => {
                tool::require("dpkg-deb", "dpkg")?;
                tool::require("readelf", "binutils")?;
            }
            Form::Rpm => tool::require("rpmbuild", "rpm")?,
            Form::Image => tool::require("apt-get", "apt")?,
        }
    }
    if forms != [Form::Image] {
        tool::require("lowdown", "lowdown")?;
    }
    if arguments.programs.is_none() {
        processors.iter().try_for_each(|processor| programs::require_compiler(*processor))?;
    }
    let directory =
        arguments.directory.clone().unwrap_or_else(|| workspace_root().join("target/packages"));
    fs::create_dir_all(&directory).map_err(Failure::system(directory.display().to_string()))?;
    let directory =
        fs::canonicalize(&directory).map_err(Failure::system(directory.display().to_string()))?;
    let work = tempfile::tempdir().map_err(Failure::system("making a directory to work in"))?;
    let mut files = Vec::new();
    for processor in processors {
        for form in &forms {
            let programs = match &arguments.programs {
                Some(programs) => programs.clone(),
                None => programs::build(processor, programs::Linkage::of(*form))?,
            };
            let work = work.path().join(format!("{}-{form:?}", processor.name()));
            output::note(&format!("{form:?} for {}", processor.name()));
            files.push(match form {
                Form::Deb => packages::deb(processor, &programs, &work, &directory)?,
                Form::Rpm => packages::rpm(processor, &programs, &work, &directory)?,
                Form::Image => image::make(processor, &programs, &work, &directory)?,
            });
        }
    }
    files.push(contents::list(&directory)?);
    files.push(checksums(&directory)?);
    for file in files {
        output::line(&file.display().to_string());
    }
    Ok(())
}

/// Writes `SHA256SUMS` for all artifacts in the directory, including any copied from another machine.
fn checksums(directory: &Path) -> Result<PathBuf, Failure> {
    let failed = || Failure::system(directory.display().to_string());
    let mut lines = Vec::new();
    for entry in fs::read_dir(directory).map_err(failed())? {
        let path = entry.map_err(failed())?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("rq") {
            lines.push(format!("{}  {name}\n", sha256(&read(&path)?)));
        }
    }
    let path = directory.join("SHA256SUMS");
    write(&path, lines.concat())?;
    Ok(path)
}

fn sha256(bytes: &[u8]) -> String {
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes);
    digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    fs::read(path).map_err(Failure::system(format!("reading {}", path.display())))
}

fn write(path: &Path, bytes: impl AsRef<[u8]>) -> Result<(), Failure> {
    fs::write(path, bytes).map_err(Failure::system(format!("writing {}", path.display())))
}
