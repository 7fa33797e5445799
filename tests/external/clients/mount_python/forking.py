"""Forks with an open connection, as a preloading server does. The child inserts a row with a connection of its own."""

import os
import sqlite3
import sys


def main(path: str) -> None:
    parent = sqlite3.connect(path, 30, isolation_level=None)
    parent.execute("INSERT INTO t VALUES ('parent')")
    if os.fork() == 0:
        sqlite3.connect(path, 30, isolation_level=None).execute("INSERT INTO t VALUES ('child')")
        os._exit(0)
    _, status = os.wait()
    parent.execute("INSERT INTO t VALUES ('parent')")
    sys.exit(os.waitstatus_to_exitcode(status))


main(sys.argv[1])
