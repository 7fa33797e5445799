/* Lets the engine choose the IDs that SQLite generates. ids/mod.rs describes the rules. */

/* As Callbacks in ids/hook.rs. */
struct RqIdHook {
  void *generator;
  i64 (*choose)(void *generator, const char *table, i64 natural, _Bool has_counter);
  void (*report_taken)(void *generator);
  void (*report_counted)(void *generator, const char *table, i64 id);
  void (*report_id)(void *generator, const char *table, Pgno root, i64 id, _Bool is_insert);
  void (*report_key)(void *generator, Pgno root, i64 key, _Bool is_generated);
  void (*report_unknown_rows)(void *generator);
  void (*report_deletion)(void *generator, Pgno root);
  void (*report_upsert)(void *generator, Pgno root);
};

/* The table that the running statement has inserted into last. */
static _Thread_local Table *rq_last_table;

/* Sets the hook for one statement on this thread; null removes the hook. */
void rq_set_id_hook(const struct RqIdHook *hook){
  rq_id_hook = hook;
  rq_last_table = 0;
}

/* The table of the main database with this root page, if the hook applies to that table. */
static Table *rq_table_with_ids(sqlite3 *db, Pgno root){
  HashElem *element = sqliteHashFirst(&db->aDb[0].pSchema->tblHash);
  /* A nested statement belongs to a virtual table, or to SQLite itself. */
  if( db->nVdbeExec!=1 || root<=1 ) return 0;
  while( rq_last_table==0 || rq_last_table->tnum!=root ){
    if( element==0 ) return 0;
    rq_last_table = sqliteHashData(element);
    element = sqliteHashNext(element);
  }
  return rq_last_table->iPKey>=0 ? rq_last_table : 0;
}

/* Replaces the ID that SQLite has generated. `counter` is null without AUTOINCREMENT. */
static int rq_choose_id(sqlite3 *db, VdbeCursor *cursor, Mem *counter, i64 *id){
  Table *table;
  i64 chosen;
  if( cursor->isEphemeral || cursor->iDb!=0 || cursor->useRandomRowid ) return SQLITE_OK;
  table = rq_table_with_ids(db, cursor->pgnoRoot);
  if( table==0 ) return SQLITE_OK;
  chosen = rq_id_hook->choose(rq_id_hook->generator, table->zName, *id, counter!=0);
  if( chosen<*id ){
    /* SQLite does not check a generated ID, and would overwrite the other row. */
    int comparison = 0;
    int rc = sqlite3BtreeTableMoveto(cursor->uc.pCursor, chosen, 0, &comparison);
    if( rc!=SQLITE_OK ) return rc;
    if( comparison==0 ){
      rq_id_hook->report_taken(rq_id_hook->generator);
      return SQLITE_OK;
    }
  }
  if( counter ) counter->u.i = MAX(*id - 1, chosen);
  *id = chosen;
  return SQLITE_OK;
}

/* The root page of the main database's table whose AUTOINCREMENT counter is in this register. */
static int rq_root_of_counter(Parse *parse, int counter){
  AutoincInfo *info;
  if( RQ_BEFORE(8) ) return 0;
  for(info=sqlite3ParseToplevel(parse)->pAinc; info; info=info->pNext){
    if( info->regCtr==counter && info->iDb==0 ) return (int)info->pTab->tnum;
  }
  return 0;
}

/* Reports the ID of a row that is inserted into an AUTOINCREMENT table, generated or not. */
static void rq_report_counted_id(sqlite3 *db, int root, i64 id){
  Table *table = rq_table_with_ids(db, (Pgno)root);
  if( table ) rq_id_hook->report_counted(rq_id_hook->generator, table->zName, id);
}

/* Reports a row of a WITHOUT ROWID table by a hash of its key. `record` may be incomplete. */
static void rq_report_record(const VdbeCursor *cursor, const u8 *record, u32 length){
  u32 header_length = 0, offset = 0;
  u64 end, hash = 0;
  int fields = cursor->pKeyInfo->nKeyField;
  if( length>0 ) offset = getVarint32(record, header_length);
  for(end=header_length; fields>0 && offset<header_length && end<=length; fields--){
    u32 type;
    offset += getVarint32(record + offset, type);
    end += sqlite3VdbeSerialTypeLen(type);
    hash = hash*1000003 + type;
  }
  if( fields>0 || end>length ){
    rq_id_hook->report_unknown_rows(rq_id_hook->generator);
    return;
  }
  for(offset=header_length; offset<end; offset++) hash = hash*1000003 + record[offset];
  rq_id_hook->report_key(rq_id_hook->generator, cursor->pgnoRoot, (i64)hash, 0);
}

