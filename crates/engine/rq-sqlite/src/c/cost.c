/* The charges that need SQLite's private structures, and the interface of limits/cost.rs. */

/* The step itself pays for this many bytes of a value. */
#define RQ_SHORT 32

/* The units for each byte of an argument. A function that may read only a part is charged in its own loops. */
static int rq_argument_units(sqlite3_context *call, int position){
  void (*function)(sqlite3_context*, int, sqlite3_value**) = call->pFunc->xSFunc;
  if( function==typeofFunc || function==bytelengthFunc || function==countStep || function==unicodeFunc
   || function==substrFunc || function==instrFunc || function==likeFunc
   || function==minmaxFunc || function==minmaxStep || function==nullifFunc ) return 0;
  if( function==jsonExtractFunc || function==jsonArrayLengthFunc || function==jsonTypeFunc ){
    return position==0 ? 0 : RQ_PARSE;
  }
  if( function==lengthFunc && (call->argv[0]->flags & MEM_Blob) ) return 0;
  if( function==printfFunc || function==strftimeFunc ) return position==0 ? 128 : RQ_SCAN_BYTE;
  if( function==quoteFunc || function==hexFunc || function==soundexFunc ) return RQ_PARSE;
  return RQ_SCAN_BYTE;
}

static void rq_charge_arguments(sqlite3_context *call){
  if( rq_cost.limit==0 ) return;
  for(int i=0; i<call->argc; i++){
    int bytes = RQ_BYTES(call->argv[i]);
    if( bytes>RQ_SHORT ) RQ_CHARGE(bytes, rq_argument_units(call, i));
  }
}

/* Charges for the whole length of two values, unless their beginnings differ. */
static void rq_charge_comparison(const Mem *left, const Mem *right, const CollSeq *collation){
  int bytes = MIN(RQ_BYTES(left), RQ_BYTES(right));
  if( ((left->flags | right->flags) & MEM_Zero) || (collation && collation->xCmp==rtrimCollFunc) ){
    RQ_CHARGE(RQ_BYTES(left) + RQ_BYTES(right), RQ_SCAN_BYTE / 2);
  }else if( bytes>RQ_SHORT && sqlite3_strnicmp(left->z, right->z, RQ_SHORT)==0 ){
    RQ_CHARGE(bytes, sqlite3IsBinary(collation) ? RQ_COPY : RQ_SCAN_BYTE);
  }
}

/* memcmp() in the loop of a search. */
static int rq_differs(const void *left, const void *right, int length){
  RQ_CHARGE(1, 32);
  if( length>RQ_SHORT ){
    if( memcmp(left, right, RQ_SHORT) ) return 1;
    RQ_CHARGE(length / 2, RQ_COPY);
  }
  return memcmp(left, right, length)!=0;
}

/* Restarts this thread's count with a limit, or with 0 for none. Returns the previous count. */
unsigned long long rq_restart_cost(unsigned long long limit){
  unsigned long long spent = rq_cost.spent;
  rq_cost = (RqCost){ 0, limit };
  return spent;
}

/* Adds to this thread's count. Returns whether the count is still within its limit. */
int rq_charge(unsigned long long units){
  RQ_CHARGE(1, units);
  return !RQ_IS_EXHAUSTED;
}
