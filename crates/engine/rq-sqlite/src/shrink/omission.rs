//! Lets a test omit rules of shrinking, to show that its search depends on them.

/// A rule that a test can omit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "testing"), expect(unreachable_pub, reason = "exported only for tests"))]
pub enum ShrinkRule {
    /// Every pointer of a path is followed, not only the last one.
    ProveWholePath,
    /// Moving a root raises the schema cookie.
    RaiseCookie,
    /// Only free pages are truncated.
    TruncateOnlyFree,
    /// The lock page is truncated too.
    TruncateLockPage,
    /// The trunks of the free list are ordered, lowest first.
    LowestTrunkFirst,
    /// A moved page is copied exactly.
    CopyExactly,
    /// A step is checked before it is committed.
    CheckStep,
    /// A damaged database is refused before the first step.
    RefuseDamage,
    /// A database with `auto_vacuum` or reserved bytes is refused.
    RefuseFormat,
}

#[cfg(feature = "testing")]
thread_local! {
    static OMITTED: std::cell::Cell<&'static [ShrinkRule]> = const { std::cell::Cell::new(&[]) };
}

impl ShrinkRule {
    /// Omits exactly these rules on this thread.
    #[cfg(feature = "testing")]
    pub fn omit(rules: &'static [Self]) {
        OMITTED.set(rules);
    }

    #[cfg(feature = "testing")]
    pub(crate) fn is_omitted(self) -> bool {
        OMITTED.get().contains(&self)
    }

    #[cfg(not(feature = "testing"))]
    pub(crate) fn is_omitted(self) -> bool {
        false
    }
}
