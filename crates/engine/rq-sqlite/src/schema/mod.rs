//! A connection's view of the schema: its definitions, its memory, the planner's statistics and the virtual tables.

pub(crate) mod definitions;
pub(crate) mod schema_memory;
pub(crate) mod statistics;
pub(crate) mod virtual_tables;
