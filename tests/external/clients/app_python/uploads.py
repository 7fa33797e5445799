"""Stores files in ./mnt, and rows that name them. Usage: uploads.py JOURNAL_MODE ACKNOWLEDGEMENTS."""

import errno
import os
import sqlite3
import sys
import time
import uuid


def upload(database: sqlite3.Connection, acknowledgements: int) -> None:
    name = uuid.uuid4().hex
    with open(f"mnt/{name}", "wb", buffering=0) as file:
        data = name.encode() * 600
        while data:
            data = data[file.write(data) :]
        os.fsync(file.fileno())
        os.write(acknowledgements, f"file {name}\n".encode())
    database.execute("INSERT INTO uploads VALUES (?, randomblob(900))", [name])
    os.write(acknowledgements, f"row {name}\n".encode())


def main() -> None:
    acknowledgements = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    database = sqlite3.connect("mnt/app.db", isolation_level=None)
    database.executescript(
        f"PRAGMA journal_mode = {sys.argv[1]}; PRAGMA synchronous = OFF; PRAGMA wal_autocheckpoint = 30;"
        "CREATE TABLE IF NOT EXISTS uploads (name PRIMARY KEY, filler)"
    )
    while True:
        try:
            upload(database, acknowledgements)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
        except sqlite3.OperationalError as error:
            if "full" not in str(error):
                raise
        time.sleep(0.2)


main()
