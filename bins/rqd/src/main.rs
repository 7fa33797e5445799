//! The node program. Apart from the allocator, everything it does is in the library of the same name.

use std::{hint, process::ExitCode, thread, time::Duration};

use mimalloc::MiMalloc;
use rq_node::ReleasingAllocator;

/// The applier, the readers and the HTTP threads constantly free each other's memory, which is slow with the system
/// allocator.
#[global_allocator]
static ALLOCATOR: ReleasingAllocator<MiMalloc> = ReleasingAllocator(MiMalloc);

/// How often freed memory is returned to the operating system.
const PURGE_INTERVAL: Duration = Duration::from_millis(250);

fn main() -> ExitCode {
    // If this thread cannot start, neither can those of the node, which reports that.
    drop(thread::Builder::new().name("rq-purge".to_owned()).spawn(purge_periodically));
    rqd::run(std::env::args_os())
}

/// Returns freed memory to the operating system. The allocator itself would wait for four seconds, and
/// then for further activity. No limit counts that memory, and an idle node would keep it.
fn purge_periodically() {
    // The allocator ignores a thread that has never allocated.
    drop(hint::black_box(Box::new(0)));
    loop {
        thread::sleep(PURGE_INTERVAL);
        mimalloc::collect(true);
    }
}
