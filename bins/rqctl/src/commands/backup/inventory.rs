//! `backup list` and `backup show`: what is known of copies without reading them.

use std::path::Path;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use rq_api::status::friendly_bytes;
use rq_terminal::{
    failure::Failure,
    report::{Report, table},
};
use serde_json::Value;

use crate::{
    Context,
    copies::{self, Copy, Folder},
};

/// `backup list`.
pub(super) async fn list(context: &Context, place: &Path) -> Result<(), Failure> {
    let copies = copies::list(&Folder::of(place)?).await?;
    if copies.is_empty() {
        context.say(&format!("there is no copy in {}", place.display()));
    }
    let verified: Vec<_> =
        stream::iter(&copies).map(Copy::verified).buffered(copies::READS_AT_ONCE).collect().await;
    let all = copies.iter().zip(verified);
    let now = copies::now();
    let row = |(copy, verified): (&Copy, _)| {
        let (form, index, state) = match &copy.manifest {
            Ok(manifest) => {
                let index =
                    manifest.applied_index.map_or_else(|| "?".to_owned(), |it| it.to_string());
                let state = match manifest.tables.len() {
                    0 => "checked".to_owned(),
                    _ => format!("checked, only {}", manifest.tables.join(", ")),
                };
                (form(manifest), index, state)
            }
            Err(doubt) => ("?".to_owned(), "?".to_owned(), doubt.reason.clone()),
        };
        let (time, size) = (copies::whole_seconds(copy.time()), friendly_bytes(copy.bytes));
        vec![
            copy.path.clone(),
            time,
            copies::age(copy.time(), now),
            size,
            form,
            index,
            ago(verified),
            state,
        ]
    };
    let header = ["COPY", "TIME", "AGE", "SIZE", "FORM", "INDEX", "VERIFIED", "STATE"];
    context.print(&Report {
        data: all.clone().map(|(copy, verified)| data(copy, verified)).collect(),
        names: copies.iter().map(|copy| copy.path.clone()).collect(),
        text: if copies.is_empty() { String::new() } else { table(&header, all.map(row)) },
    })
}

/// `backup show`.
pub(super) async fn show(context: &Context, path: &Path) -> Result<(), Failure> {
    let copy = Copy::find(&copies::resolve(path).await?).await?;
    let verified = copy.verified().await;
    let row = |name: &str, value: String| vec![name.to_owned(), value];
    let time = copies::whole_seconds(copy.time());
    let mut rows = vec![
        row("copy", copy.path.clone()),
        row("time", format!("{time}, {} ago", copies::age(copy.time(), copies::now()))),
        row("size", friendly_bytes(copy.bytes)),
    ];
    match &copy.manifest {
        Ok(manifest) => {
            let index =
                manifest.applied_index.map_or_else(|| "not known".to_owned(), |it| it.to_string());
            rows.extend([
                row("form", form(manifest)),
                row("applied index", index),
                row("node", manifest.node.clone()),
                row("SHA-256", manifest.sha256.clone()),
                row("verified", ago(verified)),
                row("made by", manifest.tool.clone()),
            ]);
            if !manifest.tables.is_empty() {
                rows.push(row("only tables", manifest.tables.join(", ")));
            }
        }
        Err(doubt) => {
            rows.push(row("state", format!("{}; rqctl backup verify reads it", doubt.reason)));
        }
    }
    context.print(&Report {
        data: data(&copy, verified),
        names: vec![copy.path.clone()],
        text: table(&[], rows),
    })
}

fn data(copy: &Copy, verified: Option<Timestamp>) -> Value {
    let mut data = copy.data();
    data["verified_at"] = verified.map(copies::whole_seconds).into();
    data
}

fn ago(time: Option<Timestamp>) -> String {
    time.map_or_else(|| "-".to_owned(), |time| format!("{} ago", copies::age(time, copies::now())))
}

/// Describes a backup's format and compression.
fn form(manifest: &copies::Manifest) -> String {
    let form = match manifest.form {
        crate::cli::CopyFormat::Sqlite => "sqlite",
        crate::cli::CopyFormat::Delete => "delete",
        crate::cli::CopyFormat::Sql => "sql",
    };
    match manifest.compression {
        copies::Compression::None => form.to_owned(),
        copies::Compression::Gzip => format!("{form}, gzip"),
        copies::Compression::Zstd => format!("{form}, zstd"),
    }
}
