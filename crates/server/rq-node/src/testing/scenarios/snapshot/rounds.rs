//! The number of rounds in a transfer: one if little is written meanwhile, however large the database is; otherwise a
//! further round sends the changed pages.

use std::sync::{Arc, mpsc};

use rq_storage::{Execution, FaultFiles, FaultHook, Operation, Verdict};
use rq_transport::Network;

use crate::{
    replication::snapshot::{TransferError, TransferOptions},
    testing::simulator::{
        transfers::{Disk, Fate, Party, TO, Wires, check, send_with, small, transfers},
        world::scratch_directory,
    },
};

/// The minimum number of pages that the test data takes.
const PAGES_MIN: u64 = 9_000;

/// Options with a message size that gives a moderate number of messages.
fn medium() -> TransferOptions {
    TransferOptions { chunk_bytes: 64 * 4096, ..TransferOptions::default() }
}

/// Small rows before and after enough content to make the database count as large.
fn large() -> Party {
    let party = Party::new();
    party.grow(100);
    party.apply(&[
        "INSERT INTO t (id, x) VALUES (1000, randomblob(40000000))",
        "INSERT INTO t (id, x) SELECT id + 2000, randomblob(1000) FROM t WHERE id <= 100",
    ]);
    party
}

/// Changes a row on a page that is sent early, and one on a page that is sent late.
const CHANGE: [&str; 1] = ["UPDATE t SET x = randomblob(1000) WHERE id IN (7, 2007)"];

#[tokio::test(start_paused = true)]
async fn tier2_a_large_database_needs_one_round_if_little_is_written_meanwhile() {
    let (source, target) = (Arc::new(large()), Party::new());
    let before = source.image();
    let wires = Wires::to(&target);
    let writer = Arc::clone(&source);
    wires.decide(move |number, _| {
        if [5, 60].contains(&number) {
            writer.apply(&CHANGE);
            // Checkpoints as far as the reader allows.
            let fold = writer.durability.with_checkpointer(rq_sqlite::Checkpointer::backfill);
            fold.expect("it is open").unwrap();
        }
        Fate::Arrives
    });
    let sent = send_with(&source, &wires, medium()).await.unwrap();
    check(&source, &target, &sent);
    assert!(wires.calls() > 60 && sent.page_count > PAGES_MIN, "{sent:?}");
    assert_eq!((sent.rounds, sent.pages_sent), (1, sent.page_count));
    assert_eq!(Some(sent.applied), before.applied, "what came later is not in it");
    assert_eq!(target.image(), before);
}

