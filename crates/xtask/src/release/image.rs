//! A container image, written as an OCI archive without a container engine.
//!
//! Besides the programs, it contains what rqlite's Helm chart expects: a shell, a few commands, and the entry point
//! under rqlite's name. The shell (busybox), the C library, the CA certificates and the time
//! zones come from Debian packages.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use rq_tests::binaries::workspace_root;
use serde_json::{Value, json};

use super::{PROGRAMS, VERSION, packages::copy, read, sha256, tool, write};
use crate::{cli::Processor, failure::Failure};

/// The Debian packages from which files are taken.
const FROM_DEBIAN: [&str; 4] = ["busybox-static", "ca-certificates", "libc6", "tzdata"];

/// The package of GCC's runtime library, whose license is in a package with a versioned name.
const GCC_RUNTIME: &str = "libgcc-s1";

/// The libraries that the programs need, and the parts of glibc that older extensions link by name.
const LIBRARIES: [&str; 6] =
    ["libc.so.6", "libm.so.6", "libgcc_s.so.1", "libdl.so.2", "libpthread.so.0", "librt.so.1"];

/// The licenses of the programs, busybox, the certificates, glibc and GCC's runtime library.
const LICENSES: &str = "(MIT OR Apache-2.0) AND GPL-2.0-only AND MPL-2.0 AND LGPL-2.1-or-later \
                        AND GPL-3.0-or-later WITH GCC-exception-3.1";

/// The commands that the entry point, the Helm chart and people in a container use.
const COMMANDS: [&str; 14] = [
    "cat", "cmp", "cp", "hostname", "id", "ls", "mkdir", "mv", "ps", "rm", "sh", "sleep", "tar",
    "wget",
];

/// Makes the archive that `docker load`, `podman load` and `skopeo copy oci-archive:…` read.
pub(crate) fn make(
    processor: Processor,
    programs: &Path,
    work: &Path,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let root = work.join("root");
    for program in PROGRAMS {
        copy(&programs.join(program), &root.join("bin").join(program), 0o755)?;
    }
    let entry = workspace_root().join("bins/rqd/package/docker-entrypoint.sh");
    copy(&entry, &root.join("bin/docker-entrypoint.sh"), 0o755)?;
    super::packages::stage_licenses(&root.join("usr"))?;
    add_from_debian(processor, work, &root)?;
    link("rqd", &root.join("bin/rqlited"))?;
    link("rqsh", &root.join("bin/rqlite"))?;
    COMMANDS.iter().try_for_each(|command| link("busybox", &root.join("bin").join(command)))?;

    let temporary = root.join("tmp");
    fs::create_dir(&temporary)
        .and_then(|()| fs::set_permissions(&temporary, fs::Permissions::from_mode(0o1777)))
        .map_err(Failure::system("making the image's /tmp"))?;

    let layer = work.join("layer.tar");
    pack_layer(&root, &layer)?;
    let archive = work.join("archive");
    let blobs = Blobs(archive.join("blobs/sha256"));
    fs::create_dir_all(&blobs.0).map_err(Failure::system("making the archive"))?;
    let uncompressed = sha256(&read(&layer)?);
    tool::run(Command::new("gzip").args(["-n"]).arg(&layer))?;
    let layer = blobs.add("layer.v1.tar+gzip", &read(&work.join("layer.tar.gz"))?)?;
    let config =
        blobs.add("config.v1+json", config(processor, &uncompressed).to_string().as_bytes())?;
    // Docker's own manifest, in addition to the OCI one.
    let file = |blob: &Value| {
        format!("blobs/{}", blob["digest"].as_str().unwrap_or_default().replace(':', "/"))
    };
    let name = format!("rq:{VERSION}");
    let docker = json!([{"Config": file(&config), "RepoTags": [name], "Layers": [file(&layer)]}]);
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    });
    let mut manifest = blobs.add("manifest.v1+json", manifest.to_string().as_bytes())?;
    manifest["platform"] = json!({"os": "linux", "architecture": processor.name()});
    manifest["annotations"] = json!({"org.opencontainers.image.ref.name": VERSION, "io.containerd.image.name": format!("docker.io/library/{name}")});
    write(
        &archive.join("index.json"),
        json!({"schemaVersion": 2, "manifests": [manifest]}).to_string(),
    )?;
    write(&archive.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#)?;
    write(&archive.join("manifest.json"), docker.to_string())?;
    let path = directory.join(format!("rq-{VERSION}-{}.oci.tar", processor.name()));
    tool::run(tar(&archive, &path).arg("."))?;
    Ok(path)
}

