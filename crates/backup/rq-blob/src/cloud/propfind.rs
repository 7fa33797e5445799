//! Parses the response to a WebDAV `PROPFIND` request.

use std::time::SystemTime;

use jiff::fmt::rfc2822::DateTimeParser;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use serde::{Deserialize, de::IgnoredAny};

/// A file or directory on the server.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Resource {
    /// The decoded path, without a slash at either end.
    pub(super) path: String,
    pub(super) is_directory: bool,
    pub(super) bytes: Option<u64>,
    pub(super) modified: Option<SystemTime>,
}

#[derive(Deserialize)]
struct MultiStatus {
    response: Vec<ResourceResponse>,
}

#[derive(Deserialize)]
struct ResourceResponse {
    href: String,
    /// The properties, grouped by status. Those that the resource lacks are empty.
    #[serde(default)]
    propstat: Vec<PropertyGroup>,
}

#[derive(Deserialize)]
struct PropertyGroup {
    prop: Properties,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Properties {
    resourcetype: ResourceType,
    getcontentlength: String,
    getlastmodified: String,
}

#[derive(Default, Deserialize)]
struct ResourceType {
    collection: Option<IgnoredAny>,
}

/// Parses the body of the response for `url`.
pub(super) fn parse(body: &[u8], url: &Url) -> Result<Vec<Resource>, String> {
    // If a file vanishes during a listing, Go's server ends the document and appends an error.
    if !body.trim_ascii_end().ends_with(b">") {
        return Err("the document is incomplete".to_owned());
    }
    let document: MultiStatus =
        quick_xml::de::from_reader(body).map_err(|error| error.to_string())?;
    document.response.into_iter().map(|response| response.into_resource(url)).collect()
}

impl ResourceResponse {
    fn into_resource(self, base: &Url) -> Result<Resource, String> {
        let url = base.join(self.href.trim()).map_err(|error| format!("{}: {error}", self.href))?;
        let groups = || self.propstat.iter().map(|group| &group.prop);
        let parse_time =
            |text: &str| DateTimeParser::new().parse_timestamp(text.trim()).ok()?.try_into().ok();
        Ok(Resource {
            path: percent_decode_str(url.path().trim_matches('/')).decode_utf8_lossy().into_owned(),
            is_directory: groups().any(|group| group.resourcetype.collection.is_some()),
            bytes: groups().find_map(|group| group.getcontentlength.trim().parse().ok()),
            modified: groups().find_map(|group| parse_time(&group.getlastmodified)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LISTING: &str = r#"<?xml version="1.0"?><D:multistatus xmlns:D="DAV:" xmlns:p="DAV:">
        <D:response><D:href>http://backend/vault/</D:href>
          <D:propstat><D:prop><D:getcontentlength/></D:prop></D:propstat>
          <D:propstat><D:prop><p:resourcetype><D:collection
            /></p:resourcetype></D:prop></D:propstat></D:response>
        <D:response><D:href>/vault/a%20&amp;b</D:href><D:propstat><D:prop>
          <D:resourcetype><!-- <D:collection/> --></D:resourcetype>
          <p:getcontentlength> 7 </p:getcontentlength>
          <p:getlastmodified>Thu, 01 Jan 1970 00:00:00 GMT</p:getlastmodified>
        </D:prop></D:propstat></D:response></D:multistatus>"#;

    fn parse_text(text: &str) -> Result<Vec<Resource>, String> {
        parse(text.as_bytes(), &Url::parse("https://proxy/vault/").unwrap())
    }

    #[test]
    fn prefixes_comments_and_property_groups_are_understood() {
        let directory =
            Resource { path: "vault".into(), is_directory: true, bytes: None, modified: None };
        let modified = Some(SystemTime::UNIX_EPOCH);
        let file =
            Resource { path: "vault/a &b".into(), is_directory: false, bytes: Some(7), modified };
        assert_eq!(parse_text(LISTING).unwrap(), [directory, file]);
    }

    #[test]
    fn an_incomplete_listing_is_an_error() {
        for length in 0..LISTING.len() {
            assert!(parse_text(&LISTING[..length]).is_err(), "{length}");
        }
        assert!(parse_text(&format!("{LISTING}Internal Server Error")).is_err());
        assert!(parse_text("<html><body>Sign in</body></html>").is_err());
    }
}