/// Sends a snapshot during these writes, which are large enough to release the first round's transaction. Returns the
/// number of pages sent again.
async fn sent_again(source: &Arc<Party>, writes: [&'static str; 2]) -> u64 {
    let target = Party::new();
    let wires = Wires::to(&target);
    let writer = Arc::clone(source);
    wires.decide(move |number, _| {
        // Write late, after the affected pages have been sent.
        let write = number.checked_sub(30).and_then(|at| writes.get(usize::try_from(at).unwrap()));
        if let Some(sql) = write {
            writer.apply(&[sql]);
        }
        Fate::Arrives
    });
    let options = TransferOptions { wal_growth_max: 20_000, ..small() };
    let sent = send_with(source, &wires, options).await.unwrap();
    check(source, &target, &sent);
    assert!(sent.rounds > 1, "{sent:?}");
    sent.pages_sent - sent.page_count
}

#[tokio::test(start_paused = true)]
async fn what_changed_after_it_was_sent_is_sent_again_and_what_changed_back_is_not() {
    let source = Arc::new(Party::new());
    source.fill(800);
    source.apply(&["CREATE TABLE kept AS SELECT id, x FROM t WHERE id < 60"]);
    let away = "UPDATE t SET x = zeroblob(1000) WHERE id < 60";
    let back = "UPDATE t SET x = (SELECT x FROM kept WHERE kept.id = t.id) WHERE id < 60";
    let changed = sent_again(&source, [away, away]).await;
    assert!((15..40).contains(&changed), "{changed}");
    source.apply(&[back]);
    let changed_back = sent_again(&source, [away, back]).await;
    assert!(changed_back < 5, "{changed_back}");
}

/// This holds whatever limit a later round has.
#[tokio::test(start_paused = true)]
async fn tier2_the_first_round_releases_its_transaction_before_the_wal_is_large() {
    let (source, target) = (Arc::new(large()), Party::new());
    let wires = Wires::to(&target);
    let writer = Arc::clone(&source);
    wires.decide(move |number, _| {
        if number == 10 || number == 20 {
            writer.apply(&["UPDATE t SET x = randomblob(40000000) WHERE id = 1000"]);
        }
        Fate::Arrives
    });
    let options = medium();
    assert!(options.wal_growth_max > 100_000_000);
    let sent = send_with(&source, &wires, options).await.unwrap();
    check(&source, &target, &sent);
    assert!(sent.rounds > 1, "{sent:?}");
}

/// On a slow link, holding the transaction would delay WAL resets for long, and a second round is comparatively cheap.
#[tokio::test(start_paused = true)]
async fn a_long_first_round_releases_its_transaction_sooner_if_there_are_writes() {
    let source = Arc::new(Party::new());
    source.fill(1500);
    let options = TransferOptions { bytes_per_second: 50_000, ..small() };
    let mut rounds = Vec::new();
    for writes in [false, true] {
        let target = Party::new();
        let wires = Wires::to(&target);
        let writer = Arc::clone(&source);
        wires.decide(move |number, _| {
            if writes && number > 0 && number < 60 {
                writer.apply(&["UPDATE t SET x = randomblob(1000) WHERE id <= 200"]);
            }
            Fate::Arrives
        });
        let began = tokio::time::Instant::now();
        let sent = send_with(&source, &wires, options).await.unwrap();
        check(&source, &target, &sent);
        assert!(began.elapsed().as_secs() > 20, "{sent:?}");
        rounds.push(sent.rounds);
    }
    // The amount written is far below the limit of a short round.
    assert_eq!(rounds, [1, 2]);
}

/// Sends a large database over a slow link, and runs `write` early in the first round. Returns the
/// number of rounds, and the number of pages that the receiver has found equal in all of them.
async fn rounds_and_equal_pages(write: &'static str) -> (u64, u64) {
    let (source, target) = (Arc::new(large()), Party::new());
    let wires = Wires::to(&target);
    let (writer, receiver) = (Arc::clone(&source), target.receiver.clone());
    let (reporter, reports) = mpsc::channel();
    wires.decide(move |number, _| {
        if number == 10 {
            writer.apply(&[write]);
        }
        reporter.send(receiver.status().map_or(0, |status| status.pages_kept)).unwrap();
        Fate::Arrives
    });
    let options = TransferOptions { bytes_per_second: 2_000_000, ..medium() };
    let sent = send_with(&source, &wires, options).await.unwrap();
    check(&source, &target, &sent);
    let equal_pages: u64 = reports.try_iter().max().unwrap();
    assert!(equal_pages <= sent.page_count, "pages were compared twice: {equal_pages}, {sent:?}");
    (sent.rounds, equal_pages)
}

/// Each comparison makes the sender read its whole database, so only the last round has one.
#[tokio::test(start_paused = true)]
async fn tier2_a_long_transfer_compares_the_pages_only_once() {
    let few_pages = "INSERT INTO t (x) VALUES (randomblob(6000000))";
    let many_pages = "UPDATE t SET x = randomblob(40000000) WHERE id = 1000";
    for (write, expected_rounds) in [(few_pages, 2), (many_pages, 3)] {
        let (rounds, equal_pages) = rounds_and_equal_pages(write).await;
        assert_eq!(rounds, expected_rounds, "{write}");
        assert!(equal_pages > PAGES_MIN, "{write}: {equal_pages}");
    }
}

/// A disk on which every operation succeeds.
struct FaultlessDisk;

impl FaultHook for FaultlessDisk {
    fn before(&self, _operation: &Operation<'_>) -> Verdict {
        Verdict::Proceed
    }
}

#[tokio::test(start_paused = true)]
async fn pages_of_an_interrupted_transfer_are_reused() {
    let source = Party::new();
    source.fill(400);
    let files = FaultFiles::new(Arc::new(FaultlessDisk));
    let disk = Disk { files: Arc::new(files.clone()), database: None };
    let target = Party::on(disk, Execution::Inline, scratch_directory());
    let wires = Wires::to(&target);
    let network = Arc::clone(&wires) as Arc<dyn Network>;
    wires.decide(|number, _| if number < 9 { Fate::Arrives } else { Fate::Lost });
    let end = transfers(small())
        .send(&network, TO, source.snapshot_source(), std::future::pending::<()>())
        .await;
    assert!(matches!(end, Err(TransferError::Network(_))), "{end:?}");
    // There is space for the pages received, but not for the rest.
    files.set_free_space(Some(200_000));
    wires.decide(|_, _| Fate::Arrives);
    let refused = send_with(&source, &wires, small()).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("bytes more are needed")));
    assert_eq!(wires.calls(), 1);
    files.set_free_space(None);
    let sent = send_with(&source, &wires, small()).await.unwrap();
    check(&source, &target, &sent);
}
