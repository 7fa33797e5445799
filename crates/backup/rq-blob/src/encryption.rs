//! Client-side encryption in the [age](https://age-encryption.org/v1) format.
//!
//! Data is encrypted to [`Recipients`], which are public keys, and decrypted with one of the matching [`Identities`]. An
//! age file is a header followed by chunks that are authenticated separately, so [`EncryptedFile`] can decrypt any range.

use std::{
    fmt,
    fs::File,
    io::{self, BufRead, Cursor, Read, Seek, SeekFrom, Write},
    ops::Range,
    path::Path,
    sync::Arc,
};

use age::{Decryptor, Encryptor, pq, secrecy::ExposeSecret as _, stream::StreamWriter, x25519};
use bytes::Bytes;

/// The file name suffix of encrypted data.
pub const SUFFIX: &str = ".age";
/// How many bytes [`is_encrypted`] needs.
pub const MAGIC_BYTES: usize = ARMOR.len();
/// No header is longer.
pub const HEADER_BYTES_MAX: u64 = 64 << 10;

const MAGIC: &[u8] = b"age-encryption.org/";
const ARMOR: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";
/// The plaintext and the authentication tag of a chunk.
const CHUNK_BYTES: u64 = 64 << 10;
const TAG_BYTES: u64 = 16;
/// A post-quantum recipient takes 1.6 kB of the header.
const RECIPIENTS_MAX: usize = 32;
const KEY_FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a key cannot be used. Never shows a private key.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct KeyError(String);

/// Why data cannot be decrypted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecryptError {
    /// There is no identity.
    #[error(
        "it is encrypted, and no key was given; name the identity file with --identity, or -identity for rqd"
    )]
    MissingKey,
    /// None of the identities, whose public keys are given, matches.
    #[error(
        "it is encrypted to another key than {0}; use the identity file that has that key, or after a key rotation one that has the old keys too"
    )]
    WrongKey(String),
    /// It uses a feature of age that is not supported.
    #[error("it is {0}, which is not supported; decrypt it with age first")]
    Unsupported(&'static str),
    /// It is truncated or corrupt.
    #[error("it cannot be decrypted: {0}")]
    Damaged(String),
}

impl DecryptError {
    /// The error inside an I/O error, unless it means that the data is damaged.
    pub fn of_key(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref().filter(|error| !matches!(error, Self::Damaged(_)))
    }
}

/// Whether data that begins with `head` is an age file.
pub fn is_encrypted(head: &[u8]) -> bool {
    head.starts_with(MAGIC) || head.starts_with(ARMOR)
}

/// Whether the last name in a path or URL promises encrypted data.
pub fn is_named_as_encrypted(location: &str) -> bool {
    crate::split_query(location).0.trim_end_matches('/').ends_with(SUFFIX)
}

/// The public keys to which data is encrypted. Without any, it stays unencrypted.
#[derive(Clone, Default)]
pub struct Recipients(Vec<(String, Arc<dyn age::Recipient + Send + Sync>)>);

