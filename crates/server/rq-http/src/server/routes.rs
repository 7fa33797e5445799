//! The table of routes: path, endpoint, permissions and methods.
//!
//! Paths are compared in the order of the table, case-sensitively, after percent-decoding and without any other
//! normalization.

use http::Method;
use percent_encoding::percent_decode_str;
use rq_api::paths;
use rq_hrana::Form;
use rq_security::Permission;

/// The endpoint of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    /// `/`: redirects to the console.
    Root,
    /// `/console`: redirects to `/console/`.
    ConsoleRoot,
    /// The console.
    Console,
    /// The console's review of a script for its foreign keys.
    ConsoleReview,
    /// The name and the grants of the console's user.
    ConsoleUser,
    /// Writes.
    Execute,
    /// `/db/chain`.
    Chain,
    /// Reads.
    Query,
    /// Reads and writes.
    Request,
    /// Downloading a backup.
    Backup,
    /// Replacing the database.
    Load,
    /// Replacing the database in two steps.
    Stage,
    /// Blocking writes before the database is replaced.
    Hold,
    /// Shows statements as they would be run.
    Sql,
    /// Long-running reads and writes.
    Running,
    /// Open interactive transactions.
    Transactions,
    /// Statement statistics.
    Statements,
    /// The stream of row changes.
    Changes,
    /// The history of writes. The node checks the permissions, which depend on the write.
    History,
    /// Removing writes from the history.
    Forget,
    /// Undoing writes. The node checks the permissions.
    Undo,
    /// Returning free pages to the file system.
    Shrink,
    /// Refreshing the planner's statistics.
    Optimize,
    /// The calls of mounts.
    MountCall,
    /// The pages that a mount lacks.
    MountPages,
    /// The calls for an application's directory. The handler checks the permission, which depends on the path.
    Directory,
    /// Starting from a database file.
    Boot,
    /// Making the state machine durable.
    Snapshot,
    /// Deleting old snapshots.
    Reap,
    /// Skipping a log entry.
    Skip,
    /// Running a log entry of another SQLite version.
    Apply,
    /// Fetching the database of another member.
    Repair,
    /// Removing a node.
    Remove,
    /// Making a node a voter.
    Promote,
    /// Making a node a read replica.
    Demote,
    /// A conditional change of a member. The handler checks the permission, which depends on the change.
    Membership,
    /// A conditional drain of a member, or its end.
    Drain,
    /// The node's status.
    Status,
    /// The members.
    Nodes,
    /// The leader.
    Leader,
    /// Whether the node is ready.
    Ready,
    /// The licence.
    Licenses,
    /// The description of the API.
    OpenApi,
    /// Metrics for monitoring.
    Metrics,
    /// The recorded samples, events and statements.
    Recorder,
    /// The recent counters, in rqlite's format.
    Samples,
    /// The descriptions of those counters.
    SampleMetadata,
    /// Counters.
    DebugVars,
    /// Go's profiler.
    Pprof,
    /// Statements in libSQL's remote protocol.
    Hrana(Form),
    /// The probes of libSQL's clients.
    HranaProbe,
    /// The version, for libSQL's tools.
    HranaVersion,
    /// A SQL dump, for libSQL's tools.
    HranaDump,
    /// A path that begins with options, and is not an endpoint.
    HranaMisplaced,
}

impl Endpoint {
    /// Whether the endpoint belongs to libSQL's remote protocol, which has its own forms of credentials and errors.
    pub(crate) fn is_hrana(self) -> bool {
        matches!(
            self,
            Self::Hrana(_)
                | Self::HranaProbe
                | Self::HranaVersion
                | Self::HranaDump
                | Self::HranaMisplaced
        )
    }
}

/// How a path is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    Exact,
    Prefix,
}

/// The methods that an endpoint accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Methods {
    /// Every method.
    Any,
    /// GET.
    Get,
    /// GET and HEAD.
    GetHead,
    /// POST.
    Post,
    /// GET and POST.
    GetPost,
    /// DELETE.
    Delete,
    /// GET and DELETE.
    GetDelete,
}

