//! Visits the pages of all b-trees, children before their parents, in several transactions.
//!
//! Other writes change the trees between two transactions. So each transaction first follows the
//! current path again, and abandons the part that no longer exists. Every page that is read is
//! therefore in use in that transaction, and a malformed page is damage. A page can still be
//! visited twice or not at all, if a write gives it another parent.

use super::{
    pages::{Pages, ShrinkRefusal},
    tree::{self, PageKind, Pointer},
};
use crate::file::page_set::PageSet;

/// A position in the trees.
#[derive(Default)]
pub(super) struct Walk {
    /// The path to the current page. The first frame is no page: its children are the roots.
    path: Vec<Frame>,
    visited: PageSet,
}

/// A page on the current path.
struct Frame {
    page: u32,
    kind: PageKind,
    /// The children that are yet to be visited, the next one last.
    pending: Vec<Pointer>,
    /// The children that were visited or are being visited.
    taken: Vec<u32>,
    /// Whether the page can still become settled; see [`Walk::next`].
    may_settle: bool,
    /// A value that the caller has attached to the page in this transaction.
    label: Option<usize>,
}

/// A page whose descendants were all visited.
pub(super) struct Visit {
    pub(super) page: u32,
    /// Whether the walk has reached the page before. Its descendants are not visited again.
    pub(super) is_repeated: bool,
    /// The label from [`Walk::label_ancestors`], if the page has one.
    pub(super) label: Option<usize>,
}

impl Frame {
    fn new(page: u32, kind: PageKind, mut children: Vec<Pointer>) -> Self {
        let may_settle = children.iter().all(|child| child.kind != PageKind::Tree);
        children.reverse();
        Self { page, kind, pending: children, taken: Vec::new(), may_settle, label: None }
    }
}

impl Walk {
    /// Continues in a new transaction. Call this before the first [`Self::next`] too.
    pub(super) fn resume<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
    ) -> Result<(), E> {
        if self.path.is_empty() {
            self.path.push(Frame::new(0, PageKind::Tree, Vec::new()));
        }
        for frame in &mut self.path {
            // A write to a page on the path may have come after the page was read.
            (frame.may_settle, frame.label) = (false, None);
        }
        // Overflow pages on the path have no pending children, so they need not be read again.
        let mut depth = 0;
        while let Some(frame) =
            self.path.get_mut(depth).filter(|frame| frame.kind == PageKind::Tree)
        {
            let children = if depth == 0 {
                let roots = [1].into_iter().chain(tree::roots(pages)?.into_keys());
                roots.map(|page| Pointer { page, kind: PageKind::Tree, offset: 0 }).collect()
            } else {
                tree::pointers(pages, frame.page, frame.kind)?
            };
            frame.taken.sort_unstable();
            let is_pending = |child: &&Pointer| frame.taken.binary_search(&child.page).is_err();
            frame.pending = children.iter().rev().filter(is_pending).copied().collect();
            depth += 1;
            if let Some(next) = self.path.get(depth)
                && !children.iter().any(|child| (child.page, child.kind) == (next.page, next.kind))
            {
                // The abandoned pages may be found again below another parent.
                for abandoned in self.path.drain(depth..) {
                    self.visited.remove(abandoned.page);
                }
            }
        }
        Ok(())
    }

    /// Advances to the next page; `None` at the end.
    ///
    /// A leaf or an overflow page is *settled* if none of its descendants is beyond `bound`. Such
    /// pages are added to `settled`. The pages in that set are visited without being read, and their
    /// descendants are skipped. The caller must remove each page that is written.
    pub(super) fn next<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        bound: u32,
        settled: &mut PageSet,
    ) -> Result<Option<Visit>, E> {
        let visit = loop {
            let is_at_top = self.path.len() == 1;
            let frame = self.path.last_mut().expect("the first frame stays");
            let Some(Pointer { page, kind, .. }) = frame.pending.pop() else {
                if is_at_top {
                    return Ok(None);
                }
                let (page, label) = (frame.page, frame.label);
                if frame.may_settle {
                    settled.insert(page);
                }
                self.path.pop();
                break Visit { page, is_repeated: false, label };
            };
            frame.taken.push(page);
            let is_repeated = !self.visited.insert(page);
            if is_repeated || settled.contains(page) {
                break Visit { page, is_repeated, label: None };
            }
            self.path.push(Frame::new(page, kind, tree::pointers(pages, page, kind)?));
        };
        if let Some(parent) = self.path.last_mut() {
            parent.may_settle &= visit.page <= bound && settled.contains(visit.page);
        }
        Ok(Some(visit))
    }

    /// The ancestors of the page that was visited last, from its root on.
    pub(super) fn ancestors(
        &self,
    ) -> impl DoubleEndedIterator<Item = u32> + ExactSizeIterator + use<'_> {
        self.path[1..].iter().map(|frame| frame.page)
    }

    /// Whether the next visit is that of an overflow page that was already read.
    pub(super) fn is_in_chain(&self) -> bool {
        self.path.last().is_some_and(|frame| frame.kind != PageKind::Tree)
    }

    /// Labels each ancestor that has no label yet, and returns the label of the parent. `label` gets
    /// the label of an ancestor's parent, and the ancestor.
    pub(super) fn label_ancestors(
        &mut self,
        mut label: impl FnMut(Option<usize>, u32) -> usize,
    ) -> Option<usize> {
        let last_labelled = self.path.iter().rposition(|frame| frame.label.is_some()).unwrap_or(0);
        let mut parent = self.path[last_labelled].label;
        for frame in &mut self.path[last_labelled + 1..] {
            parent = Some(label(parent, frame.page));
            frame.label = parent;
        }
        parent
    }
}
