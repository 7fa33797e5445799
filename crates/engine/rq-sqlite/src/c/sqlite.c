/* SQLite, and what the engine needs of it that its interface does not offer. */

#include "patches.h"
#include "arithmetic.h"
#include "cost.h"
#include "fixes.h"
#include "space.h"
#include "wal_io.h"
#include "sqlite3.c"
#include "cost.c"
#include "fixes.c"
#include "history.c"
#include "ids.c"
#include "nested_joins.c"
#include "pages.c"
#include "searches.c"
#include "space.c"
#include "wal_io.c"

/* Passes the module and the name of a virtual table that a statement scans to the authorizer. */
static int rq_authorize_scan(WhereLoopBuilder *builder){
  Table *table = builder->pWInfo->pTabList->a[builder->pNew->iTab].pSTab;
  return sqlite3AuthCheck(builder->pWInfo->pParse, RQ_SCAN, table->u.vtab.azArg[0], table->zName, 0);
}

/* Converts a time to the zone that `local_time.rs` has attached to the connection, or else to that of the machine. */
static int rq_local_time(sqlite3_context *context, long long seconds, void *fields){
  const struct RqLocalTime { long long (*offset_at)(const void*, long long); } *zone =
    sqlite3_get_clientdata(sqlite3_context_db_handle(context), "rq_local_time");
  time_t time = seconds;
  if( zone==0 ) return osLocaltime(&time, fields);
  time += zone->offset_at(zone, seconds);
  return gmtime_r(&time, fields)==0;
}

/* Sets whether a write fails if it reads a counter that no earlier statement has set. */
void rq_guard_counters(sqlite3 *db, int is_guarded){
  db->rq_requires_insert = db->rq_requires_write = is_guarded!=0;
}

/* Records that a statement has given changes() a value. */
void rq_record_write(sqlite3 *db){
  db->rq_requires_write = 0;
}

/* Fails a call of changes() or total_changes() as rq_guard_counters() says, and returns whether it has.
** A trigger is exempt, because it also sees the counts of its own statements. */
int rq_refuse_missing_changes(sqlite3_context *context){
  sqlite3 *db = sqlite3_context_db_handle(context);
  Vdbe *statement = context->pVdbe;
  if( !db->rq_requires_write || statement==0 || statement->readOnly || statement->pFrame ) return 0;
  sqlite3_result_error(context, "changes() and total_changes() would be 0, because they only see the writes of "
    "their own request: send the earlier write and this statement in one request", -1);
  return 1;
}

/* Fails a call of last_insert_rowid() as rq_guard_counters() says, and returns whether it has. */
static int rq_refuse_missing_rowid(sqlite3_context *context){
  sqlite3 *db = sqlite3_context_db_handle(context);
  if( !db->rq_requires_insert || db->lastRowid!=0 || context->pVdbe==0 || context->pVdbe->readOnly ) return 0;
  sqlite3_result_error(context, "last_insert_rowid() would be 0, because it only sees the inserts of its own "
    "request: send the insert and this statement in one request (in a script, between BEGIN and COMMIT), "
    "or use RETURNING", -1);
  return 1;
}

/* Sets whether statements are compiled without the checks of foreign keys. Their actions still run. */
void rq_skip_key_checks(sqlite3 *db, int skips){
  sqlite3_mutex_enter(db->mutex);
  db->rq_skips_key_checks = skips!=0;
  sqlite3ExpirePreparedStatements(db, 0);
  sqlite3_mutex_leave(db->mutex);
}

/* Renames a table in the schema as rules 1 to 4 do. The order of the changes decides the layout of the pages. */
static void rq_rename_in_two_passes(Parse *parse, int database, const char *from, const char *to){
  const char *schema = parse->db->aDb[database].zDbSName;
  sqlite3NestedParse(parse,
    "UPDATE %Q.sqlite_master SET sql = sqlite_rename_table(%Q, type, name, sql, %Q, %Q, %d) "
    "WHERE name NOT LIKE 'sqlite!_%%' ESCAPE '!' AND (tbl_name = %Q COLLATE NOCASE OR type <> 'index')",
    schema, schema, from, to, database==1, from);
  sqlite3NestedParse(parse,
    "UPDATE %Q.sqlite_master SET tbl_name = %Q, name = CASE WHEN type = 'table' THEN %Q "
    "WHEN type = 'index' AND name LIKE 'sqlite!_autoindex%%' ESCAPE '!' "
    "THEN 'sqlite_autoindex_%q' || substr(name, %d) ELSE name END "
    "WHERE type IN ('table', 'index', 'trigger') AND tbl_name = %Q COLLATE NOCASE",
    schema, to, to, to, (int)sizeof("sqlite_autoindex_") + sqlite3Utf8CharLen(from, -1), from);
}