/// The endpoint, the permissions and the methods of one path.
#[derive(Debug)]
pub(crate) struct Route {
    path: &'static str,
    rule: Rule,
    /// The endpoint at this path.
    pub(crate) endpoint: Endpoint,
    /// The permissions that a caller needs; all are required, except for [`Endpoint::Membership`]. For SQL, grants can
    /// replace them.
    pub(crate) permissions: &'static [Permission],
    /// The HTTP methods that the route accepts.
    pub(crate) methods: Methods,
    /// The content type that even an empty refusal carries.
    pub(crate) content_type: Option<&'static str>,
}

/// The content type of JSON responses.
pub(crate) const JSON: &str = "application/json; charset=utf-8";
/// The content type of database files.
pub(crate) const BINARY: &str = "application/octet-stream";
/// The content type of SQL.
pub(crate) const SQL: &str = "application/sql";
/// The content type of text responses.
pub(crate) const TEXT: &str = "text/plain; charset=utf-8";

const fn row(
    path: &'static str,
    rule: Rule,
    endpoint: Endpoint,
    permissions: &'static [Permission],
    methods: Methods,
    content_type: Option<&'static str>,
) -> Route {
    Route { path, rule, endpoint, permissions, methods, content_type }
}

/// The routes of the HTTP API, except those of libSQL's remote protocol.
static ROUTES: [Route; 49] = {
    use Endpoint as E;
    use Methods as M;
    use Permission as P;
    use Rule::{Exact, Prefix};
    [
        row("/", Exact, E::Root, &[], M::Any, None),
        row(paths::CONSOLE, Exact, E::ConsoleRoot, &[], M::Any, None),
        row("/console/foreign-keys", Exact, E::ConsoleReview, &[P::Query], M::Post, Some(JSON)),
        row("/console/user", Exact, E::ConsoleUser, &[P::Ui], M::Get, Some(JSON)),
        row(paths::CONSOLE, Prefix, E::Console, &[P::Ui], M::GetHead, None),
        row(paths::EXECUTE, Prefix, E::Execute, &[P::Execute], M::Post, Some(JSON)),
        row(paths::CHAIN, Exact, E::Chain, &[P::Execute], M::Post, Some(JSON)),
        row(paths::QUERY, Prefix, E::Query, &[P::Query], M::GetPost, Some(JSON)),
        row(paths::REQUEST, Prefix, E::Request, &[P::Query, P::Execute], M::Post, Some(JSON)),
        row(paths::BACKUP, Prefix, E::Backup, &[P::Backup], M::Get, None),
        row(paths::LOAD, Prefix, E::Load, &[P::Load], M::Post, None),
        row(paths::STAGE, Exact, E::Stage, &[P::Load], M::Post, None),
        row(paths::HOLD, Exact, E::Hold, &[P::Load], M::Post, None),
        row(paths::SQL, Prefix, E::Sql, &[P::Query], M::GetPost, Some(JSON)),
        row(paths::RUNNING, Prefix, E::Running, &[P::Query, P::Status], M::GetDelete, Some(JSON)),
        row(
            paths::TRANSACTIONS,
            Prefix,
            E::Transactions,
            &[P::Query, P::Status],
            M::GetDelete,
            Some(JSON),
        ),
        row(
            paths::STATEMENTS,
            Exact,
            E::Statements,
            &[P::Query, P::Status],
            M::GetDelete,
            Some(JSON),
        ),
        row(paths::CHANGES, Exact, E::Changes, &[P::Query], M::Get, Some(JSON)),
        row(paths::HISTORY, Exact, E::History, &[], M::Get, Some(JSON)),
        row(paths::HISTORY_FORGET, Exact, E::Forget, &[P::Load], M::Post, None),
        row(paths::UNDO, Exact, E::Undo, &[], M::Post, Some(JSON)),
        row(paths::SHRINK, Exact, E::Shrink, &[P::Execute], M::Post, Some(JSON)),
        row(paths::OPTIMIZE, Exact, E::Optimize, &[P::Optimize], M::Post, None),
        row(rq_mount_protocol::CALL_PATH, Exact, E::MountCall, &[P::MountReadOnly], M::Post, None),
        row(
            rq_mount_protocol::PAGES_PATH,
            Exact,
            E::MountPages,
            &[P::MountReadOnly],
            M::Post,
            None,
        ),
        row(rq_mount_protocol::directory::PATH_PREFIX, Prefix, E::Directory, &[], M::Post, None),
        row(paths::BOOT, Exact, E::Boot, &[P::Load], M::Post, None),
        row(paths::SNAPSHOT, Exact, E::Snapshot, &[P::Snapshot], M::Post, None),
        row(paths::REAP, Exact, E::Reap, &[P::Snapshot], M::Post, None),
        row(paths::APPLY, Exact, E::Apply, &[P::Load], M::Post, None),
        row(paths::SKIP, Exact, E::Skip, &[P::Load], M::Post, None),
        row(paths::REPAIR, Exact, E::Repair, &[P::Load], M::Post, None),
        row(paths::REMOVE, Prefix, E::Remove, &[P::Remove], M::Delete, Some(JSON)),
        row(paths::PROMOTE, Prefix, E::Promote, &[P::Promote], M::Post, Some(JSON)),
        row(
            paths::MEMBERS_CHANGE,
            Exact,
            E::Membership,
            &[P::Remove, P::Promote, P::Demote],
            M::Post,
            None,
        ),
        row(paths::MEMBERS_DRAIN, Exact, E::Drain, &[P::LeaderOps], M::Post, None),
        row(paths::DEMOTE, Prefix, E::Demote, &[P::Demote], M::Post, Some(JSON)),
        row(paths::STATUS, Prefix, E::Status, &[P::Status], M::Get, Some(JSON)),
        row(paths::NODES, Prefix, E::Nodes, &[P::Status], M::Get, Some(JSON)),
        row(paths::LEADER, Exact, E::Leader, &[P::LeaderOps], M::GetPost, Some(JSON)),
        row(paths::READYZ, Prefix, E::Ready, &[P::Ready], M::Get, None),
        row(paths::LICENSES, Exact, E::Licenses, &[P::Status], M::Get, Some(TEXT)),
        row("/openapi.json", Exact, E::OpenApi, &[], M::Get, Some(JSON)),
        row(paths::METRICS, Exact, E::Metrics, &[P::Status], M::GetHead, Some(TEXT)),
        row(paths::METRICS_SAMPLES, Exact, E::Samples, &[P::Status], M::Get, Some(JSON)),
        row(paths::METRICS_METADATA, Exact, E::SampleMetadata, &[P::Status], M::Get, Some(JSON)),
        row(paths::RECORDER, Exact, E::Recorder, &[P::Status], M::Get, Some(JSON)),
        row(paths::DEBUG_VARS, Exact, E::DebugVars, &[P::Status], M::Any, Some(JSON)),
        row(paths::DEBUG_PPROF, Prefix, E::Pprof, &[P::Status], M::Any, None),
    ]
};

