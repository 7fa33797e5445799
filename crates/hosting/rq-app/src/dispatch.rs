//! Dispatches the subcommands of `app`.

use rq_command::Context;
use rq_terminal::failure::Failure;

use crate::{cli::App, data};
#[cfg(target_os = "linux")]
use crate::{lease, mount, service};

/// Runs a subcommand of `app`, and returns its exit code.
///
/// # Errors
/// The command failed.
pub async fn run(context: &Context, command: App) -> Result<u8, Failure> {
    let result = match command {
        App::Data(command) => data::run(context, &command).await,
        App::List { name } => data::list::run(context, name.as_deref()).await,
        #[cfg(target_os = "linux")]
        App::Run(args) => return mount::run_host(context, args).await,
        #[cfg(target_os = "linux")]
        App::Handover { app, to } => {
            lease::hand_over(context, app.name.as_deref(), to.as_deref()).await
        }
        #[cfg(target_os = "linux")]
        App::Exec(args) => return mount::exec(context, args).await,
        #[cfg(target_os = "linux")]
        App::Restart(app) => lease::restart(context, app.name.as_deref()).await,
        #[cfg(target_os = "linux")]
        App::Enable(args) => service::enable(context, args).await,
        #[cfg(target_os = "linux")]
        App::Disable { name } => service::disable(context, &name).await,
        #[cfg(target_os = "linux")]
        App::Stop(app) => lease::stop(context, app.name.as_deref()).await,
        #[cfg(target_os = "linux")]
        App::Start { app, accept_loss } => {
            lease::start(context, app.name.as_deref(), accept_loss).await
        }
        #[cfg(target_os = "linux")]
        App::Forget(app) => lease::forget(context, app.name.as_deref()).await,
        #[cfg(not(target_os = "linux"))]
        _ => {
            Err(Failure::new(rq_terminal::failure::Exit::Incompatible, "this command needs Linux"))
        }
    };
    result.map(|()| 0)
}
