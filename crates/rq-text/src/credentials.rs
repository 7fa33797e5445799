//! Takes secrets out of a text that others will read.

/// What stands in the place of a secret.
pub const REMOVED: &str = "[removed]";

/// Takes user and password out of each URL, and the values of parameters whose names suggest a secret.
pub fn without_credentials(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("://") {
        let (before, behind) = rest.split_at(at + 3);
        clean.push_str(before);
        let is_end = |c: char| c.is_whitespace() || "/?#\"<>".contains(c);
        let end = behind.find(is_end).unwrap_or(behind.len());
        rest = match behind[..end].rfind('@') {
            Some(host) => {
                clean.push_str(REMOVED);
                &behind[host..]
            }
            None => behind,
        };
    }
    clean.push_str(rest);
    if clean.contains("://") { without_secret_parameters(&clean) } else { clean }
}

/// Takes the values out of those parameters of a URL whose names suggest a secret.
pub fn without_secret_parameters(text: &str) -> String {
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

/// A word of a command line without secrets: those in URLs, and JSON that holds a token, a password or a key.
pub fn argument_without_credentials(word: &str) -> String {
    let lower = word.to_ascii_lowercase();
    let has_secret =
        ["\"token\"", "\"password\"", "\"key_pem\""].iter().any(|key| lower.contains(key));
    match word.split_once('{') {
        Some((flag, _)) if has_secret => format!("{flag}{REMOVED}"),
        _ => without_credentials(word),
    }
}
