//! Tests of the public interface.

mod frozen;
mod schema;
mod split;
mod values;
