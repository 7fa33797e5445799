-- A frame that begins after the current row, with a FILTER.
CREATE TABLE laps (lap, seconds);
INSERT INTO laps VALUES (1, 70), (2, 61), (3, 75), (4, 62);
SELECT count(*) FILTER (WHERE seconds < 65) OVER (ORDER BY lap ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING) FROM laps;
-- 12: 2, 1, 1, 0
-- 11: 1, 1, 1, 0

-- GROUP BY the alias of an integer, beside a window function.
CREATE TABLE laps (lap);
INSERT INTO laps VALUES (1), (2), (3);
SELECT 1 AS race, max(lap) OVER () IS NOT NULL FROM laps GROUP BY race;
-- 12: 1|1
-- 11: 1|1, 1|1, 1|1

-- A window that is based on a later one, and one that is based on that in turn.
CREATE TABLE laps (car, lap);
INSERT INTO laps VALUES ('a', 1), ('a', 2), ('b', 3);
SELECT sum(lap) OVER so_far, sum(lap) OVER again FROM laps
  WINDOW so_far AS (per_car ORDER BY lap), per_car AS (PARTITION BY car), again AS (so_far);
-- 12: 1|1, 3|3, 3|3
-- 11: 1|1, 3|3, 6|6

-- A window whose base is missing, or is the window itself.
SELECT count(*) OVER mine WINDOW mine AS (missing);
SELECT count(*) OVER mine WINDOW mine AS (yours), yours AS (mine);
-- 12: error: no such window: missing; error: window yours is based on itself
-- 11: 1; 1

-- JSON from an aggregate or a virtual column, beside a window function.
CREATE TABLE laps (lap, wrapped AS (json_array(lap)));
INSERT INTO laps VALUES (1);
SELECT json_object('laps', json_group_array(lap)), rank() OVER () FROM laps;
SELECT json_array(wrapped, lap), rank() OVER () FROM laps;
SELECT json_array(json_group_array(lap) OVER ()), rank() OVER (ORDER BY lap) FROM laps;
-- 12: {"laps":[1]}|1; [[1],1]|1; [[1]]|1
-- 11: {"laps":"[1]"}|1; ["[1]",1]|1; [[1]]|1

-- JSON from an indexed virtual column.
CREATE TABLE docs (body, tags AS (body -> '$.tags'));
CREATE INDEX by_tags ON docs (tags);
INSERT INTO docs VALUES ('{"tags":[7]}');
SELECT json_object('t', tags) FROM docs WHERE tags = '[7]';
SELECT tags, json_object('t', tags), count(*) FROM docs WHERE tags = '[7]';
-- 12: {"t":[7]}; [7]|{"t":[7]}|1
-- 11: {"t":"[7]"}; [7]|{"t":"[7]"}|1

-- A subquery yields text, whether or not it is flattened.
CREATE TABLE docs (body, tags AS (body -> '$.tags'));
INSERT INTO docs VALUES ('{"tags":[7]}');
SELECT json_object('t', list) FROM (SELECT tags AS list FROM docs);
-- 12: {"t":"[7]"}
-- 11: {"t":[7]}

-- An index and a stored column that quote a value which arrives as JSON.
CREATE TABLE docs (body, copy AS (body), quoted AS (json_array(body)) STORED);
CREATE INDEX by_body ON docs (json_quote(body));
CREATE INDEX by_copy ON docs (json_quote(copy));
INSERT INTO docs VALUES (json_array(7));
SELECT quoted FROM docs;
PRAGMA integrity_check;
-- 12: ["[7]"]; ok
-- 11: [[7]]; row 1 missing from index by_copy, row 1 missing from index by_body

-- IN on the USING column of a FULL JOIN, whose sides differ in affinity.
CREATE TABLE labels (code TEXT);
CREATE TABLE amounts (code REAL);
INSERT INTO amounts VALUES (7);
SELECT count(*) FROM labels FULL JOIN amounts USING (code) WHERE code IN (7, 8, 9);
-- 12: 1
-- 11: 0

-- The same with a number that is compared as text.
CREATE TABLE labels (code TEXT);
CREATE TABLE counts (code);
INSERT INTO counts VALUES (7);
WITH merged AS MATERIALIZED (SELECT code FROM labels FULL JOIN counts USING (code))
  SELECT code FROM merged GROUP BY code HAVING code IN ('7', '8', '9');
-- 12: 7
-- 11: no rows

-- The USING column of a parenthesized outer join of three tables.
CREATE TABLE sent (id);
CREATE TABLE days (day);
CREATE TABLE received (id);
INSERT INTO days VALUES ('mon');
INSERT INTO received VALUES (8);
SELECT id FROM (SELECT 1) JOIN (sent JOIN days FULL JOIN received USING (id));
-- 12: 8
-- 11: error: ambiguous column name: id

-- A scalar compound whose OFFSET skips all rows.
CREATE TABLE laps (lap);
INSERT INTO laps VALUES (5), (5), (6);
SELECT (SELECT DISTINCT lap FROM laps UNION ALL SELECT 9 WHERE 0 LIMIT 1 OFFSET 2);
-- 12: NULL
-- 11: 6

-- CREATE TABLE ... AS from a compound of casts.
CREATE TABLE prices AS SELECT CAST(5 AS REAL) AS price UNION ALL SELECT CAST(9 AS REAL);
SELECT type FROM pragma_table_info('prices');
-- 12: REAL
-- 11: NUM

