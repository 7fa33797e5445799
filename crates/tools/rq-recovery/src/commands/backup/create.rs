//! `backup create`: writes a verified backup atomically.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::Timestamp;
use rq_api::{
    headers,
    params::{BackupFormat, Compression as Asked, Level, Params},
    paths,
    status::friendly_bytes,
};
use rq_blob::{codec::plain_name, encryption};
use rq_client::{Client, Response, Statement};
use rq_command::{
    Context, Location,
    cron::{self, JobOutput},
    refuse_scp_syntax,
    rqlite::RqliteNode,
    store_timeout,
    survey::{ClusterRequests as _, MemberRequests as _, list_members, survey_any_release},
};
use rq_sql::tables::LIST_TABLES;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    progress::Progress,
    report::Report,
    results::{first_column_texts, first_rows},
    status_line::Phase,
    terminal::warn,
};
use serde_json::json;
use tokio::time::sleep;

use super::{
    encryption::{announce_encryption, check_plaintext},
    exclude::{self, BackupContent},
    job,
};
use crate::{
    backup::{
        catalog::{self, Compression, Exclusions, Manifest},
        encryptor::{Encryptor, chosen_recipients, recipients},
        inspector::{Digest, Inspected, Inspector, Kind},
        integrity::check_integrity,
        output::BackupOutput,
        rate_limit::RateLimit,
        scratch_file::ScratchFile,
    },
    cli::{BackupCreate, BackupFileFormat},
};

/// The delay before the first retry. It doubles with each retry.
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The longest delay between retries.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

/// How long the node may take to find the damage that the check of its backup has found.
const NODE_CHECK_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// `backup create`.
#[crate::boxed(?Send)]
pub async fn create(context: &Context, args: &BackupCreate) -> Result<(), Failure> {
    let destination = context.locate(&args.destination);
    let label = destination.bare();
    let work = Box::pin(async {
        refuse_scp_syntax(&label)?;
        let (keys, profile) = chosen_recipients(context, &args.encrypt_to, args.no_encrypt)?;
        let args = &BackupCreate { destination, encrypt_to: keys.keys(), ..args.clone() };
        let params = params(args)?;
        warn_about_name(args);
        if let Some(profile) = &profile {
            announce_encryption(context, &args.destination, profile);
        }
        if context.global.dry_run {
            return plan(context, args, &params).await.map(|()| JobOutput::default());
        }
        create_unless_recent(context, args, &params).await
    });
    cron::run(context, &args.cron, &job::describe(&label), work).await
}

/// Backs the database up into a local directory, even if it is damaged, and returns the backup's path.
pub(in crate::commands) async fn save_unchecked(
    context: &Context,
    client: &Client,
    directory: PathBuf,
    encrypt_to: Vec<String>,
) -> Result<Location, Failure> {
    let args = BackupCreate {
        destination: Location::Local(directory),
        encrypt_to,
        no_check: true,
        ..BackupCreate::default()
    };
    let time = catalog::now();
    let path = destination(&args, time)?;
    let client = context.without_default_timeout(client);
    let mut target = BackupOutput::open(&path, false).await?;
    let params = params(&args)?;
    let manifest = download(context, &args, &params, &client, &mut target, time).await?;
    let _postponed = interruption::postpone();
    finish(target, &path, false, &manifest).await.map(|()| path)
}

/// Warns if a SQLite file gets the extension `.sql`.
fn warn_about_name(args: &BackupCreate) {
    let name = &args.destination.bare();
    if Path::new(plain_name(name)).extension().is_some_and(|it| it == "sql")
        && args.format != BackupFileFormat::Sql
    {
        warn(&format!("{name} will be a SQLite file; use --format=sql for a SQL dump"));
    }
}

/// Makes a backup, with retries, unless one within `--max-age` exists.
async fn create_unless_recent(
    context: &Context,
    args: &BackupCreate,
    params: &Params,
) -> Result<JobOutput, Failure> {
    interruption::set_remainder("no backup was made");
    if let Some(recent_backup) = recent_backup(context, args).await? {
        return Ok(recent_backup);
    }
    let client = context.without_default_timeout(&context.client()?);
    let mut pause = FIRST_RETRY_DELAY;
    for left in (0..=args.retries).rev() {
        match store_timeout::explain(attempt(context, args, params, &client).await) {
            Err(failure) if left > 0 && is_transient(failure.exit) => {
                let (number, seconds) = (args.retries - left + 1, pause.as_secs());
                let plan = format!("retry {number} of {} in {seconds} s", args.retries);
                context.say(&format!("{}; {plan}", failure.message));
                sleep(pause).await;
                pause = (pause * 2).min(MAX_RETRY_DELAY);
            }
            Err(failure) if failure.exit == Exit::NotReady && args.node.is_none() => {
                return Err(with_advice(&client, failure).await);
            }
            ended => return ended,
        }
    }
    unreachable!("the last attempt returns")
}

