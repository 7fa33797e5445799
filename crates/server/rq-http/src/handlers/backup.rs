//! `/db/backup`: the whole database as a file or as SQL.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
};

use http::{HeaderMap, HeaderValue, StatusCode, Version};
use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};
use rq_api::{
    abort_notice,
    error::Code,
    params::{self, BackupFormat},
};
use rq_node::{Backup, Compression, Content, CopyError, CopyForm, Error, Node, Sha256};

use super::hold;
use crate::{
    console,
    server::{
        error, outgoing,
        respond::{Reply, ServedBy, StreamedBody, X_RQ_SHA256},
        routes::{BINARY, SQL},
        service::HttpCall,
    },
};

/// Whether the request is for a dump of tables with their rowids, from the live database.
fn is_extract(call: &HttpCall<'_>) -> bool {
    hold::is_on(call, "extract")
}

/// Takes a backup and sends it.
pub(crate) async fn backup(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.backups.increment();
    let params = &call.params;
    let form = match (params.backup_format, params.vacuum) {
        (BackupFormat::Binary, true) => CopyForm::Vacuumed,
        (BackupFormat::Binary, false) => CopyForm::Wal,
        (BackupFormat::Delete | BackupFormat::Sql, false) => CopyForm::Rollback,
        (BackupFormat::Delete | BackupFormat::Sql, true) => {
            return error::failed(Code::InvalidRequest, "invalid backup format");
        }
    };
    let is_extract = is_extract(call);
    if is_extract && (params.backup_format != BackupFormat::Sql || params.tables.is_empty()) {
        return error::bad_request("extract requires fmt=sql and tables");
    }
    if !params.tables.is_empty() && params.backup_format != BackupFormat::Sql {
        return error::bad_request("tables requires fmt=sql; a SQLite file has all tables");
    }
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    if params.redirect && !params.noleader && !node.is_leader() {
        return error::text_reply(call, &Error::NotLeader { leader: node.leader() }, "");
    }
    let Some(reservation) = node.admit_backup() else {
        return error::overloaded("too much memory is in use for other backups; try again later");
    };
    let made = loop {
        let attempt = if is_extract {
            node.backup_for_extract(params.noleader, call.timeout()).await
        } else {
            node.backup(form, params.noleader, call.timeout()).await
        };
        match attempt {
            // Only a timeout that the client has chosen ends the wait for a long write.
            Err(CopyError::Node(Error::BehindLongWrite { .. }))
                if params.timeout == params::TIMEOUT => {}
            made => break made,
        }
    };
    match made {
        Ok(copy) => {
            call.service.metrics.backups_made.increment();
            call.service.last_backup_ms.store(copy.made_at_ms, Ordering::Relaxed);
            send(call, copy, node, reservation).await
        }
        Err(CopyError::Node(error)) => error::text_reply(call, &error, ""),
        Err(error) if error.is_out_of_space() && form == CopyForm::Vacuumed => {
            error::disk_full(&format!("{error}; a backup without vacuum needs no free space"))
        }
        Err(error) if error.is_out_of_space() => error::disk_full(&error.to_string()),
        Err(error) => error::failed(Code::Internal, &format!("backup failed: {error}")),
    }
}

/// The reply that streams a backup. Its temporary file is deleted afterwards.
async fn send(
    call: &HttpCall<'_>,
    copy: Backup,
    node: &Node,
    reservation: impl Send + 'static,
) -> Reply {
    let params = &call.params;
    let content = match params.backup_format {
        BackupFormat::Sql if is_extract(call) => Content::Extract(params.tables.clone()),
        BackupFormat::Sql => Content::Sql(params.tables.clone()),
        BackupFormat::Binary | BackupFormat::Delete => Content::File,
    };
    let content_type = if content == Content::File { BINARY } else { SQL };
    let compression = match params.compress {
        None => Compression::None,
        Some(params::Compression::Gzip) => Compression::Gzip,
        Some(params::Compression::Zstd) => Compression::Zstd,
    };
    let copy = Arc::new(copy);
    if let Err(refusal) = check_tables(Arc::clone(&copy), params.tables.clone()).await {
        return refusal;
    }
    let known = if content == Content::File && compression == Compression::None {
        Some((copy.bytes, copy.sha256))
    } else if call.head.version == Version::HTTP_10 {
        match measure(Arc::clone(&copy), content.clone(), compression).await {
            Ok(measured) => Some(measured),
            Err(error) => return error::failed(Code::Internal, &format!("backup failed: {error}")),
        }
    } else {
        None
    };
    let (length, sha256) =
        known.map(|(length, sum)| (length, data_encoding::HEXLOWER.encode(&sum))).unzip();
    let trailer = known.is_none().then_some(X_RQ_SHA256);
    let (index, made_at) = (Some(copy.applied.index), http_time(copy.made_at_ms));
    let write_timeout = call.service.limits().request_time_max;
    let stream = outgoing::start("backup", length, write_timeout, move |outlet| {
        let _reservation = reservation;
        let sum = copy.write_out(&content, compression, outlet).inspect_err(|error| {
            outlet.announce_abort(abort_notice::encode(&error.to_string()));
        })?;
        let value = HeaderValue::try_from(data_encoding::HEXLOWER.encode(&sum))
            .map_err(io::Error::other)?;
        Ok(HeaderMap::from_iter([(X_RQ_SHA256, value)]))
    });
    let cluster = node.cluster_id();
    let is_damaged = node.reports_damage();
    Reply {
        content_type: Some(content_type),
        headers: console::backup_ready_headers(&call.head.headers),
        streamed: Some(StreamedBody {
            stream,
            index,
            cluster,
            is_damaged,
            made_at,
            sha256,
            trailer,
        }),
        ..Reply::empty(StatusCode::OK).served(ServedBy::ThisNode)
    }
}

/// Checks that the backup has all the tables that are to be dumped.
async fn check_tables(copy: Arc<Backup>, tables: Vec<String>) -> Result<(), Reply> {
    if tables.is_empty() {
        return Ok(());
    }
    let missing = tokio::task::spawn_blocking(move || copy.missing_table(&tables)).await;
    match missing.unwrap_or_else(|panic| Err(io::Error::other(panic))) {
        Ok(None) => Ok(()),
        Ok(Some(name)) => {
            Err(error::bad_request(&format!("no such table: {name}; correct the parameter tables")))
        }
        Err(error) => Err(error::failed(Code::Internal, &format!("backup failed: {error}"))),
    }
}

/// Produces the body once and discards it, to get its length and checksum. With HTTP/1.0, which proxies often use, only
/// `Content-Length` lets a client detect a truncated body.
async fn measure(
    copy: Arc<Backup>,
    content: Content,
    compression: Compression,
) -> io::Result<(u64, Sha256)> {
    let measuring = tokio::task::spawn_blocking(move || {
        let mut counter = Counter(0);
        let sum = copy.write_out(&content, compression, &mut counter)?;
        Ok((counter.0, sum))
    });
    measuring.await?
}

/// Counts bytes and drops them.
struct Counter(u64);

impl io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Formats a time as HTTP does.
fn http_time(milliseconds: i64) -> Option<String> {
    let time = Timestamp::from_millisecond(milliseconds).ok()?;
    DateTimePrinter::new().timestamp_to_rfc9110_string(&time).ok()
}
