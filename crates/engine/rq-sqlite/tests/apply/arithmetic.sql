-- Stores results that depend on how a machine rounds.
CREATE TABLE results (kind, value);
CREATE TABLE numbers AS
  WITH RECURSIVE series (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM series WHERE n < 400)
  SELECT n FROM series;

CREATE VIRTUAL TABLE documents USING fts5 (body, tokenize = porter);
INSERT INTO documents
  SELECT (SELECT group_concat('wörd' || word.n, ' ') FROM numbers AS word
          WHERE word.n < 200 AND word.n >= document.n) || ' rare' || (document.n % 7)
  FROM numbers AS document;
INSERT INTO results SELECT 'rank', rank
  FROM numbers, documents(substr('rare1 OR rare2 OR rare3 OR rare4 OR ', 1, n % 5 * 9) || 'wörd' || n)
  WHERE documents.rowid < 9;

CREATE TABLE polygons AS SELECT n, geopoly_regular(n / 7.0, n / 7.0, n / 3.0, 3 + n % 9) AS shape
  FROM numbers;
INSERT INTO results SELECT 'area', geopoly_area(shape) FROM polygons;
-- The terms cancel each other, so that their last bits remain in a 32-bit coordinate.
INSERT INTO results SELECT 'regular', geopoly_regular(-n * 1.0000675, -n * 1.0000675, n, 4 + n % 9)
  FROM numbers;
INSERT INTO results
  SELECT 'transform', geopoly_xform(
    '[[3,3],[7,7],[9,9],[11,11],[13,13],[17,17],[19,19],[3,3]]', n / 7.0, -n / 7.0, n / 9.0, -n / 9.0, 0, 0)
  FROM numbers;
INSERT INTO results
  VALUES ('not a number', geopoly_xform('[[0,0],[1,0],[0,1],[0,0]]', 9e999, 0, 0, 9e999, 0, 0));
INSERT INTO results
  SELECT 'overlap', geopoly_overlap(
    format('[[0,0],[21,%d],[0,900],[0,0]]', 3 * n), format('[[7,%d],[14,0],[14,%d],[7,%d]]', n, 2 * n, n))
  FROM numbers;

CREATE VIRTUAL TABLE boxes USING rtree (id, x0, x1, y0, y1);
INSERT INTO boxes SELECT n, n % 17 / 7.0, n % 17 / 3.0, n % 23 / 9.0, n % 23 / 7.0 FROM numbers;
INSERT INTO results SELECT 'tree', data FROM boxes_node;

INSERT INTO results SELECT 'time', concat_ws(' ',
    time(format('00:00:00.%03d499999999999999', n), 'subsec'),
    datetime(2460000 + (n + 0.49) / 86400000, 'subsec'),
    datetime(1700000000.00048437 + n / 1000.0, 'unixepoch', 'subsec'),
    datetime(1700000000.00048437 + n / 1000.0, 'auto', 'subsec'),
    datetime('2020-01-01', format('%!.17f days', (n + 0.5) / 86400000), 'subsec'))
  FROM numbers;
