-- A negative zero in columns of each affinity.
CREATE TABLE refunds (whole INTEGER, number NUMERIC, from_text INTEGER, fraction REAL);
INSERT INTO refunds VALUES (0 * -0.5, 0 * -0.5, '-0.0', 0 * -0.5);
SELECT * FROM refunds;
-- 12: 0|0|0|-0.0
-- 11: -0.0|-0.0|-0.0|-0.0

-- The same in a STRICT table.
CREATE TABLE refunds (cents INTEGER) STRICT;
INSERT INTO refunds VALUES (0 * -0.5);
SELECT * FROM refunds;
-- 12: 0
-- 11: error: cannot store REAL value in INTEGER column refunds.cents

-- Numbers that are printed with 15 or 16 digits.
SELECT printf('%.15g', 42.56944444444445 ), printf('%.16g', 0.1 + 0.7);
-- 12: 42.5694444444444|0.7999999999999999
-- 11: 42.5694444444445|0.7999999999999999

-- An exponent of many digits.
SELECT CAST('1e209' || printf('%.60c', '0') AS REAL) = 9e999;
-- 12: 1
-- 11: 0

-- The sum of a frame that no longer holds a REAL.
SELECT sum(column2) OVER (ORDER BY column1 ROWS 1 PRECEDING) FROM (VALUES (1, 0.5), (2, 9007199254740993), (3, 2), (4, 1.5));
-- 12: 0.5, 9007199254740994.0, 9007199254740995, 3.5
-- 11: 0.5, 9007199254740994.0, 9007199254740996.0, 3.5

-- A time with a zone and without a date.
SELECT datetime('22:30-04:00', 'start of day'), date('24:00', 'start of day');
-- 12: 2000-01-02 00:00:00|2000-01-02
-- 11: 2000-01-01 00:00:00|2000-01-01

-- A weekday with a negative exponent.
SELECT date('2027-01-08', 'weekday 10e-1'), date('2027-01-08', 'weekday -1');
-- 12: 2027-01-11|2027-01-04
-- 11: 2027-01-04|2027-01-04

-- An edited document in an index on JSONB.
CREATE TABLE orders (doc TEXT);
CREATE INDEX by_lines ON orders (jsonb_extract(doc, '$.lines'));
INSERT INTO orders VALUES (json_object('lines', json_array(printf('%.120c', 'x'))));
UPDATE orders SET doc = json_insert(doc, '$.lines[#]', 'a "b"');
PRAGMA integrity_check;
-- 12: ok
-- 11: row 1 missing from index by_lines

-- JSONB with malformed escapes: \x and \u without digits, and a backslash before a NUL.
SELECT json_valid(x'495c786767', 8), json_valid(x'895c0d5c7567676767', 8), json_valid(x'38625c00', 8);
SELECT json(x'495c786767');
-- 12: 0|0|0; error: malformed JSON
-- 11: 1|1|1; "\u00gg"

-- A polygon equals itself.
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200),
  shapes (shape) AS (SELECT printf('[[0,0],[%d,1],[1,%d],[0,0]]', i % 20 + 2, i / 20 + 2) FROM n)
  SELECT min(geopoly_within(shape, shape)) FROM shapes;
-- 12: 2
-- 11: 0

-- A coordinate without digits.
SELECT geopoly_area('[[,0],[2,0],[0,2],[0,0]]');
-- 12: NULL
-- 11: 2.0

-- A search for something that is no polygon.
CREATE VIRTUAL TABLE plots USING geopoly ();
INSERT INTO plots (_shape) VALUES ('[[0,0],[2,0],[0,2],[0,0]]');
SELECT count(*) FROM plots WHERE geopoly_overlap(_shape, NULL);
-- 12: 0
-- 11: error: SQL logic error

-- An R*Tree whose root lists the same child twice.
CREATE VIRTUAL TABLE spans USING rtree_i32 (id, low, high);
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60) INSERT INTO spans SELECT i, i, i FROM n;
PRAGMA writable_schema = ON;
UPDATE spans_node SET data = unhex(hex(substr(data, 1, 20)) || hex(substr(data, 5, 16)) || hex(substr(data, 37))) WHERE nodeno = 1;
SELECT rtreecheck('spans') LIKE '%more than once%';
-- 12: 1
-- 11: 0
