//! Feeds the history of the cluster to a visitor: from this node's records, and from other members where those have a gap.

use std::{
    collections::VecDeque,
    ops::{ControlFlow, RangeInclusive},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use prost::Message as _;
use rq_api::error::Code;
use rq_history::{
    Damaged, Filter, Page, Shape, Viewer, Write,
    document::{Criteria, HistoryRequest, WriteList},
    status::timestamp,
};
use rq_security::Credentials;
use rq_storage::Execution;
use rq_undo::{
    listing::{Listing, ShapeLookup, Visitor},
    plan::UndoLimits,
};

use crate::{
    Error,
    replication::rpc::message::{RpcRequest, RpcResponse},
    serving::read::Reads,
    state_machine::history::reading::{ChunkQuery, PageQuery},
};

/// How long another member may take to read one page or chunk.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node waits for the latest entries before it searches what it has.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a list waits to learn how far back the other members reach.
const REACH_TIMEOUT: Duration = Duration::from_secs(1);

/// The searches of one request.
pub(crate) struct Search<'a> {
    reads: &'a Reads,
    credentials: Option<Credentials>,
    /// The addresses of the other members, without those that have failed.
    members: Vec<String>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(reads: &'a Reads, credentials: Option<Credentials>) -> Self {
        let members = reads.replication.consensus.members().into_iter();
        let others = members.filter(|member| member.raft_id != reads.base.identity.raft_id);
        Self { reads, credentials, members: others.map(|member| member.peer.raft_addr).collect() }
    }

    /// Lists writes. This works without a leader too.
    pub(crate) async fn list(
        mut self,
        request: HistoryRequest,
        viewer: Viewer,
    ) -> Result<WriteList, Error> {
        let is_current = self.reads.sync(CATCH_UP_TIMEOUT).await.is_ok();
        let shape = self.shape(&request.criteria, &viewer).await?;
        let (first, last) = self.range(&request.criteria).into_inner();
        let range = first.max(request.after.unwrap_or_default().saturating_add(1))..=last;
        let names_writes = !request.criteria.ids.is_empty();
        let memory = &self.reads.base.memory;
        let permit = memory.list_permits.acquire().await;
        let listing = Box::new(Listing::new(request, shape, viewer, memory.list_bytes_max));
        let mut listing = self.scan(listing.filter.clone(), range, listing).await?;
        let migrations = listing.migrations.take();
        let mut list = listing.finish();
        if let Some(migrations) = migrations {
            let _planning = memory.planner_permit.acquire().await;
            let bytes_max = self.undo_limits().memory_bytes / 2;
            for search in migrations.searches(&list, bytes_max) {
                let search =
                    self.scan(search.filter.clone(), search.range(), Box::new(search)).await?;
                list = self
                    .blocking(move || {
                        search.finish(&mut list);
                        list
                    })
                    .await?;
            }
        }
        drop(permit);
        if !names_writes {
            list.oldest = match tokio::time::timeout(REACH_TIMEOUT, self.oldest_time_ms()).await {
                Ok(time_ms) => time_ms?.and_then(timestamp),
                Err(_) => self.reads.state.history.status().oldest,
            };
        }
        if !is_current {
            list.warnings.push(
                "this node is not in step with a leader, so the latest writes may be missing"
                    .to_owned(),
            );
        }
        if !self.reads.state.history.is_enabled() {
            list.warnings.push(WriteList::DISABLED.to_owned());
        }
        Ok(list)
    }

    /// The time of the oldest write that any reachable member has.
    async fn oldest_time_ms(&mut self) -> Result<Option<i64>, Error> {
        let last = self.reads.state.progress.applied().index;
        // No write matches, so summaries suffice.
        let filter = Filter { since_ms: Some(i64::MAX), ..Filter::default() };
        let mut query = PageQuery { first: 1, last, is_backward: false, filter };
        while query.first <= last {
            let (page, _) = self.page(&query).await?;
            if page.oldest_ms.is_some() {
                return Ok(page.oldest_ms);
            }
            query.first = page.last + 1;
        }
        Ok(None)
    }

    pub(super) fn undo_limits(&self) -> UndoLimits {
        let base = &self.reads.base;
        UndoLimits::new(base.options.limits.memory_bytes, base.write_limits.request_bytes_max())
    }

    /// The entries to search for some writes, and for the later ones that affect them.
    pub(super) fn range(&self, criteria: &Criteria) -> RangeInclusive<u64> {
        let last = self.reads.state.progress.applied().index;
        criteria.ids.iter().min().map_or(1, |oldest| oldest.index.min(last).max(1))..=last
    }

    /// The shape of the write that the criteria name as `like`.
    pub(super) async fn shape(
        &mut self,
        criteria: &Criteria,
        viewer: &Viewer,
    ) -> Result<Option<Shape>, Error> {
        let Some(id) = criteria.like else { return Ok(None) };
        let lookup = Box::new(ShapeLookup { viewer: viewer.clone(), shape: None });
        let range = id.index..=id.index.min(self.reads.state.progress.applied().index);
        let lookup =
            self.scan(Filter { ids: vec![id], ..Filter::default() }, range, lookup).await?;
        lookup.shape.map(Some).ok_or_else(|| {
            Error::Refused(
                Code::InvalidRequest,
                format!("the history has no statements of write {id} to compare with"),
            )
        })
    }

    /// Feeds a range of entries, which begins at 1 or later.
    pub(super) async fn scan<V: Visitor + Send + 'static>(
        &mut self,
        filter: Filter,
        range: RangeInclusive<u64>,
        mut visitor: Box<V>,
    ) -> Result<Box<V>, Error> {
        let mut query = PageQuery {
            first: *range.start(),
            last: *range.end(),
            is_backward: V::IS_BACKWARD,
            filter,
        };
        while query.first <= query.last {
            let (mut page, member) = self.page(&query).await?;
            visitor.page(&page);
            if V::IS_BACKWARD {
                query.last = page.first - 1;
                page.writes.reverse();
            } else {
                query.first = page.last + 1;
            }
            let mut writes = VecDeque::from(page.writes);
            while !writes.is_empty() {
                let flow;
                (flow, visitor, writes) = self
                    .blocking(move || {
                        (feed_small_writes(&mut *visitor, &mut writes), visitor, writes)
                    })
                    .await?;
                match flow.map_err(unreadable)? {
                    ControlFlow::Break(()) => return Ok(visitor),
                    ControlFlow::Continue(Some(write)) => {
                        visitor = self.feed_large_write(visitor, write, member.as_deref()).await?;
                    }
                    ControlFlow::Continue(None) => {}
                }
            }
        }
        Ok(visitor)
    }

    async fn feed_large_write<V: Visitor + Send + 'static>(
        &self,
        mut visitor: Box<V>,
        write: Arc<Write>,
        member: Option<&str>,
    ) -> Result<Box<V>, Error> {
        for number in 0..=write.chunks.len() {
            let query =
                write.chunks.get(number).map(|chunk| ChunkQuery { write: write.id, chunk: *chunk });
            if query.is_some_and(|query| !visitor.accepts_chunk(query.chunk.length)) {
                continue;
            }
            let changes = match (query, member) {
                (None, _) => write.rows.clone(),
                (Some(query), None) => self.local_chunk(query).await?,
                (Some(query), Some(member)) => {
                    self.call(member, RpcRequest::HistoryChunk(query)).await?
                }
            };
            let write = Arc::clone(&write);
            let wants_more;
            (wants_more, visitor) =
                self.blocking(move || (visitor.rows(&write, &changes), visitor)).await?;
            if !wants_more.map_err(unreadable)? {
                break;
            }
        }
        Ok(visitor)
    }

    /// Returns the next page, and the other member that has it. A gap is one that all reachable members have.
    async fn page(&mut self, query: &PageQuery) -> Result<(Page, Option<String>), Error> {
        let mut page = self.local_page(query.clone()).await?;
        if !page.is_gap {
            return Ok((page, None));
        }
        let query = PageQuery { first: page.first, last: page.last, ..query.clone() };
        let (mut source, mut failed) = (None, Vec::new());
        let mut responses = FuturesUnordered::new();
        for member in &self.members {
            responses.push(self.remote_page(member.clone(), &query));
        }
        while source.is_none()
            && let Some((member, response)) = responses.next().await
        {
            match response {
                Some(other) if other.is_gap => {
                    page = Page::gap(page.first.max(other.first), page.last.min(other.last));
                }
                Some(other) => (page, source) = (other, Some(member)),
                None => failed.push(member),
            }
        }
        drop(responses);
        self.members.retain(|member| !failed.contains(member));
        Ok((self.reads.state.history.omit_forgotten(page), source))
    }

    async fn remote_page(&self, member: String, query: &PageQuery) -> (String, Option<Page>) {
        let response =
            self.call(&member, RpcRequest::HistoryPage(query.encode_to_vec().into())).await;
        let page = response.ok().and_then(|bytes| Page::decode(bytes).ok());
        (
            member,
            page.filter(|page| {
                [query.first, page.first, query.start(), page.last, query.last].is_sorted()
            }),
        )
    }

    /// Serves another member, which may be slightly ahead.
    pub(crate) async fn serve_page(&self, query: Bytes) -> Result<Bytes, Error> {
        let query = PageQuery::decode(query).map_err(unreadable)?;
        drop(self.reads.state.progress.wait_applied(query.last, CATCH_UP_TIMEOUT).await);
        Ok(self.local_page(query).await?.encode_to_vec().into())
    }

    async fn local_page(&self, query: PageQuery) -> Result<Page, Error> {
        let history = Arc::clone(&self.reads.state.history);
        self.blocking(move || history.omit_forgotten(history.page(&query))).await
    }

    pub(crate) async fn local_chunk(&self, query: ChunkQuery) -> Result<Bytes, Error> {
        let history = Arc::clone(&self.reads.state.history);
        self.blocking(move || history.chunk(query)).await?.map_err(|error| {
            let (node, write) = (&self.reads.base.identity.name, query.write);
            unreadable(format!("history/{write}.rows on node {node}: {error}; repeat the request to use another member"))
        })
    }

    async fn call(&self, member: &str, request: RpcRequest) -> Result<Bytes, Error> {
        match self
            .reads
            .replication
            .client
            .call(member, request, self.credentials.clone(), MEMBER_TIMEOUT)
            .await?
        {
            RpcResponse::History(bytes) => Ok(bytes),
            _ => Err(unreadable(format!("{member} sent an unexpected response"))),
        }
    }

    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        match self.reads.base.environment.execution {
            Execution::Inline => Ok(work()),
            Execution::Threads => {
                tokio::task::spawn_blocking(work).await.map_err(|_| Error::ShuttingDown)
            }
        }
    }
}

/// Feeds writes up to the first whose rows must be fetched, and returns that one.
fn feed_small_writes(
    visitor: &mut impl Visitor,
    writes: &mut VecDeque<Write>,
) -> Result<ControlFlow<(), Option<Arc<Write>>>, Damaged> {
    while let Some(write) = writes.pop_front() {
        match visitor.write(&write) {
            ControlFlow::Break(()) => return Ok(ControlFlow::Break(())),
            ControlFlow::Continue(false) => {}
            ControlFlow::Continue(true) if write.chunks.is_empty() => {
                visitor.rows(&write, &write.rows)?;
            }
            ControlFlow::Continue(true) => return Ok(ControlFlow::Continue(Some(Arc::new(write)))),
        }
    }
    Ok(ControlFlow::Continue(None))
}

fn unreadable(error: impl std::fmt::Display) -> Error {
    Error::internal(format!("cannot read the history: {error}"))
}
