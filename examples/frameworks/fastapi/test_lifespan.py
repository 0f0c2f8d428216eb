"""The smallest application with a worker."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI
from fastapi.testclient import TestClient

import pawl
from pawl.testing import Sandbox


@pawl.step
async def send_receipt() -> str:
    return str(id(asyncio.get_running_loop()))


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with pawl.Worker(send_receipt):
        yield


def test_steps_run_on_the_event_loop_of_the_application() -> None:
    with Sandbox(send_receipt), TestClient(FastAPI(lifespan=lifespan)) as http:
        assert http.portal
        assert send_receipt.run() == str(id(http.portal.call(asyncio.get_running_loop)))
