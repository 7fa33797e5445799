//! Resolves what the strings of a configuration file refer to: environment variables, files with secrets, and relative
//! paths.

use std::path::PathBuf;

/// The context in which references are resolved.
pub(super) struct References<'a> {
    /// The directory of the configuration file.
    pub(super) directory: PathBuf,
    /// Looks up an environment variable.
    pub(super) variable: &'a dyn Fn(&str) -> Option<String>,
    /// The contents of the files that were inserted so far.
    pub(super) secrets: Vec<String>,
    /// Whether a reference in the current setting may be empty.
    pub(super) allows_empty: bool,
}

impl References<'_> {
    /// Replaces `${NAME}` by an environment variable, `${file:PATH}` by a file's text without its final line break, and
    /// `$${` by `${`. Inserted text is not expanded again.
    ///
    /// # Errors
    /// A variable is not set, a file cannot be read, or either is empty where that would disable a setting such as `auth`.
    pub(super) fn expand(&mut self, text: &str) -> Result<String, String> {
        let (mut expanded, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once("${") {
            expanded.push_str(before);
            rest = after;
            if before.ends_with('$') {
                expanded.push('{');
                continue;
            }
            let name;
            (name, rest) =
                after.split_once('}').ok_or("${ has no closing }; write $${ for a literal ${")?;
            let value = self.resolve(name)?;
            if value.trim().is_empty() && !self.allows_empty {
                return Err(format!(
                    "${{{name}}} is empty: give it a value, or remove the setting"
                ));
            }
            expanded.push_str(&value);
        }
        Ok(expanded + rest)
    }

    fn resolve(&mut self, name: &str) -> Result<String, String> {
        let Some(path) = name.strip_prefix("file:") else {
            let unset = || format!("the environment variable {name} is not set");
            return (self.variable)(name).ok_or_else(unset);
        };
        let path = self.directory.join(path);
        let text =
            super::read_text(&path).map_err(|reason| format!("{}: {reason}", path.display()))?;
        let secret = text.trim_end_matches(['\r', '\n']).to_owned();
        self.secrets.push(secret.clone());
        Ok(secret)
    }

    /// If `text` is exactly one `${file:PATH}`, returns that reference with an absolute path.
    pub(super) fn absolute_file(&self, text: &str) -> Option<String> {
        let path =
            text.strip_prefix("${file:")?.strip_suffix('}').filter(|path| !path.contains('}'))?;
        Some(format!("${{file:{}}}", self.directory.join(path).display()))
    }

    /// Makes a path relative to the configuration file. The other values that such flags accept are unchanged.
    ///
    /// # Errors
    /// The text was probably not meant as a relative path.
    pub(super) fn locate(&self, text: &str) -> Result<String, String> {
        if text.starts_with('~') {
            return Err("~ is not expanded: write the full path, or use ${HOME}".to_owned());
        }
        let lacks_slash = text.split_once(":/").is_some_and(|(scheme, rest)| {
            scheme.bytes().all(|byte| byte.is_ascii_alphanumeric()) && !rest.starts_with('/')
        });
        if lacks_slash || rq_blob::is_mistyped_url(text) {
            return Err("a URL has two slashes, as in s3://BUCKET/PREFIX".to_owned());
        }
        let is_path = !["", "stdout", "stderr"].contains(&text)
            && !text.contains("://")
            && !is_age_key(text)
            && !text.trim_start().starts_with('{');
        Ok(if is_path { self.directory.join(text).display().to_string() } else { text.to_owned() })
    }
}

/// Whether a value is a public or private key of age, and not the name of a file.
fn is_age_key(text: &str) -> bool {
    let text = text.trim();
    text.starts_with("AGE-SECRET-KEY-")
        || text.starts_with("age1") && text.len() > 30 && !text.contains(['.', '/'])
}
