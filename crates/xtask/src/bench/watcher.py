"""The application of the watcher benchmark. It also reads the exact CPU time of the archivers."""

import json
import os
import shutil
import sqlite3
import sys
import time

COMMIT_INTERVAL = 0.1
INSERT = "INSERT INTO notes VALUES (hex(randomblob(100)))"


def create(directory: str, count: int) -> None:
    os.makedirs(directory)
    first = sqlite3.connect(f"{directory}/0.db")
    first.executescript("PRAGMA journal_mode = WAL; CREATE TABLE notes (text)")
    first.executemany(INSERT, [()] * 500)
    first.commit()
    first.close()
    for number in range(1, count):
        shutil.copy(f"{directory}/0.db", f"{directory}/{number}.db")


def cpu_seconds(process: int) -> float:
    # The clock ID of clock_getcpuclockid, which includes the threads that have ended.
    return time.clock_gettime(~process << 3 | 2)


def resident_megabytes(process: int) -> float:
    with open(f"/proc/{process}/statm") as pages:
        return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6


def measure(processes: list[int], busy: list[str], rounds: int, seconds: int) -> list[list[list[float]]]:
    """For each round and process, its megabytes and its percentage of a core."""
    databases = [sqlite3.connect(path, timeout=60, isolation_level=None) for path in busy]
    for database in databases:
        database.execute("PRAGMA synchronous = NORMAL")
    results = []
    # The first round is discarded. In it, the archivers notice the load and open the databases.
    for _ in range(1 + rounds):
        began, before = time.monotonic(), [cpu_seconds(process) for process in processes]
        while (elapsed := time.monotonic() - began) < seconds:
            for database in databases:
                database.execute(INSERT)
            time.sleep(COMMIT_INTERVAL - (time.monotonic() - began) % COMMIT_INTERVAL)
        results.append(
            [
                [resident_megabytes(process), 100 * (cpu_seconds(process) - earlier) / elapsed]
                for process, earlier in zip(processes, before, strict=True)
            ]
        )
    return results[1:]


arguments = json.loads(sys.argv[2])
if sys.argv[1] == "create":
    create(**arguments)
else:
    print(json.dumps(measure(**arguments)))
