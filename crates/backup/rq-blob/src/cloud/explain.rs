//! Explains an object store's error: its meaning and remedy, followed by the store's own message.

use std::error::Error;

/// The error codes for a bucket or container that does not exist.
pub(crate) const MISSING_BUCKET: &[&str] = &["NoSuchBucket", "ContainerNotFound"];
/// The error codes for wrong credentials.
pub(crate) const INVALID_CREDENTIALS: &[&str] = &[
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "AuthenticationFailed",
    "AuthenticationRequired",
    "InvalidSecurity",
    // The response to refreshing a revoked OAuth token.
    "invalid_grant",
];
/// The error codes of Google and Azure for an object under retention. Amazon and `MinIO` say so only in their messages.
const RETAINED: &[&str] = &[
    "RetentionPolicyNotMet",
    "ObjectUnderActiveHold",
    "BlobImmutableDueTo",
    "ObjectLocked",
    "protected by object lock",
    "WORM protected",
];
/// The error codes of S3 and Azure for an object that must be retrieved before it can be read.
pub(crate) const COLD: &[&str] = &["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];
/// The error codes for a missing permission.
pub(crate) const ACCESS_DENIED: &[&str] = &["AccessDenied", "AuthorizationPermissionMismatch"];

/// Parts of the TLS library's messages about a server that does not speak TLS, and about an invalid certificate.
pub(crate) const TLS_FAILURES: [&str; 2] = ["received corrupt message", "invalid peer certificate"];

/// The library's message about a download whose length is not announced.
pub(crate) const MISSING_LENGTH: &str = "Content-Length Header missing";

/// Error codes of S3, Google and Azure, and parts of other messages, each with its meaning and remedy.
const KNOWN: &[(&[&str], &str)] = &[
    (&["ExpiredToken", "TokenRefreshRequired"], "the credentials have expired; renew them"),
    (
        &["RequestTimeTooSkewed"],
        "this machine's clock differs from the store's by minutes; synchronize it (NTP)",
    ),
    (INVALID_CREDENTIALS, "the store rejected the credentials; check them"),
    (
        ACCESS_DENIED,
        "access denied; grant permission to read, write, list and delete objects there",
    ),
    (MISSING_BUCKET, "there is no such bucket; create it, or correct its name"),
    (
        &[
            "AuthorizationHeaderMalformed",
            "PermanentRedirect",
            "IllegalLocationConstraintException",
        ],
        "the bucket is in another region; correct the region",
    ),
    (
        &["SlowDown", "ServerBusy", "ServiceUnavailable"],
        "the store is overloaded or throttling requests, and all retries failed",
    ),
    (&["latest/api/token", "latest/meta-data"], NO_CREDENTIALS),
    (
        &["computeMetadata/v1"],
        "no credentials were given, and this machine has no service account; name a key file with GOOGLE_APPLICATION_CREDENTIALS or the setting credentials-path",
    ),
    (
        &["metadata/identity/oauth2"],
        "no credentials were given, and this machine has no managed identity; set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN",
    ),
    (&[TLS_FAILURES[0]], "the endpoint does not use TLS; begin it with http://"),
    (
        &["HTTP request to an HTTPS server", "sent to HTTPS port"],
        "the endpoint uses TLS; begin it with https://",
    ),
    (
        &["UnknownIssuer"],
        "the store's certificate is not trusted; name its CA with the setting ca-file",
    ),
    (
        &["Connection refused", "dns error", "failed to lookup"],
        "the store is unreachable; check its endpoint",
    ),
    (&["InvalidStorageClass"], "the store has no such storage class; correct storage-class"),
    (
        COLD,
        "the object is in cold storage; retrieve it first, as with aws s3api restore-object or az storage blob set-tier",
    ),
    (&["NotImplemented"], "the store does not support this request"),
    (
        &[MISSING_LENGTH],
        "the response does not state the object's size, as when Google decompresses an object that has \
         Content-Encoding: gzip, or a proxy rewrites responses; upload the object again without that \
         encoding, or make the proxy keep Content-Length",
    ),
];

/// Without credentials the library queries the instance metadata service, which only cloud machines have.
const NO_CREDENTIALS: &str =
    "no credentials were given, and this machine has no instance role; provide an access key";

/// Formats the error and its root cause on one line.
pub(crate) fn explain(error: &object_store::Error) -> String {
    let mut text = match error {
        object_store::Error::Generic { store: super::file_server::STORE, source } => {
            source.to_string()
        }
        _ => error.to_string(),
    };
    let last = root_cause(error);
    if !text.contains(&last) {
        text = format!("{text}: {last}");
    }
    let code = element(&text, "Code");
    // Without an error code, search the whole text, which includes the URL.
    let haystack = code.unwrap_or(&text);
    let known = KNOWN.iter().find(|(marks, _)| marks.iter().any(|mark| haystack.contains(mark)));
    let message = match (known, code) {
        _ if is_retained(error) => format!(
            "the bucket's retention policy or an object lock protects the object; it cannot be replaced or deleted until that \
             expires ({})",
            code.map_or_else(|| text.clone(), |code| format!("{code}: {}", store_message(&text)))
        ),
        (Some((_, meaning)), Some(code)) => {
            let message = store_message(&text);
            format!("{meaning} ({code}: {message})")
        }
        (Some((_, meaning)), None) => format!("{meaning} ({text})"),
        (None, _) => text,
    };
    message.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The store's own message. Google names the account and the missing permission only in `<Details>`.
fn store_message(text: &str) -> String {
    let parts = ["Message", "Details"].into_iter().filter_map(|name| element(text, name));
    parts.collect::<Vec<_>>().join(" ")
}

/// Whether a retention policy, a hold or an object lock caused the error.
pub(crate) fn is_retained(error: &object_store::Error) -> bool {
    let text = format!("{error}: {}", root_cause(error));
    let mut parts = ["Code", "Message"].into_iter().filter_map(|name| element(&text, name));
    // Of a failed deletion in Azure, the library keeps only the status and its reason phrase.
    (text.contains("blob is immutable") && text.contains("(code: 409)"))
        || parts.any(|part| RETAINED.iter().any(|mark| part.contains(mark)))
}

/// The message of an error's root cause, such as "Connection refused".
pub(crate) fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// Returns the text of the first XML element with this name.
pub(crate) fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(content, _)| content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_without_a_code_are_classified() {
        let error = |text: &str| {
            crate::Error::from(object_store::Error::Generic { store: "store", source: text.into() })
        };
        let deletion =
            |reason| error(&format!("Bulk delete request failed for key a: {reason} (code: 409)"));
        assert!(
            deletion("This operation is not permitted as the blob is immutable due to a policy.")
                .is_retained()
        );
        assert!(
            !deletion("This operation is not permitted because the blob has snapshots.")
                .is_retained()
        );
        assert!(
            error(r#"Error performing token request: 400: {"error": "invalid_grant"}"#)
                .is_unauthorized()
        );
    }

    #[test]
    fn details_and_missing_credentials_are_explained() {
        for (message, expected) in [
            (
                "<Code>AccessDenied</Code><Message>Denied.</Message><Details>No scope</Details>",
                "(AccessDenied: Denied. No scope)",
            ),
            ("<Code>ObjectUnderActiveHold</Code><Details>Held by ada</Details>", "Held by ada)"),
            (
                "GET http://host/computeMetadata/v1/instance: dns error",
                "GOOGLE_APPLICATION_CREDENTIALS",
            ),
            (
                "GET http://host/metadata/identity/oauth2/token: Connection refused",
                "AZURE_STORAGE_KEY",
            ),
        ] {
            let text =
                explain(&object_store::Error::Generic { store: "store", source: message.into() });
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn the_explanation_precedes_the_message_of_the_store() {
        for (message, expected) in [
            (
                "PUT http://store/b/o?uploadId=1 - 400: <?xml?>\n<Error><Code>ExpiredToken</Code>\n <Message>The token has\n expired.</Message></Error>",
                "the credentials have expired; renew them (ExpiredToken: The token has expired.)",
            ),
            (
                "PUT http://169.254.169.254/latest/api/token - no route",
                "no credentials were given, and this machine has no instance role; provide an access key (Generic S3 error: PUT http://169.254.169.254/latest/api/token - no route)",
            ),
            (
                "403: <Code>AccessDenied</Code><Message>object protected by object lock</Message>",
                "the bucket's retention policy or an object lock protects the object; it cannot be replaced or deleted until that expires (AccessDenied: object protected by object lock)",
            ),
            // An unknown code, while the object name looks like a known one.
            (
                "GET http://store/b/SlowDown: <Code>Other</Code>",
                "Generic S3 error: GET http://store/b/SlowDown: <Code>Other</Code>",
            ),
            ("503 from a proxy", "Generic S3 error: 503 from a proxy"),
        ] {
            assert_eq!(
                explain(&object_store::Error::Generic { store: "S3", source: message.into() }),
                expected
            );
        }
    }
}
