//! `restore run --table`: brings tables back from a backup or an archive, and leaves the others alone.
//!
//! The tables are streamed to the cluster as one SQL script, which the server applies atomically.

use std::{io, path::PathBuf};

use rq_api::{
    params::Params,
    paths,
    results::{Cell, StatementResult},
};
use rq_client::{Client, Statement, Upload};
use rq_command::{Context, blocking::in_thread, replication::wait_for_replication, survey::survey};
use rq_sql::sqlite_messages::is_name_taken;
use rq_sql::{literal::quote_text, schema::ObjectKind};
use rq_sqlite::{RestoreImpact, TableRestore, TableRows};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    progress::{Progress, WithProgress},
    report::Report,
    results::first_rows,
    status_line::Phase,
    terminal::warn,
};
use rq_text::counted;
use serde_json::{Value, json};

use super::{
    hint,
    identity::ClusterIdentity,
    objects::definitions_of_cluster,
    orphans::NewOrphans,
    source::{FetchedDatabase, RestoreSource},
    undo::{UndoPlan, with_undo},
};
use crate::{backup::leftovers::ScratchDirectory, cli::RestoreFrom};

/// A source as a local file, and what is to be restored from it.
struct Selection {
    source: String,
    /// The source as another command names it.
    arguments: Vec<String>,
    database: PathBuf,
    /// Whether the source holds the tables that an earlier restore has saved.
    is_extract: bool,
    restore: TableRestore,
    /// The selected tables that exist in the cluster.
    replaced: Vec<String>,
    /// The tables and their row counts, for messages.
    summary: String,
    /// Whether the restore must leave no new orphans.
    checks_keys: bool,
    _scratch: ScratchDirectory,
}

impl Selection {
    /// Checks that the restore drops no table beyond those that the user has agreed to replace.
    async fn expect_no_new_table(&self, client: &Client) -> Result<(), Failure> {
        let schema = definitions_of_cluster(client).await?;
        let exists =
            |table: &&String| schema.iter().any(|object| object.is(ObjectKind::Table, table));
        let mut added = self.restore.tables.iter().filter(|table| !self.replaced.contains(table));
        match added.find(exists).filter(|_| self.restore.new_name.is_none()) {
            None => Ok(()),
            Some(table) => {
                let message = format!(
                    "nothing was restored, because another client has created table {table} meanwhile; to replace it, run the command again"
                );
                Err(Failure::new(Exit::Refused, message))
            }
        }
    }

    async fn new_orphans(&self, client: &Client) -> Result<NewOrphans, Failure> {
        if !self.checks_keys {
            return Ok(NewOrphans::default());
        }
        Box::pin(NewOrphans::find(client, &self.database, &self.restore.tables)).await
    }

    /// Whether the undo would bring back orphans, because the cluster has some now.
    async fn replaces_orphans(&self, client: &Client) -> bool {
        let has_key = |sql: &str| sql.to_ascii_uppercase().contains("REFERENCES");
        !self.replaced.is_empty()
            && self.restore.target_schema.iter().any(|object| has_key(&object.sql))
            && !count_orphans(client, &self.replaced).await.is_ok_and(|rows| rows.is_empty())
    }

    fn impact(&self) -> Result<RestoreImpact, Failure> {
        let _phase = Phase::begin("checking the schema");
        RestoreImpact::of(&self.restore, &self.database, self.is_extract)
            .map_err(|error| Failure::new(Exit::Invalid, format!("{}: {error}", self.source)))
    }
}

