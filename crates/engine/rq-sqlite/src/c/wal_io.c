/* Combines the reads and writes of consecutive WAL frames. Included by sqlite.c.
**
** SQLite makes two system calls to append a page to the WAL, and two more to checkpoint it. These functions write the
** same bytes in fewer calls. Each run is flushed directly after the loop that collects it, so before SQLite syncs a file
** or updates the WAL index, and a failure takes SQLite's own error path. */

/* Only the engine's own VFS combines writes. Any other file may be on a mount, which recognizes commits and checkpoints by
** SQLite's usual writes. */
static int rq_combines_writes(Wal *wal){
  return strncmp(wal->pVfs->zName, "rq-", 3)==0;
}

/* Writes the collected frames, which end at the offset `end`. */
static int rq_flush_frames(Wal *wal, RqFrameRun *run, i64 end){
  int length = run->length;
  run->length = 0;
  return length==0 ? SQLITE_OK : sqlite3OsWrite(wal->pWalFd, run->bytes, length, end - length);
}

/* Adds the frame at `offset`, which directly follows the run. `commit_size` is 0 except in a commit frame. */
static int rq_append_frame(Wal *wal, RqFrameRun *run, PgHdr *page, int commit_size, i64 offset){
  int rc, frame_bytes = WAL_FRAME_HDRSIZE + wal->szPage;
  u8 *frame, commit_header[WAL_FRAME_HDRSIZE];
  if( run->length + frame_bytes > RQ_RUN_BYTES ){
    rc = rq_flush_frames(wal, run, offset);
    if( rc!=SQLITE_OK ) return rc;
  }
  frame = run->bytes + run->length;
  run->length += frame_bytes;
  memcpy(frame + WAL_FRAME_HDRSIZE, page->pData, wal->szPage);
  walEncodeFrame(wal, page->pgno, commit_size, page->pData, commit_size==0 ? frame : commit_header);
  if( commit_size==0 ) return SQLITE_OK;

  /* As in SQLite, the header that commits is written last, so a killed process cannot leave it before a stale page. */
  memset(frame, 0, WAL_FRAME_HDRSIZE);
  rc = rq_flush_frames(wal, run, offset + frame_bytes);
  if( rc!=SQLITE_OK ) return rc;
  return sqlite3OsWrite(wal->pWalFd, commit_header, WAL_FRAME_HDRSIZE, offset);
}

/* Copies the collected pages from the WAL to the database. */
static int rq_flush_pages(Wal *wal, RqPageRun *run){
  int i, rc, count = run->count;
  int page_bytes = walPagesize(wal), frame_bytes = WAL_FRAME_HDRSIZE + page_bytes;
  i64 start = walFrameOffset(run->first_frame, page_bytes) + WAL_FRAME_HDRSIZE;
  u8 bytes[RQ_RUN_BYTES];
  if( count==0 ) return SQLITE_OK;
  run->count = 0;
  rc = sqlite3OsRead(wal->pWalFd, bytes, count*frame_bytes - WAL_FRAME_HDRSIZE, start);
  if( rc!=SQLITE_OK ) return rc;
  for(i=1; i<count; i++) memmove(bytes + i*page_bytes, bytes + i*frame_bytes, page_bytes);
  return sqlite3OsWrite(wal->pDbFd, bytes, count*page_bytes, (run->first_page - 1)*(i64)page_bytes);
}

/* Adds a page that a checkpoint must copy. Runs end at multiples of their greatest length, because the operating system
** caches aligned writes in larger units. */
static int rq_backfill_page(Wal *wal, RqPageRun *run, u32 frame, u32 page){
  u32 count_max = RQ_RUN_BYTES/(WAL_FRAME_HDRSIZE + walPagesize(wal));
  int continues_run = frame==run->first_frame + run->count && page==run->first_page + run->count;
  if( count_max==0 ) return SQLITE_CORRUPT_BKPT;
  if( !continues_run || (page - 1)%count_max==0 || !rq_combines_writes(wal) ){
    int rc = rq_flush_pages(wal, run);
    if( rc!=SQLITE_OK ) return rc;
    run->first_frame = frame;
    run->first_page = page;
  }
  run->count++;
  return SQLITE_OK;
}

/* The function that this thread calls before it publishes a commit in the index of the WAL. */
static _Thread_local void (*rq_commit_observer)(void);

void rq_observe_commits(void (*observer)(void)){
  rq_commit_observer = observer;
}

static void rq_announce_commit(void){
  if( rq_commit_observer ) rq_commit_observer();
}
