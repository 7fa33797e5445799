//! `archive show`, `points` and `verify`: inspect an archive.

use rq_api::status::friendly_bytes;
use rq_archive::{At, Catalog, ChecksumTest, Depth, Gap, Hold, Point, Proof, Timeline};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::Progress,
    report::{Report, table},
};
use serde_json::json;

use super::store::{amount, with};
use crate::backup::catalog;

/// `archive show`.
pub(super) async fn show(context: &Context, catalog: Catalog) -> Result<(), Failure> {
    let looking = with(&catalog, |catalog| {
        let proof = catalog.archive.proof()?;
        catalog.remember(&proof.damaged);
        Ok((
            catalog.txids().len(),
            catalog.timelines()?,
            catalog.losses()?,
            catalog.archive.holds()?,
            proof,
        ))
    });
    let (count, timelines, losses, holds, proof) = looking.await?;
    let ends: Vec<_> = timelines
        .first()
        .map(|it| it.first)
        .into_iter()
        .chain(timelines.last().map(|it| it.last))
        .collect();
    let ago = |time| format!("{} ago", catalog::age(time, catalog::now()));
    let point = |point: Option<&Point>| {
        point.map_or("none".to_owned(), |it| format!("{it}, {}", ago(it.time)))
    };
    let (url, head) = (catalog.archive.to_string(), catalog.head.as_ref());
    let (owner, is_released) =
        head.map_or(("another program", false), |head| (&head.owner, head.released));
    let mut rows = vec![
        (
            "written by".to_owned(),
            format!("{owner}{}", if is_released { ", released" } else { "" }),
        ),
        ("points".to_owned(), count.to_string()),
        ("oldest".to_owned(), point(ends.first())),
        ("newest".to_owned(), point(ends.last())),
        (
            "verified".to_owned(),
            proof
                .time
                .map_or("not yet".to_owned(), |time| format!("tx{}, {}", proof.txid, ago(time))),
        ),
    ];
    let recipients = head.map_or(&[][..], |head| &head.recipients);
    rows.extend(recipients.iter().map(|key| ("encrypted to".to_owned(), key.clone())));
    rows.extend(timeline_rows(&timelines));
    let (mut files, mut levels) = (catalog.files.clone(), Vec::new());
    files.sort_by_key(|file| file.level);
    for files in files.chunk_by(|one, next| one.level == next.level) {
        let (level, bytes) = (files[0].level, files.iter().map(|file| file.bytes).sum::<u64>());
        rows.push((
            if level == 9 { "snapshots".to_owned() } else { format!("level {level}") },
            amount(files),
        ));
        levels.push(json!({ "level": level, "files": files.len(), "bytes": bytes }));
    }
    rows.extend(holds.iter().map(|hold| hold_row(&catalog, hold)));
    let gaps = gaps(&catalog, ends.first());
    rows.extend(gaps.iter().map(gap_row));
    let mut text = table(&[], rows.into_iter().map(|(name, value)| vec![name, value]));
    text.extend(restore_test_warning(&proof));
    text.extend(losses.iter().map(|loss| format!("! files are missing or damaged: {loss}\n")));
    let data = json!({
        "url": url, "owner": owner, "released": is_released, "points": count, "oldest": ends.first(), "newest": ends.last(),
        "levels": levels, "holds": holds, "proof": proof, "lost": losses, "gaps": gaps, "timelines": timelines,
        "recipients": recipients,
    });
    context.print(&Report { data, names: vec![url], text })
}

/// The line for a restore test that has failed, or could only verify checksums.
fn restore_test_warning(proof: &Proof) -> Option<String> {
    if let Some(error) = &proof.error {
        return Some(format!("! the last restore test failed: {error}\n"));
    }
    let ChecksumTest { txid, time, reason } = proof.checksums_only.as_ref()?;
    let age = catalog::age(*time, catalog::now());
    Some(format!("! only the checksums of tx{txid} were compared, {age} ago: {reason}\n"))
}

