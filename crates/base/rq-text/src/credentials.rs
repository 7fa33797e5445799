//! Redacts secrets from text before it is logged or displayed.

/// The placeholder for a redacted secret.
pub const REMOVED: &str = "[removed]";

/// Redacts the user name and password of each URL, and query parameters whose names suggest a secret.
pub fn without_credentials(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("://") {
        let (before, after) = rest.split_at(at + 3);
        clean.push_str(before);
        let is_end = |c: char| c.is_whitespace() || "/?#\"<>".contains(c);
        let end = after.find(is_end).unwrap_or(after.len());
        rest = match after[..end].rfind('@') {
            Some(host) => {
                clean.push_str(REMOVED);
                &after[host..]
            }
            None => after,
        };
    }
    clean.push_str(rest);
    if clean.contains("://") { without_secret_parameters(&clean) } else { clean }
}

/// Redacts the values of a URL's query parameters whose names suggest a secret.
fn without_secret_parameters(text: &str) -> String {
    let mut parts = text.split_inclusive(['?', '&']);
    let mut clean = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end =
            part.find(|c: char| c.is_whitespace() || "&#\"<>)".contains(c)).unwrap_or(part.len());
        let is_secret = |name: &str| {
            let name = name.to_ascii_lowercase();
            ["token", "secret", "password", "key", "sig", "signature"]
                .iter()
                .any(|it| name.ends_with(it))
                && name != "key"
        };
        match part[..end].split_once('=') {
            Some((name, _)) if is_secret(name) => clean.extend([name, "=", REMOVED, &part[end..]]),
            _ => clean.push_str(part),
        }
    }
    clean
}

/// Redacts all of a webhook's URL except its scheme, host and port. Text that is no URL is unchanged.
pub fn without_url_path(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let (authority, path) = rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()));
    let host = match authority.rsplit_once('@') {
        Some((_, host)) => format!("{REMOVED}@{host}"),
        None => authority.to_owned(),
    };
    match path {
        "" | "/" => format!("{scheme}://{host}{path}"),
        _ => format!("{scheme}://{host}/{REMOVED}"),
    }
}

/// Whether a key of a JSON configuration holds a token, a password or a private key.
pub fn is_secret_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace(['-', '_'], "");
    ["token", "password", "keypem", "accesskey", "secretkey"]
        .iter()
        .any(|ending| key.ends_with(ending))
}

/// Redacts a command-line argument: credentials in URLs, and inline JSON that holds a token, password or key.
pub fn argument_without_credentials(word: &str) -> String {
    match word.split_once('{') {
        Some((flag, json)) if json.split('"').any(is_secret_key) => format!("{flag}{REMOVED}"),
        _ => without_credentials(word),
    }
}

/// Redacts a command line: the whole heartbeat URL, all of a webhook except its host, and any other argument as by
/// [`argument_without_credentials`].
pub fn arguments_without_credentials(
    words: impl IntoIterator<Item = impl AsRef<std::ffi::OsStr>>,
) -> Vec<String> {
    let mut clean: Vec<String> = Vec::new();
    for word in words {
        let word = word.as_ref().to_string_lossy();
        let as_value = clean.last().and_then(|flag| redact_flag_value(flag, &word));
        let as_flag = word
            .split_once('=')
            .and_then(|(flag, value)| Some(format!("{flag}={}", redact_flag_value(flag, value)?)));
        clean.push(as_value.or(as_flag).unwrap_or_else(|| argument_without_credentials(&word)));
    }
    clean
}

/// Redacts the value of a flag whose URL is itself a secret; `None` for other flags.
fn redact_flag_value(flag: &str, value: &str) -> Option<String> {
    match flag.strip_prefix('-')?.trim_start_matches('-') {
        "heartbeat-url" => Some(REMOVED.to_owned()),
        // JSON can spell a URL in many ways.
        "cdc-config" if value.contains('{') => Some(REMOVED.to_owned()),
        "cdc-config" => Some(without_url_path(value)),
        _ => None,
    }
}