/// Adds the dynamic loader and the shared libraries from the extracted packages.
fn add_libraries(processor: Processor, debian: &Path, root: &Path) -> Result<(), Failure> {
    let folder = format!("lib/{}-linux-gnu", processor.machine());
    let source = |name: &str| find_extracted(debian, &format!("{folder}/{name}"));
    for library in LIBRARIES {
        copy(&source(library), &root.join(&folder).join(library), 0o755)?;
    }
    let (loader_folder, loader) = match processor {
        Processor::Amd64 => ("lib64", "ld-linux-x86-64.so.2"),
        Processor::Arm64 => ("lib", "ld-linux-aarch64.so.1"),
    };
    copy(&source(loader), &root.join(loader_folder).join(loader), 0o755)?;
    // This machine has the same package installed, because apt itself needs it.
    let license = format!("usr/share/doc/{GCC_RUNTIME}/copyright");
    copy(&Path::new("/").join(&license), &root.join(&license), 0o644)
}

/// The OCI image configuration.
fn config(processor: Processor, layer: &str) -> Value {
    json!({
        "architecture": processor.name(),
        "os": "linux",
        "config": {
            "User": "1000:1000",
            // Profiles and the backups that undo a restore must outlast the container.
            "Env": ["PATH=/bin", "HOME=/rqlite/file"],
            "Entrypoint": ["/bin/docker-entrypoint.sh"],
            "Cmd": ["run"],
            "ExposedPorts": {"4001/tcp": {}, "4002/tcp": {}},
            // As a volume, /tmp is writable also with a read-only root file system.
            "Volumes": {"/rqlite/file": {}, "/tmp": {}},
            "StopSignal": "SIGTERM",
            "Labels": {
                "org.opencontainers.image.version": VERSION,
                "org.opencontainers.image.licenses": LICENSES,
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{layer}")]},
    })
}

/// The files of an archive, each named by its hash.
struct Blobs(PathBuf);

impl Blobs {
    /// Adds a blob, and returns its descriptor.
    fn add(&self, kind: &str, bytes: &[u8]) -> Result<Value, Failure> {
        let hash = sha256(bytes);
        write(&self.0.join(&hash), bytes)?;
        let kind = format!("application/vnd.oci.image.{kind}");
        Ok(json!({"mediaType": kind, "digest": format!("sha256:{hash}"), "size": bytes.len()}))
    }
}

/// Archives the file system as a layer. Root owns everything except the data directory.
fn pack_layer(root: &Path, layer: &Path) -> Result<(), Failure> {
    tool::run(tar(root, layer).args(["--owner=0", "--group=0", "."]))?;
    fs::create_dir_all(root.join("rqlite/file"))
        .map_err(Failure::system("making the folder of the data"))?;
    let mut append = Command::new("tar");
    append.arg("--append").arg("--file").arg(layer).arg("--directory").arg(root);
    append.args([
        "--no-recursion",
        "--numeric-owner",
        "--mtime=@0",
        "--owner=1000",
        "--group=1000",
        "--mode=755",
    ]);
    tool::run(append.args(["./rqlite", "./rqlite/file"])).map(drop)
}

/// A `tar` command that creates reproducible archives.
fn tar(folder: &Path, archive: &Path) -> Command {
    let mut tar = Command::new("tar");
    tar.arg("--create").arg("--file").arg(archive).arg("--directory").arg(folder);
    tar.args(["--sort=name", "--mtime=@0", "--numeric-owner"]);
    tar
}

fn link(target: &str, path: &Path) -> Result<(), Failure> {
    symlink(target, path).map_err(Failure::system(format!("linking {}", path.display())))
}

/// Adds busybox, the shared libraries, the time zones and the public CA certificates, with their licenses.
fn add_from_debian(processor: Processor, work: &Path, root: &Path) -> Result<(), Failure> {
    let debian = download(processor, work)?;
    copy(&find_extracted(&debian, "bin/busybox"), &root.join("bin/busybox"), 0o755)?;
    add_libraries(processor, &debian, root)?;
    for package in FROM_DEBIAN {
        let licence = format!("usr/share/doc/{package}/copyright");
        copy(&debian.join(&licence), &root.join(&licence), 0o644)?;
    }
    let zones = debian.join("usr/share/zoneinfo");
    tool::run(Command::new("cp").arg("--archive").arg(zones).arg(root.join("usr/share")))?;
    let folder = debian.join("usr/share/ca-certificates/mozilla");
    let failed = || Failure::system(folder.display().to_string());
    let entries = fs::read_dir(&folder).map_err(failed())?;
    let mut files: Vec<_> = entries
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<_, _>>()
        .map_err(failed())?;
    files.sort();
    let certificates = files.iter().map(|file| read(file)).collect::<Result<Vec<_>, _>>()?;
    let bundle = work.join("certificates");
    write(&bundle, certificates.join(&b'\n'))?;
    copy(&bundle, &root.join("etc/ssl/certs/ca-certificates.crt"), 0o644)
}

/// Finds a file of the extracted packages. Debian 13 and Ubuntu 24.04 moved them all into `usr`.
fn find_extracted(debian: &Path, file: &str) -> PathBuf {
    let merged = debian.join("usr").join(file);
    if merged.exists() { merged } else { debian.join(file) }
}

/// Downloads and extracts the Debian packages for an architecture, which may differ from this machine's.
fn download(processor: Processor, work: &Path) -> Result<PathBuf, Failure> {
    let (state, target) = (work.join("apt"), work.join("debian"));
    for folder in [state.join("lists/partial"), state.join("archives/partial"), target.clone()] {
        fs::create_dir_all(folder).map_err(Failure::system("making folders for apt"))?;
    }
    let apt = |words: &[&str]| {
        let mut apt = Command::new("apt-get");
        for option in [
            format!("APT::Architecture={}", processor.name()),
            format!("APT::Architectures={}", processor.name()),
            "APT::Sandbox::User=root".to_owned(),
            "Dir::State::status=/dev/null".to_owned(),
            format!("Dir::State={}", state.display()),
            format!("Dir::Cache={}", state.display()),
        ] {
            apt.args(["-o", &option]);
        }
        tool::run(apt.arg("-q=2").args(words).current_dir(&state))
    };
    apt(&["update"])?;
    apt(&[&["download", GCC_RUNTIME], &FROM_DEBIAN[..]].concat())?;
    for entry in fs::read_dir(&state).map_err(Failure::system("reading what apt has brought"))? {
        let path = entry.map_err(Failure::system("reading what apt has brought"))?.path();
        if path.extension().is_some_and(|extension| extension == "deb") {
            tool::run(Command::new("dpkg-deb").arg("--extract").args([&path, &target]))?;
        }
    }
    Ok(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busybox_is_found_in_both_layouts() {
        for folder in ["bin", "usr/bin"] {
            let debian = tempfile::tempdir().unwrap();
            let folder = debian.path().join(folder);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("busybox"), "").unwrap();
            assert_eq!(find_extracted(debian.path(), "bin/busybox"), folder.join("busybox"));
        }
    }
}
