//! Our changes to SQLite's source. `src/c/patches.h` defines the macros that they use.
//!
//! The build fails if a function or a text is not found, so no change is lost in an upgrade of SQLite.

use crate::charges;

/// Statements that are inserted at the start of a function.
const PROLOGUES: &[(&str, &str)] = &[
    // Recursion. One unit of depth is a few hundred bytes of stack.
    ("sqlite3_step", "RQ_NEST(8); rq_meter.scope.is_compiling = 0;"),
    (
        "sqlite3RunParser",
        "RQ_NEST(16); rq_meter.scope.is_parsing = rq_meter.scope.is_compiling = 1;",
    ),
    ("sqlite3SelectPrep", "RQ_NEST(0); rq_meter.scope.is_compiling = 1;"),
    ("codeRowTrigger", "RQ_NEST(4);"),
    ("sqlite3Select", "RQ_NEST(3);"),
    ("sqlite3WalkSelect", "RQ_NEST(2); RQ_WORK(8);"),
    ("sqlite3WalkExprNN", "RQ_NEST(1); RQ_WORK(2);"),
    ("sqlite3ExprCodeTarget", "RQ_NEST(1); RQ_WORK(2);"),
    ("exprDup", "RQ_NEST(1); RQ_WORK(8);"),
    ("substExpr", "RQ_NEST(1); RQ_WORK(2);"),
    // The inner loops of the algorithms that are not linear in the text.
    ("sqlite3StrICmp", "RQ_WORK(rq_meter.scope.is_parsing);"),
    ("sqlite3ExprCompare", "RQ_WORK(1);"),
    ("columnTypeImpl", "RQ_WORK(4);"),
    ("whereLoopInsert", "RQ_WORK(32);"),
    // Each token earns an allowance, so that linear work is free.
    ("sqlite3Parser", "RQ_WORK(-64);"),
    // When a connection reads these definitions depends on its history.
    ("sqlite3InitCallback", "RQ_UNMETERED;"),
    ("sqlite3_declare_vtab", "RQ_UNMETERED;"),
    // Past a limit, compiling fails as it does without memory.
    ("sqlite3DbMallocRawNN", "if( rq_must_stop() ) return sqlite3OomFault(db);"),
    (
        "sqlite3ExprCodeGeneratedColumn",
        "if( rq_must_stop() ) sqlite3OomFault(pParse->db); if( pParse->db->mallocFailed ) return;",
    ),
    // The authorizer sees every call and every scan, whatever part of the schema it comes from.
    ("sqlite3VdbeAddFunctionCall", "sqlite3AuthCheck(pParse, RQ_CALL, pFunc->zName, 0, 0);"),
    ("whereLoopAddVirtual", "if( rq_authorize_scan(pBuilder) ) return SQLITE_AUTH;"),
    // It sees only the used columns of a join in parentheses (`src/c/nested_joins.c`).
    ("sqlite3AuthRead", "if( rq_authorize_nested_read(pParse, pExpr, pTabList) ) return;"),
    // The check of a foreign key is not a search (`src/c/searches.c`).
    ("fkLookupParent", "RQ_COMPILES_CONSTRAINT;"),
    ("fkScanChildren", "RQ_COMPILES_CONSTRAINT;"),
    // A transaction whose orphans are counted at its commit (`src/apply/execute/orphans.rs`).
    ("sqlite3FkCheck", "if( pParse->db->rq_skips_key_checks ) return;"),
    // The budget of disk space (`src/c/space.c`).
    ("sqlite3PagerWrite", "int rq_rc = rq_count_write(pPg); if( rq_rc ) return rq_rc;"),
    ("sqlite3PagerSavepoint", "if( op==SAVEPOINT_RELEASE ) rq_count_release(pPager, iSavepoint);"),
    ("sqlite3PagerClose", "rq_close_space(pPager);"),
    ("subjournalPage", "RQ_JOURNALING(pPg->pPager);"),
    (
        "vdbeSorterListToPMA",
        "if( rq_hold_temporary(&pTask->pSorter->rq_held, pTask->file.iEof + pList->szPMA) ) \
         return SQLITE_FULL;",
    ),
    ("sqlite3VdbeSorterReset", "rq_release_temporary(&pSorter->rq_held);"),
    // The variables of `WAL_IO`.
    ("walFrames", "RqFrameRun rq_run; rq_run.length = 0;"),
    ("walCheckpoint", "RqPageRun rq_run = {0};"),
    // Rules 1 to 4 belong to SQLite 3.54.1.
    (
        "versionFunc",
        "if( RQ_BEFORE(5) ){ sqlite3_result_text(context, \"3.54.1\", -1, SQLITE_STATIC); return; }",
    ),
];