/* Sets the apply rules of this thread, and the work that it may do beyond the limit. Returns the previous rules. */
unsigned int rq_set_meter(unsigned int rules, long long slack){
  unsigned int previous = rq_meter.rules;
  rq_meter.rules = rules;
  rq_meter.slack = slack;
  rq_meter.work = 0;
  return previous;
}

/* The work of this thread's last call into SQLite. */
long long rq_metered_work(void){
  return rq_meter.work;
}

/* Whether the meter stopped this thread's last call into SQLite. */
int rq_meter_has_stopped(void){
  return rq_meter.has_stopped;
}

/* Whether this thread is compiling anything but the definitions of the schema. */
int rq_is_compiling(void){
  return rq_meter.scope.is_compiling && !rq_meter.is_unlimited;
}

/* Returns and clears rq_needs_rollback. */
int rq_take_needs_rollback(void){
  int needs_rollback = rq_needs_rollback;
  rq_needs_rollback = 0;
  return needs_rollback;
}

/* Runs the first phase of a commit on the virtual tables. The transaction stays open, as after a busy COMMIT. */
int rq_sync_virtual_tables(sqlite3 *db){
  Vdbe receiver = { .db = db };
  int rc = sqlite3VtabSync(db, &receiver);
  sqlite3ErrorWithMsg(db, rc, receiver.zErrMsg ? "%s" : 0, receiver.zErrMsg);
  sqlite3DbFree(db, receiver.zErrMsg);
  return rc;
}

/* Closes the temporary database, and forgets its header. No transaction may be open. Returns whether the connection
** differed from a new one; its schema is then unloaded. */
int rq_reset_temporary(sqlite3 *db){
  Db *temp = &db->aDb[1];
  if( temp->pBt==0 && temp->pSchema->schema_cookie==0 && temp->pSchema->file_format==0 ) return 0;
  if( temp->pBt ) sqlite3BtreeClose(temp->pBt);
  temp->pBt = 0;
  sqlite3ResetAllSchemasOfConnection(db);
  temp->pSchema->schema_cookie = 0;
  temp->pSchema->file_format = 0;
  return 1;
}

/* Discards the connection's schema, with its statistics. No statement may be running. */
void rq_unload_schema(sqlite3 *db){
  sqlite3ResetAllSchemasOfConnection(db);
}

/* A number that changes whenever SQLite discards the schema of the main database, or adds sqlite_sequence to it. */
sqlite3_int64 rq_schema_generation(sqlite3 *db){
  Schema *schema = db->aDb[0].pSchema;
  return 2*(sqlite3_int64)schema->iGeneration + (schema->pSeqTab!=0);
}

/* Forgets that the transaction has changed the schema, as a reload does, so that a later ROLLBACK TO keeps the schema. */
void rq_forget_schema_change(sqlite3 *db){
  sqlite3CommitInternalChanges(db);
}

/* Disconnects a virtual table of the main database, which drops its caches. No statement may be running. */
void rq_disconnect(sqlite3 *db, const char *table){
  Table *found;
  sqlite3_mutex_enter(db->mutex);
  found = sqlite3FindTable(db, table, "main");
  if( found!=0 && IsVirtual(found) ) sqlite3VtabDisconnect(db, found);
  sqlite3_mutex_leave(db->mutex);
}

