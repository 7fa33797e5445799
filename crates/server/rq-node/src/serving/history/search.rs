//! Searches the history of the whole cluster.
//!
//! A search reads the history one page at a time, and feeds each write to a [`Visitor`]. A page
//! comes from this node's records or, where those have a gap, from another member. The rows of a
//! large write are stored apart in chunks, which come from the same node as the page.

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

/// A page of the history, and the node that has the chunks of its writes.
struct FoundPage {
    page: Page,
    source: Source,
}

enum Source {
    ThisNode,
    /// The member with this address.
    Member(String),
}

/// Why [`feed_small_writes`] has returned.
enum FeedStop {
    EndOfPage,
    VisitorIsDone,
    /// The visitor wants the rows of this write, which are stored in chunks.
    LargeWrite(Arc<Write>),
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
        let history = &self.reads.state.history;
        let is_current = self.reads.sync(CATCH_UP_TIMEOUT).await.is_ok();
        let names_writes = !request.criteria.ids.is_empty();
        let mut list = self.find_writes(request, viewer).await?;

        // Say how far back the history reaches. Slow members must not delay the list for that.
        if !names_writes {
            list.oldest = match tokio::time::timeout(REACH_TIMEOUT, self.oldest_time_ms()).await {
                Ok(time_ms) => time_ms?.and_then(timestamp),
                Err(_) => history.status().oldest,
            };
        }

