//! The flags that protect data, and must not be turned off by accident: by an empty variable, or by a repetition.

use std::{collections::HashMap, ffi::OsString};

/// The flags for which an empty value means no authentication, no encryption, no backups, no
/// downgrade, or an empty database.
pub(crate) const FLAGS: [&str; 23] = [
    "auth",
    "cluster-secret-file",
    "http-cert",
    "http-key",
    "http-ca-cert",
    "http-verify-common-name",
    "node-cert",
    "node-key",
    "node-ca-cert",
    "node-verify-common-name",
    "node-verify-server-name",
    "otlp-ca-cert",
    "otlp-cert",
    "otlp-key",
    "archive",
    "restore-from",
    "follow-archive",
    "auto-backup",
    "auto-restore",
    "cdc-config",
    ENCRYPT_TO,
    "identity",
    "stay-compatible",
];

const ENCRYPT_TO: &str = "encrypt-to";

/// Rejects an `encrypt-to` without any recipient.
pub(crate) fn check_value(name: &str, value: &str) -> Result<(), String> {
    if name == ENCRYPT_TO && value.split(',').all(|recipient| recipient.trim().is_empty()) {
        return Err(format!(
            "{name} is empty, so nothing would be encrypted: name a recipient, or remove the setting"
        ));
    }
    Ok(())
}

/// Merges the values of a repeated `-encrypt-to` in a normalized command line. For other flags the last value wins, as in
/// Go; returns a warning for each protection that this replaces.
///
/// # Errors
/// A repetition with an empty value would turn a protection off.
pub(crate) fn merge_repeated(args: &mut [OsString]) -> Result<Vec<String>, String> {
    let mut values = HashMap::<&str, String>::new();
    let mut warnings = Vec::new();
    for arg in args.iter_mut().take_while(|arg| *arg != "--") {
        let Some((name, value)) =
            arg.to_str().and_then(|it| it.strip_prefix("--")?.split_once('='))
        else {
            continue;
        };
        let Some(name) = FLAGS.into_iter().find(|flag| *flag == name) else { continue };
        let mut value = value.to_owned();
        check_value(name, &value).map_err(|reason| format!("-{reason}"))?;
        match values.get(name).filter(|earlier| !earlier.is_empty() && **earlier != value) {
            Some(earlier) if name == ENCRYPT_TO => value = format!("{earlier},{value}"),
            Some(_) if value.is_empty() => {
                return Err(format!(
                    "-{name} is repeated with an empty value, which would turn it off: give it once"
                ));
            }
            Some(_) => warnings
                .push(format!("-{name} is given more than once, and only the last value is used")),
            None => {}
        }
        *arg = format!("--{name}={value}").into();
        values.insert(name, value);
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::goflag;

    fn merge(line: &str) -> Result<(String, Vec<String>), String> {
        let mut args = goflag::normalize(line.split(' ').map(OsString::from)).unwrap();
        let warnings = merge_repeated(&mut args)?;
        Ok((goflag::parse(args).unwrap().own.encrypt_to, warnings))
    }

    #[test]
    fn a_repetition_never_drops_a_protection_silently() {
        assert_eq!(
            merge("-encrypt-to a -fk --encrypt-to=b,c -encrypt-to d dir").unwrap(),
            ("a,b,c,d".to_owned(), vec![])
        );
        assert!(merge("-encrypt-to= dir").unwrap_err().contains("nothing would be encrypted"));
        for flag in FLAGS {
            assert!(merge(&format!("-{flag} a -{flag}= dir")).unwrap_err().contains("empty"));
            assert_eq!(merge(&format!("-{flag} a -{flag} a dir")).unwrap().1, [""; 0]);
            assert_eq!(
                merge(&format!("-{flag} a -{flag} b dir")).unwrap().1.is_empty(),
                flag == ENCRYPT_TO
            );
        }
    }
}
