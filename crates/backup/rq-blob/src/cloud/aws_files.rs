//! Reads an AWS profile from `~/.aws/credentials` and `~/.aws/config`.

use std::{collections::BTreeMap, fs, io::ErrorKind, path::PathBuf};

use super::settings::Variables;
use crate::OpenError;

/// The settings of a profile. A nested one is named like `s3.addressing_style`.
pub(super) struct Profile {
    /// `None` if no profile was chosen, so that `default` applies.
    name: Option<String>,
    settings: BTreeMap<String, String>,
}

impl Profile {
    /// Reads the profile with this name, or else the one that the environment names.
    pub(super) fn load(name: Option<&str>, variables: &Variables) -> Result<Self, OpenError> {
        let named = name.or(variables.get("AWS_PROFILE")).or(variables.get("AWS_DEFAULT_PROFILE"));
        let name = named.unwrap_or("default");
        let config = read(variables, "AWS_CONFIG_FILE", "config")?;
        let mut settings = section(&config, &[&format!("profile {name}"), name]);
        let credentials = read(variables, "AWS_SHARED_CREDENTIALS_FILE", "credentials")?;
        settings.append(&mut section(&credentials, &[name]));
        Ok(Self { name: named.map(str::to_owned), settings })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Fails if a profile was chosen that does not exist. Using the machine's role instead would be another identity.
    pub(super) fn require(&self) -> Result<(), OpenError> {
        match &self.name {
            Some(name) if self.settings.is_empty() && name != "default" => Err(OpenError::Setting(
                format!("there is no profile {name} in ~/.aws/config or ~/.aws/credentials"),
            )),
            _ => Ok(()),
        }
    }

    /// The program and arguments that print the profile's credentials, unless the library can obtain them.
    pub(super) fn credential_command(&self) -> Option<Vec<String>> {
        let has = |name| self.get(name).is_some();
        let assumes_role = has("role_arn") && !has("web_identity_token_file");
        let name = self.name.as_deref().unwrap_or("default");
        let words = if assumes_role
            || has("sso_session")
            || has("sso_start_url")
            || has("login_session")
        {
            // The AWS CLI knows all the ways to log in and to chain roles.
            vec!["aws", "configure", "export-credentials", "--format", "process", "--profile", name]
        } else {
            vec!["sh", "-c", self.get("credential_process").filter(|_| !has("aws_access_key_id"))?]
        };
        Some(words.into_iter().map(str::to_owned).collect())
    }
}

/// Reads the file that `variable` names, or else the default file. A missing file is empty.
fn read(variables: &Variables, variable: &str, default_name: &str) -> Result<String, OpenError> {
    let named = variables.get(variable).map(PathBuf::from);
    let is_default = named.is_none();
    let home = || Some(PathBuf::from(variables.get("HOME")?).join(".aws").join(default_name));
    let Some(path) = named.or_else(home) else { return Ok(String::new()) };
    match fs::read(&path) {
        Ok(content) => Ok(rq_text::decode_lossy(&content).into_owned()),
        // A service may run with another user's `HOME`, and get its credentials elsewhere.
        Err(error) if is_default || error.kind() == ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err(OpenError::Setting(format!("{}: {error}", path.display()))),
    }
}

/// Returns the settings of the sections with one of these names.
fn section(text: &str, names: &[&str]) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    let (mut is_inside, mut group) = (false, None);
    for line in text.split(['\n', '\r']) {
        if let Some(name) = line.trim().strip_prefix('[') {
            let name = name.split(']').next().unwrap_or_default();
            let words: Vec<_> = name.split_whitespace().collect();
            (is_inside, group) = (names.contains(&words.join(" ").as_str()), None);
        } else if is_inside
            && !line.trim_start().starts_with(['#', ';'])
            && let Some((name, value)) = line.split_once('=')
        {
            let (mut name, value) = (name.trim().to_lowercase(), value.trim());
            // Indented lines after a key without a value are nested in it.
            match &group {
                Some(group) if line.starts_with([' ', '\t']) => name = format!("{group}.{name}"),
                _ => group = value.is_empty().then(|| name.clone()),
            }
            settings.insert(name, value.to_owned());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(text: &str) -> Profile {
        Profile { name: Some("x".to_owned()), settings: section(text, &["profile x", "x"]) }
    }

    #[test]
    fn the_settings_of_a_section_are_parsed() {
        let found = profile(
            "[default]\r\naws_access_key_id=A\r\n\r\n[ profile  x ]\r\n# region = none\r\n  region = eu-west-1\r\n\
             s3 =\r\n  endpoint_url = http://no\r\nEndpoint_URL = http://a?b=c\r\n[y]\r\nregion = z\r\n",
        );
        let values = ["aws_access_key_id", "region", "endpoint_url", "s3.endpoint_url"]
            .map(|it| found.get(it));
        assert_eq!(values, [None, Some("eu-west-1"), Some("http://a?b=c"), Some("http://no")]);
    }

    #[test]
    fn a_role_is_never_ignored() {
        for (text, expected) in [
            ("[x]\nrole_arn = r\nsource_profile = x\naws_access_key_id = A", Some("aws")),
            ("[x]\nsso_session = s", Some("aws")),
            ("[x]\ncredential_process = vault login", Some("sh")),
            ("[x]\nrole_arn = r\nweb_identity_token_file = t", None),
            ("[x]\naws_access_key_id = A", None),
        ] {
            let command = profile(text).credential_command();
            assert_eq!(command.as_ref().map(|words| &*words[0]), expected, "{text}");
        }
    }
}
