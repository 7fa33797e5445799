"""Ordinary SQLAlchemy sessions, which only the URL makes concurrent; see `concurrent_writers` in `libsql.rs`."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

from sqlalchemy import update
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from database import engine
from scenario import check

WRITERS = 16


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: Mapped[int] = mapped_column(primary_key=True)
    owner: Mapped[str]
    balance: Mapped[int]


class Note(Base):
    __tablename__ = "notes"
    id: Mapped[int] = mapped_column(primary_key=True)
    text: Mapped[str]


all_have_written = Barrier(WRITERS, timeout=120)


def write(number: int) -> int:
    """Runs one transaction, without retries, and returns the ID of its account."""
    with Session(engine) as session, session.begin():
        account = Account(owner=f"writer {number}", balance=0)
        session.add(account)
        session.flush()
        all_have_written.wait()
        session.add(Note(text=f"{account.owner} has {account.id}"))
        session.execute(update(Account).where(Account.owner == "bank").values(balance=Account.balance + 1))
        return account.id


with ThreadPoolExecutor(WRITERS) as executor:
    check(len(set(executor.map(write, range(WRITERS)))), WRITERS)