/// The routes of libSQL's remote protocol. Each may be preceded by options, as `/NAME/VALUE`.
static HRANA_ROUTES: [Route; 11] = {
    use Endpoint as E;
    use Methods as M;
    use Rule::Exact;
    const QUERY: &[Permission] = &[Permission::Query];
    [
        row("/", Exact, E::Hrana(Form::Legacy), QUERY, M::Post, None),
        row("/v1/execute", Exact, E::Hrana(Form::Execute), QUERY, M::Post, None),
        row("/v1/batch", Exact, E::Hrana(Form::Batch), QUERY, M::Post, None),
        row("/v2/pipeline", Exact, E::Hrana(Form::Pipeline), QUERY, M::Post, None),
        row("/v3/pipeline", Exact, E::Hrana(Form::Pipeline), QUERY, M::Post, None),
        row("/v3/cursor", Exact, E::Hrana(Form::Cursor), QUERY, M::Post, None),
        row("/dump", Exact, E::HranaDump, &[Permission::Backup], M::Get, None),
        row("/v2", Exact, E::HranaProbe, &[], M::GetHead, None),
        row("/v3", Exact, E::HranaProbe, &[], M::GetHead, None),
        row("/health", Exact, E::HranaProbe, &[], M::GetHead, None),
        row("/version", Exact, E::HranaVersion, &[], M::GetHead, None),
    ]
};

