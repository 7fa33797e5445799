-- A trigger deletes an entry with overflow pages from an index, and then the cursor saves its position.
CREATE TABLE files (name PRIMARY KEY, content, age) WITHOUT ROWID;
CREATE TABLE other (content);
CREATE TABLE runs (id);
INSERT INTO files VALUES (1, zeroblob(2400), 7), (2, zeroblob(320000), 7), (3, zeroblob(900), 7), (4, zeroblob(900), 7);
CREATE TRIGGER clean AFTER INSERT ON runs BEGIN
  DELETE FROM files WHERE name IN (-1, 1) AND age = 7; INSERT INTO other VALUES (zeroblob(9000)); INSERT INTO files VALUES (9, 0, 0); END;
INSERT INTO runs VALUES (1);
SELECT count(*), sum(length(content)) FROM files;
-- 12: 4|321801
-- 11: failed entry: database disk image is malformed

-- json_each() on the right side of a RIGHT JOIN.
CREATE TABLE empty (x);
CREATE TABLE names (id, a, b, c, d, e);
INSERT INTO names VALUES (0, 'p', 'q', 'r', printf('%.200c', 's'), 't');
SELECT item.value FROM empty RIGHT JOIN json_each((SELECT jsonb_array(4, 5))) AS item ON 0
  LEFT JOIN names ON concat(a, b, c, d, e) AND names.id = item.value RIGHT JOIN (SELECT 1) ON 1;
-- all: 4, 5

-- A trigger that a full-text table fires rolls back the transaction below an UPDATE OR IGNORE.
PRAGMA foreign_keys = ON;
CREATE VIRTUAL TABLE notes USING fts4 (body);
INSERT INTO notes VALUES ('one'), ('two');
CREATE TABLE links (note REFERENCES notes_content ON DELETE CASCADE);
INSERT INTO links VALUES (1);
CREATE TRIGGER refuse BEFORE DELETE ON links BEGIN SELECT RAISE(ROLLBACK, 'refused'); END;
UPDATE OR IGNORE notes SET body = 'three';
SELECT body FROM notes;
-- all: error: constraint failed; one, two

-- A comment hides two auxiliary columns of an R*Tree.
CREATE VIRTUAL TABLE spans USING rtree (id, low, high, +--
  a, +"
  b --", +
  c);
INSERT INTO spans VALUES (1, 2, 3, 'note');
SELECT * FROM spans_rowid;
-- all: 1|1|note|NULL|NULL

-- The number of an FTS5 cursor that has no row.
CREATE VIRTUAL TABLE notes USING fts5 (body);
CREATE VIRTUAL TABLE numbers USING fts5 (number);
INSERT INTO notes VALUES (replace(printf('%.900c', 'x'), 'x', 'tea milk '));
INSERT INTO numbers VALUES (1), (2);
SELECT (SELECT total(rowid) FROM (SELECT rowid FROM notes ('tea OR milk') ORDER BY rank LIMIT 9)), (SELECT length(highlight(number, 0, '<', '>')) FROM numbers);
-- all: error: no such cursor: 1

-- A vocabulary of something that only returns the number of an FTS5 cursor.
CREATE VIRTUAL TABLE notes USING fts5 (body);
CREATE VIRTUAL TABLE numbers USING fts4 (number);
INSERT INTO notes VALUES ('tea');
INSERT INTO numbers VALUES ('1 id'), ('2 id');
CREATE VIEW forged (forged) AS SELECT number FROM numbers;
CREATE VIRTUAL TABLE words USING fts5vocab (forged, row);
SELECT (SELECT term FROM words) FROM notes ('tea');
-- all: error: no such fts5 table: main.forged

-- A vocabulary that is read while its table is written.
CREATE VIRTUAL TABLE notes USING fts5 (body);
CREATE VIRTUAL TABLE words USING fts5vocab (notes, row);
INSERT INTO notes VALUES ('milk tea');
INSERT INTO notes SELECT replace(printf('%.300c', 'x'), 'x', 'milk tea ') FROM (VALUES (1), (2), (3)) CROSS JOIN words;
SELECT count(*) FROM notes ('tea');
-- all: 7

-- A foreign key gives the statements of an FTS5 flush a savepoint.
PRAGMA foreign_keys = ON;
CREATE VIRTUAL TABLE notes USING fts5 (body);
INSERT INTO notes (notes, rank) VALUES ('secure-delete', 1), ('pgsz', 32);
INSERT INTO notes (rowid, body) VALUES (9, 'alpha bravo charlie delta echo foxtrot golf hotel india');
CREATE TABLE pins (segment, term, FOREIGN KEY (segment, term) REFERENCES notes_idx (segid, term));
BEGIN;
INSERT INTO notes (rowid, body) VALUES (20, 'kilo');
SAVEPOINT outer_one;
SAVEPOINT inner_one;
COMMIT;
BEGIN;
DELETE FROM notes WHERE rowid = 9;
INSERT INTO notes (rowid, body) VALUES (2, 'lima');
COMMIT;
SELECT rowid FROM notes ('lima OR kilo OR alpha');
-- all: 2, 20

-- An empty phrase meets an empty token.
CREATE VIRTUAL TABLE notes USING fts5 (body, tokendata = 1, detail = none, tokenize = "unicode61 categories 'L* M*'");
INSERT INTO notes VALUES (char(0x301) || ' tea');
SELECT length(highlight(notes, 0, '<', '>')) FROM notes ('tea OR ""') ORDER BY rank;
-- all: 7

