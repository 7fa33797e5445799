/* Floating-point operations with the same result on all machines, for build/arithmetic.rs. */

/* The natural logarithm, from functions/maths.rs. */
double rq_logarithm(double number);

/* Multiplies and rounds. The compiler can neither fuse this multiplication with an addition, nor
** share it with the expression of older rules, which must stay fused. */
static inline double rq_product(double left, double right){
  volatile double first = left, second = right;
  volatile double product = first*second;
  return product;
}

/* Gives every NaN the same bits. A computed NaN is negative on amd64, and positive on arm64. */
static inline double rq_normalize_nan(double number){
  return __builtin_isnan(number) ? -__builtin_nan("") : number;
}

/* The score of a row in FTS5. Not inlined, so that it shares no operation with older rules. */
__attribute__((noinline)) static double rq_bm25(
  int phrases, const double *idf, const double *frequencies,
  double k1, double b, double length, double average_length
){
  double normalization = rq_product(k1, 1 - b + b*length/average_length);
  double score = 0.0;
  int i;
  for(i=0; i<phrases; i++){
    score += rq_product(idf[i], frequencies[i]*(k1 + 1.0) / (frequencies[i] + normalization));
  }
  return score;
}
