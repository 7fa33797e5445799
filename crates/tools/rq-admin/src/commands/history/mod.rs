//! `history` and `undo`: finds a wrong write, and reverts it. The nodes do the work; these commands present it.

mod advice;
mod forget;
mod list;
pub(super) mod text;
mod undo;

pub(crate) use self::{
    list::{fetch as fetch_writes, request_list},
    undo::plan_undo,
};
pub use self::{
    list::{list, run},
    undo::{UndoFailure, undo},
};
