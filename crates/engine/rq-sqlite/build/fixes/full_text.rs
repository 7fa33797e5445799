//! Corrects the results of full-text searches from rules 12 on, and their crashes under all rules.
//!
//! With `writable_schema`, a client can store any bytes in a full-text index.

use super::{Fix, after, before, replace};

pub(super) const FIXES: &[Fix] = &[
    // FTS5 searched once for each value of an IN list, and returned a row once for each that it matched.
    replace(
        "fts5BestIndexMethod",
        "if( p->usable==0 || iCol<0 ){",
        "if( RQ_SINCE(12) && p->usable && iCol>=0 && sqlite3_vtab_in(pInfo, i, -1) ){ \
         idxStr[iIdxStr] = 0; \
         pTab->base.zErrMsg = sqlite3_mprintf(\"fts5: a search cannot use IN, or = with OR; use MATCH\"); \
         return SQLITE_ERROR; } if( p->usable==0 || iCol<0 ){",
    ),
    // A leaf can exceed the page size by a few bytes, and its size must fit into 16 bits.
    replace(
        "sqlite3Fts5ConfigSetValue",
        "pConfig->pgsz = pgsz;",
        "pConfig->pgsz = RQ_SINCE(12) ? MIN(pgsz, 0xffff - 20) : pgsz;",
    ),
    // A scan closes the pending entries that it passes, so a later write must not append to them.
    after(
        "fts5SegIterNext",
        "sqlite3Fts5HashScanNext(p->pHash);",
        "if( RQ_SINCE(12) ) p->bDelete = 0;",
    ),
    after(
        "fts5SegIterNext_None",
        "sqlite3Fts5HashScanNext(p->pHash);",
        "if( RQ_SINCE(12) ) p->bDelete = 0;",
    ),
    // matchinfo() counted the hits of a NEAR group by the state of the rest of the query.
    before(
        "fts3EvalGatherStats",
        "iDocid = pRoot->iDocid;",
        "Fts3Expr *rq_group = RQ_SINCE(12) ? rq_near_group(pExpr) : pRoot;",
    ),
    replace(
        "fts3EvalGatherStats",
        "sqlite3Fts3ExprIterate(pRoot,",
        "sqlite3Fts3ExprIterate(rq_group,",
    ),
    replace(
        "fts3EvalGatherStats",
        "&& pRoot->eType==FTSQUERY_NEAR",
        "&& rq_group->eType==FTSQUERY_NEAR",
    ),
    replace(
        "fts3EvalGatherStats",
        "sqlite3Fts3EvalTestDeferred(pCsr, &rc)",
        "rq_misses_row(pCsr, RQ_SINCE(12) ? rq_group : pCsr->pExpr, &rc)",
    ),
    replace("fts3EvalGatherStats", "fts3EvalUpdateCounts(pRoot,", "fts3EvalUpdateCounts(rq_group,"),
    // The rest applies under all rules.
    //
    // SQL can forge the number of an FTS5 cursor, and so reach one that has no row or is in use.
    after(
        "fts5ApiCallback",
        "if( pCsr==0 ||",
        "CsrFlagTest(pCsr, FTS5CSR_EOF) || !rq_owns_cursor(context->pVdbe, pCsr) ||",
    ),
    after(
        "fts5VocabOpenMethod",
        "pFts5 = sqlite3Fts5TableFromCsrid(pTab->pGlobal, iId);",
        "if( !rq_owns_cursor((Vdbe*)pStmt, fts5CursorFromCsrid(pTab->pGlobal, iId)) ) pFts5 = 0;",
    ),
    // A copy of the pointer to an FTS3 cursor could outlive the cursor.
    after(
        "sqlite3_result_value",
        "sqlite3VdbeMemCopy(pOut, pValue);",
        "if( (pOut->flags & MEM_Null) && (pOut->flags & MEM_Term) ) pOut->flags &= ~(MEM_Term|MEM_Subtype);",
    ),
    // A view with external content can lead back to the table through a statement that is cached.
    before(
        "fts5FilterMethod",
        "rc = fts5CheckTokenizeError(pTab);",
        "if( pConfig->bLock ){ \
         pTab->p.base.zErrMsg = sqlite3_mprintf(\"recursively defined fts5 content table\"); \
         return SQLITE_ERROR; }",
    ),
    // A statement that a flush runs can open a savepoint, which began another flush.
    before("fts5IndexFlush", "if( p->flushRc ){", "if( p->bInSync & RQ_FLUSHING ) return;"),
    replace(
        "fts5IndexFlush",
        "fts5FlushOneHash(p);",
        "p->bInSync |= RQ_FLUSHING; fts5FlushOneHash(p); p->bInSync &= ~RQ_FLUSHING;",
    ),
    before(
        "sqlite3Fts5StorageSync",
        "if( p->bTotalsValid ){",
        "if( p->pIndex->bInSync & RQ_FLUSHING ) return SQLITE_OK;",
    ),
    replace(
        "sqlite3Fts5StorageSync",
        "rc = fts5StorageSaveTotals(p);",
        "p->pIndex->bInSync |= RQ_FLUSHING; rc = fts5StorageSaveTotals(p); \
         p->pIndex->bInSync &= ~RQ_FLUSHING;",
    ),
    // These two cursors read pending entries that a write or a flush then freed.
    after(
        "fts5VocabFilterMethod",
        "fts5VocabResetCursor(pCsr);",
        "if( pCsr->pFts5->pIndex->nPendingData && (rc = sqlite3Fts5FlushToDisk(pCsr->pFts5)) ) return rc;",
    ),
    replace(
        "fts5TripCursors",
        "pCsr->ePlan==FTS5_PLAN_MATCH",
        "(pCsr->ePlan==FTS5_PLAN_MATCH || pCsr->ePlan==FTS5_PLAN_SOURCE)",
    ),
    // With tokendata, a phrase can be empty, and a term can be in a row but not in the index.
    after(
        "fts5ExprPopulatePoslistsCb",
        "if( p->aPopulator[i].bOk==0 ) continue;",
        "if( pExpr->apExprPhrase[i]->nTerm==0 ) continue;",
    ),
    before(
        "sqlite3Fts5IterToken",
        "if( pT==0 ){",
        "if( pT==0 && pIter->nSeg==0 ){ *ppOut = 0; *pnOut = 0; return SQLITE_OK; }",
    ),
    before(
        "sqlite3Fts5IndexIterWriteTokendata",
        "if( pIter->nSeg>0 ){",
        "if( pT==0 && pIter->nSeg==0 ) return SQLITE_OK;",
    ),
    // Malformed records of FTS5.
    after("sqlite3Fts5PoslistNext64", "if( iVal<2", "|| i>n"),
    after(
        "fts5ExprNearTest",
        "fts5BufferSet(&rc, &pPhrase->poslist, pIter->nData, pIter->pData);",
        "if( !fts5BufferGrow(&rc, &pPhrase->poslist, 8) ) memset(&pPhrase->poslist.p[pPhrase->poslist.n], 0, 8);",
    ),
    before("fts5IterSetOutputsTokendata", "iRowid==p->base.iRowid", "!p->base.bEof &&"),
    before(
        "fts5IndexExtractColset",
        "while( pColset->aiCol[i]<iCurrent ){",
        "if( p>pEnd ){ *pRc = FTS5_CORRUPT; return; }",
    ),
    replace("fts5MergePrefixLists", "int nOut = 0;", "i64 nOut = 0;"),
    before(
        "fts5MergePrefixLists",
        "if( sqlite3Fts5BufferSize(&p->rc, &out, nOut) ) return;",
        "if( nOut>0x7fffffff ){ p->rc = SQLITE_NOMEM; return; }",
    ),
    before(
        "fts5WriteAppendTerm",
        "fts5WriteBtreeTerm(p, pWriter, n, pTerm);",
        "if( n>nTerm ){ p->rc = FTS5_CORRUPT; return; }",
    ),
    after(
        "fts5StorageDecodeSizeArray",
        "int iOff = 0;",
        "if( nBlob>0 && aBlob[nBlob-1]>=0x80 ) return 1;",
    ),
    before(
        "fts5ApiColumnSize",
        "CsrFlagClear(pCsr, FTS5CSR_REQUIRE_DOCSIZE);",
        "if( rc==SQLITE_OK )",
    ),
    after(
        "fts5SetupTokendataIter",
        "pSet = fts5AppendTokendataIter(p, pSet, pNew);",
        "if( p->rc==SQLITE_OK && fts5BufferCompare(pSmall, &bSeek)<0 ) p->rc = FTS5_CORRUPT;",
    ),
    // FTS3 and FTS4 used the positions of a phrase that had ended, been freed, or had no statistics.
    before("fts3EvalTestExpr", "pExpr->iDocid==pCsr->iPrevId && pExpr->pPhrase", "!pExpr->bEof &&"),
    before(
        "fts3SnippetFindPositions",
        "pPhrase->nToken = pExpr->pPhrase->nToken;",
        "pPhrase->pList = pPhrase->pHead = pPhrase->pTail = 0;",
    ),
    before("fts3EvalUpdateCounts", "pPhrase && pPhrase->doclist.pList", "pExpr->aMI &&"),
    // Malformed records of FTS3 and FTS4. The merge of two malformed lists can outgrow its buffer.
    after(
        "fts3PoslistPhraseMerge",
        "int iCol2 = 0;",
        "if( !rq_is_position_list(p1) || !rq_is_position_list(p2) ){ \
         fts3PoslistCopy(0, pp1); fts3PoslistCopy(0, pp2); return 0; }",
    ),
    after("fts3SegWriterAdd", "nReq = sqlite3Fts3VarintLen(nPrefix) +", "(i64)"),
    after("fts3SegWriterAdd", "nReq = 1 +", "(i64)"),
    before(
        "fts3SegWriterAdd",
        "pWriter->nLeafData += nReq;",
        "if( nReq>0x7fffffff ) return FTS_CORRUPT_VTAB;",
    ),
    after("nodeReaderInit", "&p->iChild);", "if( p->iOff>nNode ) return FTS_CORRUPT_VTAB;"),
    replace("fts3TruncateSegment", "fts3TruncateNode(aRoot,", "rq_truncate_padded_node(aRoot,"),
    after("fts3TruncateSegment", "sqlite3_stmt *pFetch = 0;", "int rq_depth = 0;"),
    after(
        "fts3TruncateSegment",
        "iNewStart = iBlock;",
        "if( ++rq_depth>RQ_SEGMENT_DEPTH_MAX ){ rc = FTS_CORRUPT_VTAB; break; }",
    ),
    replace(
        "fts3MatchinfoValues",
        "sqlite3Fts3GetVarint(a, &nToken)",
        "(RQ_CHARGE_SEARCH(1, 64), sqlite3Fts3GetVarintBounded(a, pEnd, &nToken))",
    ),
    before(
        "fts3SegmentMerge",
        "iNewLevel = getAbsoluteLevel(p, iLangid, iIndex, iLevel+1);",
        "if( iLevel+1>=FTS3_SEGDIR_MAXLEVEL ){ rc = FTS_CORRUPT_VTAB; goto finished; }",
    ),
    after(
        "sqlite3Fts3Incrmerge",
        "iAbsLevel>(nMod<<32)",
        "|| (iAbsLevel+1) % FTS3_SEGDIR_MAXLEVEL==0",
    ),
];
