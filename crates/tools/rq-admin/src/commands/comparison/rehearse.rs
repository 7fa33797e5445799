//! `rehearse`: runs a migration on a temporary copy of the database, and reports what it would do to the cluster.

use std::{
    cell::Cell,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_api::{params::Params, results::StatementResult};
use rq_client::{Client, Statement};
use rq_sqlite::{Comparison, Damage, Difference};
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
    terminal::warn,
};
use serde_json::json;

use super::{migration_tool, report};
use crate::{
    Context,
    backup::{
        input::BackupInput,
        inspector::Kind,
        integrity::scratch,
        spool::in_thread,
        temporary_node::{TemporaryNode, find_program, find_rqd},
    },
    cli::Rehearse,
    cluster::survey,
    command_line,
    commands::{
        activity::format_seconds,
        backup::{load_into, save_unchecked},
        history::text::quantity,
        restore::{fetch::fetch_database, replace::send_script},
    },
    signals::{stopped, unless_stopped},
};

/// The pause between the empty writes that measure how long other writes wait.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

const INTERRUPTED: &str = "the copy was removed";

enum Migration {
    Script(Box<BackupInput>),
    Tool(Vec<String>),
    Shell(PathBuf),
}

/// What the rehearsal needs to know about the real cluster.
#[derive(Default)]
struct ClusterSetup {
    /// The flags of `rqd` that decide what a migration does.
    flags: Vec<String>,
    addresses: Vec<String>,
}

/// `rehearse`.
pub async fn run(context: &Context, args: &Rehearse) -> Result<(), Failure> {
    let migration = Migration::open(context, args).await?;
    let rqd = find_rqd(args.rqd.as_deref())?;
    if !context.agree("This runs the migration on a temporary copy of the database", None, &[])? {
        return Ok(());
    }
    let setup = ClusterSetup::query(context, args).await?;
    migration_tool::check_arguments(&args.command, &setup.addresses)?;
    let (_directory, before, source) =
        Box::pin(fetch_database(context, args.from.as_deref(), args.at.as_ref())).await?;
    let node = unless_stopped(start_copy(context, &rqd, &setup, &before), INTERRUPTED).await?;
    context.say_despite_quiet(&format!("rehearsing on a temporary copy of {source}"));
    let (outcome, wait) =
        with_longest_wait(&node.client, Box::pin(migration.run(context, &node, &setup.addresses)))
            .await;
    // A script that fails has changed nothing, but a tool may have stopped halfway.
    if outcome.as_ref().is_err_and(|failure| failure.exit != Exit::Sql || args.script.is_some()) {
        return outcome;
    }
    let directory = scratch()?;
    let after =
        Box::pin(save_unchecked(context, &node.client, directory.path().to_owned())).await?;
    drop(node);
    let comparing = in_thread(move |_| {
        let comparison = Comparison::open((&before, &source), (&after, "the copy"), &[])?;
        let difference = comparison.compare(None)?;
        comparison.damage(&difference).map(|damage| (difference, damage))
    });
    let (difference, damage) =
        unless_stopped(comparing, INTERRUPTED).await?.map_err(|error| report::failure(&error))?;
    context.print(&describe(&difference, &damage, wait))?;
    if difference.is_empty() && !args.command.is_empty() {
        warn(
            "the command has not changed the copy; check that it uses RQ_HOST or {url}, and not an address from its own files",
        );
    }
    outcome.and_then(|()| refuse_loss(&damage, &args.allow_loss))
}

impl Migration {
    async fn open(context: &Context, args: &Rehearse) -> Result<Self, Failure> {
        if let Some(path) = &args.script {
            let input = BackupInput::open(context, &context.locate(path)).await?;
            if input.kind != Kind::Sql {
                return Err(Failure::new(
                    Exit::Usage,
                    format!(
                        "{} is a database, not a script; to rehearse on a copy of it, use --from",
                        input.name
                    ),
                ));
            }
            return Ok(Self::Script(Box::new(input)));
        }
        if !args.command.is_empty() {
            return Ok(Self::Tool(args.command.clone()));
        }
        find_program("rqsh").map(Self::Shell).ok_or_else(|| Failure::new(Exit::NotFound, "rqsh is neither next to this program nor in PATH; name a script, or a command after --"))
    }

    async fn run(
        self,
        context: &Context,
        node: &TemporaryNode,
        addresses: &[String],
    ) -> Result<(), Failure> {
        match self {
            Self::Script(input) => {
                unless_stopped(send_script(context, &node.client, *input, None), INTERRUPTED).await
            }
            Self::Tool(words) => {
                unless_stopped(migration_tool::run(context, &words, node, addresses), INTERRUPTED)
                    .await
            }
            Self::Shell(program) => {
                // Ctrl-C belongs to the shell, where it cancels a statement.
                let terminated = async { while stopped().await.exit == Exit::Interrupted {} };
                let words = [program.display().to_string()];
                tokio::select! {
                    result = migration_tool::run(context, &words, node, addresses) => result,
                    () = terminated => Err(Failure::new(Exit::Terminated, INTERRUPTED)),
                }
            }
        }
    }
}

