//! Runs admitted reads. Costly ones get threads that give way to Raft and to cheap requests.

use std::{sync::LazyLock, time::Duration};

use rq_storage::Execution;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinHandle,
};

use crate::STACK_BYTES;

/// Only the blocking threads of this runtime are used. They form a pool of their own, because a
/// thread cannot raise its priority again.
static POOL: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_current_thread()
        .thread_name("rq-read")
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(lower_priority)
        .build()
        .expect("a runtime without drivers needs no resources")
});

/// How a thread competes for the cores.
#[derive(Clone, Copy, Debug)]
pub(super) enum Priority {
    Normal,
    Low,
}

/// Runs `work` on a thread that may block. A simulation has no threads, so there the work takes
/// its expected `cost` in simulated time.
pub(super) fn spawn<T: Send + 'static>(
    execution: Execution,
    priority: Priority,
    cost: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    match (execution, priority) {
        (Execution::Threads, Priority::Normal) => tokio::task::spawn_blocking(work),
        (Execution::Threads, Priority::Low) => spawn_at_low_priority(work),
        (Execution::Inline, _) => tokio::spawn(async move {
            tokio::time::sleep(cost).await;
            work()
        }),
    }
}

/// Like [`tokio::task::spawn_blocking`], on a thread of lower priority.
fn spawn_at_low_priority<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    let runtime = Handle::current();
    POOL.spawn_blocking(move || {
        let _entered = runtime.enter();
        work()
    })
}

/// Only on Linux does a thread have a priority of its own.
fn lower_priority() {
    /// Such a thread gets a third of the CPU time of a normal one. With much less, it could hold a
    /// lock of SQLite for too long.
    const NICENESS: i32 = 5;
    if cfg!(target_os = "linux") {
        rustix::process::nice(NICENESS).ok();
    }
}
