"""Runs 24 transactions, several at once, with the recipe that the last argument names.

Every third transaction rolls back; see `several_transactions` in `libsql.rs`.
"""

import asyncio
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import NullPool, text
from sqlalchemy.exc import OperationalError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

import async_database
import database
from scenario import check

ORDERS = range(24)
INSERT = "INSERT INTO notes (text) VALUES (:text)"
# A read must begin no transaction, or the later write would conflict with those of other orders.
READ = "WITH n AS (SELECT replace(text, 'into', '') /* update */ FROM notes) SELECT count(*) FROM n"
BEGINNINGS = [
    [READ, INSERT],
    [f"-- it's first\nwith unused AS (SELECT 1) {INSERT}"],
    ["SAVEPOINT first", READ, INSERT, "RELEASE first"],
    ["CREATE TABLE order_NUMBER (a)", INSERT],
]


def place(number: int, execute: Callable[[str, dict[str, str]], object]) -> bool:
    """Writes both rows of an order, and returns whether to commit them."""
    for sql in [*BEGINNINGS[number % 4], INSERT]:
        execute(sql.replace("NUMBER", str(number)), {"text": f"order {number}"} if ":text" in sql else {})
        time.sleep(0.005)
    return number % 3 != 0


def place_in_session(number: int, session: Session) -> None:
    if number % 8 == 2:
        with session.begin_nested():
            session.execute(text(INSERT), {"text": f"order {number}"})
        session.execute(text(INSERT), {"text": f"order {number}"})
        should_commit = number % 3 != 0
    else:
        should_commit = place(number, lambda sql, row: session.execute(text(sql), row))
    if should_commit:
        session.commit()
    else:
        session.rollback()


def run_in_threads(order: Callable[[int], None]) -> None:
    with ThreadPoolExecutor(4) as executor:
        list(executor.map(order, ORDERS))


def with_driver(number: int) -> None:
    connection = database.connect()
    if place(number, connection.execute):
        connection.commit()
    else:
        connection.rollback()


def with_sqlalchemy(number: int) -> None:
    with Session(database.engine) as session:
        place_in_session(number, session)


def run_with_flask(directory: str) -> None:
    app = Flask(__name__, instance_path=directory)
    app.config["SQLALCHEMY_DATABASE_URI"] = str(database.engine.url)
    options = {"module": database.engine.dialect.dbapi, "creator": database.connect, "poolclass": NullPool}
    app.config["SQLALCHEMY_ENGINE_OPTIONS"] = options
    db = SQLAlchemy(app)

    def order(number: int) -> None:
        with app.app_context():
            place_in_session(number, db.session())

    run_in_threads(order)


async def run_with_asyncio() -> None:
    async def order(number: int) -> None:
        async with AsyncSession(async_database.engine) as session:
            await session.run_sync(lambda sync_session: place_in_session(number, sync_session))

    await asyncio.gather(*map(order, ORDERS))


match sys.argv[3]:
    case "driver":
        run_in_threads(with_driver)
    case "sqlalchemy":
        run_in_threads(with_sqlalchemy)
    case "flask":
        with tempfile.TemporaryDirectory() as instance:
            run_with_flask(instance)
    case _:
        asyncio.run(run_with_asyncio())

with database.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as autocommitting:
    autocommitting.execute(text("CREATE TABLE autocommitted (a)"))
with database.engine.connect() as connection:
    connection.execute(text("PRAGMA user_version = 7"))
    try:
        connection.execute(text("PRAGMA foreign_keys = OFF"))
        sys.exit("the PRAGMA was ignored in silence")
    except OperationalError:
        connection.rollback()
    connection.execute(text("PRAGMA foreign_keys = OFF"))
    check(connection.scalar(text("PRAGMA user_version")), 0)
    check(connection.scalar(text("SELECT count(*) FROM autocommitted")), 0)
