//! Passwords as the credentials file stores them, and their verification.
//!
//! - A plaintext password is kept only as a keyed digest; comparing digests takes the same time
//!   wherever two passwords differ and however long they are.
//! - An Argon2id hash costs tens of milliseconds and some megabytes per attempt. So attempts wait in
//!   `hash_queue`, and successes are cached under a keyed digest of hash and password. Failures are never cached.
//! - An unknown user must take as long to reject as a wrong password, or the response time would reveal which users
//!   exist. So it is checked against a decoy that costs as much as the most expensive hash.
//!
//! The key is generated at startup and never leaves the process. No password is retained after it is verified.

use std::{
    collections::HashSet,
    hint::black_box,
    sync::{Arc, Mutex},
};

use argon2::{Argon2, Params, PasswordHash, PasswordHasher as _, PasswordVerifier as _};
use aws_lc_rs::{
    hmac,
    rand::{SecureRandom as _, SystemRandom},
};
use rq_sync::lock;

use crate::{
    Credentials,
    hash_queue::{Attempt, Digest, HashQueue, PendingHash},
};

/// The capacity of the cache of successes. When it is full, an arbitrary entry is evicted.
const CACHE_ENTRIES_MAX: usize = 1024;
/// The maximum memory cost of a hash, in KiB. A file with a higher one is rejected.
const HASH_MEMORY_KIB_MAX: u32 = 1024 * 1024;
/// The maximum number of passes of a hash. A file with more is rejected.
const HASH_PASSES_MAX: u32 = 64;

/// The prefix that makes a stored password a hash.
pub(crate) const HASH_PREFIX: &str = "$argon2id$";

/// The memory cost of the hash of a generated password, in KiB. 128 random bits cannot be guessed at any hashing speed, so a
/// higher cost would only let wrong passwords use more of a node's CPU time.
const GENERATED_MEMORY_KIB: u32 = 256;

/// Hashes a password for a credentials file, with a random salt and the recommended Argon2id parameters.
///
/// # Errors
/// The system provides no random bytes.
pub fn hash_password(password: &str) -> Result<String, String> {
    hash_with(password, Params::DEFAULT)
}

/// Returns a random password of 32 hexadecimal digits, and its hash.
///
/// # Errors
/// The system provides no random bytes.
pub fn generate_password() -> Result<(String, String), String> {
    let password = format!("{:032x}", u128::from_be_bytes(random_bytes()?));
    let parameters = Params::new(GENERATED_MEMORY_KIB, 1, 1, None).expect("they are in range");
    let hash = hash_with(&password, parameters)?;
    Ok((password, hash))
}

/// Whether `password` is the one that a credentials file stores as `stored`, in plain text or as a
/// hash. This is for editing the file: unlike a login, it neither hides nor limits its time.
pub fn is_stored_password(stored: &str, password: &str) -> bool {
    if !stored.starts_with(HASH_PREFIX) {
        return stored == password;
    }
    Argon2::default().verify_password(password.as_bytes(), stored).is_ok()
}

fn hash_with(password: &str, parameters: Params) -> Result<String, String> {
    let hasher = Argon2::from(parameters);
    let hash = hasher.hash_password_with_salt(password.as_bytes(), &random_bytes()?);
    hash.map(|hash: PasswordHash| hash.to_string()).map_err(|error| error.to_string())
}

fn random_bytes() -> Result<[u8; 16], String> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map(|()| bytes).map_err(|_| "the system's random number generator failed".to_owned())
}

/// A stored password.
pub(crate) enum Secret {
    /// The keyed digest of a plaintext password.
    Plain(hmac::Tag),
    /// The text of an Argon2id hash, checked when it was read.
    Hash(String),
    /// A hash that takes the usual time to verify but never matches.
    Decoy(String),
}

impl Secret {
    /// The relative cost of verifying it: memory times passes; 0 without a hash.
    pub(crate) fn cost(&self) -> u64 {
        match self {
            Self::Plain(_) => 0,
            Self::Hash(text) | Self::Decoy(text) => PasswordHash::new(text)
                .ok()
                .and_then(|hash| Params::try_from(&hash).ok())
                .map_or(0, |params| u64::from(params.m_cost()) * u64::from(params.t_cost())),
        }
    }

    /// The text of the hash; `None` for a plaintext password.
    fn hash(&self) -> Option<&str> {
        match self {
            Self::Plain(_) => None,
            Self::Hash(text) | Self::Decoy(text) => Some(text),
        }
    }

    /// Returns a decoy that costs as much to verify as this secret; `None` for a plaintext password.
    pub(crate) fn decoy(&self) -> Option<Self> {
        self.hash().map(|text| Self::Decoy(text.to_owned()))
    }
}