/* Increments the schema version of the main database, as OP_SetCookie does. A write transaction must be open. */
int rq_raise_schema_version(sqlite3 *db){
  u32 version = 0;
  int rc;
  sqlite3_mutex_enter(db->mutex);
  sqlite3BtreeGetMeta(db->aDb[0].pBt, BTREE_SCHEMA_VERSION, &version);
  rc = sqlite3BtreeUpdateMeta(db->aDb[0].pBt, BTREE_SCHEMA_VERSION, version + 1);
  if( rc==SQLITE_OK ){
    /* Otherwise the statements that full-text tables run during the commit would reload the schema. */
    db->aDb[0].pSchema->schema_cookie = (int)(version + 1);
    db->mDbFlags |= DBFLAG_SchemaChange;
  }
  sqlite3_mutex_leave(db->mutex);
  return rc;
}

/* Discards the columns that the connection has computed for its views. No statement may be running. */
void rq_reset_views(sqlite3 *db){
  int i;
  for(i=0; i<db->nDb; i++) sqliteViewResetAll(db, i);
}

/* Writes bytes 80 to 91 of page 1, which SQLite reserves and leaves alone, as three big-endian numbers.
** A write transaction must be open. */
int rq_write_reserved(sqlite3 *db, const unsigned int *numbers){
  int i, rc = SQLITE_OK;
  sqlite3_mutex_enter(db->mutex);
  for(i=0; i<3 && rc==SQLITE_OK; i++){
    rc = sqlite3BtreeUpdateMeta(db->aDb[0].pBt, 11+i, numbers[i]);
  }
  sqlite3_mutex_leave(db->mutex);
  return rc;
}

/* Sets what changes() returns. */
void rq_set_changes(sqlite3 *db, sqlite3_int64 changes){
  db->nChange = changes;
}

/* Whether a column of a table in the main database is stored in its rows (1) or computed when it is read (0), and its name.
** -1 if there is no such column or table. */
int rq_stored_column(sqlite3 *db, const char *table, int column, const char **name){
  Table *found = sqlite3FindTable(db, table, "main");
  if( found==0 || column<0 || column>=found->nCol ) return -1;
  *name = found->aCol[column].zCnName;
  return (found->aCol[column].colFlags & COLFLAG_VIRTUAL)==0;
}

/* A name by which SQL can read the rowid of a table in the main database; null if it has none. */
const char *rq_rowid_name(sqlite3 *db, const char *table){
  Table *found = sqlite3FindTable(db, table, "main");
  return found!=0 && HasRowid(found) ? sqlite3RowidAlias(found) : 0;
}

/* Whether a virtual table keeps its content in this table of the main database. */
int rq_is_shadow_table(sqlite3 *db, const char *table){
  Table *found = sqlite3FindTable(db, table, "main");
  return found!=0 && (found->tabFlags & TF_Shadow)!=0;
}

/* Whether a DELETE without WHERE may empty this table of the main database at once: it is no view, is not virtual, and
** has no trigger for deleted rows. */
int rq_may_be_emptied(sqlite3 *db, const char *table){
  Table *found = sqlite3FindTable(db, table, "main");
  Trigger *trigger;
  if( found==0 || !IsOrdinaryTable(found) ) return 0;
  for(trigger=found->pTrigger; trigger!=0; trigger=trigger->pNext){
    if( trigger->op==TK_DELETE ) return 0;
  }
  return 1;
}

/* Whether a DELETE empties its table at once, without visiting the rows. */
int rq_empties_table(sqlite3_stmt *statement){
  Vdbe *program = (Vdbe*)statement;
  int i;
  for(i=0; i<program->nOp; i++){
    if( program->aOp[i].opcode==OP_Clear && program->aOp[i].p2==0 ) return 1;
  }
  return 0;
}

/* Whether the row that is being inserted ends in zeros that take no memory yet. To be called by the hook for changes. */
int rq_inserts_zeros(sqlite3 *db){
  PreUpdate *change = db->pPreUpdate;
  return change!=0 && change->op==SQLITE_INSERT && (change->v->aMem[change->iNewReg].flags & MEM_Zero)!=0;
}

/* The name of a table in the main database, as the schema spells it. */
const char *rq_table_name(sqlite3 *db, const char *table){
  Table *found = sqlite3FindTable(db, table, "main");
  return found!=0 ? found->zName : 0;
}

