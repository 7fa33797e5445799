//! Checks a client's credentials against the users of this node.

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
        match self.options.users.authorize(credentials, access).await {
            AccessDecision::Allow => Ok(Rights::Unrestricted),
            AccessDecision::Restrict(grants) => Ok(Rights::Restricted(grants)),
            AccessDecision::Deny | AccessDecision::Forbid(_) => {
                Err(Error::Unauthorized(name.to_owned()))
            }
            AccessDecision::Busy => Err(Error::Overloaded),
        }
    }
}
