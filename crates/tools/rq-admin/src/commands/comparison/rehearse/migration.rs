//! The forms in which a migration is given, and how each runs on the copy.

use std::{
    fs::File,
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    process::Stdio,
};

use rq_command::{Context, blocking::in_thread, files::unreadable};
use rq_recovery::backup::{
    input::BackupInput,
    inspector::Kind,
    integrity::scratch_error,
    temporary_node::{TemporaryNode, find_program},
};
use rq_rows::migration::Refusal;
use rq_terminal::{
    failure::{Exit, Failure},
    signals::{self, Action, Signal},
    terminal::warn,
};

use super::{
    confinement, migration_tool,
    piped::{PipedScript, STANDARD_INPUT},
    script::SavedScript,
    setup::ClusterSetup,
};
use crate::cli::Rehearse;

pub(super) enum Migration {
    /// Scripts, each of which runs as under `load`.
    Scripts(Vec<SavedScript>),
    /// The command line of a migration tool.
    Tool(Vec<String>),
    /// The shell, with its input unless that is a terminal.
    Shell(PathBuf, Option<PipedScript>),
}

impl Migration {
    /// Returns the migration. If the migration is a piped script with queries, also returns the
    /// shell that prints their results, which must run on a copy of its own.
    pub(super) async fn open(
        context: &Context,
        args: &Rehearse,
    ) -> Result<(Self, Option<Self>), Failure> {
        if !args.command.is_empty() {
            return Ok((Self::Tool(args.command.clone()), None));
        }
        if !args.scripts.is_empty() {
            let mut inputs = Vec::new();
            for path in &args.scripts {
                inputs.push(BackupInput::open(context, &context.locate(path)).await?);
            }
            return Ok((Self::scripts(context, inputs).await?, None));
        }
        if io::stdin().is_terminal() || context.global.dry_run {
            return Ok((Self::shell(None)?, None));
        }
        let reading = in_thread(|_| PipedScript::read());
        let script = reading.await?.map_err(|error| match error.kind() {
            _ if Refusal::of(&error).is_some() => {
                Failure::new(Exit::Invalid, format!("{error}. Nothing was run"))
            }
            io::ErrorKind::InvalidData => {
                Failure::new(Exit::Invalid, format!("{STANDARD_INPUT}: {error}"))
            }
            _ => unreadable(STANDARD_INPUT, &error),
        })?;
        if !script.can_be_loaded() {
            if !script.commands.is_empty() {
                warn(
                    "this script has dot commands, so it runs in rqsh; apply it with rqsh too, because rqctl load may have another effect",
                );
            }
            return Ok((Self::shell(Some(script))?, None));
        }
        // Only the original text has the comments that tell how a tool would run it.
        let keeps_comments = !script.reads_files && !script.notices.is_empty();
        let path = if keeps_comments { script.original() } else { script.sql() };
        let input = BackupInput::examine(&path.as_path().into(), None, || context.identities())
            .map_err(|failure| {
                let message = failure.message.replace(&*path.to_string_lossy(), STANDARD_INPUT);
                Failure { message, ..failure }
            })?;
        if script.reads_files && !script.notices.is_empty() {
            for notice in &script.notices {
                context.say_despite_quiet(notice);
            }
            warn(
                "a migration tool may have another effect; to rehearse that too, name its file as an argument",
            );
        }
        let migration =
            Self::scripts(context, vec![BackupInput { name: STANDARD_INPUT.to_owned(), ..input }])
                .await?;
        let queries = if script.has_queries { Some(Self::shell(Some(script))?) } else { None };
        Ok((migration, queries))
    }

    async fn scripts(context: &Context, inputs: Vec<BackupInput>) -> Result<Self, Failure> {
        if let Some(BackupInput { name, .. }) = inputs.iter().find(|input| input.kind != Kind::Sql)
        {
            let message = format!(
                "{name} is a database, not a script; to rehearse on a copy of it, use --from"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let mut scripts = Vec::new();
        for input in inputs {
            scripts.push(SavedScript::save(context, input).await?);
        }
        Ok(Self::Scripts(scripts))
    }

    /// The scripts, if one of them is the file of a migration tool.
    pub(super) fn scripts_of_tool(&self) -> Option<&[SavedScript]> {
        match self {
            Self::Scripts(scripts) if scripts.iter().any(SavedScript::is_file_of_tool) => {
                Some(scripts)
            }
            _ => None,
        }
    }

    fn shell(script: Option<PipedScript>) -> Result<Self, Failure> {
        let message = "rqsh is neither next to this program nor in PATH; name a script, or a command after --";
        let program = find_program("rqsh").ok_or_else(|| Failure::new(Exit::NotFound, message))?;
        Ok(Self::Shell(program, script))
    }

    /// Refuses a migration that evidently leads to the real cluster.
    pub(super) fn check_target(&self, setup: &ClusterSetup) -> Result<(), Failure> {
        match self {
            Self::Tool(words) => {
                migration_tool::check_command(words, &setup.addresses)?;
                confinement::check(setup, words)
            }
            Self::Shell(_, Some(script)) => {
                migration_tool::check_dot_commands(&script.commands, &setup.addresses)
            }
            Self::Scripts(_) | Self::Shell(_, None) => Ok(()),
        }
    }

    pub(super) async fn run(
        &self,
        context: &Context,
        node: &TemporaryNode,
        setup: &ClusterSetup,
        open_marker: Option<&Path>,
    ) -> Result<(), Failure> {
        match self {
            Self::Scripts(scripts) => {
                for script in scripts {
                    script.load(context, &node.client, setup.fk).await?;
                }
                Ok(())
            }
            Self::Tool(words) => {
                migration_tool::run(context, words, Stdio::inherit(), node, setup, open_marker)
                    .await
            }
            Self::Shell(program, script) => {
                let input = match script {
                    Some(script) => {
                        File::open(script.original()).map_err(|error| scratch_error(&error))?.into()
                    }
                    None => Stdio::inherit(),
                };
                // At the prompt, Ctrl-C belongs to the shell, where it cancels a statement.
                if script.is_none() {
                    signals::set_action(Signal::Interrupt, Action::Ignore);
                }
                let words = [program.display().to_string()];
                let result = migration_tool::run(context, &words, input, node, setup, None).await;
                signals::set_action(Signal::Interrupt, Action::Cancel);
                result
            }
        }
    }
}
