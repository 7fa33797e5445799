//! Prevents crashes, undefined behavior and damage to files, under all rules.

use super::{Fix, after, before, replace};

pub(super) const FIXES: &[Fix] = &[
    // Closing a descriptor drops the locks of the whole process, so no thread may take one meanwhile.
    before(
        "unixClose",
        "if( pInode->nLock && pFile->h>=0 ){",
        "if( !pInode->nLock && pFile->h>=0 ){ robust_close(pFile, pFile->h, __LINE__); pFile->h = -1; }",
    ),
    // A commit to the WAL need not raise the change counter, so it cannot vouch for the cache afterwards.
    after(
        "sqlite3PagerCloseWal",
        "pagerFixMaplimit(pPager);",
        "memset(pPager->dbFileVers, 0xff, sizeof(pPager->dbFileVers));",
    ),
    // Without write access to its index, a WAL with a header and no frames was retried until an error.
    replace("walBeginShmUnreliable", "szWal<WAL_HDRSIZE", "szWal<=WAL_HDRSIZE"),
    // After a deletion, the cursor read the next cell through the overflow pages of the deleted one.
    // Older rules keep that, because it mostly fails the entry, but no longer overrun the list of pages.
    after(
        "sqlite3BtreeDelete",
        "pCur->info.nSize = 0;",
        "if( RQ_SINCE(12) ) pCur->curFlags &= ~(BTCF_ValidNKey|BTCF_ValidOvfl);",
    ),
    before(
        "accessPayload",
        "pCur->aOverflow[iIdx] = nextPage;",
        "if( RQ_SINCE(12) || iIdx<sqlite3MallocSize(pCur->aOverflow)/(int)sizeof(Pgno) )",
    ),
    // Four of the largest dividers of an index exceed a page. The buffer stays too small to be charged.
    after("balance", "sqlite3PageMalloc(pCur->pBt->pageSize", "+ 256"),
    // The sorter's fast comparisons assume that the size of a record's header takes one byte.
    before(
        "sqlite3VdbeSorterWrite",
        "getVarint32NR((const u8*)&pVal->z[1], t);",
        "if( pVal->z[0] & 0x80 ) pSorter->typeMask = 0;",
    ),
    // The body of a RIGHT JOIN overwrote the arguments that json_each() still pointed to.
    before(
        "sqlite3WhereRightJoinLoop",
        "pParse->withinRJSubrtn++;",
        "if( IsVirtual(pTabItem->pSTab) ) sqlite3ClearTempRegCache(pParse);",
    ),
    // In a UTF-16 database, a blob changes its length when it becomes text.
    before(
        "concatFuncCore",
        "n += sqlite3_value_bytes(argv[i]);",
        "if( ENC(db)!=SQLITE_UTF8 ) sqlite3_value_text(argv[i]);",
    ),
    after("concatwsFunc", "if( zSep==0 ) return;", "nSep = sqlite3_value_bytes(argv[0]);"),
    // UTF-16 text of an odd length has no terminator where its readers look for one.
    before(
        "sqlite3VdbeMemCast",
        "if( encoding!=SQLITE_UTF8 ) pMem->n &= ~1;",
        "if( encoding!=SQLITE_UTF8 && (pMem->flags & MEM_Str) && (pMem->n & 1) ) pMem->flags &= ~MEM_Term;",
    ),
    after(
        "sqlite3VdbeExec",
        "pDest->flags = aFlag[t&1];",
        "if( encoding!=SQLITE_UTF8 && (len & 1) ) pDest->flags &= ~MEM_Term;",
    ),
    // A trigger on a shadow table can end the transaction, and OR IGNORE then continued without one.
    before(
        "sqlite3VdbeExec",
        "if( (rc&0xff)==SQLITE_CONSTRAINT && pOp->p4.pVtab->bConstraint ){",
        "if( (rc==SQLITE_OK || pOp->p5==OE_Ignore) && sqlite3_txn_state(db, 0)!=SQLITE_TXN_WRITE ){ \
         if( rc==SQLITE_OK ) rc = SQLITE_ABORT_ROLLBACK; goto abort_due_to_error; }",
    ),
    // A comment in the definition of an R*Tree can hide auxiliary columns from SQLite.
    after("rtreeUpdate", "jj<pRtree->nAux", "&& pRtree->nDim2+3+jj<nData"),
    // Errors, and allocations that a limit refuses. The first left a pointer to the stack behind, the
    // second left the authorizer off, and the third read a path that was not stored.
    after(
        "analyzeAggregate",
        "findOrCreateAggInfoColumn(pParse, pAggInfo, &tmp);",
        "if( pParse->nErr && tmp.pAggInfo && pAggInfo->aCol[tmp.iAgg].pCExpr==&tmp ) \
         pAggInfo->aCol[tmp.iAgg].pCExpr = 0;",
    ),
    replace("checkTypeFunc", "db->xAuth = 0;", ""),
    before("checkTypeFunc", "rc = sqlite3_prepare_v2(", "db->xAuth = 0;"),
    before(
        "jsonEachFilter",
        "p->nParent = 0;",
        "if( p->path.eErr & JSTRING_OOM ){ p->path.eErr = 0; return SQLITE_NOMEM; }",
    ),
    // Schemas that only an edit or a malformed file can hold.
    after(
        "sqlite3CreateIndex",
        "if( IN_SPECIAL_PARSE ) zName[7]++;",
        "if( db->init.busy && !IN_SPECIAL_PARSE && sqlite3FindIndex(db, zName, pDb->zDbSName) ){ \
         sqlite3ErrorMsg(pParse, \"index %s already exists\", zName); goto exit_create_index; }",
    ),
    after(
        "sqlite3CreateIndex",
        "pDb = &db->aDb[iDb];",
        "if( db->init.busy && pTblName && pTab->tnum==SCHEMA_ROOT ){ \
         sqlite3ErrorMsg(pParse, \"table %s may not be indexed\", pTab->zName); goto exit_create_index; }",
    ),
    before("sqlite3RunVacuum", "sqlite3BtreeClose(pDb->pBt);", "sqlite3VtabRollback(db);"),
    // Malformed pages, which a mount can send and a file can hold.
    after(
        "btreeComputeFreeSpace",
        "iCellLast = usableSize - 4;",
        "if( top<iCellFirst ) return SQLITE_CORRUPT_PAGE(pPage);",
    ),
    after("pageFreeArray", "iAfter = iOfst+sz;", "if( &aData[iAfter]>pEnd ) return 0;"),
    after(
        "copyNodeContent",
        "iData = get2byteNotZero(&aFrom[iFromHdr+5]);",
        "if( iData>(int)pBt->usableSize ){ *pRC = SQLITE_CORRUPT_PAGE(pFrom); return; }",
    ),
    before(
        "balance",
        "if( rc==SQLITE_OK && pParent->nFree<0 ){",
        "if( rc==SQLITE_OK && !rq_is_valid_parent(pParent, iIdx, pPage) ) rc = SQLITE_CORRUPT_PAGE(pParent);",
    ),
    after("balance", "}while( rc==SQLITE_OK );", "if( rc ) pCur->pPage->nOverflow = 0;"),
    after(
        "sqlite3BtreeDelete",
        "nCell = pLeaf->xCellSize(pLeaf, pCell);",
        "if( pCell+nCell>pLeaf->aDataEnd ) return SQLITE_CORRUPT_PAGE(pLeaf);",
    ),
    after(
        "sqlite3BtreeTransferRow",
        "if( aIn+nIn+4>pSrc->pPage->aDataEnd",
        "|| (nRem-nIn)/pSrc->pBt->usableSize>=btreePagecount(pSrc->pBt)",
    ),
    replace(
        "sqlite3BtreeRowCountEst",
        "n *= pCur->apPage[i]->nCell+1;",
        "if( sqlite3MulInt64(&n, pCur->apPage[i]->nCell+1) ) return LARGEST_INT64;",
    ),
    after(
        "walDecodeFrame",
        "if( pgno==0",
        "|| pgno==0xffffffff || sqlite3Get4byte(&aFrame[4])==0xffffffff",
    ),
    before(
        "SplitNode",
        "aCell = sqlite3_malloc64(",
        "if( pNode->iNode==1 && pRtree->iDepth+1>=RTREE_MAX_DEPTH ) return SQLITE_CORRUPT_VTAB;",
    ),
];
