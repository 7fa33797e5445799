//! Corrects the programs that SQLite compiles for windows, joins and writes, from rules 12 on.

use super::{Fix, after, before, replace};

pub(super) const FIXES: &[Fix] = &[
    // The rows before a frame are counted once, not once for each function whose FILTER they pass.
    replace("windowAggStep", "OP_IfPos, iSkip, 0, 1)", "OP_IfPos, iSkip, 0, RQ_BEFORE(12))"),
    after(
        "windowAggStep",
        "if( addrIf ) sqlite3VdbeJumpHere(v, addrIf);",
        "if( RQ_SINCE(12) && !pWin->pNextWin ) \
         rq_count_down(v, bInverse ? p->regSkipInv : p->regSkipStep);",
    ),
    // Beside a window function, a constant in GROUP BY was taken for a column number a second time.
    after(
        "sqlite3WindowRewrite",
        "p->pGroupBy = 0;",
        "if( RQ_SINCE(12) ) rq_replace_integers_with_null(pGroupBy);",
    ),
    // The base of the first window of a WINDOW clause was ignored. The parser now keeps the names
    // that lead to it, which older rules never read.
    before(
        "sqlite3WindowChain",
        "sqlite3DbFree(db, pWin->zBase);",
        "if( pWin->zName && pExist->zBase ) return;",
    ),
    before(
        "sqlite3WindowUpdate",
        "if( pWin->zName && pWin->eFrmType==0 ){",
        "if( RQ_SINCE(12) ) rq_inherit_windows(pParse, pList);",
    ),
    // The buffer of a window stores no subtypes, so JSON became plain text. It gets a column for them.
    after(
        "selectWindowRewriteExprCb",
        "int iCol = -1;",
        "int rq_subtypes = RQ_NEEDS_SUBTYPE(pParse, pExpr) \
         ? rq_append_subtype(pParse, &p->pSub, pExpr) : -1;",
    ),
    after(
        "selectWindowRewriteExprCb",
        "pExpr->flags = f;",
        "if( rq_subtypes>=0 ){ pExpr->affExpr = RQ_HAS_SUBTYPE_COLUMN; pExpr->iAgg = rq_subtypes; }",
    ),
    // A virtual column has a subtype, but its copy in an index or in a subquery has none.
    replace(
        "sqlite3ExprCodeTarget",
        "iReg = sqlite3ExprCodeGetColumn(pParse, pExpr->y.pTab,",
        "iReg = rq_code_column(pParse, pExpr,",
    ),
    before(
        "exprNodeCanReturnSubtype",
        "if( pExpr->op!=TK_FUNCTION && pExpr->op!=TK_AGG_FUNCTION ){",
        "if( RQ_SINCE(12) && rq_is_virtual_column(pExpr) ){ pWalker->eCode = 1; return WRC_Abort; }",
    ),
    before(
        "findOrCreateAggInfoColumn",
        "goto fix_up_expr;",
        "if( RQ_SINCE(12) && pCol->pCExpr ) pCol->pCExpr->flags |= pExpr->flags & EP_SubtArg;",
    ),
    after(
        "substExpr",
        "if( pNat!=pColl ||",
        "(RQ_SINCE(12) && ExprHasProperty(pExpr, EP_SubtArg) && rq_is_virtual_column(pNew)) ||",
    ),
    before("whereLoopAddBtree", "m==TOPBIT", "RQ_SINCE(12) && pProbe->bHasVCol ? 0 :"),
    // Index entries and generated columns saw the subtypes of a new row, which the stored row lacks.
    after(
        "sqlite3ExprCodeTarget",
        "pCol->colFlags &= ~(COLFLAG_BUSY|COLFLAG_NOTAVAIL);",
        "if( RQ_SHOWS_SUBTYPE(pParse, pExpr) && (pCol->colFlags & COLFLAG_STORED) ) \
         return rq_copy_as_stored(v, pCol, iSrc, target);",
    ),
    after(
        "sqlite3ExprCodeTarget",
        "iSrc = sqlite3TableColumnToStorage(pTab, iCol) - pParse->iSelfTab;",
        "if( RQ_SHOWS_SUBTYPE(pParse, pExpr) && !(pCol->colFlags & COLFLAG_GENERATED) ) \
         return rq_copy_as_stored(v, pCol, iSrc, target);",
    ),
    // The USING column of a FULL JOIN has the affinity of one side, but the values of both.
    replace(
        "sqlite3ExprCodeIN",
        "aff!=sqlite3ExprAffinity(pLeft)",
        "(RQ_SINCE(12) || aff!=sqlite3ExprAffinity(pLeft))",
    ),
    after(
        "sqlite3FindInIndex",
        "|| pX->x.pList->nExpr<=2",
        "|| (RQ_SINCE(12) && sqlite3ExprAffinity(pX->pLeft)==SQLITE_AFF_TEXT \
         && sqlite3ExprTextMayBeNumeric(pX->pLeft))",
    ),
    before(
        "sqlite3ExprTextMayBeNumeric",
        "pExpr = sqlite3ExprSkipCollate((Expr*)pExpr);",
        "if( RQ_SINCE(12) ) return rq_is_mixed_text_column(pExpr);",
    ),
    // In a parenthesized join, a USING column must precede every column that it merges.
    replace(
        "selectExpander",
        "if( i+1<pTabList->nSrc",
        "if( RQ_SINCE(12) && (selFlags & SF_NestedFrom) ) \
         pNew = rq_append_using_columns(pParse, pNew, pTabList, i, iErrOfst); \
         if( RQ_BEFORE(12) && i+1<pTabList->nSrc",
    ),
    // A scalar subquery returned a row that its OFFSET skips, if DISTINCT was not in its last arm.
    replace(
        "sqlite3CodeSubselect",
        "(pSel->selFlags&SF_Distinct)",
        "((pSel->selFlags&SF_Distinct) || (RQ_SINCE(12) && pSel->pPrior))",
    ),
    // A compound whose arms are all cast to REAL yields REAL, and a new table has no flexible affinity.
    after(
        "sqlite3SubqueryColumnTypes",
        "&& p->op==TK_CAST",
        "&& (RQ_BEFORE(12) || !rq_has_one_affinity(pSelect, i))",
    ),
    after(
        "sqlite3EndTable",
        "pSelTab->aCol = 0;",
        "for(int i=0; RQ_SINCE(12) && i<p->nCol; i++) \
         if( p->aCol[i].affinity==SQLITE_AFF_FLEXNUM ) p->aCol[i].affinity = SQLITE_AFF_NUMERIC;",
    ),
    // In a trigger, a compound with ORDER BY ... COLLATE found its duplicates in that collation.
    after("codeRowTrigger", "sSubParse.newmask = 0;", "sSubParse.hasCompound = RQ_SINCE(12);"),
    // A trigger's SELECT lost its ORDER BY, which decides with LIMIT on which rows RAISE() runs.
    before(
        "codeTriggerProgram",
        "sqlite3Select(pParse, pSelect, &sDest);",
        "if( RQ_SINCE(12) && pSelect && (pSelect->pSrc->nSrc || pSelect->pPrior) ) \
         rq_run_and_discard(pParse, pSelect); else",
    ),
    // After the triggers of a REPLACE, a conflict that differed in the start of its key was missed.
    replace(
        "sqlite3GenerateConstraintChecks",
        "p2 = lblRecheckOk;",
        "p2 = RQ_SINCE(12) && x.p2==addrConflictCk+nConflictCk \
         ? sqlite3VdbeCurrentAddr(v)+nConflictCk : lblRecheckOk;",
    ),
    // An UPDATE kept an unchanged index entry, and the check of a self-reference then found the row.
    after(
        "sqlite3GenerateRowIndexDelete",
        "pIdx->bHasExpr && aRegIdx",
        "&& (RQ_BEFORE(12) || !rq_references_itself(pParse, pTab))",
    ),
    // INSERT ... SELECT * copied the records of a secondary index into a primary key.
    before(
        "xferCompatibleIndex",
        "if( pDest->onError!=pSrc->onError ){",
        "if( RQ_SINCE(12) && IsPrimaryKeyIndex(pDest)!=IsPrimaryKeyIndex(pSrc) ) return 0;",
    ),
    // RETURNING on a view saw the values with or without affinity, depending on the expression.
    after(
        "sqlite3Insert",
        "sqlite3ReleaseTempRange(pParse, regCols, pTab->nCol+1);",
        "if( RQ_SINCE(12) && isView && pParse->bReturning ) sqlite3TableAffinity(v, pTab, regData);",
    ),
    // RETURNING on a virtual table ran before the table had chosen the rowid, and reported -1.
    replace(
        "triggersReallyExist",
        "p->tr_tm = TRIGGER_BEFORE;",
        "p->tr_tm = RQ_SINCE(12) ? TRIGGER_AFTER : TRIGGER_BEFORE;",
    ),
    before(
        "sqlite3Insert",
        "sqlite3VdbeAddOp4(v, OP_VUpdate, 1,",
        "if( RQ_SINCE(12) && pTrigger ) rq_insert_returning(pParse, pTab, regIns, onError); else",
    ),
    after(
        "sqlite3VdbeExec",
        "db->lastRowid = rowid;",
        "if( pOp->p1==RQ_RETURNS_ROWID ) sqlite3VdbeMemSetInt64(apArg[1], rowid);",
    ),
    // A trigger could write a shadow table if the virtual table's own statement had fired it.
    before(
        "tabIsReadOnly",
        "return sqlite3ReadOnlyShadowTables(db);",
        "if( RQ_SINCE(12) && pParse->pToplevel && (db->flags & SQLITE_Defensive) ) return 1;",
    ),
    // EXPLAIN did not open the temporary database that a PRAGMA then used.
    replace("sqlite3Pragma", "sqlite3OpenTempDatabase(pParse)", "rq_open_temporary(pParse)"),
    // VACUUM ran the query of a CREATE TABLE ... AS, which only an edited schema can hold.
    before(
        "sqlite3EndTable",
        "if( pSelect==0\n",
        "if( RQ_SINCE(12) && pSelect && (db->mDbFlags & DBFLAG_Vacuum) ){ \
         sqlite3ErrorMsg(pParse, \"malformed database schema (%s)\", p->zName); return; }",
    ),
    // A list of root pages that begins with 0 requests a partial integrity check. Views and virtual
    // tables have that root, so the free list and unused pages often went unchecked.
    replace(
        "sqlite3Pragma",
        "aRoot[++cnt] = pTab->tnum;",
        "aRoot[++cnt] = RQ_SINCE(12) && !pObjTab && !pTab->tnum ? RQ_NO_ROOT : pTab->tnum;",
    ),
    after("sqlite3BtreeIntegrityCheck", "if( mx<aRoot[i]", "&& aRoot[i]!=RQ_NO_ROOT"),
    replace(
        "sqlite3BtreeIntegrityCheck",
        "if( aRoot[i] ){",
        "if( aRoot[i] && aRoot[i]!=RQ_NO_ROOT ){",
    ),
];
