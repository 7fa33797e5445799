//! PEM text from a file or from a configuration value.

use std::{
    fmt,
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};

use super::leaf::CertificateDetails;
use crate::error::Error;

/// The maximum size of a PEM file.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Marks an encrypted key, in both PKCS #1 and PKCS #8 form.
const ENCRYPTED: &[u8] = b"ENCRYPTED";
/// The DER-encoded object identifier of the curve P-521.
const P_521: &[u8] = b"\x06\x05\x2b\x81\x04\x00\x23";

/// PEM text that holds certificates or a private key. `Debug` does not show the text.
#[derive(Clone)]
pub struct Pem {
    /// The file or configuration key that error messages name.
    pub(super) origin: PathBuf,
    text: Vec<u8>,
}

impl Pem {
    /// Reads a file.
    ///
    /// # Errors
    /// The file cannot be read, is too large, or is in UTF-16.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let unreadable = |reason: String| Error::Unreadable { path: path.to_owned(), reason };
        let mut text = Vec::new();
        File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut text))
            .map_err(|error| unreadable(error.to_string()))?;
        if text.len() as u64 > FILE_BYTES_MAX {
            return Err(Error::TooLarge { path: path.to_owned(), limit_bytes: FILE_BYTES_MAX });
        }
        if let Err(reason @ rq_text::NotUtf8::Utf16) = rq_text::decode(&text) {
            return Err(unreadable(reason.to_string()));
        }
        Ok(Self::inline(path, text))
    }

    /// Wraps text that is already in memory. Error messages call it `origin`.
    pub fn inline(origin: impl Into<PathBuf>, text: Vec<u8>) -> Self {
        Self { origin: origin.into(), text }
    }

    /// Describes each certificate.
    ///
    /// # Errors
    /// There is no certificate, or one is malformed.
    pub fn details(&self) -> Result<Vec<CertificateDetails>, Error> {
        let details: Option<_> =
            self.certificates()?.iter().map(CertificateDetails::read).collect();
        let reason = "it is not a valid X.509 certificate".to_owned();
        details.ok_or_else(|| Error::BadCertificate { path: self.origin.clone(), reason })
    }

    /// Parses all certificates. There must be at least one.
    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, Error> {
        let invalid = |reason: String| Error::BadCertificate { path: self.origin.clone(), reason };
        let certificates = CertificateDer::pem_slice_iter(rq_text::without_mark(&self.text))
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| invalid(error.to_string()))?;
        if certificates.is_empty() {
            return Err(invalid("no certificate in PEM".to_owned()));
        }
        Ok(certificates)
    }

    /// Parses the first private key.
    pub(super) fn private_key(&self) -> Result<PrivateKeyDer<'static>, Error> {
        let invalid = |reason: String| Error::BadKey { path: self.origin.clone(), reason };
        if self.text.windows(ENCRYPTED.len()).any(|part| part == ENCRYPTED) {
            return Err(invalid(format!(
                "the key is encrypted with a password, which is not supported; decrypt it with \
                 `openssl pkey -in {} -out …`",
                rq_text::command_line(&[self.origin.to_string_lossy()])
            )));
        }
        let key = PrivateKeyDer::from_pem_slice(rq_text::without_mark(&self.text))
            .map_err(|error| invalid(format!("no private key in PEM: {error}")))?;
        if key.secret_der().windows(P_521.len()).any(|part| part == P_521) {
            return Err(invalid(
                "the key uses the curve P-521, which is not supported; use P-256 or P-384, for \
                 example from `openssl ecparam -name prime256v1 -genkey`"
                    .to_owned(),
            ));
        }
        Ok(key)
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pem").field("origin", &self.origin).finish_non_exhaustive()
    }
}
