//! Opens an archive, runs its blocking calls on a thread, and converts its errors.

use rq_archive::{Archive, Catalog, Error};
use rq_blob::{encryption::Recipients, without_foreign_files};
use rq_command::{Context, Location, cloud, store_timeout};
use rq_terminal::failure::{Exit, Failure};

use crate::{backup::input::key_failure, cli::ArchiveUrl};

/// The location that the user has given, or else the archive that the cluster reports, or else the profile's store.
#[crate::boxed(?Send)]
pub async fn location(context: &Context, given: Option<&str>) -> Result<String, Failure> {
    if let Some(url) = given {
        return Ok(context.locate(&Location::of(url)).to_string());
    }
    let reported = async { Ok::<_, Failure>(context.client()?.status().await?.archive) };
    let failure = match reported.await {
        Ok(Some(archive)) => {
            let url = reachable_url(context, &archive.url);
            if is_missing_directory(&url) {
                let message = format!(
                    "the cluster's archive is the directory {url}, which this machine cannot reach. rqctl reads the \
                     archive itself: run it on a node, mount the directory here, or name its location on this machine"
                );
                return Err(Failure::new(Exit::NotFound, message));
            }
            context.say(&format!("using the cluster's archive, {url}"));
            return Ok(url);
        }
        Ok(None) => Failure::new(Exit::Usage, "the cluster has no -archive"),
        Err(failure) => failure,
    };
    let Some(url) = context.settings()?.store else {
        let message =
            format!("no location was given, and {}; name a directory or URL", failure.message);
        return Err(Failure { message, ..failure });
    };
    context.say(&format!("{}; using the profile's store, {url}", failure.message));
    Ok(url)
}

/// Whether a location is a local path at which this machine has no directory.
pub(in crate::commands) fn is_missing_directory(url: &str) -> bool {
    Location::of(url).local().is_some_and(|path| !store_timeout::is_dir(path))
}

/// Adapts the URL that a node reports. The profile knows best how to reach the bucket from this machine.
pub fn reachable_url(context: &Context, reported: &str) -> String {
    let bare = Location::of(Location::of(reported).bare());
    let located = context.locate(&bare);
    if located == bare { without_foreign_files(reported) } else { located.to_string() }
}

/// Opens an archive for reading, with the user's identities.
pub fn open_at(context: &Context, url: &str) -> Result<Archive, Failure> {
    let archive = Archive::open(url).map_err(|error| cloud::invalid(url, &error))?;
    Ok(archive.with_keys(Recipients::default(), context.identities()?))
}

/// Reads the catalog of an archive, and fails if there is none.
pub(in crate::commands) async fn list(
    context: &Context,
    ArchiveUrl { url }: &ArchiveUrl,
) -> Result<Catalog, Failure> {
    let archive = open_at(context, &location(context, url.as_deref()).await?)?;
    if let Some(catalog) = find_catalog(&archive).await? {
        return Ok(catalog);
    }
    Err(match blocking(&archive, Archive::find_unknown_data).await {
        Ok(Some(data)) if data.is_old_litestream() => {
            Failure::new(Exit::Invalid, format!("{archive}: {data}"))
        }
        Ok(Some(_)) => with_tree_advice(&archive, failure(&archive, &Error::Empty)).await,
        _ => failure(&archive, &Error::Empty),
    })
}

/// Adds advice to a "not found" error if there are archives below the location.
pub(super) async fn with_tree_advice(location: &Archive, mut failure: Failure) -> Failure {
    let names = blocking(location, Archive::databases).await.unwrap_or_default();
    if let Some(first) =
        names.first().filter(|name| !name.is_empty()).and_then(|name| location.child(name).ok())
    {
        failure.message.push_str(&format!(
            "\nThat location has archives below it, for {}. Name one, such as {first}, or restore all with rqctl restore run --to DIR/",
            rq_text::counted(names.len(), "database")
        ));
    }
    failure
}

/// Reads the catalog of an archive, if there is one.
pub(super) async fn find_catalog(archive: &Archive) -> Result<Option<Catalog>, Failure> {
    let catalog = blocking(archive, Archive::catalog).await?;
    Ok((catalog.head.is_some() || !catalog.files.is_empty()).then_some(catalog))
}

/// Runs `work` on a clone of the catalog, on a blocking thread.
pub(in crate::commands) async fn with<T: Send + 'static>(
    catalog: &Catalog,
    work: impl FnOnce(&mut Catalog) -> Result<T, Error> + Send + 'static,
) -> Result<T, Failure> {
    let mut own = catalog.clone();
    blocking(&catalog.archive, move |_| work(&mut own)).await
}

/// Runs `work` on a blocking thread.
pub async fn blocking<T: Send + 'static>(
    archive: &Archive,
    work: impl FnOnce(&Archive) -> Result<T, Error> + Send + 'static,
) -> Result<T, Failure> {
    let own = archive.clone();
    let done = tokio::task::spawn_blocking(move || work(&own)).await;
    done.map_err(|panic| Failure::new(Exit::Failed, panic.to_string()))?
        .map_err(|error| failure(archive, &error))
}

fn failure(archive: &Archive, error: &Error) -> Failure {
    let exit = match error {
        Error::Store(error @ rq_blob::Error::File { .. }) => {
            return Failure::new(Exit::Failed, error.to_string());
        }
        Error::Store(error) => {
            return cloud::failure(&Location::of(archive.to_string()).join(""), error);
        }
        Error::Key(error) => return key_failure(archive, error),
        Error::Database(_) | Error::Interrupted | Error::NotInWalMode(_) => Exit::Failed,
        Error::Damaged { .. } | Error::Differs(_) | Error::Lost { has_other_points: false, .. } => {
            Exit::Invalid
        }
        Error::Lost { .. } => {
            return Failure::new(
                Exit::Invalid,
                format!("{archive}: {error}; choose a restore point with --at, like --at tx5012"),
            );
        }
        Error::Empty | Error::NoPoint(_) => Exit::NotFound,
        Error::Foreign(_)
        | Error::ClaimPending(_)
        | Error::Misdated(_)
        | Error::Shrunk
        | Error::Stale { .. }
        | Error::OtherOwner { .. }
        | Error::Unencrypted
        | Error::Fenced
        | Error::Displaced => Exit::Refused,
        Error::Format(_) => Exit::Incompatible,
    };
    Failure::new(exit, format!("{archive}: {error}"))
}

/// Formats the number and total size of files.
pub(super) fn amount(files: &[rq_archive::File]) -> String {
    let bytes = rq_api::status::friendly_bytes(files.iter().map(|file| file.bytes).sum());
    format!("{} file{} ({bytes})", files.len(), if files.len() == 1 { "" } else { "s" })
}
