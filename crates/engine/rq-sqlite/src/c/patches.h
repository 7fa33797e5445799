/* What the statements that build/patches.rs inserts into SQLite need. limits/meter.rs describes the meter. */

/* Additional actions of the authorizer, as in connection/hooks.rs. */
#define RQ_CALL 1000
#define RQ_SCAN 1001

/* The deepest recursion. It fits into the 2 MiB of stack that a thread has by default. */
#define RQ_DEPTH_MAX 4200

/* The most work in one call into SQLite, as in limits/meter.rs. */
#define RQ_WORK_MAX 200000000

/* The part of the meter that is restored when a function returns. */
typedef struct {
  int depth;
  int is_parsing;
  int is_compiling; /* Unlike is_parsing, not set in a statement that the compiler runs */
} RqScope;

typedef struct {
  RqScope scope;
  long long work;     /* Since the outermost metered function was entered */
  long long slack;    /* Work that is allowed beyond RQ_WORK_MAX */
  unsigned int rules; /* The apply rules; 0, which means the newest, outside entries and reads */
  int is_unlimited;
  int was_too_deep;
  int has_stopped;    /* An allocation was refused */
} RqMeter;

static _Thread_local RqMeter rq_meter;

/* Whether a virtual table has failed so that the transaction can only be rolled back. */
static _Thread_local int rq_needs_rollback;

#define RQ_BEFORE(RULES) (rq_meter.rules!=0 && rq_meter.rules<(RULES))
#define RQ_MAY_ABORT(PARSE) (RQ_BEFORE(5) ? (void)0 : sqlite3MayAbort(PARSE))
#define RQ_WORK(UNITS) (rq_meter.work += (UNITS))
#define RQ_NEST(UNITS) RqScope rq_outer __attribute__((cleanup(rq_leave))) = rq_enter(UNITS)
#define RQ_UNMETERED RqMeter rq_saved __attribute__((cleanup(rq_restore))) = rq_meter; rq_meter.is_unlimited = 1

static inline RqScope rq_enter(int units){
  RqScope outer = rq_meter.scope;
  if( outer.depth==0 ) rq_meter.work = rq_meter.was_too_deep = rq_meter.has_stopped = 0;
  rq_meter.scope.depth += units;
  if( rq_meter.scope.depth>RQ_DEPTH_MAX ) rq_meter.was_too_deep = 1;
  return outer;
}

static inline void rq_leave(const RqScope *outer){
  rq_meter.scope = *outer;
}

static inline void rq_restore(const RqMeter *saved){
  rq_meter = *saved;
}

static inline int rq_must_stop(void){
  if( !rq_meter.was_too_deep && rq_meter.work<=RQ_WORK_MAX+rq_meter.slack ) return 0;
  if( rq_meter.scope.depth==0 || rq_meter.is_unlimited || RQ_BEFORE(5) ) return 0;
  return rq_meter.has_stopped = 1;
}

struct sqlite3_context;
static int rq_local_time(struct sqlite3_context *context, long long seconds, void *fields);
static int rq_refuse_missing_rowid(struct sqlite3_context *context);

struct WhereLoopBuilder;
static int rq_authorize_scan(struct WhereLoopBuilder *builder);

/* The reads of joins in parentheses (nested_joins.c). */
struct Expr;
struct NameContext;
struct Parse;
struct Select;
struct SrcList;
static int rq_resolve_results(struct NameContext *context, struct Select *select);
static int rq_authorize_nested_read(struct Parse *parse, struct Expr *column, struct SrcList *sources);

static void rq_rename_in_two_passes(struct Parse *parse, int database, const char *from, const char *to);

/* Additional operations of the pre-update hook, as in apply/changes.rs. */
#define RQ_CLEAR 1000
#define RQ_VIRTUAL_WRITE 1001

struct sqlite3;
struct VTable;
static void rq_announce_clear(struct sqlite3 *db, int database, int root);
static void rq_announce_virtual_write(struct sqlite3 *db, struct VTable *instance);

/* The hook for generated IDs (ids.c); null unless the running statement needs the hook. */
static _Thread_local const struct RqIdHook *rq_id_hook;

struct VdbeCursor;
struct sqlite3_value;
static int rq_choose_id(struct sqlite3 *db, struct VdbeCursor *cursor, struct sqlite3_value *counter, long long *id);
static int rq_root_of_counter(struct Parse *parse, int counter);
static void rq_report_counted_id(struct sqlite3 *db, int root, long long id);

struct Vdbe;
struct VdbeOp;
static void rq_report_change(struct Vdbe *program, const struct VdbeOp *op);
#define RQ_REPORT_CHANGE if( rq_id_hook ) rq_report_change(p, pOp)

/* The hook for searches (searches.c); null unless the running transaction may be overtaken. */
static _Thread_local const struct RqSearchHook *rq_search_hook;

typedef struct {
  struct Parse *parse;
  int address;
} RqCodeStart;

static void rq_check_search(struct Vdbe *program, const struct VdbeOp *op, long long rowid);
static void rq_describe_seek(struct Parse *parse, int equality_terms);
static RqCodeStart rq_begin_constraint(struct Parse *parse);
static void rq_end_constraint(const RqCodeStart *start);
#define RQ_CHECK_SEARCH(OP, ROWID) if( rq_search_hook ) rq_check_search(p, OP, ROWID)
#define RQ_COMPILES_CONSTRAINT \
  RqCodeStart rq_start __attribute__((cleanup(rq_end_constraint))) = rq_begin_constraint(pParse)
