//! `restore plan`: shows what a restore would change.

use std::{collections::BTreeMap, path::Path};

use rq_api::{params::Params, results::Cell, status::friendly_bytes};
use rq_client::{Client, Statement};
use rq_command::{Context, survey::list_members};
use rq_sql::{
    schema::{ObjectChange, ObjectKind, SchemaObject, user_tables},
    tables::count_of,
};
use rq_sqlite::{TableRows, count_rows, list_definitions};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
    results,
    terminal::warn,
};
use rq_text::counted;
use serde_json::{Value, json};

use super::{
    hint::diff_hint, identity::ClusterIdentity, objects::definitions_of_cluster,
    source::RestoreSource,
};
use crate::{
    backup::{
        catalog::{self, BackupFile},
        input::{BackupInput, Coverage},
        inspector::Kind,
        integrity::{VerifiedBackup, examine},
        schema_check::warn_about_schema,
    },
    cli::RestoreFrom,
    commands::archive::{restore::ChosenPoint, tree_restore},
};

/// A table's row count in the backup and in the cluster. The outer `None` means that the table is missing, the inner
/// one that its rows cannot be counted.
type RowCounts = (Option<Option<u64>>, Option<Option<u64>>);

/// `restore plan`.
#[crate::boxed(?Send)]
pub async fn plan(context: &Context, from: &RestoreFrom) -> Result<(), Failure> {
    let from = &RestoreFrom { source: context.locate(&from.source), ..from.clone() };
    if Box::pin(tree_restore::run(context, from, true)).await?
        || super::conditions::is_skipped(context, from).await?
    {
        return Ok(());
    }
    if !from.tables.is_empty() {
        return super::tables::plan(context, from).await;
    }
    match RestoreSource::choose_for(context, from).await? {
        RestoreSource::Point(point) => plan_point(context, from, &point).await,
        RestoreSource::Backup(backup) => plan_backup(context, backup.file().await?).await,
    }
}

/// Verifies a backup, and warns about what its schema needs and the cluster lacks.
async fn examine_for(
    context: &Context,
    client: &Client,
    copy: &BackupFile,
) -> Result<VerifiedBackup, Failure> {
    let examined = examine(context, copy).await?;
    if examined.kind == Kind::Sqlite {
        warn_about_schema(
            client,
            BackupInput::examine(&examined.database.as_path().into(), None, || {
                context.identities()
            })?,
        )
        .await?;
    }
    Ok(examined)
}

/// Describes a restore point, and compares it with the cluster. An archive can be examined without
/// a cluster.
async fn plan_point(
    context: &Context,
    from: &RestoreFrom,
    point: &ChosenPoint,
) -> Result<(), Failure> {
    let mut report = point.plan().await?;
    if from.to.is_none() {
        let comparing = async {
            let target = Target::find(context).await?;
            report.text += &target.line();
            let (_scratch, database) = point.fetch(context).await?;
            target.compare(context, &point.name(), &database, &Coverage::Database).await
        };
        match Box::pin(comparing).await {
            Ok(comparison) => append(&mut report, &comparison),
            Err(failure) if failure.exit.is_signal() => return Err(failure),
            Err(failure) => {
                warn(&format!("the tables were not compared with a cluster: {}", failure.message));
            }
        }
    }
    report.text += &format!("\n{}\n", diff_hint(context, &point.arguments(), &[]));
    context.print(&report)
}

/// Compares a whole backup with the cluster.
async fn plan_backup(context: &Context, copy: BackupFile) -> Result<(), Failure> {
    let target = Target::find(context).await?;
    let examined = examine_for(context, &target.client, &copy).await?;
    let comparison = target
        .compare(context, &copy.path.to_string(), &examined.database, &examined.coverage)
        .await?;

    let (what, kind) = match examined.kind {
        Kind::Sqlite => ("SQLite file", "sqlite"),
        Kind::Sql => ("SQL dump", "sql"),
    };
    let time = catalog::whole_seconds(copy.time());
    let size = friendly_bytes(copy.bytes);
    let age = catalog::age(copy.time(), catalog::now());
    let mut report = Report {
        data: json!({ "source": copy.data(), "kind": kind }),
        names: comparison.report.names.clone(),
        text: format!(
            "{}: a {what} from {time}, {age} old, {size}, valid\n{}",
            copy.path,
            target.line()
        ),
    };
    append(&mut report, &comparison);
    if comparison.cluster_has_tables {
        report.text += &format!("\n{}\n", diff_hint(context, &[copy.path.to_string()], &[]));
    }
    context.print(&report)
}

