-- Expressions that take few steps and much time, one on each line. `cost.rs` defines the tables, and evaluates each
-- expression in a loop. `zero` keeps SQLite from moving the expression out of that loop.
words || zero
upper(words)
length(words)
hex(words)
quote(words)
replace(words, 'one', zero)
instr(words, 'absent')
instr(letters, substr(letters, 1, 500) || 'b')
trim(letters, 'bcdefghijklmnopqrstuvwxyza')
substr(words, 150000 + zero, 1)
substr(words, -1)
printf('%.*c', 200000 + zero, 'x')
zeroblob(200000 + zero) || ''
randomblob(200000)
digits + zero
CAST(digits AS INTEGER)
letters = letters COLLATE NOCASE
words LIKE '%absent%'
letters LIKE '%aaaaaaaaaab'
letters GLOB '*[b-z]'
words REGEXP '\d'
'a' REGEXP '\w{9}' || random()
json_valid(list)
json(list)
json_array_length(list)
list ->> 40000
json_set(list, '$[0]', zero)
json_patch(object, object)
(SELECT 1 FROM json_each(list))
(SELECT length(group_concat(body)) FROM pieces WHERE rowid > zero)
(SELECT count(*) FROM (SELECT 1 FROM pieces WHERE rowid > zero GROUP BY body))
(SELECT count(DISTINCT body) FROM pieces WHERE rowid > zero)
(SELECT sum(last) FROM pieces WHERE rowid > zero)
(SELECT count(*) FROM text5 WHERE text5 MATCH '"one three"' AND rowid > zero)
(SELECT highlight(text5, 0, zero, '') FROM text5('w1*'))
(SELECT 1 FROM text5('w*') WHERE rowid > zero)
(SELECT count(*) FROM text4 WHERE text4 MATCH '"one three"' AND rowid > zero)
(SELECT offsets(text4) FROM text4 WHERE text4 MATCH 'one' AND rowid > zero)
(SELECT 1 FROM text4 WHERE text4 MATCH 'w*' AND rowid > zero)