impl ClusterSetup {
    async fn query(context: &Context, args: &Rehearse) -> Result<Self, Failure> {
        let client = context.client()?;
        let mut setup = Self::default();
        setup
            .flags
            .extend(args.extensions_path.iter().map(|paths| format!("-extensions-path={paths}")));
        client.hosts().iter().for_each(|host| setup.add_address(&host.to_string()));
        let cluster = match survey(&client).await {
            Err(failure) if failure.exit == Exit::Unreachable && args.from.is_some() => {
                warn(
                    "no cluster is reachable, so the copy has the default limits, and enforces foreign keys only with --fk",
                );
                setup.flags.push(format!("-fk={}", args.fk));
                return Ok(setup);
            }
            cluster => cluster?,
        };
        cluster.members.iter().for_each(|member| setup.add_address(member.api_url()));
        let status = match cluster.leader().and_then(|leader| leader.state.as_ref().ok()) {
            Some(state) => state.document.clone(),
            None => json!(client.status().await?),
        };
        setup.flags.push(format!(
            "-fk={}",
            args.fk || status["store"]["db_conf"]["fk_constraints"] == true
        ));
        let limits = status["setup"]["limits"].as_object();
        if limits.is_none() {
            warn(
                "the cluster's version does not report its limits, so the copy has the default ones",
            );
        }
        for (name, value) in limits.into_iter().flatten() {
            setup.flags.push(format!(
                "-limit-{name}={}",
                value.as_str().map_or_else(|| value.to_string(), str::to_owned)
            ));
        }
        if args.extensions_path.is_none() && status["extensions"]["names"][0].is_string() {
            warn("the cluster has extensions; give them to the copy with --extensions-path");
        }
        Ok(setup)
    }

    fn add_address(&mut self, url: &str) {
        let authority = url.rsplit("://").next().and_then(|rest| rest.split('/').next());
        self.addresses
            .extend(authority.filter(|authority| !authority.is_empty()).map(str::to_owned));
    }
}

async fn start_copy(
    context: &Context,
    rqd: &Path,
    setup: &ClusterSetup,
    database: &Path,
) -> Result<TemporaryNode, Failure> {
    let input = BackupInput::examine(database, None, &context.identities()?)?;
    if input.stores_directories {
        return Err(Failure::new(
            Exit::Refused,
            "this database stores the directories of applications; export one with rqctl app export, and name its SQLite file with --from",
        ));
    }
    let node =
        TemporaryNode::start(rqd, &setup.flags.iter().map(String::as_str).collect::<Vec<_>>())
            .await?;
    load_into(context, &node.client, input).await.map(|()| node)
}

/// Sends empty writes during `work`, and returns the longest time for which none succeeded. They also make the limits on
/// the write lock apply, as the traffic of the real cluster would.
async fn with_longest_wait<T>(client: &Client, work: impl Future<Output = T>) -> (T, Duration) {
    let (waiting_since, longest) = (Cell::new(None), Cell::new(Duration::ZERO));
    let end_wait = || {
        if let Some(since) = waiting_since.take() {
            longest.set(longest.get().max(Instant::elapsed(&since)));
        }
    };
    let probing = async {
        loop {
            waiting_since.set(waiting_since.get().or(Some(Instant::now())));
            let response = client.execute(&[Statement::new("SELECT 1")], &Params::default()).await;
            if response.is_ok_and(|response| {
                !matches!(response.results[..], [StatementResult::Error { .. }])
            }) {
                end_wait();
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    };
    let result = tokio::select! {
        result = work => result,
        never = probing => never,
    };
    end_wait();
    (result, longest.get())
}

fn describe(difference: &Difference, damage: &Damage, wait: Duration) -> Report {
    let mut lines: Vec<_> = damage
        .renamed
        .iter()
        .map(|(old, new)| format!("The rows of {old} are now in {new}"))
        .collect();
    lines.extend(
        damage
            .lost_rows
            .iter()
            .map(|(table, rows)| format!("{table} lost {}", quantity(*rows, "row"))),
    );
    lines.extend(damage.lost_rows.is_empty().then(|| "No rows were lost".to_owned()));
    lines.extend(damage.cleared_references.iter().map(|(column, rows)| {
        format!("The foreign key {column} became NULL in {}", quantity(*rows, "row"))
    }));
    let mut violations = Vec::new();
    for rq_sqlite::Violation { table, parent, rows } in &damage.violations {
        lines.push(format!(
            "New violations of a foreign key: {} of {table} without a parent in {parent}",
            quantity(*rows, "row")
        ));
        violations.push(json!({ "table": table, "parent": parent, "rows": rows }));
    }
    lines.extend(
        damage
            .invalid_keys
            .iter()
            .map(|message| format!("A foreign key has become invalid: {message}")),
    );
    lines.push(format!(
        "Other writes would have waited up to {}",
        format_seconds(wait.as_secs_f64())
    ));
    let mut report = report::summary(difference);
    report.text += &format!("\n{}\n", lines.join("\n"));
    report.data["lost_rows"] = json!(damage.lost_rows);
    report.data["cleared_references"] = json!(damage.cleared_references);
    report.data["renamed"] = json!(damage.renamed);
    report.data["foreign_key_violations"] = json!(violations);
    report.data["invalid_foreign_keys"] = json!(damage.invalid_keys);
    report.data["wait_seconds"] = json!(wait.as_secs_f64());
    report
}

fn refuse_loss(damage: &Damage, allowed: &[String]) -> Result<(), Failure> {
    let mut tables: Vec<_> = damage.lost_rows.keys().map(String::as_str).collect();
    tables.retain(|table| !allowed.iter().any(|name| name.eq_ignore_ascii_case(table)));
    if tables.is_empty() {
        return Ok(());
    }
    let flags: Vec<_> = tables.iter().flat_map(|table| ["--allow-loss", table]).collect();
    Err(Failure::new(
        Exit::Invalid,
        format!(
            "the migration loses rows of {}; if that is intended, add {}",
            tables.join(", "),
            command_line(&flags)
        ),
    ))
}
