-- min() with an IN list, NULLs and statistics.
CREATE TABLE bills (payer, state, due);
CREATE INDEX by_payer ON bills (payer, state, due);
WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 3000)
  INSERT INTO bills SELECT i % 500, i / 500 % 3, iif(i < 1000, NULL, i) FROM n;
ANALYZE;
SELECT min(due) FROM bills WHERE payer = 7 AND state IN (0, 1);
-- 12: 1507
-- 11: NULL

-- max() in another collation than that of an IN list.
CREATE TABLE tags (tag TEXT COLLATE NOCASE);
CREATE INDEX by_tag ON tags (tag);
INSERT INTO tags VALUES ('Red'), ('red'), ('RED');
SELECT (SELECT max(tag COLLATE BINARY) FROM tags WHERE tag IN ('red', 'blue')),
  (SELECT min(tag COLLATE BINARY) FROM tags WHERE tag IN ('red', 'blue'));
-- 12: red|RED
-- 11: Red|Red

-- max() over a CTE that was materialized without its ORDER BY.
CREATE TABLE peaks (name, height);
INSERT INTO peaks VALUES ('b', 20), ('a', 30), ('c', 10);
WITH sorted AS (SELECT DISTINCT name, height FROM peaks ORDER BY height)
  SELECT name FROM sorted WHERE height = (SELECT max(height) FROM sorted) ORDER BY name;
-- 12: a
-- 11: c

-- count(DISTINCT ...) FILTER, without and with GROUP BY.
CREATE TABLE visits (site, guest, paid, note);
CREATE INDEX by_guest ON visits (guest, paid);
CREATE INDEX by_site ON visits (site, guest, paid);
WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 90)
  INSERT INTO visits SELECT 1, i % 3, i > 80, printf('%.60c', 'x') FROM n;
ANALYZE;
SELECT count(DISTINCT guest) FILTER (WHERE paid) FROM visits;
SELECT site, count(DISTINCT guest) FILTER (WHERE paid) FROM visits GROUP BY site;
-- 12: 3; 1|3
-- 11: 0; 1|0

-- A row value IN a subquery with DISTINCT, of which an index uses one column.
CREATE TABLE wanted (code TEXT COLLATE NOCASE, size);
CREATE TABLE stock (code TEXT, size);
CREATE INDEX by_code ON stock (code);
INSERT INTO wanted VALUES ('k', 1), ('K', 2);
INSERT INTO stock SELECT * FROM wanted;
SELECT count(*) FROM stock WHERE (code, size) IN (SELECT DISTINCT code, size FROM wanted);
-- 12: 2
-- 11: 1

-- A row value IN a compound that ends with VALUES.
CREATE TABLE cells (x, y);
CREATE INDEX by_x ON cells (x);
INSERT INTO cells VALUES (1, 1), (1, 2), (2, 2);
SELECT count(*) FROM cells WHERE (x, y) IN (SELECT x, y FROM cells EXCEPT VALUES (1, 2));
-- 12: 2
-- 11: 1

-- A condition on an EXCEPT whose arms differ in affinity.
CREATE TABLE ports (port INTEGER);
INSERT INTO ports VALUES (22), (80);
SELECT count(*) FROM (SELECT port FROM ports EXCEPT SELECT 22) WHERE port = '22';
-- 12: 0
-- 11: 1

-- An OR over the left side of a RIGHT JOIN.
CREATE TABLE nodes (id INTEGER PRIMARY KEY, zone);
INSERT INTO nodes VALUES (1, 'east');
SELECT b.zone FROM nodes a JOIN nodes b ON b.id = a.id RIGHT JOIN nodes c
  WHERE unlikely(b.zone IS NULL) OR unlikely(b.zone = 'west') ORDER BY b.zone;
-- 12: no rows
-- 11: east

-- A subquery in a view, beside an OR that uses two indexes.
CREATE TABLE parts (id INT, bin INT);
CREATE INDEX by_id ON parts (id);
CREATE INDEX by_bin ON parts (bin, id);
CREATE TABLE colors (id INT, color TEXT);
CREATE VIEW painted AS SELECT id, bin, (SELECT color FROM colors WHERE colors.id = parts.id) AS color FROM parts;
INSERT INTO parts VALUES (4, 9);
INSERT INTO colors VALUES (4, 'red');
SELECT id FROM painted WHERE (bin = 3 OR id = 4) AND (color = 'red' OR color = 'blue');
-- 12: 4
-- 11: no rows

-- An UPDATE with a subquery below COLLATE, which must not see the changed rows.
CREATE TABLE queue (id INTEGER PRIMARY KEY, state TEXT);
INSERT INTO queue VALUES (1, 'new'), (2, 'new'), (3, 'new');
UPDATE queue SET state = 'held'
  WHERE (SELECT state FROM queue AS prior WHERE prior.id = queue.id - 1) COLLATE NOCASE = 'NEW';
SELECT state FROM queue;
-- 12: new, held, held
-- 11: new, held, new

-- An UPDATE through a partial index, whose trigger changes the rows that are still to come.
CREATE TABLE jobs (queue INT, rank INT, seen INT);
CREATE INDEX waiting ON jobs (rank) WHERE queue = 5;
CREATE TRIGGER move AFTER UPDATE OF seen ON jobs BEGIN UPDATE jobs SET queue = 6; END;
INSERT INTO jobs VALUES (5, 1, NULL), (5, 2, NULL);
UPDATE jobs SET seen = queue WHERE queue = 5;
SELECT seen FROM jobs;
-- 12: 5, 6
-- 11: 5, 5

-- Aggregates of indexed expressions with a collation or an affinity.
CREATE TABLE votes (poll INT, choice TEXT, weight);
CREATE INDEX by_choice ON votes (poll, trim(choice) COLLATE NOCASE);
CREATE INDEX by_weight ON votes (poll, CAST(weight AS INT));
INSERT INTO votes VALUES (1, 'yes', '2'), (1, 'YES', 2);
SELECT count(DISTINCT trim(choice) COLLATE NOCASE) FROM votes INDEXED BY by_choice GROUP BY poll;
SELECT sum(CAST(weight AS INT) = '2') FROM votes INDEXED BY by_weight GROUP BY poll;
-- 12: 1; 2
-- 11: 2; 0

-- The same with the collation of a column below a cast.
CREATE TABLE votes (poll INT, choice TEXT COLLATE NOCASE);
CREATE INDEX by_choice ON votes (poll, CAST(choice AS TEXT));
INSERT INTO votes VALUES (1, 'yes'), (1, 'YES');
SELECT sum(CAST(choice AS TEXT) = 'Yes') FROM votes INDEXED BY by_choice GROUP BY poll;
-- 12: 2
-- 11: 0

-- A correlated subquery in FROM takes the collation of the outer subquery's column.
CREATE TABLE users (name TEXT COLLATE NOCASE);
INSERT INTO users VALUES ('kim');
SELECT (SELECT count(*) FROM (SELECT login AS copy) WHERE copy = 'KIM') FROM (SELECT name AS login FROM users);
-- 12: 1
-- 11: 0
