//! `backup prune`: removes the backups that no retention rule keeps.

use jiff::Timestamp;

use rq_api::status::friendly_bytes;
use rq_backup::{Keep, RetentionCandidate};
use rq_command::Context;
use rq_terminal::{
    failure::Failure,
    report::{Format, Report, table_without},
    terminal::{self, Danger},
};
use serde_json::json;

use crate::{
    backup::{
        catalog::{self, BackupFile, Directory},
        leftovers,
        output::remove_partial_files,
    },
    cli::BackupPrune,
};

/// A backup and the reasons to keep it. Without a reason it is removed.
struct RetentionDecision {
    copy: BackupFile,
    reasons: Vec<String>,
}

/// `backup prune`.
pub(super) async fn prune(context: &Context, args: &BackupPrune) -> Result<(), Failure> {
    if let Some(within) = &args.keep_within {
        within.check()?;
    }
    let place = &args.place;
    let copies = catalog::inventory(&Directory::of(&args.place)?).await?.with_warnings();
    if copies.is_empty() {
        terminal::warn(&catalog::no_backups(&args.place).await.message);
    }
    let rules = rules(args);
    if rules == Keep::default() {
        terminal::warn(
            "all retention rules are 0, so no backup is removed; to keep only the newest, use --keep-last 1",
        );
    }
    if let Some(newest) = copies.iter().rfind(|backup| backup.has_data() && backup.is_complete()) {
        for warning in catalog::index_conflicts(newest, &copies) {
            terminal::warn(&warning);
        }
    }
    let cold = copies.iter().filter(|backup| backup.is_cold()).count();
    if cold > 0 {
        terminal::warn(&format!(
            "keeping {} whose manifest is in cold storage; let a lifecycle rule expire such files, or retrieve the manifests",
            rq_text::counted(cold, "backup")
        ));
    }
    let decisions = apply_rules(copies, rules, catalog::now());
    if !context.global.dry_run {
        remove_partial_files(&args.place);
        leftovers::remove_temporary();
    }
    let old: Vec<_> = decisions.iter().filter(|decisions| decisions.reasons.is_empty()).collect();
    let bytes = friendly_bytes(old.iter().map(|decisions| decisions.copy.bytes).sum());
    let count = rq_text::counted(old.len(), "backup");
    let is_for_people = context.global.output == Format::Table;
    if is_for_people && !context.global.quiet {
        // Show the list before asking for confirmation.
        terminal::print(terminal::printable(&report(&decisions, false).text).as_bytes())?;
    }
    if !context.global.dry_run && !old.is_empty() {
        let change = format!("This permanently removes {count} ({bytes}) from {place}");
        context.consent.ask(&change, &Danger::Moderate)?;
        context.begin_change()?;
        // Continue after an error, so that one locked object does not block the rest.
        let mut refusals = Vec::new();
        for decisions in &old {
            refusals.extend(catalog::remove(&decisions.copy).await.err());
        }
        if let Some(first) = refusals.first() {
            let reasons: Vec<_> = refusals.iter().map(|failure| failure.message.as_str()).collect();
            let done = old.len() - refusals.len();
            let message = format!("{}\nremoved {done} of {count}", reasons.join("\n"));
            return Err(Failure::new(first.exit, message));
        }
    }
    if is_for_people {
        context.say(&match (old.is_empty(), context.global.dry_run) {
            (true, _) => "nothing to remove".to_owned(),
            (false, true) => format!("{count} ({bytes}) would be removed; nothing was changed"),
            (false, false) => format!("{count} removed, {bytes} freed"),
        });
    } else {
        context.print_unless_quiet(&report(&decisions, !context.global.dry_run))?;
    }
    context.end_dry_run(context.global.dry_run && !old.is_empty())
}

fn rules(args: &BackupPrune) -> Keep {
    Keep {
        last: args.keep_last.unwrap_or_default(),
        hourly: args.keep_hourly.unwrap_or_default(),
        daily: args.keep_daily.unwrap_or_default(),
        weekly: args.keep_weekly.unwrap_or_default(),
        monthly: args.keep_monthly.unwrap_or_default(),
        yearly: args.keep_yearly.unwrap_or_default(),
        within: args.keep_within.as_ref().map(|within| within.period).unwrap_or_default(),
    }
}

