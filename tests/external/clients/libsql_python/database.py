import os

import turso_serverless as turso
from sqlalchemy import NullPool, create_engine

# SQLAlchemy expects these parts of Python's sqlite3. The functions it would create exist in rq.
turso.sqlite_version_info = (3, 55, 0)
turso.Binary = bytes
turso.Connection.create_function = lambda *args, **kwargs: None


def connect() -> turso.Connection:
    return turso.connect(os.environ["DATABASE_URL"], auth_token=os.getenv("DATABASE_AUTH_TOKEN"))


engine = create_engine("sqlite:///rq", module=turso, creator=connect, poolclass=NullPool)
