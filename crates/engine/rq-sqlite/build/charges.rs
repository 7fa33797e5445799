//! The places at which SQLite is charged for the work within a step. `src/c/cost.h` defines the macros, and
//! `src/cost.rs` says what a charge may depend on. Every number here is part of the apply rules.

/// Statements that are inserted at the start of a function.
pub(crate) const PROLOGUES: &[(&str, &str)] = &[
    // Whether these run depends on the node, or on the history of its connection.
    ("sqlite3RunParser", "RQ_UNCHARGED;"),
    ("sqlite3InitOne", "RQ_UNCHARGED;"),
    ("sqlite3VdbePreUpdateHook", "RQ_UNCHARGED;"),
    // Rows. The sorter's comparisons are not counted, because their number depends on the size of its buffer.
    ("accessPayload", "RQ_CHARGE(amt, RQ_PAGES(RQ_LOAD));"),
    (
        "sqlite3BtreeInsert",
        "if( !(flags & BTREE_PREFORMAT) ) \
         RQ_CHARGE(pCur->pKeyInfo ? pX->nKey : (i64)pX->nData + pX->nZero, RQ_PAGES(RQ_STORE));",
    ),
    ("sqlite3VdbeSorterWrite", "RQ_CHARGE(pVal->n, RQ_SORT);"),
    // Values.
    ("sqlite3VdbeMemCopy", "RQ_CHARGE(RQ_BYTES(pFrom), RQ_COPY);"),
    ("sqlite3VdbeMemExpandBlob", "RQ_CHARGE(pMem->u.nZero, 2*RQ_COPY);"),
    ("sqlite3VdbeMemCast", "RQ_CHARGE(RQ_BYTES(pMem), RQ_COPY);"),
    ("sqlite3MemCompare", "if( rq_cost.limit ) rq_charge_comparison(pMem1, pMem2, pColl);"),
    ("sqlite3MemRealValueRC", "RQ_CHARGE(pMem->n, 8);"),
    ("memIntValue", "RQ_CHARGE(pMem->n, RQ_SCAN_BYTE);"),
    // Functions.
    ("isDate", "RQ_CHARGE(argc, 384);"),
    ("patternCompare", "RQ_CHARGE(1, 64);"),
    ("strContainsChar", "RQ_CHARGE(nStr, RQ_SCAN_BYTE);"),
    ("jsonConvertTextToBlob", "RQ_CHARGE(pParse->nJson, RQ_SCAN_BYTE);"),
    ("jsonTranslateTextToBlob", "RQ_CHARGE(1, 64);"),
    ("jsonTranslateBlobToText", "RQ_CHARGE(1, 48);"),
    ("jsonbPayloadSize", "RQ_CHARGE(1, 24);"),
    ("jsonbPayloadSizeInline", "RQ_CHARGE(1, 24);"),
    ("jsonbPayloadSizeSemiInline", "RQ_CHARGE(1, 24);"),
    (
        "jsonLabelCompare",
        "RQ_CHARGE(MIN(nLeft, nRight), rawLeft && rawRight ? RQ_COPY : RQ_PARSE);",
    ),
    ("jsonBlobEdit", "RQ_CHARGE(pParse->nBlob / 2, RQ_COPY);"),
    // Full-text and spatial indexes.
    ("fts5UpdateMethod", "RQ_INDEXING;"),
    ("fts5FlushOneHash", "RQ_INDEXING;"),
    ("sqlite3Fts5Tokenize", "RQ_CHARGE(MAX(nText, 0), rq_is_indexing ? RQ_INDEX : 64);"),
    ("fts5MultiIterNext", "RQ_CHARGE_SEARCH(1, 128);"),
    ("fts5MultiIterNext2", "RQ_CHARGE_SEARCH(1, 640);"),
    ("sqlite3Fts5PoslistNext64", "RQ_CHARGE_SEARCH(1, 48);"),
    ("fts5ApiInst", "RQ_CHARGE(1, 32);"),
    (
        "fts5HighlightAppend",
        "if( rq_cost.limit ) RQ_CHARGE(sqlite3Strlen30(p->zOut) / 2, RQ_COPY);",
    ),
    ("fts3UpdateMethod", "RQ_INDEXING;"),
    ("fts3SegmentMerge", "RQ_INDEXING;"),
    (
        "sqlite3Fts3OpenTokenizer",
        "RQ_CHARGE(n<0 ? sqlite3Strlen30(z) : n, rq_is_indexing ? RQ_INDEX : 64);",
    ),
    ("fts3SegReaderNext", "RQ_CHARGE_SEARCH(1, 512);"),
    ("sqlite3Fts3GetVarintU", "RQ_CHARGE_SEARCH(1, 64);"),
    ("fts3GetDeltaPosition", "RQ_CHARGE(1, 32);"),
    ("fts3ReadNextPos", "RQ_CHARGE(1, 32);"),
    ("rtreeLeafConstraint", "RQ_CHARGE(1, 32);"),
];