/// The result of verifying a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The password is correct.
    Match,
    /// The password is wrong.
    Mismatch,
    /// Only a hash computation can tell, and the caller asked not to wait for one.
    NeedsHash,
}

/// Verifies presented passwords against stored ones.
pub(crate) struct Verifier {
    key: hmac::Key,
    remembered: Arc<Mutex<HashSet<Digest>>>,
    pub(crate) queue: Arc<HashQueue>,
}

impl Verifier {
    /// Generates the key of this process. Fails if the system provides no random bytes.
    pub(crate) fn new() -> Result<Self, String> {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| "the system's random number generator failed".to_owned())?;
        Ok(Self { key, remembered: Arc::default(), queue: Arc::default() })
    }

    /// Parses a password from the credentials file; the error says why a hash is invalid.
    pub(crate) fn store(&self, text: &str) -> Result<Secret, String> {
        if !text.starts_with(HASH_PREFIX) {
            return Ok(Secret::Plain(hmac::sign(&self.key, text.as_bytes())));
        }
        let hash = PasswordHash::new(text).map_err(|error| error.to_string())?;
        if hash.salt.is_none() || hash.hash.is_none() {
            return Err("salt or hash is missing".to_owned());
        }
        let parameters = Params::try_from(&hash).map_err(|error| error.to_string())?;
        if parameters.m_cost() > HASH_MEMORY_KIB_MAX || parameters.t_cost() > HASH_PASSES_MAX {
            return Err(format!(
                "the hash requires more than {HASH_MEMORY_KIB_MAX} KiB or {HASH_PASSES_MAX} passes"
            ));
        }
        Ok(Secret::Hash(text.to_owned()))
    }

    /// Verifies without computing a hash.
    pub(crate) fn verify_at_once(&self, secret: &Secret, presented: &str) -> Verdict {
        match secret {
            Secret::Plain(tag) => {
                match hmac::verify(&self.key, presented.as_bytes(), tag.as_ref()) {
                    Ok(()) => Verdict::Match,
                    Err(_) => Verdict::Mismatch,
                }
            }
            Secret::Hash(text) => {
                if lock(&self.remembered).contains(&self.digest(&[text, presented])) {
                    Verdict::Match
                } else {
                    Verdict::NeedsHash
                }
            }
            Secret::Decoy(_) => Verdict::NeedsHash,
        }
    }

    /// Queues the hashes that [`Self::verify_at_once`] has avoided: that of the user's `secret`, and
    /// after a mismatch that of the `decoy`. Returns `None` if too many attempts wait.
    ///
    /// Both are one attempt, because a second wait in the queue would reveal that the user exists.
    pub(crate) fn submit(
        &self,
        credentials: &Credentials,
        secret: Option<&Secret>,
        decoy: Option<&Secret>,
    ) -> Option<PendingHash<'_>> {
        let name = credentials.username();
        let password = credentials.password();
        let hash = match secret {
            Some(Secret::Hash(text)) => Some(text.clone()),
            Some(Secret::Plain(_) | Secret::Decoy(_)) | None => None,
        };
        let decoy = decoy.and_then(Secret::hash).map(str::to_owned);

        // The name is part of the ID, or only unknown names would share a hash with each other.
        let hash_text = hash.as_deref().unwrap_or_default();
        let id = self.digest(&[name, hash_text, password]);
        let success = self.digest(&[hash_text, password]);

        let remembered = Arc::clone(&self.remembered);
        let presented = password.to_owned();
        let verify = Box::new(move || {
            // An equal attempt may have succeeded since the caller has checked the cache.
            let is_right = |hash: String| {
                let is_remembered = lock(&remembered).contains(&success);
                is_remembered || is_stored_password(&hash, &presented)
            };
            if hash.is_some_and(is_right) {
                remember(&mut lock(&remembered), success);
                return true;
            }
            black_box(decoy.map(|decoy| is_stored_password(&decoy, &presented)));
            false
        });

        let name = self.digest(&[name]);
        self.queue.submit(Attempt { name, id, password_bytes: password.len(), verify })
    }

    fn digest(&self, parts: &[&str]) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        for part in parts {
            // With the lengths, no two lists give the same bytes.
            context.update(&part.len().to_le_bytes());
            context.update(part.as_bytes());
        }
        context.sign().as_ref().try_into().expect("a SHA-256 tag has 32 bytes")
    }
}

/// Adds a success to the cache.
fn remember(remembered: &mut HashSet<Digest>, success: Digest) {
    if remembered.len() >= CACHE_ENTRIES_MAX
        && let Some(forgotten) = remembered.iter().next().copied()
    {
        remembered.remove(&forgotten);
    }
    remembered.insert(success);
}