/// Texts that are replaced to correct SQLite for replication.
const CORRECTIONS: &[(&str, &str)] = &[
    // Local time is that of the cluster, not of the machine.
    ("if( osLocaltime(&t, &sLocal) ){", "if( rq_local_time(pCtx, t, &sLocal) ){"),
    // The authorizer judges a PRAGMA by the lowest byte of its number (`pragma::is_true`), so SQLite must do the same.
    ("return sqlite3Atoi(z)!=0;", "return (u8)sqlite3Atoi(z);"),
    // FTS5 cannot compile one of its own statements, because of a foreign key for instance. The file is intact.
    (
        "p->rc = (rc==SQLITE_ERROR ? SQLITE_CORRUPT : rc);",
        "p->rc = rc!=SQLITE_ERROR ? rc : RQ_BEFORE(5) ? SQLITE_CORRUPT : SQLITE_CORRUPT_VTAB;",
    ),
    // The hidden column of an FTS5 table is the number of its cursor, which counted all cursors of the connection.
    (
        "pCsr->iCsrId = ++pGlobal->iNextId;",
        "if( !pCsr->pNext && !RQ_BEFORE(6) ) pGlobal->iNextId = 0; pCsr->iCsrId = ++pGlobal->iNextId;",
    ),
    // After an error of its tokenizer, an FTS5 table rejects every use and the commit.
    ("pTab->bTokenizeError = 1;", "pTab->bTokenizeError = rq_needs_rollback = 1;"),
    // Reading the old row caches its size in the cursor, and then the row is overwritten in place. So the pages would
    // depend on whether a node records changes.
    (
        "db->pPreUpdate = &preupdate;",
        "db->pPreUpdate = &preupdate; BtCursor *rq_cursor = pCsr->uc.pCursor; \
      int rq_restores = !RQ_BEFORE(5) && rq_cursor->info.nSize==0; u8 rq_flags = rq_cursor->curFlags;",
    ),
    (
        "sqlite3DbFree(db, preupdate.aRecord);",
        "sqlite3DbFree(db, preupdate.aRecord); \
      if( rq_restores ){ rq_cursor->info.nSize = 0; rq_cursor->curFlags &= rq_flags & ~BTCF_ValidOvfl; }",
    ),
    // The same holds for the program: with a hook, DELETE and ANALYZE would visit each row instead of clearing a table.
    ("&& db->xPreUpdateCallback==0", ""),
    ("}else if( db->xPreUpdateCallback ){", "}else if( 0 ){"),
    ("if( db->xPreUpdateCallback ){\n    pStat1", "if( 0 ){\n    pStat1"),
    // The hook also learns of tables that are cleared or dropped, and of virtual tables (`src/c/history.c`).
    (
        "\ncase OP_Clear: {",
        "\ncase OP_Clear: { if( pOp->p3 ) rq_announce_clear(db, pOp->p2, pOp->p1);",
    ),
    ("\ncase OP_Destroy: {", "\ncase OP_Destroy: { rq_announce_clear(db, pOp->p3, pOp->p1);"),
    (
        "db->vtabOnConflict = pOp->p5;",
        "rq_announce_virtual_write(db, pOp->p4.pVtab); db->vtabOnConflict = pOp->p5;",
    ),
    // Concurrent transactions reserve their generated IDs (`src/c/ids.c`).
    (
        "if( pC->useRandomRowid ){\n      /* IMPL",
        "if( rq_id_hook && (rc = rq_choose_id(db, pC, pOp->p3 ? pMem : 0, &v)) ) \
         goto abort_due_to_error; if( pC->useRandomRowid ){\n      /* IMPL",
    ),
    (
        "AddOp2(pParse->pVdbe, OP_MemMax, memId, regRowid",
        "AddOp3(pParse->pVdbe, OP_MemMax, memId, regRowid, rq_root_of_counter(pParse, memId)",
    ),
    (
        "if( pIn1->u.i<pIn2->u.i){",
        "if( rq_id_hook ) rq_report_counted_id(db, pOp->p3, pIn2->u.i); if( pIn1->u.i<pIn2->u.i){",
    ),
];

