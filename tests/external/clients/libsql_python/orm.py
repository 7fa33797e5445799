"""Runs the SQLAlchemy application with sqlalchemy-libsql."""

from sqlalchemy import create_engine

import bank
from scenario import TOKEN, URL

bank.run(create_engine(URL.replace("http:", "sqlite+libsql:"), connect_args={"auth_token": TOKEN}))