/// Adds the text and the keys of a comparison to the description of its source.
fn append(report: &mut Report, comparison: &TableComparison) {
    report.text += &comparison.report.text;
    for (key, value) in comparison.report.data.as_object().into_iter().flatten() {
        report.data[key] = value.clone();
    }
}

/// The cluster whose database a restore would replace.
struct Target {
    client: Client,
    identity: ClusterIdentity,
    /// The leader's node ID.
    leader: String,
    members: usize,
}

/// The effect of a restore on the tables of a cluster.
struct TableComparison {
    report: Report,
    cluster_has_tables: bool,
}

impl Target {
    async fn find(context: &Context) -> Result<Self, Failure> {
        let client = context.client()?;
        let cluster = list_members(&client).await?;
        let Some(leader) = cluster.leader() else {
            return Err(Failure::new(
                Exit::NotReady,
                "the cluster has no leader; see rqctl status",
            ));
        };
        let identity = ClusterIdentity::query(context, &client).await;
        Ok(Self {
            client,
            identity,
            leader: leader.node.id.clone(),
            members: cluster.members.len(),
        })
    }

    /// The line of the plan that names the cluster.
    fn line(&self) -> String {
        format!("Target: {}\n", self.identity.described())
    }

    /// Compares the cluster with a SQLite file, which errors call `name`.
    async fn compare(
        &self,
        context: &Context,
        name: &str,
        database: &Path,
        coverage: &Coverage,
    ) -> Result<TableComparison, Failure> {
        let unreadable = |error| Failure::new(Exit::Invalid, format!("{name}: {error}"));
        let in_copy = count_rows(database).map_err(unreadable)?;
        let defined = list_definitions(database).map_err(unreadable)?;
        let client = context.without_default_timeout(&self.client);

        let there = definitions_of_cluster(&client).await?;
        let in_cluster = count_in_cluster(&client, user_tables(&there)).await?;
        let mut differing = ObjectChange::in_text(&there, &defined);
        differing.sort_by_key(|change| (change.object().kind.as_str(), &change.object().name));
        let mut tables = BTreeMap::<String, RowCounts>::new();
        for (name, rows) in in_copy {
            tables.entry(name).or_default().0 = Some(rows);
        }
        for (name, rows) in &in_cluster {
            tables.entry(name.clone()).or_default().1 = Some(*rows);
        }

        let effect =
            effect(coverage, self.members, in_cluster.len(), self.identity.name(&self.leader));
        let mut text = format!("{effect}\n");
        append_changes(&mut text, &tables, &differing);
        let definition = |change: &ObjectChange<'_>| {
            let SchemaObject { kind, name, .. } = change.object();
            let [cluster, copy] =
                [change.before, change.after].map(|side| side.map(|object| &object.sql));
            json!({ "type": kind.as_str(), "name": name, "in_copy": copy, "in_cluster": cluster })
        };
        let table = |(name, (copy, cluster)): (&String, &RowCounts)| {
            json!({ "name": name, "in_copy": copy.is_some(), "rows_in_copy": copy.flatten(),
                "in_cluster": cluster.is_some(), "rows_in_cluster": cluster.flatten() })
        };
        let data = json!({
            "confirm": self.leader,
            "host": self.identity.host,
            "profile": self.identity.profile,
            "cluster_id": self.identity.id,
            "effect": effect,
            "tables": tables.iter().map(table).collect::<Vec<Value>>(),
            "differing": differing.iter().map(definition).collect::<Vec<Value>>(),
        });
        let report = Report { data, names: tables.into_keys().collect(), text };
        Ok(TableComparison { report, cluster_has_tables: !in_cluster.is_empty() })
    }
}

