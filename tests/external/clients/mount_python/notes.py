"""Stores each number that a client sends as a row and as a file, and then responds with the host name."""

import os
import socket
import sqlite3
import sys

os.chdir(sys.argv[1])
database = sqlite3.connect("notes.db", isolation_level=None)
database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes (number)")
server = socket.create_server(("", 8080), family=socket.AF_INET6, dualstack_ipv6=True)
while True:
    connection, _ = server.accept()
    with connection:
        connection.settimeout(1)
        try:
            number = int(connection.recv(100))
            with open(f"note-{number}", "w") as file:
                os.fsync(file)
            database.execute("INSERT INTO notes VALUES (?)", [number])
            connection.sendall(socket.gethostname().encode())
        except ConnectionError, TimeoutError, ValueError:
            pass
