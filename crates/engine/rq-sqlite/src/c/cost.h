/* What the charges that build/charges.rs inserts into SQLite need. limits/cost.rs describes the unit and the rules. */

typedef struct {
  unsigned long long spent;
  unsigned long long limit; /* 0 means none */
} RqCost;

static _Thread_local RqCost rq_cost;

/* Whether a full-text index is being written, as opposed to searched. */
static _Thread_local int rq_is_indexing;

/* The units for each byte. */
#define RQ_COPY 1
#define RQ_LOAD 4   /* From pages */
#define RQ_SCAN_BYTE 6
#define RQ_STORE 8  /* Into pages */
#define RQ_PARSE 12
#define RQ_SORT 16

/* Indexing and merging are charged far less than they cost, so that the default budget can index 2 GB of text. */
#define RQ_INDEX 32
#define RQ_PAGES(UNITS) (rq_is_indexing ? RQ_COPY : (UNITS))

#define RQ_CHARGE(COUNT, UNITS) (rq_cost.spent += (unsigned long long)(COUNT) * (UNITS))
#define RQ_CHARGE_SEARCH(COUNT, UNITS) (rq_is_indexing ? 0 : RQ_CHARGE(COUNT, UNITS))
#define RQ_IS_EXHAUSTED (rq_cost.limit!=0 && rq_cost.spent>rq_cost.limit)
#define RQ_STOP_IF_EXHAUSTED if( RQ_IS_EXHAUSTED ){ rc = SQLITE_INTERRUPT; goto abort_due_to_error; }

/* The length of a text or blob. */
#define RQ_BYTES(VALUE) ((VALUE)->flags & (MEM_Str|MEM_Blob) ? (VALUE)->n : 0)

/* These two last until the function returns. */
#define RQ_UNCHARGED RqCost rq_outer_cost __attribute__((cleanup(rq_restore_cost))) = rq_cost; rq_cost.limit = 0
#define RQ_INDEXING int rq_was_indexing __attribute__((cleanup(rq_end_indexing))) = rq_is_indexing; rq_is_indexing = 1

static inline void rq_restore_cost(const RqCost *outer){
  rq_cost = *outer;
}

static inline void rq_end_indexing(const int *was_indexing){
  rq_is_indexing = *was_indexing;
}

struct sqlite3_context;
struct sqlite3_value;
struct CollSeq;
static void rq_charge_arguments(struct sqlite3_context *call);
static void rq_charge_comparison(const struct sqlite3_value *, const struct sqlite3_value *, const struct CollSeq *);
static int rq_differs(const void *left, const void *right, int length);
