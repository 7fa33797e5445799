//! Obtains AWS credentials from a program, in the format of `credential_process`.

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use jiff::Timestamp;
use object_store::{CredentialProvider, aws::AwsCredential};
use serde::Deserialize;
use tokio::sync::Mutex;

/// Credentials are renewed this long before they expire.
const RENEWAL_MARGIN: Duration = Duration::from_secs(120);
/// How long the program may take.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Credentials, and when they expire.
type Issued = (Arc<AwsCredential>, Option<Timestamp>);

/// The last output of each command. One `rqctl` run opens many clients, and the program may be slow or may prompt.
static ISSUED: Mutex<BTreeMap<Vec<String>, Issued>> = Mutex::const_new(BTreeMap::new());

/// A program and its arguments.
#[derive(Debug)]
pub(super) struct ProcessCredentials(pub(super) Vec<String>);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Output {
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
    expiration: Option<Timestamp>,
}

#[async_trait]
impl CredentialProvider for ProcessCredentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut issued = ISSUED.lock().await;
        if let Some((credential, expiry)) = issued.get(&self.0)
            && expiry.is_none_or(|expiry| Timestamp::now() + RENEWAL_MARGIN < expiry)
        {
            return Ok(Arc::clone(credential));
        }
        let command = self.0.clone();
        let running = tokio::task::spawn_blocking(move || run(&command));
        let output = match tokio::time::timeout(TIMEOUT, running).await {
            Ok(joined) => joined?,
            Err(_) => Err(format!("the program did not finish within {} s", TIMEOUT.as_secs())),
        };
        let output = output.map_err(|problem| object_store::Error::Generic {
            store: "S3",
            source: format!("cannot get the credentials of the AWS profile: {problem}").into(),
        })?;
        let credential = Arc::new(AwsCredential {
            key_id: output.access_key_id,
            secret_key: output.secret_access_key,
            token: output.session_token,
        });
        issued.insert(self.0.clone(), (Arc::clone(&credential), output.expiration));
        Ok(credential)
    }
}

fn run(command: &[String]) -> Result<Output, String> {
    let program = &command[0];
    let output = Command::new(program).args(&command[1..]).stdin(Stdio::null()).output();
    let output = output.map_err(|error| match error.kind() {
        ErrorKind::NotFound if program == "aws" => {
            "a role or SSO needs the AWS CLI, version 2, in PATH; install it, or use an access key"
                .to_owned()
        }
        _ => format!("{program}: {error}"),
    })?;
    if !output.status.success() {
        return Err(format!(
            "{} ({})",
            String::from_utf8_lossy(&output.stderr).trim(),
            output.status
        ));
    }
    // The parser's message could show a secret.
    serde_json::from_slice(&output.stdout).map_err(|_| {
        "the program did not print JSON with AccessKeyId and SecretAccessKey".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> ProcessCredentials {
        ProcessCredentials(["sh", "-c", script].map(str::to_owned).into())
    }

    #[tokio::test]
    async fn credentials_are_reused_until_they_expire() {
        for (year, is_reused) in [(2999, true), (2001, false)] {
            let provider = shell(&format!(
                r#"echo '{{"AccessKeyId": "'$$'", "SecretAccessKey": "s", "Expiration": "{year}-01-01T00:00:00+00:00"}}'"#
            ));
            let first = provider.get_credential().await.unwrap();
            assert_eq!(provider.get_credential().await.unwrap().key_id == first.key_id, is_reused);
        }
    }

    #[tokio::test]
    async fn a_failure_is_explained_without_the_output() {
        for (script, expected) in [
            ("echo log in again >&2; false", "log in again"),
            ("echo hidden", "did not print JSON"),
        ] {
            let error = shell(script).get_credential().await.unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
        }
    }
}
