/* The functions that the fixes in build/fixes call. The callers check the rules. */

/* ---- Planning and types ---- */

/* Whether an expression has the collation of a column of the loop's index. */
static int rq_has_collation(Parse *parse, Expr *expr, WhereLoop *loop, int column){
  Index *index = loop->u.btree.pIndex;
  if( index==0 || column>=index->nColumn ) return 0;
  return sqlite3StrICmp(index->azColl[column], sqlite3ExprNNCollSeq(parse, expr)->zName)==0;
}

/* Whether a term compares row values with <, <=, > or >=. */
static int rq_is_row_value_range(WhereTerm *term){
  return (term->eOperator & (WO_LT|WO_LE|WO_GT|WO_GE)) && sqlite3ExprIsVector(term->pExpr->pRight);
}

/* Gives the subqueries in a FROM clause their types, before the walk reaches the expressions that use them. */
static int rq_add_types_of_sources(Walker *walker, Select *select){
  if( select->selFlags & SF_HasTypeInfo ) return WRC_Prune;
  sqlite3WalkSelectFrom(walker, select);
  selectAddSubqueryTypeInfo(walker, select);
  return WRC_Continue;
}

/* Whether a column has the same affinity in all arms of a compound, given the first arm. */
static int rq_has_one_affinity(Select *first, int column){
  char affinity = sqlite3ExprAffinity(first->pEList->a[column].pExpr);
  for(Select *arm=first->pNext; arm; arm=arm->pNext){
    if( sqlite3ExprAffinity(arm->pEList->a[column].pExpr)!=affinity ) return 0;
  }
  return 1;
}

/* Whether an expression is a column of a subquery that has TEXT affinity but can hold numbers. */
static int rq_is_mixed_text_column(const Expr *expr){
  while( expr->op==TK_COLLATE || expr->op==TK_IF_NULL_ROW ) expr = expr->pLeft;
  if( expr->op!=TK_COLUMN && expr->op!=TK_AGG_COLUMN ) return 0;
  return expr->y.pTab && expr->iColumn>=0 && (expr->y.pTab->aCol[expr->iColumn].colFlags & COLFLAG_NOTTEXT);
}

/* Whether the USING clause of one of the sources from `first` to before `end` names a column. */
static int rq_is_in_using(SrcList *sources, int first, int end, const char *name){
  for(SrcItem *item=&sources->a[first]; item<&sources->a[end]; item++){
    if( item->fg.isUsing && sqlite3IdListIndex(item->u3.pUsing, name)>=0 ) return 1;
  }
  return 0;
}

/* Appends to the columns of a parenthesized join those USING columns whose leftmost part belongs to one source. */
static ExprList *rq_append_using_columns(Parse *parse, ExprList *columns, SrcList *sources, int source, int offset){
  for(int join=source+1; join<sources->nSrc; join++){
    SrcItem *right = &sources->a[join];
    for(int i=0; right->fg.isUsing && i<right->u3.pUsing->nId; i++){
      const char *name = right->u3.pUsing->a[i].zName;
      int skips_hidden = right->fg.isSynthUsing;
      if( !tableAndColumnIndex(sources, source, source, name, 0, 0, skips_hidden)
       || tableAndColumnIndex(sources, 0, source-1, name, 0, 0, skips_hidden)
       || rq_is_in_using(sources, source+1, join, name) ) continue;

      Expr *column = sqlite3Expr(parse->db, TK_ID, name);
      sqlite3ExprSetErrorOffset(column, offset);
      columns = sqlite3ExprListAppend(parse, columns, column);
      if( columns==0 ) return 0;

      /* Two dots are SQLite's name for a column that belongs to no table. */
      struct ExprList_item *item = &columns->a[columns->nExpr-1];
      item->zEName = sqlite3MPrintf(parse->db, "..%s", name);
      item->fg.eEName = ENAME_TAB;
      item->fg.bUsingTerm = 1;
    }
  }
  return columns;
}

/* ---- Windows ---- */

/* Emits code that decrements a register unless it is 0. Register 0 means that there is no counter. */
static void rq_count_down(Vdbe *program, int counter){
  if( counter ) sqlite3VdbeAddOp3(program, OP_IfPos, counter, sqlite3VdbeCurrentAddr(program)+1, 1);
}