/// Describes each timeline and where it forks, if there are several.
fn timeline_rows(timelines: &[Timeline]) -> impl Iterator<Item = (String, String)> {
    timelines.iter().enumerate().filter(|_| timelines.len() > 1).map(|(position, timeline)| {
        let Timeline { first, last, forked_from } = timeline;
        let parent =
            |txid| timelines.iter().position(|it| (it.first.txid..=it.last.txid).contains(&txid));
        let origin = match forked_from.map(|txid| (txid, parent(txid))) {
            Some((txid, Some(parent))) if txid < timelines[parent].last.txid => {
                format!(
                    "; forked from timeline {} at tx{txid}, without its later changes",
                    parent + 1
                )
            }
            Some((txid, Some(parent))) => {
                format!("; continues timeline {} at tx{txid}", parent + 1)
            }
            Some((txid, None)) => format!("; forked at tx{txid}, which is no longer kept"),
            None if position == 0 => String::new(),
            None => format!(
                "; took over after tx{} with its own data",
                timelines[position - 1].last.txid
            ),
        };
        let [since, until] = [first.time, last.time].map(catalog::whole_seconds);
        (
            format!("timeline {}", position + 1),
            format!("tx{} to tx{}, {since} to {until}{origin}", first.txid, last.txid),
        )
    })
}

/// The gaps after the oldest restore point.
fn gaps(catalog: &Catalog, oldest: Option<&Point>) -> Vec<Gap> {
    let all = catalog.head.iter().flat_map(|head| &head.gaps);
    all.filter(|gap| oldest.is_none_or(|oldest| gap.until > oldest.time)).copied().collect()
}

fn hold_row(catalog: &Catalog, hold: &Hold) -> (String, String) {
    let held = hold.txid.map_or("all restore points".to_owned(), |txid| {
        format!("tx{txid}{}", if catalog.txids().contains(&txid) { "" } else { ", which is lost" })
    });
    ("hold".to_owned(), format!("{}: {held}", hold.name))
}

fn gap_row(gap: &Gap) -> (String, String) {
    let [since, until] = [gap.since, gap.until].map(catalog::whole_seconds);
    ("gap".to_owned(), format!("no restore points between {since} and {until}"))
}

/// `archive points`.
pub(super) async fn points(
    context: &Context,
    catalog: Catalog,
    at: At,
    limit: usize,
) -> Result<(), Failure> {
    let listing = with(&catalog, move |catalog| {
        let (last, mut txids) = (catalog.last_up_to(at)?, catalog.txids());
        if last == 0 {
            // Called for its error, which explains why no point matches.
            catalog.plan(at)?;
        }
        txids.retain(|txid| *txid <= last);
        catalog.points(&txids[txids.len().saturating_sub(limit)..])
    });
    let points = listing.await?;
    let name = |point: &Point| format!("tx{}", point.txid);
    let row = |point: &Point| {
        let index = point.raft_index.map_or("-".to_owned(), |index| index.to_string());
        let size = if point.database_bytes == 0 {
            "encrypted".to_owned()
        } else {
            friendly_bytes(point.database_bytes)
        };
        vec![name(point), format!("{:.3}", point.time), index, size]
    };
    let text = table(&["POINT", "TIME", "INDEX", "DATABASE"], points.iter().map(row));
    context.print(&Report { data: json!(points), names: points.iter().map(name).collect(), text })
}

/// `archive verify`.
pub(super) async fn verify(
    context: &Context,
    catalog: Catalog,
    quick: bool,
) -> Result<(), Failure> {
    let bytes = catalog.files.iter().map(|file| file.bytes).sum();
    let mut progress = Progress::begin("reading", Some(bytes), context.progress());
    let reading = with(&catalog, move |catalog| {
        catalog.verify(if quick { Depth::Ends } else { Depth::Whole }, &mut |bytes| {
            progress.add(bytes);
        })?;
        Ok((catalog.losses()?, catalog.damaged.clone(), catalog.txids().len()))
    });
    let (losses, damaged, points) = reading.await?;
    let (url, is_valid) = (catalog.archive.to_string(), losses.is_empty() && damaged.is_empty());
    if is_valid && points == 0 {
        return Err(Failure::new(
            Exit::NotFound,
            format!("{url} has no restore point, so nothing was verified"),
        ));
    }
    let mut text: String =
        damaged.iter().map(|(name, why)| format!("{name} is damaged: {why}\n")).collect();
    text.extend(losses.iter().map(|loss| format!("{loss}\n")));
    let data = json!({ "url": url, "sound": is_valid, "files": catalog.files.len(), "points": points, "damaged": damaged, "lost": losses });
    if is_valid {
        let text = format!(
            "{url} is {}: {}\n",
            if quick { "complete" } else { "valid" },
            amount(&catalog.files)
        );
        return context.print_unless_quiet(&Report { data, names: Vec::new(), text });
    }
    context.print(&Report { data, names: damaged.into_keys().collect(), text })?;
    let effect = if losses.is_empty() {
        "other files have the same contents, so no restore point is lost"
    } else {
        "restore points are lost"
    };
    Err(Failure::new(Exit::Invalid, format!("files in {url} are missing or damaged: {effect}")))
}