/// The route of all other paths that begin with an option.
static MISPLACED: Route = row("/", Rule::Prefix, Endpoint::HranaMisplaced, &[], Methods::Any, None);

/// The names of the options in a path. Clients of libSQL can be given a URL, but no headers.
const OPTIONS: [&str; 5] = ["level", "begin", "foreign-keys", "codes", "lock"];

/// The options at the start of a path: the name, the value, and the rest of the path after each.
pub(crate) fn options(path: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    fn first(path: &str) -> Option<(&str, &str, &str)> {
        let (name, path) =
            path.strip_prefix('/')?.split_once('/').filter(|(name, _)| OPTIONS.contains(name))?;
        let (value, rest) = path.find('/').map_or((path, "/"), |slash| path.split_at(slash));
        Some((name, value, rest))
    }
    std::iter::successors(first(path), |(_, _, rest)| first(rest))
}

/// The rest of a path that begins with options.
fn after_options(path: &str) -> Option<&str> {
    let (_, _, rest) = options(path).last()?;
    // Some clients append their path to a URL that ends in a slash.
    Some(rest.strip_prefix('/').filter(|rest| rest.starts_with('/')).unwrap_or(rest))
}

/// Finds the route of a request. A POST with a body is a list of statements where other requests find a redirect.
pub(crate) fn find_for(path: &str, posts_body: bool) -> Option<&'static Route> {
    let is_root = path == "/" || after_options(path) == Some("/");
    if is_root && posts_body { Some(&HRANA_ROUTES[0]) } else { find(path) }
}

/// Finds the route of a path.
pub(crate) fn find(path: &str) -> Option<&'static Route> {
    if path.is_empty() {
        return Some(&ROUTES[0]);
    }
    if let Some(rest) = after_options(path) {
        return HRANA_ROUTES[1..].iter().find(|route| route.path == rest).or(Some(&MISPLACED));
    }
    let path = percent_decode_str(path).decode_utf8().ok()?;
    ROUTES.iter().chain(&HRANA_ROUTES).find(|route| match route.rule {
        Rule::Exact => path == route.path,
        Rule::Prefix => path.starts_with(route.path),
    })
}

