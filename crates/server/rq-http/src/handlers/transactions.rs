//! `/db/transactions` lists and aborts the open interactive transactions that this node knows.

use http::{Method, StatusCode};
use rq_api::{bodies, paths};

use super::running::permit_change;
use crate::{
    observe::transactions::list,
    server::{error, respond::Reply, service::HttpCall},
};

/// Lists the transactions, or aborts the one whose ID follows the path.
pub(crate) async fn transactions(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    if call.head.method != Method::DELETE {
        return Reply::json(bodies::encode(&list(node), call.params.pretty));
    }
    if let Err(refusal) = permit_change(call).await {
        return refusal;
    }
    let text = call.head.uri.path().strip_prefix(paths::TRANSACTIONS).unwrap_or_default();
    let Some(id) = bodies::transaction_id(text.trim_matches('/')) else {
        return error::bad_request(
            "give the 16 hexadecimal digits of the transaction to abort: DELETE /db/transactions/5f0c2a9e41b7d368",
        );
    };
    if node.abort_transaction(id) {
        Reply::empty(StatusCode::OK)
    } else {
        error::not_found_with(&format!("this node knows no open transaction {id:016x}"))
    }
}