impl Recipients {
    /// Parses public keys, and reads those in files. Each value is one or the other.
    ///
    /// # Errors
    /// A key is invalid, a file is unreadable, or the keys cannot be combined.
    pub fn parse<'a>(values: impl IntoIterator<Item = &'a str>) -> Result<Self, KeyError> {
        let mut this = Self::default();
        for value in values.into_iter().map(str::trim) {
            let is_key = ["age1", "AGE-", "ssh-"].iter().any(|start| value.starts_with(start));
            if is_key && !Path::new(value).exists() {
                this.add(value)
                    .map_err(|problem| KeyError(format!("invalid recipient: {problem}")))?;
            } else {
                read_keys(Path::new(value), |line| this.add(line))?;
            }
        }
        this.0.sort_by(|one, other| one.0.cmp(&other.0));
        this.0.dedup_by(|one, other| one.0 == other.0);
        if this.0.len() > RECIPIENTS_MAX {
            return Err(KeyError(format!("there are more than {RECIPIENTS_MAX} recipients")));
        }
        if this.encrypt(io::sink()).is_err() {
            return Err(KeyError(
                "post-quantum recipients cannot be combined with others".to_owned(),
            ));
        }
        Ok(this)
    }

    #[expect(deprecated, reason = "most existing keys are X25519")]
    fn add(&mut self, text: &str) -> Result<(), &'static str> {
        if let Ok(key) = text.parse::<x25519::Recipient>() {
            self.0.push((key.to_string(), Arc::new(key)));
        } else if let Ok(key) = text.parse::<pq::Recipient>() {
            self.0.push((key.to_string(), Arc::new(key)));
        } else if text.starts_with("AGE-SECRET-KEY-") {
            return Err("this is a private key; use its public key, which begins with age1");
        } else if text.starts_with("age1") {
            return Err(
                "the key is incomplete or mistyped, or needs a plugin, which is not supported",
            );
        } else {
            return Err(
                "expected a public key that begins with age1; rqctl backup keygen creates one",
            );
        }
        Ok(())
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys as text, sorted.
    pub fn keys(&self) -> Vec<String> {
        self.0.iter().map(|(text, _)| text.clone()).collect()
    }

    /// Returns a writer that encrypts into `out`, or passes the data on if there are no recipients.
    ///
    /// # Errors
    /// The header cannot be written.
    pub fn encrypt<W: Write>(&self, out: W) -> io::Result<Encrypting<W>> {
        if self.is_empty() {
            return Ok(Encrypting(Sink::Plain(out)));
        }
        let keys = self.0.iter().map(|(_, key)| -> &dyn age::Recipient { &**key });
        let encryptor = Encryptor::with_recipients(keys).map_err(io::Error::other)?;
        Ok(Encrypting(Sink::Age(encryptor.wrap_output(out)?)))
    }
}

impl fmt::Debug for Recipients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.keys().fmt(f)
    }
}

/// A writer from [`Recipients::encrypt`]. Its output is incomplete until it is finished.
pub struct Encrypting<W>(Sink<W>);

enum Sink<W> {
    Plain(W),
    Age(StreamWriter<W>),
}

impl<W: Write> Encrypting<W> {
    /// Writes the last chunk, and returns `W`.
    ///
    /// # Errors
    /// Those of `W`.
    pub fn finish(self) -> io::Result<W> {
        match self.0 {
            Sink::Plain(out) => Ok(out),
            Sink::Age(writer) => writer.finish(),
        }
    }

    fn writer(&mut self) -> &mut dyn Write {
        match &mut self.0 {
            Sink::Plain(out) => out,
            Sink::Age(writer) => writer,
        }
    }
}

impl<W: Write> Write for Encrypting<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush()
    }
}

/// The private keys with which data is decrypted, each with its public key.
#[derive(Clone, Default)]
pub struct Identities(Vec<(String, Arc<dyn age::Identity + Send + Sync>)>);

impl Identities {
    /// Whether there is no private key.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Reads an identity file, as `age-keygen` writes it. It may have several keys.
    ///
    /// # Errors
    /// The file is unreadable, or has an invalid key or none.
    pub fn read(path: &Path) -> Result<Self, KeyError> {
        if path.to_string_lossy().starts_with("AGE-SECRET-KEY-") {
            return Err(KeyError(
                "the identity must be the name of a file, not the key itself".to_owned(),
            ));
        }
        let mut this = Self::default();
        read_keys(path, |line| this.add(line)).map(|()| this)
    }

