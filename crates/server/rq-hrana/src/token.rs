//! Reads credentials from the token of a libSQL client.

use base64::Engine as _;
use rq_security::Credentials;

use crate::decode::BASE64;

/// Reads the value of an `Authorization` header: Basic credentials, or a bearer token that is `user:password` or its
/// base64. Anything else is anonymous.
pub fn credentials(header: &[u8]) -> Option<Credentials> {
    const SCHEME: &[u8] = b"Bearer ";
    let token = match header.split_at_checked(SCHEME.len()) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case(SCHEME) => token,
        _ => return Credentials::from_header(header),
    };
    // Base64 has no colon.
    let plain = if token.contains(&b':') { token.to_vec() } else { BASE64.decode(token).ok()? };
    let (username, password) = str::from_utf8(&plain).ok()?.split_once(':')?;
    Credentials::new(username, password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_read_plain_and_in_base64() {
        for (header, expected) in [
            ("Bearer bob:p:w", Credentials::new("bob", "p:w")),
            ("bearer Ym9iOnB3ZA==", Credentials::new("bob", "pwd")),
            ("Bearer Ym9iOnB3ZA", Credentials::new("bob", "pwd")),
            ("Basic Ym9iOnB3ZA==", Credentials::new("bob", "pwd")),
            ("Bearer", None),
            ("Bearer ", None),
            ("Bearer :pw", None),
            ("Bearer header.claims.signature", None),
        ] {
            assert_eq!(credentials(header.as_bytes()), expected, "{header}");
        }
    }
}
