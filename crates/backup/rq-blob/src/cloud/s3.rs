//! Resolves the settings of an S3 bucket.

use std::{net::IpAddr, sync::Arc};

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};

use super::{
    aws_files::Profile,
    aws_process::ProcessCredentials,
    bucket::{Connector, is_region},
    client_options, endpoint_url,
    http::LayerConnector,
    settings::{StoreSettings, Variables, given},
};
use crate::OpenError;

/// Returns the function that builds the client, and the endpoint unless it is Amazon's.
pub(super) fn connector(
    bucket: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    let (builder, endpoint) = resolve(bucket, settings, variables)?;
    let connect: Connector = Arc::new(move |adaptations, retries| {
        let mut builder =
            builder.clone().with_http_connector(LayerConnector::new(&retries)).with_retry(retries);
        if let Some(region) = &adaptations.region {
            builder = builder.with_region(region);
        }
        if adaptations.needs_checksums {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        Ok(Arc::new(builder.build()?))
    });
    Ok((connect, endpoint))
}

fn resolve(
    bucket: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(AmazonS3Builder, Option<String>), OpenError> {
    if !bucket.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:".contains(&byte)) {
        let problem = "the name of a bucket has only letters, digits, dots and hyphens";
        return Err(OpenError::Setting(problem.to_owned()));
    }
    let profile = Profile::load(given(&settings.profile), variables)?;
    let pick = |explicit, names: &[&str], key| {
        let variable = || names.iter().find_map(|name| variables.get(name));
        given(explicit).or_else(variable).or_else(|| profile.get(key))
    };
    let mut builder = with_credentials(settings, variables, &profile)?;
    if let Some(region) = pick(&settings.region, &["AWS_REGION", "AWS_DEFAULT_REGION"], "region") {
        if !is_region(region) {
            return Err(OpenError::Setting(format!("{region:?} is not a region like eu-west-1")));
        }
        builder = builder.with_region(region);
    }
    let kms_key = pick(&settings.sse_kms_key_id, &["AWS_SSE_KMS_KEY_ID"], "");
    let encryption = pick(&settings.server_side_encryption, &["AWS_SERVER_SIDE_ENCRYPTION"], "");
    let encryption = match (given(&settings.server_side_encryption), encryption, kms_key) {
        (None, _, _) if !settings.sse_kms_key_id.is_empty() && !encryption.is_some_and(is_kms) => {
            Some("aws:kms")
        }
        (_, None, Some(_)) => Some("aws:kms"),
        (_, Some(kind), _) if !is_kms(kind) && !settings.sse_kms_key_id.is_empty() => {
            let problem = format!("a KMS key needs the server-side encryption aws:kms, not {kind}");
            return Err(OpenError::Setting(problem));
        }
        _ => encryption,
    };
    for (key, value) in [("server_side_encryption", encryption), ("sse_kms_key_id", kms_key)] {
        if let Some(value) = value {
            builder = builder.with_config(key.parse().map_err(OpenError::Client)?, value);
        }
    }
    let names = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
    let endpoint =
        pick(&settings.endpoint, &names, "endpoint_url").map(endpoint_url).transpose()?;
    let ca_file = pick(&settings.ca_file, &["AWS_CA_BUNDLE"], "ca_bundle");
    let builder = with_address(builder, bucket, endpoint.as_deref(), settings, variables, &profile)
        .with_bucket_name(bucket)
        .with_client_options(client_options(endpoint.as_deref(), ca_file)?)
        // Some S3-compatible stores have no bulk delete, and objects are deleted one at a time anyway.
        .with_disable_bulk_delete(true);
    Ok((builder, endpoint))
}

/// The storage class in capital letters. The store checks the name, because S3-compatible stores have their own classes.
pub(super) fn storage_class(settings: &StoreSettings) -> Result<Option<Arc<str>>, OpenError> {
    let Some(class) = given(&settings.storage_class) else { return Ok(None) };
    if !class.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return Err(OpenError::Setting(format!(
            "{class:?} is not a storage class like STANDARD_IA"
        )));
    }
    Ok(Some(class.to_ascii_uppercase().into()))
}

