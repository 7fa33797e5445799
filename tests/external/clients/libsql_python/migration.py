"""A migration by Alembic, which rebuilds a table to alter one of its columns."""

from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import create_engine

from scenario import TOKEN, URL

engine = create_engine(URL.replace("http:", "sqlite+libsql:"), connect_args={"auth_token": TOKEN})
with engine.begin() as connection:
    with Operations(MigrationContext.configure(connection)).batch_alter_table("author") as author:
        author.alter_column("name", nullable=False)