/// `restore plan --table`.
pub(super) async fn plan(context: &Context, from: &RestoreFrom) -> Result<(), Failure> {
    let source = RestoreSource::choose_for(context, from).await?;
    let client = context.client()?;
    let selection = select(context, &client, from, source).await?;
    let impact = selection.impact()?;
    let orphans = if impact.broken.is_empty() {
        selection.new_orphans(&context.without_default_timeout(&client)).await?
    } else {
        NewOrphans::default()
    };
    let Selection { source, arguments, restore, replaced, summary, .. } = selection;
    let RestoreImpact { differences, dependents, broken, unchecked, .. } = &impact;
    let mut lines = vec![format!("A restore would bring back {summary} from {source}")];
    lines.extend(schema_notes(&impact));
    lines.extend((!replaced.is_empty()).then(|| hint::diff_hint(context, &arguments, &replaced)));
    context.print(&Report {
        text: lines.join("\n") + "\n",
        data: json!({
            "source": source, "tables": restore.tables, "replaces": replaced,
            "differences": differences, "dependents": dependents, "broken": broken, "unchecked": unchecked,
            "orphans": Vec::from_iter(orphans.keys.iter().map(ToString::to_string)), "related_tables": orphans.related_tables,
        }),
        names: restore.tables,
    })?;
    refuse_breakage(&impact)?;
    orphans.refuse()
}

/// What the operator must know about the schema before agreeing.
fn schema_notes(impact: &RestoreImpact) -> Vec<String> {
    let mut notes: Vec<_> =
        impact.differences.iter().map(|it| format!("schema change: {it}")).collect();
    if !notes.is_empty() && !impact.dependents.is_empty() {
        notes.push(format!("dependent objects: {}", impact.dependents.join(", ")));
    }
    notes.extend(impact.unchecked.iter().map(|it| format!("check after the restore: {it}")));
    notes
}

fn refuse_breakage(impact: &RestoreImpact) -> Result<(), Failure> {
    if impact.broken.is_empty() {
        return Ok(());
    }
    let message = format!(
        "the restore would break {}. Nothing was changed\nRestore a copy with --as NAME, and take its rows with \
         INSERT … SELECT; or name the related tables with --table too",
        impact.broken.join(", ")
    );
    Err(Failure::new(Exit::Refused, message))
}

/// `restore run --table`.
pub(super) async fn restore(context: &Context, from: &RestoreFrom) -> Result<(), Failure> {
    let client = context.without_default_timeout(&context.client()?);
    let cluster = survey(&client).await?;
    let Some(leader) = cluster.leader() else {
        return Err(Failure::new(Exit::NotReady, "the cluster has no leader; see rqctl status"));
    };
    refuse_directories(&client).await?;
    let source = RestoreSource::choose_for(context, from).await?;
    source.confirm_shortfall(context)?;
    let selection = select(context, &client, from, source).await?;
    let Selection { source, restore, replaced, summary, .. } = &selection;
    let impact = selection.impact()?;
    // As warnings, these precede the prompt, and also reach a script that has given --confirm.
    schema_notes(&impact).iter().for_each(|note| warn(note));
    refuse_breakage(&impact)?;
    selection.new_orphans(&client).await?.refuse()?;
    let identity = ClusterIdentity::query(context, &client).await;
    let mut saved = replaced.clone();
    if !saved.is_empty() {
        saved.extend(restore.rebuilt_indexes());
    }
    // Only the whole schema can show the undo that an object was broken before.
    let mut undo_plan = if impact.replaces_broken_object {
        UndoPlan::new(context, &cluster)
    } else {
        Box::pin(UndoPlan::for_tables(context, &client, &cluster, &saved)).await
    };
    undo_plan.undo_flag = selection.replaces_orphans(&client).await.then_some("--fk=false");
    let danger = (!replaced.is_empty())
        .then(|| undo_plan.confirmation(context, identity.danger(&leader.node.id)))
        .transpose()?;
    let effect = if danger.is_some() {
        hint::say_before_confirmation(context, &selection.arguments, replaced);
        undo_plan.describe_with_writes(false)
    } else {
        "Writes wait meanwhile".to_owned()
    };
    let change =
        format!("This restores {summary} from {source} into {}. {effect}", identity.described());
    if !context.agree_connected(&change, danger.as_ref(), &undo_plan.requests(paths::LOAD)).await? {
        return Ok(());
    }
    interruption::set_remainder("nothing was changed");
    let saved: Vec<_> = saved.iter().map(String::as_str).collect();
    let kept = undo_plan.execute(context, &client, danger.as_ref(), &saved).await?;
    context.say(&format!("restoring {summary}; writes wait meanwhile"));

    // From here on, every report must include the undo.
    let _postponed = interruption::postpone();
    interruption::set_remainder("the tables may still be restored: wait, then check them");
    let sending = async {
        selection.expect_no_new_table(&client).await?;
        // Clients could write until now.
        selection.new_orphans(&client).await?.refuse()?;
        send(context, &client, &selection, kept.mark).await
    };
    let sent = unless_stopped(sending).await;
    let undo = kept.conclude(context, sent).await?;
    let spread = wait_for_replication(&client)
        .await
        .map_err(|failure| with_undo(failure, undo.as_deref()))?;
    let tables = restore.new_name.clone().map_or_else(|| restore.tables.clone(), |name| vec![name]);
    let violations = unless_stopped(check_foreign_keys(&client, &tables)).await;
    let violations = violations
        .inspect_err(|it| warn(&format!("foreign keys were not checked: {}", it.message)))
        .ok();
    let text = format!("restored {} {}", tables.join(", "), spread.words());
    let data = json!({ "source": source, "tables": tables, "foreign_key_violations": violations, "nodes": spread.have, "silent": spread.silent });
    match undo {
        Some(undo) => context.changed(&text, source, data, &undo),
        None => context.done(&text, source, data),
    }
}

