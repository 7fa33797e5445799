//! `mount`, `app run` and `app exec`: the command lines of `rq-mount` and `rq-directory-host`.

use std::ffi::OsString;

use rq_command::Context;
use rq_directory_host::HostOptions;
use rq_mount::Options;
use rq_supervisor::{CommandOptions, ErrorKind, PasswordSource};
use rq_terminal::{
    failure::{Exit, Failure},
    settings::Settings,
    terminal,
};

use crate::cli::{AppExec, AppRun, Mount, Supervision};

/// `mount`. Returns the exit code of the command.
pub async fn mount(context: &Context, args: Mount) -> Result<u8, Failure> {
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

/// Converts the arguments of `app run`.
pub(super) fn host_options(context: &Context, args: AppRun) -> Result<HostOptions, Failure> {
    let settings = context.settings()?;
    let mut command = command_options(context, args.command, args.run_as, args.supervision);
    if args.compose {
        command.stop_timeout.get_or_insert(rq_compose::host::STOP_TIMEOUT);
    }
    Ok(HostOptions {
        is_compose: args.compose,
        connection: settings.options(context.limits())?,
        password_source: password_source(settings),
        command: CommandOptions { application: Some(args.name.clone()), ..command },
        name: args.name,
        directory: args.directory,
        cache: args.cache_dir,
        lease: args.lease,
        allow_other: args.allow_other,
    })
}

/// `app exec`. Returns the exit code of the command.
pub(super) async fn exec(context: &Context, args: AppExec) -> Result<u8, Failure> {
    let AppExec { name, directory, command, lease, run_as, cache_dir, allow_other } = args;
    let supervision = Supervision::default();
    let args = AppRun {
        name,
        directory,
        command,
        compose: false,
        lease,
        run_as,
        cache_dir,
        allow_other,
        supervision,
    };
    let mut options = host_options(context, args)?;
    options.command.is_maintenance = true;
    let change = format!("This runs the command on the files of {}", options.name);
    run_or_check(context, options, &change).await
}

/// `app run`. Returns the exit code of the command.
pub(super) async fn run_host(context: &Context, args: AppRun) -> Result<u8, Failure> {
    let change =
        format!("This makes this machine a host of {}, in {}", args.name, args.directory.display());
    run_or_check(context, host_options(context, args)?, &change).await
}

async fn run_or_check(
    context: &Context,
    options: HostOptions,
    change: &str,
) -> Result<u8, Failure> {
    if context.global.dry_run {
        rq_directory_host::check_host(&options).await.map_err(failure)?;
        return context.agree(change, None, &[]).map(|_| 0);
    }
    Box::pin(rq_directory_host::run_host(options)).await.map_err(failure)
}

fn command_options(
    context: &Context,
    words: Vec<OsString>,
    run_as: Option<String>,
    supervision: Supervision,
) -> CommandOptions {
    let Supervision {
        health_command,
        health_grace,
        stop_command,
        stop_timeout,
        address,
        takeover_command,
        restart_on,
    } = supervision;
    CommandOptions {
        words,
        run_as,
        health_command,
        health_grace,
        stop_command,
        stop_timeout,
        application: None,
        takeover_command,
        restart_codes: restart_on,
        addresses: address,
        fence: None,
        is_maintenance: false,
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

pub(super) fn failure(error: rq_supervisor::Error) -> Failure {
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
