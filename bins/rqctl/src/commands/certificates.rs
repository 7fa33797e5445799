//! `tls create-ca`, `tls issue` and `tls renew`.

use std::{
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
};
use rq_text::{command_line, counted};
use serde_json::json;

use super::init::distribution;
use crate::{
    cli::Signing,
    setup::{
        authority::{
            Authority, CA_CERTIFICATE, CA_KEY, Issued, generate_key, read_certificates, read_key,
        },
        files,
    },
};

/// The longest validity of a server certificate that macOS and iOS accept.
const APPLE_DAYS_MAX: u16 = 825;

fn open_authority(signing: &Signing) -> Result<Authority, Failure> {
    if signing.days > APPLE_DAYS_MAX {
        rq_terminal::terminal::warn(&format!(
            "macOS and iOS may reject a certificate that is valid for more than {APPLE_DAYS_MAX} days"
        ));
    }
    Authority::open(&signing.dir)
}

/// `tls create-ca`.
pub(super) fn create_ca(
    context: &Context,
    directory: &Path,
    name: &str,
    days: u16,
) -> Result<(), Failure> {
    let [certificate, key] = [CA_CERTIFICATE, CA_KEY].map(|name| files::join(directory, name));
    for path in [&certificate, &key] {
        files::refuse_existing(path, "choose another --dir for a new CA")?;
    }
    let (certificate, key) = (certificate.display().to_string(), key.display().to_string());
    if !context.agree(&format!("This creates {certificate} and {key}"), None, &[])? {
        return Ok(());
    }
    let created = DirBuilder::new().recursive(true).mode(0o700).create(directory);
    created.map_err(|error| files::failed("create", directory, &error))?;
    let expires = Authority::create(directory, name, days)?.expires();
    let text = format!(
        "created the CA {name}, valid until {expires}\nGive {certificate} to nodes and clients; keep {key} off the nodes"
    );
    let data = json!({ "certificate": certificate, "key": key, "expires": expires });
    context.done(&text, &certificate, data)
}

/// `tls issue`.
pub(super) fn issue(
    context: &Context,
    names: &[String],
    name: Option<&str>,
    signing: &Signing,
) -> Result<(), Failure> {
    let authority = open_authority(signing)?;
    let name = name.unwrap_or(&names[0]);
    let stem = name.replace('*', "wildcard").replace(':', "-");
    let [path, key_path] =
        ["pem", "key"].map(|it| files::join(&signing.dir, &format!("{stem}.{it}")));
    for path in [&path, &key_path] {
        files::refuse_existing(path, "use rqctl tls renew, or another --name")?;
    }
    let key = generate_key()?;
    let Issued { pem, expires } = authority.sign(name, names, &key, signing.days)?;
    let (shown, shown_key) = (path.display().to_string(), key_path.display().to_string());
    if !context.agree(&format!("This creates {shown} and {shown_key}"), None, &[])? {
        return Ok(());
    }
    files::create(&key_path, &key.serialize_pem(), files::SECRET)?;
    files::create(&path, &pem, files::PUBLIC)?;
    let text =
        format!("created {shown} and {shown_key} for {}, valid until {expires}", names.join(", "));
    let data =
        json!({ "certificate": shown, "key": shown_key, "names": names, "expires": expires });
    context.done(&text, &shown, data)
}

/// A renewed certificate that is not written yet.
struct Renewal {
    path: PathBuf,
    names: Vec<String>,
    certificate: Issued,
    /// The new private key in PEM, if it is replaced.
    key: Option<String>,
}

