//! Corrects conversions and functions, from rules 12 on.

use super::{Fix, after, before, replace};

pub(super) const FIXES: &[Fix] = &[
    // Only REAL affinity keeps a negative zero. For the others it is the integer 0.
    replace(
        "applyAffinity",
        "applyNumericAffinity(pRec,1);",
        "{ applyNumericAffinity(pRec,1); RQ_NORMALIZE_ZERO(pRec, affinity); }",
    ),
    after(
        "applyAffinity",
        "sqlite3VdbeIntegerAffinity(pRec, 0);",
        "RQ_NORMALIZE_ZERO(pRec, affinity);",
    ),
    // With 18 digits the conversion rounds, so a number printed with 15 or 16 was rounded twice.
    before(
        "sqlite3FpDecode",
        "sqlite3Fp2Convert10(v, e,",
        "if( RQ_SINCE(12) ) sqlite3Fp2Convert10(v, e, rq_digits_to_convert(iRound, mxRound), &v, &exp); else",
    ),
    // An exponent of many digits wrapped around.
    before(
        "sqlite3AtoF",
        "exp = exp*10 + v + (exp & (0xffULL<<32));",
        "if( RQ_SINCE(12) ) exp = MIN(exp*10 + v, 1ULL<<33); else",
    ),
    // The sum() of a frame stayed approximate after its last REAL had left. The fields fit into padding.
    after("SumCtx", "u8 ovrfl;", "u8 rq_has_wrapped; u32 rq_reals;"),
    after("sumStep", "p->cnt++;", "if( RQ_SINCE(12) ) rq_add_to_exact_sum(p, argv[0], type);"),
    after(
        "sumInverse",
        "p->cnt--;",
        "if( RQ_SINCE(12) && rq_remove_from_exact_sum(p, argv[0], type) ) return;",
    ),
    // For a time without a date, 'start of' and 'weekday' dropped the zone, and the day of 24:00.
    after(
        "computeYMD",
        "if( p->validYMD ) return;",
        "if( !p->validJD && p->validHMS && RQ_SINCE(12) ) computeJD(p);",
    ),
    // 'weekday 10e-1' went backwards.
    replace(
        "parseModifier",
        "strchr(z+8,'-')!=0",
        "RQ_SINCE(12) ? z[8+strspn(z+8, \" \\t\\n\\v\\f\\r\")]=='-' : strchr(z+8,'-')!=0",
    ),
    // The cache paired the text of an edited document with other bytes than that text is parsed to.
    before("jsonReturnString", "pParse && pParse->bJsonIsRCStr==0", "RQ_BEFORE(12) &&"),
    // JSONB with malformed escapes counted as valid.
    before(
        "jsonbValidityCheck",
        "strchr(\"\\\"\\\\/bfnrt\",z[j+1])!=0",
        "(z[j+1] || RQ_BEFORE(12)) &&",
    ),
    after("jsonUnescapeOneChar", "if( n<4", "|| (RQ_SINCE(12) && !jsonIs2Hex(&z[2]))"),
    after("jsonUnescapeOneChar", "if( n<6", "|| (RQ_SINCE(12) && !jsonIs4Hex(&z[2]))"),
    after("jsonUnescapeOneChar", "&& z[7]=='u'", "&& (RQ_BEFORE(12) || jsonIs4Hex(&z[8]))"),
    replace(
        "jsonTranslateBlobToText",
        "if( sz2<4 ){",
        "if( sz2<4 || (RQ_SINCE(12) && !jsonIs2Hex(&zIn[2])) ){",
    ),
    // The page number 2.0 found no page.
    replace(
        "dbpageFilter",
        "iPg = 0;",
        "double rq_page = sqlite3_value_double(argv[idxNum>>1]); \
         iPg = RQ_SINCE(12) && sqlite3_value_type(argv[idxNum>>1])==SQLITE_FLOAT \
         && rq_page==sqlite3RealToI64(rq_page) ? sqlite3RealToI64(rq_page) : 0;",
    ),
    // Rounding made two edges cross at their common vertex. The field fits into padding.
    after("GeoSegment", "unsigned int idx;", "float rq_last_y;"),
    after("geopolyAddOneSegment", "pSeg->y0 = y0;", "pSeg->rq_last_y = y1;"),
    before(
        "geopolyOverlap",
        "pSeg->y = y;",
        "if( RQ_SINCE(12) && rX==p->aEvent[2*(pSeg - p->aSegment) + 1].x ) y = pSeg->rq_last_y;",
    ),
    // A coordinate without digits counted as 0.
    before(
        "geopolyParseNumber",
        "if( c=='0' &&",
        "if( RQ_SINCE(12) && c!='.' && !safe_isdigit(c) ) return 0;",
    ),
    // A search for something that is no polygon failed with the index, and found nothing without it.
    after(
        "geopolyFilter",
        "geopolyBBox(0, argv[0], bbox, &rc);",
        "if( RQ_SINCE(12) && rc==SQLITE_ERROR ){ \
         rc = SQLITE_OK; pCsr->atEOF = 1; goto geopoly_filter_end; }",
    ),
    // The check of an R*Tree took exponential time if nodes were reachable by several paths.
    before(
        "rtreeCheckNode",
        "rtreeCheckMapping(pCheck, 0, iVal, iNode);",
        "int rq_errors = pCheck->nErr;",
    ),
    before(
        "rtreeCheckNode",
        "rtreeCheckNode(pCheck, iDepth-1,",
        "if( RQ_BEFORE(12) || rq_is_only_path(pCheck, aNode, i, rq_errors) )",
    ),
];