    fn add(&mut self, text: &str) -> Result<(), &'static str> {
        if let Ok(key) = text.parse::<x25519::Identity>() {
            self.0.push((key.to_public().to_string(), Arc::new(key)));
        } else if let Ok(key) = text.parse::<pq::Identity>() {
            self.0.push((key.to_public().to_string(), Arc::new(key)));
        } else if text.starts_with("age1") {
            return Err(
                "this is a public key; decrypting needs the private key, which begins with AGE-SECRET-KEY-",
            );
        } else if text.starts_with("AGE-SECRET-KEY-") {
            return Err("the key is incomplete or mistyped");
        } else {
            return Err(
                "expected a key that begins with AGE-SECRET-KEY-; SSH keys and plugins are not supported",
            );
        }
        Ok(())
    }

    /// Creates a key pair. Returns the text of its identity file, and its public key.
    #[expect(
        deprecated,
        reason = "the age programs of most distributions cannot read post-quantum keys"
    )]
    pub fn generate() -> (String, String) {
        let key = x25519::Identity::generate();
        let public = key.to_public().to_string();
        (format!("# public key: {public}\n{}\n", key.to_string().expose_secret()), public)
    }

    /// The public key of the last identity, which is the newest after a key rotation.
    pub fn newest_recipient(&self) -> Option<&str> {
        self.0.last().map(|(public, _)| public.as_str())
    }

    /// Whether one of them decrypts what is encrypted to `recipients`.
    pub fn can_read(&self, recipients: &Recipients) -> bool {
        self.0.iter().any(|(own, _)| recipients.0.iter().any(|(key, _)| key == own))
    }

    /// Reads the header of an age file, and returns a reader of its plaintext. That reader fails if the rest is damaged.
    ///
    /// # Errors
    /// No identity matches, or the header is invalid.
    pub fn decrypt<R: BufRead>(
        &self,
        mut input: R,
    ) -> Result<age::stream::StreamReader<R>, DecryptError> {
        if input.fill_buf().is_ok_and(|head| head.starts_with(ARMOR)) {
            return Err(DecryptError::Unsupported("encrypted with ASCII armor"));
        }
        let decryptor = Decryptor::new_buffered(input).map_err(|_| invalid_header())?;
        if decryptor.is_scrypt() {
            return Err(DecryptError::Unsupported("encrypted with a passphrase"));
        }
        let keys = self.0.iter().map(|(_, key)| -> &dyn age::Identity { &**key });
        decryptor.decrypt(keys).map_err(|error| match error {
            age::DecryptError::NoMatchingKeys if self.0.is_empty() => DecryptError::MissingKey,
            age::DecryptError::NoMatchingKeys => DecryptError::WrongKey(format!("{self:?}")),
            _ => invalid_header(),
        })
    }
}

/// Shows the public keys.
impl fmt::Debug for Identities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Post-quantum keys have 2,000 characters.
        let keys: Vec<_> = self.0.iter().map(|(public, _)| format!("{public:.62}")).collect();
        f.write_str(&keys.join(", "))
    }
}

fn invalid_header() -> DecryptError {
    DecryptError::Damaged("its age header is truncated or corrupt".to_owned())
}

/// Passes each line of a key file to `add`, except for empty lines and comments.
fn read_keys(
    path: &Path,
    mut add: impl FnMut(&str) -> Result<(), &'static str>,
) -> Result<(), KeyError> {
    let invalid = |problem: &dyn fmt::Display| KeyError(format!("{}: {problem}", path.display()));
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(KEY_FILE_BYTES_MAX).read_to_end(&mut bytes));
    read.map_err(|error| invalid(&error))?;
    if is_encrypted(&bytes) {
        return Err(invalid(&"the file is itself encrypted; decrypt it with age first"));
    }
    let text = rq_text::decode(&bytes).map_err(|error| invalid(&error))?.replace("\r\n", "\n");
    let lines = text.split(['\n', '\r']).map(str::trim).enumerate();
    let mut keys = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).peekable();
    if keys.peek().is_none() {
        return Err(invalid(&"the file contains no key"));
    }
    keys.try_for_each(|(index, line)| {
        add(line).map_err(|it| invalid(&format!("line {}: {it}", index + 1)))
    })
}

/// An age file of which only the header is in memory.
#[derive(Clone, Debug)]
pub struct EncryptedFile {
    header: Bytes,
    stored_bytes: u64,
}

