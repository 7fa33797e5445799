//! Debian and RPM packages, built with the distributions' tools from a staged directory tree.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use rq_tests::binaries::workspace_root;

use super::{PROGRAMS, VERSION, read, tool, write};
use crate::{cli::Processor, failure::Failure};

/// The source, destination and mode of the units and the configuration files.
const FILES: [(&str, &str, u32); 7] = [
    ("bins/rqd/package/rqd.service", "usr/lib/systemd/system/rqd.service", 0o644),
    ("bins/rqd/package/rq-nodes.target", "usr/lib/systemd/system/rq-nodes.target", 0o644),
    ("bins/rqd/package/rq-watch@.service", "usr/lib/systemd/system/rq-watch@.service", 0o644),
    ("bins/rqd/package/rq-mount@.service", "usr/lib/systemd/system/rq-mount@.service", 0o644),
    ("bins/rqd/package/rq-app@.service", "usr/lib/systemd/system/rq-app@.service", 0o644),
    // These two may hold secrets. `after-install.sh` gives the second to the group `rq`.
    ("bins/rqd/package/rqd.env", "etc/default/rqd", 0o600),
    ("bins/rqd/package/rqd.toml", "etc/rq/rqd.toml", 0o640),
];

/// How the names of glibc's libraries begin.
const GLIBC: [&str; 6] =
    ["ld-linux", "libc.so", "libdl.so", "libm.so", "libpthread.so", "librt.so"];

/// Where zsh looks for completions on Debian, and elsewhere.
const DEBIAN_ZSH_DIRECTORY: &str = "share/zsh/vendor-completions";
pub(crate) const ZSH: &str = "share/zsh/site-functions";

/// Makes a package for Debian and Ubuntu.
pub(crate) fn deb(
    processor: Processor,
    programs: &Path,
    work: &Path,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    stage(programs, work, DEBIAN_ZSH_DIRECTORY)?;
    // Unlike dpkg-shlibdeps, readelf needs no libraries of the programs' architecture.
    let mut readelf = Command::new("readelf");
    readelf.args(["--wide", "--dynamic", "--version-info"]);
    let linked = tool::run(readelf.args(PROGRAMS.map(|program| programs.join(program))))?;
    let depends = debian_dependencies(&linked)?;
    let scripts = workspace_root().join("bins/rqd/package");
    let control = String::from_utf8_lossy(&read(&scripts.join("control"))?)
        .replace("@VERSION@", VERSION)
        .replace("@DEPENDS@", &depends)
        .replace("@ARCHITECTURE@", processor.name());
    put(control.as_bytes(), &work.join("DEBIAN/control"), 0o644)?;
    put(b"/etc/default/rqd\n/etc/rq/rqd.toml\n", &work.join("DEBIAN/conffiles"), 0o644)?;
    copy(&scripts.join("after-install.sh"), &work.join("DEBIAN/postinst"), 0o755)?;
    copy(&scripts.join("before-remove.sh"), &work.join("DEBIAN/prerm"), 0o755)?;
    let package = directory.join(format!("rq_{VERSION}_{}.deb", processor.name()));
    tool::run(
        Command::new("dpkg-deb").args(["--root-owner-group", "--build"]).args([work, &package]),
    )?;
    Ok(package)
}

/// The `Depends` field for programs that `readelf` describes as `linked`.
fn debian_dependencies(linked: &str) -> Result<String, Failure> {
    let numbers = |version: &str| -> Option<Vec<u32>> {
        version.split('.').map(|number| number.parse().ok()).collect()
    };
    let versions = linked.split_whitespace().filter_map(|word| word.strip_prefix("GLIBC_"));
    let newest = versions.max_by_key(|version| numbers(version));
    let mut packages = BTreeSet::from(["passwd".to_owned()]);
    packages.extend(newest.map(|version| format!("libc6 (>= {version})")));
    for line in linked.lines().filter(|line| line.contains("(NEEDED)")) {
        let library = line.split(['[', ']']).nth(1).unwrap_or(line);
        if library == "libgcc_s.so.1" {
            packages.insert("libgcc-s1".to_owned());
        } else if !GLIBC.iter().any(|start| library.starts_with(start)) {
            let reason = format!(
                "the programs need {library}, whose Debian package is unknown; add it in {}",
                file!()
            );
            return Err(Failure::program("release", reason));
        }
    }
    Ok(Vec::from_iter(packages).join(", "))
}

/// Makes a package for Fedora, Red Hat and SUSE.
pub(crate) fn rpm(
    processor: Processor,
    programs: &Path,
    work: &Path,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let tree = work.join("tree");
    stage(programs, &tree, ZSH)?;
    let scripts = workspace_root().join("bins/rqd/package");
    let machine = processor.machine();
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.args(["-bb", "--quiet", "--target", &format!("{machine}-linux")]);
    for (name, value) in [
        ("version", VERSION),
        ("tree", &tree.to_string_lossy()),
        ("scripts", &scripts.to_string_lossy()),
        ("_topdir", &work.join("build").to_string_lossy()),
        ("_rpmdir", &directory.to_string_lossy()),
        ("_build_name_fmt", "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm"),
    ] {
        rpmbuild.args(["--define", &format!("{name} {value}")]);
    }
    tool::run(rpmbuild.arg(scripts.join("rq.spec")))?;
    Ok(directory.join(format!("rq-{VERSION}-1.{machine}.rpm")))
}

/// Stages all installed files under `root`.
fn stage(programs: &Path, root: &Path, zsh: &str) -> Result<(), Failure> {
    for (source, name, mode) in FILES {
        copy(&workspace_root().join(source), &root.join(name), mode)?;
    }
    put(instance_unit()?.as_bytes(), &root.join("usr/lib/systemd/system/rqd@.service"), 0o644)?;
    stage_prefix(programs, &root.join("usr"), zsh)
}