async fn refuse_directories(client: &Client) -> Result<(), Failure> {
    if super::objects::stores_directories(client).await? {
        let message = "this cluster stores the directories of applications, which a table restore would damage; use rqctl app restore";
        return Err(Failure::new(Exit::Refused, message));
    }
    Ok(())
}

async fn select(
    context: &Context,
    client: &Client,
    from: &RestoreFrom,
    source: RestoreSource,
) -> Result<Selection, Failure> {
    if from.new_name.as_ref().is_some_and(|name| name.is_empty() || from.tables.len() > 1) {
        return Err(Failure::new(Exit::Usage, "--as requires a name, and exactly one --table"));
    }
    let source = source.open(context).await?;
    let arguments = source.arguments();
    let is_extract = matches!(&source, RestoreSource::Backup(input) if input.is_extract);
    let FetchedDatabase { name: source, directory, path: database, .. } =
        source.write_temporary(context).await?;
    let target_schema = definitions_of_cluster(client).await?;
    let exists = |name: &str| {
        target_schema.iter().any(|object| {
            object.kind != ObjectKind::Trigger && object.name.eq_ignore_ascii_case(name)
        })
    };
    if let Some(name) = from.new_name.as_ref().filter(|name| exists(name)) {
        return Err(Failure::new(
            Exit::Refused,
            format!("{name} already exists; choose another name for --as"),
        ));
    }
    let _phase = Phase::begin("counting the rows");
    let available = rq_sqlite::count_rows_of(&database, &from.tables)
        .map_err(|error| Failure::new(Exit::Invalid, format!("{source}: {error}")))?;
    require_tables(&source, &from.tables, &available)?;
    let mut tables = Vec::new();
    let mut replaced = Vec::new();
    let mut parts = Vec::new();
    for (name, rows) in available
        .into_iter()
        .filter(|(it, _)| from.tables.iter().any(|name| name.eq_ignore_ascii_case(it)))
    {
        let Some(rows) = rows else {
            let message = format!(
                "table {name} of {source} is damaged, or needs an extension; restore the whole database instead"
            );
            return Err(Failure::new(Exit::Invalid, message));
        };
        let effect = match &from.new_name {
            Some(new_name) => format!(", as {new_name}"),
            None if exists(&name) => {
                replaced.push(name.clone());
                ", replacing the current table".to_owned()
            }
            None => String::new(),
        };
        parts.push(format!("{name} ({}{effect})", counted(rows, "row")));
        tables.push(name);
    }
    let restore = TableRestore { tables, new_name: from.new_name.clone(), target_schema };
    Ok(Selection {
        source,
        arguments,
        database,
        is_extract,
        restore,
        replaced,
        summary: parts.join(", "),
        checks_keys: from.new_name.is_none() && context.foreign_keys(from.fk)? != Some(false),
        _scratch: directory,
    })
}