/// Appends the tables of row counts and of changed definitions.
fn append_changes(
    text: &mut String,
    tables: &BTreeMap<String, RowCounts>,
    differing: &[ObjectChange<'_>],
) {
    let row = |(name, (copy, cluster)): (&String, &RowCounts)| {
        vec![name.clone(), shown(*copy), shown(*cluster), change(*copy, *cluster)]
    };
    if !tables.is_empty() {
        text.push('\n');
        text.push_str(&table(
            &["TABLE", "IN THE BACKUP", "IN THE CLUSTER", "EFFECT"],
            tables.iter().map(row),
        ));
    }
    let changed: Vec<_> = differing.iter().filter_map(changed).collect();
    if !changed.is_empty() {
        text.push('\n');
        text.push_str(&table(&["DEFINITION", "EFFECT"], changed));
    }
}

/// Describes in one sentence what `restore run` would do.
fn effect(coverage: &Coverage, nodes: usize, tables: usize, confirm: &str) -> String {
    let on = if nodes == 1 { "the only node".to_owned() } else { format!("all {nodes} nodes") };
    let confirm = rq_text::command_line(&[confirm]);
    match (coverage, tables) {
        (Coverage::Database, 0) => format!("A restore would fill the empty database on {on}"),
        (Coverage::Database, _) => format!(
            "A restore would replace the whole database on {on}. rqctl restore run asks for confirmation: --confirm={confirm}"
        ),
        (_, 0) => format!("A restore would run it on {on}, where the database is empty"),
        (Coverage::Tables(_), _) => "rqctl restore run would refuse it because it has only some tables; name those with --table".to_owned(),
        (Coverage::Unknown, _) => "rqctl restore run would refuse it because the database is not empty; rqctl load would run it anyway".to_owned(),
    }
}

fn shown(rows: Option<Option<u64>>) -> String {
    match rows {
        None => "-".to_owned(),
        Some(None) => "?".to_owned(),
        Some(Some(rows)) => rows.to_string(),
    }
}

fn change(copy: Option<Option<u64>>, cluster: Option<Option<u64>>) -> String {
    match (copy, cluster) {
        (None, _) => "gone".to_owned(),
        (_, None) => "new".to_owned(),
        (Some(Some(copy)), Some(Some(cluster))) if copy < cluster => {
            format!("loses {}", counted(cluster - copy, "row"))
        }
        (Some(Some(copy)), Some(Some(cluster))) if copy > cluster => {
            format!("gains {}", counted(copy - cluster, "row"))
        }
        (Some(Some(_)), Some(Some(_))) => "same row count".to_owned(),
        _ => "unknown".to_owned(),
    }
}

/// Describes the change to a definition. Added and removed tables are listed with their row counts instead.
fn changed(change: &ObjectChange<'_>) -> Option<Vec<String>> {
    let SchemaObject { kind, name, .. } = change.object();
    let effect = match (change.after, change.before) {
        (Some(_), Some(_)) => "changed",
        _ if *kind == ObjectKind::Table => return None,
        (Some(_), None) => "new",
        (None, _) => "gone",
    };
    Some(vec![format!("{kind} {name}"), effect.to_owned()])
}

/// Counts the rows of these tables of the cluster.
async fn count_in_cluster(client: &Client, names: Vec<String>) -> Result<Vec<TableRows>, Failure> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let statements: Vec<_> = names.iter().map(|name| Statement::new(count_of(name))).collect();
    let results = client.query(&statements, &Params::default()).await?.results.into_iter();
    let rows = results.map(|result| match results::rows(result).ok()?.first()?.first()? {
        Cell::Integer(count) => u64::try_from(*count).ok(),
        _ => None,
    });
    Ok(names.into_iter().zip(rows).collect())
}