/// Statements that are inserted after a text, to check the order of generated IDs (`src/ids`).
const ID_ORDER: &[(&str, &str)] = &[
    ("\ncase OP_Rewind: {", "RQ_CHECK_SEARCH(pOp, 0);"),
    ("\ncase OP_Last: {", "RQ_CHECK_SEARCH(pOp, 0);"),
    ("\ncase OP_Count: {", "RQ_CHECK_SEARCH(pOp, 0);"),
    ("\ncase OP_Found: {", "RQ_CHECK_SEARCH(pOp, 0);"),
    ("\ncase OP_SeekGT: {", "RQ_CHECK_SEARCH(pOp, 0);"),
    ("\ncase OP_SeekScan: {", "RQ_CHECK_SEARCH(pOp + 1, 0);"),
    ("\nnotExistsWithKey:", "RQ_CHECK_SEARCH(pOp, iKey);"),
    ("(v, op, iIdxCur, addrMiss, regBase, nConstraint);", "rq_describe_seek(pParse, nEq);"),
    ("\ncase OP_Insert: {", "RQ_REPORT_CHANGE;"),
    ("\ncase OP_IdxInsert: {", "RQ_REPORT_CHANGE;"),
    ("\ncase OP_Delete: {", "RQ_REPORT_CHANGE;"),
    ("\ncase OP_Clear: {", "RQ_REPORT_CHANGE;"),
    ("\ncase OP_VUpdate: {", "RQ_REPORT_CHANGE;"),
];

/// Fields that are added to structures, for the budget of disk space (`src/c/space.c`).
const SPACE_FIELDS: &[(&str, &str)] = &[
    ("\nstruct Pager {", "struct RqSpace *rq_space; long long rq_held;"),
    ("\nstruct PagerSavepoint {", "RqSavepoint rq;"),
    ("\nstruct VdbeSorter {", "long long rq_held;"),
];

/// Texts that are replaced, so that consecutive frames of the WAL share their system calls (`src/c/wal_io.c`).
const WAL_IO: &[(&str, &str)] = &[
    (
        "rc = walWriteOneFrame(&w, p, nDbSize, iOffset);",
        "rc = rq_combines_writes(pWal) ? rq_append_frame(pWal, &rq_run, p, nDbSize, iOffset) \
         : walWriteOneFrame(&w, p, nDbSize, iOffset);",
    ),
    (
        "if( isCommit && pWal->iReCksum ){",
        "rc = rq_flush_frames(pWal, &rq_run, iOffset); if( rc ) return rc; if( isCommit && pWal->iReCksum ){",
    ),
    ("pWal->hdr.iChange++;", "pWal->hdr.iChange++; rq_announce_commit();"),
    ("rc = sqlite3OsRead(pWal->pWalFd, zBuf, szPage, iOffset);", ""),
    (
        "rc = sqlite3OsWrite(pWal->pDbFd, zBuf, szPage, iOffset);",
        "rc = rq_backfill_page(pWal, &rq_run, iFrame, iDbpage);",
    ),
    (
        "sqlite3OsFileControl(pWal->pDbFd, SQLITE_FCNTL_CKPT_DONE, 0);",
        "if( rc==SQLITE_OK ) rc = rq_flush_pages(pWal, &rq_run); \
         sqlite3OsFileControl(pWal->pDbFd, SQLITE_FCNTL_CKPT_DONE, 0);",
    ),
];

