"""A migration by Alembic, which rebuilds a table to alter one of its columns."""

from alembic.migration import MigrationContext
from alembic.operations import Operations

from database import engine
from scenario import check

with engine.begin() as connection:
    check(connection.exec_driver_sql("PRAGMA foreign_keys").scalar(), 1)
    with Operations(MigrationContext.configure(connection)).batch_alter_table("author") as author:
        author.alter_column("name", nullable=False)