/// Finds a backup within `--max-age`, and reports it.
async fn recent_backup(
    context: &Context,
    args: &BackupCreate,
) -> Result<Option<JobOutput>, Failure> {
    let Some(age) = args.max_age else { return Ok(None) };
    let Some(copy) = job::find_recent(context, args, age).await? else { return Ok(None) };
    let age = catalog::age(copy.time(), catalog::now());
    let text = format!("nothing to do: {} is {age} old", copy.path);
    let data = json!({ "path": copy.path, "created": false, "bytes": copy.bytes });
    context.done(&text, &copy.path.to_string(), data)?;
    Ok(Some(job::output(copy.path.clone(), copy.time(), copy.bytes)))
}

/// `--dry-run`: checks that a backup could be made, and prints its destination.
async fn plan(context: &Context, args: &BackupCreate, params: &Params) -> Result<(), Failure> {
    if recent_backup(context, args).await?.is_some() {
        return Ok(());
    }
    let path = destination(args, catalog::now())?;
    let client = context.client()?;
    client.prefer_ready_host().await;
    find_tables(&client, &[&args.tables[..], &args.exclude_table, &args.exclude_rows].concat())
        .await?;
    if let Some(name) = &args.node {
        list_members(&client).await?.member(name)?;
    }
    // Open and abandon the target to check that it is writable.
    let begun = BackupOutput::open(&path, args.force).await?;
    begun.abandon().await.map_err(|rest| Failure::new(Exit::Failed, rest))?;
    check_plaintext(args, &path, &catalog::list_beside(&path).await)?;
    let of =
        args.node.as_ref().map_or_else(|| "the leader".to_owned(), |name| format!("node {name}"));
    let change = format!("This backs up the database of {of} to {path}");
    let request = format!("GET {}?{}", paths::BACKUP, params.encode());
    context.agree(&change, None, &[request.trim_end_matches('?').to_owned()]).map(drop)
}

/// Adds advice on how to back up without a leader, if any node is reachable.
async fn with_advice(client: &Client, failure: Failure) -> Failure {
    let Ok(cluster) = survey_any_release(client).await else { return failure };
    let reachable = cluster.members.iter().rev().filter(|member| member.is_reachable());
    let with_data =
        reachable.filter(|member| !member.state.as_ref().is_ok_and(|state| state.is_blank));
    let there =
        with_data.max_by_key(|member| member.state.as_ref().ok().map(|state| state.applied_index));
    let Some(member) = there.filter(|_| cluster.leader().is_none()) else { return failure };
    let message = format!(
        "{}. You can still back up one node's data, which may be out of date: --node {}",
        failure.message,
        rq_text::command_line(&[&member.node.id])
    );
    Failure { message, ..failure }
}

/// Whether a failure may be transient, and so is worth a retry.
fn is_transient(exit: Exit) -> bool {
    matches!(
        exit,
        Exit::Failed
            | Exit::Unreachable
            | Exit::NotReady
            | Exit::OutcomeUnknown
            | Exit::Invalid
            | Exit::TimedOut
    )
}

