/* What the history of writes needs beyond SQLite's pre-update hook. Nothing here runs SQL or changes a page. */

/* Calls the hook with RQ_CLEAR before all rows of the table with this root page are removed at once. */
static void rq_announce_clear(sqlite3 *db, int database, int root){
  HashElem *element;
  if( db->xPreUpdateCallback==0 || database!=0 ) return;
  for(element=sqliteHashFirst(&db->aDb[0].pSchema->tblHash); element; element=sqliteHashNext(element)){
    Table *table = sqliteHashData(element);
    if( table->tnum==(Pgno)root ) db->xPreUpdateCallback(db->pPreUpdateArg, db, RQ_CLEAR, "main", table->zName, 0, 0);
  }
}

/* Calls the hook with RQ_VIRTUAL_WRITE before a virtual table of the main database is written. */
static void rq_announce_virtual_write(sqlite3 *db, VTable *instance){
  HashElem *element;
  if( db->xPreUpdateCallback==0 ) return;
  for(element=sqliteHashFirst(&db->aDb[0].pSchema->tblHash); element; element=sqliteHashNext(element)){
    Table *table = sqliteHashData(element);
    if( IsVirtual(table) && table->u.vtab.p==instance ){
      db->xPreUpdateCallback(db->pPreUpdateArg, db, RQ_VIRTUAL_WRITE, "main", table->zName, 0, 0);
    }
  }
}

/* Calls the hook for each row of a table, as a DELETE would. sqlite3_preupdate_blobwrite() then returns `marker`. */
int rq_report_all_rows(sqlite3 *db, const char *name, int marker){
  RQ_UNCHARGED;
  Table *table = sqlite3FindTable(db, name, "main");
  Vdbe program = { .db = db };
  VdbeCursor source = { .eCurType = CURTYPE_BTREE };
  KeyInfo no_comparisons = { .db = db };
  BtCursor cursor = {0};
  int is_empty = 0, rc;
  if( table==0 ) return SQLITE_ERROR;
  source.uc.pCursor = &cursor;
  source.nField = HasRowid(table) ? table->nNVCol : sqlite3PrimaryKeyIndex(table)->nColumn;
  rc = sqlite3BtreeCursor(db->aDb[0].pBt, table->tnum, 0, HasRowid(table) ? 0 : &no_comparisons, &cursor);
  if( rc==SQLITE_OK ) rc = sqlite3BtreeFirst(&cursor, &is_empty);
  while( rc==SQLITE_OK && !is_empty ){
    i64 rowid = HasRowid(table) ? sqlite3BtreeIntegerKey(&cursor) : 0;
    sqlite3VdbePreUpdateHook(&program, &source, SQLITE_DELETE, "main", table, rowid, 0, marker);
    rc = sqlite3BtreeNext(&cursor, 0);
  }
  sqlite3BtreeCloseCursor(&cursor);
  return rc==SQLITE_DONE ? SQLITE_OK : rc;
}

/* Lets the hook read an inserted row that ends in a zeroblob(). SQLite would expand the statement's own record, whose
** memory is charged to the statement; this expands a copy, which is freed when the hook returns. */
int rq_expand_zeros(sqlite3 *db){
  PreUpdate *change = db->pPreUpdate;
  Mem *record;
  if( change->op!=SQLITE_INSERT ) return SQLITE_OK;
  record = &change->v->aMem[change->iNewReg];
  if( (record->flags & MEM_Zero)==0 ) return SQLITE_OK;
  change->aRecord = sqlite3MallocZero((u64)record->n + record->u.nZero + 8);
  if( change->aRecord==0 ) return SQLITE_NOMEM;
  memcpy(change->aRecord, record->z, record->n);
  change->pNewUnpacked = vdbeUnpackRecord(change->pKeyinfo, record->n + record->u.nZero, change->aRecord);
  return change->pNewUnpacked ? SQLITE_OK : SQLITE_NOMEM;
}