/// Applies the retention rules per cluster and set of tables. Always keeps the newest full backup, the backup that it
/// would hide, each cluster's most advanced ones, and backups that are damaged or have no manifest.
fn apply_rules(copies: Vec<BackupFile>, rules: Keep, now: Timestamp) -> Vec<RetentionDecision> {
    let unsurpassed: Vec<_> =
        catalog::unsurpassed(&copies).iter().map(|backup| backup.path.clone()).collect();
    let mut decisions: Vec<_> = copies
        .into_iter()
        .map(|copy| RetentionDecision {
            reasons: copy.valid_manifest().err().into_iter().collect(),
            copy,
        })
        .collect();
    // Group by cluster, tables and emptiness, so that neither a partial backup nor one of a new, empty cluster
    // displaces a real one. Backups without a cluster ID belong to the oldest known cluster.
    let first = decisions
        .iter()
        .find_map(|decisions| decisions.copy.valid_manifest().ok()?.cluster.clone());
    let candidates = decisions.iter_mut().filter_map(|RetentionDecision { copy, reasons }| {
        let manifest = copy.valid_manifest().ok().filter(|_| !copy.is_external)?;
        let mut tables = manifest.tables.clone();
        tables.sort();
        let series = (
            manifest.cluster.clone().or_else(|| first.clone()),
            tables,
            manifest.excluded.clone(),
            copy.is_empty,
        );
        Some((
            RetentionCandidate { time: copy.time(), series, is_complete: copy.is_complete() },
            reasons,
        ))
    });
    let (candidates, slots): (Vec<_>, Vec<_>) = candidates.unzip();
    for (slot, reasons) in slots.into_iter().zip(rules.reasons(&candidates, now)) {
        *slot = reasons;
    }
    for pinned in decisions.iter_mut().filter(|decision| decision.copy.is_pinned) {
        pinned.reasons.push("pinned".to_owned());
    }
    let all: Vec<_> = decisions.iter().map(|decisions| &decisions.copy).collect();
    let newest = all.iter().rfind(|copy| copy.is_complete());
    let hidden =
        newest.and_then(|newest| catalog::hidden_by(newest, &all)).map(|it| it.path.clone());
    let hidden =
        decisions.iter_mut().find(|decisions| Some(&decisions.copy.path) == hidden.as_ref());
    if let Some(hidden) = hidden.filter(|hidden| hidden.reasons.is_empty()) {
        hidden.reasons.push("last before an empty or new cluster".to_owned());
    }
    for RetentionDecision { copy, reasons } in &mut decisions {
        let reason = if !reasons.is_empty() {
            continue;
        } else if copy.is_external {
            "target of a link"
        } else if rules == Keep::default() {
            "no rule"
        } else if unsurpassed.contains(&copy.path) {
            "no later backup reaches its log index"
        } else {
            continue;
        };
        reasons.push(reason.to_owned());
    }
    decisions
}