/// Texts that are replaced, so that a checkpoint that a reader stops early leaves the database file
/// in the state of one commit. SQLite omits each page that a later commit has written too, and so
/// always page 1, whose applied index would then be older than the other pages (`src/file/pairing.rs`).
const WHOLE_CHECKPOINTS: &[(&str, &str)] = &[
    (
        "walIteratorInit(Wal *pWal, u32 nBackfill, ",
        "walIteratorInit(Wal *pWal, u32 nBackfill, u32 rq_last_frame, ",
    ),
    ("iLast = pWal->hdr.mxFrame;\n  iFirstPage", "iLast = rq_last_frame;\n  iFirstPage"),
    (
        "walIteratorInit(pWal, pInfo->nBackfill, ",
        "walIteratorInit(pWal, pInfo->nBackfill, \
         rq_combines_writes(pWal) ? mxSafeFrame : pWal->hdr.mxFrame, ",
    ),
];

/// Texts that are replaced, so that the check of a file reads its rows once (`hooks::skip_row_checks`).
const FILE_CHECK: &[(&str, &str)] = &[(
    "if( !IsOrdinaryTable(pTab) ) continue;\n        if( HasRowid(pTab) ){",
    "if( !IsOrdinaryTable(pTab) ) continue; \
     if( isQuick && pObjTab==0 && pTab->iPKey!=pTab->nCol-1 \
      && sqlite3_get_clientdata(db, \"rq_skips_row_checks\") ) continue;\n        if( HasRowid(pTab) ){",
)];

/// Texts that are replaced, so that a nested join reads only its used columns (`hooks::defer_nested_reads`).
const NESTED_JOINS: &[(&str, &str)] =
    &[("sqlite3ResolveExprListNames(&sNC, p->pEList)", "rq_resolve_results(&sNC, p)")];

/// Texts that are replaced, so that a script has the effect that it has on a connection of its own.
const SCRIPTS: &[(&str, &str)] = &[
    (
        "\nstruct sqlite3 {",
        "\nstruct sqlite3 { u8 rq_skips_key_checks, rq_requires_insert, rq_requires_write;",
    ),
    // `RESTRICT` is a check too, although SQLite compiles it as an action.
    (
        "action==OE_Restrict && (db->flags & SQLITE_DeferFKs)",
        "action==OE_Restrict && (db->rq_skips_key_checks || (db->flags & SQLITE_DeferFKs))",
    ),
    // A write must not store the 0 with which `last_insert_rowid()` starts, unless a row has that ID.
    (
        "sqlite3_result_int64(context, sqlite3_last_insert_rowid(db));",
        "if( !rq_refuse_missing_rowid(context) ) sqlite3_result_int64(context, db->lastRowid);",
    ),
    ("db->lastRowid = x.nKey;", "{ db->lastRowid = x.nKey; db->rq_requires_insert &= x.nKey!=0; }"),
    ("db->lastRowid = rowid;", "db->lastRowid = rowid; db->rq_requires_insert &= rowid!=0;"),
];