/* Returns the UTF-8 content of a text value, possibly without a terminating NUL byte. To add that byte,
** sqlite3_value_text() would copy the value out of its record. */
const void *rq_unterminated_text(sqlite3_value *value){
  if( (value->flags & (MEM_Str|MEM_Zero))==MEM_Str && value->enc==SQLITE_UTF8 ) return value->z;
  return sqlite3_value_text(value);
}

/* As RawValue in apply/history/in_place.rs. */
typedef struct {
  int type;            /* As of sqlite3_value_type() */
  int length;          /* Of a text or BLOB */
  sqlite3_int64 bits;  /* Of an integer or a double */
  const void *content; /* Of a text or BLOB */
} RqValue;

/* Describes a value without changing it. A text must be UTF-8, and a BLOB must not end in unexpanded zeros. */
static void rq_describe_value(Mem *value, int is_real_column, RqValue *out){
  *out = (RqValue){ .type = sqlite3_value_type(value) };
  if( out->type==SQLITE_FLOAT || (out->type==SQLITE_INTEGER && is_real_column) ){
    double real = sqlite3VdbeRealValue(value);
    out->type = SQLITE_FLOAT;
    memcpy(&out->bits, &real, sizeof(real));
  }else if( out->type==SQLITE_INTEGER ){
    out->bits = value->u.i;
  }else if( out->type!=SQLITE_NULL ){
    out->length = value->n;
    out->content = value->z;
  }
}

/* Describes at most `count` leading fields of a record, and returns their number; 0 if the record is malformed. */
static int rq_describe_record(Table *table, const u8 *record, u32 size, int count, RqValue *out){
  u32 header_size, position, offset;
  int column;
  if( size==0 ) return 0;
  position = getVarint32(record, header_size);
  if( header_size>size ) return 0;
  offset = header_size;
  for(column=0; column<count && position<header_size; column++){
    u32 serial_type, length;
    Mem value;
    position += getVarint32(&record[position], serial_type);
    length = sqlite3VdbeSerialTypeLen(serial_type);
    if( position>header_size || length>size-offset ) return 0;
    sqlite3VdbeSerialGet(&record[offset], serial_type, &value);
    rq_describe_value(&value, table->aCol[column].affinity==SQLITE_AFF_REAL, &out[column]);
    offset += length;
  }
  return column;
}

/* Describes at most `count` leading registers, and returns their number. */
static int rq_describe_registers(Mem *registers, int count, RqValue *out){
  int column;
  for(column=0; column<count; column++){
    Mem *value = &registers[column];
    if( (value->flags & MEM_AffMask)==0 || (value->flags & MEM_Zero) ) break;
    if( (value->flags & MEM_Str) && value->enc!=SQLITE_UTF8 ) break;
    rq_describe_value(value, 0, &out[column]);
  }
  return column;
}

/* Describes the leading columns of the hook's row as sqlite3_preupdate_old() or sqlite3_preupdate_new() would return
** them, but without copying the row. Returns their number, which is 0 for a row that is not simple enough. */
int rq_read_in_place(sqlite3 *db, int is_new, int capacity, RqValue *out){
  PreUpdate *change = db->pPreUpdate;
  Table *table = change->pTab;
  int count = MIN(capacity, MIN(table->nCol, change->pCsr->nField));
  /* In other tables, the position of a column in the record differs from its number. */
  if( !HasRowid(table) || (table->tabFlags & TF_HasVirtual) || table->aCol==0 || ENC(db)!=SQLITE_UTF8 ) return 0;
  if( change->op==(is_new ? SQLITE_DELETE : SQLITE_INSERT) ) return 0;
  if( !is_new ){
    BtCursor *cursor = change->pCsr->uc.pCursor;
    const u8 *record;
    u32 size, size_on_page;
    if( cursor->eState!=CURSOR_VALID ) return 0;
    size = sqlite3BtreePayloadSize(cursor);
    record = sqlite3BtreePayloadFetch(cursor, &size_on_page);
    if( size>size_on_page ) return 0;
    count = rq_describe_record(table, record, size, count, out);
  }else if( change->op==SQLITE_UPDATE ){
    count = rq_describe_registers(&change->v->aMem[change->iNewReg+1], count, out);
  }else{
    Mem *record = &change->v->aMem[change->iNewReg];
    if( (record->flags & (MEM_Blob|MEM_Zero))!=MEM_Blob ) return 0;
    count = rq_describe_record(table, (const u8*)record->z, (u32)record->n, count, out);
  }
  /* The record has NULL in place of the INTEGER PRIMARY KEY. */
  if( table->iPKey>=0 && table->iPKey<count ){
    out[table->iPKey] = (RqValue){ .type = SQLITE_INTEGER, .bits = is_new ? change->iKey2 : change->iKey1 };
  }
  return count;
}

