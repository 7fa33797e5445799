"""An application that uses SQLAlchemy with any driver: reflection, sessions, savepoints and a failover."""

from datetime import datetime

from sqlalchemy import Engine, ForeignKey, LargeBinary, func, inspect, literal, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from scenario import check, kill_leader, raises

EXPIRES = datetime(2031, 5, 1, 12, 30)


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: Mapped[int] = mapped_column(primary_key=True)
    owner: Mapped[str] = mapped_column(unique=True)
    balance: Mapped[int]
    cards: Mapped[list["Card"]] = relationship(cascade="all, delete-orphan")


class Card(Base):
    __tablename__ = "cards"
    id: Mapped[int] = mapped_column(primary_key=True)
    account: Mapped[int] = mapped_column(ForeignKey("accounts.id"))
    active: Mapped[bool]
    expires: Mapped[datetime]


def run(engine: Engine) -> None:
    """Opens two accounts, and transfers between them while the leader is killed."""
    Base.metadata.create_all(engine)
    check(inspect(engine).get_table_names(), ["accounts", "cards"])
    check([key["referred_table"] for key in inspect(engine).get_foreign_keys("cards")], ["accounts"])

    with Session(engine) as session, session.begin():
        session.add(Account(owner="Ada", balance=100, cards=[Card(active=True, expires=EXPIRES)]))
        session.add(Account(owner="Grace", balance=100))

    with raises("UNIQUE constraint failed"), Session(engine) as session, session.begin():
        session.delete(session.get_one(Account, 1))
        check(session.scalar(select(func.count(Card.id))), 0)
        session.add(Account(owner="Grace", balance=0))

    with Session(engine) as session, session.begin():
        ada, grace = session.scalars(select(Account).order_by(Account.id))
        check([(card.active, card.expires) for card in ada.cards], [(True, EXPIRES)])
        ada.balance -= 30
        with raises("canceled"), session.begin_nested():
            ada.balance -= 5
            session.flush()
            kill_leader()
            raise RuntimeError("canceled")
        check(ada.balance, 70)
        grace.balance += 30


def check_types(engine: Engine) -> None:
    """Checks BLOBs, exception classes and SQLAlchemy's own functions. sqlalchemy-libsql would fail."""
    with Session(engine) as session:
        check(session.scalar(select(literal(b"\x00\xff", LargeBinary))), b"\x00\xff")
        check(session.scalar(select(func.floor(1.5)).where(Account.owner.regexp_match("^A"))), 1)
        session.add(Account(owner="Ada", balance=0))
        try:
            session.commit()
        except IntegrityError:
            return
    raise SystemExit("expected an IntegrityError")
