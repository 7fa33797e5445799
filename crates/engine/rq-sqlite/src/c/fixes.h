/* What the code that build/fixes inserts into SQLite needs. fixes.c describes the functions. */

#define RQ_SINCE(RULES) (!RQ_BEFORE(RULES))

/* Whether the planner may skip the rows that repeat the argument of a DISTINCT aggregate. The flag marks a FILTER. */
#define RQ_MAY_SKIP_DUPLICATES(CALL) (RQ_BEFORE(12) || !ExprHasProperty(CALL, EP_WinFunc))

#define RQ_HAS_SUBQUERY(EXPR) \
  (ExprHasProperty(EXPR, EP_Subquery) || (RQ_SINCE(12) && sqlite3ExprContainsSubquery(EXPR)))

/* Whether these flags belong to a write whose triggers or foreign keys can change the rows that it has found. */
#define RQ_ROWS_MAY_CHANGE(FLAGS) \
  (RQ_SINCE(12) && ((FLAGS) & WHERE_ONEPASS_DESIRED) && !((FLAGS) & WHERE_ONEPASS_MULTIROW))

/* Whether an expression can have a subtype, and a function looks at it. */
#define RQ_NEEDS_SUBTYPE(PARSE, EXPR) \
  (RQ_SINCE(12) && ExprHasProperty(EXPR, EP_SubtArg) && sqlite3ExprCanReturnSubtype(PARSE, EXPR))

/* Whether the subtype of a new row's column can reach a function, directly or through a generated column. */
#define RQ_SHOWS_SUBTYPE(PARSE, EXPR) (RQ_SINCE(12) && (ExprHasProperty(EXPR, EP_SubtArg) || (PARSE)->nNestSel>0))

/* In Expr.affExpr of a column of a window's buffer: the column Expr.iAgg holds the subtype. No affinity has this value. */
#define RQ_HAS_SUBTYPE_COLUMN 1

#define RQ_NORMALIZE_ZERO(VALUE, AFFINITY) \
  if( ((VALUE)->flags & MEM_Real) && (VALUE)->u.r==0 && (AFFINITY)!=SQLITE_AFF_REAL && RQ_SINCE(12) ){ \
    (VALUE)->u.i = 0; \
    MemSetTypeFlag(VALUE, MEM_Int); \
  }

/* The P1 with which OP_VUpdate stores the new rowid in its second argument. */
#define RQ_RETURNS_ROWID 2

/* Stands for a view or a virtual table in the root pages of an integrity check. No page has this number. */
#define RQ_NO_ROOT 0xffffffff

/* A second flag in Fts5Index.bInSync: pending entries or totals are being written. */
#define RQ_FLUSHING 2

/* The height of an FTS3 segment is stored in seven bits. */
#define RQ_SEGMENT_DEPTH_MAX 128

struct Blob;
struct Column;
struct Expr;
struct ExprList;
struct Fts3Cursor;
struct Fts3Expr;
struct MemPage;
struct RtreeCheck;
struct Select;
struct SrcList;
struct SumCtx;
struct Table;
struct Walker;
struct WhereLoop;
struct WhereTerm;
struct Window;

static int rq_has_collation(struct Parse*, struct Expr*, struct WhereLoop*, int column);
static int rq_is_row_value_range(struct WhereTerm*);
static int rq_add_types_of_sources(struct Walker*, struct Select*);
static int rq_has_one_affinity(struct Select*, int column);
static int rq_is_mixed_text_column(const struct Expr*);
static struct ExprList *rq_append_using_columns(struct Parse*, struct ExprList*, struct SrcList*, int source, int offset);

static void rq_count_down(struct Vdbe*, int counter);
static void rq_replace_integers_with_null(struct ExprList*);
static void rq_inherit_windows(struct Parse*, struct Window*);

static int rq_is_virtual_column(const struct Expr*);
static int rq_append_subtype(struct Parse*, struct ExprList**, struct Expr*);
static int rq_code_column(struct Parse*, struct Expr*, int column, int cursor, int target, unsigned char flags);
static int rq_copy_as_stored(struct Vdbe*, struct Column*, int source, int target);

static void rq_run_and_discard(struct Parse*, struct Select*);
static int rq_references_itself(struct Parse*, struct Table*);
static void rq_insert_returning(struct Parse*, struct Table*, int arguments, int on_error);
static int rq_open_temporary(struct Parse*);

static int rq_digits_to_convert(int requested, int most);
static void rq_add_to_exact_sum(struct SumCtx*, struct sqlite3_value*, int type);
static int rq_remove_from_exact_sum(struct SumCtx*, struct sqlite3_value*, int type);

static int rq_is_valid_parent(struct MemPage *parent, int index, struct MemPage *child);
static int rq_is_only_path(struct RtreeCheck*, unsigned char *node, int cell, int errors_before);

static int rq_owns_cursor(struct Vdbe*, const void *cursor);
static struct Fts3Expr *rq_near_group(struct Fts3Expr*);
static int rq_misses_row(struct Fts3Cursor*, struct Fts3Expr*, int *rc);
static int rq_is_position_list(const char *list);
static int rq_truncate_padded_node(const char *node, int size, struct Blob*, const char *term, int term_size, long long *child);
