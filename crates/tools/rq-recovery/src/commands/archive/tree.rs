//! `archive show`, `verify` and `release` for all archives below a prefix, as `archive watch DIR` writes them.

use futures_util::{StreamExt as _, stream};
use rq_api::status::friendly_bytes;
use rq_archive::{Archive, Catalog, Depth, Error};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
    terminal::Danger,
};
use rq_text::counted;
use serde_json::{Value, json};

use super::{
    compare::hold_point,
    store::{amount, blocking, find_catalog, list, location, open_at, with},
};
use crate::{backup::catalog, cli::ArchiveUrl};

/// How many archives are worked on at once.
const CONCURRENCY: usize = 8;

/// What a location holds.
pub(super) enum Archives {
    One(Box<Catalog>),
    Many(ArchiveTree),
}

/// A location, and the relative paths of archives in it.
pub(super) struct ArchiveTree {
    pub(super) root: Archive,
    pub(super) names: Vec<String>,
}

/// One archive's part of a report.
struct Summary {
    cells: Vec<String>,
    data: Value,
    /// Why the command fails.
    failure: Option<Failure>,
}

/// Finds the archive at a location, or else those below it.
pub(super) async fn find(context: &Context, given: &ArchiveUrl) -> Result<Archives, Failure> {
    let url = location(context, given.url.as_deref()).await?;
    let root = open_at(context, &url)?;
    if let Some(catalog) = find_catalog(&root).await? {
        return Ok(Archives::One(Box::new(catalog)));
    }
    let tree = ArchiveTree::list(root).await?;
    if tree.has_many() {
        return Ok(Archives::Many(tree));
    }
    // This explains why there is no archive.
    Ok(Archives::One(Box::new(list(context, &ArchiveUrl { url: Some(url) }).await?)))
}

impl ArchiveTree {
    pub(super) async fn list(root: Archive) -> Result<Self, Failure> {
        Ok(Self { names: blocking(&root, Archive::databases).await?, root })
    }

    /// Whether there are archives below the location, rather than none, or one at the location itself.
    pub(super) fn has_many(&self) -> bool {
        self.names.first().is_some_and(|name| !name.is_empty())
    }

    /// Runs blocking work on each archive. The results have the order of the names.
    pub(super) async fn map<T: Send + 'static>(
        &self,
        work: impl Fn(&str, &Archive) -> Result<T, Error> + Clone + Send + 'static,
    ) -> Vec<Result<T, Failure>> {
        let tasks = self.names.iter().cloned().map(|name| {
            let (work, archive) = (work.clone(), self.root.child(&name));
            async move {
                let archive =
                    archive.map_err(|error| Failure::new(Exit::Invalid, error.to_string()))?;
                blocking(&archive, move |archive| work(&name, archive)).await
            }
        });
        stream::iter(tasks).buffered(CONCURRENCY).collect().await
    }

    /// `archive show`.
    pub(super) async fn show(&self, context: &Context) -> Result<(), Failure> {
        let summaries = self.map(|_, archive| summarize(archive)).await;
        let header = ["DATABASE", "POINTS", "OLDEST", "NEWEST", "VERIFIED", "STORED", "STATE"];
        let (report, failures) = self.report(&header, summaries);
        context.print(&report)?;
        self.fail_for(&failures, "cannot be read")
    }

    /// `archive verify`.
    pub(super) async fn verify(&self, context: &Context, quick: bool) -> Result<(), Failure> {
        let summaries = self.map(move |_, archive| verify(archive, quick)).await;
        let (mut report, failures) = self.report(&["DATABASE", "FILES", "STATE"], summaries);
        report.data["sound"] = failures.is_empty().into();
        context.print_unless_quiet(&report)?;
        self.fail_for(&failures, "did not pass")
    }

    /// `archive release`.
    pub(super) async fn release(&self, context: &Context) -> Result<(), Failure> {
        let (url, count) = (self.root.to_string(), counted(self.names.len(), "archive"));
        let change = format!(
            "This releases {count} below {url}. The next file that is archived to each becomes its newest restore point, even if it is empty"
        );
        if !context.agree(&change, Some(&Danger::Moderate), &self.names)? {
            return Ok(());
        }
        let mut failures = Vec::new();
        for name in self.names.clone() {
            let release = async {
                let catalog =
                    blocking(&self.root, move |root| root.child(&name)?.catalog()).await?;
                super::retention::require_stopped_owner(context, &catalog).await?;
                if catalog.highest() > 0 {
                    hold_point(&catalog, "release", catalog.highest()).await?;
                }
                with(&catalog, |catalog| catalog.release(None)).await
            };
            failures.extend(release.await.err());
        }
        self.fail_for(&failures, "could not be released")?;
        let data = json!({ "url": url, "released": true, "databases": self.names });
        context.done(
            &format!("released {count}; a hold keeps the newest restore point of each"),
            &url,
            data,
        )
    }

    /// Combines the failures of single archives, if there are any.
    pub(super) fn fail_for(&self, failures: &[Failure], predicate: &str) -> Result<(), Failure> {
        let Some(first) = failures.first() else { return Ok(()) };
        let mut message =
            format!("{} of {} {predicate}:", failures.len(), counted(self.names.len(), "archive"));
        message.extend(failures.iter().flat_map(|failure| ["\n  ", &failure.message]));
        Err(Failure::new(first.exit, message))
    }

    fn report(
        &self,
        header: &[&str],
        summaries: Vec<Result<Summary, Failure>>,
    ) -> (Report, Vec<Failure>) {
        let (mut rows, mut databases, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for (name, summary) in self.names.iter().zip(summaries) {
            let Summary { cells, mut data, failure } = summary.unwrap_or_else(|failure| Summary {
                cells: vec!["?".to_owned(); header.len() - 1],
                data: json!({ "error": failure.message }),
                failure: Some(failure),
            });
            data["database"] = json!(name);
            rows.push([vec![name.clone()], cells].concat());
            databases.push(data);
            failures.extend(failure);
        }
        let data = json!({ "url": self.root.to_string(), "databases": databases });
        (Report { data, names: self.names.clone(), text: table(header, rows) }, failures)
    }
}