/// `tls renew`. Signs all certificates before it replaces any.
pub(super) fn renew(
    context: &Context,
    named: Vec<PathBuf>,
    new_key: bool,
    signing: &Signing,
) -> Result<(), Failure> {
    let authority = open_authority(signing)?;
    let paths = if named.is_empty() { find_certificates(&signing.dir)? } else { named };
    let renewals =
        paths.into_iter().map(|path| sign_again(&authority, path, new_key, signing.days));
    let renewals = renewals.collect::<Result<Vec<_>, _>>()?;
    let names: Vec<_> = renewals.iter().map(|it| it.path.display().to_string()).collect();
    let plan = format!("This renews {}", counted(names.len(), "certificate"));
    if !context.agree(&plan, None, &names)? {
        return Ok(());
    }
    let (mut rows, mut data) = (Vec::new(), Vec::new());
    let mut changed = Vec::new();
    for (Renewal { path, names, certificate, key }, shown) in renewals.iter().zip(&names) {
        changed.extend(update_trusted(&signing.dir, path, &authority)?);
        // A node keeps its previous pair while the two files do not match.
        if let Some(key) = key {
            files::replace(&path.with_extension("key"), key)?;
            changed.push(path.with_extension("key"));
        }
        files::replace(path, &certificate.pem)?;
        changed.push(path.clone());
        rows.push(vec![shown.clone(), names.join(", "), certificate.expires.to_string()]);
        data.push(json!({ "certificate": shown, "names": names, "expires": certificate.expires }));
    }
    let files = if new_key { "file and its key" } else { "file" };
    let clients = if changed.iter().any(|path| path.ends_with(CA_CERTIFICATE)) {
        "The trusted CAs have changed. Give clients and proxies the new ca.pem, and restart or reload them: most read it only once.\n"
    } else {
        ""
    };
    let text = format!(
        "{}\n{clients}Copy each {files} to its node, which needs no restart. Then check: rqctl tls show{}\n",
        table(&["RENEWED", "FOR", "EXPIRES"], rows),
        distribution::commands(&changed)
    );
    context.print_change(&Report { data: data.into(), names, text })
}

/// If `certificate` is in a host directory of the CA's `directory`, gives that host the current CA certificates. Returns
/// their file if it has changed.
fn update_trusted(
    directory: &Path,
    certificate: &Path,
    authority: &Authority,
) -> Result<Option<PathBuf>, Failure> {
    let host = files::parent(certificate);
    let trusted = files::join(host, CA_CERTIFICATE);
    let is_host = files::host_directories(directory)
        .iter()
        .any(|it| it.canonicalize().ok() == host.canonicalize().ok());
    if !is_host || !files::read(&trusted).is_ok_and(|pem| pem != authority.pem) {
        return Ok(None);
    }
    files::replace(&trusted, &authority.pem).map(|()| Some(trusted))
}

/// Finds the certificates that have a key next to them, except the CA's, in a directory and its host directories.
fn find_certificates(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let directories = [directory.to_owned()].into_iter().chain(files::host_directories(directory));
    let is_renewable = |path: &PathBuf| {
        path.extension().is_some_and(|extension| extension == "pem")
            && !read_certificates(path).is_ok_and(|chain| chain[0].is_ca)
    };
    let candidates =
        directories.flat_map(|directory| files::entries(&directory)).filter(is_renewable);
    let (found, keyless): (Vec<_>, Vec<_>) =
        candidates.partition(|path| path.with_extension("key").is_file());
    for path in keyless.iter().filter(|path| read_certificates(path).is_ok()) {
        let key = path.with_extension("key");
        rq_terminal::terminal::warn(&format!(
            "{} is not renewed, because {} is missing",
            path.display(),
            key.display()
        ));
    }
    if found.is_empty() {
        let directory = command_line(&[directory.display().to_string()]);
        let message = format!(
            "no certificates to renew: name the files, or issue one with rqctl tls issue HOST --dir {directory}"
        );
        return Err(Failure::new(Exit::NotFound, message));
    }
    Ok(found)
}

fn sign_again(
    authority: &Authority,
    path: PathBuf,
    new_key: bool,
    days: u16,
) -> Result<Renewal, Failure> {
    let invalid =
        |reason: &str| Failure::new(Exit::Invalid, format!("{} {reason}", path.display()));
    let old = read_certificates(&path)?.swap_remove(0);
    if old.is_ca {
        return Err(invalid("is a CA certificate; to change the CA: rqctl runbook certificates"));
    }
    if files::read(&path)?.contains("PRIVATE KEY") {
        return Err(invalid("also holds a private key, which would be lost; split the file first"));
    }
    let key_path = path.with_extension("key");
    let key = if new_key && key_path.is_file() { generate_key()? } else { read_key(&key_path)? };
    if !new_key && key.public_key_raw() != old.public_key {
        let key = key_path.display();
        return Err(invalid(&format!("does not match {key}; --new-key replaces both")));
    }
    let names = old.facts.names;
    let common_name = old.common_name.or_else(|| names.first().cloned()).unwrap_or_default();
    let certificate = authority.sign(&common_name, &names, &key, days)?;
    Ok(Renewal { path, names, certificate, key: new_key.then(|| key.serialize_pem()) })
}
