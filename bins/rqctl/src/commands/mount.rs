//! `mount` and `app run`: the command lines of `rq-mount`.

use std::ffi::OsString;

use rq_admin::Context;
use rq_mount::{CommandOptions, ErrorKind, HostOptions, Options, PasswordSource};
use rq_terminal::{
    failure::{Exit, Failure},
    settings::Settings,
    terminal,
};

use crate::cli::{AppRun, Mount, Supervision};

/// `mount`. Returns the exit code of the command.
pub(super) async fn mount(context: &Context, args: Mount) -> Result<u8, Failure> {
    let settings = context.settings()?;
    let options = Options {
        connection: settings.options(context.limits())?,
        password_source: password_source(settings),
        directory: args.directory,
        name: args.name,
        cache: args.cache_dir,
        bind: args.bind,
        read_only: args.read_only,
        stale_reads: args.stale_reads,
        exclusive: args.exclusive.then_some(args.lease),
        owner: args.owner,
        mode: args.mode,
        allow_other: args.allow_other,
        command: command_options(context, args.command, args.run_as, args.supervision),
    };
    if context.global.dry_run {
        rq_mount::check(&options).await.map_err(failure)?;
        let change = format!("This mounts the database in {}", options.directory.display());
        return context.agree(&change, None, &[]).map(|_| 0);
    }
    rq_mount::run(options).await.map_err(failure)
}

/// `app run`. Returns the exit code of the command.
pub(super) async fn run_host(context: &Context, args: AppRun) -> Result<u8, Failure> {
    let settings = context.settings()?;
    let options = HostOptions {
        connection: settings.options(context.limits())?,
        password_source: password_source(settings),
        name: args.name,
        directory: args.directory,
        cache: args.cache_dir,
        lease: args.lease,
        allow_other: args.allow_other,
        command: command_options(context, args.command, args.run_as, args.supervision),
    };
    if context.global.dry_run {
        rq_mount::check_host(&options).await.map_err(failure)?;
        let change = format!(
            "This makes this machine a host of {}, in {}",
            options.name,
            options.directory.display()
        );
        return context.agree(&change, None, &[]).map(|_| 0);
    }
    Box::pin(rq_mount::run_host(options)).await.map_err(failure)
}

fn command_options(
    context: &Context,
    words: Vec<OsString>,
    run_as: Option<String>,
    supervision: Supervision,
) -> CommandOptions {
    let Supervision { health_command, health_grace, stop_command, stop_timeout } = supervision;
    CommandOptions {
        words,
        run_as,
        health_command,
        health_grace,
        stop_command,
        stop_timeout,
        inform: if context.global.quiet { |_| {} } else { terminal::say },
        warn: terminal::warn,
    }
}

/// Standard input and pipes can be read only once.
fn password_source(settings: Settings) -> Option<PasswordSource> {
    let file = settings
        .password_file
        .filter(|path| path.is_file() && path.to_str().is_some_and(|it| it != "-"));
    file.map(PasswordSource::File).or(settings.password_command.map(PasswordSource::Command))
}

pub(super) fn failure(error: rq_mount::Error) -> Failure {
    let exit = match error.kind {
        ErrorKind::Usage => Exit::Usage,
        ErrorKind::InUse => Exit::Locked,
        ErrorKind::Refused => Exit::Refused,
        ErrorKind::Unauthorized => Exit::Unauthorized,
        ErrorKind::Unreachable => Exit::Unreachable,
        ErrorKind::NotReady => Exit::NotReady,
        ErrorKind::Incompatible => Exit::Incompatible,
        ErrorKind::Damaged => Exit::Invalid,
        ErrorKind::Local => Exit::Failed,
    };
    Failure::new(exit, error.message)
}
