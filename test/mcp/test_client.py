"""The official Python client calls the tools of a Python worker. `make mcp` provides the cluster."""

import asyncio
import os
import ssl
import subprocess
import threading
import unittest
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import httpx2
import jsonschema
from mcp import Client, StdioServerParameters
from mcp.client.streamable_http import streamable_http_client

import pawl

BINARY = os.environ["PAWL_BINARY"]
held, released = threading.Event(), threading.Event()


@dataclass
class Item:
    name: str
    parts: list["Item"]


add_item = pawl.request("cart", "add_item", Item, returns=int, starts=True, tool="Add an item.")


@pawl.function
def cart() -> None:
    request = add_item.wait()
    request.reply(len(request.value.parts))


@pawl.entity(tools=["deposit"])
@dataclass
class Account:
    cents: int = 0

    def deposit(self, cents: int) -> int:
        """Deposit money."""
        self.cents += cents
        return self.cents


@pawl.step
def release() -> None:
    released.set()


@pawl.step(compensation=release)
def hold() -> None:
    held.set()


@pawl.function(tool=True)
def book() -> None:
    """Hold a seat for a day."""
    hold()
    pawl.sleep(86400)


async def call(client: Client, name: str, arguments: dict[str, Any]) -> Any:
    """Returns the result of a call whose arguments match the listed schema."""
    schemas = {tool.name: tool.input_schema for tool in (await client.list_tools()).tools}
    jsonschema.validate(arguments, schemas[name])
    result = await client.call_tool(name, arguments)
    assert not result.is_error, result
    return result.structured_content


class ClientTest(unittest.IsolatedAsyncioTestCase):
    token: str

    @classmethod
    def setUpClass(cls) -> None:
        create = [BINARY, "account", "create", "py-agent", "--role", "starter", "--only", "book,cart.*,Account.*"]
        cls.token = subprocess.check_output(create, text=True).split("PAWL_TOKEN=")[1].split()[0]
        pawl.register()  # The worker would register only in the background.
        cls.enterClassContext(pawl.Worker())

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)  # It logs every slow callback.

    @asynccontextmanager
    async def over_http(self, mode: str) -> AsyncIterator[Client]:
        url = os.environ["CONDUCTOR_SERVER_URL"].removesuffix("/api") + "/mcp"
        trust = ssl.create_default_context(cafile=os.environ["PAWL_CA_FILE"])
        headers = {"Authorization": f"Bearer {self.token}"}
        async with (
            httpx2.AsyncClient(headers=headers, verify=trust, timeout=60, trust_env=False) as http,
            Client(streamable_http_client(url, http_client=http), mode=mode) as client,
        ):
            yield client

    async def test_calls_of_methods_and_requests(self) -> None:
        for mode in ("legacy", "auto"):
            async with self.over_http(mode) as client:
                for key, balance in [("a", 5), ("a", 5), ("b", 10)]:
                    deposit = {"entityKey": mode, "cents": 5, "idempotencyKey": key}
                    result = await call(client, "Account_deposit", deposit)
                    assert result == {"result": balance}, result
                request = {
                    "key": mode,
                    "start": {},
                    "payload": {"name": "set", "parts": [{"name": "cup", "parts": []}]},
                }
                result = await call(client, "cart_add_item", request)
                assert result == {"result": 1}, result
                assert (await client.call_tool("Account_deposit", {"entityKey": mode})).is_error

    async def test_handle_survives_a_failover_and_its_cancellation_compensates(self) -> None:
        env = {**os.environ, "PAWL_TOKEN": self.token}
        async with Client(StdioServerParameters(command=BINARY, args=["mcp", "--wait", "0"], env=env)) as client:
            running = await call(client, "book", {"idempotencyKey": "seat"})
            assert await asyncio.to_thread(held.wait, 60)
            async with httpx2.AsyncClient(timeout=60, trust_env=False) as faults:
                (await faults.post(os.environ["PAWL_FAULTS"] + "/kill?node=leader")).raise_for_status()
            assert await call(client, "book", {"idempotencyKey": "seat"}) == running
        async with self.over_http("auto") as client:
            result = await client.call_tool("pawl_cancel", {"handle": running["handle"]})
        assert "TERMINATED" in str(result.content), result
        assert released.is_set()