/* Whether a statement that failed keeps what it did before (OR FAIL). To be asked before it is reset. */
int rq_keeps_changes(sqlite3_stmt *statement){
  return ((Vdbe*)statement)->errorAction==OE_Fail;
}

/* Whether a counter of deferred foreign keys is below zero. That fails a commit too, but sqlite3_db_status does not tell. */
int rq_has_negative_violations(sqlite3 *db){
  return db->nDeferredCons<0 || db->nDeferredImmCons<0;
}

/* Whether SQLite can undo this statement alone within a transaction. */
int rq_has_statement_journal(sqlite3_stmt *statement){
  return ((Vdbe*)statement)->usesStmtJournal;
}

/* Writes the two salts of the WAL and the number of its frames, as of the connection's last transaction.
** Returns whether there is a WAL. */
int rq_wal_end(sqlite3 *db, unsigned int *end){
  Wal *wal = sqlite3BtreePager(db->aDb[0].pBt)->pWal;
  if( wal==0 ) return 0;
  end[0] = wal->hdr.aSalt[0];
  end[1] = wal->hdr.aSalt[1];
  end[2] = wal->hdr.mxFrame;
  return 1;
}

/* The number of the page in a frame of the WAL; 0 if the index of the WAL cannot be read. */
unsigned int rq_wal_page(sqlite3 *db, unsigned int frame){
  Wal *wal = sqlite3BtreePager(db->aDb[0].pBt)->pWal;
  WalHashLoc part;
  if( walHashGet(wal, walFramePage(frame), &part)!=SQLITE_OK || part.aPgno==0 ) return 0;
  return part.aPgno[frame - part.iZero - 1];
}

/* The case-sensitive LIKE. It takes no part in writing an index or a generated column: these would no longer match their
** table when the next request has the usual LIKE again. */
static void rq_case_sensitive_like(sqlite3_context *context, int count, sqlite3_value **values){
  const VdbeOp *call = &context->pVdbe->aOp[context->iOp];
  if( call->opcode==OP_PureFunc && (call->p5 & NC_IsCheck)==0 && !context->pVdbe->readOnly ){
    sqlite3_result_error(context, "PRAGMA case_sensitive_like must be off to write a table with LIKE in an index or a generated column", -1);
  }else{
    likeFunc(context, count, values);
  }
}

/* Puts the case-sensitive LIKE in front of the connection's own, or takes it away. SQLite's own PRAGMA would not do:
** even after it is turned off, LIKE is not deterministic, so no schema with LIKE in an index can be read, and the LIKE
** of an extension is gone. Statements may point to the two definitions, so these are hidden and never freed. */
int rq_set_case_sensitive_like(sqlite3 *db, int on){
  FuncDef *def = sqlite3HashFind(&db->aFunc, "like");
  int arguments;
  if( def==0 || def->pUserData!=&likeInfoAlt ){
    FuncDef *second, *former = 0;
    if( !on ) return SQLITE_OK;
    def = sqlite3MallocZero(sizeof(FuncDef));
    second = sqlite3MallocZero(sizeof(FuncDef));
    if( def==0 || second==0 || (former = sqlite3HashInsert(&db->aFunc, "like", def))==def ){
      sqlite3_free(def);
      sqlite3_free(second);
      return SQLITE_NOMEM;
    }
    def->pNext = second;
    second->pNext = former;
  }
  for(arguments=2; arguments<=3; arguments++, def=def->pNext){
    def->zName = "like";
    def->xSFunc = rq_case_sensitive_like;
    def->pUserData = (void*)&likeInfoAlt;
    def->funcFlags = SQLITE_UTF8 | SQLITE_FUNC_CONSTANT | SQLITE_FUNC_LIKE | SQLITE_FUNC_CASE;
    def->nArg = arguments;
    if( !on ){
      /* No call has so many arguments, and function_list leaves internal functions out. */
      def->nArg = SQLITE_MAX_FUNCTION_ARG + 1;
      def->funcFlags |= SQLITE_FUNC_INTERNAL;
    }
  }
  sqlite3ExpirePreparedStatements(db, 1);
  return SQLITE_OK;
}
