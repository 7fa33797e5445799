//! Limits of snapshot transfers: bandwidth, concurrent transfers and WAL growth.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering},
};

use rq_storage::Execution;
use rq_sync::lock;
use rq_transport::Network;
use tokio::time::Instant;

use crate::{
    replication::snapshot::{TransferError, TransferOptions, Transfers},
    testing::simulator::{
        seeded::Seeded,
        threads::use_threads,
        transfers::{Disk, Fate, Party, TO, Wires, check, send_with, small, transfers},
        world::scratch_directory,
    },
};

#[tokio::test(start_paused = true)]
async fn bandwidth_is_bounded() {
    let (source, target) = (Party::new(), Party::new());
    source.fill(300);
    let began = Instant::now();
    let options = TransferOptions { bytes_per_second: 100_000, ..small() };
    let sent = send_with(&source, &Wires::to(&target), options).await.unwrap();
    check(&source, &target, &sent);
    let took = began.elapsed().as_millis();
    let expected = u128::from(sent.bytes_sent) / 100;
    assert!((expected * 9 / 10..expected * 11 / 10).contains(&took), "{took} of {expected}");
}

#[tokio::test(start_paused = true)]
async fn transfers_beyond_the_concurrency_limit_wait() {
    let source = Party::new();
    source.fill(100);
    let sender = Arc::new(transfers(TransferOptions { bytes_per_second: 100_000, ..small() }));
    let most = Arc::new(AtomicU64::new(0));
    let targets = [(); 4].map(|()| Party::new());
    let sends = targets.each_ref().map(|target| {
        let (wires, sender) = (Wires::to(target), Arc::clone(&sender));
        let (watched, most) = (Arc::clone(&sender), Arc::clone(&most));
        wires.decide(move |_, _| {
            most.fetch_max(watched.status().len() as u64, Ordering::Relaxed);
            Fate::Arrives
        });
        let snapshot_source = source.snapshot_source();
        async move {
            let network = wires as Arc<dyn Network>;
            sender.send(&network, TO, snapshot_source, std::future::pending::<()>()).await.unwrap()
        }
    });
    for (sent, target) in futures_util::future::join_all(sends).await.iter().zip(&targets) {
        check(&source, target, sent);
    }
    assert_eq!(most.load(Ordering::Relaxed), 2);
}

/// Messages are small enough that the receiver gets one before its inactivity timeout.
#[tokio::test(start_paused = true)]
async fn a_low_bandwidth_limit_does_not_time_out_the_receiver() {
    let source = Party::new();
    source.fill(1500);
    let options =
        TransferOptions { bytes_per_second: 30_000, concurrent: 2, ..TransferOptions::default() };
    let sender = transfers(options);
    let targets = [(); 2].map(|()| Party::new());
    let silences = Arc::new(AtomicU64::new(0));
    let sends = targets.each_ref().map(|target| {
        let (wires, receiver) = (Wires::to(target), target.receiver.clone());
        let silences = Arc::clone(&silences);
        wires.decide(move |number, _| {
            let silent = number > 0 && receiver.status().is_none();
            silences.fetch_add(silent.into(), Ordering::Relaxed);
            Fate::Arrives
        });
        let (sender, snapshot_source) = (&sender, source.snapshot_source());
        async move {
            let network = wires as Arc<dyn Network>;
            sender.send(&network, TO, snapshot_source, std::future::pending::<()>()).await.unwrap()
        }
    });
    for (sent, target) in futures_util::future::join_all(sends).await.iter().zip(&targets) {
        check(&source, target, sent);
    }
    assert_eq!(silences.load(Ordering::Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_waiting_for_its_turn_knows_that_it_needs_a_snapshot() {
    let source = Party::new();
    source.fill(100);
    let sender = transfers(TransferOptions { concurrent: 1, ..small() });
    let [first, second] = [(); 2].map(|()| Party::new());
    let reaches = source.image().applied.unwrap().index;
    let (seen, seeing) = std::sync::mpsc::channel();
    let (to_first, to_second) = (Wires::to(&first), Wires::to(&second));
    let waiting = second.receiver.clone();
    to_first.decide(move |number, _| {
        if number > 4 {
            seen.send((waiting.is_needed(reaches - 1), waiting.status())).unwrap();
        }
        Fate::Arrives
    });
    let send = async |wires: Arc<Wires>| {
        let network = wires as Arc<dyn Network>;
        sender
            .send(&network, TO, source.snapshot_source(), std::future::pending::<()>())
            .await
            .unwrap()
    };
    assert!(!second.receiver.is_needed(0));
    let (sent, then) = tokio::join!(send(to_first), send(to_second));
    for (needed, status) in seeing.try_iter() {
        assert!(needed && status.is_none(), "{status:?}");
    }
    check(&source, &first, &sent);
    check(&source, &second, &then);
    assert!(!second.receiver.is_needed(then.applied.index));
}

/// With a writer that never stops, each held round releases its transaction, and the transfer finally fails.
#[tokio::test(start_paused = true)]
async fn a_growing_wal_is_released_and_a_hopeless_transfer_fails() {
    let (source, target) = (Arc::new(Party::new()), Party::new());
    source.fill(100);
    let wires = Wires::to(&target);
    let writer = Arc::clone(&source);
    let writing = Arc::new(AtomicU64::new(u64::MAX));
    let left = Arc::clone(&writing);
    wires.decide(move |_, _| {
        if left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
        {
            writer.apply(&["UPDATE t SET x = randomblob(1000) WHERE id < 50"]);
            let checkpointer = &writer.durability;
            checkpointer.with_checkpointer(|checkpointer| checkpointer.backfill().unwrap());
            writer.applier.with_writer(|writer| writer.finish_checkpoint(u64::MAX).unwrap());
        }
        Fate::Arrives
    });
    let options = TransferOptions { wal_growth_max: 10_000, ..small() };
    let end = send_with(&source, &wires, options).await;
    assert!(matches!(end, Err(TransferError::Overtaken(32))), "{end:?}");
    assert!(source.wal_size().bytes() < 1_000_000, "{}", source.wal_size().bytes());
    // The pages sent so far are kept: once the writer pauses, the transfer completes at once.
    writing.store(20, Ordering::Relaxed);
    let sent = send_with(&source, &wires, options).await.unwrap();
    check(&source, &target, &sent);
}

/// The bytes in flight, which bound the memory of sender and receiver, do not depend on the size of the database.
#[tokio::test(start_paused = true)]
async fn bytes_in_flight_do_not_grow_with_the_database() {
    use_threads();
    let party = || Party::on(Disk::real(), Execution::Threads, scratch_directory());
    let (source, target) = (party(), party());
    source.fill(6_000);
    let wires = Wires::to(&target);
    let largest = Arc::new(Mutex::new(0));
    let seen = Arc::clone(&largest);
    wires.decide(move |_, call| {
        let mut largest = lock(&seen);
        *largest = call.request.len().max(*largest);
        Fate::Arrives
    });
    let options = TransferOptions { chunk_bytes: 65_536, ..TransferOptions::default() };
    let transfers = Transfers::new(options, Execution::Threads, Arc::new(Seeded::new(3, 0)));
    let network = Arc::clone(&wires) as Arc<dyn Network>;
    let never = std::future::pending::<()>();
    let sent = transfers.send(&network, TO, source.snapshot_source(), never).await.unwrap();
    assert!(sent.bytes_sent > 6_000_000);
    let largest = *lock(&largest);
    assert!(largest < 65_536 + 1_000, "{largest}");
    drop(target.close());
}