/* Turns the integer constants of a GROUP BY clause into NULLs, which form the same groups. */
static void rq_replace_integers_with_null(ExprList *terms){
  for(int i=0; terms && i<terms->nExpr; i++){
    Expr *term = sqlite3ExprSkipCollateAndLikely(terms->a[i].pExpr);
    int value;
    if( !sqlite3ExprIsInteger(term, &value, 0, 0) ) continue;
    term->op = TK_NULL;
    term->u.zToken = 0;
    ExprClearProperty(term, EP_IntValue|EP_IsTrue|EP_IsFalse);
  }
}

/* Completes the windows of a WINDOW clause whose bases the parser could not resolve. */
static void rq_inherit_windows(Parse *parse, Window *windows){
  int count = 0;
  for(Window *window=windows; window; window=window->pNextWin) count++;

  for(Window *window=windows; window; window=window->pNextWin){
    Window *base = window;
    for(int depth=0; base->zBase; depth++){
      if( depth==count ){
        sqlite3ErrorMsg(parse, "window %s is based on itself", window->zName);
        return;
      }
      RQ_WORK(count);
      base = windowFind(parse, windows, base->zBase);
      if( base==0 ) return;
      if( window->pPartition==0 ) window->pPartition = sqlite3ExprListDup(parse->db, base->pPartition, 0);
      if( window->pOrderBy==0 ) window->pOrderBy = sqlite3ExprListDup(parse->db, base->pOrderBy, 0);
    }
    sqlite3DbFree(parse->db, window->zBase);
    window->zBase = 0;
  }
}

/* ---- Subtypes, by which functions tell JSON from text ---- */

/* Whether an expression is a generated column that is computed when it is read. */
static int rq_is_virtual_column(const Expr *expr){
  if( expr->op!=TK_COLUMN && expr->op!=TK_AGG_COLUMN ) return 0;
  const Table *table = expr->y.pTab;
  if( table==0 || !IsOrdinaryTable(table) || expr->iColumn<0 || expr->iColumn>=table->nCol ) return 0;
  return (table->aCol[expr->iColumn].colFlags & COLFLAG_VIRTUAL)!=0;
}

/* Appends subtype(expr) to the columns of a window's buffer. Returns its position, or -1 without memory. */
static int rq_append_subtype(Parse *parse, ExprList **columns, Expr *expr){
  static const Token name = { "subtype", 7 };
  Expr *argument = sqlite3ExprDup(parse->db, expr, 0);

  /* The buffer's query is resolved again, and finds its aggregates itself. */
  if( argument && argument->op==TK_AGG_FUNCTION ) argument->op = TK_FUNCTION;
  Expr *call = sqlite3ExprFunction(parse, sqlite3ExprListAppend(parse, 0, argument), &name, 0);
  *columns = sqlite3ExprListAppend(parse, *columns, call);
  return parse->db->mallocFailed ? -1 : (*columns)->nExpr - 1;
}

/* Emits code that reads a column, from rules 12 on with its subtype. Returns the register. */
static int rq_code_column(Parse *parse, Expr *expr, int column, int cursor, int target, u8 flags){
  IndexedExpr *indexed = parse->pIdxEpr;
  if( RQ_NEEDS_SUBTYPE(parse, expr) ) parse->pIdxEpr = 0;
  int result = sqlite3ExprCodeGetColumn(parse, expr->y.pTab, column, cursor, target, flags);
  parse->pIdxEpr = indexed;

  if( expr->op==TK_COLUMN && expr->affExpr==RQ_HAS_SUBTYPE_COLUMN ){
    int subtype = sqlite3GetTempReg(parse);
    sqlite3VdbeAddOp3(parse->pVdbe, OP_Column, cursor, expr->iAgg, subtype);
    sqlite3VdbeAddOp2(parse->pVdbe, OP_SetSubtype, subtype, result);
    sqlite3ReleaseTempReg(parse, subtype);
  }
  return result;
}

/* Emits code that gives `target` the value that a column of a new row will have once it is stored. */
static int rq_copy_as_stored(Vdbe *program, Column *column, int source, int target){
  sqlite3VdbeAddOp2(program, OP_SCopy, source, target);
  sqlite3VdbeAddOp1(program, OP_ClrSubtype, target);
  if( column->affinity==SQLITE_AFF_REAL ) sqlite3VdbeAddOp1(program, OP_RealAffinity, target);
  return target;
}