-- External content has a term that the index lacks.
CREATE TABLE sources (body);
CREATE VIRTUAL TABLE notes USING fts5 (body, content = sources, tokendata = 1, detail = column);
INSERT INTO sources VALUES ('tea milk');
INSERT INTO notes (rowid, body) VALUES (1, 'tea');
SELECT highlight(notes, 0, '<', '>') FROM notes ('tea OR milk') ORDER BY rank;
-- all: <tea> <milk>

-- A size of an FTS5 row that ends within a number.
CREATE VIRTUAL TABLE notes USING fts5 (body);
INSERT INTO notes VALUES ('tea');
PRAGMA writable_schema = ON;
UPDATE notes_docsize SET sz = x'81';
SELECT bm25(notes) FROM notes ('tea');
-- all: error: database disk image is malformed

-- snippet() and matchinfo() of FTS4 with a word so common that it is looked up in the rows.
CREATE VIRTUAL TABLE notes USING fts4 (title, body);
INSERT INTO notes VALUES (printf('%.4000c', 'q'), printf('%.9000c', 'q'));
INSERT INTO notes VALUES ('tea tea pot', 'hot a cup of big mug');
SELECT length(matchinfo(notes, 'x')) FROM notes WHERE notes MATCH '(a NOT (tea NEAR/5 a)) AND ((big NEAR/9 hot) AND tea)';
SELECT snippet(notes, '<', '>') FROM notes WHERE notes MATCH '((cup NEAR none) AND (a NEAR mug)) OR mug';
-- all: 96; hot <a> cup of big <mug>

-- An FTS4 position list that runs backwards.
CREATE VIRTUAL TABLE notes USING fts4 (body);
INSERT INTO notes VALUES ('a b');
INSERT INTO notes (notes) VALUES ('flush');
PRAGMA writable_schema = ON;
UPDATE notes_segdir SET root = x'000161100160f0ffffffffffffffff01050505000001620701500505050500';
SELECT count(*) FROM notes WHERE notes MATCH 'a NEAR/99 b';
-- all: 0

-- FTS4 segments on every level, which are merged one into the next.
CREATE VIRTUAL TABLE notes USING fts4 (body);
INSERT INTO notes VALUES ('tea');
PRAGMA writable_schema = ON;
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 16 * 1024 - 1)
  INSERT INTO notes_segdir SELECT i / 16, i % 16, 0, 0, 0, (SELECT root FROM notes_segdir) FROM n;
INSERT INTO notes VALUES ('milk');
-- all: error: database disk image is malformed

-- GROUP BY over records whose header is longer than 127 bytes.
CREATE TABLE wide (n, side);
CREATE INDEX by_all ON wide (n+1, n+2, n+3, n+4, n+5, n+6, n+7, n+8, n+9, n+10, n+11, n+12, n+13, n+14, n+15, n+16, n+17, n+18,
  n+19, n+20, n+21, n+22, n+23, n+24, n+25, n+26, n+27, n+28, n+29, n+30, n+31, n+32, n+33, n+34, n+35, n+36, n+37, n+38, n+39,
  n+40, n+41, n+42, n+43, n+44, n+45, n+46, n+47, n+48, n+49, n+50, n+51, n+52, n+53, n+54, n+55, n+56, n+57, n+58, n+59, n+60,
  n+61, n+62, n+63, n+64, n+65, n+66, n+67, n+68, n+69, n+70, n+71, n+72, n+73, n+74, n+75, n+76, n+77, n+78, n+79, n+80, n+81,
  n+82, n+83, n+84, n+85, n+86, n+87, n+88, n+89, n+90, n+91, n+92, n+93, n+94, n+95, n+96, n+97, n+98, n+99, n+100, n+101, n+102,
  n+103, n+104, n+105, n+106, n+107, n+108, n+109, n+110, n+111, n+112, n+113, n+114, n+115, n+116, n+117, n+118, n+119, n+120,
  n+121, n+122, n+123, n+124, n+125, n+126, n+127, n+128, n+129, n+130, n+131, n+132, n+133, n+134, n+135, n+136, side);
INSERT INTO wide VALUES (NULL, 0), (NULL, 1), (NULL, 0), (NULL, 1);
SELECT side, count(coalesce(n+1, n+2, n+3, n+4, n+5, n+6, n+7, n+8, n+9, n+10, n+11, n+12, n+13, n+14, n+15, n+16, n+17, n+18,
  n+19, n+20, n+21, n+22, n+23, n+24, n+25, n+26, n+27, n+28, n+29, n+30, n+31, n+32, n+33, n+34, n+35, n+36, n+37, n+38, n+39,
  n+40, n+41, n+42, n+43, n+44, n+45, n+46, n+47, n+48, n+49, n+50, n+51, n+52, n+53, n+54, n+55, n+56, n+57, n+58, n+59, n+60,
  n+61, n+62, n+63, n+64, n+65, n+66, n+67, n+68, n+69, n+70, n+71, n+72, n+73, n+74, n+75, n+76, n+77, n+78, n+79, n+80, n+81,
  n+82, n+83, n+84, n+85, n+86, n+87, n+88, n+89, n+90, n+91, n+92, n+93, n+94, n+95, n+96, n+97, n+98, n+99, n+100, n+101, n+102,
  n+103, n+104, n+105, n+106, n+107, n+108, n+109, n+110, n+111, n+112, n+113, n+114, n+115, n+116, n+117, n+118, n+119, n+120,
  n+121, n+122, n+123, n+124, n+125, n+126, n+127, n+128, n+129, n+130, n+131, n+132, n+133, n+134, n+135, n+136)), count(*) FROM
  wide INDEXED BY by_all WHERE n+1 IS NULL GROUP BY side;
-- all: 0|0|2, 1|0|2
