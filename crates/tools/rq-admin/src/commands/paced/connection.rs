//! Sends the requests of a job to a member that works, and watches the replication lag.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use rq_api::{
    error::Code,
    headers,
    params::{Level, Params},
    paths,
    results::{Cell, Received, StatementResult},
};
use rq_client::{Client, Effect, Statement};
use rq_command::survey::{MEMBER_TIMEOUT, MemberRequests as _, list_members, member_status};
use rq_health::MemberStatus;
use rq_history::WriteId;
use rq_sql::sqlite_messages::is_foreign_key_violation;
use rq_terminal::{
    failure::{Exit, Failure, of_code},
    results::rows,
};
use tokio::time::{sleep, timeout};

/// How often the members are listed again, which finds those that have returned or joined.
const MEMBERS_AGE_MAX: Duration = Duration::from_secs(30);

/// How often a cancelled query is repeated. A node cancels reads when it needs their disk space or memory.
const CANCELLED_READ_RETRIES: u32 = 3;
const CANCELLED_READ_DELAY: Duration = Duration::from_millis(500);

pub(crate) type Rows = Vec<Vec<Cell>>;

/// A job's connection to the cluster.
pub(crate) struct Connection {
    configured: Client,
    /// The client that takes the requests.
    pub(crate) client: Client,
    /// The node ID and a client of each running member.
    members: Vec<(String, Client)>,
    listed_at: Instant,
    failures: usize,
    /// The settings that precede each request.
    pragmas: Vec<Statement>,
    /// The PRAGMA for foreign keys that follows them.
    pub(crate) foreign_keys: Option<&'static str>,
    /// The level of reads. Only `strong` is certain to see a write whose outcome is unknown.
    pub(crate) level: Level,
}

/// The failure of a request or of one of its statements.
pub(crate) struct RequestError {
    pub(crate) failure: Failure,
    code: Option<Code>,
}

/// A committed batch.
pub(crate) struct Written {
    pub(crate) rows: u64,
    pub(crate) id: Option<WriteId>,
    pub(crate) index: u64,
    /// The time for which the node ran the batch, or else the round trip.
    pub(crate) run_time: Duration,
}

impl Connection {
    pub(crate) fn new(client: Client, pragmas: Vec<Statement>) -> Self {
        Self {
            configured: client.clone(),
            client,
            members: Vec::new(),
            listed_at: Instant::now(),
            failures: 0,
            pragmas,
            foreign_keys: None,
            level: Level::Strong,
        }
    }

    /// Lists the members, and turns to a follower. If the leader fails, the follower finds out
    /// whether a forwarded write was committed, which a client of the leader cannot.
    pub(crate) async fn find_members(&mut self) -> Result<(), Failure> {
        self.listed_at = Instant::now();
        let (mut cluster, lister) = match list_members(&self.configured).await {
            Ok(cluster) => (cluster, self.configured.clone()),
            Err(_) => (list_members(&self.client).await?, self.client.clone()),
        };
        cluster.members.sort_by_key(|member| (!member.node.is_voter, member.is_leader()));
        self.members.clear();
        for member in &cluster.members {
            if let Ok(client) = member.client(&lister) {
                self.members.push((member.node.id.clone(), client));
            }
        }
        if let Some((_, client)) = self.members.first()
            && let Ok(Ok(status)) = timeout(MEMBER_TIMEOUT, member_status(client)).await
            && status.is_operational
            && !client.is_relayed().await
        {
            self.client = client.clone();
        }
        Ok(())
    }

    /// Turns to the next member after a failure. The configured hosts come last.
    pub(crate) fn fail_over(&mut self) {
        self.failures += 1;
        let member = self.members.get(self.failures % (self.members.len() + 1));
        self.client = member.map_or(&self.configured, |(_, client)| client).clone();
    }

    /// The hosts for a later command, if the configured ones have failed and a member works.
    pub(crate) async fn replacement_hosts(&self) -> Option<Vec<String>> {
        let responds = async |client: &Client| {
            matches!(timeout(MEMBER_TIMEOUT, client.status()).await, Ok(Ok(_)))
        };
        if responds(&self.configured).await || !responds(&self.client).await {
            return None;
        }
        Some(
            self.client
                .hosts()
                .iter()
                .chain(self.configured.hosts())
                .map(ToString::to_string)
                .collect(),
        )
    }

    /// The ID of a running member that has not applied the entry at `index`.
    pub(crate) async fn lagging_member(&mut self, index: u64) -> Option<String> {
        if self.listed_at.elapsed() > MEMBERS_AGE_MAX {
            // After a failure, the previous list remains.
            drop(self.find_members().await);
        }
        let requests =
            self.members.iter().map(|(_, client)| timeout(MEMBER_TIMEOUT, member_status(client)));
        let responses = join_all(requests).await;
        let mut lagging = None;
        for (member, response) in std::mem::take(&mut self.members).into_iter().zip(responses) {
            // A member that times out is left out until the next listing, or it would delay every check.
            let Ok(status) = response else { continue };
            // A member that cannot apply writes must not stop the job that frees the space of the others.
            let lags = |status: MemberStatus| {
                status.applied_index < index && status.disk.apply.obstacle().is_none()
            };
            if status.is_ok_and(lags) {
                lagging = Some(member.0.clone());
            }
            self.members.push(member);
        }
        lagging
    }

    /// Requests the status of each running member.
    pub(crate) fn member_statuses(
        &self,
    ) -> impl Iterator<Item = impl Future<Output = Option<MemberStatus>>> {
        self.members.iter().map(async |(_, client)| {
            timeout(MEMBER_TIMEOUT, member_status(client)).await.ok()?.ok()
        })
    }

