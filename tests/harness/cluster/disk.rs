//! A small disk for one member, which a test can fill up or freeze.
//!
//! The disk is a file system image mounted through a loop device, which needs root. A watchdog process unfreezes and
//! unmounts it when it is dropped, so it is cleaned up even if the test process is killed.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
};

use tempfile::TempDir;

/// Waits until the parent closes its standard input. Unmounts lazily, because a node that was just killed may still
/// have files open.
const WATCHDOG_SCRIPT: &str =
    r#"read -r _; fsfreeze --unfreeze "$1" 2>/dev/null; umount --lazy "$1""#;

/// How often an allocation may lose its space to another writer.
const ALLOCATION_ATTEMPTS: u32 = 20;

/// A mounted file system.
#[derive(Debug)]
pub struct Disk {
    place: TempDir,
    watchdog: Child,
}

/// A frozen file system, on which writes block. Dropping this value unfreezes it.
#[derive(Debug)]
#[must_use = "the disk is unfrozen as soon as this is dropped"]
pub struct Frozen<'a> {
    disk: &'a Disk,
}

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        let thawed = run("fsfreeze", &["--unfreeze", &text(&self.disk.path())]);
        if let (Err(error), false) = (thawed, thread::panicking()) {
            panic!("{error}");
        }
    }
}

impl Disk {
    /// Creates and mounts a file system of this many bytes.
    ///
    /// # Errors
    /// A command is missing, or the user may not mount.
    pub fn create(bytes: u64) -> Result<Self, String> {
        Self::format(bytes, "mkfs.ext4", &["-q", "-F", "-m", "0"])
    }

    /// Like [`Self::create`], with btrfs instead of ext4.
    ///
    /// # Errors
    /// A command is missing, the kernel lacks btrfs, or the user may not mount.
    pub fn create_btrfs(bytes: u64) -> Result<Self, String> {
        // With `--metadata single`, only 8 MiB would be set aside for metadata. If the data takes the
        // rest of the disk, btrfs may then report no free space, however much is deleted.
        Self::format(bytes, "mkfs.btrfs", &["-q", "--metadata", "dup"])
    }

    fn format(bytes: u64, program: &str, options: &[&str]) -> Result<Self, String> {
        let place = TempDir::with_prefix("rq-disk-").map_err(|error| error.to_string())?;
        let image = place.path().join("image");
        let file = File::create(&image).map_err(|error| error.to_string())?;
        file.set_len(bytes).map_err(|error| error.to_string())?;
        let mount = place.path().join("mount");
        fs::create_dir(&mount).map_err(|error| error.to_string())?;
        run(program, &[options, &[&text(&image)]].concat())?;
        run("mount", &["-o", "loop,noatime", &text(&image), &text(&mount)])?;
        let watchdog = start_watchdog(&mount).map_err(|error| {
            // The watchdog's error is the one to report, even if unmounting fails too.
            let _unmounted = run("umount", &[&text(&mount)]);
            format!("the keeper of a disk: {error}")
        })?;
        Ok(Self { place, watchdog })
    }

    /// The mount point.
    pub fn path(&self) -> PathBuf {
        self.place.path().join("mount")
    }

    /// Fills the disk until only `left` bytes are free.
    pub fn fill(&self, left: u64) {
        let filler = self.filler();
        let mut file =
            File::options().create(true).append(true).open(filler).expect("a file on the disk");
        let chunk = vec![0; 64 << 10];
        while let Some(wanted) = self.free().checked_sub(left).filter(|wanted| *wanted > 0) {
            let wanted = usize::try_from(wanted.min(chunk.len() as u64)).expect("a chunk");
            if file.write(&chunk[..wanted]).is_err() {
                break;
            }
        }
    }

    /// Like [`Self::fill`], but only approximately, and without writing the data.
    pub fn allocate_all_but(&self, left: u64) {
        let mut failures = 0;
        loop {
            // btrfs reports new data only after a sync.
            self.sync();
            let excess = self.free().saturating_sub(left);
            if excess == 0 {
                return;
            }

            // A node may be writing a backup meanwhile, so even half of the space may be gone.
            let step = if excess > left / 4 { excess.div_ceil(2) } else { excess };
            let offset = self.filler().metadata().map_or(0, |file| file.len());
            let range = [format!("--offset={offset}"), format!("--length={}", step.max(4096))];
            if let Err(error) = run("fallocate", &[&range[0], &range[1], &text(&self.filler())]) {
                failures += 1;
                assert!(failures < ALLOCATION_ATTEMPTS, "{error}");
            }
        }
    }

    /// Writes everything back, so that the reported free space is current.
    pub fn sync(&self) {
        run("sync", &["--file-system", &text(&self.path())]).expect("a mounted file system");
    }

    /// Frees the space that [`Disk::fill`] took.
    pub fn release(&self) {
        // The file exists only if the disk was filled.
        let _absent = fs::remove_file(self.filler());
    }

    /// Freezes the file system, so that all writes block.
    ///
    /// # Errors
    /// `fsfreeze` is missing, or the file system is already frozen.
    pub fn freeze(&self) -> Result<Frozen<'_>, String> {
        run("fsfreeze", &["--freeze", &text(&self.path())])?;
        Ok(Frozen { disk: self })
    }

    fn filler(&self) -> PathBuf {
        self.path().join("filler")
    }

    fn free(&self) -> u64 {
        let space = rustix::fs::statvfs(self.path()).expect("a mounted file system");
        space.f_bavail * space.f_frsize
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        drop(self.watchdog.stdin.take());
        let ended = self.watchdog.wait();
        if !thread::panicking() {
            let status = ended.expect("a child can be waited for");
            assert!(status.success(), "unmounting {}: {status}", self.path().display());
        }
    }
}

/// Starts the watchdog, which unfreezes and unmounts the disk when it is dropped or this process exits.
fn start_watchdog(mount: &Path) -> io::Result<Child> {
    Command::new("sh")
        .args(["-c", WATCHDOG_SCRIPT, "keeper", &text(mount)])
        .stdin(Stdio::piped())
        // Ctrl-C in the terminal must not kill the watchdog.
        .process_group(0)
        .spawn()
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn run(program: &str, arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!("{program} {} (root is needed): {}", arguments.join(" "), said.trim()))
}
