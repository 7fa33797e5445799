//! Shrinks files with unusual formats and sizes.

use std::{fs::File, os::unix::fs::FileExt as _};

use rq_sqlite::{Maintenance, ShrinkRule, ShrinkStep, lock_page};

use super::{
    failure_without,
    replicas::{Replicas, Verdict},
};
use crate::{
    harness::{Item, Work},
    undo::oracle::Dice,
};

fn with_auto_vacuum() -> Replicas {
    let mut replicas = Replicas::new(1024);
    let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: Some(2) };
    replicas.apply(&Item::new(Work::Maintenance(vacuum))).unwrap();
    replicas.fill_and_purge();
    replicas
}

fn with_reserved_bytes() -> Replicas {
    let mut replicas = Replicas::with_file(1024, |path| {
        let file = File::options().write(true).open(path).unwrap();
        file.write_all_at(&[8], 20).unwrap();
        // The empty content area of page 1 begins where the reserved bytes do.
        file.write_all_at(&1016_u16.to_be_bytes(), 105).unwrap();
    });
    replicas.fill_and_purge();
    replicas
}

#[test]
fn other_formats_are_refused_by_the_job_and_by_each_step() {
    for (mut replicas, feature) in
        [(with_auto_vacuum(), "auto_vacuum"), (with_reserved_bytes(), "reserved bytes")]
    {
        let count = replicas.page_count();
        for refusal in [replicas.shrink_quietly(30), replicas.step(&ShrinkStep::default())] {
            let refusal = refusal.unwrap_err();
            assert!(refusal.starts_with(&format!("refused: the database uses {feature}")));
            assert!(refusal.contains("rqctl restore run"), "{refusal}");
        }
        assert_eq!(replicas.page_count(), count);
    }
}

#[test]
fn without_that_refusal_the_pointer_maps_are_corrupted() {
    let failure =
        failure_without(&[ShrinkRule::RefuseFormat], |_| with_auto_vacuum().shrink_quietly(30));
    assert!(failure.starts_with("integrity_check"), "{failure}");
}

/// Appends free pages to an intact database without any, until it has `count` pages. The file stays
/// sparse, so that no test has to write a gigabyte. The last of `order` is used first.
fn append_free_pages(replicas: &mut Replicas, count: u32, order: impl Fn(&mut Vec<u32>)) {
    assert_eq!(replicas.free_count(), 0);
    let size = replicas.page_size;
    let mut free: Vec<u32> =
        (replicas.page_count() + 1..=count).filter(|page| *page != lock_page(size)).collect();
    order(&mut free);
    replicas.edit_files(true, |file| {
        file.set_len(u64::from(count) * u64::from(size)).unwrap();
        let mut next = 0;
        for members in free.chunks(size as usize / 4 - 8) {
            let (trunk, leaves) = members.split_first().unwrap();
            let header = [next, u32::try_from(leaves.len()).unwrap()];
            let bytes: Vec<u8> =
                header.iter().chain(leaves).flat_map(|n| n.to_be_bytes()).collect();
            file.write_all_at(&bytes, u64::from(trunk - 1) * u64::from(size)).unwrap();
            next = *trunk;
        }
        let header = [count, next, u32::try_from(free.len()).unwrap()];
        file.write_all_at(&header.map(u32::to_be_bytes).concat(), 28).unwrap();
    });
    // Comparing a gigabyte of free pages after each step would take too long.
    replicas.compares_pages = false;
    replicas.check().unwrap();
}

/// Shrinks a file of over 1 GiB, whose tables lie on both sides of the lock page.
fn shrink_across_the_lock_page() -> Verdict {
    let mut replicas = Replicas::new(8192);
    let lock_page = lock_page(replicas.page_size);
    append_free_pages(&mut replicas, lock_page + 50, |_| {});
    let statements = [
        "CREATE TABLE late (value)",
        "INSERT INTO late VALUES (replace(hex(zeroblob(2000000)), '00', '0123456789'))",
    ];
    replicas.write(&statements.map(str::to_owned))?;
    let sql = "SELECT min(pageno) < ?1 AND max(pageno) > ?1 FROM dbstat WHERE name = 'late'";
    assert!(replicas.observer().query_row(sql, [lock_page], |row| row.get::<_, bool>(0)).unwrap());
    let used = replicas.page_count() - replicas.free_count() - 1;
    replicas.shrink_quietly(500)?;
    assert_eq!(replicas.file_bytes(), u64::from(used * replicas.page_size));
    replicas.compares_pages = true;
    replicas.check()
}

#[test]
fn a_file_beyond_one_gibibyte_shrinks_past_the_lock_page() {
    shrink_across_the_lock_page().unwrap();
    let failure =
        failure_without(&[ShrinkRule::TruncateLockPage], |_| shrink_across_the_lock_page());
    assert_eq!(failure, "the file ends with the lock page");
}

#[test]
fn a_scattered_free_list_is_ordered_in_several_small_steps() {
    let mut replicas = Replicas::new(512);
    // 200 regions, whose pages are scattered over 200 trunks.
    append_free_pages(&mut replicas, 24_000, |free| {
        let mut dice = Dice(1);
        for position in 1..free.len() {
            free.swap(position, dice.below(position + 1));
        }
    });
    replicas.fill_and_purge();
    replicas.budget = 100;
    replicas.shrink_quietly(20).unwrap();
    assert_eq!(replicas.free_count(), 0);
    assert!((10..100).contains(&replicas.steps), "{} steps", replicas.steps);
    replicas.compares_pages = true;
    replicas.check().unwrap();
}