    /// Runs queries in order, and returns the rows of each.
    pub(crate) async fn read<const N: usize>(
        &self,
        queries: [&str; N],
        time_limit: Duration,
    ) -> Result<[Rows; N], RequestError> {
        self.read_statements(queries.map(Statement::new), time_limit).await
    }

    /// Runs a query that may have parameters.
    pub(crate) async fn read_one(
        &self,
        query: Statement,
        time_limit: Duration,
    ) -> Result<Rows, RequestError> {
        let [rows] = self.read_statements([query], time_limit).await?;
        Ok(rows)
    }

    async fn read_statements<const N: usize>(
        &self,
        queries: [Statement; N],
        time_limit: Duration,
    ) -> Result<[Rows; N], RequestError> {
        let params = Params {
            level: self.level,
            exact: true,
            db_timeout: time_limit.into(),
            ..Params::default()
        };
        let statements = [&self.settings()[..], &queries].concat();

        let mut retries = 0;
        let results = loop {
            match self.own_results(self.client.query(&statements, &params).await?) {
                Err(error) if error.is_cancelled() && retries < CANCELLED_READ_RETRIES => {
                    retries += 1;
                    sleep(CANCELLED_READ_DELAY * retries).await;
                }
                results => break results?,
            }
        };

        let tables = results.into_iter().map(rows).collect::<Result<Vec<_>, _>>()?;
        tables.try_into().map_err(|_| unexpected_response().into())
    }

    /// Runs one batch as a transaction.
    pub(crate) async fn write(&self, batch: Statement) -> Result<Written, RequestError> {
        let params =
            Params { transaction: true, raft_index: true, timings: true, ..Params::default() };
        let began = Instant::now();
        let statements = [self.settings(), vec![batch]].concat();
        let mut response =
            self.client.begin(paths::EXECUTE, Effect::Write, &statements, &params).await?;
        let body = response.bytes().await?;
        let received = Received::decode(&body)
            .map_err(|error| response.lost(format!("invalid response: {error}")))?;
        if let Some(message) = received.error {
            return Err(response.failure(message).into());
        }
        let run_time = received.run_time.unwrap_or_else(|| began.elapsed());
        let index = received.raft_index.unwrap_or_default();
        let id =
            response.headers().get(headers::WRITE).and_then(|id| id.to_str().ok()?.parse().ok());
        match self.own_results(received)?[..] {
            [StatementResult::Done { rows_affected, .. }] => {
                Ok(Written { rows: rows_affected, id, index, run_time })
            }
            _ => Err(response.lost(unexpected_response().message).into()),
        }
    }

    fn settings(&self) -> Vec<Statement> {
        self.pragmas.iter().cloned().chain(self.foreign_keys.map(Statement::new)).collect()
    }

    /// The results after those of the PRAGMAs, unless a statement has failed.
    fn own_results(&self, received: Received) -> Result<Vec<StatementResult>, RequestError> {
        for result in &received.results {
            if let StatementResult::Error { message, code } = result {
                let code = code.as_deref().and_then(Code::from_name);
                let failure = Failure::new(code.map_or(Exit::Sql, of_code), message);
                let failure = rq_command::foreign_keys::explain(self.foreign_keys, failure);
                return Err(RequestError { failure, code });
            }
        }
        Ok(received.results.into_iter().skip(self.settings().len()).collect())
    }
}

/// The only value of a result.
pub(crate) fn integer(rows: &Rows) -> Result<i64, Failure> {
    match rows.first().map(Vec::as_slice) {
        Some([Cell::Integer(integer)]) => Ok(*integer),
        _ => Err(unexpected_response()),
    }
}

pub(crate) fn unexpected_response() -> Failure {
    Failure::new(Exit::Incompatible, "the server returned an unexpected result; check its version")
}

impl RequestError {
    /// Whether the request has exceeded a limit that one with fewer rows may meet.
    pub(crate) fn is_too_large(&self) -> bool {
        matches!(self.code, Some(Code::BudgetExceeded | Code::ResultTooLarge | Code::BodyTooLarge))
    }

    fn is_cancelled(&self) -> bool {
        self.code == Some(Code::Cancelled)
    }

    pub(crate) fn is_query_timeout(&self) -> bool {
        self.code == Some(Code::QueryTimeout)
    }

    /// Whether the request has violated a foreign key. All constraints share one code, so SQLite's
    /// own message must tell the kind. rqlite sends no code.
    pub(crate) fn violates_foreign_key(&self) -> bool {
        matches!(self.code, Some(Code::ConstraintViolation) | None)
            && is_foreign_key_violation(&self.failure.message)
    }
}

impl From<rq_client::Error> for RequestError {
    fn from(error: rq_client::Error) -> Self {
        Self { code: error.code(), failure: error.into() }
    }
}

impl From<Failure> for RequestError {
    fn from(failure: Failure) -> Self {
        Self { failure, code: None }
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        error.failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violated_foreign_key_differs_from_other_errors() {
        for (code, message, expected) in [
            (Some(Code::ConstraintViolation), "FOREIGN KEY constraint failed", true),
            (None, "FOREIGN KEY constraint failed", true),
            (Some(Code::ConstraintViolation), "NOT NULL constraint failed: t.parent", false),
            (Some(Code::SqlError), "no such column: FOREIGN KEY constraint failed", false),
            (Some(Code::SqlError), "no such table: main.log", false),
        ] {
            let error = RequestError { failure: Failure::new(Exit::Sql, message), code };
            assert_eq!(error.violates_foreign_key(), expected, "{message}");
        }
    }
}
