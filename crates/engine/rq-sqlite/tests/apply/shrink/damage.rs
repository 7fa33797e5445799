//! Shrinks databases with damaged pages.

use std::{fs::File, os::unix::fs::FileExt as _};

use rq_sqlite::{ShrinkAction, ShrinkRule};
use rusqlite::Connection;

use super::{
    failure_without,
    replicas::{Replicas, Verdict, digest, integrity_check},
    seeds,
};
use crate::undo::oracle::Dice;

const PAGE_SIZE: u32 = 1024;

fn position(page: u32, offset: u32) -> u64 {
    u64::from((page - 1) * PAGE_SIZE + offset)
}

fn read_number(file: &File, page: u32, offset: u32) -> u32 {
    let mut bytes = [0; 4];
    file.read_exact_at(&mut bytes, position(page, offset)).unwrap();
    u32::from_be_bytes(bytes)
}

fn write_number(file: &File, page: u32, offset: u32, number: u32) {
    file.write_all_at(&number.to_be_bytes(), position(page, offset)).unwrap();
}

/// A random page of the purged tables that meets a condition on `dbstat`.
fn random_page(replicas: &Replicas, dice: &mut Dice, condition: &str) -> u32 {
    let sql = format!(
        "SELECT pageno FROM dbstat WHERE name NOT IN ('sqlite_schema', 'counter') AND {condition}"
    );
    let mut statement = replicas.observer().prepare(&sql).unwrap();
    let pages = statement.query_map([], |row| row.get(0)).unwrap();
    dice.pick(&pages.collect::<Result<Vec<u32>, _>>().unwrap())
}

/// Runs a job beside writes that take no new page. Returns the refusal, and the number of steps.
fn shrink(replicas: &mut Replicas) -> (Option<String>, u32) {
    let (mut shrinker, mut steps) = (replicas.shrinker(), 0);
    loop {
        match shrinker.advance(2) {
            Ok(ShrinkAction::Continue) => {}
            Ok(ShrinkAction::Commit(step)) => {
                steps += 1;
                if let Err(refusal) = replicas.apply_step(&step) {
                    return (Some(refusal), steps);
                }
            }
            Ok(ShrinkAction::Finish { .. }) => return (None, steps),
            Err(error) => return (Some(error.to_string()), steps),
        }
        replicas.write(&["UPDATE counter SET value = value".to_owned()]).unwrap();
    }
}

/// Damages the structure of a database. The job must refuse it before its first step.
fn search_structure(seed: u64) -> Verdict {
    let (mut replicas, mut dice) = (Replicas::purged(PAGE_SIZE), Dice(seed));
    let used = random_page(&replicas, &mut dice, "true");
    let leaf = random_page(&replicas, &mut dice, "pagetype = 'leaf' AND name = 'early'");
    let interior = random_page(&replicas, &mut dice, "pagetype = 'internal' AND name = 'late'");
    let overflow = random_page(&replicas, &mut dice, "path LIKE '%+000000'");
    replicas.edit_files(true, |file| {
        let trunk = read_number(file, 1, 32);
        match seed % 8 {
            0 => write_number(file, trunk, 8, used),
            1 => write_number(file, leaf, 0, 0),
            // A second parent, a cycle in a tree, and a cycle in a chain.
            2 => write_number(file, interior, 8, leaf),
            3 => write_number(file, interior, 8, interior),
            4 => write_number(file, overflow, 0, overflow),
            5 => write_number(file, interior, 8, 1_000_000),
            6 => write_number(file, trunk, 0, trunk),
            _ => write_number(file, trunk, 8, read_number(file, trunk, 12)),
        }
    });
    assert_ne!(integrity_check(replicas.observer()), "ok");
    match shrink(&mut replicas) {
        (Some(refusal), 0) if refusal.contains("rqctl runbook damaged-file") => Ok(()),
        (refusal, steps) => Err(format!("{refusal:?} after {steps} steps")),
    }
}

/// Puts a page that is in use on the free list. No row may be lost.
fn search_lost_rows(seed: u64) -> Verdict {
    let (mut replicas, mut dice) = (Replicas::purged(PAGE_SIZE), Dice(seed));
    let low_page = random_page(&replicas, &mut dice, "name = 'early' AND pagetype = 'leaf'");
    replicas.edit_files(true, |file| write_number(file, read_number(file, 1, 32), 8, low_page));
    let before = digest(replicas.observer()).unwrap();
    shrink(&mut replicas);
    if digest(replicas.observer()).ok() != Some(before) {
        return Err("rows are lost".to_owned());
    }
    Ok(())
}

#[test]
fn a_damaged_structure_is_refused_before_the_first_step() {
    seeds(16).for_each(|seed| search_structure(seed).unwrap());
}

#[test]
fn without_the_survey_a_page_in_use_is_overwritten() {
    seeds(4).for_each(|seed| search_lost_rows(seed).unwrap());
    assert_eq!(failure_without(&[ShrinkRule::RefuseDamage], search_lost_rows), "rows are lost");
}

#[test]
fn random_damage_on_the_leader_loses_no_row_and_reaches_no_follower() {
    for seed in seeds(30) {
        let (mut replicas, mut dice) = (Replicas::purged(PAGE_SIZE), Dice(seed));
        let expected = digest(replicas.observer()).unwrap();
        let page = random_page(&replicas, &mut dice, "true");
        let noise = [(); 6].map(|()| {
            let span = dice.pick(&[16, PAGE_SIZE as usize]);
            (u32::try_from(dice.below(span)).unwrap(), u8::try_from(dice.below(256)).unwrap())
        });
        replicas.edit_files(false, |file| {
            for (offset, byte) in &noise[..=usize::try_from(seed % 6).unwrap()] {
                file.write_all_at(&[*byte], position(page, *offset)).unwrap();
            }
        });
        let before = digest(replicas.observer()).ok();
        shrink(&mut replicas);
        assert!(before.is_none() || before == digest(replicas.observer()).ok());
        let follower = Connection::open(replicas.follower.database_options().path).unwrap();
        assert_eq!(integrity_check(&follower), "ok");
        assert_eq!(digest(&follower).unwrap(), expected);
    }
}

#[test]
fn a_leaked_page_is_kept_and_reported() {
    let mut replicas = Replicas::purged(PAGE_SIZE);
    let leaked = replicas.page_count() + 1;
    replicas.edit_files(true, |file| {
        write_number(file, leaked, PAGE_SIZE - 4, 7);
        write_number(file, 1, 28, leaked);
    });
    let (expected, mut shrinker) = (digest(replicas.observer()).unwrap(), replicas.shrinker());
    let leaked_page = loop {
        match shrinker.advance(100).unwrap() {
            ShrinkAction::Continue => {}
            ShrinkAction::Commit(step) => drop(replicas.apply_step(&step).unwrap()),
            ShrinkAction::Finish { leaked_page } => break leaked_page,
        }
    };
    assert_eq!((leaked_page, replicas.page_count()), (Some(leaked), leaked));
    assert_eq!(digest(replicas.observer()).unwrap(), expected);
}