/// Statements that are inserted before a text.
pub(crate) const INSERTIONS: &[(&str, &str)] = &[
    // A statement stops where SQLite would call the progress handler, and after a function.
    (
        "\n#ifndef SQLITE_OMIT_PROGRESS_CALLBACK\n  /* Call the progress callback",
        "RQ_STOP_IF_EXHAUSTED",
    ),
    ("(*pCtx->pFunc->xSFunc)(pCtx, pCtx->argc, pCtx->argv);", "rq_charge_arguments(pCtx);"),
    (
        "assert( (pOut->flags&MEM_Str)==0\n",
        "RQ_CHARGE(RQ_BYTES(pOut), 3*RQ_COPY); RQ_STOP_IF_EXHAUSTED",
    ),
    // Aggregates and virtual tables.
    ("pMem->n++;", "rq_charge_arguments(pCtx);"),
    ("UPDATE_MAX_BLOBSIZE(pMem);", "RQ_CHARGE(RQ_BYTES(pMem), 2*RQ_COPY);"),
    ("sqlite3VdbeChangeEncoding(pDest, encoding);", "RQ_CHARGE(RQ_BYTES(pDest), 2*RQ_COPY);"),
    // Concatenation, copies of registers, and records.
    ("if( sqlite3VdbeMemGrow(pOut, (int)nByte+2, pOut==pIn2) ){", "RQ_CHARGE(nByte, RQ_COPY);"),
    (
        "if( (pOut->flags & MEM_Subtype)!=0 &&  (pOp->p5 & 0x0002)!=0 ){",
        "RQ_CHARGE(RQ_BYTES(pOut), RQ_COPY);",
    ),
    ("nByte = nHdr+nData;", "RQ_CHARGE(nData, RQ_COPY);"),
    ("nRem = pSrc->info.nPayload;", "RQ_CHARGE(pSrc->info.nPayload, RQ_LOAD + RQ_STORE);"),
    // Pages that count(*) visits, and that are skipped to reach a column. The pre-update hook fills the cache of
    // overflow pages of a write cursor, so only other cursors are charged.
    ("if( pPage->leaf || !pPage->intKey ){", "RQ_CHARGE(pPage->pBt->pageSize / 8, RQ_COPY);"),
    (
        "rc = getOverflowPage(pBt, nextPage, 0, &nextPage);",
        "if( !(pCur->curFlags & BTCF_WriteFlag) ) RQ_CHARGE(pBt->pageSize, RQ_COPY);",
    ),
    // substr(), instr(), the sets of GLOB, and geopoly_overlap().
    ("if( containsNulOrNonAscii(word) ){", "RQ_CHARGE(8, RQ_COPY);"),
    ("\n    for( ; p1>0; p1--){", "RQ_CHARGE(MIN(p1, argv[0]->n), RQ_SCAN_BYTE);"),
    ("if( nNeedle>nHaystack ) N = 0;", "RQ_CHARGE(N, RQ_SCAN_BYTE);"),
    ("if( c2=='-' && zPattern[0]!=']'", "RQ_CHARGE(1, RQ_PARSE);"),
    ("double y = pSeg->C*rX + pSeg->B;", "RQ_CHARGE(1, 128);"),
];

/// Texts that are replaced.
pub(crate) const REPLACEMENTS: &[(&str, &str)] = &[
    // LIKE and GLOB.
    (
        "(A[0]<0x80?*(A++):sqlite3Utf8Read(&A))",
        "(RQ_CHARGE(1, RQ_PARSE), A[0]<0x80?*(A++):sqlite3Utf8Read(&A))",
    ),
    (
        "zString += strcspn((const char*)zString, zStop);",
        "size_t rq_span = strcspn((const char*)zString, zStop); zString += rq_span; RQ_CHARGE(rq_span + 24, 2);",
    ),
    // Functions that skip characters.
    (
        "#define SQLITE_SKIP_UTF8(zIn) {",
        "#define SQLITE_SKIP_UTF8(zIn) { RQ_CHARGE(1, RQ_SCAN_BYTE);",
    ),
    // instr(), replace(), trim(), and the cache of parsed JSON.
    ("memcmp(zHaystack, zNeedle,", "rq_differs(zHaystack, zNeedle,"),
    ("memcmp(&zStr[i], zPattern,", "rq_differs(&zStr[i], zPattern,"),
    ("memcmp(zIn, azChar[i],", "rq_differs(zIn, azChar[i],"),
    ("memcmp(&zIn[nIn-len],", "rq_differs(&zIn[nIn-len],"),
    ("memcmp(p->a[i]->zJson,", "rq_differs(p->a[i]->zJson,"),
];
