"""Writes and applies one stage of the migrations in `migration_tools.rs` with Alembic."""

import os
import sys
from pathlib import Path

from alembic import command
from alembic.config import Config

from database import engine
from scenario import URL

ENVIRONMENT = """
from alembic import context
context.configure(connection=context.config.attributes["connection"])
with context.begin_transaction():
    context.run_migrations()
"""
FIRST = """
from alembic import op
revision, down_revision = "first", None
def upgrade():
    op.execute("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, phone TEXT)")
    op.execute("CREATE TABLE posts (id INTEGER PRIMARY KEY, author INT REFERENCES users ON DELETE CASCADE)")
    op.create_index("by_name", "users", ["name"])
"""
SECOND = """
from alembic import op
revision, down_revision = "second", "first"
def upgrade():
    with op.batch_alter_table("users") as users:
        users.alter_column("name", nullable=False)
"""
MISTAKE = "        users.drop_column('phone')"

stage: str = sys.argv[3]
Path("versions").mkdir(exist_ok=True)
Path("env.py").write_text(ENVIRONMENT)
Path("versions/first.py").write_text(FIRST)
Path("versions/second.py").write_text(SECOND + (MISTAKE if stage == "bad" else ""))
# With foreign keys on, the rebuild also deletes the posts.
os.environ["DATABASE_URL"] = f"{URL}/foreign-keys/{'on' if stage == 'bad' else 'off'}/"
with engine.begin() as connection:
    config = Config(attributes={"connection": connection})
    config.set_main_option("script_location", ".")
    command.upgrade(config, "first" if stage == "initial" else "head")
