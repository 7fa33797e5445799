/* Tells a revalidation what a statement reads: the b-trees of its program (apply/tree_versions.rs),
** and whether a search could match a row that has overtaken its transaction (ids/order.rs).
**
** Steps are metered, so no opcode is added. The compiler describes a search in the operand P5,
** which SQLite does not use for these opcodes. */

/* The P5 of an opcode that checks a foreign key. Otherwise the P5 of a seek is the number of its
** equality terms, so that a seek which the compiler has not described counts as a scan. */
#define RQ_CONSTRAINT_CHECK 0xffff

/* As SearchCallbacks in ids/hook.rs. Tables are numbered from 0. */
struct RqSearchHook {
  void *generator;
  const char *(*watched_table)(void *generator, size_t table, i64 *lowest_id);
  _Bool (*report_row)(void *generator, size_t table, i64 id);
  void (*report_match)(void *generator, size_t table);
};

/* Sets the hook for one statement on this thread; null removes the hook. */
void rq_set_search_hook(const struct RqSearchHook *hook){
  rq_search_hook = hook;
}

/* Records the number of equality terms in the seek that was compiled last. */
static void rq_describe_seek(Parse *parse, int equality_terms){
  if( !sqlite3ParseToplevel(parse)->explain ) sqlite3VdbeChangeP5(parse->pVdbe, equality_terms);
}

static RqCodeStart rq_begin_constraint(Parse *parse){
  return (RqCodeStart){ parse, parse->pVdbe ? parse->pVdbe->nOp : 0 };
}

/* Marks the searches that were compiled since `start` as the check of a constraint. */
static void rq_end_constraint(const RqCodeStart *start){
  Vdbe *program = start->parse->pVdbe;
  int address;
  if( program==0 || sqlite3ParseToplevel(start->parse)->explain ) return;
  for(address=start->address; address<program->nOp; address++){
    switch( program->aOp[address].opcode ){
      case OP_Rewind: case OP_Last: case OP_SeekRowid: case OP_Found:
      case OP_SeekLT: case OP_SeekLE: case OP_SeekGE: case OP_SeekGT:
        program->aOp[address].p5 = RQ_CONSTRAINT_CHECK;
    }
  }
}

/* A watched table, or one of its indexes. */
typedef struct {
  sqlite3 *db;
  size_t number;
  Table *table;
  Index *index; /* Null for the table itself */
  i64 lowest_id; /* Only rows above this ID can have overtaken the transaction */
} RqWatchedTree;

/* Whether this root page of the main database belongs to a watched table. */
static int rq_find_watched_tree(sqlite3 *db, Pgno root, RqWatchedTree *tree){
  const struct RqSearchHook *hook = rq_search_hook;
  tree->db = db;
  for(tree->number=0; ; tree->number++){
    const char *name = hook->watched_table(hook->generator, tree->number, &tree->lowest_id);
    if( name==0 ) return 0;
    if( tree->lowest_id==LARGEST_INT64 ) continue;
    tree->table = sqlite3HashFind(&db->aDb[0].pSchema->tblHash, name);
    if( tree->table==0 || !IsOrdinaryTable(tree->table) || !HasRowid(tree->table) ) continue;
    tree->index = tree->table->pIndex;
    while( tree->index && tree->index->tnum!=root ) tree->index = tree->index->pNext;
    if( tree->index || tree->table->tnum==root ) return 1;
  }
}

static int rq_is_overtaking(const RqWatchedTree *tree, i64 id){
  return rq_search_hook->report_row(rq_search_hook->generator, tree->number, id);
}

/* Whether the table has an overtaking row with an ID from `first` to `last`, or cannot be read. */
static int rq_range_matches(const RqWatchedTree *tree, i64 first, i64 last){
  BtCursor cursor = {0};
  int comparison = 0;
  int rc = sqlite3BtreeCursor(tree->db->aDb[0].pBt, tree->table->tnum, 0, 0, &cursor);
  if( rc==SQLITE_OK ) rc = sqlite3BtreeTableMoveto(&cursor, first, 0, &comparison);
  if( rc==SQLITE_OK && comparison<0 ) rc = sqlite3BtreeNext(&cursor, 0);
  while( rc==SQLITE_OK ){
    i64 id = sqlite3BtreeIntegerKey(&cursor);
    if( id<=last && rq_is_overtaking(tree, id) ) break;
    rc = id<last ? sqlite3BtreeNext(&cursor, 0) : SQLITE_DONE;
  }
  sqlite3BtreeCloseCursor(&cursor);
  return rc!=SQLITE_DONE;
}

