"""Inserts rows with the name of a host until it is killed, and prints the ID of each committed row."""

import sqlite3
import sys
import time


def main(path: str, host: str) -> None:
    connection = sqlite3.connect(path, isolation_level=None)
    while True:
        try:
            connection.execute("CREATE TABLE IF NOT EXISTS log (id INTEGER PRIMARY KEY, host)")
            print(connection.execute("INSERT INTO log (host) VALUES (?)", [host]).lastrowid, flush=True)
        except sqlite3.OperationalError as error:
            print(error, file=sys.stderr)
        time.sleep(0.01)


main(sys.argv[1], sys.argv[2])
