//! Decides about one caller, with or without a password hash.

use std::sync::Arc;

use super::{AccessDecision, User, UserTable, UsersFile, judge};
use crate::{
    Access, Credentials,
    hash_queue::PendingHash,
    password::{Secret, Verdict},
};

/// A caller's request for an access, and the users at that moment.
pub(super) struct Login<'a> {
    source: &'a UsersFile,
    table: Arc<UserTable>,
    credentials: Option<&'a Credentials>,
    /// `None` if only the password is checked.
    access: Option<&'a Access>,
}

impl<'a> Login<'a> {
    pub(super) fn new(
        source: &'a UsersFile,
        credentials: Option<&'a Credentials>,
        access: Option<&'a Access>,
    ) -> Self {
        Self { source, table: source.current(), credentials, access }
    }

    /// Returns the decision; `None` if it takes a hash.
    pub(super) fn decide_at_once(&self) -> Option<AccessDecision> {
        // Permissions granted to `*` apply even with wrong credentials.
        let as_everybody = self.as_everybody();
        if as_everybody == AccessDecision::Allow {
            return Some(as_everybody);
        }
        let Some(credentials) = self.credentials else { return Some(as_everybody) };

        let verify =
            |user: &User| self.source.verifier.verify_at_once(&user.secret, credentials.password());
        match self.user().map_or(Verdict::Mismatch, verify) {
            Verdict::Match => Some(self.as_user()),
            Verdict::Mismatch if self.decoy().is_none() => Some(as_everybody),
            Verdict::Mismatch | Verdict::NeedsHash => None,
        }
    }

    /// Queues the hash that the decision takes; `None` if too many wait.
    pub(super) fn submit(&self) -> Option<PendingHash<'a>> {
        let secret = self.user().map(|user| &user.secret);
        self.source.verifier.submit(self.credentials?, secret, self.decoy())
    }

    /// Returns the decision once the hash is done; `is_match` is `None` if it was refused.
    pub(super) fn decide_after(&self, is_match: Option<bool>) -> AccessDecision {
        match is_match {
            Some(true) => self.as_user(),
            Some(false) => self.as_everybody(),
            None => AccessDecision::Busy,
        }
    }

    fn user(&self) -> Option<&User> {
        self.table.users.get(self.credentials?.username())
    }

    /// What a wrong password must be verified against too, so that the time taken to deny access
    /// does not reveal whether the user exists.
    fn decoy(&self) -> Option<&Secret> {
        let decoy = self.table.decoy.as_ref()?;
        self.user().is_none_or(|user| user.secret.cost() < decoy.cost()).then_some(decoy)
    }

    /// The decision without the right password.
    fn as_everybody(&self) -> AccessDecision {
        let decision = self.access.and_then(|access| judge(&self.table.everybody, access));
        decision.unwrap_or(AccessDecision::Deny)
    }

    /// The decision with the right password.
    fn as_user(&self) -> AccessDecision {
        let Some(access) = self.access else { return AccessDecision::Allow };
        let decision = self.user().and_then(|user| {
            let combine = || user.permissions.with(&self.table.everybody);
            judge(user.combined.get_or_init(combine), access)
        });
        decision.unwrap_or_else(|| AccessDecision::Forbid(format!("the user needs {access}")))
    }
}
