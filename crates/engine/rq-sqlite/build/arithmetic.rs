//! Makes SQLite's floating-point results equal on all machines, from rules 8 on.
//!
//! On arm64, compilers fuse a multiplication and an addition into one instruction, which rounds
//! once instead of twice. `-ffp-contract=off` would prevent that, but would also change the
//! results of older rules. So each affected expression is compiled in both forms.

/// SQLite's expressions, and their portable forms. `src/c/arithmetic.h` defines the functions.
///
/// `geopolyArea()` also has fused operations, but those multiply by 0.5, which is exact.
const EXPRESSIONS: &[(&str, &str)] = &[
    // Dates and times.
    ("ms*10.0 + *zDate", "rq_product(ms, 10.0) + *zDate"),
    ("p->s*1000 + 0.5", "rq_product(p->s, 1000) + 0.5"),
    ("r*86400000.0 + 0.5", "rq_product(r, 86400000.0) + 0.5"),
    ("sLocal.tm_sec + (p->iJD%1000)*0.001", "sLocal.tm_sec + rq_product(p->iJD%1000, 0.001)"),
    ("p->s*1000.0 + 210866760000000.0", "rq_product(p->s, 1000.0) + 210866760000000.0"),
    (
        "r*1000.0*aXformType[i].rXform + rRounder",
        "rq_product(r*1000.0, aXformType[i].rXform) + rRounder",
    ),
    ("1000.0*x.s + 0.5", "rq_product(1000.0, x.s) + 0.5"),
    // Geopoly.
    ("A*x0 + B*y0 + E", "rq_normalize_nan(rq_product(A, x0) + rq_product(B, y0) + E)"),
    ("C*x0 + D*y0 + F", "rq_normalize_nan(rq_product(C, x0) + rq_product(D, y0) + F)"),
    (
        "0.9996949*r - 0.1656700*r3 + 0.0075134*r5",
        "rq_product(0.9996949, r) - rq_product(0.1656700, r3) + rq_product(0.0075134, r5)",
    ),
    (
        "x - r*geopolySine(rAngle-0.5*GEOPOLY_PI)",
        "x - rq_product(r, geopolySine(rAngle-0.5*GEOPOLY_PI))",
    ),
    ("y + r*geopolySine(rAngle)", "y + rq_product(r, geopolySine(rAngle))"),
    ("y1 - x1*pSeg->C", "y1 - rq_product(x1, pSeg->C)"),
    ("pSeg->C*rX + pSeg->B", "rq_product(pSeg->C, rX) + pSeg->B"),
    // The rank of FTS5.
    (
        "log( (nRow - nHit + 0.5) / (nHit + 0.5) )",
        "rq_logarithm( (nRow - nHit + 0.5) / (nHit + 0.5) )",
    ),
];

/// The start of the loop that sums a rank. Older rules need the whole loop unchanged, because GCC
/// fuses other operations if the loop contains a branch.
const RANK_LOOP: &str = "for(i=0; i<pData->nPhrase; i++){\n      score +=";

const PORTABLE_RANK: &str =
    "score = rq_bm25(pData->nPhrase, pData->aIDF, aFreq, k1, b, D, pData->avgdl);";

/// Makes every occurrence of the expressions depend on the rules. Line numbers are preserved.
pub(crate) fn apply(mut source: String) -> String {
    for (original, portable) in EXPRESSIONS {
        assert!(source.contains(original), "SQLite must contain {original}");
        source = source.replace(original, &format!("(RQ_BEFORE(8) ? ({original}) : ({portable}))"));
    }
    assert!(source.contains(RANK_LOOP), "SQLite must contain {RANK_LOOP}");
    source.replace(RANK_LOOP, &format!("if( !RQ_BEFORE(8) ) {PORTABLE_RANK} else {RANK_LOOP}"))
}