#[cfg(test)]
mod tests {
    use argon2::{Algorithm, CustomizedPasswordHasher as _, Version};

    use super::*;

    impl Verifier {
        fn verify(&self, secret: &Secret, presented: &str) -> Verdict {
            let credentials = Credentials::new("user", presented).unwrap();
            let decoy = matches!(secret, Secret::Decoy(_)).then_some(secret);
            let is_match = self.submit(&credentials, Some(secret), decoy).unwrap().block();
            if is_match { Verdict::Match } else { Verdict::Mismatch }
        }
    }

    fn hash(password: &str, salt: &[u8; 16]) -> String {
        let parameters = Params::new(64, 1, 1, None).unwrap();
        Argon2::default()
            .hash_password_customized(
                password.as_bytes(),
                salt,
                Some(Algorithm::Argon2id.as_str()),
                Some(Version::V0x13.into()),
                parameters,
            )
            .unwrap()
            .to_string()
    }

    #[test]
    fn plaintext_matches_only_itself() {
        let verifier = Verifier::new().unwrap();
        let secret = verifier.store("secret").unwrap();
        assert_eq!(verifier.verify_at_once(&secret, "secret"), Verdict::Match);
        for wrong in ["", "secre", "secret ", "Secret", "secret\0", &"x".repeat(100_000)] {
            assert_eq!(verifier.verify_at_once(&secret, wrong), Verdict::Mismatch);
        }
    }

    #[test]
    fn a_hash_matches_its_password_and_not_itself() {
        let verifier = Verifier::new().unwrap();
        let text = hash("secret", b"0123456789abcdef");
        let secret = verifier.store(&text).unwrap();
        assert_eq!(verifier.verify(&secret, &text), Verdict::Mismatch);
        assert_eq!(verifier.verify(&secret, "wrong"), Verdict::Mismatch);
        assert_eq!(verifier.verify_at_once(&secret, "secret"), Verdict::NeedsHash);
        assert_eq!(verifier.verify(&secret, "secret"), Verdict::Match);
        assert_eq!(verifier.verify_at_once(&secret, "secret"), Verdict::Match, "remembered");
        assert_eq!(verifier.verify_at_once(&secret, &text), Verdict::NeedsHash);
        let other = verifier.store(&hash("other", b"0123456789abcdef")).unwrap();
        assert_eq!(
            verifier.verify_at_once(&other, "secret"),
            Verdict::NeedsHash,
            "a cached success must not apply to another user"
        );
    }

    #[test]
    fn a_decoy_costs_as_much_as_its_hash_and_never_matches() {
        let verifier = Verifier::new().unwrap();
        let secret = verifier.store(&hash("secret", b"0123456789abcdef")).unwrap();
        let decoy = secret.decoy().expect("a hash has a decoy");
        assert_eq!((secret.cost(), decoy.cost()), (64, 64));
        assert_eq!(verifier.verify(&secret, "secret"), Verdict::Match);
        for presented in ["secret", "wrong"] {
            assert_eq!(verifier.verify_at_once(&decoy, presented), Verdict::NeedsHash);
            assert_eq!(verifier.verify(&decoy, presented), Verdict::Mismatch);
        }
        let plain = verifier.store("plain").unwrap();
        assert_eq!(plain.cost(), 0);
        assert!(plain.decoy().is_none());
    }

    #[test]
    fn the_cache_is_bounded() {
        let verifier = Verifier::new().unwrap();
        let full: HashSet<[u8; 32]> = (0..CACHE_ENTRIES_MAX)
            .map(|number| {
                let mut digest = [0; 32];
                digest[..8].copy_from_slice(&(number as u64).to_le_bytes());
                digest
            })
            .collect();
        *lock(&verifier.remembered) = full;
        let secret = verifier.store(&hash("secret", b"0123456789abcdef")).unwrap();
        assert_eq!(verifier.verify(&secret, "secret"), Verdict::Match);
        assert_eq!(lock(&verifier.remembered).len(), CACHE_ENTRIES_MAX);
        assert_eq!(verifier.verify_at_once(&secret, "secret"), Verdict::Match);
    }

    #[test]
    fn invalid_hashes_are_rejected_on_load() {
        let verifier = Verifier::new().unwrap();
        let good = hash("secret", b"0123456789abcdef");
        for bad in [
            "$argon2id$".to_owned(),
            "$argon2id$v=19$m=64,t=1,p=1".to_owned(),
            "$argon2id$v=19$m=64,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg".to_owned(),
            good.replace("m=64", "m=2097152"),
            good.replace("t=1", "t=1000"),
            good.replace("m=64", "m=x"),
        ] {
            assert!(verifier.store(&bad).is_err(), "{bad}");
        }
        assert!(verifier.store(&good).is_ok());
    }
}