/* ---- Writes ---- */

/* Emits code that computes the rows of a query, as for a client, and ignores them. */
static void rq_run_and_discard(Parse *parse, Select *select){
  Vdbe *program = parse->pVdbe;
  SelectDest rows;
  sqlite3SelectDestInit(&rows, SRT_Coroutine, ++parse->nMem);
  int start = sqlite3VdbeAddOp3(program, OP_InitCoroutine, rows.iSDParm, 0, sqlite3VdbeCurrentAddr(program)+1);
  sqlite3Select(parse, select, &rows);
  sqlite3VdbeEndCoroutine(program, rows.iSDParm);
  sqlite3VdbeJumpHere(program, start);

  int next = sqlite3VdbeAddOp1(program, OP_Yield, rows.iSDParm);
  sqlite3VdbeGoto(program, next);
  sqlite3VdbeJumpHere(program, next);
}

/* Whether a table has an enforced foreign key whose parent is the table itself. */
static int rq_references_itself(Parse *parse, Table *table){
  if( (parse->db->flags & SQLITE_ForeignKeys)==0 ) return 0;
  for(FKey *key=table->u.tab.pFKey; key; key=key->pNextFrom){
    if( sqlite3StrICmp(key->zTo, table->zName)==0 ) return 1;
  }
  return 0;
}

/* Emits the insertion into a virtual table, and leaves the row in its registers for RETURNING. The module gets copies,
** because it may convert its arguments. The caller sets the P5 of the last instruction, so that is one without effect. */
static void rq_insert_returning(Parse *parse, Table *table, int arguments, int on_error){
  Vdbe *program = parse->pVdbe;
  int count = table->nCol + 2;
  int copies = parse->nMem + 1;
  parse->nMem += count;
  sqlite3VdbeAddOp3(program, OP_Copy, arguments, copies, count-1);
  sqlite3VdbeAddOp4(program, OP_VUpdate, RQ_RETURNS_ROWID, count, copies, (char*)sqlite3GetVTable(parse->db, table), P4_VTAB);
  sqlite3VdbeChangeP5(program, on_error==OE_Default ? OE_Abort : on_error);

  sqlite3VdbeAddOp2(program, OP_Copy, copies+1, arguments+1);
  sqlite3TableAffinity(program, table, arguments+2);
  sqlite3VdbeAddOp0(program, OP_Noop);
}

/* Opens the temporary database, from rules 12 on even for EXPLAIN. Returns whether that has failed. */
static int rq_open_temporary(Parse *parse){
  u8 explain = parse->explain;
  if( RQ_SINCE(12) ) parse->explain = 0;
  int has_failed = sqlite3OpenTempDatabase(parse);
  parse->explain = explain;
  return has_failed;
}

/* ---- Numbers ---- */

/* How many decimal digits to compute for a number that is then rounded to `requested` digits, but to `most` at most.
** A request below 1 counts the digits after the point, so it may need all. Fewer than 18 digits are truncated. */
static int rq_digits_to_convert(int requested, int most){
  int kept = requested<=0 ? most : MIN(requested, most);
  return kept>16 ? 18 : MIN(kept+3, 17);
}

/* Keeps the sum of the integers in iSum while the sum as a whole is approximate. Called before a value is added. */
static void rq_add_to_exact_sum(SumCtx *sum, sqlite3_value *value, int type){
  if( type!=SQLITE_INTEGER ){
    sum->rq_reals++;
    sum->rq_has_wrapped |= sum->ovrfl;
  }else if( sum->approx && !sum->ovrfl ){
    sum->rq_has_wrapped |= sqlite3AddInt64(&sum->iSum, sqlite3_value_int64(value));
  }
}

/* The reverse of rq_add_to_exact_sum. Returns whether the sum has become exact, which completes the removal. */
static int rq_remove_from_exact_sum(SumCtx *sum, sqlite3_value *value, int type){
  if( type==SQLITE_INTEGER ){
    if( sum->approx && !sum->ovrfl ) sum->rq_has_wrapped |= sqlite3SubInt64(&sum->iSum, sqlite3_value_int64(value));
    return 0;
  }
  if( --sum->rq_reals>0 || sum->rq_has_wrapped ) return 0;
  sum->approx = 0;
  return 1;
}

/* ---- Malformed trees ---- */