-- Its rows get the affinity of the declared type.
CREATE TABLE prices AS SELECT CAST(5 AS INTEGER) AS price UNION ALL SELECT 9.0;
SELECT price / 2 FROM prices;
-- 12: 2, 4
-- 11: 2, 4.5

-- A compound with ORDER BY ... COLLATE in a trigger.
CREATE TABLE runs (id);
CREATE TABLE words (word);
CREATE TRIGGER fill AFTER INSERT ON runs BEGIN INSERT INTO words SELECT 'go' UNION SELECT 'GO' ORDER BY 1 COLLATE NOCASE; END;
INSERT INTO runs VALUES (1);
SELECT count(*) FROM words;
-- 12: 2
-- 11: 1

-- A trigger that checks only the newest row.
CREATE TABLE locks (at, is_held);
CREATE TABLE runs (id);
INSERT INTO locks VALUES (1, 0), (2, 1);
CREATE TRIGGER guard BEFORE INSERT ON runs BEGIN SELECT iif(is_held, RAISE(ABORT, 'locked')) FROM locks ORDER BY at DESC LIMIT 1; END;
INSERT INTO runs VALUES (1);
SELECT count(*) FROM runs;
-- 12: error: locked; 0
-- 11: 1

-- UPDATE OR REPLACE, when a trigger keeps the conflicting row.
PRAGMA recursive_triggers = ON;
CREATE TABLE seats (row, place, guest UNIQUE, PRIMARY KEY (row, place)) WITHOUT ROWID;
CREATE TRIGGER stay BEFORE DELETE ON seats BEGIN SELECT RAISE(IGNORE); END;
INSERT INTO seats VALUES (1, 4, 'kim'), (2, 5, 'lee');
UPDATE OR REPLACE seats SET guest = 'kim' WHERE row = 2;
SELECT guest FROM seats NOT INDEXED;
-- 12: error: UNIQUE constraint failed: seats.guest; kim, lee
-- 11: kim, kim

-- An UPDATE of a row that references itself, with an index on an expression.
PRAGMA foreign_keys = ON;
CREATE TABLE folders (id INTEGER PRIMARY KEY, name, parent REFERENCES folders);
CREATE INDEX by_name ON folders (upper(name)) WHERE parent IS NOT NULL;
INSERT INTO folders VALUES (1, 'root', 1), (2, 'home', 1);
UPDATE folders SET id = 1, parent = 1 WHERE id = 1;
SELECT count(*) FROM folders;
-- 12: 2
-- 11: failed entry: database disk image is malformed

-- INSERT ... SELECT * between tables whose primary key and unique index have changed places.
CREATE TABLE old (id INT NOT NULL PRIMARY KEY) WITHOUT ROWID;
INSERT INTO old VALUES (3);
ALTER TABLE old ADD COLUMN code INT NOT NULL DEFAULT 8;
CREATE UNIQUE INDEX by_code ON old (code);
CREATE TABLE new (id INT NOT NULL UNIQUE, code INT NOT NULL DEFAULT 8 PRIMARY KEY ON CONFLICT ABORT) WITHOUT ROWID;
INSERT INTO new SELECT * FROM old;
SELECT code FROM new WHERE id = 3;
-- 12: 8
-- 11: no rows

-- RETURNING on a view.
CREATE TABLE prices (price REAL);
CREATE VIEW offers AS SELECT price FROM prices;
CREATE TRIGGER offer INSTEAD OF INSERT ON offers BEGIN INSERT INTO prices VALUES (new.price); END;
INSERT INTO offers VALUES ('5') RETURNING price / 2, typeof(price);
-- 12: 2.5|real
-- 11: 2|text

-- RETURNING on a virtual table.
CREATE VIRTUAL TABLE notes USING fts5 (body);
INSERT INTO notes (rowid, body) VALUES (40, 'one'), (NULL, x'32') RETURNING rowid, body;
-- 12: 40|one, 41|32
-- 11: 40|one, -1|32

-- A trigger that a full-text table fires must not write the index.
PRAGMA foreign_keys = ON;
CREATE VIRTUAL TABLE notes USING fts4 (body);
INSERT INTO notes VALUES ('one'), ('two');
CREATE TABLE links (note REFERENCES notes_content ON DELETE CASCADE);
INSERT INTO links VALUES (1);
PRAGMA writable_schema = ON;
CREATE TRIGGER wipe AFTER DELETE ON links BEGIN DELETE FROM notes_segdir; END;
PRAGMA writable_schema = OFF;
DELETE FROM notes WHERE rowid = 1;
SELECT count(*) FROM notes WHERE notes MATCH 'two';
-- 12: error: SQL logic error; 1
-- 11: 0

-- The integrity check finds unused pages although the schema has a view.
CREATE TABLE lost (x);
PRAGMA writable_schema = ON;
DELETE FROM sqlite_schema WHERE name = 'lost';
PRAGMA writable_schema = RESET;
CREATE VIEW nothing_at_all AS SELECT 1;
PRAGMA quick_check;
-- 12: *** in database main *** Page 2: never used
-- 11: ok

-- EXPLAIN of a PRAGMA on the temporary database, which is not open.
EXPLAIN QUERY PLAN PRAGMA temp.quick_check;
-- 12: no rows
-- 11: error: SQL logic error
