//! Reads ranges of the archive's files, and decrypts them if necessary.

use std::ops::Range;

use bytes::Bytes;
use rq_blob::encryption::{DecryptError, EncryptedFile, HEADER_BYTES_MAX};
use rq_sync::lock;

use crate::{Archive, Error, File};

/// This much of an encrypted file is fetched with its header. Most files are smaller, and so take one request.
const FIRST_BYTES: u64 = 2 * HEADER_BYTES_MAX;
/// The headers of this many larger files are cached.
const HEADERS_KEPT: usize = 1024;

/// The LTX content of a file.
pub(crate) struct Content<'a> {
    archive: &'a Archive,
    file: &'a File,
    /// For an encrypted file: its header, and the stored bytes that were fetched with it.
    encrypted: Option<(EncryptedFile, Bytes)>,
}

impl Archive {
    /// Opens a file. Only an encrypted one needs a request for that.
    pub(crate) fn content<'a>(&'a self, file: &'a File) -> Result<Content<'a>, Error> {
        let encrypted = file.is_encrypted().then(|| self.open_encrypted(file)).transpose()?;
        Ok(Content { archive: self, file, encrypted })
    }

    fn open_encrypted(&self, file: &File) -> Result<(EncryptedFile, Bytes), Error> {
        if let Some((_, header)) = lock(&self.headers).get(&file.name).filter(|(of, _)| of == file)
        {
            return Ok((header.clone(), Bytes::new()));
        }
        if file.bytes == 0 {
            return Err(file.truncated());
        }
        let first = self.read_stored(file, 0..FIRST_BYTES.min(file.bytes))?;
        let header =
            EncryptedFile::new(&first, file.bytes).map_err(|error| undecryptable(file, error))?;
        if file.bytes > FIRST_BYTES {
            let mut headers = lock(&self.headers);
            if headers.len() == HEADERS_KEPT {
                headers.clear();
            }
            headers.insert(file.name.clone(), (file.clone(), header.clone()));
        }
        Ok((header, first))
    }

    fn read_stored(&self, file: &File, range: Range<u64>) -> Result<Bytes, Error> {
        match self.store.read_range(&file.name, range.clone()) {
            Ok(bytes) if bytes.len() as u64 == range.end - range.start => Ok(bytes),
            Ok(_) => Err(file.truncated()),
            Err(error) if error.is_missing() => Err(file.damaged("it is missing")),
            Err(error) => Err(error.into()),
        }
    }
}

impl Content<'_> {
    /// Its size, which is less than that of an encrypted file.
    pub(crate) fn bytes(&self) -> u64 {
        self.encrypted.as_ref().map_or(self.file.bytes, |(header, _)| header.bytes())
    }

    /// Fetches exactly this range.
    pub(crate) fn read(&self, range: Range<u64>) -> Result<Bytes, Error> {
        let Self { archive, file, encrypted } = self;
        if range.end > self.bytes() {
            return Err(file.truncated());
        }
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let Some((header, first)) = encrypted else { return archive.read_stored(file, range) };
        let needed = header.stored_range(&range);
        let stored = match [needed.start, needed.end].map(usize::try_from) {
            [Ok(start), Ok(end)] if end <= first.len() => first.slice(start..end),
            _ => archive.read_stored(file, needed)?,
        };
        header
            .decrypt(&archive.identities, range, &stored)
            .map_err(|error| undecryptable(file, error))
    }
}

fn undecryptable(file: &File, error: DecryptError) -> Error {
    match error {
        DecryptError::Damaged(_) => file.damaged(error.to_string()),
        _ => Error::Key(error),
    }
}
