"""The application of `cargo xtask bench app`. Usage: app.py TASK FILE AMOUNT.

Prints an empty line when it is prepared, waits for the end of its input, and prints the seconds of each operation.
"""

import os
import random
import sqlite3
import sys
import time
from collections.abc import Callable

TASK, FILE, AMOUNT = sys.argv[1], sys.argv[2], int(sys.argv[3])
ROWS_PER_MEGABYTE = 1000


def measure(operation: Callable[[], object], seconds: int = 0) -> None:
    print(flush=True)
    sys.stdin.read()
    times = [time.perf_counter()]
    while len(times) == 1 or times[-1] < times[0] + seconds:
        operation()
        times.append(time.perf_counter())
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
        query(database, seconds=int(TASK == "cached"))
    else:
        commit(database)
    database.close()


main()