/// Texts that are replaced, so that entries of older rules store the values that their SQLite stored.
const OLDER_RULES: &[(&str, &str)] = &[
    // The text 'Inf' was 0 as a number.
    ("z,\"Inf\")==0", "z,\"Inf\")==0 && !RQ_BEFORE(5)"),
    // Numeric affinity turned -0.0 into 0, and abs() kept its sign.
    ("(ix || !signbit(", "(ix || RQ_BEFORE(5) || !signbit("),
    ("if( signbit(rVal) )", "if( RQ_BEFORE(5) ? rVal<0 : signbit(rVal) )"),
    // round() added 0.5 if no decimals were requested, and otherwise kept the sign of a zero.
    (
        "zBuf = sqlite3_mprintf(\"%#!.*f\",",
        "if( RQ_BEFORE(5) && n==0 ) r = (double)(i64)(r<0 ? r-0.5 : r+0.5); \
         zBuf = sqlite3_mprintf(RQ_BEFORE(5) ? \"%!.*f\" : \"%#!.*f\",",
    ),
    // printf() rounded with one more digit instead of three.
    (
        "(iRound<=0||iRound>=16)?18:iRound+3",
        "iRound<=0 ? 18 : MIN(18, MIN(iRound, 18) + (RQ_BEFORE(5) ? 1 : 3))",
    ),
    // Whole numbers in the REAL columns of an indexed table took eight bytes.
    ("if( pOp->p5\n       && pIn1->u.i<=", "if( pOp->p5 && !RQ_BEFORE(5)\n       && pIn1->u.i<="),
    // Balancing left other bytes in the unused part of a page.
    (
        "&pPg->aCellIdx[nShift*2], nCell*2)",
        "&pPg->aCellIdx[nShift*2], RQ_BEFORE(5) \
         ? MIN((nCell+nShift)*2, pPg->aDataEnd - &pPg->aCellIdx[nShift*2]) : nCell*2)",
    ),
    // Emptying an FTS5 table kept its cookie.
    ("rc = sqlite3Fts5IndexReadCookie(", "rc = RQ_BEFORE(5) ? 0 : sqlite3Fts5IndexReadCookie("),
    (
        "iCookie++;\n    rc = sqlite3Fts5IndexReinit",
        "iCookie += !RQ_BEFORE(5);\n    rc = sqlite3Fts5IndexReinit",
    ),
    // R*Tree ignored a value assigned to `rowid`.
    ("pNewRowid = aData[1];", "pNewRowid = aData[RQ_BEFORE(5) ? 0 : 1];"),
    // A value that was too long did not end its transaction.
    ("|| mrc==SQLITE_TOOBIG;", "|| (mrc==SQLITE_TOOBIG && !RQ_BEFORE(5));"),
    // Renaming a table changed the definitions first, and the names in a second pass.
    (
        "nTabName = sqlite3Utf8CharLen(zTabName, -1);",
        "nTabName = sqlite3Utf8CharLen(zTabName, -1); \
         if( RQ_BEFORE(5) ) rq_rename_in_two_passes(pParse, iDb, zTabName, zName); else",
    ),
    // A column could be renamed although a view or trigger joined on it.
    ("renameColumnJoinCheck(pWalker->", "if( !RQ_BEFORE(5) ) renameColumnJoinCheck(pWalker->"),
    // The default 1.50 of an added TEXT column kept its spelling.
    ("if( op==TK_FLOAT ){", "if( op==TK_FLOAT && (!RQ_BEFORE(5) || affinity==SQLITE_AFF_BLOB) ){"),
    // INSERT ... SELECT * copied whole records into the parent table of a foreign key.
    (
        "if( sqlite3FkRequired(pParse, pDest, 0, 0) ){",
        "if( sqlite3FkRequired(pParse, pDest, 0, 0) && (!RQ_BEFORE(5) || pDest->u.tab.pFKey) ){",
    ),
    // REPLACE could omit the check of a circular foreign key with SET NULL.
    (
        "Trigger *p = pParse->pTrigCoded;",
        "TriggerPrg *rq_last = sqlite3ParseToplevel(pParse)->pTriggerPrg; \
         Trigger *p = RQ_BEFORE(5) && rq_last ? rq_last->pTrigger : pParse->pTrigCoded;",
    ),
    // Fewer statements had a savepoint, which undoes their rows after an error, and makes FTS write a segment.
    ("sqlite3MayAbort(sqlite3VdbeParser(v));", "RQ_MAY_ABORT(sqlite3VdbeParser(v));"),
    (
        "sqlite3MayAbort(pParse);\n    sqlite3VdbeAddOp4(v, OP_TypeCheck",
        "RQ_MAY_ABORT(pParse);\n    sqlite3VdbeAddOp4(v, OP_TypeCheck",
    ),
    (
        "sqlite3MayAbort(pParse);\n    iReg = sqlite3GetTempRange",
        "RQ_MAY_ABORT(pParse);\n    iReg = sqlite3GetTempRange",
    ),
    ("sqlite3MayAbort(pParse);\n      iSkip =", "RQ_MAY_ABORT(pParse);\n      iSkip ="),
    ("sqlite3MayAbort(pParse);\n      if( bFin )", "RQ_MAY_ABORT(pParse);\n      if( bFin )"),
    ("nFunc ){\n    sqlite3MayAbort(pParse);", "nFunc ){\n    RQ_MAY_ABORT(pParse);"),
    ("pTrigCoded ) sqlite3MayAbort(pParse);", "pTrigCoded ) RQ_MAY_ABORT(pParse);"),
    ("|| fkTriggersExist(", "|| !RQ_BEFORE(5) && fkTriggersExist("),
    ("if( seenReplace && (pIdx->", "if( seenReplace && !RQ_BEFORE(5) && (pIdx->"),
    // Merging FTS5 segments copied the deletion mark of the newest entry alone, even into the oldest segment.
    ("bDel = bOldest ? 0 :", "bDel = RQ_BEFORE(5) ? pSegIter->bDel : bOldest ? 0 :"),
    // An upsert on the rowid saw `excluded` without the affinity of the columns.
    (
        "check. */\n          if( bAffinityDone==0",
        "check. */\n          if( !RQ_BEFORE(5) && bAffinityDone==0",
    ),
    // substr() of an empty blob was NULL.
    ("if( len==0){", "if( len==0 && !RQ_BEFORE(5) ){"),
    // In dates, 'utc' cancelled 'subsec', '+24:00' added nothing, and a modifier could keep February 31.
    ("p->useSubsec = useSubsec;", "p->useSubsec = useSubsec && !RQ_BEFORE(5);"),
    ("is24hr = tx.h==24;", "is24hr = tx.h==24 && !RQ_BEFORE(5);"),
    (
        "if( p->validYMD && p->D>28 ){",
        "if( p->validYMD && p->D>28 && (argc==1 || !RQ_BEFORE(5)) ){",
    ),
];

