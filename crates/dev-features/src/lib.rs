//! Lets `cargo run --features dev` and `cargo test --workspace` share one build.
//!
//! The dependencies of the tests enable further features of the programs' dependencies, and Cargo
//! compiles a crate again for each set of features. The feature `dev` adds those dependencies to the
//! graph. No program depends on this crate, so they are resolved, but not compiled for a program.
