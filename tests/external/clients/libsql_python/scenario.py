"""The interface between a scenario and the test that runs it; see `libsql.rs`."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

URL: str = sys.argv[1]
TOKEN: str = sys.argv[2]

# The manual's recipes read these when they connect.
os.environ["DATABASE_URL"] = URL
os.environ["DATABASE_AUTH_TOKEN"] = TOKEN


def kill_leader() -> None:
    """Has the test kill the leader, and returns once it is dead."""
    print("kill the leader", flush=True)
    sys.stdin.readline()


def check(found: object, expected: object) -> None:
    """Fails the scenario unless the values are equal."""
    if found != expected:
        raise SystemExit(f"found {found!r}, expected {expected!r}")


@contextmanager
def raises(text: str) -> Iterator[None]:
    """Fails the scenario unless the block raises an error whose message contains the text."""
    try:
        yield
    except Exception as error:
        if text not in str(error):
            raise
    else:
        raise SystemExit(f"expected an error with {text!r}")