/// Applies all changes to the amalgamation. Line numbers are preserved.
pub(crate) fn apply(mut source: String) -> String {
    let locate = |&(function, prologue)| {
        let body = body_of(&source, function);
        (body.unwrap_or_else(|| panic!("SQLite has no {function}()")), prologue)
    };
    let mut prologues: Vec<_> = PROLOGUES.iter().chain(charges::PROLOGUES).map(locate).collect();
    prologues.sort_unstable();
    for (body, prologue) in prologues.into_iter().rev() {
        source.insert_str(body, prologue);
    }
    let replacements = [
        CORRECTIONS,
        WAL_IO,
        WHOLE_CHECKPOINTS,
        FILE_CHECK,
        NESTED_JOINS,
        SCRIPTS,
        OLDER_RULES,
        charges::REPLACEMENTS,
    ];
    for (old, new) in replacements.concat() {
        let start = offset_of(&source, old);
        source.replace_range(start..start + old.len(), new);
    }
    for (text, statement) in charges::INSERTIONS {
        source.insert_str(offset_of(&source, text), &format!("{statement} "));
    }
    for (text, statement) in ID_ORDER.iter().chain(SPACE_FIELDS) {
        source.insert_str(offset_of(&source, text) + text.len(), &format!(" {statement}"));
    }
    // A PRAGMA takes effect as it is parsed, so it must not be compiled if a syntax error follows.
    let pragma = "{sqlite3Pragma(";
    assert_eq!(source.matches(pragma).count(), 5, "SQLite must have five forms of PRAGMA");
    source.replace(pragma, "{if( yyLookahead==TK_SEMI || RQ_BEFORE(6) ) sqlite3Pragma(")
}

/// The offset of the only occurrence of `text`.
fn offset_of(source: &str, text: &str) -> usize {
    let offsets: Vec<_> = source.match_indices(text).collect();
    assert_eq!(offsets.len(), 1, "SQLite must contain {text} exactly once");
    offsets[0].0
}

/// The offset after the opening brace of a function's definition.
fn body_of(source: &str, function: &str) -> Option<usize> {
    source.match_indices(&format!("{function}(")).find_map(|(start, _)| {
        let prefix = source[..start].rsplit('\n').next()?;
        let is_declaration = (prefix.starts_with("static ") || prefix.starts_with("SQLITE_"))
            && prefix.ends_with([' ', '*']);
        let mut lines = source[start..].split_inclusive('\n');
        let mut end = start;
        while is_declaration && !source[..end].ends_with(");\n") {
            end += lines.next()?.len();
            if source[..end].ends_with("){\n") {
                return Some(end - 1);
            }
        }
        None
    })
}
