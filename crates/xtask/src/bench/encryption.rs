//! The time and memory of encrypted backups and restores, beside unencrypted ones.

use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Process, peak_resident_bytes};

use super::{Bench, data, programs::run, samples::median, table::Table};
use crate::{failure::Failure, output};

/// Measures with a database of the given size.
pub(super) fn measure(bench: &Bench, megabytes: u64) -> Result<(), Failure> {
    let (rqctl, node) = (bench.programs.rqctl()?, data::filled(bench, megabytes));
    let [key, backup, restored] =
        ["key", "backup", "restored"].map(|name| bench.directory.join(name).display().to_string());
    let public = run(Command::new(&rqctl).args(["backup", "keygen", &key]))?;
    let public = String::from_utf8_lossy(&public);
    let create = ["--host", node.http_addr(), "backup", "create", &backup];
    let restore = ["restore", "run", &backup, "--to", &restored];
    // By operation, without and with encryption.
    let mut samples: [[Vec<(f64, u64)>; 2]; 2] = Default::default();
    for _ in 0..bench.scale.rounds {
        for (variant, flags) in
            [[&[][..], &[]], [&["--encrypt-to", public.trim()], &["--identity", &key]]]
                .iter()
                .enumerate()
        {
            samples[0][variant].push(time(&rqctl, &[&create, flags[0]].concat())?);
            samples[1][variant].push(time(&rqctl, &[&restore, flags[1]].concat())?);
            fs::remove_file(&backup)
                .and(fs::remove_file(&restored))
                .map_err(Failure::system("removing the files"))?;
        }
    }
    let mut table = Table::new(&["command", "unencrypted", "encrypted", "ratio", "peak memory"]);
    for (name, samples) in ["backup create", "restore run --to"].into_iter().zip(samples) {
        let memory = samples[1].iter().map(|(_, bytes)| bytes >> 20).max().unwrap_or_default();
        let [plain, encrypted] =
            samples.map(|samples| median(samples.iter().map(|(seconds, _)| *seconds)));
        let ratio = encrypted / plain;
        table.push(vec![
            name.to_owned(),
            format!("{plain:.1} s"),
            format!("{encrypted:.1} s"),
            format!("{ratio:.2}"),
            format!("{memory} MB"),
        ]);
    }
    output::line(&table.render());
    Ok(())
}

/// Runs a program, and returns its duration in seconds and its peak memory.
pub(super) fn time(program: &Path, words: &[&str]) -> Result<(f64, u64), Failure> {
    let (began, mut process, mut memory) = (Instant::now(), Process::start(program, words), 0);
    loop {
        match process.try_wait() {
            Some(status) if status.success() => return Ok((began.elapsed().as_secs_f64(), memory)),
            Some(_) => {
                return Err(Failure::system(format!("running {}", program.display()))(
                    std::io::Error::other(process.stderr().join("\n")),
                ));
            }
            None => memory = peak_resident_bytes(process.id()).unwrap_or(memory),
        }
        thread::sleep(Duration::from_millis(20));
    }
}
