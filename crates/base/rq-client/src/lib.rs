//! The HTTP client of rq's tools and tests. It fails over between hosts, and never sends a write twice.
//!
//! It works with rq and with rqlite v10. [`Client`] has a method for each API call, and they all take the same steps:
//!
//! 1. [`Client::send`] tries the hosts in turn, starting with the one that responded last. It moves to the next host
//!    only if the request certainly had no effect: the connection failed, or the host said so. A read is also retried
//!    if its response was lost. For the member list and for readiness, all hosts are queried concurrently if the first
//!    one's response is not conclusive (`best`).
//! 2. `exchange` sends one request to one host, enforces the idle timeout, and follows redirects.
//! 3. [`Response`] streams the body, or converts an error response to an [`Error`].
//!
//! [`Client::transaction`] begins an interactive [`Transaction`], which spans requests. rqlite does not support those.
//!
//! [`Client::for_node`] reaches one member, also where only one address of the cluster is reachable.
//!
//! A caller that sends very many requests of one kind can use its own plain connections: see [`Direct`].
//!
//! A write that was sent but got no response is [`Error::OutcomeUnknown`]. Only the caller can decide whether to retry
//! it.

mod best;
mod client;
mod member;
mod options;
mod request;
mod response;

mod direct;
mod transaction;

mod exchange;
mod resolver;
mod tls;

mod error;

pub use client::{Client, Readiness};
pub use direct::Direct;
pub use error::{Error, Miss};
pub use options::{Credentials, Host, Options, TimeLimits, TlsOptions};
pub use request::{Effect, Request, Upload};
pub use reqwest::{Method, StatusCode};
pub use response::Response;
pub use rq_api::status::Release;
pub use rq_security::CertificateFacts;
pub use rq_sql::{Column, Parameter, Statement, Value};
pub use transaction::{
    Executed, Transaction, TransactionError, TransactionMode, TransactionOptions,
};
