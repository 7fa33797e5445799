/* What the patches of SQLite's WAL module need. wal_io.c describes them. */

/* Sixteen frames of the default page size, or one of the largest. */
#define RQ_RUN_BYTES (16*(24+4096))

/* Consecutive frames that are not yet written to the WAL. */
typedef struct {
  int length;
  unsigned char bytes[RQ_RUN_BYTES];
} RqFrameRun;

/* Consecutive frames of consecutive pages that are not yet copied to the database. */
typedef struct {
  unsigned int first_frame;
  unsigned int first_page;
  unsigned int count;
} RqPageRun;

struct PgHdr;
struct Wal;
static int rq_combines_writes(struct Wal *wal);
static int rq_append_frame(struct Wal *wal, RqFrameRun *run, struct PgHdr *page, int commit_size, long long offset);
static int rq_flush_frames(struct Wal *wal, RqFrameRun *run, long long end);
static int rq_backfill_page(struct Wal *wal, RqPageRun *run, unsigned int frame, unsigned int page);
static int rq_flush_pages(struct Wal *wal, RqPageRun *run);
static void rq_announce_commit(void);
