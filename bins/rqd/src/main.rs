//! The node program. Everything it does is in the library of the same name.

use std::process::ExitCode;

use mimalloc::MiMalloc;
use rq_node::ReleasingAllocator;

/// The applier, the readers and the HTTP threads constantly free each other's memory, which is slow with the system
/// allocator.
#[global_allocator]
static ALLOCATOR: ReleasingAllocator<MiMalloc> = ReleasingAllocator(MiMalloc);

fn main() -> ExitCode {
    rqd::run(std::env::args_os())
}
