/* Reports to the authorizer only those columns of a join in parentheses that the statement uses.
**
** SQLite turns such a join, and that of UPDATE ... FROM, into `SELECT *` with all rowids, and so reports every column.
** Only connections that have asked for it (hooks::defer_nested_reads) are affected. */

/* The tables of the nested join whose generated result columns are being resolved. */
static _Thread_local SrcList *rq_deferred_sources;

static int rq_defers_reads(Parse *parse, Select *select){
  return (select->selFlags & SF_NestedFrom)!=0 && parse->db->xAuth!=0
      && sqlite3_get_clientdata(parse->db, "rq_defers_nested_reads")!=0;
}

/* Reports what a result column of a nested join reads: a column, or coalesce() of those that FULL JOIN merges. */
static void rq_report_nested_column(Parse *parse, Select *join, Expr *result){
  int i;
  if( result->op==TK_COLUMN ){
    sqlite3AuthRead(parse, result, result->y.pTab->pSchema, join->pSrc);
  }else if( result->op==TK_FUNCTION && result->x.pList!=0 ){
    for(i=0; i<result->x.pList->nExpr; i++) rq_report_nested_column(parse, join, result->x.pList->a[i].pExpr);
  }
}

/* Resolves the names in the result columns of a query. Returns whether that has failed. */
static int rq_resolve_results(NameContext *context, Select *select){
  Parse *parse = context->pParse;
  int i, has_failed;
  if( !rq_defers_reads(parse, select) ) return sqlite3ResolveExprListNames(context, select->pEList);

  rq_deferred_sources = select->pSrc;
  has_failed = sqlite3ResolveExprListNames(context, select->pEList);
  rq_deferred_sources = 0;
  if( has_failed || parse->db->mallocFailed ) return 1;

  /* So far, only USING and NATURAL of the enclosing query have used columns. */
  for(i=0; i<select->pEList->nExpr; i++){
    struct ExprList_item *result = &select->pEList->a[i];
    if( result->fg.bUsed ) rq_report_nested_column(parse, select, result->pExpr);
  }
  /* The number of rows matters even if no column is used. This is how SQLite reports count(*). */
  for(i=0; i<select->pSrc->nSrc; i++){
    SrcItem *source = &select->pSrc->a[i];
    if( source->zName!=0 && !source->fg.isSubquery ) sqlite3AuthCheck(parse, SQLITE_READ, source->zName, "", 0);
  }
  return parse->nErr!=0;
}

/* Defers the read of a column, or reports it as the read of a table within a nested join. Returns whether it has. */
static int rq_authorize_nested_read(Parse *parse, Expr *column, SrcList *sources){
  int i, j;
  if( sources==0 || column->op!=TK_COLUMN ) return 0;
  if( sources==rq_deferred_sources ) return 1;
  for(i=0; i<sources->nSrc; i++){
    Select *join;
    if( sources->a[i].iCursor!=column->iTable || !sources->a[i].fg.isSubquery ) continue;
    join = sources->a[i].u4.pSubq->pSelect;
    if( !rq_defers_reads(parse, join) ) return 0;
    for(j=0; j<join->pEList->nExpr; j++){
      if( column->iColumn==j || column->iColumn<0 ) rq_report_nested_column(parse, join, join->pEList->a[j].pExpr);
    }
    return 1;
  }
  return 0;
}