fn is_kms(encryption: &str) -> bool {
    encryption.starts_with("aws:kms")
}

/// Starts a builder with the environment's settings, and the first complete credentials. Without any, the library uses
/// the role of the container or machine.
fn with_credentials(
    settings: &StoreSettings,
    variables: &Variables,
    profile: &Profile,
) -> Result<AmazonS3Builder, OpenError> {
    let keys = given(&settings.access_key_id.0).zip(given(&settings.secret_access_key.0));
    let ignores_environment = keys.is_some() || !settings.profile.is_empty();
    let (mut builder, mut has_credentials) = (AmazonS3Builder::new(), false);
    for (key, value) in variables.keys("AWS_") {
        let is_credential =
            matches!(key, Key::AccessKeyId | Key::SecretAccessKey | Key::WebIdentityTokenFile);
        let is_skipped = matches!(key, Key::Endpoint | Key::S3Endpoint)
            || (ignores_environment && (is_credential || key == Key::Token));
        if !is_skipped {
            builder = builder.with_config(key, value);
            has_credentials |= is_credential;
        }
    }
    if let Some((id, secret)) = keys {
        return Ok(builder.with_access_key_id(id).with_secret_access_key(secret));
    }
    if has_credentials {
        return Ok(builder);
    }
    profile.require()?;
    if let Some(command) = profile.credential_command() {
        return Ok(builder.with_credentials(Arc::new(ProcessCredentials(command))));
    }
    let settings = [
        ("aws_access_key_id", Key::AccessKeyId),
        ("aws_secret_access_key", Key::SecretAccessKey),
        ("aws_session_token", Key::Token),
        ("web_identity_token_file", Key::WebIdentityTokenFile),
        ("role_arn", Key::RoleArn),
        ("role_session_name", Key::RoleSessionName),
    ];
    let found = settings.into_iter().filter_map(|(name, key)| Some((key, profile.get(name)?)));
    Ok(found.fold(builder, |builder, (key, value)| builder.with_config(key, value)))
}

/// Chooses whether the bucket is named in the host or in the path, which is the default.
fn with_address(
    builder: AmazonS3Builder,
    bucket: &str,
    endpoint: Option<&str>,
    settings: &StoreSettings,
    variables: &Variables,
    profile: &Profile,
) -> AmazonS3Builder {
    let variable = variables.get("AWS_VIRTUAL_HOSTED_STYLE_REQUEST");
    let is_wanted = match (settings.force_path_style, variable) {
        (Some(forces_path), _) => !forces_path,
        (None, Some(value)) => {
            ["1", "true", "on", "yes", "y"].contains(&&*value.to_ascii_lowercase())
        }
        (None, None) => profile.get("s3.addressing_style") == Some("virtual"),
    };
    // A certificate for `*.host` does not cover a bucket with a dot in its name.
    let is_in_host =
        is_wanted && !bucket.contains(['.', ':']) && !endpoint.is_some_and(has_ip_host);
    match endpoint.and_then(|url| Some((url, url.split_once("://")?))) {
        // With this variable, the library expects an endpoint that already names the bucket.
        Some((url, (_, host)))
            if is_wanted
                && settings.force_path_style.is_none()
                && variable.is_some()
                && host.starts_with(&format!("{bucket}.")) =>
        {
            return builder.with_endpoint(url).with_virtual_hosted_style_request(true);
        }
        Some((_, (scheme, host))) if is_in_host => {
            builder.with_endpoint(format!("{scheme}://{bucket}.{host}"))
        }
        Some((url, _)) => builder.with_endpoint(url),
        None => builder,
    }
    .with_virtual_hosted_style_request(is_in_host)
}

