//! A client for one bucket, which adapts to the responses of its store.
//!
//! | response | adaptation |
//! |---|---|
//! | the bucket is in another region | use that region |
//! | the credentials are rejected | read them again before the next request |
//! | an upload needs a checksum, as under Object Lock | send SHA-256 checksums |
//! | a matching `ETag` is refused (Ceph, Spaces) | send it without quotes |
//! | conditional writes are not implemented (B2) | check the condition just before writing |

use std::{
    fmt,
    mem::discriminant,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use object_store::{
    Attribute, Attributes, BackoffConfig,
    Error::{AlreadyExists, NotImplemented, PermissionDenied, Precondition, Unauthenticated},
    GetOptions, GetResult, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutOptions,
    PutResult, RetryConfig,
    path::Path as Key,
};
use rq_sync::lock;

use super::{
    explain::element,
    file_server::not_found,
    settings::Provider,
    silence::{self, CHECK_TIME, ConditionalWrite, SIGNATURE_LIFETIME},
};
use crate::{Error, OpenError, Step, timeout::bounded_request};

/// How often one request is repeated after an adaptation: once for the region, once for checksums.
const ADAPTATIONS_MAX: usize = 2;

/// An upload of more bytes can outlast the `retry_timeout` of other requests on a slow link.
const SMALL_UPLOAD_BYTES: usize = 128 << 10;

/// Builds the library's client.
pub(super) type Connector = Arc<
    dyn Fn(&Adaptations, RetryConfig) -> object_store::Result<Arc<dyn ObjectStore>> + Send + Sync,
>;

/// How long a failing request is retried.
#[derive(Clone, Copy, Debug)]
pub(super) enum Retries {
    /// Briefly, because a person may be waiting.
    Interactive,
    /// For this long. An overloaded or restarting store needs more attempts than the library's default.
    For(Duration),
    /// For a few seconds, to find wrong settings.
    Check,
}

impl Retries {
    /// The library counts `retry_timeout` from the start of the first attempt, so it would never
    /// repeat a slow upload. The number of retries is the limit instead.
    fn config_for_uploads(self) -> RetryConfig {
        let default = RetryConfig { retry_timeout: SIGNATURE_LIFETIME, ..RetryConfig::default() };
        match self {
            Self::Interactive => default,
            Self::For(_) => RetryConfig { max_retries: 200, ..default },
            Self::Check => self.config(),
        }
    }

    fn config(self) -> RetryConfig {
        let (default, seconds) = (RetryConfig::default(), Duration::from_secs);
        match self {
            Self::Interactive => RetryConfig { retry_timeout: seconds(20), ..default },
            Self::For(retry_timeout) => RetryConfig { max_retries: 1000, retry_timeout, ..default },
            Self::Check => RetryConfig {
                backoff: BackoffConfig { max_backoff: seconds(1), ..default.backoff },
                max_retries: 1000,
                retry_timeout: CHECK_TIME,
            },
        }
    }
}

/// What the store's responses have shown, as far as the library's client depends on it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Adaptations {
    /// The region that the store has named.
    pub(super) region: Option<String>,
    /// Whether uploads need a checksum.
    pub(super) needs_checksums: bool,
}

/// How conditional writes are made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Conditions {
    /// As the provider documents.
    #[default]
    Standard,
    /// With `ETag`s that have no quotes.
    Unquoted,
    /// The store has none, so the condition is checked by a request of its own.
    Emulated,
}

/// A client for one bucket. Clones share what they learn.
#[derive(Clone)]
pub(crate) struct Bucket {
    pub(crate) provider: Provider,
    /// The parameters of its URL, with their `?`.
    pub(crate) query: Arc<str>,
    /// The S3 storage class of objects that hold data.
    pub(crate) storage_class: Option<Arc<str>>,
    connect: Connector,
    retries: Retries,
    learned: Arc<Mutex<(Adaptations, Conditions)>>,
    client: ClientSlot,
    /// The client for large uploads, which retries for longer.
    upload_client: ClientSlot,
}

/// Empty until its first use, and after the store has rejected the credentials, which may have been rotated.
type ClientSlot = Arc<Mutex<Option<Client>>>;

