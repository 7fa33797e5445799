import aiosqlite
import turso_serverless as turso
from sqlalchemy import NullPool
from sqlalchemy.ext.asyncio import create_async_engine

from database import connect

engine = create_async_engine(
    "sqlite+aiosqlite:///rq",
    async_creator=lambda: aiosqlite.Connection(connect, iter_chunk_size=64),
    poolclass=NullPool,
)
# Make SQLAlchemy use the driver's exceptions and its type for BLOBs.
for name in ("Error", "Binary"):
    setattr(engine.dialect.dbapi, name, getattr(turso, name))
