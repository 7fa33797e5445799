import os
import re

import turso_serverless as turso
from sqlalchemy import NullPool, create_engine

# SQLAlchemy expects these parts of Python's sqlite3. The functions it would create exist in rq.
turso.sqlite_version_info = (3, 55, 0)
turso.Binary = bytes
turso.Connection.create_function = lambda *args, **kwargs: None

# The driver begins a transaction only at INSERT, UPDATE, DELETE and REPLACE. These write too.
OTHER_WRITE = re.compile(
    r"\s*(SAVEPOINT|CREATE|ALTER|DROP|ANALYZE|REINDEX|WITH\b.*\b(INTO|UPDATE|DELETE)"
    r"|PRAGMA\s+(main\.)?(user_version|application_id)(?=\s*[=(]))\b",
    re.IGNORECASE | re.DOTALL,
)
QUOTED = re.compile(r"""--[^\n]*|/\*.*?\*/|'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]""", re.DOTALL)
KEYS_OFF = re.compile(r"\s*PRAGMA\s+foreign_keys\s*[=(]\W*(OFF|0|FALSE|NO)\b", re.IGNORECASE)
driver_execute = turso.Cursor.execute


def execute(cursor: turso.Cursor, sql: str, parameters: object = ()) -> turso.Cursor:
    connection = cursor.connection
    # SQLite would ignore the PRAGMA, and a migration could then delete child rows.
    if connection.in_transaction and KEYS_OFF.match(sql):
        raise turso.OperationalError("turn foreign keys off before the first write of a transaction")
    is_before_transaction = connection.isolation_level is not None and not connection.in_transaction
    if is_before_transaction and OTHER_WRITE.match(QUOTED.sub(" ", sql)):
        driver_execute(cursor, "BEGIN IMMEDIATE")
    return driver_execute(cursor, sql, parameters)


turso.Cursor.execute = execute


def connect() -> turso.Connection:
    return turso.connect(os.environ["DATABASE_URL"], auth_token=os.getenv("DATABASE_AUTH_TOKEN"))


engine = create_engine("sqlite:///rq", module=turso, creator=connect, poolclass=NullPool)