/* Whether a page still points to its child, and the pointers to the siblings that balancing can touch lie within it. */
static int rq_is_valid_parent(MemPage *parent, int index, MemPage *child){
  const u8 *end = parent->aData + parent->pBt->usableSize;
  for(int i=MAX(index-3, 0); i<=index+2 && i<parent->nCell; i++){
    if( findCell(parent, i)+4>end ) return 0;
  }

  /* With a cell that is not yet on the page, the positions differ. */
  if( parent->nOverflow>0 ) return 1;
  if( index>parent->nCell ) return 0;
  const u8 *pointer = index==parent->nCell ? &parent->aData[parent->hdrOffset+8] : findCell(parent, index);
  return get4byte(pointer)==child->pgno;
}

/* Whether the check of an R*Tree may follow a cell: the child names this node as its parent, which has added no error,
** and no earlier cell of the node has the same child. */
static int rq_is_only_path(RtreeCheck *check, u8 *node, int cell, int errors_before){
  int cell_size = 8 + check->nDim*8;
  i64 child = readInt64(&node[4 + cell*cell_size]);
  for(int i=0; i<cell; i++){
    if( readInt64(&node[4 + i*cell_size])==child ){
      rtreeCheckAppendMsg(check, "Node %lld is referenced more than once", child);
      return 0;
    }
  }
  return check->nErr==errors_before && check->nErr<RTREE_CHECK_MAX_ERROR;
}

/* ---- Full-text search ---- */

/* Whether the running part of a program has opened this cursor of a virtual table. */
static int rq_owns_cursor(Vdbe *program, const void *cursor){
  for(int i=0; program && i<program->nCursor; i++){
    VdbeCursor *open = program->apCsr[i];
    if( open && open->eCurType==CURTYPE_VTAB && open->uc.pVCur==cursor ) return 1;
  }
  return 0;
}

/* The whole NEAR group of an FTS3 phrase, or the phrase if it is in none. */
static Fts3Expr *rq_near_group(Fts3Expr *phrase){
  while( phrase->pParent && phrase->pParent->eType==FTSQUERY_NEAR ) phrase = phrase->pParent;
  return phrase;
}

/* Whether the current row fails one part of an FTS3 query. */
static int rq_misses_row(Fts3Cursor *cursor, Fts3Expr *part, int *rc){
  Fts3Expr *query = cursor->pExpr;
  cursor->pExpr = part;
  int misses = sqlite3Fts3EvalTestDeferred(cursor, rc);
  cursor->pExpr = query;
  return misses;
}

/* Reads a number of an FTS3 position list without a charge. Returns -1 if it has more than five bytes. */
static i64 rq_read_position(const u8 **next){
  i64 number = 0;
  for(int shift=0; shift<35; shift+=7){
    u8 byte = *(*next)++;
    number |= (i64)(byte & 0x7f) << shift;
    if( byte<0x80 ) return number;
  }
  return -1;
}

/* Whether an FTS3 position list is well-formed: its columns ascend, and each has positions that ascend within 31 bits. */
static int rq_is_position_list(const char *list){
  const u8 *next = (const u8*)list;
  i64 column = 0;
  do{
    if( *next==POS_COLUMN ){
      next++;
      i64 following = rq_read_position(&next);
      if( following<=column || following>=0x7fffffff ) return 0;
      column = following;
    }

    /* Each position is stored as its distance from the last, plus 2. */
    i64 position = 0;
    do{
      i64 distance = rq_read_position(&next) - 2;
      position += distance;
      if( distance<0 || position>0x7fffffff ) return 0;
    }while( *next>POS_COLUMN );
  }while( *next!=POS_END );
  return 1;
}

/* fts3TruncateNode() for a node without the padding that its reader expects. The copy is not charged. */
static int rq_truncate_padded_node(const char *node, int size, Blob *rest, const char *term, int term_size, i64 *child){
  sqlite3BeginBenignMalloc();
  char *padded = sqlite3MallocZero((u64)size + FTS3_NODE_PADDING);
  sqlite3EndBenignMalloc();
  if( padded==0 ) return SQLITE_NOMEM;

  if( size>0 ) memcpy(padded, node, size);
  int rc = fts3TruncateNode(padded, size, rest, term, term_size, child);
  sqlite3_free(padded);
  return rc;
}
