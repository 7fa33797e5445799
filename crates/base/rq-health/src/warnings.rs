//! The words that identify a configuration warning. Released nodes send them too, so they must not change.

use crate::Check;

/// Starts a warning about a port without authentication.
pub const OPEN_ADDRESS: &str = "anybody who can reach this address";
/// Ends a warning about a user without a password.
pub const NO_PASSWORD: &str = "has no password: anyone can log in as that user";

/// The check that reports a warning.
pub(crate) fn check(warning: &str) -> Check {
    if warning.contains("certificate") && !warning.ends_with(NO_PASSWORD) {
        Check::Certificates
    } else {
        Check::Auth
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_user_does_not_choose_the_check() {
        let warning = format!("user \"certificate-bot\" of the -auth file {NO_PASSWORD}");
        assert_eq!(check(&warning), Check::Auth);
        assert_eq!(check("the changed certificate files could not be loaded"), Check::Certificates);
    }
}