/// Stages the license and the notices of the dependencies under `prefix`.
pub(crate) fn stage_licenses(prefix: &Path) -> Result<(), Failure> {
    let directory = prefix.join("share/doc/rq");
    copy(&workspace_root().join("LICENSE"), &directory.join("copyright"), 0o644)?;
    copy(&workspace_root().join("crates/server/rq-http/NOTICES"), &directory.join("NOTICES"), 0o644)
}

/// Stages the programs, the man pages, the completions and the license under `prefix`.
pub(crate) fn stage_prefix(programs: &Path, prefix: &Path, zsh: &str) -> Result<(), Failure> {
    stage_licenses(prefix)?;
    for program in PROGRAMS {
        copy(&programs.join(program), &prefix.join("bin").join(program), 0o755)?;
        let page = format!("{program}.1");
        for (source, folder, name) in [
            (format!("man/{page}"), "share/man/man1", page.as_str()),
            (format!("completions/{program}.bash"), "share/bash-completion/completions", program),
            (
                format!("completions/{program}.fish"),
                "share/fish/vendor_completions.d",
                &format!("{program}.fish"),
            ),
            (format!("completions/_{program}"), zsh, &format!("_{program}")),
        ] {
            copy(&workspace_root().join(source), &prefix.join(folder).join(name), 0o644)?;
        }
    }
    for (topic, text) in manual_pages()? {
        put(
            &man_page(&topic, &text)?,
            &prefix.join(format!("share/man/man7/rq-{topic}.7")),
            0o644,
        )?;
    }
    Ok(())
}

/// The unit `rqd@`, for further clusters on one host: the unit `rqd` with paths of its own.
fn instance_unit() -> Result<String, Failure> {
    Ok(String::from_utf8_lossy(&read(&workspace_root().join("bins/rqd/package/rqd.service"))?)
        .replace("Description=rq,", "Description=rq cluster %i,")
        .replace("/etc/default/rqd", "/etc/default/rqd-%i")
        .replace("/etc/rq/", "/etc/rq/%i/")
        .replace("StateDirectory=rq", "StateDirectory=rq-instances/%i"))
}

/// The topic and text of each guide in `man/`. The index and the runbooks are not installed as man pages.
fn manual_pages() -> Result<Vec<(String, String)>, Failure> {
    let failed = || Failure::system("listing man/");
    let mut pages = Vec::new();
    for entry in fs::read_dir(workspace_root().join("man")).map_err(failed())? {
        let entry = entry.map_err(failed())?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if let Some(topic) = name.strip_suffix(".md").filter(|topic| *topic != "README") {
            let text = String::from_utf8_lossy(&read(&entry.path())?).into_owned();
            pages.push((topic.to_owned(), text));
        }
    }
    Ok(pages)
}

/// Converts a page of the manual for `man`. Its title becomes the section NAME, which `apropos` searches.
fn man_page(topic: &str, text: &str) -> Result<Vec<u8>, Failure> {
    let (title, rest) = text.trim_start_matches("# ").split_once('\n').unwrap_or_default();
    let work = tempfile::tempdir().map_err(Failure::system("making a directory to work in"))?;
    let [source, page] = ["source", "page"].map(|name| work.path().join(name));
    write(&source, format!("# NAME\n\nrq-{topic} - {title}\n\n# DESCRIPTION\n{rest}"))?;
    let mut lowdown = Command::new("lowdown");
    lowdown.args([
        "-s",
        "-Tman",
        "--out-no-smarty",
        "-Msection=7",
        &format!("-Mtitle=rq-{topic}"),
        "-o",
    ]);
    tool::run(lowdown.args([&page, &source]))?;
    read(&page)
}

/// Copies a file, creating its parent directories.
pub(crate) fn copy(source: &Path, target: &Path, mode: u32) -> Result<(), Failure> {
    put(&read(source)?, target, mode)
}

fn put(bytes: &[u8], target: &Path, mode: u32) -> Result<(), Failure> {
    let failed = || Failure::system(format!("writing {}", target.display()));
    // Directories are installed with the modes that they have in the staging tree.
    let missing = target.ancestors().skip(1).take_while(|folder| !folder.exists());
    for folder in missing.collect::<Vec<_>>().into_iter().rev() {
        fs::create_dir(folder).map_err(failed())?;
        fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).map_err(failed())?;
    }
    write(target, bytes)?;
    fs::set_permissions(target, fs::Permissions::from_mode(mode)).map_err(failed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_follow_from_the_libraries_and_their_newest_version() {
        let linked = "
            0x01 (NEEDED)  Shared library: [libgcc_s.so.1]
            0x01 (NEEDED)  Shared library: [libc.so.6]
            0x01 (NEEDED)  Shared library: [ld-linux-aarch64.so.1]
            0x10:  Name: GLIBC_2.34  Flags: none  Version: 2
            0x20:  Name: GLIBC_2.9  Flags: none  Version: 3
            0x30:  Name: GLIBC_ABI_DT_RELR  Flags: none  Version: 4";
        assert_eq!(debian_dependencies(linked).unwrap(), "libc6 (>= 2.34), libgcc-s1, passwd");
        let unlinked = "There is no dynamic section in this file.";
        assert_eq!(debian_dependencies(unlinked).unwrap(), "passwd");
        let error = debian_dependencies("0x01 (NEEDED)  Shared library: [libz.so.1]").unwrap_err();
        assert!(error.to_string().contains("need libz.so.1,"), "{error}");
    }
}
