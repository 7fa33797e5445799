//! `api`: sends any request and streams the response, or prints the equivalent curl command.

use std::{
    fs::File,
    io::{self, IsTerminal as _},
    time::Duration,
};

use rq_client::{Effect, Method, Request, Upload};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{StandardInput, print, printable},
};
use rq_text::command_line;

use crate::cli;

/// How long a response may take if the request waits for the archive.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(3600);

/// The content type of all request bodies. Loads ignore it and detect the format from the first bytes.
const JSON: &str = "application/json";

/// `api`.
pub(super) async fn run(context: &Context, args: &cli::Api) -> Result<(), Failure> {
    let method: Method = args.method.to_uppercase().parse().map_err(|_| {
        Failure::new(
            Exit::Usage,
            format!("{:?} is not an HTTP method; use GET, POST or DELETE", args.method),
        )
    })?;
    if args.show_curl {
        return print(format!("{}\n", curl(context, &method, args)?).as_bytes());
    }
    let filter = args.jq.as_deref().map(crate::jq::Filter::new).transpose()?;
    let reads = matches!(method, Method::GET | Method::HEAD | Method::OPTIONS)
        || args.path.trim_start_matches('/').starts_with("db/query");
    let line = format!("{method} {}", args.path);
    if !reads && !context.agree("This sends a request that may make changes", None, &[line])? {
        return Ok(());
    }
    let request = Request {
        method,
        body: body(args.data.as_deref())?,
        content_type: args.data.as_ref().map(|_| JSON.to_owned()),
        effect: if reads { Effect::Read } else { Effect::Write },
        ..Request::get(&args.path)
    };
    let mut client = context.client()?.with_total_limit(context.global.timeout);
    // The node is silent while a write waits to be archived, and ends that wait itself.
    if args.path.split(['?', '&']).skip(1).any(|it| it.starts_with("archived=")) {
        client = client.with_silence_limit(ARCHIVE_WAIT_MAX);
    }
    client.prefer_ready_host().await;
    let mut response = client.send(request).await?.accept().await?;
    let is_terminal = io::stdout().is_terminal();
    let show = |bytes: &[u8]| {
        if is_terminal {
            print(printable(&String::from_utf8_lossy(bytes)).as_bytes())
        } else {
            print(bytes)
        }
    };
    if let Some(filter) = filter {
        return show_filtered(response, &filter, show).await.map_err(|failure| {
            let sent = if reads { "" } else { "; the node accepted the request" };
            Failure { message: format!("{}{sent}", failure.message), ..failure }
        });
    }
    while let Some(chunk) = response.chunk().await? {
        show(&chunk)?;
    }
    if is_terminal { print(b"\n") } else { Ok(()) }
}

/// Prints the response through a jq filter. JSON lines are filtered as they arrive, because the stream may never end.
async fn show_filtered(
    mut response: rq_client::Response,
    filter: &crate::jq::Filter,
    show: impl Fn(&[u8]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let kind = response.headers().get("content-type");
    if !kind.is_some_and(|kind| kind.as_bytes().starts_with(rq_api::bodies::LINES.as_bytes())) {
        return filter.run(&response.bytes().await?, show);
    }
    let mut rest = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        let whole = chunk.iter().rposition(|byte| *byte == b'\n').map(|at| rest.len() + at + 1);
        rest.extend_from_slice(&chunk);
        filter.run(rest.drain(..whole.unwrap_or(0)).as_slice(), &show)?;
    }
    filter.run(&rest, show)
}

fn body(data: Option<&str>) -> Result<Upload, Failure> {
    let Some(data) = data else { return Ok(Upload::empty()) };
    match data.strip_prefix('@') {
        None => Ok(data.to_owned().into()),
        Some("-") => Ok(Upload::stream(StandardInput::open(), None)),
        Some(path) => {
            let file = File::open(path);
            let file =
                file.map_err(|error| Failure::new(Exit::Usage, format!("{path}: {error}")))?;
            let length = file.metadata().ok().filter(|data| data.is_file()).map(|data| data.len());
            Ok(Upload::stream(file, length))
        }
    }
}

/// Formats a request to the first host as a curl command. curl prompts for the password.
fn curl(context: &Context, method: &Method, args: &cli::Api) -> Result<String, Failure> {
    let settings = context.settings()?;
    if settings.server_name.is_some() {
        let message =
            "curl has no equivalent of --server-name: use a host name that matches the certificate";
        return Err(Failure::new(Exit::Usage, message));
    }
    let (host, credentials) = settings.address(settings.first_host())?;
    let is_unchecked = settings.verification_disabled_by().is_some();
    let mut words = vec!["curl".to_owned()];
    let mut add = |flag: &str, value: Option<String>| {
        words.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
    };
    let file = |path: Option<std::path::PathBuf>| path.map(|path| path.display().to_string());
    add("--request", (*method != Method::GET).then(|| method.to_string()));
    add("--user", settings.user.or(credentials.map(|credentials| credentials.user)));
    add("--cacert", file(settings.ca));
    add("--cert", file(settings.cert));
    add("--key", file(settings.key));
    add("--header", args.data.as_ref().map(|_| format!("Content-Type: {JSON}")));
    add("--data-binary", args.data.clone());
    if is_unchecked {
        words.push("--insecure".to_owned());
    }
    words.push(format!("{host}/{}", args.path.trim_start_matches('/')));
    Ok(command_line(&words))
}