/* As RawColumn in apply/history/catalog.rs. */
typedef struct {
  const char *name;
  const char *collation;
  int affinity;
  int key_position;
  _Bool is_stored;
  _Bool is_generated;
  _Bool is_hidden;
  _Bool is_in_composite_key;
} RqColumn;

/* Describes a column of a table in the main database. Returns 0 if there is no such column or table. */
int rq_describe_column(sqlite3 *db, const char *name, int number, RqColumn *out){
  Table *table = sqlite3FindTable(db, name, "main");
  Column *column;
  Index *index;
  FKey *key;
  int i;
  if( table==0 || IsView(table) || number>=table->nCol ) return 0;
  column = &table->aCol[number];
  *out = (RqColumn){
    .name = column->zCnName,
    .collation = sqlite3ColumnColl(column),
    .affinity = column->affinity,
    .key_position = table->iPKey==number,
    .is_stored = (column->colFlags & COLFLAG_VIRTUAL)==0,
    .is_generated = (column->colFlags & COLFLAG_GENERATED)!=0,
    .is_hidden = (column->colFlags & COLFLAG_HIDDEN)!=0,
  };
  if( !IsOrdinaryTable(table) ) return 1;
  for(index=table->pIndex; index; index=index->pNext){
    for(i=0; IsUniqueIndex(index) && i<index->nKeyCol; i++){
      if( index->aiColumn[i]!=number ) continue;
      out->is_in_composite_key |= index->nKeyCol>1;
      if( IsPrimaryKeyIndex(index) ){
        out->key_position = i + 1;
        out->collation = index->azColl[i];
      }
    }
  }
  for(key=table->u.tab.pFKey; key; key=key->pNextFrom){
    for(i=0; i<key->nCol; i++) out->is_in_composite_key |= key->nCol>1 && key->aCol[i].iFrom==number;
  }
  return 1;
}

/* Whether a table of the main database has a rowid for which it declares no column. */
int rq_has_hidden_rowid(sqlite3 *db, const char *name){
  Table *table = sqlite3FindTable(db, name, "main");
  return table!=0 && HasRowid(table) && table->iPKey<0;
}

/* The module (0) or an argument (from 3) of a virtual table in the main database; null if there is none. */
const char *rq_module_argument(sqlite3 *db, const char *name, int number){
  Table *table = sqlite3FindTable(db, name, "main");
  return table!=0 && IsVirtual(table) && number<table->u.vtab.nArg ? table->u.vtab.azArg[number] : 0;
}

/* A field of the main database's header, numbered as for sqlite3BtreeGetMeta(); 0 outside a transaction. */
unsigned int rq_header_field(sqlite3 *db, int number){
  u32 value = 0;
  if( sqlite3BtreeTxnState(db->aDb[0].pBt)!=SQLITE_TXN_NONE ) sqlite3BtreeGetMeta(db->aDb[0].pBt, number, &value);
  return value;
}