/// Makes one attempt at the backup.
async fn attempt(
    context: &Context,
    args: &BackupCreate,
    params: &Params,
    client: &Client,
) -> Result<JobOutput, Failure> {
    let time = catalog::now();
    let path = destination(args, time)?;
    client.prefer_ready_host().await;
    let tables = find_tables(client, &args.tables).await?;
    let mut target = BackupOutput::open(&path, args.force).await?;

    // A signal stops only the copying. The target is always either abandoned or finished.
    let _postponed = interruption::postpone();
    let params = &Params { tables, ..params.clone() };
    let copying = Box::pin(async {
        // Only a backup that exists before the download is certain to be earlier.
        let earlier = catalog::list_beside(&path).await;
        check_plaintext(args, &path, &earlier)?;
        let mut manifest = download(context, args, params, client, &mut target, time).await?;
        let admission =
            catalog::admit(&args.destination, &path, &manifest, &earlier, args.force).await?;
        manifest.successor = admission.is_successor;
        manifest.follows = catalog::misdated_predecessors(&manifest, &earlier);
        let is_preserved = args.force && catalog::preserve_replaced(&path, &manifest).await?;
        let lag = catalog::lag_warning(&manifest, &earlier).filter(|_| !is_preserved);
        Ok((manifest, admission.warning, lag))
    });
    let (manifest, warning, lag) = match unless_stopped(copying).await {
        Ok(checked) => checked,
        Err(failure) => {
            if let Err(rest) = target.abandon().await {
                context.say(&rest);
            }
            return Err(failure);
        }
    };
    interruption::set_remainder("the backup may have been written");
    let finished = finish(target, &path, args.force, &manifest).await;
    finished.inspect_err(|_| interruption::set_remainder("no backup was made"))?;
    if let Some((mode, file)) = args.file_mode.zip(path.local()) {
        catalog::set_mode(file, mode)?;
    }
    if manifest.damaged {
        warn(
            "the node reports that its database is damaged, so this backup may have wrong values. \
             It is marked, and displaces no earlier backup. Follow: rqctl runbook damaged-file",
        );
    }
    if let Some(lag) = lag {
        warn(&lag);
    }
    match warning {
        Some(warning) => warn(&warning),
        None if manifest.empty == Some(true) => warn("the backup has no tables"),
        None => {}
    }
    report(context, &path, &manifest)?;
    Ok(job::output(path, time, manifest.bytes))
}

/// Streams the backup to `target`, checks it, and returns its manifest.
pub(super) async fn download(
    context: &Context,
    args: &BackupCreate,
    params: &Params,
    client: &Client,
    target: &mut BackupOutput,
    time: Timestamp,
) -> Result<Manifest, Failure> {
    let (client, params) = route(args, params, client).await?;
    let copying = Phase::begin("the node is copying the database");
    let response = if args.is_extract {
        client.extract(&params).await?
    } else {
        client.backup(&params).await?
    };
    drop(copying);
    let length = exclude::announced_length(&response);
    let mut progress = Progress::begin("backing up", length, context.progress());
    let mut metadata = ServerMetadata::read(&response);
    let kind = if args.format == BackupFileFormat::Sql { Kind::Sql } else { Kind::Sqlite };
    let exclusions = Exclusions::of(args);
    let mut content = if exclusions.is_empty() {
        BackupContent::Response(Box::new(response))
    } else {
        let kept = args.keep_index.clone();
        let reducing =
            exclude::reduce(response, exclusions, kept, kind, compression(args), progress);
        let (reduced, downloaded) = Box::pin(reducing).await?;
        compare_checksums(&downloaded, &metadata)?;
        metadata.sha256 = None;
        progress = Progress::begin("storing", reduced.length(), context.progress());
        reduced
    };
    // rqlite sends no index. Before 10.10, its dumps cannot be restored if there are virtual tables.
    let needs_check = !args.no_check && (kind == Kind::Sqlite || metadata.index.is_none());
    let plain = target
        .file()
        .filter(|_| compression(args) == Compression::None && args.encrypt_to.is_empty())
        .map(Path::to_owned);
    let scratch = (needs_check && plain.is_none()).then(ScratchFile::new);
    let mut inspector = Inspector::new(compression(args), scratch)?;
    let encrypted = transfer(args, &mut content, &mut inspector, target, progress).await?;
    let mut inspected = inspector.finish(kind)?;
    compare_checksums(&inspected.checksum, &metadata)?;
    inspected.checksum = encrypted.unwrap_or(inspected.checksum);
    let file = match inspected.scratch.as_ref().map(|scratch| &scratch.file) {
        Some(Ok(file)) => Some(file.path()),
        Some(Err(error)) => {
            warn(&format!(
                "the backup was not checked: temporary directory: {error}; set TMPDIR to another directory, or use --no-check"
            ));
            None
        }
        None => plain.as_deref().filter(|_| needs_check),
    };
    match (file, kind) {
        (Some(file), Kind::Sqlite) => {
            check_database(context, file, &client, args.node.is_some()).await?;
        }
        (Some(file), Kind::Sql) => check_dump(context, file).await?,
        (None, _) => {}
    }
    Ok(manifest(args, time, metadata, &inspected))
}

