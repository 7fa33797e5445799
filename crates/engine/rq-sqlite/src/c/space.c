/* Counts the disk space that an entry takes. Included by sqlite.c; apply/space.rs is the interface.
**
** The counts decide results, so they follow SQLite's requests to write a page, which are the same on all nodes. What
** reaches the WAL and the statement journal is not, because a page is written there whenever it leaves the cache. */

#define RQ_CHUNK_PAGES 256
/* Up to this many chunks are kept for the next entry. */
#define RQ_CHUNKS_KEPT 4096
/* From this epoch on, the next entry starts again at 1. */
#define RQ_EPOCH_MAX (1u << 30)

/* Each page is stamped with the epoch of its last write. The epoch rises with each entry and each savepoint, so one
** comparison shows whether the page was written since either began, and nothing needs to be cleared. The memory is not
** SQLite's, because that would count towards the limit of a statement. */
typedef struct RqSpace {
  i64 budget;             /* In bytes; 0 while nothing is counted */
  i64 page_size;
  i64 pages;              /* The distinct pages that the entry has written */
  i64 records;            /* The pages in the statement journal */
  i64 temporary_bytes;    /* The size of the other temporary files */
  i64 statement_allowance; /* The bytes that the running statement may still add to the statement journal */
  int is_exceeded;
  u32 epoch, entry_epoch;
  u32 **chunks;           /* The stamps, by page number; null for a range that was not written */
  u32 chunk_slots, chunk_count;
} RqSpace;

static int rq_is_counted(Pager *pager){
  return pager->rq_space!=0 && pager->rq_space->budget>0;
}

static int rq_check_budget(RqSpace *space){
  if( space->pages*space->page_size > space->budget
   || space->records*space->page_size + space->temporary_bytes > space->budget ) space->is_exceeded = 1;
  return space->is_exceeded ? SQLITE_FULL : SQLITE_OK;
}

static void rq_free_stamps(RqSpace *space){
  for(u32 i=0; i<space->chunk_slots; i++) free(space->chunks[i]);
  free(space->chunks);
  space->chunks = 0;
  space->chunk_slots = space->chunk_count = space->epoch = 0;
}

/* The stamp of a page; null if there is no memory. */
static u32 *rq_stamp(RqSpace *space, Pgno number){
  u32 slot = number/RQ_CHUNK_PAGES;
  if( slot>=space->chunk_slots ){
    u32 slots = 2*slot + 16;
    u32 **chunks = realloc(space->chunks, slots*sizeof(u32*));
    if( chunks==0 ) return 0;
    memset(chunks + space->chunk_slots, 0, (slots - space->chunk_slots)*sizeof(u32*));
    space->chunks = chunks;
    space->chunk_slots = slots;
  }
  if( space->chunks[slot]==0 ){
    space->chunks[slot] = calloc(RQ_CHUNK_PAGES, sizeof(u32));
    if( space->chunks[slot]==0 ) return 0;
    space->chunk_count++;
  }
  return &space->chunks[slot][number%RQ_CHUNK_PAGES];
}

/* Whether an open savepoint needs a copy of a page that was last written in the epoch `stamp`. This mirrors
** subjRequiresPage(). */
static int rq_needs_record(Pager *pager, Pgno number, u32 stamp){
  RqSpace *space = pager->rq_space;
  PagerSavepoint *savepoints = pager->aSavepoint;
  int i, count = pager->nSavepoint;
  if( savepoints[count-1].rq.epoch==0 ) space->epoch++;
  for(i=count-1; i>=0 && savepoints[i].rq.epoch==0; i--){
    savepoints[i].rq.epoch = space->epoch;
    savepoints[i].rq.first_record = space->records;
  }
  if( stamp==space->epoch ) return 0;
  for(i=0; i<count; i++){
    if( savepoints[i].nOrig>=number && stamp<savepoints[i].rq.epoch ){
      while( ++i<count ) savepoints[i].rq.keeps_records = 1;
      return 1;
    }
  }
  return 0;
}

/* Counts the growth of a temporary file to `bytes`. `held` is what was counted for the file so far. */
static int rq_hold_temporary(long long *held, long long bytes){
  RqSpace *space = rq_statement_space;
  if( space==0 || bytes<=*held ) return SQLITE_OK;
  space->temporary_bytes += bytes - *held;
  *held = bytes;
  return rq_check_budget(space);
}

/* Counts the removal of a temporary file. */
static void rq_release_temporary(long long *held){
  if( rq_statement_space ) rq_statement_space->temporary_bytes -= *held;
  *held = 0;
}