impl EncryptedFile {
    /// Parses the header. `head` is the first [`HEADER_BYTES_MAX`] or more of the file, or all of it.
    ///
    /// # Errors
    /// The header is invalid, or the file is too short to be complete.
    pub fn new(head: &[u8], stored_bytes: u64) -> Result<Self, DecryptError> {
        let mut cursor = Cursor::new(head);
        Decryptor::new_buffered(&mut cursor).map_err(|_| invalid_header())?;
        let length = usize::try_from(cursor.position()).map_err(|_| invalid_header())?;
        let this = Self { header: Bytes::copy_from_slice(&head[..length]), stored_bytes };
        if this.bytes() == 0 {
            Err(DecryptError::Damaged("it is truncated".to_owned()))
        } else {
            Ok(this)
        }
    }

    /// The size of the plaintext.
    pub fn bytes(&self) -> u64 {
        let payload = self.stored_bytes.saturating_sub(self.header.len() as u64);
        payload.saturating_sub(payload.div_ceil(CHUNK_BYTES + TAG_BYTES) * TAG_BYTES)
    }

    /// The part of the file that is needed to decrypt a range of the plaintext.
    pub fn stored_range(&self, range: &Range<u64>) -> Range<u64> {
        let offset = |chunk| {
            self.stored_bytes.min(self.header.len() as u64 + chunk * (CHUNK_BYTES + TAG_BYTES))
        };
        offset(range.start / CHUNK_BYTES)..offset(range.end.div_ceil(CHUNK_BYTES))
    }

    /// Decrypts a range of the plaintext from `stored`, the bytes of its [`stored_range`](Self::stored_range).
    ///
    /// # Errors
    /// No identity matches, or the bytes are damaged.
    pub fn decrypt(
        &self,
        identities: &Identities,
        range: Range<u64>,
        stored: &[u8],
    ) -> Result<Bytes, DecryptError> {
        let offset = self.stored_range(&range).start;
        let mut reader =
            identities.decrypt(Fragments { header: &self.header, offset, stored, position: 0 })?;
        let mut plaintext =
            vec![0; usize::try_from(range.end - range.start).map_err(|_| invalid_header())?];
        let mut read = || {
            // Seeking to the start of a chunk that is not loaded would make the library read the end of the file.
            reader.seek(SeekFrom::Start(range.start | 1))?;
            reader.seek(SeekFrom::Start(range.start))?;
            reader.read_exact(&mut plaintext)
        };
        read().map_err(|_| DecryptError::Damaged("it is truncated or corrupt".to_owned()))?;
        Ok(plaintext.into())
    }
}

/// Reads like a file of which only the header and one range exist.
struct Fragments<'a> {
    header: &'a [u8],
    /// Where `stored` begins.
    offset: u64,
    stored: &'a [u8],
    position: u64,
}

impl BufRead for Fragments<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        let (bytes, start) = match self.position.checked_sub(self.offset) {
            Some(start) => (self.stored, start),
            None => (self.header, self.position),
        };
        Ok(usize::try_from(start).ok().and_then(|start| bytes.get(start..)).unwrap_or_default())
    }

    fn consume(&mut self, count: usize) {
        self.position += count as u64;
    }
}

