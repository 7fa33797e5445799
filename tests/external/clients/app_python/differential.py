"""Runs a random program on two directories, and fails at the first result that differs.

Usage: differential.py SEED STEPS PLAIN REPLICATED

Several processes take turns. Each keeps files, mappings, listings and SQLite connections open in both directories.
"""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import sqlite3
import stat
import struct
import sys
import zlib
from collections.abc import Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from random import Random

PROCESSES = 3
SLOTS = 4
DIRECTORIES = ["a", "b", "a/b"]
NAMES = ["db", "db-wal", "db-shm"] * 3 + ["db-journal", "db-mj0123459AB", "x", "x-shm", "\udcdc " * 60, "n" * 256]
HEADERS = [
    b"SQLite format 3\0",
    struct.pack(">8I", 0x377F0682, 3007000, 512, 0, 1, 2, 3, 4),
    struct.pack(">7I", 0xD9D505F9, 0x20A163D7, 0, 5, 1, 512, 512),
    bytes(28),
]
STATEMENTS = [
    "CREATE TABLE IF NOT EXISTS t (x)",
    "CREATE TABLE IF NOT EXISTS other.u (x)",
    "INSERT INTO t VALUES (hex(zeroblob({number})))",
    "BEGIN; INSERT INTO t VALUES ({number}); INSERT INTO u VALUES ({number})",
    "COMMIT",
    "COMMIT",
    "ROLLBACK",
    "DELETE FROM t WHERE rowid % 3 = {number} % 3",
    "SELECT count(*), total(length(x)) FROM t; SELECT total(x) FROM u",
    "PRAGMA main.journal_mode = {mode}",
    "PRAGMA wal_checkpoint(RESTART)",
    "PRAGMA integrity_check",
    "VACUUM",
]
LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD = -100


def attributes(found: os.stat_result) -> tuple[int, ...]:
    """What all file systems agree on."""
    common = found.st_mode, found.st_uid, found.st_gid
    return common if stat.S_ISDIR(found.st_mode) else (*common, found.st_nlink, found.st_size)


