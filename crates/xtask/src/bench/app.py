"""The application of `cargo xtask bench app`. Usage: app.py TASK FILE AMOUNT.

Prints an empty line when it is prepared, waits for the end of its input, and prints the seconds of each operation.
"""

import itertools
import os
import random
import sqlite3
import sys
import time
from collections.abc import Callable

TASK, FILE, AMOUNT = sys.argv[1], sys.argv[2], int(sys.argv[3])
ROWS_PER_MEGABYTE = 1000


def measure(operation: Callable[[], object], seconds: float = 0, sync: int | None = None) -> None:
    """Repeats an operation until the time is up or it raises StopIteration. The last one includes syncing `sync`."""
    print(flush=True)
    sys.stdin.read()
    times = [time.perf_counter()]
    while len(times) == 1 or times[-1] < times[0] + seconds:
        try:
            operation()
        except StopIteration:
            break
        times.append(time.perf_counter())
    if sync is not None:
        os.fsync(sync)
        times[-1] = time.perf_counter()
    print(*(end - start for start, end in zip(times, times[1:], strict=False)))


def write(megabytes: int, seconds: int) -> None:
    block = os.urandom(1_000_000)
    with open(FILE, "wb") as file:

        def append() -> None:
            file.writelines([block] * megabytes)
            file.flush()
            os.fsync(file.fileno())

        measure(append, seconds)
    os.unlink(FILE)


def write_sequentially() -> None:
    block = os.urandom(1_000_000)
    file = os.open(FILE, os.O_WRONLY | os.O_CREAT)
    measure(lambda: os.write(file, block), AMOUNT, sync=file)


def write_randomly() -> None:
    pages = os.path.getsize(FILE) // 8192
    file = os.open(FILE, os.O_RDWR)
    generator = random.Random(1)
    measure(lambda: os.pwrite(file, os.urandom(8192), 8192 * generator.randrange(pages)), AMOUNT, sync=file)


def write_and_rename() -> None:
    os.mkdir(FILE)
    numbers = itertools.count()

    def upload() -> None:
        with open(f"{FILE}/partial", "wb") as file:
            file.write(os.urandom(4096))
        os.rename(f"{FILE}/partial", f"{FILE}/{next(numbers)}")

    measure(upload, AMOUNT)


def remove() -> None:
    names = iter(os.listdir(FILE))
    measure(lambda: os.unlink(f"{FILE}/{next(names)}"), AMOUNT)


def fill(database: sqlite3.Connection) -> None:
    database.execute("CREATE TABLE rows (id INTEGER PRIMARY KEY, number, filler)")
    numbers = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?)"
    database.execute(f"{numbers} INSERT INTO rows SELECT i, i, randomblob(970) FROM n", [AMOUNT * ROWS_PER_MEGABYTE])
    database.execute("PRAGMA journal_mode = WAL")


def query(database: sqlite3.Connection, seconds: int) -> None:
    keys = random.Random(1).choices(range(1, AMOUNT * ROWS_PER_MEGABYTE), k=1000)
    sql = "SELECT number FROM rows WHERE id = ?"
    measure(lambda: [database.execute(sql, [key]).fetchone() for key in keys], seconds)


def commit(database: sqlite3.Connection) -> None:
    database.executescript(
        f"PRAGMA journal_mode = {TASK}; PRAGMA synchronous = {'NORMAL' if TASK == 'wal' else 'FULL'};"
        "CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)"
    )
    measure(lambda: database.execute("INSERT INTO notes (text) VALUES ('fiona')"), AMOUNT)


def main() -> None:
    tasks = {"sequential": write_sequentially, "random": write_randomly, "rename": write_and_rename, "remove": remove}
    if TASK in tasks:
        return tasks[TASK]()
    if TASK in ("write", "bulk"):
        return write(AMOUNT, 0) if TASK == "write" else write(1, AMOUNT)
    if TASK in ("scan", "queries"):
        with open(FILE, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    database = sqlite3.connect(FILE, isolation_level=None)
    if TASK == "fill":
        measure(lambda: fill(database))
    elif TASK == "scan":
        measure(lambda: database.execute("SELECT sum(number) FROM rows").fetchone())
    elif TASK in ("queries", "cached"):
        query(database, seconds=3 if TASK == "cached" else 0)
    else:
        commit(database)
    database.close()


main()
