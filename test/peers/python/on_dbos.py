"""Measures the three-step function on DBOS."""

import load
from dbos import DBOS
from load import Payload


@DBOS.step()
def step(payload: Payload, mark: str) -> Payload:
    return load.step(payload, mark)


@DBOS.workflow()
def chain(payload: Payload) -> Payload:
    return step(step(step(payload, "a"), "b"), "c")


DBOS(
    config={
        "name": "bench",
        "system_database_url": load.settings["address"],
        "sys_db_pool_size": 20,
        # By default, DBOS pings the database whenever it takes a connection from the pool.
        "db_engine_kwargs": {"pool_pre_ping": False},
        "enable_otlp": False,
        "log_level": "WARNING",
    }
)
DBOS.launch()
try:
    load.measure(chain)
finally:
    DBOS.destroy()
