-- A search of FTS5 with IN.
CREATE VIRTUAL TABLE notes USING fts5 (body);
INSERT INTO notes VALUES ('tea and milk');
SELECT count(*) FROM notes WHERE notes IN ('tea', 'milk');
-- 12: error: fts5: a search cannot use IN, or = with OR; use MATCH
-- 11: 2

-- The largest page size of FTS5.
CREATE VIRTUAL TABLE notes USING fts5 (body);
INSERT INTO notes (notes, rank) VALUES ('pgsz', 65536);
INSERT INTO notes VALUES (replace(printf('%.150000c', 'x'), 'x', 'x '));
INSERT INTO notes (notes) VALUES ('flush');
SELECT max(length(block)) < 65536 FROM notes_data;
-- 12: 1
-- 11: 0

-- matchinfo() counts the hits of a NEAR group in all rows.
CREATE VIRTUAL TABLE notes USING fts4 (body);
INSERT INTO notes VALUES ('hot tea cup'), ('hot tea'), ('cup'), ('hot tea cup');
SELECT matchinfo(notes, 'x') FROM notes WHERE notes MATCH 'cup AND (hot NEAR tea)' LIMIT 1;
-- 12: 010000000300000003000000010000000300000003000000010000000300000003000000
-- 11: 010000000300000003000000010000000100000001000000010000000100000001000000
