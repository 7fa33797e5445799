CREATE TABLE inode_#(id INTEGER PRIMARY KEY, mode, uid, gid, nlink, size, mtime, ctime, target);
CREATE INDEX orphan_# ON inode_#(id) WHERE nlink = 0;
CREATE TABLE entry_#(parent, name, inode, PRIMARY KEY(parent, name)) WITHOUT ROWID;
CREATE TABLE chunk_#(id INTEGER PRIMARY KEY, data);
CREATE TRIGGER link_# AFTER INSERT ON entry_# BEGIN
  UPDATE directory SET used = used + 512 WHERE number = #;
END;
CREATE TRIGGER unlink_# AFTER DELETE ON entry_# BEGIN
  UPDATE directory SET used = used - 512 WHERE number = #;
END;
CREATE TRIGGER create_# AFTER INSERT ON inode_# BEGIN
  UPDATE directory SET used = used + 512 + new.size, files = files + 1 WHERE number = #;
  DELETE FROM chunk_# WHERE id >= new.id << 32 AND id < (new.id << 32) + (new.size + 16383) / 16384;
END;
CREATE TRIGGER grow_# AFTER UPDATE OF size ON inode_# WHEN new.size > old.size BEGIN
  UPDATE directory SET used = used + new.size - old.size WHERE number = #;
  DELETE FROM chunk_# WHERE id >= (new.id << 32) + (old.size + 16383) / 16384
    AND id < (new.id << 32) + (new.size + 16383) / 16384;
END;
CREATE TRIGGER shrink_# AFTER UPDATE OF size ON inode_# WHEN new.size < old.size BEGIN
  UPDATE directory SET used = used + new.size - old.size WHERE number = #;
  UPDATE chunk_# SET data = substr(data, 1, new.size % 16384)
    WHERE id = (new.id << 32) + new.size / 16384 AND new.size % 16384 > 0;
  DELETE FROM chunk_# WHERE old.size - new.size <= 262144
    AND id >= (new.id << 32) + (new.size + 16383) / 16384
    AND id < (new.id << 32) + (old.size + 16383) / 16384;
  INSERT INTO garbage SELECT #, new.id WHERE old.size - new.size > 262144 ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER remove_# AFTER DELETE ON inode_# BEGIN
  UPDATE directory SET used = used - 512 - old.size, files = files - 1 WHERE number = #;
  DELETE FROM chunk_# WHERE old.size <= 262144
    AND id >= old.id << 32 AND id < (old.id << 32) + (old.size + 16383) / 16384;
  INSERT INTO garbage SELECT #, old.id WHERE old.size > 262144 ON CONFLICT DO NOTHING;
END;
