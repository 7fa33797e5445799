//! `diag bundle`: collects every member's diagnostics into one file that is safe to share.

use std::{io, time::Duration};

use futures_util::future::join_all;
use jiff::Timestamp;
use rq_blob::codec::Compression;
use rq_client::{Client, Request};
use rq_command::{
    Context, Location,
    survey::{ClusterRequests as _, MemberRequests as _, list_members},
};
use rq_health::Member;
use rq_recovery::backup::output::BackupOutput;
use rq_terminal::failure::{Exit, Failure};
use rq_text::{REMOVED, counted, without_credentials};
use serde_json::{Map, Value, json};
use tokio::time::timeout;

/// The paths requested from each member. None returns user data.
const PATHS: [&str; 5] = ["/status", "/nodes?nonvoters&ver=2", "/readyz", "/leader", "/debug/vars"];

/// The key of a node's recorded events and its last day of samples. They have no texts.
pub(super) const RECORDS_KEY: &str = "/recorder?files";

/// The timeout for each response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A value is redacted if its name contains one of these.
const SECRETS: [&str; 6] = ["password", "passwd", "secret", "token", "credential", "access_key"];

/// `diag bundle`.
#[crate::boxed(?Send)]
pub async fn bundle(context: &Context, path: &Location, force: bool) -> Result<(), Failure> {
    let change = format!("This writes diagnostics from all nodes to {path}");
    if !context.agree(&change, None, &[])? {
        return Ok(());
    }
    let mut target = BackupOutput::open(path, force).await?;
    let client = context.client()?;
    let cluster = list_members(&client).await?.require_members()?;
    let members = join_all(cluster.members.iter().map(|member| collect(&client, member))).await;
    let records = join_all(cluster.members.iter().map(|member| records(&client, member))).await;
    let mut missing = Vec::new();
    let mut nodes = Map::new();
    for ((member, responses), records) in cluster.members.iter().zip(members).zip(records) {
        let id = &member.node.id;
        for (path, response) in PATHS.iter().zip(&responses) {
            if let Err(error) = response {
                missing
                    .push(json!({ "node": id, "path": path, "error": without_credentials(error) }));
            }
        }
        let responses = PATHS
            .iter()
            .zip(responses)
            .filter_map(|(path, response)| Some(((*path).to_owned(), redact(response.ok()?))));
        let records = records.map(|records| (RECORDS_KEY.to_owned(), records));
        nodes.insert(id.clone(), Value::Object(responses.chain(records).collect()));
    }
    let index = json!({
        "made_at": Timestamp::now().to_string(),
        "made_by": concat!("rqctl ", env!("CARGO_PKG_VERSION")),
        "members": redact(cluster.members.iter().map(|member| member.data(&cluster)).collect()),
        "missing": missing,
    });
    let name = path.to_string();
    let file = serialize(&name, &index, &nodes)
        .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    target.write(file.clone()).await?;
    target.finish().await?;
    let count = cluster.members.len();
    if let Some(first) = missing.first() {
        let message = format!(
            "{name} was written, but lacks {}; the first is {} from node {}: {}",
            counted(missing.len(), "response"),
            first["path"].as_str().unwrap_or_default(),
            first["node"].as_str().unwrap_or_default(),
            first["error"].as_str().unwrap_or_default()
        );
        return Err(Failure::new(Exit::Sql, message));
    }
    let text =
        format!("{name}: diagnostics from {}, with secrets redacted", counted(count, "node"));
    if path.is_stream() {
        context.say(&text);
        return Ok(());
    }
    context.done(&text, &name, json!({ "path": name, "nodes": count, "bytes": file.len() }))
}

/// Requests all diagnostic paths from a member concurrently.
async fn collect(client: &Client, member: &Member) -> Vec<Result<Value, String>> {
    let client = match member.client(client) {
        Ok(client) => client,
        Err(failure) => return PATHS.iter().map(|_| Err(failure.message.clone())).collect(),
    };
    join_all(PATHS.iter().map(|path| fetch(&client, path))).await
}

/// Requests the files of a member's recorder. It has none if it is turned off, or of another release.
async fn records(client: &Client, member: &Member) -> Option<Value> {
    let response = fetch(&member.client(client).ok()?, RECORDS_KEY).await.ok()?;
    response.get("files").is_some().then_some(response)
}

