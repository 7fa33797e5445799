"""Changes for which Alembic copies the table, and an index."""

import sqlalchemy as sa
from alembic import op

revision: str = "2"
down_revision: str | None = "1"


def upgrade() -> None:
    with op.batch_alter_table("tool") as batch:
        batch.alter_column("name", new_column_name="title")
    with op.batch_alter_table("tool") as batch:
        batch.add_column(sa.Column("state", sa.String(8), nullable=False, server_default="in"))
        batch.create_unique_constraint("one_title", ["branch_id", "title"])
        batch.create_check_constraint("no_debt", "price >= 0")
    op.create_index("tool_state", "tool", ["state"])


def downgrade() -> None:
    op.drop_index("tool_state", "tool")
    with op.batch_alter_table("tool") as batch:
        batch.drop_constraint("no_debt", type_="check")
        batch.drop_constraint("one_title", type_="unique")
        batch.drop_column("state")
        batch.alter_column("title", new_column_name="name")
