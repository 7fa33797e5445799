//! Explains an object store's error: what it means and what helps, followed by the store's own message.

use std::error::Error as _;

/// Error codes of S3, Google and Azure, and what they mean.
const KNOWN: [(&[&str], &str); 8] = [
    (&["ExpiredToken", "TokenRefreshRequired"], "the keys have expired: give new ones"),
    (
        &["RequestTimeTooSkewed"],
        "the clock of this machine and that of the store differ by minutes: correct this one (NTP)",
    ),
    (
        &["InvalidAccessKeyId", "SignatureDoesNotMatch", "AuthenticationFailed"],
        "the store does not accept the keys: correct them",
    ),
    (
        &["AccessDenied", "AuthorizationPermissionMismatch"],
        "the keys do not permit it: let them read, write, list and delete objects there",
    ),
    (
        &["NoSuchBucket", "ContainerNotFound"],
        "there is no such bucket: make it, or correct its name",
    ),
    (
        &[
            "AuthorizationHeaderMalformed",
            "PermanentRedirect",
            "IllegalLocationConstraintException",
        ],
        "the bucket is in another region: correct the region",
    ),
    (
        &["SlowDown", "ServerBusy", "ServiceUnavailable"],
        "the store has had too much to do for minutes: it is asked again later",
    ),
    (&["latest/api/token", "latest/meta-data"], NO_KEYS),
];

/// Without keys the library asks the machine's own service for them, which only cloud machines have.
const NO_KEYS: &str =
    "no keys were given, and this machine has no role that brings some: give keys";

/// Gives the whole reason in a line.
pub(crate) fn told(error: &object_store::Error) -> String {
    let mut text = error.to_string();
    // The last source has the words of the system, such as "Connection refused".
    let mut source = error.source();
    while let Some(deeper) = source.and_then(std::error::Error::source) {
        source = Some(deeper);
    }
    let last = source.map(ToString::to_string).unwrap_or_default();
    if !text.contains(&last) {
        text = format!("{text}: {last}");
    }
    let code = element(&text, "Code");
    // Without an error code, search the whole text, which includes the URL.
    let place = code.unwrap_or(&text);
    let known = KNOWN.iter().find(|(marks, _)| marks.iter().any(|mark| place.contains(mark)));
    let said = match (known, code) {
        (Some((_, meaning)), Some(code)) => {
            let message = element(&text, "Message").unwrap_or_default();
            format!("{meaning} ({code}: {message})")
        }
        (Some((_, meaning)), None) => format!("{meaning} ({text})"),
        (None, _) => text,
    };
    said.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Gives the text of the first element of this name in XML.
fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(content, _)| content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_meaning_stands_before_the_words_of_the_store() {
        for (said, expected) in [
            (
                "PUT http://store/b/o?uploadId=1 - 400: <?xml?>\n<Error><Code>ExpiredToken</Code>\n <Message>The token has\n expired.</Message></Error>",
                "the keys have expired: give new ones (ExpiredToken: The token has expired.)",
            ),
            (
                "PUT http://169.254.169.254/latest/api/token - no route",
                "no keys were given, and this machine has no role that brings some: give keys (Generic S3 error: PUT http://169.254.169.254/latest/api/token - no route)",
            ),
            // A code that says nothing we know, with a known one in the name of an object.
            (
                "GET http://store/b/SlowDown: <Code>Other</Code>",
                "Generic S3 error: GET http://store/b/SlowDown: <Code>Other</Code>",
            ),
            ("503 from a proxy", "Generic S3 error: 503 from a proxy"),
        ] {
            assert_eq!(
                told(&object_store::Error::Generic { store: "S3", source: said.into() }),
                expected
            );
        }
    }
}