class Program:
    """What one process has open in one directory. The operations draw their arguments from `random`."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.random = Random(0)
        self.files: dict[int, int] = {}
        self.mappings: dict[int, mmap.mmap] = {}
        self.database: sqlite3.Connection | None = None

    def run(self, operation: str, seed: int) -> object:
        self.random = Random(seed)
        try:
            return getattr(self, operation)()
        except OSError as error:
            return errno.errorcode[error.errno or 0]
        except sqlite3.Error as error:
            return str(error)

    def directory(self) -> Path:
        return self.root / "files" / self.random.choice([""] * 6 + DIRECTORIES)

    def path(self) -> Path:
        return self.directory() / self.random.choice([*NAMES, "a", "b"])

    def file(self) -> int:
        if not self.files:
            raise OSError(errno.EBADF, "no file is open")
        return self.random.choice(list(self.files.values()))

    def offset(self) -> int:
        """An offset or a length, often at the edge of a page or a chunk."""
        unit = self.random.choice([1, 512, 4096, 16384, 65536])
        return max(0, unit * self.random.randrange(5) + self.random.choice([-1, 0, 0, 1]))

    def open(self) -> object:
        flags = self.random.choice([os.O_RDONLY, os.O_WRONLY] + [os.O_RDWR | os.O_CREAT] * 6)
        flags |= self.random.choice([0] * 5 + [os.O_TRUNC, os.O_APPEND, os.O_EXCL, os.O_DSYNC, os.O_NOFOLLOW])
        file, slot = os.open(self.path(), flags), self.random.randrange(SLOTS)
        found = os.fstat(file)
        if stat.S_ISDIR(found.st_mode):
            os.close(file)
        else:
            if slot in self.files:
                os.close(self.files[slot])
            self.files[slot] = file
        return attributes(found)

    def write(self) -> object:
        if self.random.randrange(3) == 0:
            return os.pwrite(self.file(), self.random.choice(HEADERS), 0)
        return os.pwrite(self.file(), self.random.randbytes(self.offset()), self.offset())

    def read(self) -> object:
        file = self.file()
        if self.random.randrange(2):
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
        return zlib.crc32(os.pread(file, self.offset(), self.offset())), attributes(os.fstat(file))

    def truncate(self) -> None:
        os.ftruncate(self.file(), self.offset())

    def sync(self) -> None:
        os.fsync(self.file())

    def lock(self) -> None:
        kind = self.random.choice([fcntl.LOCK_SH | fcntl.LOCK_NB, fcntl.LOCK_EX | fcntl.LOCK_NB, fcntl.LOCK_UN])
        if self.random.randrange(2):
            fcntl.flock(self.file(), kind)
        else:
            fcntl.lockf(self.file(), kind, self.offset(), self.offset())

    def map(self) -> object:
        slot, file = self.random.randrange(2), self.file()
        if slot not in self.mappings or self.random.randrange(3) == 0:
            if os.fstat(file).st_size == 0:
                return "empty"
            self.mappings[slot] = mmap.mmap(file, 0)
        mapping = self.mappings[slot]
        size = min(len(mapping), mapping.size())
        start = self.random.randint(0, size)
        end = min(size, start + self.offset())
        mapping[start:end] = self.random.randbytes(end - start)
        if self.random.randrange(4) == 0:
            mapping.flush()
        return zlib.crc32(mapping[:size])

    def rename(self) -> None:
        """Replaces, keeps or exchanges the target."""
        flags = self.random.choice([0, 0, 1, 2])
        if LIBC.renameat2(AT_FDCWD, bytes(self.path()), AT_FDCWD, bytes(self.path()), flags):
            raise OSError(ctypes.get_errno(), "renameat2")

    def link(self) -> None:
        os.link(self.path(), self.path(), follow_symlinks=False)

    def symlink(self) -> None:
        os.symlink(self.random.choice([*NAMES, "./a//b/"]), self.path())

    def unlink(self) -> None:
        self.path().unlink()

    def mkdir(self) -> None:
        self.directory().mkdir()

    def rmdir(self) -> None:
        self.path().rmdir()

    def change_attributes(self) -> object:
        path, time = self.path(), self.random.randrange(-(10**18), 2 * 10**18)
        os.chown(path, self.random.choice([0, 7, 3_000_000]), self.random.randrange(3), follow_symlinks=False)
        os.chmod(path, self.random.randrange(0o4000 if path.is_dir() else 0o2000))
        # Writing a mapping back changes the time again, whenever that happens.
        file = os.open(path, os.O_RDONLY)
        os.fsync(file)
        os.close(file)
        os.utime(path, ns=(time, time))
        return attributes(path.stat()), path.stat().st_mtime_ns

    def look(self) -> object:
        entries = list(os.scandir(self.directory()))
        assert all(entry.inode() == entry.stat(follow_symlinks=False).st_ino for entry in entries)
        return sorted((entry.name, attributes(entry.stat(follow_symlinks=False))) for entry in entries)

    def list_during_changes(self) -> object:
        """Returns the listed names that existed throughout. The order of a listing must not influence the changes."""
        directory = self.root / "many"
        lasting, listed = set(os.listdir(directory)), []
        entries: Iterator[os.DirEntry[str]] = os.scandir(directory)
        for _ in range(6):
            listed += [entry.name for _, entry in zip(range(self.random.randrange(60)), entries, strict=False)]
            first, second = (f"{self.random.randrange(200):0250}" for _ in range(2))
            (directory / first).touch()
            (directory / first).rename(directory / second)
            lasting.discard(first)
            # Some disks list a replaced name twice or never.
            lasting.discard(second)
            (directory / f"{self.random.randrange(200):0250}").touch()
            os.listdir(directory)
        return sorted(name for name in listed + [entry.name for entry in entries] if name in lasting)

    def sql(self) -> object:
        if self.database and self.random.randrange(10) == 0:
            self.database.close()
            self.database = None
        if not self.database:
            self.database = sqlite3.connect(self.root / "sql/main", timeout=0, isolation_level=None)
        with contextlib.suppress(sqlite3.OperationalError):
            self.database.execute("ATTACH ? AS other", [str(self.root / "sql/other")])
        mode = self.random.choice(["WAL", "DELETE", "TRUNCATE", "PERSIST"])
        script = self.random.choice(STATEMENTS).format(number=self.random.randrange(9000), mode=mode)
        return [self.database.execute(statement).fetchall() for statement in script.split(";")]


WEIGHTS = {
    "open": 30,
    "write": 24,
    "read": 16,
    "truncate": 6,
    "sync": 4,
    "lock": 8,
    "map": 12,
    "rename": 16,
    "link": 8,
    "symlink": 2,
    "unlink": 12,
    "mkdir": 6,
    "rmdir": 6,
    "change_attributes": 4,
    "look": 6,
    "list_during_changes": 1,
    "sql": 24,
}


def serve(pipe: Connection, roots: list[Path]) -> None:
    programs = [Program(root) for root in roots]
    while True:
        operation, seed = pipe.recv()
        pipe.send([program.run(operation, seed) for program in programs])


def prepare(root: Path) -> None:
    for name in "files", "many", "sql":
        (root / name).mkdir()
    for number in range(200):
        os.mknod(root / "many" / f"{number:0250}")


def main() -> None:
    random, steps, roots = Random(sys.argv[1]), int(sys.argv[2]), [Path(root) for root in sys.argv[3:]]
    for root in roots:
        if not (root / "files").exists():
            prepare(root)
    pipes = []
    for _ in range(PROCESSES):
        ours, theirs = multiprocessing.Pipe()
        multiprocessing.Process(target=serve, args=(theirs, roots), daemon=True).start()
        theirs.close()
        pipes.append(ours)
    for step, operation in enumerate(random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=steps)):
        pipe = random.choice(pipes)
        pipe.send((operation, random.getrandbits(64)))
        plain, replicated = pipe.recv()
        assert plain == replicated, f"step {step}, {operation}: expected {plain!r}, got {replicated!r}"
    # The processes leave their journals and unsynced mappings behind.
    for process in multiprocessing.active_children():
        process.kill()
        process.join()


if __name__ == "__main__":
    main()