/* Counts a request to write a page of any database. */
static int rq_count_write(PgHdr *page){
  Pager *pager = page->pPager;
  RqSpace *space = pager->rq_space;
  u32 *stamp;
  if( space==0 ){
    /* Each entry starts with new temporary databases, so the size of their statement journals is equal on all nodes. */
    i64 pages = (i64)MAX(pager->dbSize, page->pgno) + pager->nSubRec;
    return pager->tempFile && !pager->memDb ? rq_hold_temporary(&pager->rq_held, pages*pager->pageSize) : SQLITE_OK;
  }
  if( space->budget==0 ) return SQLITE_OK;
  stamp = rq_stamp(space, page->pgno);
  if( stamp==0 ) return SQLITE_IOERR_NOMEM;
  if( pager->nSavepoint>0 && rq_needs_record(pager, page->pgno, *stamp) ){
    if( space==rq_statement_space && (space->statement_allowance -= space->page_size)<0 ) return SQLITE_FULL;
    space->records++;
  }
  space->pages += *stamp<space->entry_epoch;
  *stamp = space->epoch;
  return rq_check_budget(space);
}

/* Counts the release of a savepoint. */
static void rq_count_release(Pager *pager, int savepoint){
  if( rq_is_counted(pager) && savepoint<pager->nSavepoint ){
    RqSavepoint *released = &pager->aSavepoint[savepoint].rq;
    if( released->epoch!=0 && !released->keeps_records ) pager->rq_space->records = released->first_record;
  }
}

static void rq_close_space(Pager *pager){
  rq_release_temporary(&pager->rq_held);
  if( pager->rq_space ) rq_free_stamps(pager->rq_space);
  free(pager->rq_space);
  pager->rq_space = 0;
}

static Pager *rq_main_pager(sqlite3 *db){
  return sqlite3BtreePager(db->aDb[0].pBt);
}

/* Restarts the count with a budget in bytes, or ends it with 0. No savepoint may be open for a restart. */
int rq_limit_space(sqlite3 *db, i64 budget){
  Pager *pager = rq_main_pager(db);
  RqSpace *space = pager->rq_space;
  if( space==0 && budget==0 ) return SQLITE_OK;
  if( space==0 ) space = pager->rq_space = calloc(1, sizeof(RqSpace));
  if( space==0 ) return SQLITE_IOERR_NOMEM;
  if( space->chunk_count>RQ_CHUNKS_KEPT || space->epoch>RQ_EPOCH_MAX ) rq_free_stamps(space);
  space->budget = budget;
  space->page_size = pager->pageSize;
  space->pages = space->records = space->temporary_bytes = space->is_exceeded = 0;
  space->entry_epoch = ++space->epoch;
  return SQLITE_OK;
}

/* Counts this thread's temporary files too, until rq_leave_space. The statement journal may grow by `allowance` bytes. */
void rq_enter_space(sqlite3 *db, i64 allowance){
  Pager *pager = rq_main_pager(db);
  rq_statement_space = rq_is_counted(pager) ? pager->rq_space : 0;
  if( rq_statement_space ) rq_statement_space->statement_allowance = allowance;
}

void rq_leave_space(void){
  rq_statement_space = 0;
}

/* Whether a write was refused because of the budget. */
int rq_is_over_budget(sqlite3 *db){
  Pager *pager = rq_main_pager(db);
  return rq_is_counted(pager) && pager->rq_space->is_exceeded;
}

/* Whether any of the budget is in use. */
int rq_has_used_budget(sqlite3 *db){
  Pager *pager = rq_main_pager(db);
  return rq_is_counted(pager) && (pager->rq_space->pages>0 || pager->rq_space->temporary_bytes>0);
}

int rq_writes_counted_journal(void){
  return rq_journals;
}

/* The size of the database and the WAL together, once the open write transaction is committed and checkpointed. Returns 0
** if the WAL holds no earlier transaction. */
i64 rq_bytes_after_commit(sqlite3 *db){
  Pager *pager = rq_main_pager(db);
  i64 frames;
  if( pager->pWal==0 || walIndexHdr(pager->pWal)->mxFrame==0 ) return 0;
  frames = pager->pWal->hdr.mxFrame;
  for(PgHdr *page=pager->pPCache->pDirty; page!=0; page=page->pDirtyNext) frames++;
  return (i64)pager->dbSize*pager->pageSize + frames*(pager->pageSize + WAL_FRAME_HDRSIZE);
}

/* Removes what follows the last commit from the WAL's file. A write transaction must be open, and have written nothing. */
int rq_trim_wal(sqlite3 *db){
  Pager *pager = rq_main_pager(db);
  Wal *wal = pager->pWal;
  i64 size, end;
  int rc;
  if( wal==0 || !wal->writeLock ) return SQLITE_MISUSE;
  end = walFrameOffset(wal->hdr.mxFrame + 1, pager->pageSize);
  rc = sqlite3OsFileSize(wal->pWalFd, &size);
  return rc==SQLITE_OK && size>end ? sqlite3OsTruncate(wal->pWalFd, end) : rc;
}

/* Sets how many pages are cached before changed ones go to the WAL. Unlike the PRAGMA, this leaves sorting alone. */
void rq_set_page_cache(sqlite3 *db, int pages){
  sqlite3PagerSetCachesize(rq_main_pager(db), pages);
  sqlite3PagerSetSpillsize(rq_main_pager(db), pages);
}