impl Methods {
    /// Whether `method` is allowed.
    pub(crate) fn allow(self, method: &Method) -> bool {
        match self {
            Self::Any => true,
            Self::Get => method == Method::GET,
            Self::GetHead => method == Method::GET || method == Method::HEAD,
            Self::Post => method == Method::POST,
            Self::GetPost => method == Method::GET || method == Method::POST,
            Self::Delete => method == Method::DELETE,
            Self::GetDelete => method == Method::GET || method == Method::DELETE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_map_to_their_endpoints() {
        let cases: &[(&str, Option<Endpoint>)] = &[
            ("", Some(Endpoint::Root)),
            ("/", Some(Endpoint::Root)),
            ("/console", Some(Endpoint::ConsoleRoot)),
            ("/console/", Some(Endpoint::Console)),
            ("/consoleX", Some(Endpoint::Console)),
            ("/db/execute", Some(Endpoint::Execute)),
            ("/db/execute/foo", Some(Endpoint::Execute)),
            ("/db/query", Some(Endpoint::Query)),
            ("/db/queryX", Some(Endpoint::Query)),
            ("/db/request", Some(Endpoint::Request)),
            ("/db/backup", Some(Endpoint::Backup)),
            ("/db/load", Some(Endpoint::Load)),
            ("/db/stage", Some(Endpoint::Stage)),
            ("/db/sql", Some(Endpoint::Sql)),
            ("/db/running/7", Some(Endpoint::Running)),
            ("/db/transactions/7", Some(Endpoint::Transactions)),
            ("/db/changes", Some(Endpoint::Changes)),
            ("/db/statements", Some(Endpoint::Statements)),
            ("/boot", Some(Endpoint::Boot)),
            ("/snapshot", Some(Endpoint::Snapshot)),
            ("/reap", Some(Endpoint::Reap)),
            ("/remove/x", Some(Endpoint::Remove)),
            ("/promote", Some(Endpoint::Promote)),
            ("/demote", Some(Endpoint::Demote)),
            ("/demote/", Some(Endpoint::Demote)),
            ("/db/optimize", Some(Endpoint::Optimize)),
            ("/statusfoo", Some(Endpoint::Status)),
            ("/nodes", Some(Endpoint::Nodes)),
            ("/leader", Some(Endpoint::Leader)),
            ("/readyzz", Some(Endpoint::Ready)),
            ("/licenses", Some(Endpoint::Licenses)),
            ("/metrics", Some(Endpoint::Metrics)),
            ("/debug/vars", Some(Endpoint::DebugVars)),
            ("/debug/pprof/heap", Some(Endpoint::Pprof)),
            ("/boot/", None),
            ("/snapshot/", None),
            ("/reap/", None),
            ("/leader/", None),
            ("/licenses/", None),
            ("/debug/vars/", None),
            ("/debug", None),
            ("/db", None),
            ("/db/", None),
            ("/ui", None),
            ("/DB/query", None),
            ("//db/query", None),
            ("/db/../db/query", None),
            ("/db%2Fquery", Some(Endpoint::Query)),
            ("/%64b/query", Some(Endpoint::Query)),
            ("/db%2", None),
            ("/db/query%FF", None),
            ("*", None),
            ("/join", None),
            ("/notify", None),
            ("/livez", None),
        ];
        for (path, expected) in cases {
            assert_eq!(find(path).map(|route| route.endpoint), *expected, "{path:?}");
        }
    }

    #[test]
    fn openapi_describes_every_public_route_with_its_methods_and_permissions() {
        use Endpoint as E;
        let for_browsers = [E::Root, E::ConsoleRoot, E::Console, E::ConsoleReview, E::ConsoleUser];
        let internal = [E::MountCall, E::MountPages, E::Directory, E::Pprof];
        let text = include_str!("../handlers/openapi.json");
        let document: serde_json::Value = serde_json::from_str(text).unwrap();
        for Route { path, endpoint, methods, permissions, .. } in ROUTES.iter().chain(&HRANA_ROUTES)
        {
            if for_browsers.contains(endpoint) || internal.contains(endpoint) {
                continue;
            }
            let methods: &[&str] = match methods {
                Methods::Any | Methods::Get | Methods::GetHead => &["get"],
                Methods::Post => &["post"],
                Methods::GetPost => &["get", "post"],
                Methods::Delete => &["delete"],
                Methods::GetDelete => &["get", "delete"],
            };
            for method in methods {
                let with_id = document["paths"][format!("{path}/{{id}}")].get(method);
                let Some(operation) = document["paths"][path].get(method).or(with_id) else {
                    panic!("openapi.json lacks {method} {path}");
                };
                let description = operation["description"].as_str().unwrap_or_default();
                for permission in *permissions {
                    let name = format!("`{}`", permission.name());
                    assert!(description.contains(&name), "{method} {path} needs {name}");
                }
            }
        }
        for option in OPTIONS {
            assert!(text.contains(&format!("`/{option}/")), "openapi.json lacks {option}");
        }
    }

    #[test]
    fn methods_are_exact() {
        let every = ["GET", "HEAD", "POST", "PUT", "DELETE", "PATCH", "BREW"];
        let allowed = |methods: Methods| -> Vec<&str> {
            every
                .into_iter()
                .filter(|name| methods.allow(&Method::from_bytes(name.as_bytes()).unwrap()))
                .collect()
        };
        assert_eq!(allowed(Methods::Any), every);
        assert_eq!(allowed(Methods::Get), ["GET"]);
        assert_eq!(allowed(Methods::GetHead), ["GET", "HEAD"]);
        assert_eq!(allowed(Methods::Post), ["POST"]);
        assert_eq!(allowed(Methods::GetPost), ["GET", "POST"]);
        assert_eq!(allowed(Methods::Delete), ["DELETE"]);
    }
}
