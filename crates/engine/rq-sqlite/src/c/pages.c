/* Reads and writes whole pages of the main database through the pager. Included by sqlite.c.
**
** sqlite_dbpage cannot do this: it leaves the connection's parsed pages stale, does not truncate when page 1 is written
** too, and runs auto-vacuum by the old header. */

/* The number of pages, as the open transaction sees it. */
unsigned int rq_page_count(sqlite3 *db){
  return db->aDb[0].pBt->pBt->nPage;
}

/* The page size in bytes. */
unsigned int rq_page_size(sqlite3 *db){
  return db->aDb[0].pBt->pBt->pageSize;
}

/* Copies a page into `data`. */
int rq_read_page(sqlite3 *db, unsigned int number, unsigned char *data){
  Btree *tree = db->aDb[0].pBt;
  DbPage *page = 0;
  int rc = tree->inTrans==TRANS_WRITE ? sqlite3PagerGet(tree->pBt->pPager, number, &page, 0) : SQLITE_MISUSE;
  if( rc==SQLITE_OK ) memcpy(data, sqlite3PagerGetData(page), tree->pBt->pageSize);
  sqlite3PagerUnref(page);
  return rc;
}

/* Overwrites a page without reading it first. Only for WAL mode, whose rollback needs no copy of the old page. */
int rq_write_page(sqlite3 *db, unsigned int number, const unsigned char *data){
  Btree *tree = db->aDb[0].pBt;
  DbPage *page = 0;
  int rc = SQLITE_MISUSE;
  if( tree->inTrans==TRANS_WRITE && tree->pBt->pPager->pWal!=0 ){
    page = sqlite3PagerLookup(tree->pBt->pPager, number);
    rc = page ? SQLITE_OK : sqlite3PagerGet(tree->pBt->pPager, number, &page, PAGER_GET_NOCONTENT);
  }
  if( rc==SQLITE_OK ) rc = sqlite3PagerWrite(page);
  if( rc==SQLITE_OK ){
    memcpy(sqlite3PagerGetData(page), data, tree->pBt->pageSize);
    ((MemPage*)sqlite3PagerGetExtra(page))->isInit = 0;
  }
  sqlite3PagerUnref(page);
  return rc;
}

/* Finds the page numbers in a b-tree page with SQLite's own parser. For each, `found` gets its offset times two, plus
** one if it leads to an overflow page. `found` has space for half as many numbers as the page has bytes. */
int rq_page_pointers(sqlite3 *db, unsigned int number, unsigned int *found, unsigned int *count){
  Btree *tree = db->aDb[0].pBt;
  MemPage *page = 0;
  unsigned int last = tree->pBt->usableSize - 4;
  int i;
  int rc = tree->inTrans==TRANS_WRITE ? getAndInitPage(tree->pBt, number, &page, 0) : SQLITE_MISUSE;
  *count = 0;
  if( rc!=SQLITE_OK ) return rc;
  if( !page->leaf ) found[(*count)++] = 2*(page->hdrOffset + 8);
  for(i=0; i<page->nCell && rc==SQLITE_OK; i++){
    u8 *cell = findCell(page, i);
    unsigned int offset = (unsigned int)(cell - page->aData);
    CellInfo info;
    if( offset>last ){
      rc = SQLITE_CORRUPT;
      break;
    }
    if( !page->leaf ) found[(*count)++] = 2*offset;
    page->xParseCell(page, cell, &info);
    if( info.nLocal<info.nPayload ){
      offset += info.nSize - 4;
      if( offset>last ) rc = SQLITE_CORRUPT;
      found[(*count)++] = 2*offset + 1;
    }
  }
  releasePage(page);
  return rc;
}

