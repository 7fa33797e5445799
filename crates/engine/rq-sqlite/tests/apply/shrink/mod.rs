//! Shrinks random databases beside random writes, and shows that each rule of shrinking is needed.

mod damage;
mod formats;
mod replicas;
mod workload;

use rq_sqlite::{ShrinkAction, ShrinkRule, ShrinkStep};

use self::{
    replicas::{Replicas, Verdict},
    workload::Workload,
};
use crate::undo::oracle::Dice;

/// The seeds of a search, which `RQ_SEED` and `RQ_SHRINK_CASES` can set.
#[expect(clippy::print_stderr, reason = "a failing search shows its seed")]
fn seeds(default_count: u64) -> impl Iterator<Item = u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse().unwrap());
    let first = number("RQ_SEED").unwrap_or(1);
    (first..first + number("RQ_SHRINK_CASES").unwrap_or(default_count))
        .inspect(|seed| eprintln!("RQ_SEED={seed}"))
}

/// Purges a random database, and shrinks it while the workload continues.
fn search(seed: u64) -> Verdict {
    let mut workload = Workload::new(seed);
    let mut dice = Dice(!seed);
    let mut replicas = Replicas::new(dice.pick(&[512, 1024, 4096, 4096, 8192, 65536]));
    replicas.write(&workload.fill_and_purge(replicas.page_size))?;
    // A small budget makes the steps do less than they were planned for.
    replicas.budget = dice.pick(&[0, 0, 0, 40]);

    let moves = dice.pick(&[8, 30, 200]);
    let (mut shrinker, mut earlier_steps) = (replicas.shrinker(), Vec::new());
    for _ in 0..20_000 {
        let is_locked = shrinker.wants_write_lock();
        let step = match shrinker.advance(moves).map_err(|error| error.to_string())? {
            ShrinkAction::Continue => None,
            ShrinkAction::Commit(step) => Some(step),
            ShrinkAction::Finish { leaked_page: None } => return check_final_size(&replicas),
            ShrinkAction::Finish { leaked_page } => return Err(format!("leaked {leaked_page:?}")),
        };
        if !is_locked {
            replicas.write(&workload.some_writes())?;
        }
        if let Some(step) = step {
            replicas.step(&step)?;
            earlier_steps.push(step);
        }
        if !earlier_steps.is_empty() && dice.below(4) == 0 {
            let earlier = &earlier_steps[dice.below(earlier_steps.len())];
            replicas.step(&distorted(earlier, &mut dice, replicas.page_count()))?;
        }
        if is_locked {
            replicas.write(&workload.some_writes())?;
        }
        if dice.below(20) == 0 {
            replicas.restart_follower();
        }
    }
    Err("the job does not end".to_owned())
}

/// An outdated step, with some of its links replaced at random.
fn distorted(step: &ShrinkStep, dice: &mut Dice, page_count: u32) -> ShrinkStep {
    let mut step = step.clone();
    let percent = dice.pick(&[0, 5, 50]);
    for link in &mut step.links {
        link.is_moved |= dice.below(4) == 0;
        if dice.below(100) < percent {
            let page = u32::try_from(dice.below(page_count as usize + 2)).unwrap();
            link.page = dice.pick(&[page, page, page, link.page, 0, 1, u32::MAX]);
            link.parent_distance = dice.pick(&[link.parent_distance, 0, 1, 2, u32::MAX]);
        }
    }
    step
}

/// Requires that little is free besides what the last writes have just freed.
fn check_final_size(replicas: &Replicas) -> Verdict {
    let (count, free) = (replicas.page_count(), replicas.free_count());
    if free > count / 20 + replicas.recently_freed() {
        return Err(format!("{free} of {count} pages are still free"));
    }
    Ok(())
}

/// The first failure of a search that omits some rules.
fn failure_without(rules: &'static [ShrinkRule], search: impl Fn(u64) -> Verdict) -> String {
    ShrinkRule::omit(rules);
    let failure = (1..=40).find_map(|seed| search(seed).err());
    ShrinkRule::omit(&[]);
    failure.unwrap_or_else(|| panic!("the search passes without {rules:?}"))
}

#[test]
fn random_databases_shrink_beside_random_writes() {
    seeds(6).for_each(|seed| search(seed).unwrap());
}

#[test]
fn tier2_many_random_databases_shrink_beside_random_writes() {
    seeds(40).for_each(|seed| search(seed + 1000).unwrap());
}

#[test]
fn tier2_the_search_fails_without_each_rule_of_a_step() {
    use ShrinkRule::{CheckStep, LowestTrunkFirst, ProveWholePath, RaiseCookie, TruncateOnlyFree};
    let cases: [(&[ShrinkRule], &str); 4] = [
        (&[ProveWholePath, CheckStep], ""),
        (&[RaiseCookie, CheckStep], "an open connection"),
        (&[TruncateOnlyFree, CheckStep], "integrity_check"),
        (&[LowestTrunkFirst], "lower free page"),
    ];
    for (rules, expected) in cases {
        let failure = failure_without(rules, search);
        assert!(failure.contains(expected), "{rules:?}: {failure}");
    }
}

#[test]
fn the_check_rolls_back_a_wrong_step() {
    use ShrinkRule::{CopyExactly, RaiseCookie, TruncateOnlyFree};
    let cases: [(&[ShrinkRule], &str); 3] = [
        (&[CopyExactly], "differs from the old page"),
        (&[RaiseCookie], "header is wrong"),
        (&[TruncateOnlyFree], "would be lost"),
    ];
    for (rules, expected) in cases {
        // `Replicas::step` reports a refusal only after it has found the database intact.
        let failure = failure_without(rules, |_| Replicas::purged(4096).shrink_quietly(30));
        assert!(failure.starts_with("refused: a step of the shrink failed its check"), "{failure}");
        assert!(failure.contains(expected), "{rules:?}: {failure}");
    }
}

#[test]
fn a_quiet_database_keeps_no_free_page() {
    for page_size in [512, 4096, 65536] {
        let mut replicas = Replicas::purged(page_size);
        let (used, estimate) = (replicas.page_count() - replicas.free_count(), replicas.estimate());
        replicas.shrink_quietly(50).unwrap();
        assert_eq!((replicas.page_count(), replicas.free_count()), (used, 0));
        assert_eq!(replicas.file_bytes(), u64::from(used) * u64::from(page_size));
        assert_eq!(replicas.moved * u64::from(page_size), estimate.moved, "each page moves once");
        assert_eq!(replicas.schema_changes, 1, "the roots move together");
        assert!(estimate.is_worthwhile && !replicas.estimate().is_worthwhile);
    }
}

#[test]
fn a_long_chain_is_moved_in_steps_that_share_its_path() {
    let mut replicas = Replicas::new(512);
    let statements = [
        "CREATE TABLE early (value)",
        "CREATE TABLE late (value)",
        "INSERT INTO early VALUES (zeroblob(2000000))",
        "INSERT INTO late VALUES (replace(hex(zeroblob(100000)), '00', '0123456789'))",
        "DELETE FROM early",
    ];
    replicas.write(&statements.map(str::to_owned)).unwrap();
    replicas.shrink_quietly(4).unwrap();
    assert_eq!(replicas.free_count(), 0);
    // The chain has about 2,000 pages. Four moves per step would take 500 steps.
    assert!(replicas.steps < 150, "{} steps", replicas.steps);
}
