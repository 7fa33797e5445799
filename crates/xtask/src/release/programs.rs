//! Builds the programs for an architecture, linked as each package format needs them.

use std::{
    env::consts::ARCH,
    path::{Path, PathBuf},
    process::Command,
};

use rq_tests::binaries::{cargo, workspace_root};

use super::tool;
use crate::{
    cli::{Form, Processor},
    failure::Failure,
};

/// How the programs are linked with the C library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Linkage {
    DynamicGlibc,
    StaticMusl,
    Macos,
}

impl Linkage {
    /// Even a static glibc loads the name service modules that `/etc/nsswitch.conf` lists, and can crash in those of
    /// another version. Extensions need dynamic linking.
    pub(crate) fn of(form: Form) -> Self {
        match form {
            Form::Archive if cfg!(target_os = "macos") => Self::Macos,
            Form::Archive => Self::StaticMusl,
            Form::Deb | Form::Rpm | Form::Image => Self::DynamicGlibc,
        }
    }
}

/// Fails with installation advice if a C compiler or Rust's standard library is missing.
pub(crate) fn require_toolchain(processor: Processor, linkage: Linkage) -> Result<(), Failure> {
    const ALTERNATIVE: &str = "or build less with --processor and --form";
    if let Some(compiler) = cross_compiler(processor) {
        let machine = processor.machine().replace('_', "-");
        tool::require(&compiler, &format!("gcc-{machine}-linux-gnu; {ALTERNATIVE}"))?;
    }
    if linkage == Linkage::StaticMusl {
        let name = processor.name();
        let foreign = if processor.machine() == ARCH {
            String::new()
        } else {
            format!(":{name}, after dpkg --add-architecture {name} and apt update")
        };
        tool::require(&musl_compiler(processor), &format!("musl-dev{foreign}; {ALTERNATIVE}"))?;
    }
    let target = target(processor, linkage);
    let library =
        tool::run(Command::new("rustc").args(["--print", "target-libdir", "--target", &target]))?;
    if !Path::new(library.trim()).exists() {
        let reason = format!("a Rust target is missing: rustup target add {target}; {ALTERNATIVE}");
        return Err(Failure::program("release", reason));
    }
    Ok(())
}

/// The name of the cross compiler, if one is needed. Apple's compiler serves both architectures.
fn cross_compiler(processor: Processor) -> Option<String> {
    let machine = processor.machine();
    (cfg!(target_os = "linux") && machine != ARCH).then(|| format!("{machine}-linux-gnu-gcc"))
}

fn musl_compiler(processor: Processor) -> String {
    format!("{}-linux-musl-gcc", processor.machine())
}

fn target(processor: Processor, linkage: Linkage) -> String {
    let system = match linkage {
        Linkage::DynamicGlibc => "unknown-linux-gnu",
        Linkage::StaticMusl => "unknown-linux-musl",
        Linkage::Macos => "apple-darwin",
    };
    format!("{}-{system}", processor.machine())
}

/// Builds all programs, and returns the directory they are in.
pub(crate) fn build(processor: Processor, linkage: Linkage) -> Result<PathBuf, Failure> {
    // Each linkage has its own directory, so that neither build replaces the other.
    let (directory, flags) = match linkage {
        Linkage::DynamicGlibc | Linkage::Macos => ("target", "-C target-feature=-crt-static"),
        Linkage::StaticMusl => ("target/static", "-C target-feature=+crt-static"),
    };
    let directory = workspace_root().join(directory);
    let target = target(processor, linkage);
    let commit =
        tool::run(Command::new("git").args(["rev-parse", "HEAD"]).current_dir(workspace_root()))?;
    let mut cargo = cargo();
    cargo.args(["build", "--locked", "--profile", "dist", "--target", &target]);
    cargo.env("CARGO_TARGET_DIR", &directory);
    cargo.env("RQ_COMMIT", commit.trim()).env("RUSTFLAGS", flags);
    if linkage == Linkage::StaticMusl {
        cargo.env(format!("CC_{}", target.replace('-', "_")), musl_compiler(processor));
    }
    if let Some(compiler) = cross_compiler(processor) {
        let name = target.to_uppercase().replace('-', "_");
        cargo.env(format!("CARGO_TARGET_{name}_LINKER"), compiler);
    }
    tool::run(&mut cargo)?;
    Ok(directory.join(target).join("dist"))
}