/* Reports the row at a cursor. Only some nodes run this, and what a cursor has cached affects the
** layout of pages, so the cell is parsed into a copy. */
static void rq_report_current_row(const VdbeCursor *cursor){
  const BtCursor *position = cursor->uc.pCursor;
  CellInfo cell;
  if( position->eState!=CURSOR_VALID || position->ix>=position->pPage->nCell ){
    rq_id_hook->report_unknown_rows(rq_id_hook->generator);
    return;
  }
  btreeParseCell(position->pPage, position->ix, &cell);
  if( cursor->isTable ){
    rq_id_hook->report_key(rq_id_hook->generator, cursor->pgnoRoot, cell.nKey, 0);
  }else{
    int is_intact = cell.pPayload + cell.nLocal<=position->pPage->aDataEnd;
    rq_report_record(cursor, cell.pPayload, is_intact ? cell.nLocal : 0);
  }
}

/* Whether an OP_Insert belongs to an upsert or a REPLACE on a unique index. SQLite compiles the
** check of that index, and the change of the old row, between OP_NewRowid and the insert. */
static int rq_is_upsert(const Vdbe *program, const VdbeOp *insert){
  const VdbeOp *op;
  int changes_old_row = 0;
  for(op=insert-1; op>program->aOp; op--){
    if( op->opcode==OP_NewRowid && op->p1==insert->p1 ) break;
    if( op->opcode==OP_NoConflict && changes_old_row ) return 1;
    if( op->opcode==OP_Delete || op->opcode==OP_Insert ){
      changes_old_row |= op->p4type==P4_TABLE && op->p4.pTab==insert->p4.pTab;
    }
  }
  return 0;
}

/* Reports the row that `op` is about to change, unless that row is an index entry or internal. */
static void rq_report_change(Vdbe *program, const VdbeOp *op){
  void *generator = rq_id_hook->generator;
  const VdbeCursor *cursor;
  if( program->db->nVdbeExec!=1 ) return;
  if( op->opcode==OP_Clear ){
    if( op->p2==0 ) rq_id_hook->report_unknown_rows(generator);
    return;
  }
  if( op->opcode==OP_VUpdate ){
    /* Virtual tables have no root page. The old rowid is NULL for an insert. */
    const Mem *old_rowid = &program->aMem[op->p3];
    if( old_rowid->flags & MEM_Int ) rq_id_hook->report_key(generator, 0, old_rowid->u.i, 0);
    return;
  }
  cursor = program->apCsr[op->p1];
  if( cursor->eCurType!=CURTYPE_BTREE || cursor->isEphemeral || cursor->iDb!=0 ) return;
  if( op->opcode==OP_IdxInsert && (op->p5 & OPFLAG_NCHANGE) ){
    const Mem *record = &program->aMem[op->p2];
    rq_report_record(cursor, (const u8*)record->z, op->p5 & OPFLAG_PREFORMAT ? 0 : record->n);
  }else if( op->opcode==OP_Delete && op->p4type==P4_TABLE ){
    /* An update that keeps its rowid is reported by its OP_Insert. */
    if( !cursor->isTable || !(op->p2 & OPFLAG_ISNOOP) ) rq_report_current_row(cursor);
    /* Only a DELETE has this flag; an UPDATE and a REPLACE store the row again. */
    if( op->p2 & OPFLAG_NCHANGE ) rq_id_hook->report_deletion(generator, cursor->pgnoRoot);
  }else if( op->opcode==OP_Insert && op->p4type==P4_TABLE && cursor->isTable ){
    i64 rowid = program->aMem[op->p3].u.i;
    int is_insert = (op->p5 & OPFLAG_ISUPDATE)==0;
    if( is_insert && rq_is_upsert(program, op) ){
      rq_id_hook->report_upsert(generator, cursor->pgnoRoot);
    }
    if( op->p4.pTab->iPKey>=0 ){
      rq_id_hook->report_id(generator, op->p4.pTab->zName, cursor->pgnoRoot, rowid, is_insert);
    }else{
      rq_id_hook->report_key(generator, cursor->pgnoRoot, rowid, is_insert);
    }
  }
}

/* Whether the main database has an ordinary table of this name without an INTEGER PRIMARY KEY. */
int rq_is_table_without_ids(sqlite3 *db, const char *name){
  Table *table = sqlite3FindTable(db, name, "main");
  return table!=0 && IsOrdinaryTable(table) && table->iPKey<0;
}