#[derive(Clone)]
struct Client {
    store: Arc<dyn ObjectStore>,
    /// What it was built with.
    adaptations: Adaptations,
}

impl Bucket {
    pub(super) fn new(
        provider: Provider,
        connect: Connector,
        retries: Retries,
    ) -> Result<Self, OpenError> {
        let adaptations = Adaptations::default();
        let store = connect(&adaptations, retries.config()).map_err(OpenError::Client)?;
        let client = Arc::new(Mutex::new(Some(Client { store, adaptations })));
        Ok(Self {
            provider,
            query: "".into(),
            storage_class: None,
            connect,
            retries,
            learned: Arc::default(),
            client,
            upload_client: Arc::default(),
        })
    }

    #[cfg(test)]
    pub(crate) fn in_memory() -> Self {
        let store: Arc<dyn ObjectStore> = Arc::new(object_store::memory::InMemory::new());
        let connect: Connector = Arc::new(move |_, _| Ok(Arc::clone(&store)));
        Self::new(Provider::S3, connect, Retries::Interactive).unwrap()
    }

    pub(super) fn with_query(self, query: &str) -> Self {
        Self { query: query.into(), ..self }
    }

    pub(super) fn with_storage_class(self, storage_class: Option<Arc<str>>) -> Self {
        Self { storage_class, ..self }
    }

