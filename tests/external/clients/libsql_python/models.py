"""The tables in which the migrations of `alembic_project.py` end."""

from sqlalchemy import CheckConstraint, Column, ForeignKey, Index, Integer, MetaData, String, Table, UniqueConstraint

metadata = MetaData()
Table("branch", metadata, Column("id", Integer, primary_key=True), Column("name", String(60), nullable=False))
Table(
    "tool",
    metadata,
    Column("id", Integer, primary_key=True),
    Column("title", String(80), nullable=False),
    Column("price", Integer, nullable=False),
    Column("branch_id", Integer, ForeignKey("branch.id"), nullable=False),
    Column("state", String(8), nullable=False),
    UniqueConstraint("branch_id", "title", name="one_title"),
    CheckConstraint("price >= 0", name="no_debt"),
    Index("tool_state", "state"),
)
