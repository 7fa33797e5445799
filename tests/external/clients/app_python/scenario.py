"""What the scenarios of real applications share. Usage: SCENARIO.py INSTALLATION STATE STEP.

Each step runs in the directory of a host, where ./mnt is the application's data directory.
"""

import abc
import contextlib
import http.client
import http.cookiejar
import itertools
import json
import os
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

INSTALLATION, STATE = map(Path, sys.argv[1:3])
DATA = Path("mnt").absolute()
PORT = 8123
ADDRESS = f"127.0.0.1:{PORT}"
PASSWORD = "a-long-password"
COOKIES = http.cookiejar.LWPCookieJar(STATE / "cookies")
# The credentials of the login before the failover.
AUTHORIZATION = STATE / "authorization"


def send(
    path: str, body: object = None, kind: str = "application/json", method: str | None = None, address: str = ADDRESS
) -> bytes:
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{address}{path}", data, {"Content-Type": kind}, method=method)
    if AUTHORIZATION.exists():
        request.add_header("Authorization", AUTHORIZATION.read_text())
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(COOKIES))
    try:
        with opener.open(request, timeout=120) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        raise RuntimeError(f"{path}: {error}: {error.read()[:1000]!r}") from None


def upload(path: str, field: str, name: str, data: bytes, kind: str = "text/plain", **fields: str) -> bytes:
    start = "--boundary\r\nContent-Disposition: form-data; name="
    head = "".join(f'{start}"{key}"\r\n\r\n{value}\r\n' for key, value in fields.items())
    head += f'{start}"{field}"; filename="{name}"\r\nContent-Type: {kind}\r\n\r\n'
    return send(path, head.encode() + data + b"\r\n--boundary--\r\n", "multipart/form-data; boundary=boundary")


def contents(number: int) -> bytes:
    return f"upload {number}\n".encode() * 3000


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 240
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError, RuntimeError:
            pass
        time.sleep(0.2)
    assert condition()


def query(database: str | Path, sql: str) -> str:
    return run("sqlite3", "-cmd", ".timeout 60000", database, sql).strip()


def check_database(database: str | Path, rows: str) -> None:
    """Checks that a database is intact, and that the FROM clause `rows` selects one row."""
    result = query(database, f"PRAGMA integrity_check; SELECT count(*) FROM {rows}")
    assert result == "ok\n1", result


@contextlib.contextmanager
def expect_vacuum(database: Path) -> Iterator[None]:
    """Waits for a VACUUM, which increments the schema version. Some applications only log its failure."""
    before = query(database, "PRAGMA schema_version")
    yield
    wait_until(lambda: query(database, "PRAGMA schema_version") != before)


class Scenario(abc.ABC):
    """An application that stores numbered items."""

    health_path: str

    @abc.abstractmethod
    def prepare(self) -> list[str | Path]:
        """Initializes an empty data directory, and returns the server's command."""

    @abc.abstractmethod
    def set_up(self) -> None:
        """Creates a user, a session, and whatever holds the items."""

    @abc.abstractmethod
    def log_in(self) -> None:
        """Logs in with the user's password."""

    @abc.abstractmethod
    def add(self, number: int) -> None:
        """Stores an item."""

    @abc.abstractmethod
    def check(self, number: int) -> None:
        """Searches for an item, and downloads its file."""

    @abc.abstractmethod
    def maintain(self) -> None:
        """Runs the application's commands that back up and shrink its data."""

    def main(self) -> None:
        if sys.argv[3] == "serve":
            command = self.prepare()
            os.execvp(command[0], tuple(command))
        wait_until(lambda: send(self.health_path))
        if sys.argv[3] == "write":
            self.write_until_killed()
            return
        COOKIES.load(ignore_discard=True)
        self.add(9000)
        numbers = [*map(int, sys.argv[4:]), 9000]
        for number in numbers:
            self.check(number)
        self.maintain()
        COOKIES.clear()
        AUTHORIZATION.unlink(missing_ok=True)
        self.log_in()
        self.add(9001)
        for number in [*numbers, 9001]:
            self.check(number)

    def write_until_killed(self) -> None:
        self.set_up()
        COOKIES.save(ignore_discard=True)
        try:
            for number in itertools.count(1000):
                self.add(number)
                print(number, flush=True)
        except (OSError, http.client.HTTPException) as error:
            print(error, file=sys.stderr)
