//! Follows the transactions that a script itself begins.

use crate::classify::{Kind, kind};

/// The name of the savepoint that replaces a script's own transaction within a larger one.
const OWN_TRANSACTION: &str = "rq_script";

/// Replaces a script's `BEGIN` within a larger transaction.
pub const BEGIN_OWN_TRANSACTION: &str = "SAVEPOINT rq_script";

/// Replaces a script's `COMMIT` within a larger transaction.
pub const END_OWN_TRANSACTION: &str = "RELEASE rq_script";

/// The open transaction and its savepoints, each with a state of type `T` at its start.
#[derive(Clone, Debug)]
pub struct Savepoints<T = ()> {
    /// Outermost first. `BEGIN` has no name.
    open: Vec<(Option<String>, T)>,
}

/// What a statement does to the transaction as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transition {
    /// Nothing, although it may change the savepoints within it.
    None,
    /// It begins the transaction.
    Begins,
    /// It commits the transaction.
    Commits,
    /// It rolls the whole transaction back.
    RollsBack,
    /// It is a `BEGIN` within a transaction, or the end of one that is not open.
    Misplaced,
}

impl<T> Default for Savepoints<T> {
    fn default() -> Self {
        Self { open: Vec::new() }
    }
}

impl<T: Clone> Savepoints<T> {
    /// Whether a transaction is open.
    pub fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// Follows a statement of this kind. A rollback restores `state`.
    pub fn follow(&mut self, kind: &Kind<'_>, state: &mut T) -> Transition {
        let was_open = self.is_open();
        match kind {
            Kind::Begin if was_open => return Transition::Misplaced,
            Kind::Commit | Kind::Rollback if !was_open => return Transition::Misplaced,
            Kind::Begin => self.open.push((None, state.clone())),
            Kind::Savepoint { name } => self.open.push((Some(name.to_string()), state.clone())),
            Kind::Commit => self.open.clear(),
            Kind::Release { name } => self.open.truncate(self.depth_of(name).unwrap_or(usize::MAX)),
            Kind::Rollback => {
                state.clone_from(&self.open[0].1);
                self.open.clear();
                return Transition::RollsBack;
            }
            Kind::RollbackTo { name } => {
                if let Some(depth) = self.depth_of(name) {
                    state.clone_from(&self.open[depth].1);
                    self.open.truncate(depth + 1);
                }
            }
            _ => {}
        }
        match (was_open, self.is_open()) {
            (false, true) => Transition::Begins,
            (true, false) => Transition::Commits,
            _ => Transition::None,
        }
    }

    fn depth_of(&self, name: &str) -> Option<usize> {
        let has_name =
            |open: &Option<String>| open.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(name));
        self.open.iter().rposition(|(open, _)| has_name(open))
    }
}

impl Savepoints {
    /// Follows a statement, and returns the statements that have its effect within a larger transaction.
    /// Returns `None` for one that is [misplaced](Transition::Misplaced), which must not be run there.
    pub fn enclose<'a>(&mut self, sql: &'a str) -> Option<Vec<&'a str>> {
        // A script that was copied from the history reuses the name of our own savepoint, and so hides that savepoint.
        let kind = kind(sql);
        let names = self.open.iter().filter_map(|(name, ())| name.as_deref());
        let namesakes = names.filter(|name| name.eq_ignore_ascii_case(OWN_TRANSACTION)).count();
        if let Kind::Release { name } | Kind::RollbackTo { name } = &kind
            && name.eq_ignore_ascii_case(OWN_TRANSACTION)
            && namesakes == 0
        {
            return None;
        }
        let uncover = vec![END_OWN_TRANSACTION; namesakes];

        Some(match self.follow(&kind, &mut ()) {
            Transition::None => vec![sql],
            Transition::Begins if kind == Kind::Begin => vec![BEGIN_OWN_TRANSACTION],
            Transition::Begins => vec![BEGIN_OWN_TRANSACTION, sql],
            Transition::Commits => [uncover, vec![END_OWN_TRANSACTION]].concat(),
            Transition::RollsBack => {
                [uncover, vec!["ROLLBACK TO rq_script", END_OWN_TRANSACTION]].concat()
            }
            Transition::Misplaced => return None,
        })
    }
}
