"""A project that uses Alembic with the manual's engine: upgrade, autogenerate, downgrade."""

from pathlib import Path

from alembic import command
from alembic.config import Config
from sqlalchemy import inspect, text

from database import engine
from scenario import check


def tables() -> list[str]:
    return sorted(inspect(engine).get_table_names())


config = Config()
config.set_main_option("script_location", str(Path(__file__).parent / "migrations"))

command.upgrade(config, "head")
check(tables(), ["alembic_version", "branch", "tool"])
with engine.connect() as connection:
    rows = connection.execute(text("SELECT title, price, state FROM tool ORDER BY id")).all()
check([tuple(row) for row in rows], [("rip saw", 25, "in"), ("ladder", 90, "in")])

# Fails if Alembic would change anything, as where a table is in the database and not in the models.
command.check(config)

command.downgrade(config, "1")
check([column["name"] for column in inspect(engine).get_columns("tool")], ["id", "name", "price", "branch_id"])
command.downgrade(config, "base")
check(tables(), ["alembic_version"])
