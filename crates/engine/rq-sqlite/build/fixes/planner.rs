//! Restricts the optimizations that change the result of a query. All apply from rules 12 on.

use super::{Fix, after, before, replace};

pub(super) const FIXES: &[Fix] = &[
    // A scan that steps through the values of an IN list cannot visit NULLs last, as min() needs.
    before(
        "wherePathSatisfiesOrderBy",
        "pLoop->wsFlags |= WHERE_BIGNULL_SORT;",
        "if( RQ_SINCE(12) && (pLoop->wsFlags & WHERE_IN_SEEKSCAN) ) isMatch = 0; else",
    ),
    // The rows that match one value of an IN list are equal only in the collation of the index.
    after(
        "wherePathSatisfiesOrderBy",
        "if( j>=pLoop->nLTerm ) continue;",
        "if( RQ_SINCE(12) && pOBExpr->iColumn>=0 \
         && !rq_has_collation(pWInfo->pParse, pOrderBy->a[i].pExpr, pLoop, j) ) continue;",
    ),
    // The first use of a CTE may have materialized it without its ORDER BY.
    after(
        "sqlite3Select",
        "pSub->nSelectRow = pCteUse->nRowEst;",
        "if( RQ_SINCE(12) && pSub->pOrderBy ) selectOmitOrderBy(pParse, pSub);",
    ),
    // Skipping the duplicates of a value also skipped the rows that pass the aggregate's FILTER.
    after(
        "sqlite3Select",
        "&& pAggInfo->aFunc[0].pFExpr->x.pList!=0",
        "&& RQ_MAY_SKIP_DUPLICATES(pAggInfo->aFunc[0].pFExpr)",
    ),
    after(
        "sqlite3Select",
        "pAggInfo->nFunc==1 && pAggInfo->aFunc[0].iDistinct>=0",
        "&& RQ_MAY_SKIP_DUPLICATES(pAggInfo->aFunc[0].pFExpr)",
    ),
    // A row value's IN is reduced to the indexed columns. DISTINCT and EXCEPT then remove other rows.
    after(
        "removeUnindexableInClauseTerms",
        "if( nRhs<pOrigRhs->nExpr ){",
        "if( RQ_SINCE(12) ) pSelect->selFlags &= ~SF_Distinct;",
    ),
    replace(
        "exprAnalyze",
        "selFlags & SF_Values)",
        "selFlags & (RQ_SINCE(12) ? SF_MultiValue : SF_Values))",
    ),
    // A condition that is copied into the arms of a compound took the affinity of each arm.
    after(
        "pushDownWhereTerms",
        "if( notUnionAll ){",
        "if( RQ_SINCE(12) && compoundHasDifferentAffinities(pSubq) ) return 0;",
    ),
    // An OR in the WHERE clause filtered the left side of a RIGHT JOIN, which then lacked matches.
    after(
        "whereLoopAddOr",
        "&& (pTerm->u.pOrInfo->indexable & pNew->maskSelf)!=0",
        "&& (RQ_BEFORE(12) || !(pItem->fg.jointype & JT_LTORJ) \
         || constraintCompatibleWithOuterJoin(pTerm, pItem))",
    ),
    // The flag for subqueries is missing above COLLATE and above the columns of a flattened view.
    replace(
        "sqlite3WhereCodeOneLoopStart",
        "ExprHasProperty(pExpr, EP_Subquery)",
        "RQ_HAS_SUBQUERY(pExpr)",
    ),
    replace("sqlite3Update", "ExprHasProperty(pWhere, EP_Subquery)", "RQ_HAS_SUBQUERY(pWhere)"),
    replace("sqlite3Insert", "ExprHasProperty(pX, EP_Subquery)", "RQ_HAS_SUBQUERY(pX)"),
    // The condition of a partial index no longer holds for a row that a trigger has changed.
    after(
        "whereLoopAddBtree",
        "&& (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE)==0",
        "&& !RQ_ROWS_MAY_CHANGE(pWInfo->wctrlFlags)",
    ),
    after(
        "sqlite3WhereBegin",
        "pIx->pPartIdxWhere && (pTabItem->fg.jointype & JT_RIGHT)==0",
        "&& !RQ_ROWS_MAY_CHANGE(wctrlFlags)",
    ),
    // An argument of an aggregate lost its collation and affinity when it was read from an index.
    before(
        "analyzeAggregate",
        "memset(&tmp, 0, sizeof(tmp));",
        "if( RQ_SINCE(12) \
         && (sqlite3ExprAffinity(pExpr)>SQLITE_AFF_NONE || sqlite3ExprCollSeq(pParse, pExpr)) ) break;",
    ),
    // Subqueries got their types from the inside out, but a correlated one needs those of the outer query.
    before(
        "sqlite3SelectAddTypeInfo",
        "sqlite3WalkSelect(&w, pSelect);",
        "if( RQ_SINCE(12) ) w.xSelectCallback = rq_add_types_of_sources;",
    ),
    // PRAGMA reverse_unordered_selects also reversed the sorted input of window functions.
    after(
        "whereReverseScanOrder",
        "SrcItem *pItem = &pWInfo->pTabList->a[ii];",
        "if( RQ_SINCE(12) && pItem->fg.isSubquery \
         && (pItem->u4.pSubq->pSelect->selFlags & SF_OrderByReqd) ) continue;",
    ),
    // A virtual table sees only the first column of a row value, so it must not apply the LIMIT.
    before(
        "sqlite3WhereAddLimit",
        "if( pWC->a[ii].wtFlags & TERM_CODED ){",
        "if( RQ_SINCE(12) && rq_is_row_value_range(&pWC->a[ii]) ) return;",
    ),
];
