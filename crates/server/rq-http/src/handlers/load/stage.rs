//! `/db/stage`: a load in two steps, between which a client can hold writes and save the current data.

use http::StatusCode;
use rq_node::{LoadProgress, Node, ReplacementError, StagedLoad};
use serde_json::json;

use super::{failure_reply, is_sqlite};
use crate::{
    handlers::{
        hold::{self, parameter},
        spool::{UploadProgress, spool},
    },
    server::{error, respond::Reply, routes::JSON, service::HttpCall},
};

/// Stages the file in the body. With `token`, renews, releases or commits a staged file instead.
pub(crate) async fn stage(call: &mut HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node.clone(),
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let mark = match hold::mark(call) {
        Ok(mark) => mark,
        Err(problem) => return error::bad_request(problem),
    };
    let [commits, releases] = ["commit", "release"].map(|flag| hold::is_on(call, flag));
    let token = parameter(call, "token").map(StagedLoad::parse);
    let route = call.route();
    let result = match (token, commits, releases) {
        (None, false, false) => return upload(call, &node).await,
        (None | Some(None), ..) => {
            return error::bad_request("token must be the value that /db/stage has returned");
        }
        (Some(Some(_)), true, true) => {
            return error::bad_request("commit cannot be combined with release");
        }
        (Some(Some(staged)), true, false) => {
            let committed = node.commit_staged(staged, mark, &route).await;
            committed.map(|_| call.service.metrics.loads_done.increment())
        }
        (Some(Some(staged)), false, true) => {
            node.release_staged(staged, &route).await.map_err(ReplacementError::Node)
        }
        (Some(Some(staged)), false, false) => {
            node.renew_staged(staged, &route).await.map_err(ReplacementError::Node)
        }
    };
    match result {
        Ok(()) => Reply::empty(StatusCode::OK),
        Err(error) => refusal(call, &error),
    }
}

async fn upload(call: &mut HttpCall<'_>, node: &Node) -> Reply {
    call.service.metrics.loads.increment();
    let (target, received) = ((node.clone(), node.scratch_file()), UploadProgress::default());
    let body = match spool(call, target, validate, &received).await {
        Ok(body) => body,
        Err(reply) => return reply,
    };
    let (route, progress) = (call.route(), LoadProgress::default());
    match node.stage_database(body.file, &route, &progress).await {
        Ok(staged) => {
            let body = json!({ "token": staged.to_string(), "warnings": progress.warnings() });
            Reply { content_type: Some(JSON), ..Reply::json(body.to_string().into_bytes()) }
        }
        Err(error) => refusal(call, &error),
    }
}

fn validate(beginning: &[u8]) -> Result<(), String> {
    if is_sqlite(beginning) {
        return Ok(());
    }
    Err("only a SQLite file can be staged; send a SQL script to /db/load".to_owned())
}

fn refusal(call: &HttpCall<'_>, error: &ReplacementError) -> Reply {
    match error {
        ReplacementError::Node(error) => error::text_reply(call, error, ""),
        error => failure_reply(call, error, StatusCode::INTERNAL_SERVER_ERROR),
    }
}
