//! The responses of execute, query and request, byte for byte.
//!
//! [`Results`] takes results through [`rq_sql::ResultSink`] and writes them straight into one buffer;
//! [`Results::finish`] closes the envelope. [`Received::decode`] decodes a response, for clients, and [`stream::read`]
//! does the same for results that need not fit in memory.

mod budget;
mod column;
mod date;
mod decode;
mod encoder;
mod source;
mod visitors;

pub mod stream;

pub use budget::{MemoryBudget, Share};
pub use decode::{Cell, Received, StatementResult, Table};
pub use encoder::{Answer, Envelope, ErrorFields, Limits, Options, Part, Results, Unrepresentable};
