//! Resolves the settings of a Google Cloud Storage bucket.

use std::{fs, path::Path, sync::Arc};

use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use serde_json::{Value, json};

use super::{
    bucket::Connector,
    client_options, endpoint_url,
    gcs_key::{self, KeyConnector},
    http::LayerConnector,
    settings::{StoreSettings, Variables, given},
};
use crate::OpenError;

/// Returns the function that builds the client, and the endpoint unless it is Google's.
pub(super) fn connector(
    bucket: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    let kms_key = given(&settings.kms_key_name).map(gcs_key::parse).transpose()?;
    let mut builder = GoogleCloudStorageBuilder::new();
    if let Some(path) = given(&settings.credentials_path) {
        builder = if read_key_file(Path::new(path))?["type"] == "authorized_user" {
            builder.with_application_credentials(path)
        } else {
            builder.with_service_account_key(service_account_key(Path::new(path))?)
        };
    } else {
        let legacy = variables.get("SERVICE_ACCOUNT").map(|path| (Key::ServiceAccount, path));
        for (key, value) in legacy.into_iter().chain(variables.keys("GOOGLE_")) {
            if key == Key::ApplicationCredentials {
                read_key_file(Path::new(value))?;
            }
            builder = builder.with_config(key, value);
        }
    }
    let endpoint = given(&settings.endpoint).or(variables.get("GOOGLE_BASE_URL"));
    let endpoint = endpoint.map(endpoint_url).transpose()?;
    if let Some(endpoint) = &endpoint {
        builder = builder.with_base_url(endpoint);
    }
    let builder = builder
        .with_bucket_name(bucket)
        .with_client_options(client_options(endpoint.as_deref(), given(&settings.ca_file))?)
        // Compatible stores and proxies lack the batch API, and objects are deleted one at a time anyway.
        .with_disable_bulk_delete(true);
    let connect: Connector = Arc::new(move |_, retries| {
        let connector = KeyConnector { inner: LayerConnector::new(&retries), key: kms_key.clone() };
        Ok(Arc::new(builder.clone().with_http_connector(connector).with_retry(retries).build()?))
    });
    Ok((connect, endpoint))
}

/// Reads a key file, and rejects the types that the library does not support.
fn read_key_file(path: &Path) -> Result<Value, OpenError> {
    let invalid = |problem: String| OpenError::KeyFile { path: path.to_owned(), problem };
    let text = fs::read(path).map_err(|error| invalid(error.to_string()))?;
    // The library's message could show part of the key.
    let file: Value = serde_json::from_slice(rq_text::without_mark(&text))
        .map_err(|_| invalid("invalid JSON".to_owned()))?;
    match file["type"].as_str() {
        Some(kind @ ("external_account" | "impersonated_service_account")) => {
            Err(invalid(format!(
                "the type {kind} is not supported; use the key of a service account, or the identity of the machine or pod"
            )))
        }
        _ => Ok(file),
    }
}

/// Reads the required fields of a service account's key file. Other fields are dropped, because they could redirect
/// requests.
fn service_account_key(path: &Path) -> Result<String, OpenError> {
    let file = read_key_file(path)?;
    if let Some(key) =
        ["client_email", "private_key"].into_iter().find(|key| !file[key].is_string())
    {
        return Err(OpenError::KeyFile {
            path: path.to_owned(),
            problem: format!("\"{key}\" is missing"),
        });
    }
    let id = file["private_key_id"].as_str().unwrap_or_default();
    let (email, key) = (&file["client_email"], &file["private_key"]);
    Ok(json!({ "client_email": email, "private_key": key, "private_key_id": id }).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_credentials_of_a_user_are_accepted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = r#"{"type": "authorized_user", "client_id": "a", "client_secret": "b", "refresh_token": "c"}"#;
        fs::write(&file, text).unwrap();
        let url = format!(
            "gs://b?endpoint=http://127.0.0.1:1&credentials-path={}",
            file.path().display()
        );
        crate::BlobStore::open(&url).unwrap();
    }

    #[test]
    fn an_unsupported_type_of_credentials_is_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, r#"{"type": "external_account"}"#).unwrap();
        let variable =
            ("GOOGLE_APPLICATION_CREDENTIALS".to_owned(), file.path().display().to_string());
        let opened = connector("b", &StoreSettings::default(), &Variables([variable].into()));
        assert!(opened.err().unwrap().to_string().contains("external_account is not supported"));
    }
}
