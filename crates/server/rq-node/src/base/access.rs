//! Checks a client's credentials against the users of this node.

use std::sync::Arc;

use rq_security::{Access, AccessDecision, Credentials};
use rq_sql::Rights;

use crate::{Error, base::BaseLayer};

impl BaseLayer {
    /// The rights with which a caller has an access. Only those for SQL can be restricted. `name` is
    /// that of the operation in the error.
    ///
    /// # Errors
    /// The caller lacks the access, or too many passwords are being verified.
    pub(crate) async fn authorize(
        &self,
        credentials: Option<&Credentials>,
        access: Access,
        name: &str,
    ) -> Result<Rights, Error> {
        let users = &self.options.users;
        let decision = match users.check_at_once(credentials, access.clone()) {
            Some(decision) => decision,
            None => {
                let (users, credentials) = (Arc::clone(users), credentials.cloned());
                let check = move || users.check(credentials.as_ref(), access);
                tokio::task::spawn_blocking(check).await.unwrap_or(AccessDecision::Deny)
            }
        };
        match decision {
            AccessDecision::Allow => Ok(Rights::Unrestricted),
            AccessDecision::Restrict(grants) => Ok(Rights::Restricted(grants)),
            AccessDecision::Deny | AccessDecision::Forbid(_) => {
                Err(Error::Unauthorized(name.to_owned()))
            }
            AccessDecision::Busy => Err(Error::Overloaded),
        }
    }
}
