//! Resolves the settings of an Azure Blob Storage container.

use std::sync::Arc;

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};

use super::{
    bucket::Connector,
    client_options, endpoint_url,
    http::LayerConnector,
    settings::{StoreSettings, Variables, given},
};
use crate::OpenError;

/// The variables of the Azure CLI that the library does not know.
const CLI_VARIABLES: [(&str, Key); 3] = [
    ("AZURE_STORAGE_ACCOUNT", Key::AccountName),
    ("AZURE_STORAGE_KEY", Key::AccessKey),
    ("AZURE_STORAGE_SERVICE_ENDPOINT", Key::Endpoint),
];

/// Returns the function that builds the client, and the endpoint unless it is Microsoft's.
pub(super) fn connector(
    container: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    let mut builder = resolve(settings, variables);
    let endpoint =
        builder.get_config_value(&Key::Endpoint).as_deref().map(endpoint_url).transpose()?;
    if let Some(endpoint) = &endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    let builder = builder
        .with_container_name(container)
        .with_client_options(client_options(endpoint.as_deref(), given(&settings.ca_file))?);
    let connect: Connector = Arc::new(move |_, retries| {
        Ok(Arc::new(
            builder
                .clone()
                .with_http_connector(LayerConnector::new(&retries))
                .with_retry(retries)
                .build()?,
        ))
    });
    Ok((connect, endpoint))
}

/// Applies the sources in ascending order of precedence.
fn resolve(settings: &StoreSettings, variables: &Variables) -> MicrosoftAzureBuilder {
    let (account, key) = (given(&settings.account), given(&settings.access_key.0));
    let mut all =
        variables.get("AZURE_STORAGE_CONNECTION_STRING").map(connection_string).unwrap_or_default();
    // The string describes one account. Its key and endpoint do not fit another one.
    let chosen = account.or(variables.get("AZURE_STORAGE_ACCOUNT_NAME"));
    if all.iter().any(|(key, name)| *key == Key::AccountName && chosen.is_some_and(|it| it != name))
    {
        all.clear();
    }
    let aliases = CLI_VARIABLES.into_iter().chain([("IDENTITY_ENDPOINT", Key::MsiEndpoint)]);
    let aliases = aliases.filter_map(|(name, key)| Some((key, variables.get(name)?)));
    all.extend(aliases.chain(variables.keys("AZURE_")).map(|(key, value)| (key, value.to_owned())));
    if key.is_some() {
        // The library would prefer other credentials to the explicit key.
        all.retain(|(key, _)| matches!(key, Key::AccountName | Key::Endpoint));
    }
    let explicit = [
        (Key::AccountName, account),
        (Key::AccessKey, key),
        (Key::Endpoint, given(&settings.endpoint)),
    ];
    all.extend(explicit.into_iter().filter_map(|(key, value)| Some((key, value?.to_owned()))));
    all.into_iter()
        .fold(MicrosoftAzureBuilder::new(), |builder, (key, value)| builder.with_config(key, value))
}

/// Parses `AccountName=…;AccountKey=…`.
fn connection_string(text: &str) -> Vec<(Key, String)> {
    let field = |name: &str| {
        let mut pairs = text.split(';').filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.to_owned())
    };
    let scheme = field("DefaultEndpointsProtocol").unwrap_or_else(|| "https".to_owned());
    let composed =
        || Some(format!("{scheme}://{}.blob.{}", field("AccountName")?, field("EndpointSuffix")?));
    let endpoint = field("BlobEndpoint").or_else(composed);
    // A string with a shared access signature names the account only in its endpoint.
    let in_host =
        || Some(endpoint.as_ref()?.split_once("://")?.1.split_once(".blob.")?.0.to_owned());
    let fields = [
        (Key::AccountName, field("AccountName").or_else(in_host)),
        (Key::AccessKey, field("AccountKey")),
        (Key::SasKey, field("SharedAccessSignature")),
        (Key::UseEmulator, field("UseDevelopmentStorage")),
        (Key::Endpoint, endpoint),
    ];
    fields.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variables_of_the_azure_cli_are_used() {
        let string = "AZURE_STORAGE_CONNECTION_STRING";
        let portal = "DefaultEndpointsProtocol=https;AccountName=a;AccountKey=aw==;EndpointSuffix=core.chinacloudapi.cn";
        let signed =
            "BlobEndpoint=https://a.blob.core.windows.net/;SharedAccessSignature=sv=1&sig=x";
        for (name, value, account, key, expected) in [
            ("AZURE_STORAGE_ACCOUNT", "a", "", Key::AccountName, Some("a")),
            ("AZURE_STORAGE_ACCOUNT", "a", "b", Key::AccountName, Some("b")),
            ("AZURE_STORAGE_KEY", "aw==", "", Key::AccessKey, Some("aw==")),
            (string, portal, "", Key::AccessKey, Some("aw==")),
            (string, portal, "a", Key::Endpoint, Some("https://a.blob.core.chinacloudapi.cn")),
            (string, portal, "b", Key::Endpoint, None),
            (string, signed, "", Key::AccountName, Some("a")),
            (string, signed, "", Key::SasKey, Some("sv=1&sig=x")),
        ] {
            let settings =
                StoreSettings { account: account.to_owned(), ..StoreSettings::default() };
            let builder =
                resolve(&settings, &Variables([(name.to_owned(), value.to_owned())].into()));
            assert_eq!(builder.get_config_value(&key).as_deref(), expected, "{name}={value}");
        }
    }
}