/* Whether the index has an overtaking row whose key begins with `prefix`, or cannot be read. */
static int rq_prefix_matches(const RqWatchedTree *tree, UnpackedRecord *prefix){
  const Index *index = tree->index;
  int next = prefix->nField;
  /* Usually the ID follows the prefix. The backward walk then ends at the first old row. */
  int is_ordered_by_id = next<index->nColumn && index->aSortOrder[next]==SQLITE_SO_ASC
    && (index->aiColumn[next]==XN_ROWID || index->aiColumn[next]==tree->table->iPKey);
  BtCursor cursor = {0};
  VdbeCursor wrapper = { .eCurType = CURTYPE_BTREE, .uc.pCursor = &cursor };
  int comparison = 0;
  int rc = sqlite3BtreeCursor(tree->db->aDb[0].pBt, index->tnum, 0, prefix->pKeyInfo, &cursor);
  /* Move to the last key with the prefix, as OP_SeekLE does. */
  prefix->default_rc = -1;
  if( rc==SQLITE_OK ) rc = sqlite3BtreeIndexMoveto(&cursor, prefix, &comparison);
  if( rc==SQLITE_OK && comparison>0 ) rc = sqlite3BtreePrevious(&cursor, 0);
  if( rc==SQLITE_OK && sqlite3BtreeEof(&cursor) ) rc = SQLITE_DONE;
  prefix->default_rc = 0;
  while( rc==SQLITE_OK ){
    i64 id = 0;
    rc = sqlite3VdbeIdxKeyCompare(tree->db, &wrapper, prefix, &comparison);
    if( rc==SQLITE_OK && comparison!=0 ) rc = SQLITE_DONE;
    if( rc==SQLITE_OK ) rc = sqlite3VdbeIdxRowid(tree->db, &cursor, &id);
    if( rc!=SQLITE_OK || rq_is_overtaking(tree, id) ) break;
    rc = is_ordered_by_id && id<=tree->lowest_id ? SQLITE_DONE : sqlite3BtreePrevious(&cursor, 0);
  }
  sqlite3BtreeCloseCursor(&cursor);
  return rc!=SQLITE_DONE;
}

static int rq_scan_matches(const RqWatchedTree *tree){
  return rq_range_matches(tree, tree->lowest_id + 1, LARGEST_INT64);
}

/* Checks the search that `op` begins. `rowid` is the key of an OP_SeekRowid. */
static void rq_check_search(Vdbe *program, const VdbeOp *op, i64 rowid){
  RQ_UNCHARGED;
  const VdbeCursor *cursor = program->apCsr[op->p1];
  UnpackedRecord prefix = { .pKeyInfo = cursor->pKeyInfo };
  RqWatchedTree tree;
  int matches;
  if( cursor->eCurType!=CURTYPE_BTREE || cursor->isEphemeral || cursor->iDb!=0 ) return;
  if( op->p5==RQ_CONSTRAINT_CHECK ) return;
  switch( op->opcode ){
    /* These share their code with searches, but check a constraint or return to a known row. */
    case OP_NoConflict: case OP_NotExists: case OP_SeekEnd: case OP_IfNoHope:
      return;
    case OP_Found: case OP_NotFound:
      prefix.nField = op->p4.i;
      break;
    case OP_SeekLT: case OP_SeekLE: case OP_SeekGE: case OP_SeekGT:
      prefix.nField = op->p5;
      break;
  }
  if( !rq_find_watched_tree(program->db, cursor->pgnoRoot, &tree) ) return;
  if( op->opcode==OP_SeekRowid ){
    matches = rowid>tree.lowest_id && rq_range_matches(&tree, rowid, rowid);
  }else{
    matches = rq_scan_matches(&tree);
    if( matches && tree.index && prefix.nField>0 ){
      prefix.aMem = &program->aMem[op->p3];
      matches = rq_prefix_matches(&tree, &prefix);
    }
  }
  if( matches ) rq_search_hook->report_match(rq_search_hook->generator, tree.number);
}

/* Whether any search of this b-tree could match an overtaking row. A transaction must be open. */
int rq_has_overtaking_rows(sqlite3 *db, Pgno root){
  RqWatchedTree tree;
  return rq_search_hook && rq_find_watched_tree(db, root, &tree) && rq_scan_matches(&tree);
}

typedef void (*RqTreeVisitor)(void *context, Pgno root, _Bool is_written);

static int rq_visit_opcodes(const VdbeOp *op, int count, RqTreeVisitor visit, void *context){
  int is_pure = 1;
  for(; count>0; count--, op++){
    switch( op->opcode ){
      case OP_OpenRead: case OP_ReopenIdx: case OP_OpenWrite:
        if( op->p3==0 ) visit(context, (Pgno)op->p2, op->opcode==OP_OpenWrite);
        is_pure &= op->p3==0;
        break;
      case OP_Clear:
        if( op->p2==0 ) visit(context, (Pgno)op->p1, 1);
        break;
      case OP_VOpen:
        is_pure = 0;
        break;
      case OP_Function:
        is_pure &= (op->p4.pCtx->pFunc->funcFlags & (SQLITE_FUNC_CONSTANT|SQLITE_FUNC_SLOCHNG))!=0;
        break;
    }
  }
  return is_pure;
}

/* Visits the b-trees of the main database that a statement and its triggers can open. Returns
** whether the statement reads nothing else, apart from its parameters and the clock. */
int rq_visit_trees(sqlite3_stmt *statement, RqTreeVisitor visit, void *context){
  const Vdbe *program = (Vdbe*)statement;
  const SubProgram *trigger;
  int is_pure = rq_visit_opcodes(program->aOp, program->nOp, visit, context);
  for(trigger=program->pProgram; trigger; trigger=trigger->pNext){
    is_pure &= rq_visit_opcodes(trigger->aOp, trigger->nOp, visit, context);
  }
  return is_pure;
}
