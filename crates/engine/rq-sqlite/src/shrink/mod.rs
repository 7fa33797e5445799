//! Returns the free pages of the database to the file system, in short transactions.
//!
//! A shrink moves the pages at the end of the file into free pages, and truncates the file. No row
//! and no row ID changes. SQLite's incremental vacuum would need a full `VACUUM` first, and slows
//! down with the length of the free list.
//!
//! On the leader, a [`job::Shrinker`] first scans the whole database (`survey`). Then it makes
//! *passes* over the b-trees (`walk`), which find the pages beyond the *bound*: the size that the
//! file would have without free pages. Their paths become *steps*, which are log entries. Every
//! node computes the effect of a step from its own pages (`edit`), and checks that effect
//! (`check`) before it commits (`apply/shrink.rs`).
//!
//! # Rules
//!
//! `tests/apply/shrink` searches for violations, and shows that the search fails without each of
//! the rules that [`omission::ShrinkRule`] lists.
//!
//! 1. A step holds only paths. So damage on the leader cannot spread to other nodes.
//! 2. A path is only a hint. A page is moved only if every pointer from a current root to that
//!    page exists (`tree::prove`). The parent alone proves nothing, because a freed page keeps its
//!    pointers.
//! 3. A move copies a page to the lowest free page, and changes the one pointer to it. The pointer
//!    to a root is a number in `sqlite_schema`, so moving a root raises the schema cookie.
//! 4. Only pages of the free list, and SQLite's lock page, are truncated.
//! 5. The free list has one trunk for each region of the file, lowest first (`free_list`). So a
//!    step rewrites few trunks, and applications take low pages.
//! 6. A step that fails its check is rolled back.
//! 7. A damaged database is not shrunk: a page that is both in use and free would be overwritten.
//! 8. A database with `auto_vacuum` or reserved bytes is not shrunk (`pages`).
//!
//! `edit`, `free_list`, `tree`, `pages` and `check` determine the effect of an entry, so they are
//! part of apply rules 10. The other modules only choose the steps, and may change at any time.

pub(crate) mod check;
pub(crate) mod edit;
mod free_list;
pub(crate) mod job;
pub(crate) mod omission;
pub(crate) mod pages;
mod survey;
mod tree;
mod walk;