/// Fails unless the `source` has all `wanted` tables.
fn require_tables(source: &str, wanted: &[String], available: &[TableRows]) -> Result<(), Failure> {
    let names: Vec<_> = available.iter().map(|(name, _)| name.as_str()).collect();
    let is_missing = |table: &&String| !names.iter().any(|name| name.eq_ignore_ascii_case(table));
    let Some(missing) = wanted.iter().find(is_missing) else { return Ok(()) };
    let message = format!(
        "{source} has no table {missing}; if it was dropped, choose an earlier time with --at. Its tables: {}",
        names.join(", ")
    );
    Err(Failure::new(Exit::NotFound, message))
}

/// Streams the script. If reading fails, the script lacks its COMMIT, and the server rejects it.
async fn send(
    context: &Context,
    client: &Client,
    selection: &Selection,
    mark: Option<u64>,
) -> Result<(), Failure> {
    let (reader, mut writer) =
        io::pipe().map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    let restore = selection.restore.clone();
    let database = selection.database.clone();
    let writing = in_thread(move |_| restore.write_script(&database, &mut writer));
    let _phase = Phase::begin("the cluster is restoring the tables");
    let progress = Progress::begin("sending", None, context.progress());
    let (written, loaded) = tokio::join!(
        writing,
        client.load_unless_changed(
            Upload::stream(WithProgress { inner: reader, progress }, None),
            mark
        )
    );
    match written? {
        // The pipe breaks when the request fails.
        Ok(()) | Err(rq_sqlite::DumpError::Write(_)) => {}
        Err(error) => {
            return Err(Failure::new(
                Exit::Invalid,
                format!("{}: {error}. Nothing was changed", selection.source),
            ));
        }
    }
    let loaded = loaded.map_err(|error| match error {
        rq_client::Error::Refused { status: 409, message, .. } => {
            Failure::new(Exit::Refused, message)
        }
        error => error.into(),
    });
    loaded?.results.into_iter().try_for_each(|result| match result {
        StatementResult::Error { message, .. } => {
            // A table that was renamed keeps the names of its indexes and triggers.
            let advice = if is_name_taken(&message) {
                "\nDrop that object first, or restore the table under another name with --as"
            } else {
                ""
            };
            Err(Failure::new(Exit::Sql, format!("no table was restored: {message}{advice}")))
        }
        _ => Ok(()),
    })
}

/// The child, the parent and the number of orphans of each violated foreign key from or to these tables.
async fn count_orphans(client: &Client, tables: &[String]) -> Result<Vec<Vec<Cell>>, Failure> {
    let _phase = Phase::begin("checking the foreign keys");
    let names: Vec<_> = tables.iter().map(|name| quote_text(name)).collect();
    let restored = format!("COLLATE NOCASE IN ({})", names.join(", "));
    let sql = format!(
        "WITH related AS MATERIALIZED (
             SELECT DISTINCT name FROM sqlite_schema, pragma_foreign_key_list(name) AS reference
             WHERE type = 'table' AND (name {restored} OR reference.\"table\" {restored}))
         SELECT name, parent, count(*) FROM related, pragma_foreign_key_check(name)
         WHERE name {restored} OR parent {restored} GROUP BY 1, 2"
    );
    first_rows(client.query(&[Statement::new(sql)], &Params::default()).await?)
}

/// Warns about the foreign keys from and to these tables that do not hold, and returns them.
async fn check_foreign_keys(client: &Client, tables: &[String]) -> Result<Vec<Value>, Failure> {
    let mut violations = Vec::new();
    for row in count_orphans(client, tables).await? {
        if let [Cell::Text(table), Cell::Text(parent), Cell::Integer(rows)] = &row[..] {
            warn(&format!(
                "a foreign key to {parent} does not hold for {} of {table}; to list them: PRAGMA foreign_key_check({})",
                counted(rows, "row"),
                rq_sql::quote_identifier(table)
            ));
            violations.push(json!({ "table": table, "parent": parent, "rows": rows }));
        }
    }
    Ok(violations)
}
