//! Layer 6: the public handles, [`Node`](crate::Node) and [`Session`](crate::Session).

pub(crate) mod node;
pub(crate) mod session;