/// Requests one path. Keeps a non-JSON body as text, and keeps error responses too.
async fn fetch(client: &Client, path: &str) -> Result<Value, String> {
    let fetching = async {
        let mut response = client.send(Request::get(path)).await?;
        Ok((response.status(), response.bytes().await?))
    };
    let fetched: Result<_, rq_client::Error> = timeout(RESPONSE_TIMEOUT, fetching)
        .await
        .map_err(|_| format!("no response within {} s", RESPONSE_TIMEOUT.as_secs()))?;
    let (status, body) = fetched.map_err(|error| error.to_string())?;
    if matches!(status.as_u16(), 401 | 403 | 404) {
        return Err(format!("the response has status {status}"));
    }
    let text = || Value::from(String::from_utf8_lossy(&body).into_owned());
    Ok(serde_json::from_slice(&body).unwrap_or_else(|_| text()))
}

/// Redacts secrets in a JSON document.
fn redact(value: Value) -> Value {
    match value {
        Value::String(text) => without_credentials(&text).into(),
        Value::Array(entries) => entries.into_iter().map(redact).collect(),
        Value::Object(entries) => {
            let entry = |(name, value): (String, Value)| {
                let lower = name.to_lowercase();
                let is_secret = SECRETS.iter().any(|secret| lower.contains(secret));
                // Booleans and nulls only reveal whether a secret is set.
                let may_stay = matches!(value, Value::Bool(_) | Value::Null);
                let value = if is_secret && !may_stay { REMOVED.into() } else { redact(value) };
                let value = redact_webhook(&name, value);
                (name, value)
            };
            Value::Object(entries.into_iter().map(entry).collect())
        }
        other => other,
    }
}

/// Redacts the path of the webhook, which nodes before 0.12.0 show under these keys.
fn redact_webhook(key: &str, value: Value) -> Value {
    match (key, value) {
        ("sink", Value::String(url)) => rq_text::without_url_path(&url).into(),
        ("cmdline", Value::Array(words)) => {
            rq_text::arguments_without_credentials(words.iter().filter_map(Value::as_str)).into()
        }
        (_, value) => value,
    }
}

/// Serializes the bundle according to its name: a tar archive with a file per node, or else one gzipped JSON document.
fn serialize(name: &str, index: &Value, nodes: &Map<String, Value>) -> io::Result<Vec<u8>> {
    let gzip =
        |content: &[u8]| Compression::Gzip.compress(Vec::new(), |out| out.write_all(content));
    let is_named = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    if !is_named(&[".tar", ".tar.gz", ".tgz", ".tar.zst"]) {
        return gzip(format!("{:#}", json!({ "index": index, "nodes": nodes })).as_bytes());
    }
    let mut tar = tar::Builder::new(Vec::new());
    let nodes = nodes.iter().map(|(id, node)| (format!("node-{}", id.replace('/', "%2F")), node));
    for (name, content) in [("index".to_owned(), index)].into_iter().chain(nodes) {
        let (mut header, text) = (tar::Header::new_gnu(), format!("{content:#}\n"));
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(Timestamp::now().as_second().unsigned_abs());
        tar.append_data(&mut header, format!("{name}.json"), text.as_bytes())?;
    }
    match tar.into_inner()? {
        plain if is_named(&[".tar"]) => Ok(plain),
        plain if is_named(&[".zst"]) => {
            Compression::Zstd.compress(Vec::new(), |out| out.write_all(&plain))
        }
        plain => gzip(&plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_webhook_of_an_older_node_is_redacted() {
        let shown = |url: &str| json!({ "cdc": { "sink": url }, "cmdline": ["-cdc-config", url] });
        assert_eq!(redact(shown("https://a/hooks/pearl")), shown("https://a/[removed]"));
    }

    #[test]
    fn secrets_are_redacted() {
        let document = json!({
            "Password": "x", "secret": true, "s3": [{ "secret_access_key": "y", "bucket": "b" }], "tokens": 5,
            "text": "see http://bob:pass@host:1/a?b=c@d and s3://key:p@q@bucket, not a@b", "key_file": "/etc/key.pem",
        });
        let expected = json!({
            "Password": REMOVED, "secret": true, "s3": [{ "secret_access_key": REMOVED, "bucket": "b" }],
            "tokens": REMOVED,
            "text": "see http://[removed]@host:1/a?b=c@d and s3://[removed]@bucket, not a@b",
            "key_file": "/etc/key.pem",
        });
        assert_eq!(redact(document), expected);
    }
}
