//! Parses, compiles and binds statements: parameters, PRAGMAs, the readers' cache.

pub(crate) mod bind;
pub(crate) mod complexity;
pub(crate) mod independent;
pub(crate) mod pragma;
pub(crate) mod prepared;
pub(crate) mod text;
