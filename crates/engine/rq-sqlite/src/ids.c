/* Lets the engine choose the IDs that SQLite generates. ids/mod.rs describes the rules. */

/* As Callbacks in ids/hook.rs. */
struct RqIdHook {
  void *generator;
  i64 (*choose)(void *generator, const char *table, i64 natural, _Bool has_counter);
  void (*report_taken)(void *generator);
  void (*report_counted)(void *generator, const char *table, i64 id);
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

/* Whether the main database has an ordinary table of this name without an INTEGER PRIMARY KEY. */
int rq_is_table_without_ids(sqlite3 *db, const char *name){
  Table *table = sqlite3FindTable(db, name, "main");
  return table!=0 && IsOrdinaryTable(table) && table->iPKey<0;
}
