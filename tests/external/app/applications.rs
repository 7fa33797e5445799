//! Unmodified applications start empty, lose their host during writes, and continue on another: `clients/app_python`.

use std::{fs, path::Path, process::Command, thread, time::Duration};

use rq_tests::{Node, Process, Random, app};
use rustix::process::Signal;

use crate::{
    clients::{create_python_environment, install, place, source, tool},
    mount::{hosts, need_fuse, text_of},
};

/// Runs a shell script in the directory of an installation, with the list of its packages in `$0`.
pub(super) fn need_packages(name: &str, script: &str) -> Result<(), String> {
    need_fuse()?;
    let name = format!("app_python/packages/{name}");
    install(&name, "packages.txt", |directory| {
        let packages = source(&name).join("packages.txt");
        tool(Command::new("sh").args(["-ec", script]).arg(packages).current_dir(directory))
    })
}

pub(super) fn need_python(name: &str) -> Result<(), String> {
    need_fuse()?;
    let name = format!("app_python/packages/{name}");
    install(&name, "packages.txt", |directory| {
        create_python_environment(&source(&name).join("packages.txt"), directory)
    })
}

pub(super) fn need_gitea() -> Result<(), String> {
    let script = r#"micromamba create --quiet --yes --no-deps --channel conda-forge --prefix "$PWD/conda" --file "$0"
        ln -s conda/bin bin"#;
    need_packages("gitea", script)
}

/// Installing Debian's package would start a web server, so the package is only unpacked.
pub(super) fn need_mediawiki() -> Result<(), String> {
    for extension in ["pdo_sqlite", "mbstring", "xml", "intl"] {
        tool(Command::new("php").args(["--ri", extension]))
            .map_err(|error| format!("PHP with {extension} is needed: {error}"))?;
    }
    let script = r#"xargs apt-get download < "$0"
        for package in *.deb; do dpkg-deb --extract "$package" .; done
        find . -lname '/*mediawiki*' | while read -r link; do ln -sfn "$PWD$(readlink "$link")" "$link"; done"#;
    need_packages("mediawiki", script)
}

pub(super) fn pocketbase() {
    fail_over("pocketbase", &place("mount_pocketbase"));
}

pub(super) fn gitea() {
    fail_over("gitea", &place("app_python/packages/gitea"));
}

pub(super) fn mediawiki() {
    fail_over("mediawiki", &place("app_python/packages/mediawiki"));
}

pub(super) fn chroma() {
    fail_over("chroma", &place("app_python/packages/chroma"));
}

pub(super) fn home_assistant() {
    fail_over("home_assistant", &place("app_python/packages/home_assistant"));
}

fn fail_over(name: &str, installation: &Path) {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let node = Node::start();
    app::create(&hosts(&node), "real", &[]);
    let state = tempfile::tempdir().unwrap();
    let script = source("app_python").join(format!("{name}.py"));
    let paths = [&script, installation, state.path()].map(|it| it.to_str().unwrap());
    let step = |step: &str| {
        let mut python = Command::new("python3");
        python.arg("-B").args(paths).arg(step).current_dir(&state).env("HOME", state.path());
        python
    };
    // Applications store absolute paths, so each host shows its mount at the same path.
    let serve = r#"mount --bind mnt "$3/mnt" && cd "$3" && exec python3 -B "$@" serve"#;
    let data = state.path().join("mnt");
    fs::create_dir(&data).unwrap();
    let words = [&["--lease=8s", "--", "sh", "-c", serve, "sh"], &paths[..]].concat();
    let [mut first, mut second] = [(); 2].map(|()| app::host(&hosts(&node), "real", &words));
    first.launch().wait_for("Mounted");
    second.launch().wait_for("Standby");

    let mut writer = Process::start_command(step("write"));
    while writer.stdout().len() < 3 {
        assert!(writer.try_wait().is_none(), "{}", writer.stderr().join("\n"));
        thread::sleep(Duration::from_millis(5));
    }
    thread::sleep(Duration::from_millis(random.below(100)));
    first.signal_host(Signal::STOP);
    let unmount = || tool(Command::new("umount").args(["--lazy", "--no-canonicalize"]).arg(&data));
    first.signal_host(Signal::KILL);
    unmount().unwrap();
    writer.signal(Signal::KILL);
    writer.wait(Duration::from_secs(90));

    second.wait_for("Mounted");
    let checked = text_of(&step("check").args(writer.stdout()).output().unwrap());
    unmount().unwrap();
    checked.unwrap_or_else(|output| panic!("{output}"));
    println!("{} items survived\n{}", writer.stdout().len(), second.log());
}
