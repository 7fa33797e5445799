"""Runs the SQLAlchemy application with the manual's engine, and uses the engine after a fork."""

import multiprocessing

import bank
from database import engine
from scenario import check

bank.run(engine)
worker = multiprocessing.get_context("fork").Process(target=bank.check_types, args=[engine], daemon=True)
worker.start()
worker.join(timeout=120)
check(worker.exitcode, 0)