        if !is_current {
            list.warnings.push(
                "this node is not in step with a leader, so the latest writes may be missing"
                    .to_owned(),
            );
        }
        if !history.is_enabled() {
            list.warnings.push(WriteList::DISABLED.to_owned());
        }
        Ok(list)
    }

    /// Finds the writes that match a request.
    async fn find_writes(
        &mut self,
        request: HistoryRequest,
        viewer: Viewer,
    ) -> Result<WriteList, Error> {
        let shape = self.shape(&request.criteria, &viewer).await?;
        let (first, last) = self.range(&request.criteria).into_inner();
        let first = first.max(request.after.unwrap_or_default().saturating_add(1));

        // The permit limits the memory of all lists together.
        let memory = &self.reads.base.memory;
        let _listing = memory.list_permits.acquire().await;
        let listing = Box::new(Listing::new(request, shape, viewer, memory.list_bytes_max));
        let mut listing = self.scan(listing.filter.clone(), first..=last, listing).await?;
        let migrations = listing.migrations.take();
        let mut list = listing.finish();
        let Some(migrations) = migrations else { return Ok(list) };

        // Whether a migration can be undone depends on the later writes, so each needs a scan.
        let _planning = memory.planner_permit.acquire().await;
        let bytes_max = self.undo_limits().memory_bytes / 2;
        for search in migrations.searches(&list, bytes_max) {
            let search = self.scan(search.filter.clone(), search.range(), Box::new(search)).await?;
            let complete_list = move || {
                search.finish(&mut list);
                list
            };
            list = self.blocking(complete_list).await?;
        }
        Ok(list)
    }

    /// The time of the oldest write that any reachable member has.
    async fn oldest_time_ms(&mut self) -> Result<Option<i64>, Error> {
        let last = self.reads.state.progress.applied().index;

        // No write matches this filter, so the pages hold only their summaries.
        let filter = Filter { since_ms: Some(i64::MAX), ..Filter::default() };
        let mut query = PageQuery { first: 1, last, is_backward: false, filter };
        while query.first <= last {
            let FoundPage { page, .. } = self.page(&query).await?;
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
        let oldest = criteria.ids.iter().min().map_or(1, |oldest| oldest.index);
        oldest.min(last).max(1)..=last
    }

    /// The shape of the write that the criteria name as `like`.
    pub(super) async fn shape(
        &mut self,
        criteria: &Criteria,
        viewer: &Viewer,
    ) -> Result<Option<Shape>, Error> {
        let Some(id) = criteria.like else { return Ok(None) };

        // The range is empty if this node has not applied that entry.
        let range = id.index..=id.index.min(self.reads.state.progress.applied().index);
        let filter = Filter { ids: vec![id], ..Filter::default() };
        let lookup = Box::new(ShapeLookup { viewer: viewer.clone(), shape: None });
        let lookup = self.scan(filter, range, lookup).await?;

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
            let FoundPage { mut page, source } = self.page(&query).await?;
            visitor.page(&page);

            // The next query covers the rest of the range.
            if V::IS_BACKWARD {
                query.last = page.first - 1;
                page.writes.reverse();
            } else {
                query.first = page.last + 1;
            }

            // Decoding takes a thread, which returns whenever chunks must be fetched.
            let mut writes = VecDeque::from(page.writes);
            while !writes.is_empty() {
                let feed = move || (feed_small_writes(&mut *visitor, &mut writes), visitor, writes);
                let stop;
                (stop, visitor, writes) = self.blocking(feed).await?;
                match stop.map_err(unreadable)? {
                    FeedStop::EndOfPage => {}
                    FeedStop::VisitorIsDone => return Ok(visitor),
                    FeedStop::LargeWrite(write) => {
                        visitor = self.feed_large_write(visitor, write, &source).await?;
                    }
                }
            }
        }
        Ok(visitor)
    }

    /// Feeds the chunks of a write, and then the rows that the page itself holds.
    async fn feed_large_write<V: Visitor + Send + 'static>(
        &self,
        mut visitor: Box<V>,
        write: Arc<Write>,
        source: &Source,
    ) -> Result<Box<V>, Error> {
        for chunk in &write.chunks {
            if !visitor.accepts_chunk(chunk.length) {
                continue;
            }
            let query = ChunkQuery { write: write.id, chunk: *chunk };
            let rows = match source {
                Source::ThisNode => self.local_chunk(query).await?,
                Source::Member(member) => {
                    self.call(member, RpcRequest::HistoryChunk(query)).await?
                }
            };

            let wants_more;
            (wants_more, visitor) = self.feed_rows(visitor, &write, rows).await?;
            if !wants_more {
                return Ok(visitor);
            }
        }

        let (_, visitor) = self.feed_rows(visitor, &write, write.rows.clone()).await?;
        Ok(visitor)
    }

    /// Feeds some rows of a write, and returns whether the visitor wants the others.
    async fn feed_rows<V: Visitor + Send + 'static>(
        &self,
        mut visitor: Box<V>,
        write: &Arc<Write>,
        rows: Bytes,
    ) -> Result<(bool, Box<V>), Error> {
        let write = Arc::clone(write);
        let feed = move || visitor.rows(&write, &rows).map(|wants_more| (wants_more, visitor));
        self.blocking(feed).await?.map_err(unreadable)
    }

    /// Returns the next page. It is a gap only if no reachable member has its entries.
    async fn page(&mut self, query: &PageQuery) -> Result<FoundPage, Error> {
        let page = self.local_page(query.clone()).await?;
        let mut found = FoundPage { page, source: Source::ThisNode };
        if !found.page.is_gap {
            return Ok(found);
        }

        // Request the missing entries from all members, and take the first page that has some.
        let query = PageQuery { first: found.page.first, last: found.page.last, ..query.clone() };
        let mut responses: FuturesUnordered<_> =
            self.members.iter().map(|member| self.remote_page(member.clone(), &query)).collect();
        let mut failed = Vec::new();
        while let Some((member, response)) = responses.next().await {
            match response {
                // Only the entries that both nodes lack remain a gap.
                Some(other) if other.is_gap => {
                    let Page { first, last, .. } = found.page;
                    found.page = Page::gap(first.max(other.first), last.min(other.last));
                }
                Some(page) => {
                    found = FoundPage { page, source: Source::Member(member) };
                    break;
                }
                None => failed.push(member),
            }
        }
        drop(responses);

        // A member that has failed would delay every later page too.
        self.members.retain(|member| !failed.contains(member));

        // The member may not have applied the request to forget some writes yet.
        found.page = self.reads.state.history.omit_forgotten(found.page);
        Ok(found)
    }

    /// Requests a page from a member. Returns the member, and the page if it is a valid response.
    async fn remote_page(&self, member: String, query: &PageQuery) -> (String, Option<Page>) {
        let request = RpcRequest::HistoryPage(query.encode_to_vec().into());
        let response = self.call(&member, request).await;
        let page = response.ok().and_then(|bytes| Page::decode(bytes).ok());

        // A scan advances only if the page lies within the query and includes its starting point.
        let is_valid = |page: &Page| {
            [query.first, page.first, query.start(), page.last, query.last].is_sorted()
        };
        (member, page.filter(is_valid))
    }

    /// Serves a page to another member, which may have applied a few more entries than this node.
    pub(crate) async fn serve_page(&self, query: Bytes) -> Result<Bytes, Error> {
        let query = PageQuery::decode(query).map_err(unreadable)?;
        drop(self.reads.state.progress.wait_applied(query.last, CATCH_UP_TIMEOUT).await);
        Ok(self.local_page(query).await?.encode_to_vec().into())
    }

    async fn local_page(&self, query: PageQuery) -> Result<Page, Error> {
        let history = Arc::clone(&self.reads.state.history);
        self.blocking(move || history.omit_forgotten(history.page(&query))).await
    }

    /// Reads a chunk of a large write's rows from this node's records.
    pub(crate) async fn local_chunk(&self, query: ChunkQuery) -> Result<Bytes, Error> {
        let history = Arc::clone(&self.reads.state.history);
        self.blocking(move || history.chunk(query)).await?.map_err(|error| {
            unreadable(format!(
                "history/{}.rows on node {}: {error}; repeat the request to use another member",
                query.write, self.reads.base.identity.name
            ))
        })
    }

    /// Requests a page or a chunk from a member.
    async fn call(&self, member: &str, request: RpcRequest) -> Result<Bytes, Error> {
        let client = &self.reads.replication.client;
        match client.call(member, request, self.credentials.clone(), MEMBER_TIMEOUT).await? {
            RpcResponse::History(bytes) => Ok(bytes),
            _ => Err(unreadable(format!("{member} sent an unexpected response"))),
        }
    }

    /// Runs work that reads files or decodes rows, on a thread that may block.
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

/// Feeds writes up to the first whose rows must be fetched.
fn feed_small_writes(
    visitor: &mut impl Visitor,
    writes: &mut VecDeque<Write>,
) -> Result<FeedStop, Damaged> {
    while let Some(write) = writes.pop_front() {
        let ControlFlow::Continue(wants_rows) = visitor.write(&write) else {
            return Ok(FeedStop::VisitorIsDone);
        };
        if !wants_rows {
            continue;
        }
        if !write.chunks.is_empty() {
            return Ok(FeedStop::LargeWrite(Arc::new(write)));
        }
        visitor.rows(&write, &write.rows)?;
    }
    Ok(FeedStop::EndOfPage)
}

fn unreadable(error: impl std::fmt::Display) -> Error {
    Error::internal(format!("cannot read the history: {error}"))
}
