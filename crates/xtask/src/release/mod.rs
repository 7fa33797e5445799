//! Builds the release artifacts: archives and their Homebrew formula, Debian and RPM packages,
//! container images, an SBOM and checksums.
//!
//! Every format contains the same three programs, linked as [`programs::Linkage`] describes. The
//! other files come from `bins/rqd/package/`, `man/` and `completions/`.

mod archive;
mod contents;
mod homebrew;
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
    let forms = choose_forms(&arguments.form)?;
    // The build takes long, so check its prerequisites first.
    for form in &forms {
        match form {
            Form::Archive => {}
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
        for processor in &processors {
            for form in &forms {
                programs::require_toolchain(*processor, programs::Linkage::of(*form))?;
            }
        }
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
                Form::Archive => archive::make(processor, &programs, &work, &directory)?,
                Form::Deb => packages::deb(processor, &programs, &work, &directory)?,
                Form::Rpm => packages::rpm(processor, &programs, &work, &directory)?,
                Form::Image => image::make(processor, &programs, &work, &directory)?,
            });
        }
    }
    files.extend(homebrew::formula(&directory, arguments.repository.as_deref())?);
    files.push(contents::list(&directory)?);
    files.push(checksums(&directory)?);
    for file in files {
        output::line(&file.display().to_string());
    }
    Ok(())
}

/// The requested formats, or all that this operating system can build.
fn choose_forms(requested: &[Form]) -> Result<Vec<Form>, Failure> {
    let mut forms = vec![Form::Archive];
    if cfg!(target_os = "linux") {
        forms.extend([Form::Deb, Form::Rpm, Form::Image]);
    }
    if !requested.iter().all(|form| forms.contains(form)) {
        return Err(Failure::program(
            "release",
            "packages and images need Linux; use --form archive",
        ));
    }
    forms.retain(|form| requested.is_empty() || requested.contains(form));
    Ok(forms)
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