fn report(decisions: &[RetentionDecision], is_done: bool) -> Report {
    let row = |RetentionDecision { copy, reasons }: &RetentionDecision| {
        let what = if reasons.is_empty() { "remove" } else { "keep" };
        let (time, size) = (catalog::whole_seconds(copy.time()), friendly_bytes(copy.bytes));
        vec![what.to_owned(), copy.path.to_string(), time, size, reasons.join(", ")]
    };
    let data = |RetentionDecision { copy, reasons }: &RetentionDecision| {
        let (keep, removed) = (!reasons.is_empty(), reasons.is_empty() && is_done);
        json!({ "path": copy.path, "bytes": copy.bytes, "keep": keep, "reasons": reasons, "removed": removed })
    };
    let old = decisions.iter().filter(|decisions| decisions.reasons.is_empty());
    let header = ["", "BACKUP", "TIME", "SIZE", "REASON"];
    Report {
        data: decisions.iter().map(data).collect(),
        names: old.map(|decisions| decisions.copy.path.to_string()).collect(),
        text: if decisions.is_empty() {
            String::new()
        } else {
            table_without(&["TIME"], &header, decisions.iter().map(row))
        },
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{
        backup::catalog::{Compression, Manifest, ManifestProblem},
        cli::BackupFileFormat,
    };

    fn copy(time: &str, tables: &[&str], is_checked: bool) -> BackupFile {
        let time: Timestamp = format!("{time}:00Z").parse().unwrap();
        let manifest = Manifest {
            version: 1,
            time,
            applied_index: None,
            confirmed: None,
            follows: Vec::new(),
            node: String::new(),
            cluster: None,
            bytes: 1,
            sha256: String::new(),
            form: BackupFileFormat::Sqlite,
            compression: Compression::None,
            tables: tables.iter().map(|table| (*table).to_owned()).collect(),
            excluded: catalog::Exclusions::default(),
            empty: None,
            successor: false,
            damaged: false,
            recipients: Vec::new(),
            replacement: None,
            tool: String::new(),
        };
        let manifest =
            if is_checked { Ok(manifest) } else { Err(ManifestProblem::none("no manifest")) };
        let path = rq_command::Location::of(time.to_string());
        BackupFile {
            file: catalog::File::of(&path).unwrap(),
            path,
            bytes: 1,
            manifest,
            is_empty: false,
            is_pinned: false,
            verified: None,
            estimated_time: (time, catalog::TimeSource::Recorded),
            is_external: false,
            place: rq_backup::BackupPlace::default(),
        }
    }

    fn reasons(mut copies: Vec<BackupFile>, rules: [Option<usize>; 3]) -> Vec<String> {
        let [last, daily, weekly] = rules.map(Option::unwrap_or_default);
        catalog::sort(&mut copies, Timestamp::MAX);
        apply_rules(copies, Keep { last, daily, weekly, ..Keep::default() }, Timestamp::MAX)
            .into_iter()
            .map(|decisions| decisions.reasons.join(", "))
            .collect()
    }

    #[test]
    fn each_rule_keeps_the_newest_backup_of_its_period() {
        let copies = || {
            [
                "2026-12-25T01:00",
                "2026-12-31T01:00",
                "2026-12-31T09:00",
                "2027-01-01T02:00",
                "2027-01-04T02:00",
            ]
            .map(|time| copy(time, &[], true))
            .to_vec()
        };
        assert_eq!(
            reasons(copies(), [Some(2), Some(3), Some(2)]),
            [
                "",
                "",
                "daily 2026-12-31",
                "last 2, daily 2027-01-01, weekly 2026-W53",
                "newest, last 1, daily 2027-01-04, weekly 2027-W01"
            ]
        );
        assert_eq!(
            reasons(copies(), [Some(0), None, None]),
            ["no rule", "no rule", "no rule", "no rule", "newest"]
        );
        assert_eq!(reasons(copies(), [None, None, Some(99)])[0], "weekly 2026-W52");
    }

    #[test]
    fn backups_without_a_manifest_are_kept_but_not_counted() {
        let copies = vec![
            copy("2026-01-01T00:00", &[], true),
            copy("2026-01-02T00:00", &[], true),
            copy("2026-01-03T00:00", &["t"], true),
            copy("2026-01-04T00:00", &[], false),
        ];
        assert_eq!(
            reasons(copies, [Some(1), None, None]),
            ["", "newest, last 1", "last 1", "no manifest"]
        );
    }

    #[test]
    fn backups_of_a_damaged_database_are_kept_but_not_counted() {
        let copies = (1..=5).map(|day| {
            let mut copy = copy(&format!("2026-01-0{day}T00:00"), &[], true);
            copy.manifest.as_mut().unwrap().damaged = day > 3;
            copy
        });
        assert_eq!(
            reasons(copies.collect(), [Some(1), Some(2), None]),
            [
                "",
                "daily 2026-01-02",
                "newest, last 1, daily 2026-01-03",
                "from a damaged database",
                "from a damaged database"
            ]
        );
    }

    #[test]
    fn retention_applies_per_cluster() {
        let clusters = [None, Some("real"), Some("empty"), Some("empty")];
        let copies = (1..).zip(clusters).map(|(day, cluster)| {
            let mut copy = copy(&format!("2026-01-0{day}T00:00"), &[], true);
            copy.manifest.as_mut().unwrap().cluster = cluster.map(str::to_owned);
            copy
        });
        assert_eq!(
            reasons(copies.collect(), [Some(1), None, None]),
            ["", "last 1", "", "newest, last 1"]
        );
    }

    #[test]
    fn empty_backups_never_displace_the_last_one_with_data() {
        let copies: Vec<_> = (1..=4)
            .map(|day| BackupFile {
                is_empty: day > 2,
                ..copy(&format!("2026-01-0{day}T00:00"), &[], true)
            })
            .collect();
        assert_eq!(
            reasons(copies.clone(), [Some(1), None, None]),
            ["", "last 1", "", "newest, last 1"]
        );
        assert_eq!(
            reasons(copies, [Some(0), None, None]),
            ["no rule", "last before an empty or new cluster", "no rule", "newest"]
        );
    }

    #[test]
    fn partial_backups_do_not_displace_full_ones() {
        let copies = vec![
            copy("2026-01-01T03:00", &[], true),
            copy("2026-01-01T04:00", &["a", "b"], true),
            copy("2026-01-02T03:00", &[], true),
            copy("2026-01-02T04:00", &["b", "a"], true),
        ];
        assert_eq!(
            reasons(copies.clone(), [None, Some(2), None]),
            [
                "daily 2026-01-01",
                "daily 2026-01-01",
                "newest, daily 2026-01-02",
                "daily 2026-01-02"
            ]
        );
        assert_eq!(reasons(copies, [Some(1), None, None]), ["", "", "newest, last 1", "last 1"]);
    }
}