/// Whether the host of a URL is an IP address, to which no bucket name can be prepended.
fn has_ip_host(url: &str) -> bool {
    let host = url.split_once("://").map_or(url, |(_, rest)| rest);
    let host = host.split('/').next().unwrap_or_default();
    host.starts_with('[')
        || host.split(':').next().is_some_and(|host| host.parse::<IpAddr>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Provider;

    const CONFIG: &str = "[default]\nregion = file\nendpoint_url = https://file\naws_access_key_id = file\n\
                          aws_secret_access_key = file\n[profile other]\naws_access_key_id = other\n\
                          aws_secret_access_key = other\nendpoint_url = https://other\ns3 =\n  addressing_style = virtual\n\
                          [profile bare]\nregion = bare\n";

    /// The value of a key of the library, for these URL parameters and environment variables.
    fn resolved(query: &str, environment: &str, key: &str) -> Result<Option<String>, OpenError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, CONFIG).unwrap();
        let pairs = environment.split(' ').filter_map(|pair| pair.split_once('='));
        let pairs = pairs.chain([("AWS_CONFIG_FILE", file.path().to_str().unwrap())]);
        let variables = Variables(pairs.map(|(name, value)| (name.into(), value.into())).collect());
        let mut settings = StoreSettings::default();
        settings.apply_query(Provider::S3, query)?;
        Ok(resolve("b", &settings, &variables)?.0.get_config_value(&key.parse().unwrap()))
    }

    #[test]
    fn explicit_settings_precede_the_environment_and_then_the_files() {
        let keys = "AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=env AWS_SESSION_TOKEN=env";
        let hosted = "AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true AWS_ENDPOINT_URL=https://b.env";
        for (query, environment, key, expected) in [
            ("region=url", "AWS_REGION=env", "region", Some("url")),
            ("", "AWS_DEFAULT_REGION=env", "region", Some("env")),
            ("", "", "region", Some("file")),
            (
                "endpoint=url:9000/",
                "AWS_ENDPOINT_URL_S3=https://env",
                "endpoint",
                Some("https://url:9000"),
            ),
            ("endpoint=url", "AWS_ENDPOINT_URL_S3=https://env", "aws_endpoint_url_s3", None),
            ("", "AWS_ENDPOINT_URL=http://env", "endpoint", Some("http://env")),
            ("", keys, "endpoint", Some("https://file")),
            ("force-path-style=false", "", "endpoint", Some("https://b.file")),
            ("force-path-style=false&endpoint=10.0.0.1", "", "endpoint", Some("https://10.0.0.1")),
            ("", hosted, "endpoint", Some("https://b.env")),
            ("profile=other", "", "endpoint", Some("https://b.other")),
            ("", keys, "access_key_id", Some("env")),
            ("", "", "access_key_id", Some("file")),
            ("profile=other", keys, "access_key_id", Some("other")),
            ("profile=other", keys, "token", None),
            ("", "AWS_PROFILE=bare", "region", Some("bare")),
            ("", "AWS_PROFILE=bare", "access_key_id", None),
            ("sse-kms-key-id=mine", "", "server_side_encryption", Some("aws:kms")),
            (
                "sse-kms-key-id=mine",
                "AWS_SERVER_SIDE_ENCRYPTION=AES256",
                "server_side_encryption",
                Some("aws:kms"),
            ),
            ("", "AWS_SSE_KMS_KEY_ID=mine", "server_side_encryption", Some("aws:kms")),
        ] {
            let found = resolved(query, environment, key).unwrap();
            assert_eq!(found.as_deref(), expected, "{key} for {query:?} and {environment:?}");
        }
    }

    #[test]
    fn invalid_settings_are_rejected() {
        for (query, expected) in [
            ("endpoint=ftp://host", "is not a URL like"),
            ("endpoint=two words", "is not a URL like"),
            ("endpoint=http://user:secret@host", "\"http://[removed]@host\" is not a URL like"),
            ("region=eu west", "is not a region"),
            ("profile=none", "there is no profile none"),
            ("ca-file=/dev/null", "contains no certificate"),
            (
                "sse-kms-key-id=mine&server-side-encryption=AES256",
                "needs the server-side encryption aws:kms",
            ),
        ] {
            let error = resolved(query, "", "region").unwrap_err().to_string();
            assert!(error.contains(expected), "{query}: {error}");
        }
    }
}
