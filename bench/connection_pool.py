"""Queries PostgreSQL through the pool of SQLAlchemy, as an app does. No query is repeated."""

import importlib
import logging
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from threading import Event

from tests.conformance.pins import Pip

SQLALCHEMY = Pip("sqlalchemy", ("sqlalchemy==2.1.10",))
USERS, PAUSE_SECONDS, MOST_QUERIES, TIMEOUT_SECONDS = 4, 0.2, 1000, 30


@contextmanager
def queries(
    host: str, failed: Callable[[Exception], None], *, pre_ping: bool, busy: bool
) -> Iterator[None]:
    """The pool has a connection for each user, who queries at the beginning and at the end.
    pre_ping: it tests a connection before it hands it out. busy: they also query in between."""
    sys.path.append(str(SQLALCHEMY.get()))  # it is no dependency of the project
    engine = importlib.import_module("sqlalchemy").create_engine(
        f"postgresql+pg8000://shop@{host}/postgres",
        connect_args={"timeout": TIMEOUT_SECONDS, "ssl_context": False},
        pool_pre_ping=pre_ping,
    )
    logging.getLogger("sqlalchemy").addHandler(logging.NullHandler())  # it logs each failed close
    stop = Event()

    def query() -> None:
        try:
            with engine.connect() as connection:
                connection.exec_driver_sql("SELECT 1")
        except Exception as error:  # noqa: BLE001  (the driver also raises OSError)
            failed(error)

    def repeat() -> None:
        for _ in range(MOST_QUERIES):
            if stop.wait(PAUSE_SECONDS):
                return
            query()

    with ExitStack() as opened:
        for _ in range(USERS):
            opened.enter_context(engine.connect()).exec_driver_sql("SELECT 1")
    with ThreadPoolExecutor(USERS) as users:
        for _ in range(USERS if busy else 0):
            users.submit(repeat)
        try:
            yield
        finally:
            stop.set()
    for _ in range(USERS):
        query()
    engine.dispose()