/* Sets the size that the commit gives the database. */
int rq_set_page_count(sqlite3 *db, unsigned int count){
  Btree *tree = db->aDb[0].pBt;
  BtShared *shared = tree->pBt;
  int rc = tree->inTrans==TRANS_WRITE ? sqlite3PagerWrite(shared->pPage1->pDbPage) : SQLITE_MISUSE;
  if( rc!=SQLITE_OK ) return rc;
  put4byte(&shared->pPage1->aData[28], count);
  shared->nPage = count;
  shared->bDoTruncate = 1;
  return SQLITE_OK;
}

/* Like rq_set_page_count, and forgets the schema. The next transaction reads the auto-vacuum mode from the header
** again. */
int rq_finish_pages(sqlite3 *db, unsigned int count){
  int rc = rq_set_page_count(db, count);
  if( rc!=SQLITE_OK ) return rc;
  db->aDb[0].pBt->pBt->autoVacuum = 0;
  sqlite3ResetAllSchemasOfConnection(db);
  return SQLITE_OK;
}

/* Begins a read transaction although the read barrier is set (see rq_set_read_barrier), on a private copy of the index
** without the read barrier. The read mark in the copy protects nothing, so the caller must take the write lock next, which
** fails if the snapshot is no longer the newest. */
static int rq_begin_past_barrier(Btree *tree, Wal *wal){
  volatile u32 *shared = wal->apWiData[0];
  WalIndexHdr *copy = sqlite3_malloc(WALINDEX_PGSZ);
  int rc;
  if( copy==0 ) return SQLITE_NOMEM;
  memcpy(copy, (void*)shared, WALINDEX_PGSZ);
  copy[1].unused = 0;
  if( copy[0].isInit && memcmp(&copy[0], &copy[1], sizeof(WalIndexHdr))==0 ){
    /* A restart of the WAL would rewrite the header, and lift the read barrier before the commit. */
    ((WalCkptInfo*)&copy[2])->nBackfill = 0;
    wal->apWiData[0] = (u32*)copy;
  }
  rc = sqlite3BtreeBeginTrans(tree, 0, 0);
  wal->apWiData[0] = shared;
  sqlite3_free(copy);
  return rc;
}

/* Begins a write transaction on a database in WAL mode, without reading its schema. Only for a mount's copy: the connection
** never syncs afterwards. A sync of the WAL needs the kernel's lock on its inode, which an application holds while its
** commit waits for the agent. */
int rq_begin_pages(sqlite3 *db){
  Btree *tree = db->aDb[0].pBt;
  Pager *pager = tree->pBt->pPager;
  volatile u32 *index = 0;
  int was_open = 0;
  int rc = pager_wait_on_lock(pager, SHARED_LOCK);
  sqlite3PagerSetFlags(pager, PAGER_SYNCHRONOUS_OFF|PAGER_CACHESPILL);
  if( rc==SQLITE_OK ) rc = sqlite3PagerOpenWal(pager, &was_open);
  if( rc==SQLITE_OK ) rc = walIndexPage(pager->pWal, 0, &index);
  if( rc==SQLITE_OK && index!=0 && walIndexHdr(pager->pWal)[1].unused ) rc = rq_begin_past_barrier(tree, pager->pWal);
  if( rc==SQLITE_OK ) rc = sqlite3BtreeBeginTrans(tree, 1, 0);
  if( rc!=SQLITE_OK ) sqlite3BtreeRollback(tree, SQLITE_OK, 0);
  return rc;
}

/* Commits or rolls back the transaction of rq_begin_pages. */
int rq_end_pages(sqlite3 *db, int commit){
  return commit ? sqlite3BtreeCommit(db->aDb[0].pBt) : sqlite3BtreeRollback(db->aDb[0].pBt, SQLITE_OK, 0);
}

/* Makes the two copies of the WAL index's header differ, so that no connection can begin to read without a lock. */
void rq_set_read_barrier(sqlite3 *db){
  Wal *wal = sqlite3BtreePager(db->aDb[0].pBt)->pWal;
  if( wal!=0 && wal->nWiData>0 && wal->apWiData[0]!=0 ) walIndexHdr(wal)[1].unused = 1;
}
