//! Replaces references to environment variables in the text of a configuration.

/// Replaces `$NAME` and `${NAME}` by the value that `variable` returns, or by nothing if it is unset. Any other `$` is
/// kept; an unclosed `${` and `${}` are dropped. These are the rules of Go's `os.ExpandEnv`.
pub fn expand(text: &str, variable: impl Fn(&str) -> Option<String>) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        let name;
        (name, rest) = match after.strip_prefix('{') {
            Some(braced) => braced.split_once('}').unwrap_or(("", braced)),
            None => after.split_at(name_length(after)),
        };
        if !name.is_empty() {
            expanded.extend(variable(name));
        } else if !after.starts_with('{') {
            expanded.push('$');
        }
    }
    expanded + rest
}

/// The length of the variable name at the start of `text`: letters, digits and underscores, or a single character that
/// names a special shell parameter.
fn name_length(text: &str) -> usize {
    match text.as_bytes().first() {
        Some(b'*' | b'#' | b'$' | b'@' | b'!' | b'?' | b'-' | b'0'..=b'9') => 1,
        _ => text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::expand;

    #[test]
    fn variables_are_expanded() {
        let variable = |name: &str| (name == "KEY_1").then(|| "va$lue".to_owned());
        for (text, expected) in [
            ("", ""),
            ("no variable", "no variable"),
            ("$KEY_1", "va$lue"),
            ("a${KEY_1}b$KEY_1-é", "ava$luebva$lue-é"),
            ("[$UNSET${UNSET}]", "[]"),
            ("100$ or $", "100$ or $"),
            ("${}a${b", "ab"),
            ("p$1word", "pword"),
            ("$$KEY_1", "KEY_1"),
        ] {
            assert_eq!(expand(text, variable), expected, "{text}");
        }
    }
}
