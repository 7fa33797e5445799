//! `top`: a live screen of the cluster's activity. This module does the I/O, `state` handles samples and keys, and
//! `screen` draws.

mod screen;
mod state;

use std::{
    io::{self, IsTerminal as _},
    thread,
    time::Duration,
};

use ratatui::{
    DefaultTerminal,
    crossterm::event::{self, Event},
};
use rq_admin::commands::activity::{sample::Sample, statements};
use rq_client::Client;
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    report::Format,
    terminal,
};
use tokio::{
    sync::mpsc,
    task::{JoinSet, LocalSet},
    time::sleep,
};

use self::state::{Action, State, Update};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// `top`. With `once`, prints one screen as plain text.
pub(super) async fn run(context: &Context, once: bool) -> Result<(), Failure> {
    let has_terminal = io::stdin().is_terminal() && io::stdout().is_terminal();
    if context.global.output != Format::Table || !(once || has_terminal) {
        return Err(Failure::new(
            Exit::Usage,
            "top needs a terminal, or --once for plain text; in scripts, use rqctl query stats and rqctl query list",
        ));
    }
    let client = context.client()?.with_trace(None);
    let mut state = State::new(Sample::take(&client).await?, !context.global.dry_run);
    if once {
        sleep(SAMPLE_INTERVAL).await;
        state.update(Update::Sample(Box::new(Sample::take(&client).await?)));
        terminal::print(screen::as_text(&state).as_bytes())?;
        return state.sample.statements_error.map_or(Ok(()), Err);
    }
    let showing = async {
        let shown = async { show(&mut ratatui::try_init()?, &client, state).await }.await;
        shown.map_err(|error| {
            Failure::new(Exit::Failed, format!("cannot use the terminal: {error}"))
        })
    };
    interruption::set_remainder("top has ended");
    let result = LocalSet::new().run_until(unless_stopped(Box::pin(showing))).await;
    // The terminal may be gone.
    drop(ratatui::try_restore());
    result
}

/// Requests run as tasks, so that keys work while a node does not respond.
async fn show(terminal: &mut DefaultTerminal, client: &Client, mut state: State) -> io::Result<()> {
    let (sender, mut events) = mpsc::channel(16);
    thread::spawn(move || while sender.blocking_send(event::read()).is_ok() {});
    let mut requests = JoinSet::new();
    requests.spawn_local(next_sample(client, &state.sample));
    loop {
        terminal.draw(|frame| screen::draw(&state, frame.buffer_mut()))?;
        let event = tokio::select! {
            Some(event) = events.recv() => event?,
            // The age of an outdated sample keeps counting.
            () = sleep(SAMPLE_INTERVAL) => continue,
            Some(update) = requests.join_next() => {
                let update = update?;
                if matches!(update, Update::Sample(_) | Update::Unreachable(_)) {
                    requests.spawn_local(next_sample(client, &state.sample));
                }
                state.update(update);
                continue;
            }
        };
        let Event::Key(key) = event else { continue };
        match state.press(key) {
            None => {}
            Some(Action::Quit) => return Ok(()),
            Some(Action::Explain(sql)) => {
                let client = state.sample.client.clone();
                requests.spawn_local(async move {
                    Update::Plan { plan: statements::plan(&client, &sql).await, sql }
                });
            }
            Some(Action::Cancel(operation)) => {
                requests.spawn_local(async move {
                    Update::Notice(match operation.cancel().await {
                        Ok(()) => format!("Cancelled {}", operation.name),
                        Err(failure) => format!("Not cancelled: {}", failure.message),
                    })
                });
            }
        }
    }
}

/// Takes a sample after the interval. If the configured hosts fail or are slow, it also asks the members that were last seen.
fn next_sample(client: &Client, last: &Sample) -> impl Future<Output = Update> + use<> {
    let hosts =
        last.cluster.members.iter().filter_map(|member| member.api_url().parse().ok()).collect();
    let client = client.clone();
    async move {
        sleep(SAMPLE_INTERVAL).await;
        let mut reason = String::new();
        let configured =
            async { Sample::take(&client).await.map_err(|failure| reason = failure.message) };
        let members = async {
            sleep(SAMPLE_INTERVAL).await;
            Sample::take(&client.for_members(hosts)?).await
        };
        let sample = tokio::select! {
            Ok(sample) = configured => Some(Box::new(sample)),
            Ok(sample) = members => Some(Box::new(sample)),
            else => None,
        };
        sample.map_or(Update::Unreachable(reason), Update::Sample)
    }
}