/// Passes the content through `inspector` to `target`. Returns the checksum of the stored file if it is encrypted.
async fn transfer(
    args: &BackupCreate,
    content: &mut BackupContent,
    inspector: &mut Inspector,
    target: &mut BackupOutput,
    mut progress: Progress,
) -> Result<Option<Digest>, Failure> {
    content.length().into_iter().for_each(|bytes| target.expect(bytes));
    let mut encryptor = Encryptor::new(&recipients(&args.encrypt_to)?);
    let mut limit = args.limit_rate.map(RateLimit::new);
    while let Some(chunk) = content.chunk().await? {
        inspector.pass(&chunk)?;
        let bytes = chunk.len() as u64;
        if let Some(limit) = &mut limit {
            limit.admit(bytes).await;
        }
        let stored = match &mut encryptor {
            Some(encryptor) => encryptor.pass(&chunk),
            None => vec![chunk],
        };
        for chunk in stored {
            target.write(chunk).await?;
        }
        progress.add(bytes);
    }
    let (rest, checksum) = encryptor.map(Encryptor::finish).unzip();
    for stored in rest.into_iter().flatten() {
        target.write(stored).await?;
    }
    target.finish_writing().await.map(|()| checksum)
}

/// Chooses the node to request the backup from, and the parameters for it.
async fn route(
    args: &BackupCreate,
    params: &Params,
    client: &Client,
) -> Result<(Client, Params), Failure> {
    if let Some(name) = &args.node {
        return Ok((list_members(client).await?.member(name)?.client(client)?, params.clone()));
    }
    // Before 10.11, a follower of rqlite cannot forward a compressed backup: it hangs for 30 s, and appends an error.
    let must_avoid_follower = params.compress.is_some()
        && RqliteNode::probe(client).await.is_some_and(|node| !node.is_leader);
    if !must_avoid_follower {
        return Ok((client.clone(), params.clone()));
    }
    let cluster = list_members(client).await.ok();
    let leader = cluster.and_then(|cluster| cluster.leader()?.client(client).ok());
    // A user who may not list the nodes is redirected to the leader instead.
    Ok((leader.unwrap_or_else(|| client.clone()), Params { redirect: true, ..params.clone() }))
}

