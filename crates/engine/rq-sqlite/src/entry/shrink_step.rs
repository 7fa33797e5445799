//! The content of a log entry that shrinks the database file.

/// One step of a shrink: moves pages toward the start of the file, orders the free list, and
/// truncates free pages at the end.
///
/// A step holds no page content, only the paths from the roots to the pages that it may move.
/// Paths share their beginnings, so they are stored as links to parents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShrinkStep {
    /// The pages on the paths. A parent precedes its children.
    pub links: Vec<PathLink>,
}

/// A page on a path of a [`ShrinkStep`]. Any value is valid, because a path is only a hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PathLink {
    /// How many links earlier the page's parent is; 0 for a root.
    pub parent_distance: u32,
    /// The page number.
    pub page: u32,
    /// Whether the page is to be moved, or only leads to such a page.
    pub is_moved: bool,
}

impl ShrinkStep {
    /// The number of pages that the step tries to move.
    pub fn moves(&self) -> usize {
        self.links.iter().filter(|link| link.is_moved).count()
    }

    /// Appends a page, given the position of its parent, and returns the page's position.
    pub fn push(&mut self, parent: Option<usize>, page: u32, is_moved: bool) -> usize {
        let position = self.links.len();
        let distance = parent.map_or(0, |parent| position - parent);
        let parent_distance = u32::try_from(distance).unwrap_or(u32::MAX);
        self.links.push(PathLink { parent_distance, page, is_moved });
        position
    }

    /// The position of the parent of the link at `position`; `None` for a root or an invalid link.
    pub(crate) fn parent(&self, position: usize) -> Option<usize> {
        match self.links[position].parent_distance {
            0 => None,
            distance => position.checked_sub(distance as usize),
        }
    }
}