    /// The attributes of an object that holds data. Manifests and heads have none, and so stay readable at once.
    pub(crate) fn data_attributes(&self, metadata: Vec<(&'static str, String)>) -> Attributes {
        let class =
            self.storage_class.iter().map(|class| (Attribute::StorageClass, class.to_string()));
        let metadata =
            metadata.into_iter().map(|(name, value)| (Attribute::Metadata(name.into()), value));
        metadata.chain(class).collect()
    }

    /// A client that gives up within seconds. What it learns also applies to this one.
    pub(crate) fn for_checks(&self) -> Result<Self, OpenError> {
        let own = Self::new(self.provider, Arc::clone(&self.connect), Retries::Check)?;
        Ok(Self {
            query: Arc::clone(&self.query),
            learned: Arc::clone(&self.learned),
            storage_class: self.storage_class.clone(),
            ..own
        })
    }

    /// Makes a request, and repeats it if its error leads to an adaptation.
    pub(crate) async fn request<T, Response: Future<Output = object_store::Result<T>>>(
        &self,
        send: impl Fn(Arc<dyn ObjectStore>) -> Response,
    ) -> Result<T, Error> {
        self.request_with(&self.client, self.retries.config(), send).await
    }

    /// Like [`Self::request`], for a request that sends this many bytes, or begins an upload in such parts.
    pub(crate) async fn upload_request<T, Response: Future<Output = object_store::Result<T>>>(
        &self,
        bytes: usize,
        send: impl Fn(Arc<dyn ObjectStore>) -> Response,
    ) -> Result<T, Error> {
        let (slot, retries) = if bytes <= SMALL_UPLOAD_BYTES || self.provider.is_file_server() {
            (&self.client, self.retries.config())
        } else {
            (&self.upload_client, self.retries.config_for_uploads())
        };
        self.request_with(slot, retries, send).await
    }

    async fn request_with<T, Response: Future<Output = object_store::Result<T>>>(
        &self,
        slot: &ClientSlot,
        retries: RetryConfig,
        send: impl Fn(Arc<dyn ObjectStore>) -> Response,
    ) -> Result<T, Error> {
        let mut adapted = 0;
        loop {
            let Client { store, adaptations } = self.client(slot, &retries)?;
            match bounded_request(send(store)).await {
                Err(error) if adapted < ADAPTATIONS_MAX && self.adapt(&error) != adaptations => {
                    adapted += 1;
                }
                Err(error) => {
                    let error = Error::from(error);
                    if error.is_unauthorized() || error.to_string().contains("ExpiredToken") {
                        *lock(&self.client) = None;
                        *lock(&self.upload_client) = None;
                    }
                    return Err(error);
                }
                Ok(response) => return Ok(response),
            }
        }
    }

    /// Requests the size and the attributes of an object.
    pub(crate) async fn head(&self, key: &Key) -> Result<GetResult, Error> {
        let is_bucket = !self.provider.is_file_server();
        let request =
            self.request(|store| async move {
                match store.get_opts(key, GetOptions::new().with_head(true)).await {
                    // SeaweedFS presents a prefix as an empty object.
                    Ok(found) if is_bucket && found.meta.size == 0 => {
                        if is_prefix(&*store, key).await { Err(not_found(key)) } else { Ok(found) }
                    }
                    // The response to HEAD has no body. That of the same refusal of GET names the cause.
                    Err(bare) if is_bucket && is_bare_refusal(&bare) => {
                        match store.get(key).await {
                            Err(explained) if discriminant(&explained) == discriminant(&bare) => {
                                Err(explained)
                            }
                            _ => Err(bare),
                        }
                    }
                    result => result,
                }
            });
        Box::pin(request).await
    }

    /// Learns from an error, and returns all that is known.
    fn adapt(&self, error: &object_store::Error) -> Adaptations {
        let (text, mut learned) = (error.to_string(), lock(&self.learned));
        if let Some(region) = element(&text, "Region").filter(|it| is_region(it)) {
            learned.0.region = Some(region.to_owned());
        }
        learned.0.needs_checksums |= demands_checksum(error);
        learned.0.clone()
    }

    /// Whether the error is a demand for checksums, which later requests will then have.
    pub(crate) fn adopts_checksums(&self, error: &Error) -> bool {
        matches!(error, Error::Cloud(error) if demands_checksum(error) && self.adapt(error).needs_checksums)
    }

    fn client(&self, slot: &ClientSlot, retries: &RetryConfig) -> object_store::Result<Client> {
        let adaptations = lock(&self.learned).0.clone();
        let mut slot = lock(slot);
        if let Some(client) = slot.as_ref().filter(|client| client.adaptations == adaptations) {
            return Ok(client.clone());
        }
        let store = (self.connect)(&adaptations, retries.clone())?;
        Ok(slot.insert(Client { store, adaptations }).clone())
    }

    /// Describes the adaptations that concern uploads.
    pub(crate) fn describe_adaptations(&self) -> Option<String> {
        let Adaptations { region, needs_checksums } = lock(&self.learned).0.clone();
        let region = region.map(|region| format!("in the region {region}"));
        let checksums =
            needs_checksums.then(|| "with checksums, which the bucket requires".to_owned());
        region.into_iter().chain(checksums).reduce(|one, other| format!("{one}, {other}"))
    }

    pub(crate) fn conditions(&self) -> Conditions {
        lock(&self.learned).1
    }

    pub(crate) fn set_conditions(&self, conditions: Conditions) {
        lock(&self.learned).1 = conditions;
    }

    /// Makes a conditional PUT; `None` if the condition failed. If the store has no conditional writes, awaits `condition`
    /// and then writes unconditionally.
    pub(crate) async fn put_if<Condition: Future<Output = Result<bool, Error>>>(
        &self,
        key: &Key,
        content: &Bytes,
        mut options: PutOptions,
        condition: impl Fn() -> Condition,
    ) -> Result<Option<PutResult>, Error> {
        let write = ConditionalWrite::default();
        options.extensions.insert(write.clone());
        let repeats = silence::is_repeated(&self.retries.config());
        let is_repeated = |error: &Error| {
            repeats
                && write.may_be_stored()
                && matches!(error, Error::Cloud(error) if silence::is_unanswered(error))
        };
        let attempt = || self.try_put_if(key, content, options.clone(), condition());

        match silence::repeat_while(is_repeated, attempt).await? {
            // The condition may have failed only because an earlier attempt has succeeded.
            None if write.may_be_stored() => self.find_stored(key, content).await,
            outcome => Ok(outcome),
        }
    }

    /// The version of an object, if it has exactly this content.
    async fn find_stored(&self, key: &Key, content: &Bytes) -> Result<Option<PutResult>, Error> {
        let comparing = self.request(|store| async move {
            let object = store.get(key).await?;
            let ObjectMeta { size, e_tag, version, .. } = object.meta.clone();
            let is_equal = size == content.len() as u64 && object.bytes().await? == content;
            Ok(is_equal.then(|| PutResult { e_tag, version, extensions: Default::default() }))
        });
        match Box::pin(comparing).await {
            Err(error) if error.is_missing() => Ok(None),
            outcome => outcome,
        }
    }

    /// One attempt of [`Self::put_if`], which finds out how the store wants its conditions.
    async fn try_put_if(
        &self,
        key: &Key,
        content: &Bytes,
        options: PutOptions,
        condition: impl Future<Output = Result<bool, Error>>,
    ) -> Result<Option<PutResult>, Error> {
        let mut conditions = self.conditions();
        while conditions != Conditions::Emulated {
            let mut options = options.clone();
            let mut expected = None;
            if let PutMode::Update(version) = &mut options.mode {
                if conditions == Conditions::Unquoted {
                    version.e_tag =
                        version.e_tag.take().map(|tag| tag.trim_matches('"').to_owned());
                } else if self.provider == Provider::S3 {
                    expected.clone_from(&version.e_tag);
                }
            }
            conditions = match self.put(key, content, &options).await {
                Ok(stored) if conditions == Conditions::Standard => return Ok(Some(stored)),
                Ok(stored) => {
                    self.set_conditions(conditions);
                    return Ok(Some(stored));
                }
                Err(Error::Cloud(Precondition { .. })) if expected.is_some() => {
                    match self.request(|store| async move { store.head(key).await }).await {
                        Ok(found) if found.e_tag == expected => Conditions::Unquoted,
                        Err(error) if !error.is_missing() => return Err(error),
                        _ => return Ok(None),
                    }
                }
                // Azure and R2 refuse to replace a retained object with the status of a conflict.
                Err(error) if options.mode != PutMode::Create && error.is_retained() => {
                    return Err(error);
                }
                Err(Error::Cloud(AlreadyExists { .. } | Precondition { .. })) => return Ok(None),
                Err(Error::Cloud(error)) if is_not_implemented(&error) => Conditions::Emulated,
                Err(error) => return Err(error),
            };
        }
        if !condition.await? {
            return Ok(None);
        }
        let stored =
            self.put(key, content, &PutOptions { mode: PutMode::Overwrite, ..options }).await?;
        // Only now is it certain that the store objected to the condition, and not to another header.
        self.set_conditions(Conditions::Emulated);
        Ok(Some(stored))
    }

    pub(crate) async fn put(
        &self,
        key: &Key,
        content: &Bytes,
        options: &PutOptions,
    ) -> Result<PutResult, Error> {
        let request = self.upload_request(content.len(), |store| async move {
            store.put_opts(key, content.clone().into(), options.clone()).await
        });
        self.while_sending(content.len(), request).await
    }

    /// Awaits a request that sends this many bytes, as progress of the current step.
    pub(crate) fn while_sending<T, E, Request: Future<Output = Result<T, E>>>(
        &self,
        bytes: usize,
        request: Request,
    ) -> impl Future<Output = Result<T, E>> + use<T, E, Request> {
        // An SFTP server acknowledges each block, so its progress need not be assumed.
        let unobserved_bytes = if self.provider == Provider::Sftp { 0 } else { bytes };
        Step::current().while_sending(unobserved_bytes, Box::pin(request))
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.provider.fmt(f)
    }
}

/// Whether a text can be a region. It becomes a part of a host name.
pub(super) fn is_region(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Whether there are objects below a name. Without the permission to list, there are none.
async fn is_prefix(store: &dyn ObjectStore, key: &Key) -> bool {
    store.list_with_delimiter(Some(key)).await.is_ok_and(|listing| {
        listing.objects.iter().any(|object| object.location != *key)
            || listing.common_prefixes.iter().any(|prefix| prefix != key)
    })
}

/// Whether the store has refused a request, and the error has only the status.
fn is_bare_refusal(error: &object_store::Error) -> bool {
    let text = error.to_string();
    let is_refusal = matches!(error, PermissionDenied { .. } | Unauthenticated { .. })
        || text.contains("400 Bad Request");
    is_refusal && !text.contains("<Error>")
}

fn demands_checksum(error: &object_store::Error) -> bool {
    element(&error.to_string(), "Message")
        .is_some_and(|it| it.to_ascii_lowercase().contains("content-md5"))
}

fn is_not_implemented(error: &object_store::Error) -> bool {
    matches!(error, NotImplemented { .. })
        || element(&error.to_string(), "Code") == Some("NotImplemented")
}