fn summarize(archive: &Archive) -> Result<Summary, Error> {
    let (mut catalog, proof, deleted) = (archive.catalog()?, archive.proof()?, archive.deleted()?);
    catalog.remember(&proof.damaged);
    let (txids, losses) = (catalog.txids(), catalog.losses()?);
    let ends =
        catalog.points(&Vec::from_iter(txids.first().into_iter().chain(txids.last()).copied()))?;
    let ago = |time| format!("{} ago", catalog::age(time, catalog::now()));
    let state = match deleted {
        _ if !losses.is_empty() => "files are missing or damaged".to_owned(),
        _ if proof.error.is_some() => "the restore test failed".to_owned(),
        _ if txids.is_empty() => "empty".to_owned(),
        Some(time) => format!("deleted {}", ago(time)),
        None => "ok".to_owned(),
    };
    let bytes: u64 = catalog.files.iter().map(|file| file.bytes).sum();
    let times =
        [ends.first().map(|point| point.time), ends.last().map(|point| point.time), proof.time];
    let [oldest, newest, verified] = times.map(|time| time.map_or("-".to_owned(), ago));
    let data = json!({
        "url": archive.to_string(), "points": txids.len(), "oldest": ends.first(), "newest": ends.last(), "bytes": bytes,
        "proof": proof, "lost": losses, "deleted": deleted,
    });
    Ok(Summary {
        cells: vec![
            txids.len().to_string(),
            oldest,
            newest,
            verified,
            friendly_bytes(bytes),
            state,
        ],
        data,
        failure: None,
    })
}

fn verify(archive: &Archive, quick: bool) -> Result<Summary, Error> {
    let mut catalog = archive.catalog()?;
    catalog.verify(if quick { Depth::Ends } else { Depth::Whole }, &mut drop)?;
    let (losses, points) = (catalog.losses()?, catalog.txids().len());
    let damage =
        catalog.damaged.iter().map(|(name, reason)| format!("{name} is damaged: {reason}"));
    let problems: Vec<_> = damage.chain(losses.iter().map(ToString::to_string)).collect();
    let state = match problems.len() {
        0 if points == 0 => return Err(Error::Empty),
        0 if quick => "complete",
        0 => "valid",
        _ => "damaged",
    };
    let data = json!({
        "url": archive.to_string(), "sound": problems.is_empty(), "files": catalog.files.len(), "points": points,
        "damaged": catalog.damaged, "lost": losses,
    });
    let failure = (!problems.is_empty())
        .then(|| Failure::new(Exit::Invalid, format!("{archive}: {}", problems.join("; "))));
    Ok(Summary { cells: vec![amount(&catalog.files), state.to_owned()], data, failure })
}