/// Runs a SQL dump on a temporary database, to check that it can be restored.
async fn check_dump(context: &Context, file: &Path) -> Result<(), Failure> {
    match crate::backup::integrity::run_dump(file, context.progress()).await {
        Err(Failure { exit: Exit::Invalid, message }) => {
            let message = format!(
                "no backup was made: the server's SQL dump cannot be restored: {message}. Older versions of rqlite cannot dump \
                 virtual tables (FTS, R*Tree), or some tables without the indexes of the others. Use --format=sqlite, or --no-check to keep \
                 the dump anyway"
            );
            Err(Failure::new(Exit::Incompatible, message))
        }
        Err(failure) => {
            warn(&format!("the SQL dump was not checked: {}", failure.message));
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

/// Checks that the tables to dump exist, and returns their names as the schema spells them. Servers
/// silently skip unknown names, and rqlite also names that differ in case.
///
/// # Errors
/// A table does not exist.
#[crate::boxed(?Send)]
pub async fn find_tables(client: &Client, wanted: &[String]) -> Result<Vec<String>, Failure> {
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let received = client.query(&[Statement::new(LIST_TABLES)], &Params::default()).await;
    let rows = match received.map_err(Failure::from).and_then(first_rows) {
        Ok(rows) => rows,
        Err(Failure { exit: Exit::Unauthorized, .. }) => {
            warn(
                "the table names cannot be checked without the query permission; a server before 0.12.0 leaves a misspelled table out",
            );
            return Ok(wanted.to_vec());
        }
        // Let the backup request report the error.
        Err(_) => return Ok(wanted.to_vec()),
    };
    let names = first_column_texts(rows);
    let mut found = Vec::new();
    for name in wanted {
        let Some(table) = names.iter().find(|table| table.eq_ignore_ascii_case(name)) else {
            let message = format!("no table named {name}; the tables are: {}", names.join(", "));
            return Err(Failure::new(Exit::NotFound, message));
        };
        found.push(table.clone());
    }
    Ok(found)
}

/// Moves the backup to its final name, and writes its manifest.
///
/// The manifest is written first, so that no backup lacks one. When an existing backup is replaced, its manifest
/// describes both until the new one is in place.
pub(super) async fn finish(
    target: BackupOutput,
    path: &Location,
    replaces: bool,
    manifest: &Manifest,
) -> Result<(), Failure> {
    if path.is_stream() {
        return target.finish().await;
    }
    if replaces {
        if let Err(failure) = catalog::announce_replacement(path, manifest).await {
            // The first error is the more useful one.
            drop(target.abandon().await);
            return Err(failure);
        }
        target.finish().await?;
        return catalog::write_manifest(path, manifest).await;
    }
    if let Err(failure) = catalog::write_first_manifest(path, manifest).await {
        drop(target.abandon().await);
        return Err(failure);
    }
    let finished = target.finish().await;
    if finished.is_err() {
        // Ignore this error: the earlier one is more useful.
        drop(catalog::remove_manifest(path).await);
    }
    finished
}

/// The file to write: the given path, or a timestamped file if that is a directory.
pub(super) fn destination(args: &BackupCreate, time: Timestamp) -> Result<Location, Failure> {
    let named = &args.destination;
    if !catalog::is_directory(named) {
        return Ok(named.clone());
    }
    if named.local().is_some_and(|path| !store_timeout::is_dir(path)) {
        let message = format!("directory {named} does not exist; create it first");
        return Err(Failure::new(Exit::NotFound, message));
    }
    let form = if args.format == BackupFileFormat::Sql { ".sql" } else { ".sqlite" };
    let compressed = compression(args).suffix();
    let encrypted = if args.encrypt_to.is_empty() { "" } else { encryption::SUFFIX };
    Ok(named.join(&catalog::name_by_time(time, &format!("{form}{compressed}{encrypted}"))))
}

/// The compression: from the flags, or else from the file name.
fn compression(args: &BackupCreate) -> Compression {
    let of_name = rq_blob::codec::compression_of(&args.destination.bare());
    match args.compress {
        Some(Some(compression)) => compression,
        Some(None) if of_name == Compression::None => Compression::Gzip,
        Some(None) | None => of_name,
    }
}

/// Checks the backup against the checksum that the server sent.
fn compare_checksums(checksum: &Digest, metadata: &ServerMetadata) -> Result<(), Failure> {
    if metadata.sha256.as_ref().is_some_and(|metadata| *metadata != checksum.sha256) {
        let message =
            "the backup is damaged, do not use it: its SHA-256 does not match the server's";
        return Err(Failure::new(Exit::Invalid, message));
    }
    Ok(())
}

/// Runs SQLite's integrity check on the backup. `client` has sent it: the leader's database, or its own if `is_own`.
async fn check_database(
    context: &Context,
    file: &Path,
    client: &Client,
    is_own: bool,
) -> Result<(), Failure> {
    let Err(mut failure) = check_integrity(file, context.progress()).await else { return Ok(()) };
    failure.message.push_str("; use --no-check to keep the backup anyway");
    if failure.exit == Exit::Invalid {
        failure.message.push_str(", and follow: rqctl runbook damaged-file");
        // The node has only copied pages. Let it meet the damage too, so that its status shows it.
        let check = [Statement::new("PRAGMA integrity_check(1)")];
        let level = if is_own { Level::None } else { Level::Weak };
        let params = Params { level, ..Params::default() };
        drop(tokio::time::timeout(NODE_CHECK_TIMEOUT, client.query(&check, &params)).await);
    }
    Err(failure)
}

/// The metadata that the server sends with a backup.
struct ServerMetadata {
    sha256: Option<String>,
    index: Option<u64>,
    cluster: Option<String>,
    is_damaged: bool,
    node: String,
}

impl ServerMetadata {
    fn read(copy: &Response) -> Self {
        let header = |name| Some(copy.headers().get(name)?.to_str().ok()?.to_owned());
        Self {
            sha256: header(headers::SHA256),
            index: header(headers::INDEX).and_then(|index| index.parse().ok()),
            cluster: header(headers::CLUSTER),
            is_damaged: header(headers::DAMAGED).is_some(),
            node: header(headers::SERVED_BY).unwrap_or_else(|| copy.host().to_string()),
        }
    }
}

fn manifest(
    args: &BackupCreate,
    time: Timestamp,
    metadata: ServerMetadata,
    inspected: &Inspected,
) -> Manifest {
    let checksum = &inspected.checksum;
    let compression = compression(args);
    let excluded = Exclusions::of(args);
    let version = if excluded.is_empty() {
        Manifest::version_for(compression, !args.encrypt_to.is_empty())
    } else {
        Manifest::VERSION_WITH_EXCLUSIONS
    };
    Manifest {
        version,
        excluded,
        time,
        applied_index: metadata.index,
        // Without `--node`, a node first catches up with a leader that a quorum has confirmed.
        // rqlite, which sends no index, makes no such promise.
        confirmed: metadata.index.map(|_| args.node.is_none()),
        follows: Vec::new(),
        node: args.node.clone().unwrap_or(metadata.node),
        cluster: metadata.cluster,
        bytes: checksum.bytes,
        sha256: checksum.sha256.clone(),
        form: args.format,
        compression,
        recipients: args.encrypt_to.clone(),
        replacement: None,
        tables: args.tables.clone(),
        empty: Some(inspected.is_empty),
        successor: false,
        damaged: metadata.is_damaged,
        tool: concat!("rqctl ", env!("CARGO_PKG_VERSION")).to_owned(),
    }
}

pub(super) fn params(args: &BackupCreate) -> Result<Params, Failure> {
    if args.vacuum && args.format != BackupFileFormat::Sqlite {
        return Err(Failure::new(Exit::Usage, "--vacuum requires --format=sqlite"));
    }
    if !args.tables.is_empty() && args.format != BackupFileFormat::Sql {
        return Err(Failure::new(Exit::Usage, "--tables requires --format=sql"));
    }
    if !args.keep_index.is_empty() && Exclusions::of(args).is_empty() {
        let message = "--keep-index requires --exclude-table or --exclude-rows";
        return Err(Failure::new(Exit::Usage, message));
    }
    if args.encrypt_to.is_empty() && encryption::is_named_as_encrypted(&args.destination.bare()) {
        return Err(Failure::new(
            Exit::Usage,
            "the name ends in .age, but there is no --encrypt-to",
        ));
    }
    let name = args.destination.file_name();
    if rq_backup::is_reserved_name(name) && !catalog::is_directory(&args.destination) {
        let message = rq_backup::ConfigError::ReservedName(name.to_owned()).to_string();
        return Err(Failure::new(Exit::Usage, message));
    }
    if args.destination.is_stream() && (args.retries > 0 || args.max_age.is_some()) {
        let message = "--retries and --max-age cannot be used with standard output";
        return Err(Failure::new(Exit::Usage, message));
    }
    if args.file_mode.is_some() && args.destination.local().is_none() {
        return Err(Failure::new(Exit::Usage, "--file-mode requires a local file or directory"));
    }
    let params = Params {
        backup_format: match args.format {
            BackupFileFormat::Sqlite => BackupFormat::Binary,
            BackupFileFormat::Delete => BackupFormat::Delete,
            BackupFileFormat::Sql => BackupFormat::Sql,
        },
        vacuum: args.vacuum,
        compress: match compression(args) {
            Compression::None => None,
            Compression::Gzip => Some(Asked::Gzip),
            Compression::Zstd => Some(Asked::Zstd),
        },
        tables: args.tables.clone(),
        noleader: args.node.is_some(),
        ..Params::default()
    };
    Ok(if Exclusions::of(args).is_empty() { params } else { exclude::whole_database(params) })
}

fn report(context: &Context, path: &Location, manifest: &Manifest) -> Result<(), Failure> {
    let Manifest { bytes, sha256, .. } = manifest;
    let name = path.to_string();
    let mut text = format!("{name}: {}, SHA-256 {sha256}", friendly_bytes(*bytes));
    if !manifest.excluded.is_empty() {
        text = format!("{text}; partial, {}", manifest.excluded);
    }
    if path.is_stream() || context.is_in_shell() {
        // Standard output holds other data.
        context.say(&text);
        return Ok(());
    }
    context.print_change(&Report {
        data: json!({ "path": name, "created": true, "bytes": bytes, "sha256": sha256, "applied_index": manifest.applied_index }),
        names: vec![name],
        text: format!("{text}\n"),
    })
}
