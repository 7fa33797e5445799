"""Runs the SQLAlchemy application with the manual's asynchronous engine."""

import asyncio

from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession

import bank
from async_database import engine
from scenario import check


async def balance(owner: str) -> int | None:
    async with AsyncSession(engine) as session:
        return await session.scalar(select(bank.Account.balance).where(bank.Account.owner == owner))


async def main() -> None:
    async with AsyncSession(engine) as session:
        # Within `run_sync`, synchronous calls go through the asynchronous driver.
        await session.run_sync(lambda _: bank.run(engine.sync_engine))
        await session.run_sync(lambda _: bank.check_types(engine.sync_engine))
    check(await asyncio.gather(balance("Ada"), balance("Grace")), [70, 130])


asyncio.run(main())
