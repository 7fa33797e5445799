//! `store check`: tries everything that backups and the archive need of a store.

use std::path::Path;

use rq_blob::{BlobStore, Support};
use rq_command::{Context, cloud, store_timeout};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    report::{Report, table},
};
use serde_json::json;

use crate::{cli::Store, commands::archive::store::location};

/// `store`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, Store::Check { url }: &Store) -> Result<(), Failure> {
    let url = location(context, url.as_deref()).await?;
    let store = BlobStore::open(&url).map_err(|error| cloud::invalid(&url, &error))?;
    if store.provider().is_none() && !store_timeout::is_dir(Path::new(&store.to_string())) {
        return Err(Failure::new(
            Exit::NotFound,
            format!("directory {store} does not exist; create it first"),
        ));
    }
    if !context.agree(
        &format!("This writes and deletes three small objects in {store}"),
        None,
        &[],
    )? {
        return Ok(());
    }
    interruption::set_remainder("objects named rq-check-… may be left");
    let results = Box::pin(store.check()).await;
    let (mut rows, mut data, mut failure) = (Vec::new(), Vec::new(), None);
    for (operation, support) in &results {
        let (result, detail) = match support {
            Support::Full => ("ok", None),
            Support::Adapted(how) => ("ok", Some(how.clone())),
            Support::Limited(why) => {
                if context.global.quiet {
                    context.say_despite_quiet(&format!("warning: {}: {why}", operation.name()));
                }
                ("limited", Some(why.clone()))
            }
            Support::Failed(error) => {
                failure.get_or_insert_with(|| match error {
                    rq_blob::Error::File { source, .. } => {
                        Failure::new(Exit::Failed, format!("{store}: {source}"))
                    }
                    error => cloud::failure(&store, error),
                });
                ("failed", Some(error.to_string()))
            }
        };
        data.push(json!({ "operation": operation.name(), "result": result, "detail": detail }));
        // The first error follows the table, in full.
        let is_explained = matches!(support, Support::Failed(_))
            && !rows.iter().any(|row: &Vec<String>| row[1] == "failed");
        let detail = detail.filter(|_| !is_explained).unwrap_or_default();
        rows.push(vec![operation.name().to_owned(), result.to_owned(), detail]);
    }
    let mut text = table(&[], rows);
    if failure.is_none() {
        let archive = if store.cold_storage_class().is_some() {
            ", but its storage class is not for"
        } else {
            " and"
        };
        text.push_str(&format!("{store} is usable for backups{archive} the archive\n"));
    }
    let url = store.to_string();
    let data = json!({ "url": url, "usable": failure.is_none(), "checks": data });
    context.print_unless_quiet(&Report { data, names: vec![url], text })?;
    failure.map_or(Ok(()), Err)
}
