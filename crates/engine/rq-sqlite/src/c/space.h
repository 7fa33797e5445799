/* What the statements that build/patches.rs inserts for the budget of disk space need. apply/space.rs describes it. */

/* The count of the entry whose statement this thread is running, for that statement's temporary files. */
static _Thread_local struct RqSpace *rq_statement_space;

/* Whether this thread is writing a statement journal that is counted in space.c. Lasts until the function returns. */
static _Thread_local int rq_journals;
#define RQ_JOURNALING(PAGER) \
  int rq_journaled __attribute__((cleanup(rq_end_journaling))) = rq_journals; rq_journals = rq_is_counted(PAGER)

static inline void rq_end_journaling(const int *outer){
  rq_journals = *outer;
}

/* What a savepoint would hold in the statement journal if no page ever left the cache. */
typedef struct {
  unsigned int epoch; /* 0 until a page is written under the savepoint */
  int keeps_records;  /* An outer savepoint needs one of the records, so a release frees none */
  long long first_record;
} RqSavepoint;

struct Pager;
struct PgHdr;
static int rq_is_counted(struct Pager *pager);
static int rq_count_write(struct PgHdr *page);
static void rq_count_release(struct Pager *pager, int savepoint);
static void rq_close_space(struct Pager *pager);
static int rq_hold_temporary(long long *held, long long bytes);
static void rq_release_temporary(long long *held);
