//! `diff`: compares two of the cluster, its backups and its restore points.

use std::{
    fs,
    io::{self, BufWriter, IsTerminal as _, Write},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    time::SystemTime,
};

use rq_command::{Context, Location, blocking::in_thread, files::unreadable};
use rq_recovery::{
    backup::{integrity::scratch, leftovers::ScratchDirectory},
    cli::RecoveryTarget,
    commands::{
        archive::store::location,
        restore::{fetch::fetch_database, source::RestoreSource},
    },
};
use rq_sqlite::{Comparison, DiffError, Difference};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    report::Format,
    terminal::{self, StandardOutput, printable},
};
use serde_json::json;

use super::{report, rows};
use crate::cli::Diff;

/// The word that names the cluster as a side.
const CLUSTER: &str = "cluster";

/// One side as a local file.
struct Side {
    description: String,
    path: PathBuf,
    /// When the file was last written, as of its opening.
    modified: Option<SystemTime>,
    _directory: ScratchDirectory,
}

/// `diff`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Diff) -> Result<(), Failure> {
    let format = context.global.output;
    if args.sql && format != Format::Table {
        return Err(Failure::new(Exit::Usage, "--sql prints a script, so it takes no --output"));
    }
    if args.rows {
        rows::check_format(context)?;
    }
    let cluster = Location::of(CLUSTER);
    let default_after = if args.to_at.is_some() { args.before.as_ref() } else { Some(&cluster) };
    let before = Box::pin(Side::open(context, args.before.as_ref(), args.at.as_ref())).await?;
    let after =
        Box::pin(Side::open(context, args.after.as_ref().or(default_after), args.to_at.as_ref()))
            .await
            .map_err(|failure| Failure {
                message: failure.message.replace("--at", "--to-at"),
                ..failure
            })?;
    if format == Format::Table {
        context.say(&format!("A: {}\nB: {}", before.description, after.description));
    }
    let comparison = Comparison::open(
        (&before.path, &before.description),
        (&after.path, &after.description),
        &args.tables,
    )
    .map_err(|error| report::failure(&error))?;
    let options = args.clone();
    interruption::set_remainder("the comparison is incomplete");
    let result = in_thread(move |_| compare(&comparison, &options, format)).await?;
    before.expect_unchanged().and(after.expect_unchanged())?;
    let difference = match result {
        // The reader has seen enough rows, as `head` does.
        Err(DiffError::Write(error)) if error.kind() == io::ErrorKind::BrokenPipe => {
            return context.end_dry_run(true);
        }
        result => result.map_err(|error| report::failure(&error))?,
    };
    let mut summary = report::summary(&difference);
    summary.data["a"] = json!(before.description);
    summary.data["b"] = json!(after.description);
    if args.sql {
        report::not_compared(&difference).for_each(|line| terminal::warn(&line));
    } else if args.rows {
        rows::print_summary(context, summary)?;
    } else {
        context.print(&summary)?;
    }
    context.end_dry_run(!difference.is_empty())
}

/// Compares, and prints the rows or the script as they are found, since there may be more than the memory holds.
fn compare(comparison: &Comparison, args: &Diff, format: Format) -> Result<Difference, DiffError> {
    let mut out = BufWriter::new(StandardOutput);
    let difference =
        if args.rows { rows::print(comparison, format)? } else { comparison.compare(None)? };
    if args.sql {
        let warnings = if io::stdout().is_terminal() {
            comparison.write_script(&difference, &mut Escaping(&mut out))?
        } else {
            comparison.write_script(&difference, &mut out)?
        };
        out.flush()?;
        for warning in warnings {
            terminal::warn(&warning);
        }
    }
    Ok(difference)
}

/// Keeps stored control characters from reaching a terminal. Each write must consist of whole characters.
struct Escaping<W>(W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .write_all(printable(&String::from_utf8_lossy(bytes)).as_bytes())
            .map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Side {
    /// Without a place, and for the cluster at an earlier time, the side is in the cluster's archive.
    async fn open(
        context: &Context,
        place: Option<&Location>,
        at: Option<&RecoveryTarget>,
    ) -> Result<Self, Failure> {
        let (place, is_archive) = match place {
            Some(place) if place.to_string() != CLUSTER => (context.locate(place), false),
            Some(_) if at.is_none() => {
                let (directory, path, description) = fetch_database(context, None, None).await?;
                return Ok(Self::new(description, path, directory));
            }
            _ => (Location::of(location(context, None).await?), true),
        };
        let source =
            RestoreSource::choose(context, &place, at, is_archive).await?.open(context).await?;
        if let RestoreSource::Backup(input) = &source
            && let Some(file) = input.database.as_ref().filter(|_| input.recovered.is_none())
        {
            // A plain file is read in place. The link directs SQLite's temporary files to a writable directory.
            let directory = scratch()?;
            let path = directory.path().join("database");
            fs::canonicalize(file)
                .and_then(|file| symlink(file, &path))
                .map_err(|error| unreadable(&input.name, &error))?;
            return Ok(Self::new(input.described(), path, directory));
        }
        let fetched = source.write_temporary(context).await?;
        Ok(Self::new(fetched.description, fetched.path, fetched.directory))
    }

    fn new(description: String, path: PathBuf, directory: ScratchDirectory) -> Self {
        Self { description, modified: modified(&path), path, _directory: directory }
    }

    fn expect_unchanged(&self) -> Result<(), Failure> {
        if modified(&self.path) == self.modified {
            return Ok(());
        }
        Err(Failure::new(
            Exit::Refused,
            format!(
                "{} was written during the comparison; discard the output, and compare a backup of it",
                self.description
            ),
        ))
    }
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|metadata| metadata.modified()).ok()
}
