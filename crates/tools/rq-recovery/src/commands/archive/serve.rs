//! `archive serve`: runs a read-only node that serves a restore point directly from the archive.

use std::{env, net::TcpListener, path::PathBuf};

use rq_client::Credentials;
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::stopped,
    report::Format,
    settings::read_password,
};
use rq_text::command_line;
use serde_json::json;

use super::{
    store::{list, with},
    target,
};
use crate::{
    backup::temporary_node::{TemporaryNode, find_rqd, random_word},
    cli::ArchiveServe,
};

/// The node's user, unless the caller names another.
const DEFAULT_USER: &str = "reader";

/// The credentials that the node requires.
struct Login {
    credentials: Credentials,
    /// Whether the caller has not supplied the password.
    is_random: bool,
    password_file: Option<PathBuf>,
}

impl Login {
    /// Takes the credentials from the flags or the environment. A profile's are those of a cluster.
    fn choose(context: &Context) -> Result<Self, Failure> {
        let flags = &context.global.settings;
        let variable = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
        let user = flags.user.clone().or_else(|| variable("RQ_USER"));
        let password_file =
            flags.password_file.clone().or_else(|| variable("RQ_PASSWORD_FILE").map(PathBuf::from));
        let supplied = match &password_file {
            Some(path) => Some(read_password(path)?),
            None => variable("RQ_PASSWORD"),
        };
        if supplied.as_ref().is_some_and(String::is_empty) {
            return Err(Failure::new(Exit::Usage, "the password file has no password"));
        }
        let is_random = supplied.is_none();
        let credentials = Credentials {
            user: user.unwrap_or_else(|| DEFAULT_USER.to_owned()),
            password: supplied.map_or_else(random_word, Ok)?,
        };
        Ok(Self { credentials, is_random, password_file })
    }

    /// The command that connects. Other users could see a password among its arguments.
    fn command(&self, address: &str) -> String {
        let Credentials { user, password } = &self.credentials;
        let file = self.password_file.as_ref().map(|path| path.display().to_string());
        let mut words = vec!["rqsh", "--host", address, "--user", user];
        words.extend(file.iter().flat_map(|file| ["--password-file", file]));
        let command = command_line(&words);
        if self.is_random { format!("RQ_PASSWORD={password} {command}") } else { command }
    }
}

/// `archive serve`.
pub(super) async fn serve(context: &Context, args: &ArchiveServe) -> Result<(), Failure> {
    let (rqd, catalog) = (find_rqd(args.rqd.as_deref())?, list(context, &args.archive).await?);
    let at = target::resolve(&catalog, &args.at).await?;
    let plan = with(&catalog, move |catalog| {
        let plan = catalog.plan(at)?;
        catalog.check_keys(&plan).map(|()| plan)
    })
    .await?;
    plan.warning().inspect(|warning| rq_terminal::terminal::warn(warning));
    let point = plan.point;
    // Check that the port is free, or another process listening there would be mistaken for the node.
    let address = TcpListener::bind(args.listen).and_then(|listener| listener.local_addr());
    let address = address
        .map_err(|error| {
            Failure::new(
                Exit::Failed,
                format!("{}: {error}; choose another address with --listen", args.listen),
            )
        })?
        .to_string();
    if !context.agree(&format!("This serves {point} at {address}"), None, &[])? {
        return Ok(());
    }
    let (url, txid) = (catalog.archive.to_string(), format!("tx{}", point.txid));
    let identity = context.identity_file().unwrap_or_default().display().to_string();
    let mut flags = vec!["-follow-archive", &url, "-archive-at", &txid];
    if !identity.is_empty() {
        flags.extend(["-identity", &identity]);
    }
    let login = Login::choose(context)?;
    let reader = login.credentials.clone();
    let mut node = TemporaryNode::start_for_readers(&rqd, &address, reader, &flags).await?;
    let text =
        format!("Serving {point}. Connect with: {}\nPress Ctrl-C to stop", login.command(&address));
    let mut data = json!({ "address": address, "point": point, "user": login.credentials.user });
    if login.is_random {
        data["password"] = json!(login.credentials.password);
    }
    let serving = async {
        // Without its password, the node is of no use.
        if login.is_random && (context.global.quiet || context.global.output != Format::Table) {
            context.say_despite_quiet(&text);
        }
        context.done(&text, &address, data)?;
        Err(node.relay_log(&rqd).await)
    };
    tokio::select! {
        // Catch the signal before telling the user to press Ctrl-C.
        biased;
        _ = stopped() => Ok(()),
        ended = serving => ended,
    }
}