impl Read for Fragments<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl Seek for Fragments<'_> {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        match target {
            SeekFrom::Start(position) => self.position = position,
            SeekFrom::Current(0) => {}
            _ => return Err(io::ErrorKind::Unsupported.into()),
        }
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &[u8]) -> Result<Identities, KeyError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        Identities::read(file.path())
    }

    fn pair() -> (Identities, String) {
        let (file, public) = Identities::generate();
        (read(file.as_bytes()).unwrap(), public)
    }

    fn encrypt(keys: &[&str], data: &[u8]) -> Vec<u8> {
        let mut writer =
            Recipients::parse(keys.iter().copied()).unwrap().encrypt(Vec::new()).unwrap();
        writer.write_all(data).unwrap();
        writer.finish().unwrap()
    }

    fn decrypt_range(
        identities: &Identities,
        stored: &[u8],
        range: Range<usize>,
    ) -> Result<Bytes, DecryptError> {
        let file = EncryptedFile::new(stored, stored.len() as u64)?;
        let range = range.start as u64..range.end as u64;
        let needed = file.stored_range(&range);
        let [start, end] = [needed.start, needed.end].map(|it| usize::try_from(it).unwrap());
        file.decrypt(identities, range, &stored[start..end])
    }

    #[test]
    fn any_range_is_decrypted_from_its_own_chunks() {
        let (identities, public) = pair();
        for length in [1, 65_535, 65_536, 65_537, 131_072, 200_000] {
            let data: Vec<u8> = (0..length).map(|at: usize| (at % 251).to_le_bytes()[0]).collect();
            let stored = encrypt(&[&public], &data);
            assert_eq!(
                EncryptedFile::new(&stored, stored.len() as u64).unwrap().bytes(),
                length as u64
            );
            let edges = [0, 1, 65_535, 65_536, 65_537, 131_072, length - 1, length];
            for (start, end) in edges.iter().flat_map(|start| edges.map(|end| (*start, end))) {
                if start < end && end <= length {
                    let found = decrypt_range(&identities, &stored, start..end).unwrap();
                    assert!(found == data[start..end], "{start}..{end} of {length}");
                }
            }
        }
    }

    #[test]
    fn a_wrong_key_is_told_from_damage() {
        let [(first, one), (second, other), (third, stranger)] = [pair(), pair(), pair()];
        let mut stored = encrypt(&[&one, &other], b"data");
        for identities in [&first, &second] {
            assert_eq!(decrypt_range(identities, &stored, 0..4).unwrap(), "data");
        }
        assert_eq!(decrypt_range(&third, &stored, 0..4), Err(DecryptError::WrongKey(stranger)));
        assert_eq!(
            decrypt_range(&Identities::default(), &stored, 0..4),
            Err(DecryptError::MissingKey)
        );
        for length in [0, 30, stored.len() - 1] {
            assert!(matches!(
                decrypt_range(&first, &stored[..length], 0..1),
                Err(DecryptError::Damaged(_))
            ));
        }
        *stored.last_mut().unwrap() ^= 1;
        assert!(matches!(decrypt_range(&first, &stored, 0..4), Err(DecryptError::Damaged(_))));
    }

    #[test]
    fn post_quantum_keys_work_but_not_beside_others() {
        let key = pq::Identity::generate();
        let (identities, public) = (
            read(key.to_string().expose_secret().as_bytes()).unwrap(),
            key.to_public().to_string(),
        );
        assert_eq!(
            decrypt_range(&identities, &encrypt(&[&public], b"data"), 0..4).unwrap(),
            "data"
        );
        assert!(
            Recipients::parse([&*public, &pair().1]).unwrap_err().0.contains("cannot be combined")
        );
    }

    #[test]
    fn mistakes_with_keys_are_explained_without_showing_them() {
        let (file, public) = Identities::generate();
        let private = file.lines().last().unwrap();
        let recipients = Recipients::parse([&*public]).unwrap();
        for text in [format!("\u{feff}{}", file.replace('\n', "\r\n")), format!("  {private} \r")] {
            assert!(read(text.as_bytes()).unwrap().can_read(&recipients));
        }
        for (error, expected) in [
            (read(public.as_bytes()).unwrap_err(), "line 1: this is a public key"),
            (
                read(&file.as_bytes()[..file.len() - 3]).unwrap_err(),
                "line 2: the key is incomplete",
            ),
            (read(b"# nothing\n").unwrap_err(), "contains no key"),
            (read(&encrypt(&[&public], file.as_bytes())).unwrap_err(), "itself encrypted"),
            (Identities::read(Path::new(private)).unwrap_err(), "the name of a file"),
            (Recipients::parse([private]).unwrap_err(), "this is a private key"),
            (Recipients::parse([&public[..40]]).unwrap_err(), "incomplete or mistyped"),
            (Recipients::parse(["no-such-file"]).unwrap_err(), "No such file"),
        ] {
            assert!(error.0.contains(expected) && !error.0.contains(&private[20..40]), "{error}");
        }
    }
}
