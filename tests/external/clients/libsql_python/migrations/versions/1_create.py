"""Two tables and their first rows."""

import sqlalchemy as sa
from alembic import op

revision: str = "1"
down_revision: str | None = None


def upgrade() -> None:
    branch = op.create_table(
        "branch", sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(60), nullable=False)
    )
    tool = op.create_table(
        "tool",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("name", sa.String(80), nullable=False),
        sa.Column("price", sa.Integer, nullable=False),
        sa.Column("branch_id", sa.Integer, sa.ForeignKey("branch.id"), nullable=False),
    )
    op.bulk_insert(branch, [{"id": 1, "name": "north"}])
    op.bulk_insert(
        tool, [{"name": "rip saw", "price": 25, "branch_id": 1}, {"name": "ladder", "price": 90, "branch_id": 1}]
    )


def downgrade() -> None:
    op.drop_table("tool")
    op.drop_table("branch")
